"""Whether the code of a chain's versions can run beside the composition, as in the simulator.

The runtime converts a value of any version to the composed types in one step: fields correspond by
name, and a missing one gets the newest default. The composition converts version by version. If v2
adds `v: int = 1` and v3 changes the default to 2, a value of v1 has 1 there, and would get 2.
"""

from collections.abc import Iterator, Sequence
from itertools import pairwise

from accordant.diagnostics import Span
from accordant.typecheck.tree import checked, types
from accordant.upgrade.extension import events_of, field_default
from accordant.upgrade.result import incompatible

_Fields = dict[str, tuple[types.Type, Span]]


def check_direct_conversions(versions: Sequence[checked.Protocol]) -> None:
    """Raise `Incompatible` if converting in one step differs from doing so version by version."""
    declared = [dict(_owners(version)) for version in versions]
    for index, (before, after) in enumerate(pairwise(declared), 1):
        for owner in sorted(before.keys() & after.keys()):
            for name in sorted(after[owner].keys() - before[owner].keys()):
                having = [n for n, own in enumerate(declared) if name in own.get(owner, ())]
                added, newest = (
                    field_default(versions[n], owner, name, *declared[n][owner][name])
                    for n in (index, having[-1])
                )
                if having[0] < index or added != newest:
                    change = "comes back" if having[0] < index else "changes its default"
                    message = (
                        f"the field `{name}` of `{owner}` {change} within the chain of versions, "
                        "so their code can't run together"
                    )
                    span = declared[having[-1]][owner][name][1]
                    raise incompatible(message, span, "give only the last `--from`")


def _owners(protocol: checked.Protocol) -> Iterator[tuple[str, _Fields]]:
    """Yield the declarations that have fields, by the names that their defaults have for them."""
    for event in events_of(protocol):
        yield event.name, {field.name: (field.type, field.span) for field in event.fields}
    records = [(record.name, record) for record in protocol.records]
    records += ((f"{union}.{case}", case) for union in protocol.unions for case in union.cases)
    for owner, record in records:
        yield owner, {name: (type_, record.span) for name, type_ in record.fields}
