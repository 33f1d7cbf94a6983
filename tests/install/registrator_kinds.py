"""Containers, and what fayrus/registrator v9.2.0 tells Consul of them.

tests/host compares the package's own program with these expectations. This compares them with a real Registrator:

    ./inv test.install --long --args='tests/install/test_registrator.py --registrator PATH'
"""

from collections.abc import Iterable
from pathlib import Path
from typing import Any

from tests.install.native import ADDRESS

HOSTNAME = Path("/proc/sys/kernel/hostname").read_text(encoding="ascii").strip()
PUBLISHED: dict[str, list[dict[str, str]] | None] = {"80/tcp": [{"HostPort": "32768"}]}
TWO = {**PUBLISHED, "443/tcp": [{"HostPort": "32769"}]}
UDP = {"53/udp": [{"HostPort": "32770"}]}
# The marks of the package's own program.
MARKS = ("docker-container", "docker-checks")
# What the package's own program adds to each check.
GUARDS = ("CheckID", "DisableRedirects")


def container(
    *environment: str,
    ports: dict[str, Any] = PUBLISHED,
    network: str = "bridge",
    exposed: tuple[str, ...] = (),
    labels: dict[str, str] | None = None,
) -> dict[str, Any]:
    """Return what Docker tells of a container named `web`."""
    number = b"web".hex() * 8
    return {
        "Id": number,
        "Name": "/web",
        "Config": {
            "Image": "registry.example:5000/site/nginx:1.2",
            "Env": list(environment),
            "Labels": labels or {},
            "ExposedPorts": {port: {} for port in (*ports, *exposed)},
            "Hostname": "web",
        },
        "State": {"Running": True},
        "HostConfig": {"NetworkMode": network},
        "NetworkSettings": {
            "Ports": ports,
            "IPAddress": "172.17.0.2",
            "Networks": {network: {"IPAddress": "172.17.0.2"}},
        },
    }


def service(name: str, port: int = 32768, *, identity: str = "web:80", **more: object) -> dict[str, Any]:
    """Return what Consul is told; ``more`` are tags, meta and check where there are any."""
    return {"ID": f"{HOSTNAME}:{identity}", "Name": name, "Address": ADDRESS, "Port": port, **more}


def summary(definitions: Iterable[dict[str, Any]]) -> list[dict[str, Any]]:
    """Return what was registered, without what says nothing."""
    found = []
    for one in definitions:
        kept = {
            key: one.get(key) for key in ("ID", "Name", "Address", "Port", "Tags", "Meta", "Check", "EnableTagOverride")
        }
        kept["Check"] = kept["Check"] or next(iter(one.get("Checks") or ()), None)
        kept["Meta"] = {key: value for key, value in (kept["Meta"] or {}).items() if key not in MARKS}
        if kept["Check"]:
            kept["Check"] = {key: value for key, value in kept["Check"].items() if value and key not in GUARDS}
        kept["Tags"] = sorted(kept["Tags"] or [])
        if "Address" in one:
            found.append({key: value for key, value in kept.items() if value})
    return sorted(found, key=lambda one: str(one["ID"]))


RANGE = {f"{port}/udp": [{"HostPort": str(port)}] for port in (5060, 10000, 10001, 10002)}
AT = f"{ADDRESS}:32768"
# Registrator's options, the container, and the services that it becomes.
Kind = tuple[str, dict[str, Any], list[dict[str, Any]]]


def tagged(template: str, *tags: str) -> Kind:
    """Return a container with a template in its tags, and what it is filled with."""
    labels = {"tier": "Front", "org.example.version": "1.2.3"}
    one = container(f"SERVICE_TAGS={template}", "ZONE=eu-1", "ZONE_B=eu-2", labels=labels)
    return "", one, [service("nginx", Tags=sorted(tags))]


def checked(*variables: str, **check: object) -> Kind:
    """Return a container with variables SERVICE_CHECK_*, and its check."""
    meta = {f"check_{name.lower()}": value for name, value in (each.split("=") for each in variables)}
    one = container(*(f"SERVICE_CHECK_{each}" for each in variables))
    return "", one, [service("nginx", Meta=meta, Check=check)]


# What the stand-in for Registrator does not know.
FURTHER: dict[str, Kind] = {
    "a range is ignored": (
        "",
        container("SERVICE_10000-10002_IGNORE=true", ports=RANGE),
        [service("nginx-5060", 5060, identity="web:5060:udp", Tags=["udp"])],
    ),
    "a range is named, for its protocol": (
        "",
        container("SERVICE_1-500_NAME=low", "SERVICE_1-500_UDP_NAME=no", "SERVICE_443_NAME=tls", ports=TWO),
        [service("low"), service("tls", 32769, identity="web:443")],
    ),
    "an empty label lifts IGNORE": (
        "",
        container("SERVICE_IGNORE=1", labels={"SERVICE_IGNORE": ""}),
        [service("nginx", Meta={"ignore": ""})],
    ),
    "an empty key of a port lifts IGNORE": (
        "",
        container("SERVICE_IGNORE=1", "SERVICE_80_IGNORE=", ports=TWO),
        [service("nginx-80", Meta={"ignore": ""})],
    ),
    "false ignores": ("", container("SERVICE_IGNORE=false"), []),
    "an empty label lifts a name": ("", container("SERVICE_NAME=a", labels={"SERVICE_NAME": ""}), [service("nginx")]),
    "a variable without a value": ("", container("SERVICE_NAME=a", "SERVICE_NAME"), [service("a")]),
    "a port's variable overrides a label": (
        "",
        container("SERVICE_80_NAME=a", labels={"SERVICE_NAME": "b"}),
        [service("a")],
    ),
    "explicit metadata": ("", container("SERVICE_META_KEY=k"), [service("nginx", Meta={"meta_key": "k"})]),
    "tag override": (
        "",
        container("SERVICE_ENABLE_TAG_OVERRIDE=true"),
        [service("nginx", Meta={"enable_tag_override": "true"}, EnableTagOverride=True)],
    ),
    "gRPC": checked(
        "GRPC=true",
        "GRPC_USE_TLS=true",
        "TLS_SKIP_VERIFY=true",
        GRPC=AT,
        GRPCUseTLS=True,
        TLSSkipVerify=True,
        Interval="10s",
    ),
    "HTTP that may lead to HTTPS": checked(
        "HTTP=/",
        "HTTP_METHOD=HEAD",
        "TLS_SKIP_VERIFY=1",
        HTTP=f"http://{AT}/",
        Method="HEAD",
        TLSSkipVerify=True,
        Interval="10s",
    ),
    "HTTPS": checked("HTTPS=/a", "HTTPS_METHOD=PUT", HTTP=f"https://{AT}/a", Method="PUT", Interval="10s"),
    "two checks": checked("TCP=1", "TTL=5s", "DEREGISTER_AFTER=1m", TTL="5s", DeregisterCriticalServiceAfter="1m"),
    "-internal": ("-internal", container(), [service("nginx", 80) | {"Address": "172.17.0.2"}]),
    "-internal=T": ("--internal=T", container(), [service("nginx", 80) | {"Address": "172.17.0.2"}]),
    "-internal=0": ("-internal=0", container(), [service("nginx")]),
    "-explicit": ("-explicit", container(), []),
    "-explicit=False": ("-explicit=False", container(), [service("nginx")]),
    "-ip": ("-ip 192.0.2.9", container(), [service("nginx") | {"Address": "192.0.2.9"}]),
    "-ip-from-container": ("-ip-from-container", container(), [service("nginx") | {"Address": "172.17.0.2"}]),
    "-useIpFromLabel": (
        "-ip-from-container -useIpFromLabel at",
        container(labels={"at": "192.0.2.9/24"}),
        [service("nginx") | {"Address": "192.0.2.9"}],
    ),
    "-tags": (r"-tags -a,b\,c,{{.Config.Hostname}}", container(), [service("nginx", Tags=["-a", "b,c", "web"])]),
    "-ttl": ("-ttl 60 -ttl-refresh 30", container(), [service("nginx")]),
    "fields": tagged("h-{{.Config.Hostname}},{{ .Name }},{{$.Config.Labels.tier}}", "h-web", "/web", "Front"),
    "nested fields": tagged("{{.NetworkSettings.Networks.bridge.IPAddress}},{{.State.Pid}}", "172.17.0.2", "0"),
    "index": tagged('{{index .Config.Labels "org.example.version"}},x{{index .Config.Labels "no"}}', "1.2.3", "x"),
    "mIndex": tagged("{{mIndex `tier` .Config.Labels | toLower}},{{toUpper .Config.Hostname}}", "front", "WEB"),
    "strSlice": tagged(
        "{{strSlice .ID 0 12}},{{strSlice .Name 1}},a{{strSlice .Name 9}},"
        "b{{strSlice .Name 2 1}},c{{strSlice .Name 1 3}}",
        *("776562776562", "web", "a/web", "beb", "cwe"),
    ),
    "sIndex": tagged(
        '{{sIndex -1 .Config.Env}},a{{sIndex 9 .Config.Env}},{{split "." "x.y" | sIndex -5}}',
        *("ZONE_B=eu-2", "aZONE_B=eu-2", "x"),
    ),
    "splitIndex": tagged('{{.Config.Image | splitIndex -1 ":"}},{{splitIndex 1 "/" .Config.Image}}', "1.2", "site"),
    "replace": tagged('{{replace -1 "." "-" "1.2.3"}},{{replace 1 "." "_" "1.2.3"}}', "1-2-3", "1_2.3"),
    "matchFirstElement": tagged(
        '{{matchFirstElement "^ZONE=" .Config.Env | splitIndex 1 "="}},x{{matchFirstElement "^NO" .Config.Env}}',
        *("eu-1", "x"),
    ),
    "matchAllElements": tagged(
        r'{{matchAllElements "^(?i)zone(_B)?=.*\\d$" .Config.Env | join ","}}', "ZONE=eu-1", "ZONE_B=eu-2"
    ),
    "Go's functions": tagged(
        '{{printf "%s-%d%%" (slice .Name 1) (len .Name)}},{{or .Config.Labels.no "none"}},{{split "" "ab"}}',
        *("web-4%", "none", "[a b]"),
    ),
    "trim marks and comments": tagged('a {{- "}}" -}} b{{/* "c */}},{{(.Config).Hostname}}', "a}}b", "web"),
}
