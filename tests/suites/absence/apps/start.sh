# Runs `script-node` at the address $1 with the data folder $2, and logs its shutdown.
here=$(dirname "$0")
trap 'echo "closing the shop"; kill $! 2>/dev/null; wait; exit 0' TERM
"$here/../bin/script-node" "$1" "$here/server.sh" "$2" 3>&1 &
wait
