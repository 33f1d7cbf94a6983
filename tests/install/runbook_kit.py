"""What the scenarios of docs/operate/runbook.md share."""

from dataclasses import dataclass
from pathlib import Path

from tests.support import documented
from tests.support.members import SECONDS
from tests.support.packages import ADDRESS, NAME

PAGE = Path(__file__).parents[2] / "docs/operate/runbook.md"
API = f"http://{ADDRESS}:8500/v1"
BACKUP, BACKUPS, UNIT = "/root/cluster.tar.gz", f"/var/backups/{NAME}", f"{NAME}-backup.service"
KEYS = {f"kept/{number}": f"value {number}" for number in range(20)}
# Consul ends as at a power failure, and stays down.
DIE = "systemctl kill --signal=KILL consul; systemctl stop consul"


@dataclass(frozen=True)
class Hosts:
    """The hosts in a form in which --keep finds them."""

    each: list

    def __iter__(self):
        return iter(self.each)


def follow(host, text, addresses=None):
    """Run the page's only block with this text, and return the output."""
    block = documented.replaced(documented.block_with(PAGE, text), addresses or {})
    return host.run(f"set -e\n{block}", seconds=SECONDS).output


def run(host, words, *, check=True):
    return host.run(f"{NAME} {words} </dev/null", check=check, seconds=SECONDS)


def write_keys(host):
    host.run("".join(f"curl -sf -X PUT -d '{value}' {API}/kv/{key} && " for key, value in KEYS.items()) + "true")


def has_keys(host, prefix=""):
    listed = host.run(f"{prefix} consul kv get -recurse kept/", check=False).stdout
    return dict(line.split(":") for line in listed.splitlines()) == KEYS


def copy_backup(source, target):
    target.put(BACKUP, source.output_bytes(f"cat {BACKUP}"), mode=0o600)
