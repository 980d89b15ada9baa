# A driver for lists.sh. The value of a key is the last one of its list, and `-` stands for a delete.
journal=$1/journal
. "${0%/*}/lists.sh"
# Sets $found to the member $1 of the JSON object $2.
member() {
    found=${2#*\""$1"\":}
    found=${found#\"}
    found=${found%%[\",\}]*}
}
operands() {
    member op "$1" && op=$found
    member key "$1" && key=$found
    member value "$1" && value=$found
}
while read -r line; do
    operands "$line"
    member log "$line" && log=$found
    case $line in
    *'"op":"transaction"'*)
        words= rest=${line#*\[}
        while [ "$rest" != "${rest#*\{}" ]; do
            operands "${rest%%\}*}"
            [ "$op" = append ] || value=
            words="$words $op $key $value" rest=${rest#*\}}
        done
        result=$(transaction_json $words)
        ;;
    *'"op":"send"'*) result=$(send "$log" "$value") ;;
    *'"op":"poll"'*)
        member after "$line"
        [ "$found" != null ] || found=0
        result=$(poll_json "$log" "$found")
        ;;
    *'"op":"write"'*) result=$(begin; append "$key" "$value"; commit; echo true) ;;
    *'"op":"delete"'*) result=$(begin; append "$key" -; commit; echo true) ;;
    *'"op":"read"'*)
        value=$(begin; list "$key" | tail -n 1)
        if [ "${value:--}" = - ]; then result=null; else result=\"$value\"; fi
        ;;
    *'"op":"watch"'*) result='{"mode":"serving"}' ;;
    *) echo '{"failed":"not supported"}' && continue ;;
    esac
    echo "{\"ok\":$result}"
done
