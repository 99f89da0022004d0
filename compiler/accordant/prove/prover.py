"""Proving one obligation: which hypotheses to give Z3, for how long, and what to try next.

The order of the attempts is what measurements on Paxos, shard transfer and Raft taught:

1. A glance at the *stratified slice*: the hypotheses that add no cycle to the graph of quantifier
   alternations (see `fragment`), nearest to the obligation first, its own property always among
   them. Without a cycle instantiation ends. That proves nine in ten obligations of Paxos, and
   three in four of Raft, mostly in a hundredth of a second.
2. *Matching* alone (see `triggers`), from the hypotheses that are near to the obligation, then from
   the slice, then from all. It can't find that there is no proof, but soon finds one where there
   is: of the hundred obligations of Raft that the first glance leaves, all. Among these
   attempts, and longer after them, comes the *chase* (see `chase`), which is not put off by many
   hypotheses, and the frugal one (see `frugal`), which is good at logs. Where one finds a state in
   which the obligation fails, little else is tried.
3. The *plain* hypotheses: of those that say that something exists, and are on a cycle for it,
   the obligation's own property alone. Two such hypotheses feed each other without end. That
   proves of consistent hashing that each point has an owner, and each virtual node a neighbour.
4. The slice again with a larger budget, and all hypotheses, since a proof may need one left out.
5. The slice with *totality* of the functions for the obligation's own constants and the nodes of
   single roles: `f(c, v)` with a new constant `v` for every function and every tuple of constants.
   Functions of the model are total, so this is sound, and being ground it costs little; general
   totality, which makes proofs run away, is never asserted. In the last attempt to match what
   exists in one of several cases has a constant too, each value of a counter a next one, and each
   node that is said to exist has all that one of its role has.
6. If more effort is asked for: the same again with other seeds and larger budgets.

If only a glance is asked for, there is no third attempt. Where many properties say that something
exists, matching is also tried with one of them at a time.

With integers the attempts are fewer, and the chase gets a weakened question (see `integer_order`).
With sums they are made with few lemmas about them first, and then with more (see `sum_lemmas`).
With lists `direct_attempts` comes first. Then each is made with the laws of the prefix order and
with those of the elements (see `collection_laws`).
With maps alone, all of the above comes first (see `without_maps`).

The time for one obligation has a heavy tail: where one seed runs away, the next mostly proves it in
a fraction of a second. So budgets are small at first, and other seeds come before longer ones.
Budgets are counts of the solver's own steps, not seconds, so an answer does not depend on how
busy the machine is. Each attempt has a fresh solver in a fresh context. How long a solver takes,
and whether it finds a proof by matching at all, depends on the terms that its context has seen
before, and in which order; so nothing is proved differently for what was proved before it. It costs
little, since formulas are translated once, and copied from context to context by the solver itself.

Only `unsat` is a proof. `sat` on a question with quantifiers is a hint: the state may be one in
which a function has no value, or a sum a wrong one.
"""

from __future__ import annotations

import itertools
import time
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any, Literal

import z3

from accordant.model.term import (
    BOOL,
    INT,
    Apply,
    Quantified,
    Sort,
    Symbol,
    Term,
    Var,
    disjunction,
    free_variables,
    negation,
    symbols_of,
)
from accordant.prove.allocator import keep_memory
from accordant.prove.blocking import FrugalChase
from accordant.prove.collection_encoding import Collections
from accordant.prove.collection_laws import Strength
from accordant.prove.direct_attempts import DirectProver
from accordant.prove.fragment import adds_no_cycle, alternations, functions
from accordant.prove.instantiation import HORIZON, WORK, Chase
from accordant.prove.integer_order import IntegerOrder
from accordant.prove.obligations import (
    Hypothesis,
    Task,
    has_integers,
    has_sums,
    opened,
    total_digest,
)
from accordant.prove.rules import Signature
from accordant.prove.sum_lemmas import Depth, sum_lemmas
from accordant.prove.sums import abstracted, with_witnesses
from accordant.prove.theory import Finding as Finding
from accordant.prove.theory import Theory as Theory
from accordant.prove.translate import Translator, assume
from accordant.prove.triggers import Form, Matching, noticed
from accordant.prove.without_maps import FirstOrder

Effort = Literal["peek", "glance", "short", "long", "on to short", "on to long"]
"""How much is tried. `on to` is what comes after the effort before, which was made in vain.
`peek` is for `hints.HintedProver`, before there are hints."""

_BUDGET = 2_000_000  # solver steps of a first attempt; about half a second
_GLANCE = 100_000  # of a glance at what is easy
_MATCHING = 500_000  # of an attempt that only matches
_INSTANCES = 120  # at most so many instances of totality in one attempt
_ITERATIONS = 4  # of Z3's model-based instantiation with lists or maps, per `_GLANCE` of budget
_WITNESS = 6  # with lists or maps: the weight of an instance that has a witness; Z3 stops at 20
_SINGLES, _GROUPS = 8, 24  # with lists: choices among the hypotheses with witnesses
_CROWD = 12  # from so many properties with witnesses on, so many are tried one at a time
_OWN = 5_000  # formulas of tasks that are kept translated


@dataclass(frozen=True, slots=True)
class _Attempt:
    hypotheses: tuple[Hypothesis, ...]
    whole: bool  # nothing was left out
    totality: bool
    budget: int
    seed: int
    form: Form | None = None  # only match, and so; None: as the solver likes
    owners: bool = False  # totality for the nodes that rigid functions give of constants, too
    further: tuple[Term, ...] = ()  # the task's formulas with more constants; values have next ones
    horizon: int = 0  # if not 0, `chase` makes the instances, and the budget is its work
    kind: type[Chase] = Chase
    sums: Depth | None = None  # the lemmas about sums, if there are sums
    laws: Strength = Strength.ELEMENTS  # those about lists, if there are lists


def _total(symbol: Symbol) -> Term:
    """Return that a function of one argument has a value for all that is noticed."""
    argument, value = (Var(name, sort) for name, sort in zip("xy", symbol.arguments, strict=True))
    known = Quantified("exists", (value,), Apply(symbol, (argument, value)))
    return Quantified("forall", (argument,), disjunction((negation(noticed(argument)), known)))


def _action(task: Task) -> str:
    action = task.obligation.action
    return "" if action is None else action.name


class Prover:
    """Proves tasks over one theory, one after the other."""

    def __init__(self, theory: Theory, seed: int) -> None:
        keep_memory()
        self._theory = theory
        self._seed = seed
        hypotheses = (*theory.axioms, *theory.properties)
        self._alternations = {h.digest: alternations(h.formula) for h in hypotheses}
        self._functions = functions(theory.symbols, theory.members)
        self._orders = frozenset(s for s in theory.symbols if s.kind == "less")
        self._singles = tuple(s for s in theory.symbols if s.kind == "the")
        roles = {s.result for s in self._singles}.union(
            s.arguments[0] for s in theory.total if s.mutable
        )
        self._owners = tuple(
            s
            for s in theory.symbols
            if not s.mutable and len(s.arguments) == 1 and s.result in roles
        )
        self._collections = Collections(theory.sorts, theory.members)
        self._direct = DirectProver(theory, seed) if self._collections.has_lists else None
        weight = _WITNESS if self._collections else 1
        self._matching = Matching(Translator(theory.members), theory.members, self._orders, weight)
        self._summing = frozenset(h.digest for h in hypotheses if self._has_sums([h.formula]))
        self._integers = (
            bool(self._collections)
            or any(INT in (*s.arguments, s.result) for s in theory.symbols)
            or any(has_integers(h.formula) for h in hypotheses)
        )
        self._lemmas: dict[tuple[object, ...], tuple[Term, ...]] = {}  # for the present task
        self._translated: dict[tuple[str, Form | None], Any] = {}
        self._quick: list[_Attempt] = []  # what is tried first
        self._worked: dict[str, int] = {}  # which of these proved the last task, by action
        self._total: set[str] = set()  # actions with a proof that took long, and then totality
        self._own: dict[tuple[Term, int, Form | None], Any] = {}
        """Formulas of tasks by their place there, as Z3 has them: those of an action share many."""

    @cached_property
    def _signature(self) -> Signature:
        return Signature(self._theory.symbols, self._theory.total, self._theory.members)

    @cached_property
    def _order(self) -> IntegerOrder:
        return IntegerOrder(self._theory.symbols, self._theory.total, self._theory.members)

    @cached_property
    def _without_maps(self) -> tuple[FirstOrder, Prover] | None:
        """What proves without the laws of maps, if maps are all that is not first-order."""
        theory, maps = self._theory, self._collections and not self._collections.has_lists
        if not maps or any(INT in (*s.arguments, s.result) for s in theory.symbols):
            return None
        part = FirstOrder(self._collections, theory.symbols, theory.properties)
        axioms, given = (tuple(map(part.hypothesis, h)) for h in (theory.axioms, theory.properties))
        return part, self._over(Theory(axioms, given, part.symbols, theory.total, theory.members))

    def _over(self, theory: Theory) -> Prover:
        return Prover(theory, self._seed)

    def prove(
        self, task: Task, effort: Effort, near: Iterable[frozenset[str]], deadline: float
    ) -> Finding:
        """Try to prove `task` until `deadline` (of `time.monotonic`).

        `near` are cores of earlier proofs of the same formulas, possibly with other hypotheses.
        """
        start = time.monotonic()
        if self._direct and task.question is not None:
            near = tuple(near)
            core = self._direct.prove(task, self._hypotheses(task), effort, near, deadline)
            if core is not None:
                return Finding("unsat", core, "", time.monotonic() - start)
        if self._without_maps and (part := self._without_maps[0].task(task)):
            found = self._without_maps[1].prove(part, effort, near := tuple(near), deadline)
            if found.status == "unsat":
                return found
        status: Literal["sat", "unknown"] = "unknown"
        reason, total = "the solver gave up", False  # total: all functions are so in that state
        if len(self._own) > _OWN:
            self._own.clear()
        if self._collections:
            attempts = iter(dict.fromkeys(self._attempts_with_collections(task, effort, near)))
        elif self._has_integers(task):
            attempts = self._attempts_with_integers(task, effort, near)
        else:
            attempts = self._attempts(task, effort, near)
        too_few = 0  # the depth of lemmas about sums with which the solver has found a state
        for attempt in attempts:
            left = deadline - time.monotonic()
            if left <= 0:
                return Finding("late", frozenset(), "out of time", time.monotonic() - start)
            if status == "sat" and not (attempt.further if total else attempt.totality):
                continue  # a state was found with no less assumed
            if (
                attempt.sums is not None
                and attempt.sums <= too_few
                and not (attempt.totality and self._theory.total)
            ):
                continue
            answer, core, why = self._try(task, attempt, left)
            if answer == z3.unsat:
                self._remember(task, attempt)
                return Finding("unsat", core, "", time.monotonic() - start)
            if attempt.form is not None:
                continue  # less was assumed than is known
            if answer == z3.sat and self._collections:
                reason = "it does not follow from what the solver knows of lists and maps"
            elif answer == z3.sat and attempt.sums is not None and attempt.sums < max(Depth):
                too_few = max(too_few, attempt.sums * attempt.whole)
                reason = "it does not follow from what the solver knows of sums"
            elif answer == z3.sat and attempt.whole:
                status, reason = "sat", "the solver found a state in which it fails"
                total = bool(attempt.horizon)
                if attempt.totality and not total:
                    break
            elif status != "sat" and answer == z3.unknown:
                reason = f"the solver gave up ({why})"
        return Finding(status, frozenset(), reason, time.monotonic() - start)

    def _has_integers(self, task: Task) -> bool:
        return self._integers or any(map(has_integers, task.formulas))

    def _has_sums(self, formulas: Iterable[Term]) -> bool:
        """Whether there is a sum, which the size of a map is as well."""
        encode = self._collections.formula
        return any(has_sums(f) or (self._collections and has_sums(encode(f))) for f in formulas)

    def _attempts_with_collections(
        self, task: Task, effort: Effort, near: Iterable[frozenset[str]]
    ) -> Iterator[_Attempt]:
        """Yield the attempts for lists; for maps alone those for integers, which need few laws."""
        attempts = self._attempts_with_integers(task, effort, near)
        self._lemmas.clear()
        everything = self._hypotheses(task)
        universal = tuple(
            h
            for h in everything
            if h.name == task.obligation.name or not self._alternations[h.digest]
        )
        others = {h.digest for h in self._theory.properties if h.name != task.obligation.name}
        own = tuple(h for h in universal if h.digest not in others or len(h.symbols) == 1)
        if not self._collections.has_lists:
            if self._without_maps and not effort.startswith("on to"):
                for some in (own, self._near(task, universal)):
                    yield _Attempt(some, False, False, _MATCHING, self._seed, "forward")
            for attempt in attempts:
                yield attempt
                if attempt.further or (attempt.form and attempt.totality and effort == "glance"):
                    yield replace(attempt, laws=Strength.EXTENSIONAL)
            return
        # Hypotheses with witnesses feed each other, and a proof needs few of them.
        rest = [h for h in everything if h not in universal]
        rest.sort(key=lambda h: -len(h.symbols & task.symbols))
        close = self._near(task, universal)
        forward = _Attempt(everything, False, True, _MATCHING, self._seed, "forward")
        both = replace(forward, form="both ways")
        chase = _Attempt(everything, False, True, WORK // 5, self._seed, horizon=HORIZON)
        if not effort.startswith("on to"):
            for core in near:
                cached = replace(both, hypotheses=tuple(h for h in everything if h.digest in core))
                yield from (replace(cached, laws=strength) for strength in Strength)
            yield replace(forward, hypotheses=close, totality=False, budget=_GLANCE)
            yield replace(forward, hypotheses=own, budget=_GLANCE)
            yield from (replace(forward, hypotheses=universal), forward)
            yield from (replace(forward, hypotheses=(*universal, one)) for one in rest[:_SINGLES])
            yield replace(forward, hypotheses=universal, laws=Strength.ORDER)
            yield replace(both, hypotheses=universal)
            yield replace(both, hypotheses=close, laws=Strength.EXTENSIONAL)
            yield from (replace(chase, laws=Strength.ORDER), chase)
        if effort not in ("glance", "on to long"):
            groups = itertools.chain(*(itertools.combinations(rest, size) for size in (1, 2, 3)))
            for some in itertools.islice(groups, _GROUPS):
                yield replace(forward, hypotheses=(*universal, *some), budget=_BUDGET)
        for attempt in attempts:
            if effort == "glance" and (attempt.sums or 0) <= Depth.STEP:
                continue
            # Left to itself, Z3 runs away with the laws about positions, past its limits.
            matching = (
                attempt if attempt.form or attempt.horizon else replace(attempt, form="forward")
            )
            yield from (matching, replace(attempt, laws=Strength.ORDER))
            if attempt.further:
                yield replace(attempt, laws=Strength.EXTENSIONAL)

    def _try(
        self, task: Task, attempt: _Attempt, seconds: float
    ) -> tuple[Any, frozenset[str], str]:
        """Return the answer of one attempt, its core, and the reason if it is unknown."""
        collections = self._collections
        if collections:
            formulas, given = collections.question(
                attempt.further or task.formulas,
                attempt.hypotheses,
                attempt.laws,
                attempt.form is not None,
            )
            summing = {h.digest for h in given if collections.has_sums(h)}
            self._summing |= summing
            depth = Depth.STEP if summing or any(map(has_sums, formulas)) else None
            task = replace(task, formulas=formulas)
            further = formulas if attempt.further else ()
            attempt = replace(
                attempt, hypotheses=given, further=further, sums=attempt.sums or depth
            )
        answer, core, why = (self._chase if attempt.horizon else self._check)(
            task, attempt, seconds
        )
        return answer, core - collections.law_digests, why

    def _remember(self, task: Task, attempt: _Attempt) -> None:
        """Begin with such an attempt where the same action is next asked about.

        What it takes to prove that a property is kept depends more on the action than on the
        property: whether it makes new values, say.
        """
        for number, quick in enumerate(self._quick):
            if quick is attempt:
                self._worked[_action(task)] = number
                return
        if attempt.totality and not attempt.horizon:
            self._total.add(_action(task))

    def _attempts(
        self, task: Task, effort: Effort, near: Iterable[frozenset[str]]
    ) -> Iterator[_Attempt]:
        everything = self._hypotheses(task)
        slice_ = self._stratified(task)
        whole = len(slice_) == len(everything)
        seed = self._seed
        if not effort.startswith("on to"):
            for core in near:
                cached = tuple(h for h in everything if h.digest in core)
                yield _Attempt(cached, False, False, _BUDGET, seed)
            near_ = self._near(task, everything)
            self._quick = [
                _Attempt(slice_, whole, False, _GLANCE, seed),
                _Attempt(near_, False, False, _MATCHING, seed, "both ways"),
                _Attempt(everything, True, True, WORK // 10, seed, horizon=HORIZON),
                _Attempt(
                    everything, True, True, WORK // 5, seed, horizon=HORIZON, kind=FrugalChase
                ),
                _Attempt(slice_, False, False, _MATCHING, seed, "both ways"),
                _Attempt(near_, False, True, _MATCHING, seed, "both ways"),
                _Attempt(everything, False, False, _MATCHING, seed, "forward"),
                _Attempt(everything, False, True, _MATCHING, seed, "both ways"),
            ]
            if self._owners:
                self._quick.append(
                    _Attempt(everything, False, True, _MATCHING, seed, "both ways", owners=True)
                )
            more = opened(task.formulas)
            if more != task.formulas or not all(symbol.mutable for symbol in self._theory.total):
                self._quick.append(
                    _Attempt(everything, False, True, _MATCHING, seed, "both ways", further=more)
                )
            first = self._worked.get(_action(task), 0) % len(self._quick)
            yield self._quick[first]
            others = [attempt for attempt in self._quick if attempt is not self._quick[first]]
            yield from others[:1]
            yield from self._one_at_a_time(task, everything)
            yield from others[1:]
            yield _Attempt(everything, True, True, WORK, seed + 1, horizon=HORIZON)
        if effort == "glance":
            return
        if effort != "on to long":
            plain = self._plain(task)
            longer = [
                _Attempt(slice_, whole, False, _BUDGET, seed),
                _Attempt(slice_, whole, False, _BUDGET, seed + 1),
                *(() if whole else (_Attempt(everything, True, False, _BUDGET, seed),)),
                _Attempt(slice_, whole, True, _BUDGET, seed),
                _Attempt(slice_, whole, False, 2 * _BUDGET, seed + 2),
            ]
            if len(plain) < len(slice_):
                longer[:0] = [
                    _Attempt(plain, False, False, _MATCHING, seed, "both ways"),
                    _Attempt(plain, False, False, _BUDGET, seed),
                ]
            if _action(task) in self._total:
                longer.sort(key=lambda attempt: not attempt.totality)
            yield _Attempt(
                everything, True, True, 2 * WORK, seed + 1, horizon=HORIZON, kind=FrugalChase
            )
            yield from longer
        if effort in ("short", "on to short"):
            return
        for round_ in range(1, 6):
            budget = _BUDGET * 2**round_
            seed = self._seed + 2 + round_
            yield _Attempt(everything, True, True, WORK * 2**round_, seed, horizon=HORIZON + round_)
            yield _Attempt(
                everything, True, True, WORK * 2**round_, seed, horizon=HORIZON, kind=FrugalChase
            )
            yield _Attempt(slice_, whole, False, budget, seed)
            yield _Attempt(everything, False, True, budget, seed, "both ways")
            if not whole:
                yield _Attempt(everything, True, False, budget, seed)
            yield _Attempt(everything, True, True, budget, seed)

    def _one_at_a_time(self, task: Task, everything: tuple[Hypothesis, ...]) -> Iterator[_Attempt]:
        """Yield matching with one of the properties that have witnesses, if there are many."""
        rest = [h for h in self._theory.properties if self._alternations[h.digest]]
        if not task.inductive or len(rest) < _CROWD:
            return
        universal = tuple(h for h in everything if h not in rest)
        goal = symbols_of(task.formulas[-1]) if task.formulas else frozenset()

        def distance(h: Hypothesis) -> tuple[bool, float]:
            spoken = [(s in goal) + (s in task.symbols) for s in h.symbols if s.mutable]
            return h.name != task.obligation.name, -sum(spoken) / max(1, len(spoken))

        for one in sorted(rest, key=distance)[:_CROWD]:
            yield _Attempt((*universal, one), False, False, 2 * _GLANCE, self._seed, "both ways")

    def _attempts_with_integers(
        self, task: Task, effort: Effort, near: Iterable[frozenset[str]]
    ) -> Iterator[_Attempt]:
        self._lemmas.clear()
        everything, slice_, seed = self._hypotheses(task), self._stratified(task), self._seed
        own_sums = self._has_sums(task.formulas)
        summing = own_sums or any(h.digest in self._summing for h in everything)
        first, *deeper = Depth if summing else (None,)
        whole = _Attempt(everything, True, True, _GLANCE, seed, sums=first)
        matching = replace(whole, whole=False, budget=_MATCHING, form="both ways")
        further = replace(matching, owners=True, further=opened(task.formulas))
        sliced = replace(whole, hypotheses=slice_, whole=len(slice_) == len(everything))

        def chases(work: int, seed: int, horizon: int = HORIZON) -> Iterator[_Attempt]:
            for kind in () if own_sums else (Chase, FrugalChase):
                yield _Attempt(everything, False, True, work, seed, horizon=horizon, kind=kind)

        if not effort.startswith("on to"):
            for core in near:
                cached = tuple(h for h in everything if h.digest in core)
                yield replace(whole, hypotheses=cached, whole=False, budget=_MATCHING)
            yield replace(sliced, totality=False)
            yield replace(matching, hypotheses=self._near(task, everything), totality=False)
            yield from chases(WORK // 5, seed)
            yield from (replace(matching, form="forward", totality=False), matching)
            yield replace(whole, budget=_MATCHING)
            yield from (replace(matching, budget=_BUDGET, sums=depth) for depth in deeper[:1])
        if effort == "glance":
            return
        rounds = range(effort == "on to long", 1 if effort.endswith("short") else 6)
        for round_ in rounds:
            budget, seed = _BUDGET * 2**round_, self._seed + 1 + round_
            yield from chases(2 * WORK * 2**round_, seed, HORIZON + round_ // 2)
            for depth in reversed(deeper):
                yield replace(matching, budget=2 * budget, seed=seed, sums=depth)
            plain = replace(whole, hypotheses=self._plain(task), whole=False)
            for attempt in dict.fromkeys((further, sliced, plain, whole)):
                yield replace(attempt, budget=budget, seed=seed)
            yield from (replace(whole, budget=budget, seed=seed, sums=d) for d in deeper)

    def _near(self, task: Task, everything: tuple[Hypothesis, ...]) -> tuple[Hypothesis, ...]:
        """Return the hypotheses that speak of one thing at most that the task does not."""
        axioms = {axiom.digest for axiom in self._theory.axioms}
        return tuple(
            h
            for h in everything
            if h.digest in axioms
            or h.name == task.obligation.name
            or sum(symbol.mutable for symbol in h.symbols - task.symbols) <= 1
        )

    def _hypotheses(self, task: Task) -> tuple[Hypothesis, ...]:
        """Return what may be used, formulas that say the same once."""
        theory = self._theory
        usable = (*theory.axioms, *theory.properties) if task.inductive else theory.axioms
        return tuple({hypothesis.digest: hypothesis for hypothesis in usable}.values())

    def _stratified(self, task: Task) -> tuple[Hypothesis, ...]:
        """Return the hypotheses that close no further cycle, in their own order."""
        edges = set(self._functions)
        for formula in task.formulas:
            edges |= alternations(formula)
        for axiom in self._theory.axioms:
            edges |= self._alternations[axiom.digest]
        if not task.inductive:
            return self._hypotheses(task)
        near = frozenset(symbol for symbol in task.symbols if symbol.mutable)

        def distance(hypothesis: Hypothesis) -> tuple[bool, int, int]:
            spoken = frozenset(symbol for symbol in hypothesis.symbols if symbol.mutable)
            own = hypothesis.name == task.obligation.name
            return (not own, -len(spoken & near), len(spoken - near))

        chosen = set(self._theory.axioms)
        for hypothesis in sorted(self._theory.properties, key=distance):
            new = self._alternations[hypothesis.digest]
            own = hypothesis.name == task.obligation.name
            if own or adds_no_cycle(new, edges):
                edges |= new
                chosen.add(hypothesis)
        return tuple(h for h in self._hypotheses(task) if h in chosen)

    def _plain(self, task: Task) -> tuple[Hypothesis, ...]:
        """Return the hypotheses that are on no cycle by themselves, and the task's own property.

        Where the task closes a cycle, the slice has all hypotheses that are on the same one.
        """
        axioms = {axiom.digest for axiom in self._theory.axioms}
        edges = self._functions.union(*(self._alternations[digest] for digest in axioms))
        return tuple(
            h
            for h in self._hypotheses(task)
            if h.name == task.obligation.name
            or h.digest in axioms
            or adds_no_cycle(self._alternations[h.digest], edges)
        )

    def _check(
        self, task: Task, attempt: _Attempt, seconds: float
    ) -> tuple[Any, frozenset[str], str]:
        translator = self._matching.translator
        solver = z3.SimpleSolver(ctx=z3.Context())
        solver.set("timeout", max(1, int(seconds * 1000)))
        solver.set("rlimit", attempt.budget)
        solver.set("random_seed", attempt.seed)
        solver.set("mbqi", attempt.form is None)
        if self._collections:
            solver.set("mbqi.max_iterations", _ITERATIONS * attempt.budget // _GLANCE)
        if self._integers and attempt.seed - self._seed in (0, 1, 3, 5):
            solver.set("arith.solver", 2)  # simplex alone: mostly quicker, and it counts its steps
        formulas = attempt.further or task.formulas
        if attempt.sums is not None:
            formulas = self._without_sums(formulas, attempt.hypotheses, attempt.sums)
        for number, formula in enumerate(formulas):
            key = (formula, number, attempt.form)
            if key not in self._own:
                self._own[key] = self._formula(formula, attempt.form, str(number))
            assume(solver, self._own[key])
        if attempt.form is not None:
            for fact in self._notice(formulas):
                assume(solver, fact)
        for hypothesis in attempt.hypotheses:
            digest = hypothesis.digest
            known = self._translated.get((digest, attempt.form))
            if known is None:
                formula = hypothesis.formula
                if digest in self._summing:
                    formula = abstracted(with_witnesses(formula))
                known = self._formula(formula, attempt.form, digest)
                self._translated[digest, attempt.form] = known
            assume(solver, known, digest)
        if attempt.totality:
            used = task.symbols.union(*(h.symbols for h in attempt.hypotheses))
            functions = [
                f for f in self._theory.total if f in used and (f.mutable or attempt.further)
            ]
            for symbol, rows in self._totality(formulas, functions, attempt.owners):
                total = [translator.term(row) for row in rows]
                if attempt.form is not None:
                    total += [translator.term(noticed(row.arguments[-1])) for row in rows]
                if attempt.further and symbol.mutable and len(symbol.arguments) == 2:
                    total.append(self._formula(_total(symbol), attempt.form, total_digest(symbol)))
                assume(solver, z3.And(total), total_digest(symbol))
        answer = self._ask(solver)
        if answer == z3.unsat:
            core = frozenset(str(literal) for literal in solver.unsat_core())
            return answer, core, ""
        return answer, frozenset(), solver.reason_unknown() if answer == z3.unknown else ""

    def _without_sums(
        self, formulas: tuple[Term, ...], hypotheses: Iterable[Hypothesis], depth: Depth
    ) -> tuple[Term, ...]:
        """Return the formulas of a task and the lemmas about its sums, abstracted."""
        summing = tuple(h.formula for h in hypotheses if h.digest in self._summing)
        key = (formulas, summing, depth)
        if key not in self._lemmas:
            own, given = ([*map(with_witnesses, some)] for some in (formulas, summing))
            lemmas = sum_lemmas(own, given, self._theory.members, depth)
            self._lemmas[key] = tuple(map(abstracted, (*own, *lemmas)))
        return self._lemmas[key]

    def _chase(
        self, task: Task, attempt: _Attempt, seconds: float
    ) -> tuple[Any, frozenset[str], str]:
        weakened = self._has_integers(task)
        signature, formulas, hypotheses = (
            self._order.question(task.formulas, attempt.hypotheses)
            if weakened
            else (self._signature, task.formulas, attempt.hypotheses)
        )
        laws = self._collections.law_digests
        ranked = [
            (h, int(h.name != task.obligation.name and h.digest not in laws)) for h in hypotheses
        ]
        chase = attempt.kind(signature, formulas, ranked, attempt.seed)
        result = chase.run(time.monotonic() + seconds, attempt.horizon, attempt.budget)
        self._chased(chase)
        answer = {"unsat": z3.unsat, "sat": z3.sat}.get(result.status, z3.unknown)
        return (
            answer,
            self._order.core(result.core) if weakened else result.core,
            "too many instances",
        )

    def _chased(self, chase: Chase) -> None:
        """Take note of the instances that were made."""

    def _ask(self, solver: Any) -> Any:
        """Return the solver's answer."""
        return solver.check()

    def _formula(self, formula: Term, form: Form | None, label: str) -> Any:
        if form is None:
            return self._matching.translator.term(formula)
        return self._matching.formula(formula, form, label)

    def _notice(self, formulas: Iterable[Term]) -> Iterator[Any]:
        """Yield that the constants are noticed."""
        free = frozenset().union(*map(free_variables, formulas))
        for variable in sorted(free, key=lambda v: v.name):
            fact = self._matching.constant(variable)
            if fact is not None:
                yield fact
        for symbol in self._theory.symbols:
            least = not symbol.arguments and not symbol.mutable and symbol.result != BOOL
            if least and symbol.result not in self._theory.members:
                yield self._matching.translator.term(noticed(Apply(symbol, ())))

    def _totality(
        self, formulas: Iterable[Term], functions: Iterable[Symbol], owners: bool
    ) -> Iterator[tuple[Symbol, list[Apply]]]:
        """Yield for each function the rows `f(c, v)` for constants `c` of a task's formulas.

        `owners`: and for the nodes that belong to these, as the owner of a ballot does.
        """
        constants: dict[Sort, list[Term]] = {}
        free = frozenset().union(*map(free_variables, formulas))
        for variable in sorted(free, key=lambda v: (len(v.name), v.name)):
            constants.setdefault(variable.sort, []).append(variable)
        for node in self._singles:  # a handler of another role has no constant for it
            constants.setdefault(node.result, [Apply(node, ())])
        if owners:
            given = {sort: tuple(terms) for sort, terms in constants.items()}
            for owner in self._owners:
                found = [Apply(owner, (term,)) for term in given.get(owner.arguments[0], ())]
                constants.setdefault(owner.result, []).extend(found)
        count = 0
        for symbol in functions:
            rows: list[Apply] = []
            *arguments, result = symbol.arguments
            for columns in itertools.product(*(constants.get(sort, []) for sort in arguments)):
                count += 1
                if count > _INSTANCES:
                    break
                rows.append(Apply(symbol, (*columns, Var(f"t{count}", result))))
            if rows:
                yield symbol, rows
