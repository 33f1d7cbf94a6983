#!/bin/sh
# simulate.sh: functions that ask apt, dnf and zypper which packages an installation would remove.
# They need managers.sh, the variable "family", and a temporary directory in "scratch".
# shellcheck disable=SC2016,SC2154 # the variables of awk; the including script sets the others

GUARDED_PROGRAMS='dockerd docker containerd podman consul'
# apt may remove a package and install it again, and dnf 5 lists an upgrade as a replacement.
GONE='END { for (name in removed) if (!(name in added)) print name }'
APT_ACTIONS='$1 == "Remv" || $1 == "Purg" { removed[$2] } $1 == "Inst" { added[$2] }'
# dnf 4 prints "replacing NAME.ARCH VERSION"; dnf 5 has a column for the architecture.
DNF_TABLE='/^[^ ]/ { section = $1 }
    /^ [^ ]/ { if (section ~ /^Removing/) removed[$1]; else if (section != "Skipping") added[$1] }
    /^  +replacing / { if (NF == 3) sub(/\.[^.]*$/, "", $2); removed[$2] }'

# simulate install|reinstall ARGUMENT...: writes the names to $scratch/removed, or fails with the
# package manager's message
simulate() {
    output=$scratch/output
    if [ "$family" != rpm ]; then
        LC_ALL=C apt-get --simulate --allow-downgrades "$@" >"$output" || return
        awk "$APT_ACTIONS $GONE" "$output" >"$scratch/removed"
    elif is_zypper; then
        shift
        set -- install --dry-run --allow-unsigned-rpm --oldpackage "$@"
        # Only without XML does zypper report a lock or an error on its standard error.
        zypper_summary "$@" || { run_zypper "$@" && zypper_summary "$@"; } || return
        sed -n '/<to-remove>/,/<\/to-remove>/s/.*<solvable[^>]* name="\([^"]*\)".*/\1/p' \
            "$output" >"$scratch/removed"
    else
        # dnf also fails when it has shown a transaction and got the answer no.
        unlocked dnf --assumeno --setopt=exit_on_lock=True --setopt=debuglevel=2 "$@" >"$output" ||
            grep -q '^Transaction Summary' "$output" || return
        awk "$DNF_TABLE $GONE" "$output" >"$scratch/removed"
    fi
}

zypper_summary() {
    zypper --non-interactive --xmlout "$@" >"$output" || grep -q '<install-summary' "$output"
}

# without_compose: prints the argument that leaves out a recommended Compose; zypper has none
without_compose() {
    if [ "$family" != rpm ]; then
        echo '?and(?not(?installed),?name(^docker-compose))-'
    else
        ! is_zypper && echo '--setopt=exclude_from_weak=docker-compose*'
    fi
}

# programs_of PACKAGE: prints the programs of a container engine or of Consul that the package owns
programs_of() {
    if [ "$family" = rpm ]; then
        files=$(rpm -ql "$1")
    else
        files=$(dpkg-query -L "$1")
    fi
    for program in $GUARDED_PROGRAMS; do
        ! printf '%s\n' "$files" | grep -qE "/s?bin/$program\$" || printf ' %s' "$program"
    done
}

# refuse_removals ALLOWED: ends the script if the simulation has removed a package with such a
# program, unless it is in this comma-separated list
refuse_removals() {
    refused=
    while read -r package; do
        case ,$1, in *",$package,"*) continue ;; esac
        [ -z "$(programs_of "$package")" ] || refused="$refused --allow $package:program-removed"
    done <"$scratch/removed"
    [ -n "$refused" ] || return 0
    echo "not installed, because that would remove the container engine or Consul;" \
        "to accept that, add:$refused" >&2
    exit 1
}
