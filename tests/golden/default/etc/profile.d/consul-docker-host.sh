# shellcheck shell=sh
# Every login shell finds Consul while the package is installed. A variable that is set is kept.
if [ -e /usr/lib/consul-docker-host/defaults ]; then
    # This mark exists while this host's Consul answers only at other addresses.
    if [ ! -e /var/lib/consul-docker-host/api-elsewhere ]; then
        : "${CONSUL_HTTP_ADDR:=169.254.1.1:8500}"
        : "${CONSUL_RPC_ADDR:=169.254.1.1:8400}"
        export CONSUL_HTTP_ADDR CONSUL_RPC_ADDR
        # Only root on a server of `init` or `join` can read this token.
        if [ -z "${CONSUL_HTTP_TOKEN:-}${CONSUL_HTTP_TOKEN_FILE:-}" ] &&
            [ -r /etc/consul-docker-host/cluster/management.token ]; then
            export CONSUL_HTTP_TOKEN_FILE=/etc/consul-docker-host/cluster/management.token
        fi
    fi

    # No proxy reaches an address of this host or resolves Consul's names.
    # Programs read one of the two variables.
    if [ -n "${http_proxy:-}${HTTP_PROXY:-}${all_proxy:-}${ALL_PROXY:-}" ]; then
        if [ -z "${no_proxy:-}${NO_PROXY:-}" ]; then
            no_proxy=169.254.1.1
            NO_PROXY=$no_proxy
            export no_proxy NO_PROXY
        fi
        # The file has the further domains of Consul's own configuration.
        # shellcheck disable=SC2013
        for _cdh_item in 169.254.1.1 .consul $(
            sed -En '/(in-addr|ip6)\.arpa/d; s|^server=/([^/]+)/.*|.\1|p' \
                /var/lib/consul-docker-host/consul.servers 2>/dev/null || :
        ); do
            case ,"${no_proxy:-*}", in
                *,"$_cdh_item",* | *,'*',*) ;;
                *) export no_proxy="$no_proxy,$_cdh_item" ;;
            esac
            case ,"${NO_PROXY:-*}", in
                *,"$_cdh_item",* | *,'*',*) ;;
                *) export NO_PROXY="$NO_PROXY,$_cdh_item" ;;
            esac
        done
        unset _cdh_item
    fi
fi
