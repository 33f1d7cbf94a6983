"""Configure dnsmasq, and make the host's resolver use it."""

from __future__ import annotations


def __getattr__(name: str) -> object:
    """Return what release 0.1 had in a module of this name, which is system/dns_client.py."""
    if name not in {"Reply", "ask", "ask_dnsmasq", "ask_dnsmasq_for_servers", "exchange"}:
        raise AttributeError(name)
    from host_program.system import dns_client  # noqa: PLC0415

    return getattr(dns_client, name)
