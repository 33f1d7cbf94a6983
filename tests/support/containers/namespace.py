"""Network namespaces that stand in for a container on docker0 where no engine runs, and for a neighbouring machine."""

from tests.support.packages import ADDRESS

# Its resolv.conf is what --dns writes, its environment what --env-file reads.
CONTAINER = f"""
ip link add docker0 type bridge
ip address add 172.17.0.1/16 dev docker0
ip link set docker0 up
ip netns add app
ip link add veth-app type veth peer name eth0 netns app
ip link set veth-app master docker0 up
ip -n app link set lo up
ip -n app address add 172.17.0.2/16 dev eth0
ip -n app link set eth0 up
ip -n app route add default via 172.17.0.1
mkdir -p /etc/netns/app
echo 'nameserver {ADDRESS}' > /etc/netns/app/resolv.conf
"""
IN_IT = "env -i PATH=$PATH $(grep -v '^#' /etc/consul-docker-host/container.env) ip netns exec app"
GONE = "ip netns del app; ip link del docker0; rm -r /etc/netns"
# What any machine of the same network can do: it routes the address to the host.
NEIGHBOUR = f"""
ip netns add neighbour
ip link add lan0 type veth peer name eth0 netns neighbour
ip address add 198.51.100.1/24 dev lan0
ip link set lan0 up
ip -n neighbour link set lo up
ip -n neighbour address add 198.51.100.2/24 dev eth0
ip -n neighbour link set eth0 up
ip -n neighbour route add default via 198.51.100.1
ip -n neighbour route add {ADDRESS} via 198.51.100.1
"""
