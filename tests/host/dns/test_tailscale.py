"""Tailscale's own code writes resolv.conf again whenever another program changes it, and the resolver lets it."""

import pytest

from tests.host.conftest import FakeHost, needs_root
from tests.host.inplace import run_in_place
from tests.support.programs.tailscale import tailscale_program

ORIGINAL = "nameserver 127.0.0.9\n"
SCRIPT = """
ip address add 100.100.100.100/32 dev lo
rm -f /etc/resolv.conf
printf '{original}' >/etc/resolv.conf
{tailscale} 2>/dev/null &
until grep -q tailscale /etc/resolv.conf; do sleep 1; done
resolver=/usr/lib/consul-docker-host/resolver
# Tailscale may write the file after the script has ended, and the path unit then starts it again.
for change in 1 2 3 4; do
    $resolver fix >/dev/null
    sleep 1
    # It misses a change that coincides with its own.
    touch /etc/resolv.conf
done
$resolver path
grep -c '^nameserver 169' /etc/resolv.conf || :
getent ahostsv4 db.tail1234.ts.net | head -n 1
echo 'as by: tailscale set --accept-dns=false'
kill -HUP $!
while grep -q tailscale /etc/resolv.conf; do sleep 1; done
$resolver fix >/dev/null
cat /etc/resolv.conf
kill $!
"""


@pytest.mark.long
@needs_root
def test_nobody_fights_for_the_file_and_the_remedy_brings_consuls_names(host: FakeHost) -> None:
    host.fake("ss")
    host.fake("systemctl", '[ "$1" = --quiet ] || echo inactive; exit 3')
    # The pauses grow, and this is enough for Tailscale.
    host.fake("sleep", "exec /bin/sleep 0.5")
    done = run_in_place(host, SCRIPT.format(original=ORIGINAL.replace("\n", "\\n"), tailscale=tailscale_program()))
    way, count, name, _, *text = done.stdout.splitlines(keepends=True)
    assert way.endswith("it is not changed, because Tailscale removes the line again\n")
    assert (count, name.split()[0]) == ("0\n", "100.64.0.7")
    assert "".join(text) == f"nameserver 169.254.1.1 # consul-docker-host\n{ORIGINAL}"
