#!/bin/sh
# removals.sh FAMILY [OPTION] TARGET...: prints "removes PACKAGE [PROGRAM...]" for each package that
# the installation of the targets would remove, and "unknown TARGET" if one cannot be simulated.
# It installs nothing, and apt's lists stay as they are. It also takes --without-compose.
# Standard input has a line "NAME BASE64" for each file that the host does not have yet: the
# metadata of a target ./NAME, apt's *.sources, and their key.asc.
. ./managers.sh
. ./relations.sh
. ./simulate.sh

receive_files() {
    cat >"$scratch/input"
    cut -d ' ' -f 1 "$scratch/input" | grep . | while read -r name; do
        awk -v name="$name" '$1 == name { print $2 }' "$scratch/input" | base64 -d >"$scratch/$name"
    done
}

# refresh_apt: updates a copy of the lists, so that only what has changed is downloaded
refresh_apt() {
    lists='' parts=''
    eval "$(apt-config shell lists Dir::State::Lists/d parts Dir::Etc::SourceParts/d)"
    # apt downloads as an unprivileged user.
    chmod 0711 "$scratch"
    mkdir -m 0755 "$scratch/lists"
    mkdir "$scratch/parts"
    cp -p "$lists"*_* "$scratch/lists"
    cp "$parts"*.list "$parts"*.sources "$scratch/parts"
    if [ -e "$scratch/key.asc" ]; then
        chmod 0644 "$scratch/key.asc"
        sed -i "s|^Signed-By: .*|Signed-By: $scratch/key.asc|" "$scratch"/*.sources
        mv "$scratch"/*.sources "$scratch/parts"
    fi
    printf 'Dir::%s "%s";\n' State::Lists "$scratch/lists" Etc::SourceParts "$scratch/parts" \
        Cache::pkgcache "$scratch/all.bin" Cache::srcpkgcache "$scratch/lists.bin" >"$scratch/conf"
    option=--config-file=$scratch/conf
    apt-get "$option" update
}

refresh() {
    if [ "$family" != rpm ]; then
        refresh_apt
    elif is_zypper; then
        run_zypper refresh
    else
        unlocked dnf --assumeno --setopt=exit_on_lock=True --refresh makecache
    fi
}

# report TARGET...
report() {
    simulate install ${option:+"$option"} ${exclusion:+"$exclusion"} "$@" >/dev/null || return
    while read -r package; do
        echo "removes $package$(programs_of "$package")"
    done <"$scratch/removed"
}

family=$1
shift
umask 077
scratch=$(mktemp -d) || exit
trap 'rm -r "$scratch"' EXIT
receive_files || exit
option=
exclusion=
for target; do
    shift
    case $target in
        --without-compose) exclusion=$(without_compose) ;;
        -*) option=$target ;;
        ./*) set -- "$@" "$scratch/${target#./}" ;;
        *) set -- "$@" "$target" ;;
    esac
done

is_routine "$@" && exit
report "$@" && exit
refresh >/dev/null 2>&1
report "$@" && exit
for target; do
    { [ $# -gt 1 ] && report "$target"; } || echo "unknown ${target#"$scratch"/}"
done
