"""The steps of a liveness proof. `model/liveness_rule.py` says what they mean."""

from collections.abc import Iterator, Mapping
from dataclasses import replace

from accordant.diagnostics import Code
from accordant.syntax import tree
from accordant.typecheck.context import Context
from accordant.typecheck.rules.neighbours import check_formula_counting
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.error_type import broken
from accordant.typecheck.tree.types import BOOL


def steps(
    place: Context,
    claim: checked.Expression,
    proof: tuple[tree.ProofStep, ...],
    earlier: Mapping[str, checked.Property],
) -> Iterator[checked.ProofStep]:
    """Yield the checked steps. They see the variables of the claim, and those chosen before."""
    place, scope = replace(place, proof=True), place.scope
    for binding in _variables(claim):
        scope.reopen(binding)
    for step in proof:
        if step.kind == "by":
            yield from _by(place, step, earlier)
            continue
        with scope.nested():
            bindings = tuple(
                scope.bind(name, type_, place.diagnostics)
                for binder in step.binders
                for type_ in [place.symbols.types.value(binder.type, "a variable", quorum=True)]
                for name in binder.names
            )
            body = place.check(step.body, BOOL)
        check_formula_counting(body, place.diagnostics)
        for binding in bindings if step.kind == "choose" else ():
            scope.reopen(binding)
        if step.name is not None:
            _note_event(place, step.name)
        name = "" if step.name is None else step.name.text
        yield checked.ProofStep(step.kind, bindings, body, step.span, name)


def _note_event(place: Context, name: tree.Name) -> None:
    """Note a use of the timer, message or request that `every` names."""
    symbols = place.symbols
    if owners := [role for role, own in symbols.timers.items() if name.text in own]:
        symbols.declarations.note_part(name, owners[0], "timer")
    else:
        symbols.declarations.note(name)


def _variables(claim: checked.Expression) -> Iterator[checked.Binding]:
    while isinstance(claim, checked.Quantified):
        yield from claim.bindings
        claim = claim.body


def _by(
    place: Context, step: tree.ProofStep, earlier: Mapping[str, checked.Property]
) -> Iterator[checked.ProofStep]:
    """Yield `by claim(x, …)`, unless it has an error."""
    arguments: tuple[tree.Expression, ...] = ()
    match step.body:
        case tree.NameExpression(name=name) | tree.CallExpression(function=name, node=None):
            if (used := earlier.get(name.text)) is not None:
                declarations = place.symbols.declarations
                declarations.uses.note(name, declarations.properties[name.text].name.span)
            arguments = step.body.arguments if isinstance(step.body, tree.CallExpression) else ()
        case _:
            used = None
    if used is None or not used.proof:
        help_ = "write `by NAME`, or `by NAME(x, y)` with a value for each variable of that claim"
        place.error(
            Code.BAD_PROOF, "`by` takes an earlier `eventually` with a proof", step.span, help_
        )
        return
    parameters = tuple((binding.name, binding.type) for binding in _variables(used.body))
    numbers = []
    values = place.arguments(used.name, parameters, arguments, step.span, used.span)
    for value, (_, type_) in zip(values, parameters, strict=True):
        if isinstance(value, checked.Local) and value.binding.type == type_:
            numbers.append(value.binding.number)
        elif not broken(value.type):
            message = "an argument of `by` must be a variable of the claim, or a chosen one"
            place.error(Code.BAD_PROOF, message, value.span, "name the value with `choose`")
    yield checked.ProofStep(
        "by", (), checked.BoolValue(True, step.span), step.span, used.name, tuple(numbers)
    )
