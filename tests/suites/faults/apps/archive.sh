# Checks its file only when it is told to, and ends if that is damaged.
cd "$1"
[ -e archive ] || echo intact >archive
[ -p scrub ] || mkfifo scrub
echo started
read -r _ <scrub
[ "$(cat archive)" != intact ] || exec sleep 3600
echo "wrong checksum"
exit 1
