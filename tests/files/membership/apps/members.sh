# The members are files in the shared folder $1, and NODE_1 always leads.
set -e
mkdir -p "$1/learners" "$1/voters"
cd "$1"
case $2 in
serve)
    [ "$4 $5" != "founder first" ] || touch "voters/$3"
    [ -e "voters/$3" ] || [ -e "learners/$3" ]
    echo "started $4 $5"
    exec sleep 3600
    ;;
announce) touch "learners/$3" ;;
add) [ -e "voters/$3" ] || mv "learners/$3" voters ;;
remove) rm -f "voters/$3" ;;
status)
    cd voters
    voters=$(printf ',"%s"' *)
    echo "{\"id\":\"$3\",\"leader\":\"id-NODE_1\",\"voters\":[${voters#,}]}"
    ;;
esac
