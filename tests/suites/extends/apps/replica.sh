# Prints the status or the digest of a node. Version 1 reports less than version 2.
name=$1 version=$2 role=follower
[ "$name" != NODE_1 ] || role=leader
case $3.$version in
    status.1) printf '{"name": "%s", "role": "%s", "applied": 4}' "$name" $role ;;
    status.2) printf '{"name": "%s", "role": "%s", "applied": 4, "id": "%s", "term": 3, "network": "main", "leader": "NODE_1", "voters": ["NODE_1", "NODE_2"]}' "$name" $role "$name" ;;
    digest.2) echo '{"sum": "same"}' ;;
    *) echo "unknown command: $3" >&2; exit 2 ;;
esac
