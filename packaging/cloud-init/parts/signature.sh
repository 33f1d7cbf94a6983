# shellcheck shell=sh disable=SC2154,SC2034,SC2086,SC2016
# Follows source.sh. `is_unverified` succeeds if the package manager cannot verify Consul's
# repository, and then sets $fault and $remedy.

# With lists from before a change of the key, apt only warns. So it gets empty ones, and no hooks.
failed_signature() {
    only=$tmp/only.list
    case $listed in *.sources) only=$tmp/only.sources ;; esac
    echo "$entry" >"$only"
    chmod 755 "$tmp"
    lists=$(mktemp -dp "$tmp") && chmod 755 "$lists"
    printf '#clear APT::Update::%s;\n' Pre-Invoke Post-Invoke Post-Invoke-Success >"$tmp/apt.conf"
    # For a source that is marked as trusted, apt prints the same warning, and succeeds.
    apt-get -qq -c "$tmp/apt.conf" -o Dir::Etc::SourceList="$only" -o Dir::Etc::SourceParts=- \
        -o Dir::State::Lists="$lists" -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache= \
        -o Acquire::Retries=0 -o Acquire::http::Timeout=10 \
        -o Acquire::IndexTargets::deb::Packages::DefaultEnabled=false update >"$tmp/log" 2>&1 ||
        sed -En '/NOSPLIT|NODATA/d;s/^[WE]: (GPG error|OpenPGP signature [a-z ]*): //p' "$tmp/log" |
        sed q
}

# renewal KEYS: prints the command that writes exactly these keys to $keyring, or else nothing.
renewal() {
    load="curl -fsSLo key $url/gpg" g='gpg -q --no-autostart --homedir .'
    [ "$format" = rpm ] || load="/usr/lib/apt/apt-helper download-file $url/gpg key"
    case $keyring in *.asc) armor=-a ;; esac
    has gpg || printf 'apt-get install -y gpg && '
    echo '(cd "$(mktemp -d)" &&' "$load && $g --import key && $g -k $1 &&" \
        "$g $armor --export $1 >$keyring)"
}

apt_refuses() {
    fault=$(failed_signature)
    [ "$fault" ] || return 1
    signer=$(echo "$fault" | grep -oE '\b[0-9A-F]{16}([0-9A-F]{24})?\b' | sed q)
    fault="apt cannot verify Consul's repository: $fault"
    if [ -z "$keyring" ]; then
        keyring=/etc/apt/trusted.gpg.d/hashicorp.gpg
        ! echo "$entry" | grep -qi signed-by || fault="$fault; remove Signed-By from $listed"
    fi
    case $keys in *"$signer"*) remedy=$(renewal "$keys") && return ;; esac
    fault="$fault; compare the key $signer with https://www.hashicorp.com/en/trust/security"
    remedy=$(renewal "$signer")
    [ -z "$ours" ] ||
        remedy="set cloud_init.consul_key_fingerprint to it, then deploy or build install.sh again"
}

# dnf verifies only a package that it installs, and reads a key at a URL again by itself.
dnf_refuses() {
    [ "$keyring" ] && has gpg && ! has_pinned_key || return 1
    ! rpm -q gpg-pubkey | grep -qiF "$(printf '%s\n' $keys | cut -c 33-)" || return 1
    fault="dnf cannot verify Consul's repository: $keyring of $listed lacks the signing key $keys"
    remedy=$(renewal "$keys")
}

is_unverified() {
    [ "$listed" ] || return 1
    case $format in
        deb) apt_refuses ;;
        *) dnf_refuses ;;
    esac
}
