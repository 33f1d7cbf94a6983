"""The names that docs.settings_page had in 0.1.0."""

import re

TABLE = re.compile(r"\[([a-z_.]+)\]\s*(?:#\s*(.*))?")
KEY = re.compile(r"([a-z_]+) = ")
COMMENT = re.compile(r"\s*# ?(.*)")
TRAILING = re.compile(r"(?:\"[^\"]*\"|\[[^\]]*\]|[^\"#\[])*# (.*)")
