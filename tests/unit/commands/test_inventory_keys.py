"""The list of inventory keys."""

from consul_docker_host.commands.inventory_keys import lines, rows
from pyinfra_deploy.inventory.data import DEFAULTS


def test_every_key_is_listed_with_its_default():
    assert sorted(name for name, _, _ in rows()) == sorted(DEFAULTS)
    assert "\ncdh_patience = 90\n    The timeout in seconds" in "\n".join(lines())
    assert ("cdh_gossip_key", "", "A local file that is copied to the host, for GOSSIP_KEY_FILE.") in rows()
