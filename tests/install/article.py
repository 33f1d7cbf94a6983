"""The article's set-up, made by hand without the package: the peer of the benchmarks."""

import json

from tests.support.machines.hosts import registrator_tar
from tests.support.packages import ADDRESS

PEER = "the article's set-up"
FILES = {
    "/etc/systemd/system/dummy0.service": f"""[Unit]
Before=consul.service dnsmasq.service
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=sh -c 'ip link add dummy0 type dummy || ip link add dummy0 type bridge'
ExecStart=ip address add {ADDRESS}/32 dev dummy0
ExecStart=ip link set dummy0 up
[Install]
WantedBy=multi-user.target
""",
    "/etc/dnsmasq.d/consul.conf": f"server=/consul/{ADDRESS}#8600\nlisten-address=127.0.0.1,{ADDRESS}\n",
}
RESOLV_CONF = "nameserver 127.0.0.1\n"
MAINT = f"consul maint -http-addr={ADDRESS}:8500"


def set_up(host, servers):
    """Start Consul and dnsmasq on a host; ``servers`` are all hosts with that role."""
    config = {
        "client_addr": ADDRESS,
        "disable_update_check": True,
        "bind_addr": '{{ GetInterfaceIP "eth0" }}',
        "retry_join": [each.address() for each in servers],
        **({"server": True, "bootstrap_expect": len(servers)} if host in servers else {}),
    }
    for path, text in {**FILES, "/etc/consul.d/host.json": json.dumps(config)}.items():
        host.put(path, text)
    host.run("systemctl enable dummy0 consul dnsmasq && systemctl start dummy0 && systemctl restart dnsmasq")
    host.run("systemctl --no-block start consul")


def start_registrator(host, program):
    host.put("/var/tmp/registrator.tar", registrator_tar(program))
    host.run(["docker", "import", '--change=ENTRYPOINT ["/registrator"]', "/var/tmp/registrator.tar", "registrator"])
    options = "--detach --restart always --network host --volume /var/run/docker.sock:/tmp/docker.sock"
    host.run(f"docker run {options} registrator -ip {host.address()} -retry-attempts -1 consul://{ADDRESS}:8500")
