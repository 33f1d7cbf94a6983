"""Two versions of a user's package, which differ by every kind of edit to the overlay and to cdh.toml."""

import json
from dataclasses import dataclass, field
from pathlib import PurePath

from consul_docker_host.testbed.images import put_file
from pyinfra_deploy.remote import script
from tests.support.overlay import write_overlay

UNITS = "etc/systemd/system"
# Each unit says in its command line what it was started with.
PROGRAM = '#!/bin/sh\nexec /usr/bin/python3 -c "import time; time.sleep(9999)" started-with {} "$@" "$WORD"\n'
RUN = "/usr/local/bin/acme"


@dataclass(frozen=True)
class Side:
    """What one version has of an edit: files of the overlay, units that the target wants, and lines of cdh.toml."""

    files: dict = field(default_factory=dict)
    wants: tuple = ()
    settings: str = ""


def record(file, name, number):
    return Side({f"etc/dnsmasq.d/{file}": f"host-record={name}.site.test,192.0.2.{number}\n"})


def service_file(file, name, port):
    return Side({f"etc/consul.d/{file}.json": json.dumps({"service": {"name": name, "port": port}})})


def service(name, port, tag="a"):
    return Side(settings=f'[[services]]\nname = "{name}"\nport = {port}\ntags = ["{tag}"]\n')


def unit(name, command=RUN, *, lines="", is_wanted=True, files=None, top=UNITS):
    text = f"[Service]\nExecStart={command} {name}\n{lines}"
    return Side({f"{top}/{name}.service": text, **(files or {})}, (f"{name}.service",) if is_wanted else ())


def timer(name):
    files = {
        f"{UNITS}/{name}.timer": "[Timer]\nOnActiveSec=1d\n",
        f"{UNITS}/{name}.service": "[Service]\nExecStart=true\n",
    }
    return Side(files, (f"{name}.timer",))


def linked_timer(name, *, is_enabled=True):
    link = {f"{UNITS}/timers.target.wants/{name}.timer": PurePath(f"../{name}.timer")}
    return Side(timer(name).files | (link if is_enabled else {}))


def listed_host(number):
    return Side(
        {
            "etc/dnsmasq.d/listed.conf": "addn-hosts=/etc/acme/hosts\n",
            "etc/acme/hosts": f"192.0.2.{number} listed.site.test\n",
        }
    )


def with_variable(word):
    return unit("acme-variable", lines="EnvironmentFile=/etc/acme/word\n", files={"etc/acme/word": f"WORD={word}\n"})


def with_program(word):
    return unit("acme-program", "/opt/acme/run", files={"opt/acme/run": PROGRAM.format(word)})


NOTHING = Side()
DROP_IN = {f"{UNITS}/acme-tuned.service.d/word.conf": "[Service]\nEnvironment=WORD=tuned\n"}
EDITS = {
    "add a file": (NOTHING, Side({"etc/acme/added.conf": "1\n"})),
    "change a file": (Side({"etc/acme/changed.conf": "1\n"}), Side({"etc/acme/changed.conf": "2\n"})),
    "delete a file": (Side({"etc/acme/a b [1].conf": "1\n"}), NOTHING),
    "rename a directory": (Side({"etc/acme/one/a.conf": "1\n"}), Side({"etc/acme/two/a.conf": "1\n"})),
    "make a file executable": (Side({"opt/acme/tool": "true\n"}), Side({"opt/acme/tool": "#!/bin/sh\n"})),
    "move a file out of /etc": (Side({"etc/acme/moved": "1\n"}), Side({"opt/acme/moved": "1\n"})),
    "delete a file that the host had": (Side({"etc/acme/own.conf": "packaged\n"}), NOTHING),
    "delete a file that replaces the host's": (
        Side({"etc/acme/replaced.conf": "packaged\n"}, settings='overlay.replace = ["/etc/acme/replaced.conf"]'),
        NOTHING,
    ),
    "rename a record's file and change it": (record("db.conf", "db", 1), record("database.conf", "db", 2)),
    "add a record": (NOTHING, record("new.conf", "new", 3)),
    "delete a record": (record("old.conf", "old", 4), NOTHING),
    "change a file that dnsmasq's file names": (listed_host(5), listed_host(6)),
    "add a service's file": (NOTHING, service_file("added", "added", 1)),
    "delete a service's file": (service_file("deleted", "deleted", 2), NOTHING),
    "rename a service's file": (service_file("first", "first", 3), service_file("second", "second", 3)),
    "add a service": (NOTHING, service("queue", 4)),
    "change a service": (service("cache", 5), service("cache", 6, "b")),
    "rename a service": (service("mail", 7), service("smtp", 7)),
    "add a unit": (NOTHING, unit("acme-added")),
    "change a unit": (unit("acme-changed"), unit("acme-changed", lines="Environment=WORD=new\n")),
    "delete a unit": (unit("acme-deleted"), NOTHING),
    "rename a unit": (unit("acme-former", top="usr/lib/systemd/system"), unit("acme-later")),
    "no longer want a unit": (unit("acme-unwanted"), unit("acme-unwanted", is_wanted=False)),
    "add a drop-in": (unit("acme-tuned"), unit("acme-tuned", files=DROP_IN)),
    "change a unit's variables": (with_variable("one"), with_variable("two")),
    "change a unit's program": (with_program("one"), with_program("two")),
    "rename a timer": (timer("acme-daily"), timer("acme-nightly")),
    "keep a timer's symlink": (linked_timer("acme-linked"), linked_timer("acme-linked")),
    "enable a timer by a symlink": (linked_timer("acme-enabled", is_enabled=False), linked_timer("acme-enabled")),
    "change the TTL": (NOTHING, Side(settings="dns.ttl = 2")),
    "add a domain": (NOTHING, Side(settings='consul.alt_domain = "inner.test"')),
    "add a key of Consul": (NOTHING, Side(settings='consul.extra = { node_meta = { rack = "7" } }')),
    "switch the environment off": (NOTHING, Side(settings="environment.enabled = false")),
    "switch the guard off": (NOTHING, Side(settings="guard.enabled = false")),
}
QUERIES = [
    *(f"{name}.site.test" for name in ("db", "new", "old", "listed")),
    *(f"{name}.service.consul" for name in ("added", "deleted", "first", "second", "queue", "mail", "smtp")),
    "consul.service.inner.test",
]


def write_version(project, number):
    """Write the overlay of version 0 or 1 into a project, and return its settings."""
    sides = [pair[number] for pair in EDITS.values()]
    files = {path: text for side in sides for path, text in side.files.items()}
    wanted = " ".join(name for side in sides for name in side.wants)
    files[f"{UNITS}/consul-docker-host.target.d/acme.conf"] = f"[Unit]\nWants={wanted}\n"
    write_overlay(project, {RUN[1:]: PROGRAM.format(""), **files})
    shared = (
        f'package.version = "1.{number}"',
        'overlay.directory = "overlay"',
        'consul.role = "server"',
        "consul.bootstrap_expect = 1",
        'consul.open_gossip = "yes"',
    )
    # Tables follow the plain keys.
    return "\n".join((*shared, *sorted((side.settings for side in sides), key=lambda text: text.startswith("["))))


def install(host, package):
    put_file(host.container, f"/var/tmp/{package.name}", package)
    return host.run(script.command("install.sh", package.suffix[1:], f"/var/tmp/{package.name}"), seconds=300).output
