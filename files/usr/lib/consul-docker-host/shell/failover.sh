# Functions that let dnsmasq pass over a silent upstream server although it keeps their order. By
# itself it would wait for the client's retry, at each query. Needs base.sh.
#
# dnsmasq repeats an unanswered query to the same server after 250 ms, and takes the next server if
# the kernel does not send a packet. So these rules drop the repetitions to a server that has
# answered nothing for 3 s. That server still gets each query once, and any answer ends the drops.
# shellcheck shell=sh disable=SC2154

FAILOVER='inet consul_docker_host_failover'

# print_failover_rules FAMILY TYPE: a server is "asked" from a query until its next answer, and
# "recent" for the first 3 s of that time
print_failover_rules() {
    cat <<END
table $FAILOVER {
    set asked_$1 { type $2; size 65535; flags dynamic, timeout; timeout 1h; }
    set recent_$1 { type $2; size 65535; flags dynamic, timeout; timeout 3s; }
    chain query {
        $1 daddr != @asked_$1 update @recent_$1 { $1 daddr }
        $1 daddr != @recent_$1 ct status confirmed drop
        update @asked_$1 { $1 daddr }
    }
    chain answer {
        delete @asked_$1 { $1 saddr }
    }
}
END
}

# needs_failover: with query-port each query looks like a repetition
needs_failover() {
    read -r arguments <"$RUN/dnsmasq.env" || return 1
    case $arguments in
        *--query-port*) return 1 ;;
        *--strict-order*--fast-dns-retry*) ;;
        *) return 1 ;;
    esac
    ! grep -rqs '^query-port' "$ROOT/etc/dnsmasq.conf" "$ROOT/etc/dnsmasq.d"
}

# load_failover: without the rules names are answered as well, but later
load_failover() {
    needs_failover || return 0
    : >"$RUN/dnsmasq.failover"
    nft -f - <<END || warn 'consul-docker-host: a silent name server will delay each look-up'
add table $FAILOVER
delete table $FAILOVER
$(print_failover_rules ip ipv4_addr)
$(print_failover_rules ip6 ipv6_addr)
table $FAILOVER {
    chain output {
        type filter hook output priority filter
        udp dport 53 meta skuid dnsmasq ct direction original jump query
    }
    chain input {
        type filter hook input priority filter
        udp sport 53 ct direction reply jump answer
    }
}
END
}

unload_failover() {
    [ -e "$RUN/dnsmasq.failover" ] || return 0
    rm -f "$RUN/dnsmasq.failover"
    nft delete table "${FAILOVER% *}" "${FAILOVER#* }" 2>/dev/null || :
}
