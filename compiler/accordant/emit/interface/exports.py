"""A module's `__all__`: first what an application uses, then what a driver does."""

import re
import textwrap
from collections.abc import Collection, Iterable, Iterator
from typing import Final

from accordant.emit.python.text import WIDTH, literal
from accordant.emit.scopes import Names, hidden_events
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.types import Type

_DEFINITION: Final = re.compile(r"(?:class|def) (?!_)(\w+)|(?!_)(\w+): ")


def exports(protocol: checked.Protocol, names: Names, body: Iterable[str]) -> list[str]:
    """Return `__all__` for the lines of a module: every public name, as `import *` had it."""
    hidden = hidden_events(protocol)
    signatures: list[checked.Request | checked.Output] = [*protocol.requests, *protocol.outputs]
    internal = {names.signature(one) for one in signatures if one.name in hidden}
    internal.update(names.type(enum) for enum in protocol.enums if "." in enum.name)
    public = list(_defined(body))
    defined = [name for name in public if name not in internal]
    own = {names.signature(one) for one in signatures}
    own.update(names.question(question) for question in protocol.questions)
    types: list[Type] = [*protocol.opaques, *protocol.ordereds, *protocol.enums]
    types += [*protocol.records, *protocol.unions, *names.cases]
    own.update(map(names.type, types))
    own.update(name for name in defined if name.rstrip("_").endswith("Adapter"))
    own.update(
        name for name in defined if protocol.public and name.rstrip("_").endswith("Operations")
    )
    late = {call.lands for call in protocol.calls}
    own -= {names.type(one.fields[0].type) for one in protocol.requests if one.name in late}
    return [
        "__all__ = [",
        *_group("For applications.", [name for name in defined if name in own]),
        *_group("For drivers and tools.", [name for name in defined if name not in own]),
        *_group("What calls to services become.", [name for name in public if name in internal]),
        "]  # fmt: skip",
    ]


def _defined(body: Iterable[str]) -> Iterator[str]:
    for line in body:
        if found := _DEFINITION.match(line):
            yield found[1] or found[2]


def _group(title: str, names: Collection[str]) -> list[str]:
    if not names:
        return []
    text = " ".join(f"{literal(name)}," for name in names)
    lines = textwrap.wrap(text, WIDTH - 4, break_long_words=False)
    return [f"    {line}" for line in (f"# {title}", *lines)]
