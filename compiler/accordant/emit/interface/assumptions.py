"""What a spec assumes of a cluster, as the check that the class `Cluster` makes of its numbers.

A proof covers the clusters that meet the assumptions, and no other. So a generated module has no
other: whoever makes one, a program, the simulator or a cluster file, is told which assumption it
breaks, in the words of the spec.
"""

import re
import textwrap
from collections.abc import Iterator
from dataclasses import replace

from accordant.diagnostics import Span
from accordant.emit.code.expressions import Expressions
from accordant.emit.python.text import WIDTH, docstring, literal
from accordant.emit.scopes import Names
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.types import RoleType

_BROKEN = "the cluster breaks an assumption of the spec:"


def assumptions(protocol: checked.Protocol, names: Names) -> list[str]:
    """Return the method of `Cluster` that refuses what breaks an assumption; none if none can."""
    checks = [
        *_nodes(protocol, names),
        *_parameters(protocol, names),
        *_limits(protocol, names),
    ]
    if not checks:
        return []
    lines = ["", "    def __post_init__(self) -> None:"]
    lines += docstring("Refuse what the spec excludes: no proof covers it.", " " * 8)
    if protocol.roles:
        every = ", ".join(f"*self.{names.nodes_of(role.type)}" for role in protocol.roles)
        lines.append(f"        nodes: list[NodeId] = [{every}]")
    for condition, message in checks:
        lines.append(f"        if {condition}:")
        lines += _refusal(message, 12)
    return lines


def _nodes(protocol: checked.Protocol, names: Names) -> Iterator[tuple[str, str]]:
    """Yield when the nodes are refused, and why."""
    roles = [(role, f"self.{names.nodes_of(role.type)}") for role in protocol.roles]
    for role, nodes in roles:
        if role.single:
            yield f"len({nodes}) != 1", f"the role `{role.type}` has exactly one node"
        else:
            yield f"not {nodes}", f"the role `{role.type}` needs at least one node"
    if roles:
        yield "len(set(nodes)) < len(nodes)", "two nodes have the same name"


def _parameters(protocol: checked.Protocol, names: Names) -> Iterator[tuple[str, str]]:
    """Yield when a parameter is refused, and why."""
    for parameter in protocol.parameters:
        name, assumption = parameter.name, parameter.assumption
        yield f"self.{names.parameter(name)} < 0", f"the parameter {name} is 0 or more"
        if assumption is not None:
            writer = _writer(names, RoleType("", parameter.span))  # it speaks of no role's nodes
            broken = writer.unmet(assumption, "").text
            yield broken, f"{_BROKEN} `parameter {name}: {_said(assumption.span)}`"


def _limits(protocol: checked.Protocol, names: Names) -> Iterator[tuple[str, str]]:
    """Yield when there can't be as many faulty nodes as a spec says, and why."""
    for byzantine in protocol.byzantine:
        match byzantine.limit:
            case checked.IntValue() | checked.IntName():
                continue  # none of these is ever less than 0
            case limit:
                text = _writer(names, byzantine.role).threshold(limit, "").text
                said = f"byzantine at most {_said(limit.span)} of {byzantine.role}"
                yield f"{text} < 0", f"{_BROKEN} `{said}`, which is less than 0"


def _writer(names: Names, role: RoleType) -> Expressions:
    return Expressions(names, role, {}, {}, cluster="self")


def _said(span: Span) -> str:
    """Return what stands in the spec, without comments and on one line."""
    plain = re.sub("#.*", "", span.source.text)
    return replace(span, source=replace(span.source, text=plain)).text


def _refusal(message: str, indent: int) -> list[str]:
    """Return the statement that raises, its message in as many pieces as it needs."""
    room = WIDTH - indent - len('    ""')
    pieces = textwrap.wrap(message, room, drop_whitespace=False, break_on_hyphens=False)
    return [" " * indent + f"raise ValueError({' '.join(map(literal, pieces))})"]
