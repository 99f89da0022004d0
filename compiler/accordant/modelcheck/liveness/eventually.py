"""`eventually`: whether what is due comes about in every fair execution, in small instances.

`before leads to after` fails if an execution comes to a state with `before`, and from there on
never to one with `after`, though it goes on for ever and is fair. In a finite instance it then
comes to a loop (`fair_cycles`) in which nothing that it has to be fair to (see `fairness`) is left
out. So all reachable states are visited, with the steps between them; those are taken that can be
reached from where something is due, through states where it has not come about; and a fair loop is
looked for among them. Crashes may lead there, but end: no loop has one.

States are not joined that differ in names: a loop of such states need be none of the execution's.
Only of the values of the property's variables those are left out that are others but for names.

**What is guaranteed.** A loop that is shown was taken again by the evaluator, which also finds it
fair. "Holds" is said of instances whose states were all visited, and of nothing else. An execution
may come to where something could happen, had the instance a further value of an ordered type or a
further set. It is a counterexample if it repeats with ever greater values (see `livelock`).
Otherwise it stays open, and the verdict names these types. For each number of nodes at which the
goal is ever pending, some instance must have enough values to decide the property (see `bounds`).
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import islice, starmap

from msgspec import structs

from accordant.cache import Cache
from accordant.deadline import Deadline
from accordant.finite.links import compacted
from accordant.finite.structure import Row
from accordant.finite.timed import timed_symbols
from accordant.model.substitute import bound_variables
from accordant.model.system import Eventuality, Model
from accordant.model.term import BOOL, TRUE, Sort, Term, conjunction, implication, symbols_of
from accordant.modelcheck import LIVENESS_STATES
from accordant.modelcheck.initial_states import starts
from accordant.modelcheck.liveness.bounds import is_cut_short
from accordant.modelcheck.liveness.draws import with_draws
from accordant.modelcheck.liveness.expiry import Expiries, is_mail
from accordant.modelcheck.liveness.fair_cycles import Step, fair_part, loop
from accordant.modelcheck.liveness.fairness import FULL, REPEATED, labelled
from accordant.modelcheck.liveness.instances import TIMED, Survey, Verdict, with_sets, with_ticks
from accordant.modelcheck.liveness.labelled import STAGE, Instance
from accordant.modelcheck.liveness.lasso import refutation
from accordant.modelcheck.liveness.livelock import find_livelock, raised_sorts, shiftable
from accordant.modelcheck.liveness.stable.check import StableNetwork
from accordant.modelcheck.liveness.stable.phases import Resolves
from accordant.modelcheck.liveness.timing import TURNS, with_times
from accordant.modelcheck.replay import ReplayError
from accordant.modelcheck.scope import Scope, size_option
from accordant.modelcheck.untimed import retimed, untimed
from accordant.native.build import TooLarge
from accordant.verdict import (
    Endless,
    EventualityResult,
    Explored,
    Possible,
    Reachable,
    Skipped,
    Unknown,
)

_ALL_RECOVER = Unknown(
    "it holds in instances if all nodes recover; `without recover` needs a proof"
)
_SPURIOUS = Unknown(
    "it fails if the amounts of time are ignored, but no times were found for that execution; "
    "if timing excludes it, state that as a `safety` property without clocks"
)

_LIVELOCKS = 4
"""How many instances are searched for a livelock again, with more ordered values."""

_FURTHER = (4, 7)
"""Ordered values above zero, for each owner, in further attempts at an instance that is open."""


def decide(
    model: Model,
    eventuality: Eventuality,
    seconds: float,
    cache: Cache | None = None,
    states: int = LIVENESS_STATES,
    sizes: Mapping[str, int] = {},
    *,
    safe: bool = False,
) -> EventualityResult:
    """Return the verdict on an `eventually`, within about `seconds` and `states` per instance.

    `safe`: whether the model's properties are proved. Raises `ReplayError` if the evaluator does
    not agree with what was found.
    """
    deadline = Deadline(seconds)

    def check(plain: Model, claim: Eventuality, resolves: Resolves, turns: int) -> Verdict:
        given = (with_draws(compacted(plain)), claim, deadline, states, sizes)
        survey = StableNetwork(*given, resolves) if claim.stable else _LeadsTo(*given)
        survey.turns = turns
        found = survey.cached(cache, claim, [[*own.items()] for own in resolves.values()])
        is_partial = model.lacks_recovery(claim) and isinstance(found, Possible)
        return _ALL_RECOVER if is_partial else found

    if (plain := untimed(model, (eventuality.before, eventuality.after), armed=False)) is not None:
        return EventualityResult(eventuality, with_ticks(model, check(plain, eventuality, {}, 1)))
    attempts = [(model, eventuality)]
    if safe and (known := _untimed_invariant(model)) != TRUE:
        # Real executions keep it, so the others may as well end there, with the goal.
        actions = (structs.replace(a, guard=conjunction((a.guard, known))) for a in model.actions)
        claim = structs.replace(eventuality, after=implication(known, eventuality.after))
        attempts.append((structs.replace(model, actions=tuple(actions)), claim))
    verdict: Verdict = TIMED
    for expiries in starmap(Expiries, attempts):
        if expiries.model is not None:
            verdict = check(expiries.model, expiries.claim, expiries.resolves, TURNS)
        if expiries.model is None or not isinstance(verdict, Reachable):
            break
        verdict = with_times(expiries, eventuality, retimed(expiries.model, verdict)) or _SPURIOUS
        if verdict is not _SPURIOUS:
            break
    return EventualityResult(eventuality, verdict)


def _untimed_invariant(model: Model) -> Term:
    """Return the properties that any instance can evaluate without clocks and messages."""
    timed, exact = timed_symbols(model), {BOOL, *model.enums, *(s for s, _ in model.role_sorts())}
    return conjunction(
        formula
        for formula in (one.formula for one in model.properties)
        if not any(symbol in timed or is_mail(symbol) for symbol in symbols_of(formula))
        if all(variable.sort in exact for variable in bound_variables(formula))
    )


class _LeadsTo(Survey):
    def __init__(
        self,
        model: Model,
        claim: Eventuality,
        deadline: Deadline,
        states: int,
        sizes: Mapping[str, int],
    ) -> None:
        super().__init__(model, labelled(model, claim), deadline, states, sizes, claim)
        self._claim = claim
        self._due, self._comes = set[Scope](), False

    def check(
        self, instance: Instance, scope: Scope, needed: bool
    ) -> Reachable | Unknown | set[str]:
        space, missing = instance.space, 0
        for row in instance.rows():
            self.deadline.check()
            found = space.search(instance.row_number(row))
            self._due |= {scope} if found.due else set()
            self._comes |= found.comes
            if found.fair:
                return self._lasso(instance, scope, row)
            small = len(space.marks) <= STAGE
            if small and found.missing and (refuted := self._livelock(instance, scope, row)):
                return refuted
            missing |= found.missing
        if scope not in self.tested:
            rows = sum(1 << instance.row_number(row) for row in instance.rows())
            if any(mark.before & ~mark.after & rows for mark in space.marks) or (
                self._claim.always
                and any(
                    not space.marks[state].after >> number & 1
                    for number in map(instance.row_number, instance.rows())
                    for state in space.pending(number)
                )
            ):
                self.tested.add(scope)
        decided = self.nodes(scope) in map(self.nodes, self.deciding)
        unseen = missing and scope not in self.open
        if unseen and (decided or is_cut_short(instance, self.deadline)):
            self.open.add(scope)
        lacks = instance.lacking(missing)
        if self.model.positions is not None:  # a full link can also keep the premise from holding
            full = instance.rows_of(FULL.symbol("can"))
            lacks |= (
                {self.model.positions.name} if any(m.can & full for m in space.marks) else set()
            )
        return lacks

    def conclude(self) -> Reachable | Unknown | None:
        lacking = sorted(self.explored, key=lambda scope: not self.explored[scope].lacks)
        wider = dict.fromkeys(self._widened(scope, shiftable(self.asked)) for scope in lacking)
        for scope in islice((s for s in wider if s not in self.explored), _LIVELOCKS):
            known = with_sets(self.model, scope)
            if known is None:
                continue
            initial = starts(self.model, known, dict(scope.parameters), deadline=self.deadline)
            for start in islice(initial, 2):
                with suppress(TooLarge):
                    instance = self.instance(scope, start)
                    next(instance.stages(min(self.states, STAGE), 10, self.deadline))
                    for row in instance.rows():
                        if instance.space.search(instance.row_number(row)).fair:
                            return self._lasso(instance, scope, row)
                        if refuted := self._livelock(instance, scope, row):
                            return refuted
        if self._due.isdisjoint(self.explored):
            return self.untested("the premise never holds")
        if self.tested.isdisjoint(self.explored):
            return self.untested("the goal already holds wherever the premise does")
        undecided = {self.nodes(s): s for s in self.explored if s in self.open}
        for nodes in undecided.keys() & set(map(self.nodes, self.deciding)):
            del undecided[nodes]
        for scope in undecided.values():
            if found := self._with_more_values(scope):
                return found
        return None if self._comes else self.untested("no execution reaches the goal")

    def _with_more_values(self, scope: Scope) -> Reachable | Unknown | None:
        """Try to decide an open instance with more ordered values; None if it may pass."""
        lacks, sorts = " or ".join(self.explored[scope].lacks), raised_sorts(self.asked)
        first = scope
        optional = self.deciding and self.nodes(scope) not in map(self.nodes, self.required)
        for further in _FURTHER:
            if (wider := self._widened(scope, sorts, further)) == scope:
                continue
            found = self.scope(wider, needed=False, until_open=True)
            if isinstance(found, Reachable | Unknown):
                return found
            if wider in self.open:
                scope = wider
            elif isinstance(found, Explored):
                self.explored[wider] = found
                return None
            elif optional and isinstance(found, Skipped) and found.states:
                self.skipped[wider] = found
                return None
            else:
                break
        larger = scope
        for sort in sorts if any(sort.name in lacks for sort in sorts) else (self.model.positions,):
            larger = (
                larger if sort is None else larger.resized(sort.name, 2 * scope.size(sort.name))
            )
        unknown = Unknown(
            f"with {scope.describe(self.model)}, an execution needs another {lacks} before it "
            "reaches the goal, so it may be a livelock",
            size_option(self.model, larger, self.sizes),
        )
        return self.unless_bounded(first, unknown)

    def _widened(self, scope: Scope, sorts: Iterable[Sort], further: int = 0) -> Scope:
        """Return the scope with `further` values for each owner; by default, enough for a shift."""
        for sort in (sort for sort in sorts if sort.name not in self.sizes):
            owner = self.model.owners.get(sort)
            owners = 1 if owner is None else scope.size(owner.result.name)
            size = 1 + further * owners if further else 3 + 2 * owners
            scope = scope.resized(sort.name, max(size, scope.size(sort.name)))
        return scope

    def _lasso(self, instance: Instance, scope: Scope, row: Row) -> Reachable | Unknown:
        number = instance.row_number(row)
        graph, pending = instance.space.failing(number), instance.space.pending(number)
        events = (e for e in instance.asked.events if e.name.startswith(REPEATED))
        unknown, part = sum(instance.rows_of(event.symbol("can")) for event in events), None
        if unknown:  # a loop without unknown outcomes is easier to read
            kinds = [replace(k, lasts=k.lasts and not k.took & unknown) for k in graph.kinds]
            if part := fair_part(calm := replace(graph, kinds=kinds), pending, graph.can):
                graph = calm
        if (part := part or fair_part(graph, pending, graph.can)) is None:
            raise ReplayError(f"the loop that refutes {self._claim.name} is not found again")
        first = next(state for state in pending if state in part.states)
        again = loop(graph, part, first, graph.can)
        if not _is_fair(instance, first, again):
            raise ReplayError(f"the loop that refutes {self._claim.name} is not fair")
        path, due = instance.stem(pending, first)
        steps = [instance.step(edge) for edge in (*path, *again * self.turns)]
        return refutation(
            self.model, self._claim, instance, scope, row, steps, Endless(due, len(path))
        )

    def _livelock(self, instance: Instance, scope: Scope, row: Row) -> Reachable | Unknown | None:
        found = find_livelock(instance, row, self.deadline)
        if found is None:
            return None
        steps = (*found.prefix, *found.cycle)
        endless = Endless(found.due, len(found.prefix), raised=found.raised)
        return refutation(
            self.model, self._claim, instance, scope, row, steps, endless, found.start
        )


def _is_fair(instance: Instance, first: int, again: Sequence[Step]) -> bool:
    """Whether the evaluator finds a loop to be fair, by what can happen in its states."""
    space, graph = instance.space, instance.space.graph
    always, took, sent = -1, 0, 0
    for state in {first, *(step[1] for step in again)}:
        always &= space.evaluate(space.states[state])[0].can
    for step in again:
        took |= graph.kinds[step[2]].took
        sent |= graph.kinds[step[2]].sent
    return not graph.missed(always, took, sent)
