#!/bin/sh
# install.sh FAMILY [--may-remove=NAME,...] [--reinstall] [OPTION...] TARGET...: installs exactly
# these packages, newer or older ones; the package lists are refreshed only if they are not
# sufficient. It removes no package of the container engine or of Consul but those of --may-remove.
# With the option --without-compose, apt and dnf leave out the Compose that a package recommends.
# With --only-applications, which precedes --reinstall, the package leaves their update to apply.sh.
. ./failing.sh
. ./managers.sh
. ./relations.sh
. ./simulate.sh

# For a routine release, apt needs neither its lists nor debconf's search for questions. Unlike
# dpkg, it still honours holds, runs its Pre-Invoke and Post-Invoke hooks, and writes its history.
ROUTINE_APT='#clear DPkg::Pre-Install-Pkgs;
Dir::Etc { SourceList "/dev/null"; SourceParts "/dev/null"; };
Dir::Cache { pkgcache ""; srcpkgcache ""; };
APT::Default-Release "";'

# Most installations remove nothing, and apt needs no simulation to ensure that.
install_by_apt() {
    expected='E: Packages need to be removed but remove is disabled.'
    run_apt --no-remove install --allow-downgrades "$@" && return
    failure=$?
    printf '%s\n' "$errors" | grep -q 'remove is disabled' || return $failure
    simulate install "$@" || return
    refuse_removals "$allowed"
    run_apt install --allow-downgrades "$@"
}

# unpack_interrupted ARGUMENT...: apt takes no file for a package that dpkg has left half-installed
unpack_interrupted() {
    for file; do
        case $file in
            /*.deb) ;;
            *) continue ;;
        esac
        name=$(dpkg-deb --field "$file" Package)
        # shellcheck disable=SC2016
        flag=$(dpkg-query --show --showformat='${db:Status-Eflag}' "$name" 2>/dev/null)
        [ "$flag" != reinstreq ] || unlocked dpkg --unpack "$file" || return
    done
}

install_by_zypper() {
    if ! $routine; then
        simulate install $force "$@" || return
        refuse_removals "$allowed"
    fi
    # As with dnf, only a package that is given as a file needs no signature.
    run_zypper install --allow-unsigned-rpm --oldpackage $force "$@"
}

install_by_dnf() {
    expected='Operation aborted.'
    if ! $routine; then
        simulate $action "$@" || return
        refuse_removals "$allowed"
    fi
    run_dnf $action "$@"
}

family=$1
shift
allowed=
case $1 in --may-remove=*)
    allowed=${1#*=}
    shift
    ;;
esac
if [ "$1" = --only-applications ]; then
    export CONSUL_DOCKER_HOST_ONLY_APPLICATIONS=1
    shift
fi
routine=false
if is_routine "$@"; then
    routine=true
    # The package manager would upgrade the other targets, which nobody has simulated.
    for target; do
        shift
        case $target in -* | /*) set -- "$@" "$target" ;; esac
    done
fi
for argument; do
    shift
    if [ "$argument" != --without-compose ]; then
        set -- "$@" "$argument"
    elif exclusion=$(without_compose); then
        set -- "$@" "$exclusion"
    fi
done
scratch=$(mktemp -d) || exit
watch_applications "$(date +%s)"
trap 'stop_watching; rm -r "$scratch"' EXIT

if [ "$family" != rpm ]; then
    config=
    if $routine; then
        config=$scratch/apt.conf
        printf '%s\n' "$ROUTINE_APT" >"$config"
    fi
    install_by_apt ${config:+"--config-file=$config"} "$@" ||
        { unpack_interrupted "$@" && unlocked apt-get update && install_by_apt "$@"; }
    exit
fi
action=install
force=
if [ "$1" = --reinstall ]; then
    action=reinstall
    force=--force
    shift
fi
if is_zypper; then
    install_by_zypper "$@" && exit
    # It also fails for a repository that the packages do not need.
    refresh_zypper
    install_by_zypper "$@"
else
    # The simulation answers no to every question, also to that for a new repository's key.
    $routine || run_dnf makecache
    install_by_dnf "$@" && exit
    run_dnf --refresh makecache
    install_by_dnf "$@"
fi
