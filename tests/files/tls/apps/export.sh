set -e
cp "$1" own-tls/ca.pem
cp "$2" own-tls/client.pem
cp "$3" own-tls/client.key
cp "$4"/cert* own-tls/node.pem
cp "$4"/key* own-tls/node.key
