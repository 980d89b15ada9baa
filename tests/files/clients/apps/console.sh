# Calls a function of lists.sh for each line.
journal=$1/journal
. "${0%/*}/lists.sh"
while read -r statement || [ -n "$statement" ]; do
    $statement
done
