"""Where `i.next` and `i.previous` may stand.

In a handler a neighbour is computed, so it may stand wherever a value may. In a formula it is a
relation between two values, `j = i.next`: a term for it would be a function from a type to itself,
with which a solver can build new values without end. So elsewhere, and under quantifiers and in the
condition of a `clear`, where the value depends on a bound name, it is one side of a comparison.
A neighbour in an outline, and a counter's literal in an event or an expectation, is first given a
name by such a comparison.
"""

from collections.abc import Iterator
from typing import Literal

from accordant.diagnostics import Code, Diagnostics
from accordant.typecheck.names.bindings import Scope
from accordant.typecheck.rules import undefined
from accordant.typecheck.tree import checked, terms, walk
from accordant.typecheck.tree.checked import Expression


def with_named_neighbours(scope: Scope, formula: Expression) -> Expression:
    """Turn `p(i + 1)` into `forall j: j = i + 1 implies p(j)`, for a counter `i`."""
    bound = {binding for part in walk.everything(formula) for binding in walk.binders(part)}
    for value in dict.fromkeys(_computed(formula)):
        parts = list(walk.everything(value))
        is_local = any(isinstance(p, checked.Local) and p.binding in bound for p in parts)
        is_partial = any(isinstance(p, checked.Content) for p in parts)
        if not (is_local or is_partial or undefined.is_possible(value)):
            formula = _named(scope, formula, value, "forall")
    return formula


def with_named_literals(scope: Scope, formula: Expression) -> Expression:
    """Turn `p(1)` into `exists j: j = 1 and p(j)`, where `p` is an event or an expectation.

    A finite instance may lack the value. No event has it then, and no execution meets the
    expectation. Any other formula might be true all the same, so it is not rewritten.
    """
    literals = dict.fromkeys(filter(is_literal, _computed(formula)))
    for value in sorted(literals, key=lambda one: -len(walk.steps(one)[1])):  # 2 contains 1
        formula = _named(scope, formula, value, "exists")
    return formula


def is_literal(value: Expression) -> bool:
    """Whether a value is a counter's literal other than zero."""
    start, links = walk.steps(value)
    return isinstance(start, checked.Zero) and bool(links)


def _named(
    scope: Scope, formula: Expression, value: Expression, kind: Literal["forall", "exists"]
) -> Expression:
    name = checked.Local(scope.anonymous("next", value.type, value.span), value.span)
    body = walk.rewritten(formula, lambda part: name if part == value else part)
    is_value = terms.equals(name, value)
    if kind == "forall":
        return terms.for_all([name.binding], terms.implies(is_value, body))
    span = formula.span
    return checked.Quantified(kind, (name.binding,), terms.all_of((is_value, body), span), span)


def _computed(node: Expression) -> Iterator[checked.Neighbour]:
    """Yield the neighbours that are not one side of a comparison."""
    if isinstance(node, checked.Neighbour):
        yield node
        return
    parts = walk.parts(node)
    if isinstance(node, checked.Compare):
        parts = tuple(walk.steps(side)[0] for side in parts)
    elif isinstance(node, checked.Call):
        parts = (*node.arguments, node.value)
    for part in parts:
        yield from _computed(part)


def check_handler_counting(
    guard: checked.Expression | None,
    body: tuple[checked.Statement, ...],
    diagnostics: Diagnostics,
) -> None:
    """Report the neighbours that a handler can't compute."""
    if guard is not None:
        _visit(guard, True, diagnostics)
    for statement in walk.all_statements(body):
        for expression in walk.own_expressions(statement):
            _visit(expression, not isinstance(statement, checked.Clear), diagnostics)


def check_formula_counting(formula: checked.Expression, diagnostics: Diagnostics) -> None:
    """Report the neighbours in a property, definition or initial value that are no relation."""
    _visit(formula, False, diagnostics)


def check_initial_counting(name: str, value: checked.Expression, diagnostics: Diagnostics) -> None:
    """Report a counter that starts above zero: the model has no term for such a value."""
    if any(isinstance(part, checked.Neighbour) for part in walk.everything(value)):
        diagnostics.error(
            Code.BAD_INITIAL_VALUE,
            "a counter's initial value can only be zero",
            value.span,
            f"remove the value and assign `{name}` in `on start`, or use `int`",
        )


def _visit(node: checked.Expression, computed: bool, diagnostics: Diagnostics) -> None:
    """Visit an expression; `computed`: a neighbour may stand here as a value."""
    match node:
        case checked.Compare(left=left, right=right):
            _visit(walk.steps(left)[0], computed, diagnostics)
            _visit(walk.steps(right)[0], computed, diagnostics)
        case (
            checked.Quantified()
            | checked.QuantifiedIn()
            | checked.Comprehension()
            | checked.Sum()
            | checked.PendingSum()
            | checked.SetOf()
            | checked.ListOf()
            | checked.MapOf()
        ):
            for part in walk.parts(node):
                _visit(part, False, diagnostics)
        case checked.Best():
            for part in walk.parts(node):
                _visit(part, computed and part is not node.key, diagnostics)
        case checked.Call(value=value):
            _visit(value, computed, diagnostics)
        case checked.Neighbour() if not computed:
            text = node.span.text
            diagnostics.error(
                Code.NEIGHBOUR_IN_FORMULA,
                f"`{text}` is allowed here only as one side of a comparison",
                node.span,
                f"name the value: `forall j: {node.type}: j = {text} implies …`, or "
                f"`exists j: {node.type}: j = {text} and …`; in a handler, `let j = {text}`",
            )
        case _:
            for part in walk.parts(node):
                _visit(part, computed, diagnostics)
