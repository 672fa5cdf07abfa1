# shellcheck shell=bash
# What the scripts in this directory share.

# Usage: stage NAME COMMAND...
# Runs a command, and prints how long it took.
stage() {
    local name=$1
    local start=$SECONDS
    shift
    echo "==> $name"
    "$@"
    local elapsed=$((SECONDS - start))
    printf '==> %s took %d:%02d\n' "$name" $((elapsed / 60)) $((elapsed % 60))
}

target_dir() {
    cargo metadata --no-deps --format-version 1 | sed 's/.*"target_directory":"\([^"]*\)".*/\1/'
}
