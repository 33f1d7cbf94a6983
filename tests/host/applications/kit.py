"""Give a host the files of an application, and read its copy of them."""

import hashlib
import shutil

from host_program.applications import project, staging, unit
from host_program.applications.copy_plan import CopyPlan
from host_program.applications.project import Application
from host_program.settings import load_host

COPY = "var/lib/consul-docker-host-applications"
SHIPPED = f"{project.SHIPPED[1:]}/shop"
VOLUME = {"type": "volume", "source": "rows", "target": "/rows"}
DATA = {"type": "bind", "source": "./data", "target": "/data"}
WITHHELD = (
    "this host does not run db, which keeps data and starts only where a setting names it;"
    " to start it here: consul-docker-host set APPLICATIONS=db"
)


def ship(host, files, name="shop"):
    shipped = f"{project.SHIPPED[1:]}/{name}"
    shutil.rmtree(host.root / shipped, ignore_errors=True)
    for path, text in files.items():
        host.write(f"{shipped}/{path}", text)
    lines = (f"0644 {hashlib.sha256(text.encode()).hexdigest()} {path}\n" for path, text in files.items())
    host.write(f"{shipped}.files", "".join(lines))
    return Application(load_host(str(host.root)), name)


def install(application, plan=None):
    """Carry out a plan, and return the saved copies. Without a plan, every file may be data."""
    staging.stage(application, plan or CopyPlan(application, ["/"]))
    return staging.commit(application)


def ship_database(host):
    ship(host, {"compose.yaml": ""}, "db")
    host.write(f"{project.SHIPPED[1:]}/index.json", '[{"name": "db", "data": ["volume rows"]}]')


def copied(host):
    top = host.root / COPY / "shop"
    return {str(path.relative_to(top)): path.read_text() for path in top.rglob("*") if path.is_file()}


def remove(host, docker, application):
    (host.root / f"{SHIPPED}.files").unlink()
    docker.events.clear()
    unit.start(application)
