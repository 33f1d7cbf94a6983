"""The module of 0.1.0 that is now ``verify.rules``."""

from consul_docker_host.verify.rules import (
    DIRECTIVE,
    OWN_PREFIX,
    OWN_UNIT,
    PROGRAM,
    ROOTS,
    SECTION,
    UNIT_SUFFIXES,
    VARIABLE,
    Finding,
    check_json,
    check_path,
    check_text,
    check_tree,
    check_unit,
    check_units_together,
    check_variables,
    checker_for,
)

__all__ = [
    "DIRECTIVE", "OWN_PREFIX", "OWN_UNIT", "PROGRAM", "ROOTS", "SECTION", "UNIT_SUFFIXES", "VARIABLE", "Finding",
    "check_json", "check_path", "check_text", "check_tree", "check_unit", "check_units_together", "check_variables",
    "checker_for",
]  # fmt: skip
