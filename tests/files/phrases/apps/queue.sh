# Adds each further argument to the queue in the folder $1, and prints its length.
file=$1/queue
shift
for message; do echo "$message"; done >>"$file"
echo "{\"length\":$(wc -l <"$file")}"
