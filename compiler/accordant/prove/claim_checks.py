"""Checks of a proved claim itself: whether it could have failed, and whether its premises hold.

Both report only what the solver has proved, so a check that is too hard goes unmentioned.
"""

import re
from collections.abc import Iterator, Sequence, Set
from dataclasses import replace
from functools import cached_property
from itertools import islice
from typing import Final, NamedTuple, NoReturn

from msgspec import Struct, structs

from accordant.cache import Cache, key_of
from accordant.deadline import GRACE, Deadline, allowance, time_left
from accordant.model.history import invariant_name
from accordant.model.system import Action, Property, Update
from accordant.model.term import (
    And,
    Implies,
    Not,
    Or,
    Quantified,
    Term,
    Var,
    conjunction,
    conjuncts,
    forall,
    free_among,
    negation,
    symbols_of,
)
from accordant.prove.goals import Goal, Question
from accordant.prove.light import Light
from accordant.prove.obligations import Obligations, Stopping, Strategy, consequence
from accordant.prove.solving import solve
from accordant.verdict import Obligation, Proved
lazy from accordant.prove.obligations import Context, CounterexampleFinder

_TAUTOLOGY_WORK: Final = 0.3
"""The work after which no further attempt begins to prove a claim without any invariant."""

_PREMISE_WORK: Final = 0.5
"""The work for all premises of one claim."""

_FIELDS: Final = re.compile(r"\[[^]]*\]")
"""The types of an event's fields, in the name of the relation for `before` or `repeated`."""

_MOST_CLAUSES: Final = 32
"""Of a claim with more implications, only the first ones are looked at."""


class Checked(Struct, frozen=True):
    """Whether a claim `is_tautology`, and what each premise that is `unmet` reads, in words."""

    is_tautology: bool
    unmet: tuple[str, ...] = ()


class ClaimChecks:
    """The checks for the claims of one model, of which the `proved` properties may be used."""

    def __init__(self, work: Obligations, proved: Set[str], cache: Cache | None) -> None:
        self._work = work
        self._proved = proved
        self._cache = cache

    @cached_property
    def _light(self) -> Light:
        """Most attempts here fail. With a solver of their own, they cost no other one its turn."""
        source = self._work.source
        return Light(source.model, self._work.axioms, source.properties)

    def of(self, claim: Property) -> Checked:
        """Return the result of both checks. It is cached, so that a cached proof loads no Z3."""
        if self._cache is None:
            return self._checked(claim)
        key = key_of(self._key, claim.name)
        if (found := self._cache.get(key, Checked)) is None:
            found = self._checked(claim)
            if time_left() > 0:
                self._cache.put(key, found)
        return found

    @cached_property
    def _key(self) -> str:
        model = self._work.source.model.without_instances
        proved = [one.name in self._proved for one in model.properties]
        return key_of("checks of claims", model, self._work.axioms, proved)

    def _checked(self, claim: Property) -> Checked:
        if self._is_tautology(claim):
            return Checked(is_tautology=True)
        return Checked(False, tuple(dict.fromkeys(map(_subject, self._unmet_premises(claim)))))

    def _is_tautology(self, claim: Property) -> bool:
        """Whether a claim is true in every state, reachable or not, and so of any code."""
        if claim.of_steps is not None:
            goal = _goal(None, (), claim.of_steps, ())
            return self._light.attempt(goal, set(), Deadline(None)) is not None
        model = self._work.source.model
        # What the compiler adds holds of any code: that an option has one value, or that a history
        # includes the present.
        added = {invariant_name(symbol.name) for symbol in model.symbols}
        written = {one.name for one in model.properties} - added
        helpers = self._work.names.difference(written)
        alone = replace(consequence(self._work, claim.name).assuming(helpers), light=self._light)
        finder = CounterexampleFinder(Context(structs.replace(model, properties=(claim,)), ()))
        (answer,) = solve(
            alone,
            strategy=Strategy(
                effort="low",
                failing=lambda some: (
                    o for o in some if finder.independent([claim.name], _TAUTOLOGY_WORK)
                ),
            ),
            stopping=Stopping(timeout=max(time_left(), GRACE), most=_TAUTOLOGY_WORK),
        )
        return isinstance(answer.outcome, Proved)

    def _unmet_premises(self, claim: Property) -> Iterator[Term]:
        """Yield the premises of a claim, or parts of them, that hold in no reachable state."""
        deadline = allowance(_PREMISE_WORK)
        tried: set[Term] = set()
        for clause in islice(_clauses(claim.formula, _Clause((), ())), _MOST_CLAUSES):
            for premise in clause.candidates():
                denial = forall(_used(clause.variables, premise), negation(premise))
                if denial not in tried:
                    tried.add(denial)
                    if self._is_invariant(denial, deadline):
                        yield premise
                        break

    def _is_invariant(self, formula: Term, deadline: Deadline) -> bool:
        """Whether a formula holds at the start, and each step keeps it if the others hold too."""
        model = self._work.source.model
        read = symbols_of(formula)
        if not any(symbol.mutable for symbol in read):
            return False
        goals = [_goal(None, model.initial, formula, ())]
        touching = (action for action in model.actions if not action.changed.isdisjoint(read))
        goals += (_goal(action, action.updates, formula, (formula,)) for action in touching)
        light = self._light
        return all(
            light.attempt(goal, light.relevant(goal, self._proved), deadline) is not None
            for goal in goals
        )


def _goal(
    action: Action | None, updates: tuple[Update, ...], formula: Term, assumed: tuple[Term, ...]
) -> Goal:
    def encode() -> NoReturn:
        raise AssertionError("this goal is only for the light encoding")

    obligation = Obligation("assertion", "a check of a claim", action)
    return Goal(obligation, Question(action, updates, formula, assumed), bool(action), (), encode)


def _subject(premise: Term) -> str:
    """Return the variables and events that a premise reads."""
    names = {
        one.declared or _FIELDS.sub("", one.name) for one in symbols_of(premise) if one.mutable
    }
    return ", ".join(f"`{name}`" for name in sorted(names))


def _used(variables: Sequence[Var], term: Term) -> list[Var]:
    used = free_among(variables, term)
    return [variable for variable in dict.fromkeys(variables) if variable in used]


class _Clause(NamedTuple):
    """For all `variables`, the `premises` imply some conclusion."""

    variables: tuple[Var, ...]
    premises: tuple[Term, ...]

    def candidates(self) -> Iterator[Term]:
        """Yield what should hold at times: each premise, and all of them together."""
        if len(self.premises) > 1:
            yield from self.premises
        if self.premises:
            yield conjunction(self.premises)


def _clauses(formula: Term, around: _Clause) -> Iterator[_Clause]:
    """Yield the implications in a formula, however they are spelled."""
    match formula:
        case Quantified(kind="forall"):
            variables = (*around.variables, *formula.variables)
            yield from _clauses(formula.body, around._replace(variables=variables))
        case And():
            for operand in formula.operands:
                yield from _clauses(operand, around)
        case Implies():
            yield from _clauses(formula.right, _given(around, formula.left))
        case Or():
            others = [operand for operand in formula.operands if not isinstance(operand, Not)]
            # A mere denial has no premise: that its parts never hold is what it claims.
            for operand in formula.operands if others else ():
                if isinstance(operand, Not):
                    around = _given(around, operand.operand)
            if len(others) == 1:
                yield from _clauses(others[0], around)
            else:
                yield around
        case Not(operand=And(operands=operands)):
            yield from _clauses(Or(tuple(map(negation, operands))), around)
        case Not(operand=Quantified(kind="exists", variables=variables, body=body)):
            yield from _clauses(forall(variables, negation(body)), around)
        case _:
            yield around


def _given(clause: _Clause, premise: Term) -> _Clause:
    return clause._replace(premises=(*clause.premises, *conjuncts(premise)))
