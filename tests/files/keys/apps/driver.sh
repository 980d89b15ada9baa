# Keeps each key in a file of the folder $1.
field() { printf '%s\n' "$line" | sed -n "s/.*\"$1\":\"\([^\"]*\)\".*/\1/p"; }
while read -r line; do
    file=$1/$(field key)
    case $(field op) in
    write) field value >"$file" && echo '{"ok":true}' ;;
    read) if [ -f "$file" ]; then echo "{\"ok\":\"$(cat "$file")\"}"; else echo '{"ok":null}'; fi ;;
    *) echo '{"failed":"not supported"}' ;;
    esac
done
