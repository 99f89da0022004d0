"""The statement `invariant F` of handlers and procedures, which is called an outline.

At its line it is an assertion. `tasks/outlines.py` makes its claim about later awaits. It must not
change the code of its handler, so whatever shapes that code looks at it `without_outlines`.
"""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from accordant.syntax import tree
from accordant.typecheck.context import Context
from accordant.typecheck.rules.neighbours import check_formula_counting, with_named_neighbours
from accordant.typecheck.tree import checked, terms, walk
from accordant.typecheck.tree.checked import Expression, Statement
from accordant.typecheck.tree.types import BOOL


def outline(place: Context, node: tree.Assert) -> checked.Assert:
    """Check `invariant F` or `end invariant`."""
    formula = with_named_neighbours(place.scope, place.as_formula().check(node.condition, BOOL))
    check_formula_counting(formula, place.diagnostics)
    return checked.Assert(formula, False, node.span, outline=True, ends=node.ends)


def is_outline(statement: Statement) -> bool:
    """Whether a statement is an outline, or an `if` or a call that is there only for outlines."""
    return _only_claims((statement,))


def _only_claims(body: tuple[Statement, ...]) -> bool:
    found = False
    for statement in walk.all_statements(body):
        if isinstance(statement, checked.Assert) and statement.outline:
            found = True
        elif not isinstance(statement, checked.If | checked.Let | checked.Perform) or any(
            asks(part) for part in walk.own_expressions(statement)
        ):
            return False
    return found


def asks(node: Expression) -> bool:
    """Whether an expression puts a question to the application."""
    return any(isinstance(part, checked.AskValue) for part in walk.everything(node))


def without_outlines(body: Sequence[Statement]) -> tuple[Statement, ...]:
    """Return a block without its outlines, and without the conditions that only select them."""
    kept: list[Statement] = []
    for statement in body:
        if is_outline(statement):
            continue
        if isinstance(statement, checked.If):
            statement = _if_without_outlines(statement)
        elif isinstance(statement, checked.Perform):
            statement = replace(statement, body=without_outlines(statement.body))
        kept.append(statement)
    return tuple(kept)


def _if_without_outlines(node: checked.If) -> checked.If:
    branches, otherwise = node.branches, node.otherwise
    for index in range(1, len(branches)):
        if is_outline(checked.If(branches[index:], otherwise, node.span)):
            branches = branches[:index]
            otherwise = ()
            break
    branches = tuple(replace(one, body=without_outlines(one.body)) for one in branches)
    return checked.If(branches, without_outlines(otherwise), node.span)


def provided(premises: Sequence[Expression], body: tuple[Statement, ...]) -> tuple[Statement, ...]:
    """Return a block whose outlines claim something only where the premises hold."""

    def change(one: Statement) -> Statement:
        if isinstance(one, checked.Assert) and one.outline:
            claim = terms.implies(terms.all_of(premises, one.span), one.condition)
            return replace(one, condition=claim)
        if isinstance(one, checked.Perform):
            return replace(one, body=provided(premises, one.body))
        if isinstance(one, checked.If):
            branches = tuple(replace(b, body=provided(premises, b.body)) for b in one.branches)
            return checked.If(branches, provided(premises, one.otherwise), one.span)
        return one

    return tuple(map(change, body)) if premises else body


def scopes(body: tuple[Statement, ...]) -> Iterator[tuple[checked.Assert, tuple[Statement, ...]]]:
    """Yield each outline of written code, also in the procedures that it calls, with its scope."""
    for index, statement in enumerate(body):
        if isinstance(statement, checked.Assert) and statement.outline and not statement.ends:
            yield statement, body[index + 1 :]
        for block in walk.inner_blocks(statement):
            yield from scopes(block)


def sends_in(scope: tuple[Statement, ...]) -> tuple[checked.Send | checked.Broadcast, ...]:
    """Return the statements of a scope that send a message."""
    found: list[checked.Send | checked.Broadcast] = []
    for one in scope:
        if isinstance(one, checked.Assert) and one.ends:
            break
        if isinstance(one, checked.Send | checked.Broadcast):
            found.append(one)
        for block in walk.inner_blocks(one):
            found += sends_in(block)
    return tuple(found)
