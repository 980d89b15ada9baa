# Writes the value $3 to the key $2 in the folder $1, or reads that key.
file=$1/key-$2
if [ $# = 3 ]; then
    echo "$3" >"$file.$$" && mv "$file.$$" "$file"
elif [ -e "$file" ]; then
    cat "$file"
fi
