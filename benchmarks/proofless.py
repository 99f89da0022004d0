"""A spec's text without its proof: what is left for inference to start from.

Invariants, outlines and facts go. So does every ghost that no safety property or assumption depends
on, with its assignments, and with the assertions, definitions, scenarios and liveness claims that
mention it. A claim goes too if its proof mentions that ghost, or uses a claim that has gone.

Dependencies are followed by name. A name that has two meanings can only keep more of the spec.
"""

from collections.abc import Iterable, Iterator, Sequence, Set

from accordant.diagnostics import Diagnostics, Source, Span
from accordant.syntax import parse, tree
from accordant.typecheck.names.mentions import mentions, nodes

_WRITTEN = ("invariant", "fact")
_REQUIRED = ("safety", "assume", "linearizable")

_State = tree.VariableDeclaration
_Formula = tree.DefinitionDeclaration | tree.FunctionDeclaration
_Cut = tuple[Span, str]
"""Something to remove, with all that is indented below it, and the text to put there."""


def without_proof(source: Source, keep_ghosts: bool = False) -> Source:
    """Return a spec without its invariants, facts and proof-only ghosts; no line moves."""
    protocol = parse(source, Diagnostics())
    if protocol is None:
        return source
    lines = [*source.lines]
    for span, text in _cuts(protocol, set() if keep_ghosts else _unused(protocol)):
        first = lines[span.line - 1]
        end = span.end_line - (span.end_column == 1)
        while end < len(lines) and (not lines[end].strip() or _indent(lines[end]) > _indent(first)):
            end += 1
        kept = (first[: span.column - 1] + text).rstrip()
        lines[span.line - 1 : end] = [kept, *[""] * (end - span.line)]
    return Source(source.path, "\n".join(lines))


def _indent(line: str) -> int:
    return len(line) - len(line.lstrip())


def _unused(protocol: tree.Protocol) -> set[str]:
    """Return the proof-only ghosts, and the definitions and claims that mention them."""
    reads: dict[str, set[str]] = {}
    needed: set[str] = set()
    ghosts: set[str] = set()
    for node in nodes(protocol.declarations):
        if isinstance(node, tree.VariableDeclaration) and node.kind != "ghost":
            needed.add(node.name.text)
        elif isinstance(node, _State | _Formula):
            reads.setdefault(node.name.text, set()).update(mentions(node))
            is_state = isinstance(node, _State) or getattr(node, "history", False)
            ghosts.update([node.name.text] * is_state)
        elif isinstance(node, tree.PropertyDeclaration) and node.kind in _REQUIRED:
            needed.update(mentions(node.body))
        elif isinstance(node, tree.Handler | tree.ProcedureDeclaration):
            for target, names in _flows(node.body, frozenset()):
                (needed if target is None else reads.setdefault(target, set())).update(names)
    while more := {name for one in needed for name in reads.get(one, ())} - needed:
        needed |= more
    unused = ghosts - needed
    formulas = [
        (node.name.text, (node.body, getattr(node, "proof", ())))
        for node in nodes(protocol.declarations)
        if isinstance(node, _Formula)
        or (isinstance(node, tree.PropertyDeclaration) and node.kind == "eventually")
    ]
    while more := {name for name, parts in formulas if _names(parts, unused)} - unused:
        unused |= more
    return unused


def _flows(
    block: Iterable[tree.Statement], above: Set[str]
) -> Iterator[tuple[str | None, Set[str]]]:
    """Yield each assigned name and the names that decide its value; None for other effects."""
    for statement in block:
        if isinstance(statement, tree.If):
            tested = {*above}
            for branch in statement.branches:
                tested = tested.union(mentions(branch.condition))
                yield from _flows(branch.body, tested)
            yield from _flows(statement.otherwise or (), tested)
        elif isinstance(statement, tree.For):
            yield from _flows(statement.body, above | {*mentions(statement.domain)})
        elif isinstance(statement, tree.Match):
            for case in statement.cases:
                yield from _flows(case.body, above | {*mentions((statement.subject, case.guard))})
        elif isinstance(statement, tree.Let):
            yield from ((n, {*mentions(statement.value)}) for n in mentions(statement.pattern))
        elif isinstance(statement, tree.Assign | tree.Clear):
            yield next(mentions(statement)), above | {*mentions(statement)}
        elif not isinstance(statement, tree.Assert):
            yield None, above | {*mentions(statement)}


def _names(node: object, names: Set[str]) -> bool:
    return not names.isdisjoint(mentions(node))


def _cuts(protocol: tree.Protocol, unused: Set[str]) -> Iterator[_Cut]:
    for node in nodes(protocol):
        if isinstance(node, tree.Handler | tree.ProcedureDeclaration | tree.Migration):
            yield from _cuts_in(node.body, unused)
        elif isinstance(node, tree.PropertyDeclaration):
            parts = node.body, node.proof
            if node.kind in _WRITTEN or _names(parts, unused):
                yield node.span, ""
        elif isinstance(node, tree.ScenarioDeclaration):
            if _names(tuple(i for i in node.items if isinstance(i, tree.Expected)), unused):
                yield node.span, ""
        elif isinstance(node, _State | _Formula) and node.name.text in unused:
            yield node.span, ""


def _cuts_in(block: Sequence[tree.Statement], unused: Set[str]) -> Iterator[_Cut]:
    """Yield what goes from a block; `pass` is left only if nothing else is."""
    left = len(block)
    for statement in block:
        if _goes(statement, unused):
            left -= 1
            yield statement.span, "" if left else "pass"
            if isinstance(statement, tree.Let):
                unused = unused | {*mentions(statement.pattern)}
        elif isinstance(statement, tree.If):
            for branch in statement.branches:
                if _names(branch.condition, unused):  # from here on only ghosts are assigned
                    yield branch.span.to(statement.span), ""
                    break
                yield from _cuts_in(branch.body, unused)
            else:
                yield from _cuts_in(statement.otherwise or (), unused)
        else:
            for inner in _blocks(statement):
                yield from _cuts_in(inner, unused)


def _goes(statement: tree.Statement, unused: Set[str]) -> bool:
    """Whether a statement is an outline, mentions an unused ghost, or has only such in it."""
    match statement:
        case tree.Assert(outline=True):
            return True
        case tree.If(branches=(tree.Branch(condition=head), *_)):
            pass
        case tree.For(domain=head) | tree.Match(subject=head):
            pass
        case _:
            return _names(statement, unused)
    inner = (one for block in _blocks(statement) for one in block)
    return _names(head, unused) or all(_goes(one, unused) for one in inner)


def _blocks(statement: tree.Statement) -> list[Sequence[tree.Statement]]:
    match statement:
        case tree.If(branches=branches, otherwise=otherwise):
            return [*(branch.body for branch in branches), otherwise or ()]
        case tree.Match(cases=cases):
            return [case.body for case in cases]
        case tree.For(body=body) | tree.While(body=body):
            return [body]
        case tree.Try(body=body, otherwise=otherwise):
            return [body, otherwise]
        case _:
            return []
