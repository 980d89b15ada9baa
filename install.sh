#!/bin/sh
# Installs the `trellis` command of a release, without root and without Rust.
set -eu

usage() { cat <<'TEXT'
usage: sh install.sh RELEASE [FOLDER]
RELEASE is the URL or the folder that has SHA256SUMS and the archives.
FOLDER gets the command; the default is ~/.local/bin.
TEXT
}

fail() {
    printf 'error: %s\nNothing was installed or replaced.\n' "$1" >&2
    exit 1
}

has() { command -v "$1" >/dev/null; }

target() {
    platform="$(uname -s) $(uname -m)"
    case $platform in
        'Linux x86_64') echo x86_64-unknown-linux-gnu ;;
        'Linux aarch64' | 'Linux arm64') echo aarch64-unknown-linux-gnu ;;
        'Darwin arm64') echo aarch64-apple-darwin ;;
        'Darwin x86_64') echo x86_64-apple-darwin ;;
        *) fail "unknown platform $platform; Trellis runs on Linux and macOS, on x86-64 and 64-bit Arm" ;;
    esac
}

fetch() { # NAME
    if [ "${release#*://}" = "$release" ]; then
        cp -- "$release/$1" "$work/$1"
    elif has curl; then
        curl -fsSL --connect-timeout 30 --speed-limit 1 --speed-time 60 -o "$work/$1" --url "$release/$1"
    elif has wget; then
        wget -nv --tries 1 --timeout 60 -O "$work/$1" -- "$release/$1"
    else
        fail 'neither curl nor wget is installed; install one, or give a folder with the downloaded files'
    fi || fail "cannot download $1 of the release; check its address, the network and the free space in $folder"
}

checksum() {
    if has sha256sum; then
        sha256sum
    elif has shasum; then
        shasum -a 256
    else
        fail 'neither sha256sum nor shasum is installed, so the archive cannot be verified'
    fi
}

# Sets `archive` and `expected`.
choose() {
    lines=$(tr -d '\r' <"$work/SHA256SUMS" | grep -E "^[0-9a-f]{64} [ *]trellis-[0-9A-Za-z.+-]+-$target\\.tar\\.gz\$") ||
        fail "SHA256SUMS lists no archive for $target; check the address of the release, or build from source"
    [ "$(echo "$lines" | wc -l)" -eq 1 ] || fail "SHA256SUMS lists several archives for $target; give the address of one release"
    expected=${lines%% *}
    archive=${lines##*[ *]}
}

main() {
    case $#:${1:-} in
        1:-h | 1:--help) usage; return ;;
        [12]:[!-]*) ;;
        *) usage >&2; exit 2 ;;
    esac
    release=${1%/}
    folder=${2:-${HOME:?give a folder}/.local/bin}
    [ "${folder#/}" != "$folder" ] || folder=$PWD/$folder
    target=$(target)
    [ ! -d "$folder/trellis" ] || fail "$folder/trellis is a folder; give another place"
    # Beside the command, so that one rename replaces it.
    work=$(mkdir -p "$folder" && mktemp -d "$folder/.trellis.XXXXXX") || fail "cannot write to $folder; give another folder"
    trap 'rm -rf "$work"' EXIT
    trap 'exit 130' HUP INT TERM

    fetch SHA256SUMS
    choose
    fetch "$archive"
    seen=$(checksum <"$work/$archive")
    [ "${seen%% *}" = "$expected" ] ||
        fail "wrong checksum of $archive: expected $expected, got ${seen%% *}; try again, and tell its publisher if it stays so"
    tar -xzOf "$work/$archive" "${archive%.tar.gz}/trellis" >"$work/trellis" || fail "cannot unpack trellis from $archive; check its content, and the free space in $folder"
    chmod 755 "$work/trellis"
    version=$("$work/trellis" --version) || fail "the command does not run in $folder; on Linux it needs glibc 2.28 or newer"
    mv -f "$work/trellis" "$folder/trellis"

    printf 'installed %s in %s\n' "$version" "$folder"
    [ "$(command -v trellis)" = "${folder%/}/trellis" ] || echo 'To use it by its name, put that folder at the front of PATH.'
}

# In braces, so that a script whose download was cut off does nothing.
{ main "$@"; }
