"""The module of 0.1.0 that is now ``verify.parsers``."""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import asdict, dataclass
from pathlib import Path

from consul_docker_host.core.run import Result
from consul_docker_host.package.plan import Plan
from consul_docker_host.verify import parsers as today
from consul_docker_host.verify.parsers import (
    CONSUL_FOLDER,
    DNSMASQ_FOLDER,
    NEIGHBOURS,
    PARSER_TIMEOUT,
    SYSTEM_UNITS,
    UNIT_NAME,
    Answer,
    Verdict,
    ask_consul,
    ask_dnsmasq,
    ask_nft,
    ask_systemd,
)

__all__ = [
    "CONSUL_FOLDER", "DNSMASQ_FOLDER", "FOREIGN_PROGRAM", "NEIGHBOURS", "OWN", "OWN_PROGRAM", "PARSERS",
    "PARSER_TIMEOUT", "SYSTEM_UNITS", "UNIT_NAME", "Answer", "CannotJudge", "Parser", "Verdict", "ask_consul",
    "ask_dnsmasq", "ask_nft", "ask_systemd",
]  # fmt: skip

OWN = r"/usr/(?:lib/consul-docker-host/|bin/consul-docker-host\b)"
OWN_PROGRAM = re.compile(OWN)
FOREIGN_PROGRAM = re.compile(rf"^(Exec\w+=[-@:+!|]*)(?!{OWN})/\S+", re.MULTILINE)
CannotJudge = today.CannotValidate


@dataclass(frozen=True, kw_only=True)
class Parser(today.Parser):
    """One program that can validate a part of the tree; without ``try_out`` its findings always count."""

    try_out: Callable[[Path, Path], Result] | None = None  # type: ignore[assignment]

    def judge(self, plan: Plan) -> Answer:
        """Run the program on the tree, unless it accepted the same content before."""
        return self.validate(plan)

    def _fault(self, program: Path) -> str:
        return super()._fault(program) if self.try_out else ""


PARSERS = tuple(Parser(**asdict(parser)) for parser in today.PARSERS)
