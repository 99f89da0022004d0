"""What an outline claims of a task that waits.

`invariant F` covers the awaits in the rest of its block, also those in inner blocks and in the
procedures that they call. Its claim about them is an ordinary state invariant:

    forall self, keys: self.T.awaits[keys] is one of these implies F

`F` then reads each local from the variable that keeps it. If that is an option, the claim is about
its content. A local is always kept while it is in scope, so this loses no reachable state.

No earlier outline covers the awaits that follow `end invariant` in its block. That only removes
claims: a proof assumes of a waiting task exactly the invariant that it also shows.
"""

from collections.abc import Iterable, Iterator, Sequence

from accordant.typecheck.names.symbols import Symbols
from accordant.typecheck.tasks import build, control
from accordant.typecheck.tasks.segments import Place
from accordant.typecheck.tree import checked, terms, walk
from accordant.typecheck.tree.checked import Expression, Statement

type _Outlines = tuple[checked.Assert, ...]


def covering(
    body: tuple[Statement, ...], outlines: _Outlines = (), calls: Place = ()
) -> Iterator[tuple[Place, _Outlines]]:
    """Yield the place of each await in a block, with the outlines that cover it."""
    for one in body:
        here = (*calls, (one.span.line, one.span.column))
        if isinstance(one, checked.Assert) and one.outline:
            outlines = () if one.ends else (*outlines, one)
        elif isinstance(one, control.Call | control.Sleep):
            yield here, outlines
        for inner in walk.inner_blocks(one):
            yield from covering(inner, outlines, here if isinstance(one, control.Inline) else calls)


def waiting_claims(
    symbols: Symbols, roles: Sequence[checked.Role], outlines: Iterable[checked.Outline]
) -> Iterator[checked.Property]:
    """Yield one invariant for each line whose outline covers an await, in whichever tasks."""
    stopping = {role.type for role in roles if role.stops}
    lines: dict[str, list[checked.Outline]] = {}
    for outline in sorted(outlines, key=lambda one: one.span.line):
        if outline.awaits:
            lines.setdefault(outline.waiting, []).append(outline)
    for name, own in lines.items():
        span = own[0].span
        claims = (claim_of(symbols, one, stops=one.role in stopping) for one in own)
        yield checked.Property("invariant", name, terms.all_of(claims, span), None, span)


def claim_of(symbols: Symbols, outline: checked.Outline, *, stops: bool) -> Expression:
    """Return that a formula holds while a task waits, in a role that `stops` or not."""
    span = outline.span

    def variable(binding: checked.Binding) -> checked.Local:
        return checked.Local(
            checked.Binding(binding.name, binding.type, next(symbols.numbers), span), span
        )

    node = variable(checked.Binding("self", outline.role, 0, span))
    keys = [variable(key) for key in outline.keys]

    def read(kept: checked.Variable) -> Expression:
        return terms.looked_up(checked.Read(node, kept, span), [build.joined(keys)] if keys else [])

    assert outline.position is not None
    position = read(outline.position)
    premises = [terms.any_of((terms.equals(position, one.label) for one in outline.awaits), span)]
    if stops:  # its variables stay as they were, but its tasks have ended
        premises.append(checked.Not(checked.InPhase(node, "Down", span), span))
    given: dict[int, Expression] = {
        key.number: value for key, value in zip(outline.keys, keys, strict=True)
    }
    contents: list[checked.Local] = []
    for binding, kept in outline.locals:
        if binding.number not in locals_of(outline.formula):
            continue
        given[binding.number] = stored = read(kept)
        if stored.type != binding.type:
            given[binding.number] = content = variable(binding)
            contents.append(content)
            premises.append(terms.equals(stored, build.held(content)))
    formula = walk.substituted(outline.formula, given, node)
    claim = checked.Logical("implies", terms.all_of(premises, span), formula, span)
    return terms.for_all((one.binding for one in (node, *keys, *contents)), claim)


def locals_of(code: object) -> set[int]:
    """Return the numbers of the locals that some code reads."""
    return {part.binding.number for part in checked.walk(code) if isinstance(part, checked.Local)}
