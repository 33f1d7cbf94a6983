"""Name the proxy that the environment sets for a download, without its password."""

import re
import urllib.parse
from collections.abc import Mapping
lazy from urllib.request import getproxies, proxy_bypass


def by_scheme() -> dict[str, str]:
    """Return the environment's proxies. As for curl, all_proxy is the default, but urllib does not speak SOCKS."""
    proxies = getproxies()
    general = proxies.get("all", "")
    return ({} if not general or general.startswith("socks") else dict.fromkeys(("http", "https"), general)) | proxies


def proxy_for(url: str) -> str:
    """Return the proxy through which ``download.fetch`` gets an address, or nothing."""
    parts = urllib.parse.urlsplit(url)
    return "" if proxy_bypass(parts.netloc) else by_scheme().get(parts.scheme, "")


def note(url: str) -> str:
    """Return the words that follow a failed download."""
    return f"(proxy: {_without_login(proxy_for(url)) or 'none'})"


def note_of(environment: Mapping[str, str]) -> str:
    """Return these words for a program that has downloaded from addresses of its own choice."""
    given = {name: _without_login(value) for name, value in sorted(environment.items()) if _is_proxy(name) and value}
    has_proxy = any(name.lower() != "no_proxy" for name in given)
    return f"(proxy: {', '.join(f'{name}={value}' for name, value in given.items()) if has_proxy else 'none'})"


def masked(text: str, environment: Mapping[str, str]) -> str:
    """Return a program's output without the logins of the environment's proxies."""
    for value in (value for name, value in environment.items() if _is_proxy(name)):
        login = re.sub(r"^\w+://", "", value).rpartition("@")[0]
        if ":" in login:
            for form in (login, urllib.parse.unquote(login), repr(login)[1:-1]):
                text = text.replace(form, "***")
    return text


def _is_proxy(name: str) -> bool:
    return name.lower().endswith("_proxy")


def _without_login(proxy: str) -> str:
    return re.sub(r"^(\w+://)?.*@", r"\1", proxy, flags=re.DOTALL)
