"""The form of the next line to write for an open obligation, in the spec's own names.

The form comes from the step: what holds when it runs is the premise of the missing invariant. The
author supplies the conclusion, which is written as `…`. No verdict depends on any of this.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from accordant.describe.counterexamples.calls import title
from accordant.finite.evaluate import evaluate
from accordant.model.formulas.forms import instantiate
from accordant.model.system import Action, Assertion, Branch, Model, Property
from accordant.model.term import (
    Apply,
    Implies,
    Quantified,
    Symbol,
    Term,
    Var,
    conjunction,
    conjuncts,
    free_variables,
    symbols_of,
)
from accordant.report.text.instances import a_few
from accordant.verdict import Counterexample, Obligation, OpenPart

if TYPE_CHECKING:
    from accordant.inference.printing.formulas import FormulaPrinter

_LONGEST: Final = 200
"""The most characters in the premises of a form."""


def step_name(model: Model, action: Action | None) -> str:
    """Return what to call a step, with its line."""
    if action is None:
        return "the initial state"
    place = "" if action.span is None else f" (line {action.span.line})"
    return title(model, action) or f"{action.name}{place}"


def invariant_to_write(model: Model, obligation: Obligation, found: Counterexample | None) -> str:
    """Return a sentence with the form of a named invariant for a step, which may have failed."""
    action = obligation.action
    assert action is not None
    if title(model, action) is not None:
        return named_for_task(model, obligation)
    always = (*conjuncts(action.above), *conjuncts(action.sets))  # there always are such values
    known = [one for one in conjuncts(action.guard) if one not in always]
    known += () if found is None else _taken(action, found)
    return f"At the end of the spec, write {_form(model, obligation, known)}."


def named_for_task(model: Model, obligation: Obligation) -> str:
    """Return that sentence for a step of a task, whose guard users do not write."""
    return f"At the end of the spec, you can write {_form(model, obligation, ())}."


def _form(model: Model, obligation: Obligation, known: Sequence[Term]) -> str:
    """Return an invariant that assumes `known`, and the claim's premises that the step keeps."""
    assert obligation.action is not None
    claim, changed = _claim(model, obligation), obligation.action.changed
    _, body = _opened(claim)
    premises = conjuncts(body.left) if isinstance(body, Implies) else ()
    kept = conjunction(one for one in premises if changed.isdisjoint(symbols_of(one)))
    given = (one for one in (*known, *conjuncts(kept)) if any(s.mutable for s in symbols_of(one)))
    return (
        f"`invariant NAME: {_premises(model, given)}…`, with what must hold"
        f"{_of(symbols_of(claim) - symbols_of(kept))} before this step "
        "(`accordant try-lemmas` tests candidates)"
    )


def assert_to_write(model: Model, obligation: Obligation, part: OpenPart) -> str:
    """Return sentences that name the part on which the solver gives up, and the line to add."""
    action = obligation.action
    assert action is not None
    piece = _claim(model, obligation) if part.conjunct is None else part.conjunct
    premises, implies, conclusion = _closed(model, piece).rpartition(" implies ")
    limits = [f"where {' and '.join(map(_condition, part.branches))}"] if part.branches else []
    if part.conjunct is not None:
        limits.insert(0, f"on the conjunct `{conclusion}`" if conclusion else "on one conjunct")
    changed = symbols_of(piece) & action.changed
    return (
        f"The solver gives up {', '.join(limits)}. {_place(action, part.branches)}, write "
        f"`assert {premises}{implies}…`, with the reason why the change{_of(changed)} is harmless. "
        "Each `assert` is proved and then assumed, so take small steps."
    )


def early_note(model: Model, obligation: Obligation, part: OpenPart) -> str:
    """Return the message about an open part, while the solver makes its longest attempts."""
    return (
        f"note: `{obligation.name}` is still open in {step_name(model, obligation.action)}, and "
        f"the next attempts can take minutes. {assert_to_write(model, obligation, part)}"
    )


def _condition(branch: Branch) -> str:
    return f"`{branch.span.text}` (line {branch.span.line}) is {str(branch.outcome).lower()}"


def _place(action: Action, branches: Sequence[Branch]) -> str:
    """Name the innermost block that the steps run; without one, the handler's own."""
    if taken := [branch for branch in branches if branch.outcome]:
        return f"At the start of the branch of line {taken[-1].span.line}"
    if branches:
        return f"In the `else` of line {branches[-1].span.line}"
    if action.span is None:
        return "As a named invariant, since the step has no code"
    return f"At the start of the handler in line {action.span.line}"


def _taken(action: Action, found: Counterexample) -> Iterator[Term]:
    """Yield the conditions of the branches that a failing step takes."""
    arguments = {} if found.step is None else found.step.arguments
    known = {*found.before.relations, *found.before.functions}
    for branch in action.branches:
        condition = branch.condition
        is_known = free_variables(condition) <= {*arguments} and symbols_of(condition) <= known
        if is_known and evaluate(condition, found.before, arguments):
            yield from conjuncts(condition)


def _premises(model: Model, formulas: Iterable[Term]) -> str:
    """Return the start of a formula, with those premises that can be written in a few words."""
    from accordant.inference.printing.values import Inexpressible

    printer = _printer(model)
    kept: list[Term] = []
    text = ""
    for formula in dict.fromkeys(formulas):
        only = (v for v in free_variables(formula) if v.sort in model.singles)
        premise = instantiate(formula, {v: Apply(model.singles[v.sort], ()) for v in only})
        with suppress(Inexpressible):
            if len(longer := _implying(printer, [*kept, premise])) <= _LONGEST:
                kept.append(premise)
                text = longer
    return text


def _implying(printer: FormulaPrinter, premises: Sequence[Term]) -> str:
    from accordant.inference.atoms.atom import occurrences
    from accordant.inference.printing.formulas import AND

    free = [v for one in premises for v in occurrences(one) if v in free_variables(one)]
    start, names = _quantifier(printer, [*dict.fromkeys(free)])
    return f"{start}{' and '.join(printer.render(one, names, AND) for one in premises)} implies "


def _closed(model: Model, formula: Term) -> str:
    """Return a formula as text; nothing if the language cannot state it."""
    from accordant.inference.printing.values import Inexpressible

    variables, formula = _opened(formula)
    printer = _printer(model)
    with suppress(Inexpressible):
        start, names = _quantifier(printer, variables)
        return start + printer.render(formula, names)
    return ""


def _quantifier(printer: FormulaPrinter, variables: Sequence[Var]) -> tuple[str, dict[Var, str]]:
    """Return `forall` with some variables, and their names: the spec's own, where it has them."""
    from accordant.inference.printing.variables import name_variables

    taken = {*printer.reserved, "self"}
    names: dict[Var, str] = {}
    for variable in variables:
        if variable.name.isalpha() and variable.name not in taken:
            names[variable] = variable.name
            taken.add(variable.name)
    names |= name_variables([v for v in variables if v not in names], taken)
    return f"forall {printer.declared(variables, names)}: " if variables else "", names


def _printer(model: Model) -> FormulaPrinter:
    from accordant.inference.printing.formulas import FormulaPrinter

    return FormulaPrinter(model)


def _claim(model: Model, obligation: Obligation) -> Term:
    assertions = () if obligation.action is None else obligation.action.assertions
    claims: tuple[Assertion | Property, ...] = (*assertions, *model.with_marks.properties)
    return conjunction(one.formula for one in claims if one.name == obligation.name)


def _opened(formula: Term) -> tuple[list[Var], Term]:
    """Return the variables and the body of a formula that may begin with `forall`."""
    variables: list[Var] = []
    while isinstance(formula, Quantified) and formula.kind == "forall":
        variables += formula.variables
        formula = formula.body
    return variables, formula


def _of(symbols: Iterable[Symbol]) -> str:
    """Return ` of` and the spec's variables and events among some symbols, if there are any."""
    names = {s.declared for s in symbols if s.mutable and (s.kind == "variable" or s.is_history)}
    written = sorted(f"`{name}`" for name in names if name.isidentifier())
    return f" of {a_few(written)}" if written else ""
