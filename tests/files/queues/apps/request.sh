# Performs one operation of queues.sh on the folder $1.
folder=$1
. "${0%/*}/queues.sh"
shift
"$@"
echo "${message:-true}"
