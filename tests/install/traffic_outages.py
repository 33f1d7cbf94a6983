"""Outages on the hosts of traffic_kit.py; each returns the seconds from its end until the consumer's DNS is right."""

import time
from concurrent.futures import ThreadPoolExecutor

from consul_docker_host.testbed.lab import power_on, shut_down
from tests.support.packages import ADDRESS

SECONDS = 180
# A result of this many seconds means that DNS was still wrong.
LONGEST = 120
CUT = """nft -f - <<END
table inet cut {
    chain input { type filter hook input priority -500; iifname eth0 drop; }
    chain output { type filter hook output priority -500; oifname eth0 drop; }
}
END"""
ASK = f"dig @{ADDRESS} +time=1 +tries=1"
HAS_LEADER = f"curl -fsS --max-time 1 {ADDRESS}:8500/v1/status/leader | grep -q 8300"


def resolves(service):
    return f"{ASK} +short {service}.service.consul | grep -q '^[0-9]'"


def is_gone(service):
    return f"{ASK} {service}.service.consul | grep -q NXDOMAIN"


def moment(host, condition):
    """Return the time at which a condition first holds on a host, or at which the wait for it has ended."""
    host.put("/root/until.sh", f"until {condition}; do sleep 0.2; done\n")
    return float(host.output(f"timeout {LONGEST + 30} sh /root/until.sh; date +%s.%N", seconds=2 * LONGEST))


def cut_network(site, seconds):
    """Drop the consumer's packets. Meanwhile one service ends and another starts, and it looks up both."""
    start = "docker run --detach --rm --publish 80 --name {0} --env SERVICE_NAME={0} app"
    old, new = (f"{name}-{int(time.time())}" for name in ("old", "new"))
    site.client.run(start.format(old))
    site.consumer.wait_until(resolves(old), 60)
    site.consumer.run(CUT)
    end = time.monotonic() + seconds
    site.client.run(f"docker rm --force {old} && {start.format(new)}")
    # A pair of look-ups takes up to 2 s, and must not decide when the outage ends.
    while time.monotonic() < end - 5:
        site.consumer.run(f"{resolves(old)}; {resolves(new)}; sleep 2")
    time.sleep(max(end - time.monotonic(), 0))
    begin = float(site.consumer.output("nft delete table inet cut && date +%s.%N"))
    delay = moment(site.consumer, f"{resolves(new)} && {is_gone(old)}") - begin
    site.client.run(f"docker rm --force {new}")
    return min(delay, LONGEST)


def boot_without_servers(site, network):
    """Cut the servers' power, and reboot the consumer. The outage ends when they have a leader again."""
    addresses = [(host, host.address()) for host in (*site.servers, site.consumer)]
    for host in site.servers:
        host.container.kill()
    shut_down(site.consumer)
    # Docker would give a host that starts the lowest free address, which was another one's.
    for host, address in addresses:
        network.disconnect(host.container)
        network.connect(host.container, ipv4_address=address)
    power_on(site.consumer)
    time.sleep(SECONDS)
    with ThreadPoolExecutor(len(site.servers) + 1) as pool:
        right = pool.submit(moment, site.consumer, resolves("shop"))

        def start(host):
            power_on(host)
            return moment(host, HAS_LEADER)

        leader = min(pool.map(start, site.servers))
        return min(max(right.result() - leader, 0.0), LONGEST)
