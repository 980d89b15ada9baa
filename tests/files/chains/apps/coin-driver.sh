# A chain driver that signs one payment. The owner of an account is its name.
accounts() { echo "$line" | grep -o '"account":"[^"]*"' | cut -d'"' -f4; }
has() { for part; do echo "$line" | grep -qF "$part" || return; done; }
while read -r line; do
    if has '"op":"hello"'; then
        echo '{"ok": true}'
    elif has '"op":"owner"' '"node":'; then
        echo "{\"ok\": \"$(accounts)\"}"
    elif has '"op":"genesis"' '"time_unix_ms":' '"nodes":'; then
        outputs=$(accounts | sed 's/.*/{"id": "coin-&", "owner": "&"}/' | paste -sd, -)
        echo "{\"ok\": {\"block\": \"first\", \"outputs\": [$outputs]}}"
    elif has '"op":"fee"' '"outputs":' '"inscribed":' '"epochs":'; then
        echo '{"ok": [10, 12]}'
    elif has '"op":"sign"' '"fee":10' '"inputs":' '"id":"coin-account-1"' '"outputs":' '"value":420'; then
        printf '{"ok": {"id": "%064x", "transaction": "signed"}}\n' 170
    else
        echo '{"failed": "unexpected operation"}'
    fi
done
