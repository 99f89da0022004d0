"""Where `i.next` and `i.previous` may stand.

In a handler a neighbour is computed, so it may stand wherever a value may. In a formula it is a
relation between two values, `j = i.next`: a term for it would be a function from a type to itself,
with which a solver can build new values without end. So elsewhere, and under quantifiers and in the
condition of a `clear`, where the value depends on a bound name, it is one side of a comparison.
"""

from accordant.diagnostics import Code, Diagnostics
from accordant.typecheck.tree import checked, walk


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
