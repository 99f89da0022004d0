"""The awaits of a spec, what formulas call their locals, and the insertion of outlines at them."""

import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass

from accordant.diagnostics import Diagnostics, Span
from accordant.frontend import Compiled
from accordant.inference.printing import folded
from accordant.syntax import parse, tree
from accordant.typecheck.names.mentions import mentions, nodes
from accordant.typecheck.tasks.names import task_names
from accordant.typecheck.tree import checked, terms
from accordant.typecheck.tree.types import Type

_END = re.compile(r"\bend\s+invariant\b")
_STATEMENT = re.compile(
    r"(?P<head> *(?:\S.*: +)?)"
    r"(?:let (?P<pattern>.+) = |(?P<target>\S+) := |(?P<other>return |match |if (?:not )?))?"
)
"""What can precede an `await` on its line, if an outline is to precede the statement."""


@dataclass(frozen=True, slots=True)
class Value:
    """What code calls a local or an answer. If it is `wrapped`, formulas see it as an option."""

    text: str
    wrapped: bool


@dataclass(frozen=True, slots=True, order=True)
class Position:
    """A statement that awaits: its lines, and the text before it in the first of them."""

    line: int
    end_line: int
    head: str


@dataclass(frozen=True, slots=True)
class Await:
    """An `await` of a task at the `label`, and the values that formulas can read there, by name.

    `position` is None if no outline can precede it, and only a statement that `ends` with it can be
    followed by one. `answers` has its result, if that is given a name. `taken` are all names in
    its role, and `variables` the node's.
    """

    role: str
    task: str
    label: str
    keys: tuple[str, ...]
    operation: str | None
    arguments: tuple[str, ...]
    locals: Mapping[str, Value]
    answers: Mapping[str, Value]
    position: Position | None
    ends: bool
    taken: frozenset[str]
    variables: frozenset[str]


@dataclass(frozen=True, slots=True, order=True)
class Outline:
    """`invariant formula`, before or `after` a statement."""

    position: Position
    after: bool
    formula: str

    @property
    def line(self) -> int:
        """The line of the spec next to which it stands."""
        return self.position.end_line if self.after else self.position.line


def awaits_of(one: Compiled) -> Iterator[Await]:
    """Yield the awaits of all tasks."""
    protocol, parsed = one.protocol, parse(one.source, Diagnostics())
    assert parsed is not None
    written = {n.span: n for n in nodes(parsed) if isinstance(n, tree.AwaitExpression)}
    declared = {d.name.text: d for d in parsed.declarations if isinstance(d, tree.RoleDeclaration)}
    types = {b.span: b.type for b in checked.walk(protocol.roles) if isinstance(b, checked.Binding)}
    results = {o.name: field.type for o in protocol.outputs for field in o.fields}
    for task in protocol.tasks:
        role = next(role for role in protocol.roles if role.type.name == task.role)
        kept = {variable.name: variable for variable in (*role.variables, *protocol.ghosts)}
        calls = {c.label: c for c in protocol.calls if (c.role, c.task) == (task.role, task.name)}
        labels = next(e.members for e in protocol.enums if e.name == f"{task.role}.{task.name}")
        spans = {timer.name: timer.span for timer in role.timers if timer.name in labels}
        spans |= {label: call.span for label, call in calls.items()}
        for label, span in spans.items():
            line, call = span.source.line(span.line), calls.get(label)
            statement = _STATEMENT.fullmatch(line[: span.column - 1])
            ends = statement is not None and not statement["other"] and _ends_its_line(span)
            bound = statement and (statement["pattern"] or statement["target"])
            locals_, answers = dict[str, Value](), dict[str, Value]()
            for variable in (kept[name] for name, sites in task.scopes if label in sites):
                name = variable.name.rpartition(".")[2]
                if variable.role is not None:
                    wrapped = _is_wrapped(variable, types.get(variable.span))
                    locals_[name] = Value(variable.span.text, wrapped)
                elif call is not None and bound:
                    answers[name] = Value(bound, _is_wrapped(variable, results[call.returns]))
            awaited = written[span].call
            assert isinstance(awaited, tree.CallExpression)
            group = awaited.node.indices if isinstance(awaited.node, tree.IndexExpression) else ()
            yield Await(
                role=task.role,
                task=task.name,
                label=label,
                keys=tuple(key.text for key in task_names(declared[task.role])[task.name].keys),
                operation=None if call is None else f"{call.service}.{call.operation}",
                arguments=tuple(argument.span.text for argument in (*group, *awaited.arguments)),
                locals=locals_,
                answers=answers,
                position=statement and Position(span.line, span.end_line, statement["head"]),
                ends=ends,
                taken=frozenset(mentions(declared[task.role])),
                variables=frozenset(v.name.text for v in declared[task.role].variables),
            )


def _ends_its_line(span: Span) -> bool:
    return not span.source.line(span.end_line)[span.end_column - 1 :].partition("#")[0].strip()


def _is_wrapped(variable: checked.Variable, type_: Type | None) -> bool:
    return type_ is not None and terms.entries(variable.type)[1] != terms.entries(type_)[1]


def inserted(text: str, outlines: Iterable[Outline]) -> tuple[str, dict[int, Outline]]:
    """Return a spec with more outlines, and those by the lines that they have in it."""
    ordered = sorted(outlines)
    lines: list[str] = []
    placed: dict[int, Outline] = {}

    def add(own: Iterable[Outline]) -> None:
        for outline in own:
            statement = f"{_margin(outline.position)}invariant {outline.formula}"
            for line in folded(statement).split("\n"):
                lines.append(line)
                placed[len(lines)] = outline

    for number, line in enumerate(text.split("\n"), 1):
        position = next((one.position for one in ordered if one.position.line == number), None)
        if position is not None and position.head.strip():  # the block gets lines of its own
            lines.append(position.head.rstrip())
            line = _margin(position) + line[len(position.head) :]
        add(one for one in ordered if one.line == number and not one.after)
        lines.append(line)
        add(one for one in ordered if one.line == number and one.after)
    return "\n".join(lines), placed


def _margin(position: Position) -> str:
    """Return the indentation of a statement, once it has a line of its own."""
    head = position.head
    return " " * (len(head) - len(head.lstrip()) + 4) if head.strip() else head


def without_repetitions(text: str, outlines: Iterable[Outline]) -> list[Outline]:
    """Leave out each outline that is in the scope of an equal one."""
    lines, kept = text.split("\n"), list[Outline]()

    def covers(first: Outline, later: Outline) -> bool:
        if first.position.head.strip():
            return first.position == later.position
        between = lines[first.position.line - 1 : later.position.line]
        code = [line for line in between if line.partition("#")[0].strip()]
        if any(_END.search(line.partition("#")[0]) for line in code):
            return False
        return all(line.startswith(first.position.head) for line in code)

    for outline in sorted(set(outlines)):
        if not any(one.formula == outline.formula and covers(one, outline) for one in kept):
            kept.append(outline)
    return kept
