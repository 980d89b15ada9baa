# A driver for queues.sh.
folder=$1
. "${0%/*}/queues.sh"
# Sets $found to the member $1 of the operation.
member() {
    found=${operation#*\""$1"\":\"}
    found=${found%%\"*}
}
while read -r operation; do
    member queue && queue=$found
    case $operation in
    *'"op":"enqueue"'*) member value && enqueue "$queue" "$found" && echo '{"ok":true}' ;;
    *'"op":"dequeue"'*) dequeue "$queue" && echo "{\"ok\":$message}" ;;
    *) echo '{"failed":"not supported"}' ;;
    esac
done
