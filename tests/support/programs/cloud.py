"""Give a host the services of a cloud by metadata_service.py, so that a real Consul joins servers with its help."""

from pathlib import Path

from consul_docker_host.testbed.host import Host

METADATA = Path(__file__).with_name("metadata_service.py")
# The names of the clouds' APIs lead to the stand-in, whose certificate the host trusts.
NAMES = "ec2.eu-west-1.api.aws ec2.eu-west-1.amazonaws.com compute.googleapis.com management.azure.com"
APIS = f"""
set -e
printf '127.0.0.1 {NAMES}\\n169.254.169.254 metadata.google.internal\\n' >>/etc/hosts
cd /root
consul tls ca create
consul tls cert create -server {" ".join(f"-additional-dnsname={name}" for name in NAMES.split())}
cp consul-agent-ca.pem /etc/ssl/certs/
"""
CERTIFICATE = "/root/dc1-server-consul-0.pem /root/dc1-server-consul-0-key.pem"
# They end with a boot of the host.
SERVICE = "ip address add 169.254.169.254/32 dev lo; systemd-run --unit=metadata python3 /root/metadata.py"


def put_into_cloud(host: Host, instance: str) -> None:
    """Let the clouds name the address of one instance to whoever has the host's credentials."""
    host.put("/root/metadata.py", METADATA.read_bytes())
    host.run(f"{APIS}{SERVICE} {instance} {CERTIFICATE}")
    host.wait_until("curl -s http://169.254.169.254/", 10)
