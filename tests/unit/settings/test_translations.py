"""The names of other files: each leads to a key of ours, or to the table for Consul's further keys."""

import re

from consul_docker_host.settings.mistakes import all_tables, fields_of, meant_keys
from consul_docker_host.settings.translations import TRANSLATIONS


def test_every_translation_is_of_a_name_that_is_unknown_and_leads_to_a_key_that_is_known() -> None:
    dotted = {".".join((*home, name)) for home, names in all_tables() for name in names}
    for table, names in TRANSLATIONS.items():
        assert not set(names) & set(fields_of(table)), "our own keys need no translation"
        for name, remedy in names.items():
            assert name == name.lower().replace("-", "_"), f"{name} would never be looked up"
            mentioned = re.findall(r"\b(?:consul|dns|link|docker|registrator)\.[a-z_]+", remedy)
            assert not [key for key in mentioned if key not in dotted | {"consul.d"}], f"{name}: {remedy}"
            if remedy.startswith("use ") and not remedy.startswith("use args"):
                assert meant_keys((*table, name), remedy), f"{name}: {remedy}"
