"""The steps of a proof that nobody wrote, as the JSON of a cache or a certificate.

The rule is sound for any steps that the type checker would accept. Reading makes sure of the same:
each formula is well formed, it has no stray variable, and no two variables have one name.
"""

from collections.abc import Collection, Iterator, Sequence
from typing import Any

from msgspec.structs import replace

from accordant.model.added_steps import FoundStep
from accordant.model.claims import assertions_of_code
from accordant.model.formulas.forms import numbered, rename
from accordant.model.system import Eventuality, Model, ProofStep
from accordant.model.term import Quantified, Sort, Term, Var
from accordant.model.term_json import FormulaReader


def reader_with_timers(model: Model) -> FormulaReader:
    """Return a reader of formulas that may also speak of armed timers."""
    armed = (timer.armed for timer in model.timers)
    return FormulaReader(replace(model, symbols=(*model.symbols, *armed)))


def with_found_steps(model: Model, claim: Eventuality, steps: Sequence[FoundStep]) -> Eventuality:
    """Return a claim with some steps as its proof. Raises `ValueError` if one is malformed."""
    return replace(claim, proof=tuple(_read(model, claim, steps)))


def _read(model: Model, claim: Eventuality, steps: Sequence[FoundStep]) -> Iterator[ProofStep]:
    assert claim.span is not None
    reader = reader_with_timers(model)
    new = numbered("found ", [variable.name for variable in claim.variables])
    scope: dict[Var, Term] = {variable: variable for variable in claim.variables}
    for step in steps:
        own = [Var(name, Sort(sort)) for name, sort in step.variables]
        if own and step.kind not in ("choose", "shrinks", "every"):
            raise ValueError(f"`{step.kind}` has no variables")
        renamed = tuple(map(new, own))
        inner = scope | dict(zip(own, renamed, strict=True))
        if len({*own}) < len(own):
            raise ValueError("a step has a variable twice")
        formula = rename(_formula(reader, step.formula, inner), new, inner)
        names = tuple((variable.name, 1) for variable in renamed)
        yield ProofStep(step.kind, renamed, formula, claim.span, step.name, names)
        if step.kind == "choose":
            scope = inner


def _formula(reader: FormulaReader, data: Any, variables: Collection[Var]) -> Term:
    """Return a formula that has no free variables but some given ones."""
    if not variables:
        return reader.formula(data)
    closed = reader.formula(["forall", [[one.name, one.sort.name] for one in variables], data])
    assert isinstance(closed, Quantified)
    return closed.body


def without_outlines(model: Model, names: Collection[str]) -> Model:
    """Return the model for a proof that may not assume some outlines.

    All other assertions stay, and must be proved. The rule takes it that no step raises, and a
    call whose operation always raises is never answered.
    """
    dropped = {*names} - assertions_of_code(model)
    actions = tuple(
        replace(action, assertions=tuple(a for a in action.assertions if a.name not in dropped))
        for action in model.actions
    )
    return replace(model, actions=actions)
