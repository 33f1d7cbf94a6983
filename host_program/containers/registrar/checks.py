"""Translate SERVICE_CHECK_* into checks of Consul that ask the container itself, and nobody else."""

from __future__ import annotations

import re
from typing import Any

# Go's notation, such as 1m30s: https://pkg.go.dev/time#ParseDuration
DURATION = re.compile(r"(?=.*[1-9])([0-9]+(\.[0-9]+)?(ms|s|m|h))+")
# A path that begins otherwise would name another host: http://10.0.0.5:80 and @other/ make http://10.0.0.5:80@other/.
PATH = re.compile(r"/[!-~]*")
METHOD = re.compile("[A-Z]{1,16}")
STATUSES = {"passing", "warning", "critical"}
OFF = {"", "0", "false", "no"}
INTERVAL = "10s"
SCRIPTS = ("check_cmd", "check_script")
# A service has one check: the first of these that is set.
KINDS = ("check_http", "check_https", "check_ttl", "check_tcp", "check_grpc")
SWITCHES = ("check_tcp", "check_grpc", "check_grpc_use_tls", "check_tls_skip_verify")
TIMINGS = ("check_interval", "check_timeout", "check_deregister_after")
KEYS = {
    *("check", "check_http_method", "check_https_method", "check_initial_status", "check_starting"),
    *(*SCRIPTS, *KINDS, *SWITCHES, *TIMINGS),
}


def read_checks(
    settings: dict[str, str], place: str, reasons: list[str], *, may_redirect: bool
) -> list[dict[str, Any]]:
    """Return the check of a service at ADDRESS:PORT, if it has one, and add what is wrong with its settings."""
    if settings.get("check") == "none":
        return []
    scripts = [full_name(key) for key in SCRIPTS if settings.get(key)]
    reasons += [f"{name} is not run; use a HEALTHCHECK of the container" for name in scripts]
    reasons += _surprises(settings)
    check = _find(settings, place, reasons)
    if not check:
        return []
    if "HTTP" in check and not may_redirect:
        check["DisableRedirects"] = True
    timings = {"check_deregister_after": "DeregisterCriticalServiceAfter"}
    if "TTL" not in check:
        check["Interval"] = INTERVAL
        if _is_on(settings, "check_tls_skip_verify"):
            check["TLSSkipVerify"] = True
        timings |= {"check_interval": "Interval", "check_timeout": "Timeout"}
    for key, field in timings.items():
        if _is_valid(settings, key, DURATION, "a duration such as 10s", reasons):
            check[field] = settings[key]
    status = settings.get("check_initial_status", "")
    if status in STATUSES:
        check["Status"] = status
    elif status:
        reasons.append(f"{full_name('check_initial_status')} must be passing, warning or critical")
    return [check]


def _surprises(settings: dict[str, str]) -> list[str]:
    """Return the settings that have no effect, or another one than in Registrator."""
    off = [key for key in SWITCHES if settings.get(key) and not _is_on(settings, key)]
    kinds = [key for key in KINDS if settings.get(key) and key not in off]
    return [
        *(f"{full_name(key)}={settings[key]} is off, although Registrator takes any value for on" for key in off),
        *(f"{full_name(key)} is not used: a service has one check, here {full_name(kinds[0])}" for key in kinds[1:]),
    ]


def _find(settings: dict[str, str], place: str, reasons: list[str]) -> dict[str, Any]:
    """Return what the check asks; empty if there is none, or if its setting is wrong."""
    for scheme in ("http", "https"):
        key = f"check_{scheme}"
        if not settings.get(key):
            continue
        if not _is_valid(settings, key, PATH, "a path that begins with /", reasons):
            return {}
        check: dict[str, Any] = {"HTTP": f"{scheme}://{place}{settings[key]}"}
        if _is_valid(settings, f"{key}_method", METHOD, "a method such as HEAD", reasons):
            check["Method"] = settings[f"{key}_method"]
        return check
    if settings.get("check_ttl"):
        is_right = _is_valid(settings, "check_ttl", DURATION, "a duration such as 30s", reasons)
        return {"TTL": settings["check_ttl"]} if is_right else {}
    if _is_on(settings, "check_tcp"):
        return {"TCP": place}
    if _is_on(settings, "check_grpc"):
        return {"GRPC": place, "GRPCUseTLS": _is_on(settings, "check_grpc_use_tls")}
    return {}


def _is_on(settings: dict[str, str], key: str) -> bool:
    return settings.get(key, "").lower() not in OFF


def _is_valid(settings: dict[str, str], key: str, pattern: re.Pattern[str], wanted: str, reasons: list[str]) -> bool:
    """Return whether the setting has a valid value; add the reason if it has another one."""
    value = settings.get(key, "")
    if value and not pattern.fullmatch(value):
        reasons.append(f"{full_name(key)} must be {wanted}")
    return bool(value and pattern.fullmatch(value))


def full_name(key: str) -> str:
    """Return a key as its user has written it."""
    return f"SERVICE_{key.upper()}"
