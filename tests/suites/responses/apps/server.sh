# The responses of `script-node`.
here=$(dirname "$0") data=$1 method=$2 path=$3 body=$4
json() { printf '200\nContent-Type: application/json\n\n%s' "$1"; }
case "$method $path" in
    "GET /report") json "$(cat "$here/report.json")" ;;
    "PUT /bucket") json '{"ok": false, "message": "bucket already exists"}' ;;
    "GET /health") json '{"status": "degraded", "errors": ["the cache is cold"]}' ;;
    "GET /rpc") json '{"jsonrpc": "2.0", "id": null, "error": {"code": -32600, "message": "Invalid Request"}}' ;;
    "GET /graphql") json '{"errors": [{"message": "Must provide query string."}]}' ;;
    "GET /me") json '{"type": "leader", "errors": ["peer 3 is slow"]}' ;;
    "GET /fleet") printf '200\nContent-Type: text/html\n\n<html><head><title>Fleet Maintenance</title></head><body>3 trucks are due</body></html>' ;;
    "DELETE /cache") json '{"success": false, "message": "cache was already empty"}' ;;
    "PUT /users/"*) printf '{"value": "%s"}' "$body" >"$data/${path##*/}"; json '{"ok": true}' ;;
    "DELETE /users/"*) rm -f "$data/${path##*/}"; json '{"ok": true}' ;;
    "GET /users/"*) json "$(cat "$data/${path##*/}" || echo '{"error": "user not found"}')" ;;
    "GET /hops/0") json '{"arrived": true}' ;;
    "GET /hops/"*) printf '307\nLocation: /hops/%s\n\n' $((${path##*/} - 1)) ;;
    "GET /tree") json "$(printf '%200s' | tr ' ' '[')$(printf '%200s' | tr ' ' ']')" ;;
    "POST /orders") json '{"id": 7, "code": "007"}' ;;
    *) printf '404\n\n' ;;
esac
