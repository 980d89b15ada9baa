# A chain of four blocks, 12 seconds apart, which is the same for each node $1.
# The id of a block is its height plus 1, in 64 digits.
shift
case $1 in
at) if [ "$2" -le 3 ]; then printf '{"id":"%064x"}' $(($2 + 1)); else echo '{"id":null}'; fi ;;
block) printf '{"parent":"%064x","height":%d,"stamp":%d}' $((0x$2 - 1)) $((0x$2 - 1)) $((1700000000 + 12 * 0x$2)) ;;
network) echo 1337 ;;
esac
