"""The real Trivy and Grype, offline, with databases of made-up advisories. Mark tests with ``needs("micromamba")``."""

import json
import sqlite3
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import built_once, cache_folder, content_key
from consul_docker_host.testbed.golang import build_program
from tests.support.programs.conda import GRYPE, TRIVY

WRITER = Path(__file__).with_name("bolt-writer")
GO = "go"
CODENAMES = {"debian 12": "bookworm", "debian 13": "trixie", "ubuntu 22.04": "jammy", "ubuntu 24.04": "noble"}
DATE = "2027-01-01T00:00:00Z"


@dataclass(frozen=True)
class Advisory:
    """An advisory for a source package of a system such as "debian 13", or for a module of GO; it may have no fix."""

    name: str
    system: str
    package: str
    fixed: str = ""


@dataclass(frozen=True)
class Findings:
    """What a scan reports for the system's packages and for Go modules, each as (package, version, advisory)."""

    system: set[tuple[str, str, str]]
    go: set[tuple[str, str, str]]


class Trivy:
    """Trivy with a database of these advisories in a new directory."""

    def __init__(self, folder, advisories):
        self.folder, self.program = folder, TRIVY.path()
        buckets = {"vulnerability": {each.name: json.dumps({"Severity": "HIGH"}) for each in advisories}}
        for each in advisories:
            bucket, entry = each.system, {"FixedVersion": each.fixed}
            if each.system == GO:
                bucket, entry = "go::planted", {"VulnerableVersions": [f"<{each.fixed}"]}
            buckets.setdefault(bucket, {}).setdefault(each.package, {})[each.name] = json.dumps(entry)
        (folder / "db").mkdir(parents=True)
        (folder / "db/metadata.json").write_text(json.dumps({"Version": 2, "UpdatedAt": DATE, "DownloadedAt": DATE}))
        run([str(bolt_writer()), str(folder / "db/trivy.db")], stdin=json.dumps(buckets))

    def scan(self, target):
        """Return the findings in a root or in a document."""
        offline = ["--skip-db-update", "--skip-java-db-update", "--skip-vex-repo-update", "--offline-scan"]
        silent = ["--skip-version-check", "--disable-telemetry"]
        # A Java archive in a root would need a second database.
        command = ["rootfs", "--skip-files=**/*.jar"] if target.is_dir() else ["sbom"]
        options = [*offline, *silent, f"--cache-dir={self.folder}", "--scanners=vuln", "--format=json"]
        done = run([str(self.program), *command, *options, str(target)], cwd=self.folder)
        findings = Findings(set(), set())
        for result in json.loads(done.stdout).get("Results", ()):
            found = findings.system if result["Class"] == "os-pkgs" else findings.go
            for each in result.get("Vulnerabilities", ()):
                found.add((each["PkgName"], each["InstalledVersion"], each["VulnerabilityID"]))
        return findings


class Grype:
    """Grype with a database of these advisories in a new directory."""

    def __init__(self, folder, advisories):
        self.folder, self.program = folder, GRYPE.path()
        folder.mkdir(parents=True)
        path = folder / "vulnerability.db"
        with closing(sqlite3.connect(path)) as database, database:
            database.execute("create table db_metadata (build_timestamp datetime, model, revision, addition)")
            insert(database, "db_metadata", build_timestamp=DATE, model=6, revision=1, addition=4)
        # The import makes Grype create its other tables.
        self.run("db", "import", str(path))
        with closing(sqlite3.connect(folder / "cache/6/vulnerability.db")) as database, database:
            insert(database, "providers", id="planted")
            for each in advisories:
                plant(database, each)

    def run(self, *words):
        """Run Grype without its updates."""
        off = ("CHECK_FOR_APP_UPDATE", "DB_AUTO_UPDATE", "DB_VALIDATE_AGE", "DB_VALIDATE_BY_HASH_ON_START")
        settings = {f"GRYPE_{name}": "false" for name in off} | {"GRYPE_DB_CACHE_DIR": str(self.folder / "cache")}
        return run([str(self.program), *words], env=settings, cwd=self.folder)

    def scan(self, target):
        """Return the findings in a root or in a document."""
        done = self.run(f"{'dir' if target.is_dir() else 'sbom'}:{target}", "--output=json")
        findings = Findings(set(), set())
        for match in json.loads(done.stdout)["matches"]:
            package = match["artifact"]
            found = findings.system if package["type"] == "deb" else findings.go
            found.add((package["name"], package["version"], match["vulnerability"]["id"]))
        return findings


def plant(database, advisory):
    """Add an advisory to Grype's database, where those of Go's standard library are filed under its CPE."""
    is_go = advisory.system == GO
    limit = {"type": "go" if is_go else "deb", "constraint": advisory.fixed and f"< {advisory.fixed}"}
    fix = {"version": advisory.fixed, "state": "fixed" if advisory.fixed else "not-fixed"}
    details = insert(database, "blobs", value=json.dumps({"id": advisory.name}))
    handle = {"name": advisory.name, "status": "active", "provider_id": "planted", "blob_id": details}
    row = {
        "vulnerability_id": insert(database, "vulnerability_handles", **handle),
        "blob_id": insert(database, "blobs", value=json.dumps({"ranges": [{"version": limit, "fix": fix}]})),
    }
    if advisory.package == "stdlib":
        cpe = insert(database, "cpes", part="a", vendor="golang", product="go")
        insert(database, "affected_cpe_handles", **row, cpe_id=cpe)
        return
    if not is_go:
        name, version = advisory.system.split()
        major, _, minor = version.partition(".")
        release = {"name": name, "release_id": name, "major_version": major, "minor_version": minor, "channel": ""}
        release["codename"] = CODENAMES[advisory.system]
        row["operating_system_id"] = insert(database, "operating_systems", **release)
    package = insert(database, "packages", ecosystem="go-module" if is_go else "deb", name=advisory.package)
    insert(database, "affected_package_handles", **row, package_id=package)


def insert(database, table, **row):
    """Return the ID of a row, which is added unless the table has it."""
    values, condition = tuple(row.values()), " and ".join(f"{column} = ?" for column in row)
    if found := database.execute(f"select rowid from {table} where {condition}", values).fetchone():  # noqa: S608
        return found[0]
    statement = f"insert into {table} ({', '.join(row)}) values ({', '.join('?' * len(row))})"  # noqa: S608
    return database.execute(statement, values).lastrowid


def bolt_writer():
    """Return the program that writes Trivy's database, built on the first call."""
    key = content_key([path.read_bytes() for path in sorted(WRITER.iterdir())])[:12]
    return built_once(cache_folder(WRITER.name) / key, lambda target: build_program(WRITER, ".", target))
