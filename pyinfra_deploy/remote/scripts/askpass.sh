#!/bin/sh
# askpass.sh DIRECTORY: makes a program that prints standard input, a password, and that only its
# owner can read; prints its path. sudo runs it: SUDO_ASKPASS in sudo(8).
umask 077
# Many hosts let no program run from /tmp (noexec).
for folder in "$1" "$XDG_RUNTIME_DIR" /var/tmp "$HOME"; do
    [ -n "$folder" ] || continue
    program=$(mktemp "$folder/pyinfra-sudo-askpass-XXXXXXXXXXXX" 2>/dev/null) || continue
    # shellcheck disable=SC2016 # the new program expands it
    printf '%s\n' '#!/bin/sh' 'sed 1,3d "$0"' exit >"$program"
    chmod 0700 "$program"
    if "$program" 2>/dev/null; then
        cat >>"$program" && echo "$program"
        exit
    fi
    rm -f "$program"
done
echo "no directory for sudo's password lets programs run: $1, /var/tmp, $HOME" >&2
exit 1
