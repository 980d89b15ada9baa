# The responses of `script-node`. Descriptor 3 is the output of the node.
cd "$1" || exit
method=$2 path=$3
json() { printf '200\nContent-Type: application/json\n\n%s' "$1"; }
case "$method $path" in
    "GET /health") json '{"state": "up"}' ;;
    "GET /builds/4") json '{"id": 4, "state": "failed", "error": "disk is full"}' ;;
    "POST /builds") json '{"id": 5, "state": "failed", "error": "disk is full"}' ;;
    "POST /bookings/"*) echo "ticket printed" >&3; json '{"state": "booked"}' ;;
    *) printf '404\n\n' ;;
esac
