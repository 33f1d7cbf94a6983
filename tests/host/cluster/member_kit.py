"""A small tree that stands for a host, and memberships of dummy secrets."""

import json
import shutil
from pathlib import Path

from host_program import state
from host_program.cluster import acl, store
from host_program.consul.rendering import render
from host_program.settings import FILE, LIBRARY, load_host, membership
from host_program.settings.membership import Member
from host_program.system.changes import execute
from tests.host.layouts import VENDOR, unit

COMMAND = f"consul agent -config-dir={state.CONSUL_BELOW} -config-dir=/etc/consul.d -config-dir={state.CONSUL_ABOVE}"
GOSSIP_KEY = "A" * 43 + "="
CERTIFICATE = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"
KEY = "-----BEGIN EC PRIVATE KEY-----\nBBBB\n-----END EC PRIVATE KEY-----\n"


def write(host, path, text):
    """Write a file, and return the host as it is then."""
    file = Path(host.path(path))
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text)
    return load_host(host.root)


def new_host(rendered, root, settings=""):
    """Return a host with Consul's package that is in no cluster."""
    shutil.copytree(f"{rendered}{LIBRARY}/templates/consul.d", f"{root}{LIBRARY}/templates/consul.d")
    shutil.copy(f"{rendered}{LIBRARY}/defaults.json", f"{root}{LIBRARY}")
    host = load_host(str(root))
    write(host, f"/{VENDOR}", unit(COMMAND))
    write(host, "/etc/consul.d/consul.hcl", 'data_dir = "/opt/consul"\n')
    return write(host, FILE, settings)


def as_member(host, role, more=None):
    """Return the host as a member in the datacenter "east"; each token is the name of its file."""
    tokens = (*acl.MEMBER_FILES, membership.KEYS_TOKEN, *([membership.MANAGEMENT_TOKEN] if role == "server" else []))
    files = {
        membership.RECORD: Member(role, "east").record,
        membership.SERVERS: "192.0.2.1\n192.0.2.2\n",
        membership.GOSSIP_KEY: GOSSIP_KEY,
        membership.CA: CERTIFICATE,
        **({membership.CERTIFICATE: CERTIFICATE + KEY} if role == "server" else {}),
        **{name: f"{name}\n" for name in tokens},
    }
    return store.create(host, {**files, **(more or {})})


def rendering(host):
    """Render Consul's files, and return the plan and the documents by their names."""
    planned = render.plan(load_host(host.root), mode="now")
    assert execute(planned.changes)
    files = (file for layer in (state.CONSUL_BELOW, state.CONSUL_ABOVE) for file in Path(host.path(layer)).iterdir())
    documents = {}
    for file in files:
        documents.setdefault(file.stem, {}).update(json.loads(file.read_text()))
    return planned, documents
