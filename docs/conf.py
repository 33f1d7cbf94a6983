"""Sphinx's settings for the site; ./inv docs builds it."""

import html
import re
import tomllib
from pathlib import Path
from typing import Any

SETTINGS = Path(__file__).parents[1] / "packaging" / "settings.toml"

project = "consul-docker-host"
version = release = str(tomllib.loads(SETTINGS.read_text())["package"]["version"])
extensions = ["myst_parser"]
# index.md includes README.md, which GitHub shows as the directory's own page. dev/ is for contributors.
exclude_patterns = ["README.md", "dev", "pictures/*.j2"]
# Links to headings are written as GitHub makes them.
myst_heading_anchors = 3
highlight_language = "sh"
smartquotes = False

html_theme = "furo"
html_static_path = ["_static"]
html_css_files = ["site.css"]
html_title = f"{project} {version}"
html_show_copyright = False
html_show_sphinx = False
html_copy_source = False
html_use_index = False

# Sphinx puts each word of inline code into a span, which site.css keeps on one line. A long path would push
# a table's last column out of view.
CODE_WORD = re.compile(r'<span class="pre">([^<]*)</span>')
# A part ends after a separator, but not after the dashes of an option or within a number. A digest is cut by length.
PART = re.compile(r".{2,18}?[/_.:=,@-](?=[A-Za-z].{2})|.{1,24}$|.{16}")
# The longest words that stay in one piece.
PHONE_WORD = 12
DESKTOP_WORD = 28


def breakable(span: re.Match[str]) -> str:
    """Return a word of inline code as spans between which a line may break."""
    word = html.unescape(span[1])
    if len(word) <= PHONE_WORD:
        return span[0]
    parts = "<wbr>".join(f'<span class="pre">{html.escape(part)}</span>' for part in PART.findall(word))
    return parts if len(word) > DESKTOP_WORD else f'<span class="wraps-on-phones">{parts}</span>'


def break_long_code(_app: object, _page: str, _template: str, context: dict[str, Any], _doctree: object) -> None:
    """Let the long words of a page's inline code wrap at their separators."""
    if "body" in context:
        context["body"] = CODE_WORD.sub(breakable, context["body"])


def setup(app: Any) -> None:
    """Register the hook; Sphinx calls this."""
    app.connect("html-page-context", break_long_code)
