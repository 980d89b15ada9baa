# A node that cannot recover from a crash while it holds its lock.
cd "$1" || exit
[ ! -e lock ] || echo "found a stale lock"
while :; do
    : >lock
    rm lock
    echo saved
    sleep 0.2
done
