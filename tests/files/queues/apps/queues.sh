# Queues in the folder $folder. Each is a file of messages, beside one with the number of those that were taken.
set -e
lock() {
    exec 9>>"$folder/$1"
    flock 9
}
enqueue() {
    lock "$1"
    echo "$2" >&9
    exec 9>&-
}
# Sets $message to the next one as JSON, or to null.
dequeue() {
    lock "$1"
    taken=0 line=0 message=null
    [ ! -e "$folder/$1.taken" ] || read -r taken <"$folder/$1.taken"
    while read -r value; do
        line=$((line + 1))
        if [ "$line" -gt "$taken" ]; then
            message=\"$value\"
            echo "$line" 1<>"$folder/$1.taken"
            break
        fi
    done <"$folder/$1"
    exec 9>&-
}
