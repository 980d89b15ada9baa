height=$(cat "$1/height")
case $2 in
below) printf '{"id":"%064x"}' $((height - $3 + 1)) ;;
at) if [ "$3" -le "$height" ]; then printf '{"id":"0x%064x"}' $(($4 + 1)); else echo '{"id":null}'; fi ;;
block) printf '{"parent":"%064x","height":%d,"transactions":[]}' $((0x$3 - 1)) $((0x$3 - 1)) ;;
status) echo '{"syncing":false,"peers":2}' ;;
mine) echo $((height + $3)) >"$1/next" && mv "$1/next" "$1/height" ;;
esac
