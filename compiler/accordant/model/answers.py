"""The application's answers in a step: which of them decide a guard, and which are the same."""

from collections.abc import Iterable

from msgspec.structs import replace

from accordant.model.formulas.tags import padded
from accordant.model.system import Action, Choice
from accordant.model.term import Term, Var, conjunction, conjuncts, free_variables


def well_typed(choices: Iterable[Choice]) -> Term:
    """Return that the variables of answers are values of their types, which every answer is."""
    return conjunction(padded(c.shape, c.variables) for c in choices if c.shape is not None)


def answers_in(action: Action, formula: Term) -> set[str]:
    """Return the questions on whose answers a part of an action's guard depends."""
    typed = conjuncts(well_typed(action.choices))
    read = set[Var]().union(*(free_variables(p) for p in conjuncts(formula) if p not in typed))
    for content in reversed(action.contents):
        if not read.isdisjoint(content.variables):
            read |= free_variables(content.formula)
    return {c.name for c in action.choices if c.kind == "ask" and not read.isdisjoint(c.variables)}


def may_decline(action: Action) -> bool:
    """Whether an answer can decide if generated code accepts the event of a handler."""
    return any(answers_in(taker, taker.guard) for taker in action.takers)


def new_answers(handler: Action, renamed: dict[Var, Var], asked: dict[str, Choice]) -> list[Choice]:
    """Return the answers that a handler needs beyond those `asked` by others in the same step.

    `renamed` maps the handler's parameters to the step's. It is changed so that answers with the
    same key have the same variables, since generated code reads one answer for each key.
    """
    found = []
    for choice in (choice for choice in handler.choices if choice.kind == "ask"):
        own = replace(choice, variables=tuple(renamed[v] for v in choice.variables))
        first = asked.setdefault(choice.key, own)
        renamed.update(zip(choice.variables, first.variables, strict=True))
        found += [own] * (first is own)
    return found
