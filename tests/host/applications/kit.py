"""Give a host the files of an application, and read its copy of them."""

import hashlib
import json
import shutil
from pathlib import Path

from host_program.applications import project, staging, unit
from host_program.applications.copy_plan import CopyPlan
from host_program.applications.project import Application
from host_program.applications.stored_data import digest_of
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
    update_index(host)
    return Application(load_host(str(host.root)), name)


def update_index(host):
    """Give the index the digests of the files that the package has now, as a build does."""
    loaded = load_host(str(host.root))
    top = Path(loaded.path(project.SHIPPED))
    index = project.read_index(loaded)
    names = [name for name in dict.fromkeys((*index, *project.shipped(loaded))) if (top / f"{name}.files").exists()]
    digests = {name: {each.suffix[1:]: digest_of(each) for each in top.glob(f"{name}.*")} for name in names}
    entries = [{"name": name, **index.get(name, {}), "digests": digests[name]} for name in names]
    (top / "index.json").write_text(json.dumps(entries))


def install(application, plan=None):
    """Carry out a plan, and return the saved copies. Without a plan, every file may be data."""
    update_index(application.host)
    staging.stage(application, plan or CopyPlan(application, ["/"]))
    return staging.commit(application)


def ship_database(host):
    host.write(f"{project.SHIPPED[1:]}/index.json", '[{"name": "db", "data": ["volume rows"]}]')
    ship(host, {"compose.yaml": ""}, "db")


def copied(host):
    top = host.root / COPY / "shop"
    return {str(path.relative_to(top)): path.read_text() for path in top.rglob("*") if path.is_file()}


def remove(host, docker, application):
    (host.root / f"{SHIPPED}.files").unlink()
    docker.events.clear()
    unit.start(application)
