"""An obligation in parts: one for each way through the handler and each conjunct of the claim.

The parts together imply the obligation, for two reasons.

- The cases begin as one without any condition. A case is only ever replaced by two, which add a
  formula and its negation. So every step of the action is in some case, whatever these formulas
  are: the handler's branches only suggest them. Within a case, a formula that it assumes is
  replaced by its value, which changes no update there.
- `forall x: A implies (B and C)` is `forall x: A implies B` together with `forall x: A implies C`.

A part has the hypotheses of the whole, and never assumes another part. It is an ordinary goal, so
the cache files its proof under its own formulas. The proof of the whole uses the union of the
cores. A certificate has only that union, and its checker proves the whole obligation from it.

Needed by tests/prove/test_splitting.py.
"""

from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence, Set
from dataclasses import replace
from functools import partial
from itertools import product
from typing import Final, NamedTuple

from msgspec import structs

from accordant.cache.hints import NO_HINTS, Hints
from accordant.model.formulas import forms
from accordant.model.system import Action, Axiom, Branch, Model, Property
from accordant.model.term import (
    FALSE,
    TRUE,
    And,
    Implies,
    Not,
    Quantified,
    Term,
    conjunction,
    conjuncts,
    forall,
    free_variables,
    implication,
    negation,
    symbols_of,
)
from accordant.prove.hypotheses import work_of
from accordant.prove.obligations import Obligations
from accordant.prove.solving import IN_PARTS, Answer, Failed, Hint, key_for
from accordant.verdict import Cause, Key, Obligation, OpenPart, Proved, has_cause

_MOST_CASES: Final = 12
"""Conditions in a row multiply the cases, so the later ones are not split."""


class Case(NamedTuple):
    """The steps of an action in which some formulas hold. `branches` are for reports."""

    assumed: tuple[Term, ...] = ()
    branches: tuple[Branch, ...] = ()

    def simplified(self, term: Term) -> Term:
        """Return a term that has the same value in these steps."""
        known: dict[Term, Term] = {}
        for formula in self.assumed:
            known |= {formula.operand: FALSE} if isinstance(formula, Not) else {formula: TRUE}
        return forms.replace(term, known)

    def excludes(self, condition: Term) -> bool:
        """Whether a conjunction has all conjuncts of one that is false here."""
        denied = (one.operand for one in self.assumed if isinstance(one, Not))
        return any({*conjuncts(one)} <= {*conjuncts(condition)} for one in denied)


def cases_of(model: Model, action: Action) -> list[Case]:
    """Return cases that cover all steps of an action, in the order of its code."""
    cases = [Case()]
    for branch in action.branches:
        is_of_step = free_variables(branch.condition) <= {*action.parameters}
        is_known = symbols_of(branch.condition) <= {*model.symbols}
        if branch.outcome and not branch.rounds and is_of_step and is_known:
            finer = [part for case in cases for part in _halves(case, branch)]
            cases = finer if len(finer) <= _MOST_CASES else cases
    return cases


def _halves(case: Case, branch: Branch) -> tuple[Case, ...]:
    condition = case.simplified(branch.condition)
    if condition in (TRUE, FALSE) or case.excludes(branch.condition):
        return (case,)
    other = structs.replace(branch, outcome=False)
    taken = Case((*case.assumed, *conjuncts(condition)), (*case.branches, branch))
    not_taken = Case((*case.assumed, negation(condition)), (*case.branches, other))
    return taken, not_taken


def conjuncts_of(formula: Term) -> Iterator[Term]:
    """Yield formulas whose conjunction is equivalent to one."""
    match formula:
        case And(operands=operands):
            yield from (part for operand in operands for part in conjuncts_of(operand))
        case Quantified(kind="forall", variables=variables, body=body):
            yield from (forall(variables, part) for part in conjuncts_of(body))
        case Implies(left=premise, right=conclusion):
            yield from (implication(premise, part) for part in conjuncts_of(conclusion))
        case _:
            yield formula


def _restricted(action: Action, case: Case, name: str) -> Action:
    updates = (structs.replace(one, value=case.simplified(one.value)) for one in action.updates)
    guard = conjunction((action.guard, *case.assumed))
    return structs.replace(action, name=name, guard=guard, updates=tuple(updates))


class Splitter:
    """Proves goals of the `work` on a model in parts; `solve` answers the goals of the parts."""

    def __init__(
        self,
        model: Model,
        facts: Sequence[Axiom],
        work: Obligations,
        solve: Callable[[Obligations], list[Answer]],
        hints: Hints = NO_HINTS,
    ) -> None:
        self._hints = hints
        self._model = model
        self._facts = facts
        self._work = work
        self._solve = solve

    def __call__(self, whole: Answer) -> Answer | OpenPart | None:
        """Return a proof, or a part that stays open. None: there is nothing to split."""
        obligation = whole.obligation
        action, model = obligation.action, self._model
        claims = [one.formula for one in model.properties if one.name == obligation.name]
        if action is None or action.is_probe or obligation.kind != "preserved" or not claims:
            return None
        cases = dict(_numbered(f"{action.name}, case", cases_of(model, action)))
        pieces = dict(_numbered(f"{obligation.name}, conjunct", conjuncts_of(conjunction(claims))))
        if len(cases) == len(pieces) == 1:
            return None
        # The action itself stays, so that the encoding and its hypotheses are those of the whole.
        actions = (_restricted(action, case, name) for name, case in cases.items())
        properties = (Property("invariant", name, piece) for name, piece in pieces.items())
        model = structs.replace(
            model, actions=(*model.actions, *actions), properties=(*model.properties, *properties)
        )
        has_lemmas = bool(whole.goal.given)
        work = work_of(model, self._facts, lemmas=has_lemmas, counted=True, only=pieces)
        goals = {goal.obligation.key: goal for goal in work.goals}
        untouched = {one.key for one in work.untouched}
        asked: list[Key] = [("preserved", piece, case) for piece, case in product(pieces, cases)]
        keys = [key for key in asked if key not in untouched]
        parts = replace(work.assuming(self._work.names), goals=tuple(goals[key] for key in keys))
        answers = self._solve(parts)
        if all(isinstance(one.outcome, Proved) for one in answers):
            core = tuple(sorted({name for one in answers for name in one.core}))
            seconds = whole.seconds + sum(one.seconds for one in answers)
            self._hints.defer(obligation.key, partial(self._record, obligation, keys))
            return replace(whole, outcome=Proved("solver"), core=core, seconds=seconds)
        for (_, piece, case), one in zip(keys, answers, strict=True):
            if is_given_up(one) or isinstance(one.outcome, Failed):
                return OpenPart(
                    cases[str(case)].branches, pieces[piece] if len(pieces) > 1 else None
                )
        return None

    def _record(
        self, whole: Obligation, parts: Sequence[Hashable], without: Set[str]
    ) -> frozenset[str] | None:
        self._hints.put(key_for(self._work, whole), Hint(IN_PARTS))
        cores = [self._hints.record(part, without) for part in parts]
        return None if None in cores else frozenset[str]().union(*filter(None, cores))


def is_given_up(answer: Answer) -> bool:
    """Whether the solver has had its attempts, and has found neither a proof nor a state."""
    return has_cause(answer.outcome, Cause.SOLVER_GAVE_UP, Cause.INCOMPLETE_THEORY)


def _numbered[T](prefix: str, things: Iterable[T]) -> Iterator[tuple[str, T]]:
    return ((f"{prefix} {number}", thing) for number, thing in enumerate(things, 1))
