# The responses of `script-node`. Descriptor 3 is the output of the node.
case "$1 $2" in
    "GET /health") printf '200\n\nup' ;;
    "GET /events") sleep 60; printf '200\nContent-Type: text/event-stream\n\nevent: paid\n\n' ;;
    "GET /menu") printf '200\nContent-Type: text/plain; charset=iso-8859-1\n\nth\351' ;;
    "POST /orders") echo "order placed" >&3; printf '201\n\n' ;;
    *) printf '404\n\n' ;;
esac
