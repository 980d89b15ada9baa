# Keeps a key in the file $2. A swap that finds another value ends with 3.
set -e
current=
[ ! -e "$2" ] || read -r current <"$2"
case $1 in
read) echo "$current" ;;
delete) rm -f "$2" ;;
write | cas)
    [ "$1" = write ] || [ "$current" = "$4" ] || exit 3
    echo "$3" >"$2.next"
    mv "$2.next" "$2"
    echo true
    ;;
esac
