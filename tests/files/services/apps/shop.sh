# The responses of `script-node`.
data=$1 method=$2 path=$3 body=$4
json() { printf '200\nContent-Type: application/json\nETag: first\nSet-Cookie: theme=dark\n\n%s' "$1"; }
case "$method $path" in
    "POST /echo") json "$body" ;;
    "POST /tables") json '{"id": "stock"}' ;;
    "POST /unseal") echo "unsealed with $body" >>"$data/server.txt"; json '{}' ;;
    "POST /append/"*) echo "$body" >>"$data/${path##*/}"; json '{}' ;;
    "GET /tables/stock") json '{"items": ["tea", "milk"], "count": 2}' ;;
    "GET /verify") json "{\"problems\": [$(cat "$data/problems")]}" ;;
    "GET /version") json '{"version": "7.1"}' ;;
    "GET /declined") json '{"code": 5, "count": 0}' ;;
    "GET /last-failure") json '{"error": "no disk"}' ;;
    *) printf '404\n\n' ;;
esac
