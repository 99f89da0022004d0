"""The edits that turn ballots from pairs into an owned ordered type.

They are a proposal: the result is another spec, which is verified like any other. They are made
only if each round is the node's own, and offered only if the result compiles. That it compiles does
not show that its claims and inputs mean the same, so those are checked first.
"""

import re
from collections.abc import Iterator, Sequence
from itertools import takewhile

from accordant.describe.spellings.pairs import Ballots, unused
from accordant.diagnostics import Edit, Source, Span, SpecError
from accordant.frontend import compile_source
from accordant.typecheck.tree import checked, types, walk
from accordant.typecheck.tree.checked import Expression, Protocol, Statement


class _Irregular(Exception):
    """The spec does something with its rounds that an owned ballot cannot do."""


def edits_for(protocol: Protocol, ballots: Ballots) -> tuple[Edit, ...]:
    """Return edits that do not overlap, in the order of the text; none if they would not work."""
    source = protocol.source
    if _compares_rounds(protocol, ballots) or _takes_pairs(protocol, ballots):
        return ()
    try:
        edits = {*_types(protocol, ballots), *_rounds(protocol, ballots)}
        edits.update(Edit(pair.span, pair.parts[0].span.text) for pair in ballots.built)
        edits.update(_without_identifier(protocol, ballots))
        edits.add(_declaration(protocol, ballots, [*edits]))
    except _Irregular:
        return ()
    if any(edit.span.source != source for edit in edits):
        return ()
    in_order = tuple(sorted(edits, key=lambda edit: _offsets(edit.span)))
    try:
        compile_source(Source(source.path, applied(source.text, in_order)), protocol.imports)
    except SpecError:
        return ()
    return in_order


def applied(text: str, edits: Sequence[Edit]) -> str:
    """Return a text after some edits of it."""
    for edit in sorted(edits, key=lambda one: _offsets(one.span), reverse=True):
        start, end = _offsets(edit.span)
        text = text[:start] + edit.text + text[end:]
    return text


def _compares_rounds(protocol: Protocol, ballots: Ballots) -> bool:
    """Whether a formula reads the round of some node. Two can share a round, but not a ballot."""
    rounds = ballots.rounds
    return any(
        read.variable in rounds and not isinstance(read.node, checked.SelfNode)
        for read in _reads(protocol)
    )


def _takes_pairs(protocol: Protocol, ballots: Ballots) -> bool:
    """Whether the application supplies values of the pair's type, which need not be ballots."""
    variables = (one for one in checked.walk(protocol) if isinstance(one, checked.Variable))
    given = [variable.type for variable in variables if variable.kind == "const"]
    given += (field.type for request in protocol.requests for field in request.fields)
    given += (one.type for one in checked.walk(protocol) if isinstance(one, checked.AskValue))
    return any(ballots.type in types.components(type_) for type_ in given)


def _reads(node: object) -> list[checked.Read]:
    return [one for one in checked.walk(node) if isinstance(one, checked.Read)]


def _types(protocol: Protocol, ballots: Ballots) -> Iterator[Edit]:
    """Yield the edits of the pair's type, and of the types of the node's rounds."""
    first, second = (re.escape(str(part)) for part in ballots.type.parts)
    pair = re.compile(rf"\(\s*{first}\s*,\s*{second}\s*\)")
    for number, line in enumerate(protocol.source.lines, 1):
        for found in pair.finditer(line.partition("#")[0]):
            yield Edit(_in_line(protocol.source, number, found.span()), ballots.name)
    for variable in ballots.rounds:
        pattern = rf"\b{variable.name}\s*:\s*({first}(\s*=\s*(0|zero)\b)?)"
        yield Edit(_found(variable.span, pattern), ballots.name)


def _rounds(protocol: Protocol, ballots: Ballots) -> Iterator[Edit]:
    """Yield the edits that make each new round a ballot of the node."""
    statements = [one for one in checked.walk(ballots.role) if isinstance(one, checked.Assign)]
    values = [pair.parts[0] for pair in ballots.built]
    for assignment in (one for one in statements if one.variable in ballots.rounds):
        if _is_increment(assignment):
            yield from _picked_instead(protocol, ballots, assignment)
        elif isinstance(assignment.value, checked.Local):
            values.append(assignment.value)
        else:
            raise _Irregular
    for value in values:
        if not isinstance(value, checked.Read):
            yield from _owned_pick(ballots, value)


def _is_increment(assignment: checked.Assign) -> bool:
    match assignment.value:
        case (
            checked.Arithmetic(
                operator="+", left=checked.Read() as old, right=checked.IntValue(value=1)
            )
            | checked.Neighbour(direction="next", subject=checked.Read() as old)
        ):
            return old.variable == assignment.variable
        case _:
            return False


def _owned_pick(ballots: Ballots, value: Expression) -> Iterator[Edit]:
    """Yield the edits of the `pick` that has chosen a round."""
    if not isinstance(value, checked.Local):
        raise _Irregular
    picks = (one for one in checked.walk(ballots.role) if isinstance(one, checked.PickAbove))
    pick = next((one for one in picks if one.binding.origin == value.binding.origin), None)
    if pick is None or pick.owner is not None:
        raise _Irregular
    span = pick.span
    yield Edit(_found(span, rf"\bin\s+({pick.binding.type})\b"), ballots.name)
    end = Span(span.source, span.end_line, span.end_column, span.end_line, span.end_column)
    yield Edit(end, f" and {pick.binding.name}.owner = self")


def _picked_instead(protocol: Protocol, ballots: Ballots, step: checked.Assign) -> Iterator[Edit]:
    """Yield the edits of `round += 1`. A choice must precede the effects, so it opens the block."""
    bodies = [handler.body for handler in ballots.role.handlers]
    inner = (one for body in bodies for one in walk.all_statements(body))
    blocks = [*bodies, *(block for one in inner for block in walk.inner_blocks(one))]
    block = next((own for own in blocks if any(one is step for one in own)), None)
    if block is None:
        raise _Irregular
    before = tuple(takewhile(lambda one: one is not step, block))
    if any(read.variable == step.variable for read in _reads(before)):
        raise _Irregular  # the first round is the node's own, but the first ballot is nobody's
    start = next(one for one in block if not _is_decision(one)).span
    margin = start.source.line(start.line)[: start.column - 1]
    if margin.strip():
        raise _Irregular
    name = unused(protocol, "next")
    own = step.variable.name
    pick = f"pick {name} in {ballots.name} where {name} > {own} and {name}.owner = self"
    yield Edit(_in_line(start.source, start.line, (0, 0)), f"{margin}{pick}\n")
    yield Edit(step.span, f"{own} := {name}")


def _is_decision(statement: Statement) -> bool:
    return isinstance(
        statement, checked.Let | checked.Require | checked.PickFrom | checked.PickAbove
    )


def _without_identifier(protocol: Protocol, ballots: Ballots) -> Iterator[Edit]:
    """Yield the removal of the identifier and of what is assumed of it, if it has no other use."""
    own = ballots.identifier
    assumed = [one for one in protocol.assumptions if _is_only_about(own, one)]
    gone = {read.span for node in (*assumed, *ballots.built) for read in _reads(node)}
    if all(read.span in gone for read in _reads(protocol) if read.variable == own):
        spans = (own.span, *(one.span for one in assumed))
        yield from (Edit(_lines(span), "") for span in spans)


def _is_only_about(variable: checked.Variable, assumption: object) -> bool:
    """Whether an assumption reads just one variable, and has no `and` that could add to it."""
    connectives = (one for one in checked.walk(assumption) if isinstance(one, checked.Logical))
    is_single = all(one.operator != "and" for one in connectives)
    return is_single and {read.variable for read in _reads(assumption)} == {variable}


def _declaration(protocol: Protocol, ballots: Ballots, edits: Sequence[Edit]) -> Edit:
    """Return the edit that declares the new type, in place of that of rounds if it is left over."""
    old = ballots.type.parts[0]
    source = protocol.source
    if isinstance(old, types.OrderedType) and old.span.source == source:
        text = applied(source.text, [edit for edit in edits if edit.span.source == source])
        if len(re.findall(rf"\b{old.name}\b", text)) == 1:
            return Edit(_found(old.span, rf"(\w+\s+{old.name})\b"), ballots.declaration)
    role = ballots.role.type.span
    return Edit(_in_line(role.source, role.line, (0, 0)), f"{ballots.declaration}\n\n")


def _found(span: Span, pattern: str) -> Span:
    """Return the place of a pattern's first group, in the line where a span begins."""
    found = re.search(pattern, span.source.line(span.line))
    if found is None:
        raise _Irregular
    return _in_line(span.source, span.line, found.span(1))


def _in_line(source: Source, line: int, offsets: tuple[int, int]) -> Span:
    return Span(source, line, offsets[0] + 1, line, offsets[1] + 1)


def _lines(span: Span) -> Span:
    """Return the whole lines of a span, with a blank one if they stand between two."""
    source = span.source
    after = span.end_line + 1
    if not source.line(span.line - 1).strip() and not source.line(after).strip():
        after += 1
    if after > len(source.lines):
        return Span(source, span.line, 1, len(source.lines), len(source.lines[-1]) + 1)
    return Span(source, span.line, 1, after, 1)


def _offsets(span: Span) -> tuple[int, int]:
    def offset(line: int, column: int) -> int:
        return sum(len(one) + 1 for one in span.source.lines[: line - 1]) + column - 1

    return offset(span.line, span.column), offset(span.end_line, span.end_column)
