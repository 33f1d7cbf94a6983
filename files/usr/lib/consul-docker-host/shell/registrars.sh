# Functions that find out whether another program registers this host's containers in Consul. The
# package's installation includes it, before any of our files is there.
# shellcheck shell=sh

# other_registrar PROGRAM...: print the first of these programs that runs, "registrator" or "nomad"
other_registrar() {
    for program; do
        # grep also fails if a process has ended meanwhile.
        files=$(grep -lsx "$program" "${ROOT:-}"/proc/[0-9]*/comm) || [ -n "$files" ] || continue
        for file in $files; do
            if registers_containers "${file%/comm}"; then
                echo "$program"
                return 0
            fi
        done
    done
}

# registers_containers PROCESS: a process with the name of a registrar is one, and not ours. Two
# Registrators give a service the same ID, with other tags, and a removal of one would take the
# services of both. Nomad registers its containers itself, with checks that ours would lack. Our own
# Registrator is known by its options.
registers_containers() {
    can_ask_engine "$1" || return 1
    # Registrator may serve something else than Consul's catalogue.
    case $(tr '\0' ' ' 2>/dev/null <"$1/cmdline") in
        *" ${REGISTRATOR_FLAGS:-?} "*) return 1 ;;
        *' consul://'* | *' consul-tls://'* | *' consul-unix://'* | *'nomad agent'*) ;;
        *) return 1 ;;
    esac
}

# can_ask_engine PROCESS: its mounts and its user let the program reach the socket of a container
# engine, as whoever registers containers must. Any user, and any container, may give a program the
# name of a registrar.
can_ask_engine() {
    first="${ROOT:-}/proc/1/mountinfo"
    # Only root may read the mounts of other users' processes.
    { read -r _ <"$first" && read -r _ <"$1/mountinfo" && [ -r "$1/status" ]; } 2>/dev/null ||
        return 0
    group=$(stat -c %g "${ROOT:-}/run/docker.sock" 2>/dev/null) || group=none
    awk -v first="$first" -v group="$group" '
        FILENAME == first { if ($5 == "/run") run = $3; next }
        FILENAME ~ /mountinfo$/ {
            if ($3 == run && ($4 == "/" || $4 ~ /\/(docker|podman)[.]sock$/)) sees = 1
            next
        }
        $1 == "Uid:" && $3 == 0 { may = 1 }
        $1 == "Groups:" { for (i = 2; i <= NF; i++) if ($i == group) may = 1 }
        END { exit !(may && (sees || run == "")) }' "$first" "$1/mountinfo" "$1/status" 2>/dev/null
}
