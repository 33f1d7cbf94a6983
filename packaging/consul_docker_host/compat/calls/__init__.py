"""Let functions and classes of today take the arguments of earlier releases as well.

Each file has ``ADAPTERS``, which maps a module's name to a function that changes the loaded module. The builder loads
these files at each start, so they import only the standard library at their top.
"""

from __future__ import annotations

import functools
import inspect
from collections.abc import Callable, Collection, Mapping
from inspect import Parameter
from types import MappingProxyType
from typing import Any

_NONE: Mapping[str, Any] = MappingProxyType({})
_ABSENT: Any = object()


def widened(
    function: Callable[..., Any],
    *,
    renamed: Mapping[str, str] = _NONE,
    supplied: Mapping[str, Callable[[dict[str, Any]], Any]] = _NONE,
    ignored: Collection[str] = (),
) -> Callable[..., Any]:
    """Return a function that takes all calls of ``function``, and those of earlier releases.

    ``renamed`` maps former keywords to today's. ``supplied`` computes, from the given arguments, each one that has
    become required. ``ignored`` names keywords that have lost their meaning.
    """
    today = inspect.signature(function)
    optional, parameters, is_optional = {*renamed.values(), *supplied}, [], False
    for each in today.parameters.values():
        # No required positional parameter may follow an optional one.
        is_optional = each.name in optional or (is_optional and each.kind is Parameter.POSITIONAL_OR_KEYWORD)
        parameters.append(each.replace(default=_ABSENT) if is_optional and each.default is each.empty else each)
    parameters += [Parameter(name, Parameter.KEYWORD_ONLY, default=_ABSENT) for name in (*renamed, *ignored)]

    @functools.wraps(function)
    def call(*arguments: Any, **keywords: Any) -> Any:
        current = {name: value for name, value in keywords.items() if name not in ignored and name not in renamed}
        # A former keyword takes precedence, because dataclasses.replace passes today's as well.
        current |= {name: keywords[former] for former, name in renamed.items() if former in keywords}
        given = today.bind_partial(*arguments, **current).arguments
        current |= {name: supply(given) for name, supply in supplied.items() if name not in given}
        return function(*arguments, **current)

    vars(call)["__signature__"] = today.replace(parameters=sorted(parameters, key=lambda each: each.kind))
    return call


def rename_fields(cls: Any, **renamed: str) -> None:
    """Let a class take former keywords in the place of today's, and give its instances these attributes."""
    cls.__init__ = widened(cls.__init__, renamed=renamed)
    for former, name in renamed.items():
        setattr(cls, former, property(functools.partial(lambda name, self: getattr(self, name), name)))
