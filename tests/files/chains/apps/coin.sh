# A chain in the folder $1, whose second block has the only payment that coin-driver.sh signs.
# The id of a block is its height plus 1, in 64 digits.
height=0
[ ! -e "$1/paid" ] || height=1
case "$2 $3" in
    head*) printf '{"id": "%064x", "height": %d}' $((height + 1)) $height ;;
    block*1) printf '{"parent": "%064x", "height": 0, "transactions": []}' 0 ;;
    block*2)
        outputs='[{"owner": "account-2", "value": 70}, {"owner": "account-1", "value": 420}]'
        printf '{"parent": "%064x", "height": 1, "transactions": [{"id": "%064x", "inputs": ["coin-account-1"], "outputs": %s}]}' 1 170 "$outputs"
        ;;
    "submit signed") touch "$1/paid"; echo true ;;
    mempool*) echo '[]' ;;
    *) echo "bad signature"; exit 1 ;;
esac
