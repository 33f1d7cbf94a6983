"""What people bring from Consul's and dnsmasq's own files gets its translation.

Each configuration in CONFIGURATIONS is one that somebody really used, as TOML; the link says where it stands.
"""

from pathlib import Path

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.settings.load import load_settings
from consul_docker_host.settings.mistakes import suggest_key
from tests.unit.kit import DEFAULTS

CONFIGURATIONS = {
    # https://github.com/hashicorp/consul/issues/15536
    "upgrade": (
        """
        start_join = ["10.0.0.9", "10.0.1.6", "10.0.0.5"]
        disable_remote_exec = true
        domain = "consul."
        data_dir = "/opt/consul/data"
        log_file = "/var/log/consul"
        server = false
        client_addr = "10.0.1.58"
        advertise_addr = "10.0.1.58"
        datacenter = "ec2"
        encrypt = "XXXXXXXXXX"
        [dns_config]
        node_ttl = "30m"
        [ports]
        https = -1
        """,
        {
            "start_join": "unknown key; use consul.retry_join",
            "disable_remote_exec": "cannot be changed: with `consul exec`, containers would run programs on every host",
            "domain": "unknown key here; it is a key of [consul]",
            "data_dir": "is not supported; Consul's own package sets it",
            "log_file": "unknown key; write it into [consul.extra]",
            "server": 'unknown key; use consul.role = "server" or "client"',
            "client_addr": "unknown key; use link.address; the agent listens there and on 127.0.0.1",
            "advertise_addr": "unknown key; use consul.bind_addr; the agent advertises the address that it binds to",
            "datacenter": "unknown key here; it is a key of [consul]",
            "encrypt": "unknown key; use consul.gossip_key_file, the path of a file on the host that holds the key",
            "dns_config": "unknown key; use dns.ttl for node_ttl and service_ttl",
            "ports": "unknown key here; write [consul.ports]",
        },
    ),
    # https://github.com/hashicorp/consul/issues/4090
    "acl": (
        """
        [consul]
        bootstrap_expect = 2
        server = true
        bind_addr = "0.0.0.0"
        log_level = "info"
        retry_join = "192.168.1.11"
        rejoin_after_leave = true
        acl_datacenter = "dc1"
        acl_master_token = "d30f6835-535c-40ab-bce9-e14e8f4a8098"
        acl_default_policy = "deny"
        acl_agent_token = "42b5137b-c22f-d7a3-f94c-ef59524e6670"
        """,
        {
            "consul.bootstrap_expect": "2 is not valid; use 0, 1, 3, 5 or 7",
            "consul.server": 'unknown key; use consul.role = "server" or "client"',
            "consul.bind_addr": "'0.0.0.0' is not a usable unicast IPv4 address; leave it empty (\"\") for the default",
            "consul.retry_join": "needs a gossip key; set gossip_key_file",
            "consul.rejoin_after_leave": "unknown key; write it into [consul.extra]",
            "consul.acl_datacenter": "unknown key; write it into [consul.extra]",
            "consul.acl_master_token": "is not supported; run `consul-docker-host consul acl bootstrap` on a server",
            "consul.acl_default_policy": 'unknown key; use consul.acl = "off", "allow" or "deny"',
            "consul.acl_agent_token": "unknown key; use consul.agent_token_file, the path of a file on the host",
        },
    ),
    # https://github.com/hashicorp/consul/issues/20991
    "service": (
        """
        bootstrap = true
        [ui_config]
        enabled = true
        [addresses]
        http = "0.0.0.0"
        [[service]]
        name = "haproxy"
        [[service]]
        name = "redis"
        port = "redis"
        [[service]]
        name = "web"
        check = { tcp = "localhost:80" }
        """,
        {
            "bootstrap": "unknown key; use consul.bootstrap_expect = 1",
            "ui_config": "unknown key; write it into [consul.extra]",
            "addresses": "unknown key; use link.address; the agent listens there and on 127.0.0.1",
            "service": "unknown key; write [[services]], in double brackets, for each service",
            "service.2.port": "'redis' is not a whole number",
            "service.3.check": "unknown key; write [[services.checks]], in double brackets, for each check",
        },
    ),
    # https://github.com/salrashid123/consul_jwt_auth, config/server.hcl; tristanmorgan/vault-ina-dock, consul.hcl
    "tls": (
        """
        [consul]
        primary_datacenter = "system-internal"
        bind_addr = "{{GetPrivateIP}}"
        recursors = ["8.8.8.8"]
        verify_incoming = true
        [consul.acl]
        default_policy = "deny"
        [consul.tls.defaults]
        ca_file = "consul-agent-ca.pem"
        [consul.ports]
        grpc = 8502
        """,
        {
            "consul.primary_datacenter": "unknown key; write it into [consul.extra]",
            "consul.bind_addr": "'{{GetPrivateIP}}' is not an IPv4 address such as 192.0.2.10; leave it empty",
            "consul.recursors": "unknown key; use dns.upstreams; dnsmasq asks these servers",
            "consul.verify_incoming": "unknown key; use consul.ca_file, consul.cert_file and consul.key_file",
            "consul.acl": "is a table, as in Consul's own files; use consul.acl",
            "consul.tls": "unknown key; use consul.ca_file, consul.cert_file and consul.key_file",
            "consul.ports.grpc": "unknown key; write it into [consul.extra.ports]",
        },
    ),
    # https://github.com/voxpupuli/puppet-consul/pull/382, and the service of hashicorp/consul#7560
    "check": (
        """
        [consul]
        enable_local_script_checks = true
        [[services]]
        id = "php-1"
        name = "php-fpm"
        enable_tag_override = false
        [services.check]
        tcp = "localhost:22"
        [[services]]
        name = "web"
        checks = [{ script = "/bin/check" }]
        """,
        {
            "consul.enable_local_script_checks": "unknown key; use consul.local_script_checks",
            "services.1.id": "is not supported; Consul takes the name as the ID",
            "services.1.enable_tag_override": "is not supported; define such a service in a file of your own",
            "services.1.check": "unknown key; write [[services.checks]], in double brackets, for each check",
            "services.2.checks.1.script": "unknown key; use args, a list",
        },
    ),
    # dnsmasq(8), and the forwarding that HashiCorp's own guides show.
    "dnsmasq": (
        """
        [dns]
        server = "/consul/127.0.0.1#8600"
        cache-size = 500
        listen-address = "127.0.0.1"
        no-resolv = true
        bind-interfaces = true
        domain = "site.example"
        upstreams = ["8.8.8.8:53", "/site.example/192.0.2.1", "2001:::8888"]
        """,
        {
            "dns.server": "unknown key; use dns.upstreams",
            "dns.cache-size": "unknown key; did you mean cache_size?",
            "dns.listen-address": "unknown key; use link.address",
            "dns.no-resolv": "is not supported; put it into a file of your own in /etc/dnsmasq.d on the host",
            "dns.bind-interfaces": "is not supported; the package chooses how dnsmasq binds its addresses",
            "dns.domain": "unknown key here; it is a key of [consul]",
            "dns.upstreams.2": "'/site.example/192.0.2.1' is for one domain; put it into a file of your own in",
            "dns.upstreams.3": "'2001:::8888' is not an IPv6 address such as 2001:db8::53",
        },
    ),
    "a host's own file": (
        """
        HOST_IP = "10.0.0.5"
        [consul]
        NODE_NAME = "web1"
        RETRY_JOIN = ["10.0.0.1"]
        """,
        {
            "HOST_IP": "unknown key; use consul.bind_addr; HOST_IP is a key of /etc/default/consul-docker-host",
            "consul.NODE_NAME": "unknown key; did you mean node_name?",
            "consul.RETRY_JOIN": "unknown key; did you mean retry_join?",
        },
    ),
    "wrong level": (
        """
        retry-join = ["192.0.2.1"]
        retry_jion = ["192.0.2.1"]
        image = "hashicorp/consul:1.22.7"
        checks = []
        [consul]
        upstreams = []
        [consul.services]
        [guard]
        Enabled = true
        """,
        {
            "retry-join": "unknown key here; it is a key of [consul]",
            "retry_jion": "unknown key; did you mean consul.retry_join?",
            "image": "unknown key here; it is a key of [consul] and [registrator]",
            "checks": "unknown key; write [[services.checks]], in double brackets, for each check",
            "consul.upstreams": "unknown key here; it is a key of [dns]",
            "consul.services": "unknown key here; write [[services]] at the top level",
            "guard.Enabled": "unknown key; did you mean enabled?",
        },
    ),
}


@pytest.mark.parametrize("name", CONFIGURATIONS)
def test_a_configuration_of_consul_s_or_dnsmasq_s_own_is_translated_key_by_key(name: str, tmp_path: Path) -> None:
    text, expected = CONFIGURATIONS[name]
    path = tmp_path / "my.toml"
    path.write_text(text)
    with pytest.raises(BuildError) as caught:
        load_settings(DEFAULTS, path)
    *lines, hint = str(caught.value).splitlines()
    told = {}
    for line in lines:
        number, key, reason = line.removeprefix(f"{path}:").split(": ", 2)
        told[key] = reason
        # A list's item and a table are found by their key's line as well.
        last = next(part for part in reversed(key.split(".")) if not part.isdecimal())
        assert last in text.splitlines()[int(number) - 1]
    assert set(told) == set(expected)
    assert not [f"{key}: {told[key]}" for key, reason in expected.items() if not told[key].startswith(reason)]
    assert "mistake" in hint
    # Keys and tokens that were put into the file do not reach a log.
    assert "d30f6835" not in str(caught.value)
    assert "42b5137b" not in str(caught.value)
    assert "XXXXXXXXXX" not in str(caught.value)


def test_a_name_that_is_like_nothing_gets_no_guess() -> None:
    assert suggest_key(("registrator", "zzzzzz")) == "unknown key"
    assert suggest_key(("docker", "zzzzzz")) == "unknown key; known here: dns, dns_if_new, applications"
