# A chain in the folder $1. The id of a block is its height plus 1, in 64 digits.
height=$(cat "$1/height")
shift
case $1 in
at) if [ "$2" -le "$height" ]; then printf '{"id":"%064x"}' $(($2 + 1)); else echo '{"id":null}'; fi ;;
block) printf '{"parent":"%064x","height":%d,"transactions":[]}' $((0x$2 - 1)) $((0x$2 - 1)) ;;
esac
