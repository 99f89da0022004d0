"""Proves that parts of the code never run, for any number of nodes.

Each part has actions that are enabled wherever it would run, and that assert false under its name.
Its own steps may be missing from the model: before its first step, the model has every execution.
Further candidate lemmas say that such a guard or one of its conjuncts never holds, as for a message
that only those parts send. All of this is proved by one induction, from which whatever fails is
dropped.
"""

from collections.abc import Callable, Collection, Iterator, Sequence, Set

from msgspec.structs import replace

from accordant.cache import Cache
from accordant.deadline import allowance
from accordant.model.system import Action, Axiom, Model, Property
from accordant.model.term import (
    Term,
    conjunction,
    conjuncts,
    equal,
    forall,
    free_variables,
    negation,
    symbols_of,
)
from accordant.prove.hypotheses import work_of
from accordant.prove.obligations import Context, CounterexampleFinder, Resources, Stopping, Strategy
from accordant.prove.solving import NOT_ASKED, solve
from accordant.verdict import Proved


def unreachable(
    without: Callable[[Set[str]], Model],
    names: Collection[str],
    candidates: Sequence[Term],
    facts: Sequence[Axiom],
    cache: Cache | None,
    work: float,
) -> set[str]:
    """Return the `names` of those parts that are proved never to run, with so much `work`.

    `without` gives the model for some of them. Its properties have been proved, unlike the
    `candidates`.
    """
    deadline = allowance(work)
    left = set(names)
    guesses = dict.fromkeys((*candidates, *denials(without(left).actions)))
    lemmas = {n: Property("invariant", f"never {n}", one) for n, one in enumerate(guesses)}
    while left and deadline.remaining > 0:
        model = without(left)
        claimed = {one.name: one for one in lemmas.values()}
        model = replace(model, properties=(*model.properties, *claimed.values()))
        finder = CounterexampleFinder(Context(model, model.properties, tuple(facts)))
        answers = solve(
            work_of(model, facts, lemmas=False, only=claimed),
            resources=Resources(cache=cache),
            strategy=Strategy(effort="low", failing=finder.failing),
            stopping=Stopping(
                timeout=deadline.seconds_left, most=deadline.work_left, fails_once=True
            ),
        )
        unproved = [one for one in answers if not isinstance(one.outcome, Proved)]
        if not unproved:
            return left
        failed = {one.obligation.name for one in unproved if one.outcome != NOT_ASKED}
        if not failed:
            break
        left -= failed
        lemmas = {n: one for n, one in lemmas.items() if one.name not in failed}
    return set()


def denials(actions: Sequence[Action]) -> Iterator[Term]:
    """Yield that an asserting guard never holds, and the same of each of its tests of the state."""
    for action in (action for action in actions if action.assertions):
        parts = conjuncts(action.guard)
        rigid = [part for part in parts if not any(s.mutable for s in symbols_of(part))]
        cases = [_with_premises(part, rigid) for part in parts if part not in rigid]
        for own in (*cases, action.guard):
            named = (equal(*one) for one in action.definitions_in(own).items())
            case = conjunction((own, *named))
            variables = [one for one in action.parameters if one in free_variables(case)]
            yield forall(variables, negation(case))


def _with_premises(part: Term, rigid: Sequence[Term]) -> Term:
    """Return a conjunct with those that say what its variables are, such as a counter's literal."""
    known = [part]
    for term in known:
        shared = (one for one in rigid if not free_variables(one).isdisjoint(free_variables(term)))
        known += [one for one in shared if one not in known]
    return conjunction(known)
