touch "$2"
case $1 in
write) echo "$3" >"$2" ;;
read) cat "$2" ;;
cas) if [ "$(cat "$2")" = "$4" ]; then echo "$3" >"$2" && echo true; else echo false; fi ;;
esac
