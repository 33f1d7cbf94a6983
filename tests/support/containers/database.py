"""A registry with a password, and small images from Debian's packages in place of `postgres` and `python`."""

import json
from contextlib import contextmanager

from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.images import Recipe, base_image, temporary_container
from tests.support.containers.application import DEBIAN
from tests.support.first_boot.registry import write_image

REGISTRY = "registry.example.com"
PARTS = Recipe(
    name="database-parts",
    suite=DEBIAN.suite,
    include=("apache2-utils", "busybox", "docker-registry", "openssl", "postgresql-17", "python3-psycopg2"),
)
REGISTRY_CONFIG = """version: 0.1
storage: {filesystem: {rootdirectory: /var/lib/docker-registry}}
http: {addr: ":443", tls: {certificate: /srv/registry.crt, key: /srv/registry.key}}
auth: {htpasswd: {realm: test, path: /srv/users}}
"""
START_REGISTRY = f"""set -e
htpasswd -Bbc /srv/users deploy "$PASSWORD"
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN={REGISTRY} \
    -addext subjectAltName=DNS:{REGISTRY} -keyout /srv/registry.key -out /srv/registry.crt
setsid docker-registry serve /srv/registry.yml </dev/null >/srv/log 2>&1 &
"""
# Print a tar of the paths in the arguments, their libraries, busybox and /srv/NAME.
PACK = r"""set -e
root=/srv/$1; shift
mkdir -p $root/usr/bin $root/usr/lib $root/usr/lib64 $root/etc && mkdir -m 1777 $root/tmp
ln -s usr/bin usr/lib usr/lib64 $root/
cp -a --parents /usr/bin/busybox /etc/passwd /etc/group "$@" $root
libraries=$(find /usr/bin/busybox "$@" -type f \( -perm -u+x -o -name '*.so' \) | xargs ldd 2>/dev/null |
    grep -o '/lib[^ :]* (' | tr -d '(' | sort -u)
for library in $libraries; do cp -L --parents /usr$library $root; done
for name in $(busybox --list); do [ -e $root/usr/bin/$name ] || ln -s busybox $root/usr/bin/$name; done
tar -C $root --exclude='*.opt-?.pyc' -c .
"""
BIN = "/usr/lib/postgresql/17/bin"
PROGRAMS = "createdb,dropdb,initdb,pg_ctl,pg_dump,pg_isready,pg_restore,postgres,psql"
POSTGRES = f"{BIN}/{{{PROGRAMS}}} {BIN}/../lib/{{dict_snowball,plpgsql}}.so /usr/share/postgresql/17"
# What the example uses of the official image: the variables apply only to an empty volume, a first server without TCP
# creates the database, and only connections from outside the container need the password.
ENTRYPOINT = """#!/bin/sh -e
if [ "$(id -u)" = 0 ]; then
    mkdir -p "$PGDATA" /var/run/postgresql
    chown postgres "$PGDATA" /var/run/postgresql
    exec start-stop-daemon -S -c postgres -p /none -x "$0"
fi
if [ ! -s "$PGDATA/PG_VERSION" ]; then
    echo "${POSTGRES_PASSWORD:?}" | initdb --username="$POSTGRES_USER" --pwfile=/dev/stdin --auth=trust --encoding=UTF8
    echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"
    pg_ctl --options="-c listen_addresses=''" --wait start
    createdb --username="$POSTGRES_USER" "$POSTGRES_USER"
    pg_ctl --wait stop
fi
exec postgres -c 'listen_addresses=*'
"""
PYTHON = "/usr/bin/python3 /usr/bin/python3.13 /usr/lib/python3.13 /usr/lib/python3/dist-packages/psycopg2"
# No index can be reached, and the image has Debian's build of the driver.
PIP = """#!/bin/sh
case "$*" in "install "*psycopg2-binary*) exec python3 -c 'import psycopg2' ;; *) exit 1 ;; esac
"""
IMAGES = {
    "postgres:17": (
        f"{POSTGRES} /usr/share/zoneinfo/Etc",
        {"entrypoint": ENTRYPOINT},
        (
            f"ENV PATH={BIN}:/usr/bin PGDATA=/var/lib/postgresql/data",
            "VOLUME /var/lib/postgresql/data",
            "STOPSIGNAL SIGINT",
            "EXPOSE 5432",
            'CMD ["entrypoint"]',
        ),
    ),
    "python:3.13-slim": (PYTHON, {"pip": PIP}, ("ENV PATH=/usr/bin",)),
}


@contextmanager
def running_registry(lab, password):
    """Give a machine with all the packages, on which Debian's registry serves the user `deploy`."""
    with temporary_container(lab.client, base_image(lab.client, PARTS), network_mode=lab.network.name) as container:
        registry = Host(container=container, name="registry")
        registry.put("/srv/registry.yml", REGISTRY_CONFIG)
        registry.run(START_REGISTRY, environment={"PASSWORD": password})
        registry.wait_until("grep 'listening on' /srv/log", 20)
        yield registry


def trust(host, registry):
    """Let a host's Docker find the registry, and accept its certificate."""
    directory = f"/etc/docker/certs.d/{REGISTRY}"
    host.run(f"mkdir -p {directory} && echo {registry.output('hostname -i')} {REGISTRY} >>/etc/hosts")
    host.put(f"{directory}/ca.crt", registry.output_bytes("cat /srv/registry.crt"))


def load(registry, tag, *hosts):
    """Give hosts the stand-in for one of IMAGES."""
    paths, scripts, changes = IMAGES[tag]
    name = tag.partition(":")[0]
    registry.put("/srv/pack", PACK)
    registry.run(f"mkdir -p /srv/{name}/usr/bin")
    for script, text in scripts.items():
        registry.put(f"/srv/{name}/usr/bin/{script}", text, mode=0o755)
    registry.run(["bash", "-c", f"[ -e /srv/{name}.tar ] || sh /srv/pack {name} {paths} >/srv/{name}.tar"], seconds=120)
    root = registry.output_bytes(f"cat /srv/{name}.tar")
    print(f"{tag} has {len(root) / 1e6:.0f} MB")
    for host in hosts:
        host.put("/var/tmp/image.tar", root)
        host.run(
            ["docker", "import", *(f"--change={each}" for each in changes), "/var/tmp/image.tar", tag], seconds=120
        )


def publish(registry, tag, host, www):
    """Put a stand-in that a host has loaded into the documents of the web server that stands in for Docker Hub."""
    config = json.loads(host.output(["docker", "inspect", "--format", "{{json .Config}}", tag]))
    root = registry.output_bytes(f"cat /srv/{tag.partition(':')[0]}.tar")
    write_image(www, f"library/{tag}", root, config)
