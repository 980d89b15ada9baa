# The responses of `script-node`. Descriptor 3 is the output of the node.
cd "$1" || exit
method=$2 path=$3
json() { printf '200\nContent-Type: application/json\n\n%s' "$1"; }
stored() { json '{"state": "stored"}'; }
traceback() { printf 'Traceback (most recent call last):\n  File "task.py", line 4\nValueError: no price\n'; }
case "$method $path" in
    "POST /builds") mkdir -p builds; traceback >builds/4.out; stored ;;
    "POST /prices") { echo "WARNING using the old price"; traceback; } >>service.log; stored ;;
    "POST /invoices") echo '{"date": "2026-05-04T08:30:00Z", "total": 12, "error": null}' >>invoices.jsonl; stored ;;
    "POST /segments") mkdir -p log; echo "set tea 3" | gzip >log/0007.gz; stored ;;
    "POST /replicate") echo "replica is unreachable" >&3; printf '503\n\n' ;;
    "POST /sales") echo tea >>sales; stored ;;
    "GET /stock") json "{\"sold\": $(cat sales | wc -l)}" ;;
    "GET /builds/4") json '{"build": 4, "state": "failed", "author": "bob", "error": "disk is full"}' ;;
    "GET /builds/5")
        if mkdir started; then
            json '{"build": 5, "state": "running", "worker": 2, "percent": 10, "seconds_left": 30}'
        else
            json '{"build": 5, "state": "failed", "error": "disk is full"}'
        fi
        ;;
    "POST /scans")
        if mkdir scanned; then
            json '{"scanned": 41, "folders": 3, "errors": []}'
        else
            json '{"scanned": 40, "folders": 3, "errors": ["a file is locked"]}'
        fi
        ;;
    *) printf '404\n\n' ;;
esac
