"""Where the next line for an open obligation goes, in the spec's own names.

No verdict depends on any of this.
"""

import re
from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import Final

from accordant.describe.counterexamples.calls import title
from accordant.finite.reference import TooManyIntegers, evaluate
from accordant.heuristics import optional
from accordant.model.bookkeeping import is_bookkeeping
from accordant.model.system import Action, Assertion, Branch, Model, Property
from accordant.model.term import (
    Implies,
    Quantified,
    Symbol,
    Term,
    Var,
    conjunction,
    free_variables,
    symbols_of,
)
from accordant.prove import conjuncts_of
from accordant.report.text.instances import a_few
from accordant.verdict import Obligation, ObligationResult, OpenPart, Refuted
lazy from accordant.inference.language import Inexpressible
lazy from accordant.inference.printing import FormulaPrinter, name_variables

_OWN_WORDS: Final = re.compile(r"\b(?:[a-z]|iff)\b")
"""The words that the printer uses for columns without a name."""


def step_name(model: Model, action: Action | None) -> str:
    """Return what to call a step, with its line."""
    if action is None:
        return "the initial state"
    place = "" if action.span is None else f" (line {action.span.line})"
    return title(model, action) or f"{action.name}{place}"


def failing_conjunct(model: Model, result: ObligationResult, text: str) -> str:
    """Return words that name the conjunct which a failing step breaks, if `text` has several."""
    piece = _false_part(model, result)
    conclusion = "" if piece == _claim(model, result.obligation) else _conclusion(model, piece)
    # An equation of records is a conjunction too, but of columns that the author has not named.
    is_written = {*_OWN_WORDS.findall(conclusion)} <= {*_OWN_WORDS.findall(text)}
    is_readable = conclusion and is_written and not is_bookkeeping(model, conclusion)
    return f", on the conjunct `{conclusion}`" if is_readable else ""


def _false_part(model: Model, result: ObligationResult) -> Term:
    """Return the first conjunct of a claim that its counterexample violates, or else the claim."""
    claim = _claim(model, result.obligation)
    pieces = [*conjuncts_of(claim)]
    if not isinstance(result.verdict, Refuted) or len(pieces) == 1:
        return claim
    found = result.verdict.counterexample
    arguments = found.step.arguments if found.step is not None and found.after is None else {}
    with suppress(TooManyIntegers):
        state = found.after or found.before
        return next((one for one in pieces if not evaluate(one, state, arguments)), claim)
    return claim


def invariant_to_write(model: Model, result: ObligationResult) -> str:
    """Return a sentence on what a named invariant for a step has to be about."""
    return (
        f"At the end of the spec, write an `invariant` with what must hold"
        f"{_of(symbols_of(_false_part(model, result)))} before this step "
        "(`accordant try-lemmas` tests candidates)."
    )


def assert_to_write(model: Model, obligation: Obligation, part: OpenPart) -> str:
    """Return sentences that name the part on which the solver gives up, and the line to add."""
    action = obligation.action
    assert action is not None
    piece = _claim(model, obligation) if part.conjunct is None else part.conjunct
    conclusion = _conclusion(model, piece)
    limits = [f"where {' and '.join(map(_condition, part.branches))}"] if part.branches else []
    if part.conjunct is not None:
        limits.insert(0, f"on the conjunct `{conclusion}`" if conclusion else "on one conjunct")
    changed = symbols_of(piece) & action.changed
    return (
        f"The solver gives up {', '.join(limits)}. {_place(action, part.branches)}, write "
        f"an `assert` with the reason why the change{_of(changed)} is harmless. "
        "Each `assert` is proved and then assumed, so take small steps."
    )


@optional("the advice", "")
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


def _conclusion(model: Model, formula: Term) -> str:
    """Return what a formula concludes, with the spec's names; empty if it cannot be stated."""
    variables, formula = _opened(formula)
    # An assertion also mentions the node and the parameters of its step.
    variables += sorted(free_variables(formula).difference(variables), key=lambda v: v.name)
    printer = FormulaPrinter(model)
    taken = {*printer.reserved, "self"}
    names = {variable: "self" for variable in variables if variable.name == "self"}
    for variable in variables:
        if variable.name.isalpha() and variable.name not in taken:
            names[variable] = variable.name
            taken.add(variable.name)
    names |= name_variables([v for v in variables if v not in names], taken)
    while True:
        with suppress(Inexpressible):
            return printer.render(formula, names).rpartition(" implies ")[2]
        if not isinstance(formula, Implies):
            return ""
        formula = formula.right  # it may be only the premise that has no text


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
