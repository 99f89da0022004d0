"""Edits of a spec's syntax tree, and the text that results.

Blocks are printed from the tree, and everything else is copied from its source span with the edits
inside it. The text has no comments or docstrings, and only what safety depends on: no scenarios,
liveness properties or migrations.
"""

import re
from collections.abc import Callable, Iterable, Iterator
from functools import lru_cache
from itertools import accumulate, count
from textwrap import indent
from typing import Protocol

from accordant.diagnostics import Diagnostics, Source, Span, SpecError
from accordant.frontend import compile_source
from accordant.syntax import parse, tree
from accordant.typecheck.names.mentions import mentions, nodes
from accordant.typecheck.tree import checked

_Range = tuple[int, int]
_Edit = tuple[str, tuple["Node | str", ...]]
_PROSE = re.compile(r'""".*?"""|#[^\n]*', re.DOTALL)

_compiled = lru_cache(maxsize=32)(compile_source)


@lru_cache(maxsize=1)
def _parsed(source: Source) -> tree.Protocol | None:
    return parse(source, Diagnostics())


class Node(Protocol):
    """A node of the syntax tree or of the checked tree."""

    @property
    def span(self) -> Span:
        """Where it is written."""


class NotApplicable(Exception):
    """A rewrite finds nothing that it can change; the argument says why."""


def every[T](kind: type[T], node: object) -> list[T]:
    """Return the nodes of one class in a part of the syntax tree, parents first."""
    return [part for part in nodes(node) if isinstance(part, kind)]


def handlers_of(role: tree.RoleDeclaration) -> Iterator[tuple[tree.Handler, str | None]]:
    """Yield the handlers of a role in source order, each with the state that it is in."""
    found = [(handler, state.name.text) for state in role.states for handler in state.handlers]
    free = [(handler, None) for handler in role.handlers]
    yield from sorted([*found, *free], key=lambda pair: pair[0].span.line)


def block(head: str, *body: str) -> str:
    """Return a head and its indented body."""
    return f"{head}:\n" + indent("\n".join(filter(None, body)) or "pass", "    ")


class Editor:
    """One spec with its `tree`, its `checked` tree, and the edits so far."""

    def __init__(self, source: Source) -> None:
        self.checked, parsed = _compiled(source).protocol, _parsed(source)
        assert parsed is not None
        if parsed.imports:
            raise NotApplicable("it imports other files")
        self.tree, self._path = parsed, source.path
        self.roles = [r for r in every(tree.RoleDeclaration, parsed) if not r.sequential]
        self._text = _PROSE.sub(lambda found: " " * len(found[0]), source.text)
        self._lines = [0, *accumulate(len(line) + 1 for line in source.lines)]
        self._names = set(mentions(parsed))
        self._edits: dict[_Range, tuple[_Edit, ...]] = {}
        self._added: list[tuple[Node | None, str]] = []

    def fresh(self, name: str) -> str:
        """Return a name that the spec does not use."""
        names = (f"{name}{number if number > 1 else ''}" for number in count(1))
        found = next(one for one in names if one not in self._names)
        self._names.add(found)
        return found

    def meanings[T](self, kind: type[T]) -> list[T]:
        """Return the nodes of one class in the checked tree."""
        return [part for part in checked.walk(self.checked) if isinstance(part, kind)]

    def written[T](self, kind: type[T], meanings: Iterable[Node]) -> list[T]:
        """Return the syntax nodes of one class that have the spans of some checked nodes."""
        ranges = {self._range(node) for node in meanings}
        spanned = ((node, getattr(node, "span", None)) for node in every(kind, self.tree))
        return [node for node, span in spanned if span and self._offsets(span) in ranges]

    def put(self, node: Node, template: str, *parts: Node | str) -> None:
        """Replace a node. Each `{}` is filled with the edited text of a part, which may be it."""
        where = self._range(node)
        self._edits[where] = (*self._edits.get(where, ()), (template, parts))

    def add(self, text: str, role: tree.RoleDeclaration | None = None) -> None:
        """Add a declaration to a role, or at the top level."""
        self._added.append((role, text))

    def require(self, handler: tree.Handler, condition: str) -> None:
        """Add a condition in front of a handler's guard."""
        self._added.append((handler, condition))

    def each[T](self, sites: Iterable[T], edit: Callable[[T], None], otherwise: str) -> None:
        """Edit every site where that applies and compiles. `otherwise`: why there is no site."""
        reasons, done = [], False
        for site in sites:
            before = dict(self._edits), list(self._added)
            try:
                edit(site)
                self.result()
                done = True
            except NotApplicable as reason:
                self._edits, self._added = before
                reasons.append(str(reason))
        if not done:
            raise NotApplicable("; ".join(dict.fromkeys(reasons)) or otherwise)

    def result(self) -> Source:
        """Return the edited spec; raise `NotApplicable` if the language does not allow it."""
        kept = [
            one
            for one in self.tree.declarations
            if not isinstance(one, tree.ScenarioDeclaration)
            and getattr(one, "kind", "") not in ("possible", "eventually")
        ]
        parts = [f"protocol {self.tree.name.text}"]
        parts += [text for role, text in self._added if role is None]
        parts += map(self.text, (*self.tree.networks, *self.tree.clocks, *kept))
        source = Source(self._path, "\n".join(filter(None, parts)) + "\n")
        try:
            _compiled(source)
        except SpecError as error:
            first = error.diagnostics[0]
            why = f"the result would have {first.code.value}: {first.message}"
            raise NotApplicable(why) from None
        return source

    def texts(self, parts: Iterable[Node]) -> list[str]:
        """Return the edited texts of several nodes."""
        return [self.text(part) for part in parts]

    def text(self, node: Node | str) -> str:
        """Return the edited text of a node."""
        if isinstance(node, str):
            return node
        where = self._range(node)
        if self._edits.get(where):
            return self._edited(where)
        return self._block(node) or self._spliced(*where)

    def handler(self, handler: tree.Handler, conditions: Iterable[str], *body: str) -> str:
        """Return a handler with further conditions after its guard, and another body."""
        guards = [text for owner, text in self._added if owner is handler]
        guards += [*self.texts([handler.guard] if handler.guard else []), *conditions]
        return block(f"on {self.text(handler.event)}{when(guards)}", *body)

    def _block(self, node: Node) -> str | None:
        match node:
            case tree.If(branches=branches, otherwise=otherwise):
                arms = [
                    block(f"{'elif' if i else 'if'} {self.text(b.condition)}", *self.texts(b.body))
                    for i, b in enumerate(branches)
                ]
                return "\n".join(
                    arms + [block("else", *self.texts(otherwise or ()))] * bool(otherwise)
                )
            case tree.For(pattern=pattern, domain=domain, body=body):
                return block(f"for {self.text(pattern)} in {self.text(domain)}", *self.texts(body))
            case tree.Match(subject=subject, cases=cases):
                return block(f"match {self.text(subject)}", *self.texts(cases))
            case tree.Case(pattern=pattern, guard=guard, body=body):
                test = f" if {self.text(guard)}" if guard else ""
                return block(f"case {self.text(pattern)}{test}", *self.texts(body))
            case tree.Handler():
                return self.handler(node, (), *self.texts(node.body))
            case tree.ProcedureDeclaration(name=name, parameters=parameters, body=body):
                head = f"procedure {name.text}({', '.join(self.texts(parameters))})"
                return block(head, *self.texts(body))
            case tree.StateDeclaration():
                head = f"state {node.name.text}" + " (initial)" * node.initial
                inner = [*filter(None, self.texts(node.handlers))]
                return block(head, *inner) if inner else head
            case tree.RoleDeclaration():
                return self._role(node)
        return None

    def _role(self, role: tree.RoleDeclaration) -> str:
        head = (
            f"role {role.name.text}"
            + " single" * role.single
            + " never crashes" * role.never_crashes
        )
        head = f"object {role.name.text}" if role.sequential else head + " stops" * role.stops
        items = self.texts(role.variables)
        items += [text for owner, text in self._added if owner is role]
        items += ["durable state"] * bool(role.durable_state and self._keeps_states(role))
        items += self.texts((*role.timers, *role.functions, *role.procedures))
        rest: list[Node] = [*role.handlers, *role.states]
        items += self.texts(sorted(rest, key=lambda item: item.span.line))
        return block(head, *items) if any(items) else head

    def _keeps_states(self, role: tree.RoleDeclaration) -> bool:
        """Whether no edit replaces a state of the role."""
        return not any(self._range(state) in self._edits for state in role.states)

    def _edited(self, where: _Range) -> str:
        """Apply the last edit of a range; its parts see only the earlier ones."""
        edits = self._edits[where]
        self._edits[where], (template, parts) = edits[:-1], edits[-1]
        text = template.format(*map(self.text, parts))
        self._edits[where] = edits
        return text

    def _spliced(self, start: int, end: int) -> str:
        """Return a range of the source on one line, with the outermost edits in it."""
        pieces, at = [], start
        for where in sorted(self._edits, key=lambda r: (r[0], -r[1])):
            if at <= where[0] and where[1] <= end and self._edits[where]:
                pieces += [self._text[at : where[0]], self._edited(where)]
                at = where[1]
        return " ".join("".join([*pieces, self._text[at:end]]).split())

    def _range(self, node: Node) -> _Range:
        return self._offsets(node.span)

    def _offsets(self, span: Span) -> _Range:
        start = self._lines[span.line - 1] + span.column - 1
        return start, self._lines[span.end_line - 1] + span.end_column - 1


def conjunction(conditions: Iterable[str]) -> str:
    """Return the conjunction of some conditions; empty if there is none."""
    parts = [*conditions]
    return parts[0] if len(parts) == 1 else " and ".join(f"({part})" for part in parts)


def when(conditions: Iterable[str]) -> str:
    """Return the guard of a handler, with its keyword."""
    guard = conjunction(conditions)
    return f" when {guard}" if guard else ""
