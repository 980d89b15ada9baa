# Lists in the file $journal, with one line for each append.
# They are strictly serializable: a transaction holds the lock, and commits with one write.
set -e
begin() {
    exec 9>>"$journal"
    flock 9
    pending=
}
append() {
    pending="$pending$1 $2
"
}
commit() {
    printf %s "$pending" >&9
    exec 9>&-
}
# Prints each value of the list $1 after the offset $2, by the awk statement $3.
scan() {
    awk -v key="$1" -v after="$2" "\$1 == key && ++offset > after { $3; comma = \",\" }" "$journal" - <<END
$pending
END
}
list() { scan "$1" 0 'print $2'; }
send() {
    begin
    append "$1" "$2"
    offset=$(awk -v key="$1" '$1 == key { count++ } END { print count + 1 }' "$journal")
    commit
    echo "$offset"
}
poll() {
    begin
    scan "$1" "$2" 'print offset "|" $2'
    commit
}
poll_json() {
    begin
    printf '['
    scan "$1" "$2" 'printf "%s[%d,\"%s\"]", comma, offset, $2'
    printf ']'
    commit
}
# Takes words such as `append KEY VALUE read KEY`.
transaction_json() {
    begin
    results=
    while [ $# -gt 0 ]; do
        if [ "$1" = append ]; then
            append "$2" "$3"
            results=$results,null
            shift 3
        else
            results="$results,[$(scan "$2" 0 'printf "%s\"%s\"", comma, $2')]"
            shift 2
        fi
    done
    commit
    echo "[${results#,}]"
}
