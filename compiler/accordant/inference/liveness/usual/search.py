"""The search for an order in which some of the guesses prove a claim.

A guess that holds can only help the later ones. So all are tried in rounds, until they contradict
each other or none is left that holds. Then the search tells apart the statuses in which the item
may stay for good, and tries the other guesses again in each case. The proof has the steps in the
cores of the contradictions.
"""

from collections.abc import Iterable, Mapping, Sequence, Set
from itertools import chain, count
from typing import NamedTuple

from accordant.deadline import Deadline
from accordant.inference.derived import candidates
from accordant.inference.derived.analysis import Kind
from accordant.inference.liveness.usual.guesses import Guess, Guesses
from accordant.inference.liveness.usual.oracle import Core, Failure, Oracle
from accordant.inference.liveness.usual.queue import Queue
from accordant.inference.liveness.usual.tables import Tables
from accordant.model.fairness import Fairness
from accordant.model.formulas.forms import instantiate
from accordant.model.liveness.finite_sets import FiniteSets
from accordant.model.liveness.proof import constants_for
from accordant.model.system import Action, Axiom, Eventuality, Model
from accordant.model.term import (
    BOOL,
    TRUE,
    Join,
    Sum,
    Term,
    Var,
    conjunction,
    conjuncts,
    disjunction,
    equal,
    equivalence,
    exists,
    implication,
    negation,
    subterms,
)


class OpenCase(NamedTuple):
    """The `state` in which the steps that hold let the claim's item wait for ever.

    It is in none of the queue's sets if an action has `dropped` it. Otherwise a `first` may skip
    it, if some of its conditions are `unmet`.
    """

    state: tuple[Term, ...]
    dropped: Action | None = None
    unmet: tuple[Term, ...] = ()


class Argument(NamedTuple):
    """The `steps` of a proof, or of an outline. Of the latter, those that are `open` may fail.

    An outline has no open `case` if the search was stopped.
    """

    steps: Sequence[Guess]
    is_complete: bool
    open: Mapping[Guess, Failure | None] = {}
    case: OpenCase | None = None


class ProofStepSearch:
    """The search for one claim about an item of a queue."""

    def __init__(
        self,
        model: Model,
        claim: Eventuality,
        facts: Sequence[Axiom],
        tables: Tables,
        queue: Queue,
        deadline: Deadline,
    ) -> None:
        self._model = model
        self._claim = claim
        self._tables = tables
        self._queue = queue
        self._subject = queue.subject
        self._deadline = deadline
        fairness = Fairness(model, claim, tuple(constants_for(claim.variables).values()))
        self._fairness = fairness
        self._finite_sets = FiniteSets(fairness.context, fairness.symbols)
        self._guesses = Guesses(fairness, tables, queue)
        self._oracle = Oracle(fairness, tables, facts, deadline)
        self._invariants: list[Guess] = []
        self._uses: dict[Guess, Core] = {}
        """The guesses that hold, in the order of the proof, and what each needs."""
        self._known: list[Guess] = []
        """Those of the tail that matter to the present case."""
        self._roots: set[Guess] = set()
        self._failures: dict[Guess, Failure] = {}
        self._outline: list[Guess] = []
        self._ended = frozenset[str]()
        self._start: Term = TRUE
        """What a tail can begin with."""
        self._case_numbers = count(1)
        self._named_cases: dict[Var, Term] = {}
        self._case: Term = TRUE
        """The last one that could not be refuted."""

    def run(self) -> Argument:
        """Return a proof, or else an outline. Raises `OutOfTime`."""
        guessed = [*self._guesses.invariants()]
        self._invariants = [*dict.fromkeys((*self._derived(), *guessed))]
        self._establish(guessed)
        while True:
            is_complete = self._argue()
            if not self._establish(self._needed(self._roots)):
                continue
            if is_complete:
                return Argument(self._needed(self._roots), True)
            return self.outline()._replace(case=self._open_case())

    def outline(self) -> Argument:
        """Return the steps of the cases that are proved, and the usual ones for the next case."""
        usual = self._outline or [*filter(self._is_well_formed, self._guesses.first(self._subject))]
        usual = [guess for guess in usual if guess.is_usual]
        steps = self._needed({*self._roots, *(guess for guess in usual if guess in self._uses)})
        left = {guess: self._failures.get(guess) for guess in usual if guess not in self._uses}
        return Argument((*steps, *left), False, left)

    def _open_case(self) -> OpenCase:
        """Return what is known of the item in the case that is left, and what is not."""

        def is_excluded(formula: Term) -> bool:
            both = conjunction((self._case, formula))
            return self._oracle.contradiction(both, self._facts, in_tail=True) is not None

        lasting = [guess.formula for guess in self._known if guess.kind == "meanwhile"]
        case = instantiate(self._case, self._named_cases)
        goal = conjuncts(self._tables.columns.term(self._claim.after))
        unreached = negation(conjunction(one for one in goal if not is_excluded(negation(one))))
        state = tuple(dict.fromkeys(conjuncts(conjunction((*lasting[:1], case, unreached)))))
        stored = self._guesses.of(disjunction(self._queue.sets), self._subject)
        if (failure := self._failures.get(Guess("meanwhile", (), stored))) and is_excluded(stored):
            return OpenCase(state, dropped=failure.action)
        for order in self._queue.orders:
            parts = map(self._tables.guarded, conjuncts(order.condition))
            own = [self._guesses.of(part, self._subject) for part in parts]
            if not is_excluded(conjunction(own)):
                return OpenCase(state, unmet=tuple(p for p in own if not is_excluded(negation(p))))
        return OpenCase(state)

    def _needed(self, roots: Iterable[Guess]) -> list[Guess]:
        """Return some guesses and all that they use, in the order of the proof."""
        needed = set(roots)
        todo = list(needed)
        while todo:
            new = self._uses.get(todo.pop(), frozenset()) - needed
            needed |= new
            todo += new
        later = (guess for guess in self._uses if guess.kind != "inductive")
        return [guess for guess in (*self._invariants, *later) if guess in needed]

    # --- invariants ---

    def _derived(self) -> Iterable[Guess]:
        """Yield the derived lemmas. Those about fresh values are many, and serve only safety."""
        choices = (choice for action in self._model.actions for choice in action.choices)
        drawn = {one.variables[0].sort for one in choices if one.name in self._model.draws}
        drawn.discard(self._subject.sort)
        # An outline helps only if it also covers the late effect of its call.
        kinds = (Kind.FACT, Kind.CARRIED) if self._model.outlines else (Kind.FACT,)
        for candidate in candidates(self._model, self._deadline):
            parts = [*subterms(candidate.formula)]
            is_plain = not any(isinstance(p, Sum | Join) or p.sort in drawn for p in parts)
            if candidate.kind in kinds and is_plain:
                yield Guess("inductive", (), candidate.formula, is_implicit=True)

    def _establish(self, guesses: Iterable[Guess]) -> bool:
        """Prove the invariants among some guesses, and those that they use; return if all hold.

        The others are assumed until a proof uses them. One that fails is dropped for good.
        """
        wanted = [guess for guess in guesses if guess.kind == "inductive"]
        while todo := [one for one in self._needed(wanted) if one not in self._uses]:
            for guess in todo:
                result: Core | Failure = Failure(None)
                if self._oracle.holds_initially(guess):
                    result = self._oracle.check(guess, self._invariants)
                if isinstance(result, Failure):
                    self._invariants.remove(guess)
                    self._forget(guess)
                else:
                    self._uses[guess] = result
        return set(wanted) <= set(self._invariants)

    def _forget(self, wrong: Guess) -> None:
        self._uses = {guess: core for guess, core in self._uses.items() if wrong not in core}

    def _induction(self, guesses: Iterable[Guess], first: Term, *, in_tail: bool) -> list[Guess]:
        """Accept the most of some guesses that follow from `first`, and together stay true."""
        bases = {}
        for guess in guesses:
            broken = conjunction((first, negation(guess.formula)))
            core = self._oracle.contradiction(broken, self._facts, in_tail=in_tail)
            if core is not None:
                bases[guess] = core
        cores: dict[Guess, Core] = {}
        while todo := [guess for guess in bases if guess not in cores]:
            for guess in todo:
                result = self._oracle.check(guess, (*self._facts, *bases))
                if isinstance(result, Failure):
                    self._failures[guess] = result
                    del bases[guess]
                    cores = {one: core for one, core in cores.items() if guess not in core}
                else:
                    cores[guess] = result
        for guess, base in bases.items():
            self._accept(guess, base | cores[guess])
        return [*bases]

    @property
    def _facts(self) -> list[Guess]:
        return [*self._invariants, *self._known]

    def _accept(self, guess: Guess, core: Core) -> None:
        self._uses[guess] = core
        self._known.append(guess)

    # --- the argument ---

    def _argue(self) -> bool:
        """Begin anew, with the invariants that are left; return whether all cases are refuted."""
        self._uses = {one: core for one, core in self._uses.items() if one.kind == "inductive"}
        self._known = []
        self._outline = []
        self._case = TRUE
        self._start = self._fairness.quiet_start
        lasting = self._induction(self._guesses.lasting(), self._claim.before, in_tail=False)
        unfinished = self._guesses.unfinished(lasting)
        self._roots = set(lasting[:1])
        if not self._time_passes():
            return False
        subject = self._blocker(unfinished)
        first = [*filter(self._is_well_formed, self._guesses.first(subject))]
        self._outline = first
        settled: set[Guess] = set()
        if self._saturate(first, TRUE, settled):
            return True
        further = filter(self._is_well_formed, self._guesses.further(subject, unfinished))
        guesses = [*dict.fromkeys((*further, *first))]
        if self._saturate(guesses, TRUE, settled):
            return True
        groups = self._guesses.groups(subject)
        moves = any(guess not in settled for guess in chain(*groups[:-1]))
        if moves and self._start != TRUE:
            self._induction(self._guesses.undisturbed(), self._start, in_tail=True)
        return self._refute(guesses, TRUE, settled, groups)

    def _is_well_formed(self, guess: Guess) -> bool:
        """Whether the rule accepts the form of a step."""
        if guess.kind == "never":
            return not self._fairness.why_unfair(self._oracle.event_of(guess).symbol, self._ended)
        formula = self._tables.relational(guess.formula)
        return not self._finite_sets.unbounded(guess.variables, conjuncts(formula))

    def _time_passes(self) -> bool:
        """Show that no task can call without end on a stable network, and return whether so."""
        fairness = self._fairness
        self._ended = frozenset()
        if not self._claim.stable:
            return True
        for task in dict.fromkeys(site.task for site in self._model.calls):
            names = frozenset((task, *(s.call for s in self._model.calls if s.task == task)))
            endless = fairness.time.endless(fairness.tail, self._ended)
            if any(endless.get(name) for name in names) and not self._drain(task, names):
                return False
        self._known = [guess for guess in self._known if guess.kind != "every"]
        if self._ended:
            self._start = fairness.time.instant_over
        return not fairness.stall(self._ended)

    def _drain(self, task: str, names: frozenset[str]) -> bool:
        guesses = [*filter(self._is_well_formed, self._guesses.within_an_instant(task))]
        settled: set[Guess] = set()
        while self._round(guesses, TRUE, settled):
            core = self._oracle.ending(names, self._facts, self._ended)
            if core is not None:
                self._roots |= {*core, self._known[-1]}
                self._ended |= names
                return True
        self._outline = [guess for guess in guesses if guess.is_usual]
        for guess in self._outline:  # even if its set does not grow, it does not end the chain
            self._uses.pop(guess, None)
        return False

    def _blocker(self, unfinished: Term) -> Var:
        """Return the item to argue about: the subject, or the one for which it waits for good."""
        queue = self._queue
        subject = self._subject
        chosen = Var("key item", subject.sort)
        for status, link in self._guesses.blockers(unfinished):
            # Stated of all items, it would give E-matching a new item for each that it has.
            has_one = implication(status, exists((queue.other,), link))
            invariant = Guess("inductive", (), self._guesses.of(has_one, subject))
            if invariant not in self._invariants:
                self._invariants.append(invariant)
            if not self._establish([invariant]):
                continue
            waits = Guess("shrinks", (), self._guesses.of(status, subject))
            if isinstance(core := self._oracle.check(waits, self._facts), Failure):
                self._invariants.remove(invariant)
                continue
            is_other = instantiate(link, {queue.item: subject, queue.other: chosen})
            is_itself = negation(waits.formula), equal(chosen, subject)
            cases = conjunction((waits.formula, is_other)), conjunction(is_itself)
            self._accept(waits, core)
            if self._choose(chosen, disjunction(cases), frozenset((invariant,))):
                return chosen
        return subject

    def _choose(self, variable: Var, formula: Term, reasons: Core) -> bool:
        """Name a value that some `reasons` say exists; return whether its condition lasts."""
        choice = Guess("choose", (variable,), formula)
        lasts = Guess("always", (), formula)
        core = self._oracle.check(lasts, (*self._facts, lasts))
        if isinstance(core, Failure):
            return False
        self._accept(choice, reasons)
        self._accept(lasts, core | {choice})
        self._roots.add(lasts)
        return True

    def _round(self, guesses: Sequence[Guess], case: Term, settled: set[Guess]) -> bool:
        """Accept each guess that holds in a case, and note it as `settled`; return if any does."""
        before = len(settled)
        for guess in guesses:
            if guess in settled or (guess.needs is not None and guess.needs not in settled):
                continue
            own = guess.given(case)
            if own in self._known or self._is_empty(own):
                settled.add(guess)
            elif isinstance(result := self._oracle.check(own, self._facts, self._ended), Failure):
                self._failures[own] = result
            else:
                self._accept(own, result)
                settled.add(guess)
        return len(settled) > before

    def _is_empty(self, guess: Guess) -> bool:
        """Whether a step says nothing new, as its formula is false anyway. Outlines keep it."""
        if guess.is_usual or guess.kind == "every" or guess in self._failures:
            return False
        return self._oracle.contradiction(guess.formula, self._facts, in_tail=True) is not None

    def _is_refuted(self, case: Term) -> bool:
        formula = conjunction((self._start, case))
        core = self._oracle.contradiction(formula, self._facts, in_tail=True)
        self._roots |= core or frozenset()
        return core is not None

    def _saturate(self, guesses: Sequence[Guess], case: Term, settled: set[Guess]) -> bool:
        """Accept guesses until a case is refuted or no more hold; return whether it is."""
        while not self._is_refuted(case):
            if not self._round(guesses, case, settled):
                return False
        return True

    def _refute(
        self,
        guesses: Sequence[Guess],
        case: Term,
        given: Set[Guess],
        groups: Sequence[Sequence[Guess]],
    ) -> bool:
        """Refute a case, if need be by telling apart the statuses of one of some `groups`."""
        settled = set(given)
        if self._saturate([one for one in guesses if one.is_plain], case, settled):
            return True
        if self._saturate(guesses, case, settled):
            return True
        for number, group in enumerate(groups):
            statuses = [guess for guess in group if guess in settled]
            statuses = [guess for guess in statuses if self._is_open(guess.formula, case)]
            if not statuses:
                continue
            neither = conjunction(negation(guess.formula) for guess in statuses)
            for status in (*(guess.formula for guess in statuses), neither):
                known = [*self._known]
                inner = self._named(conjunction((case, status)))
                if not self._refute(guesses, inner, settled, groups[number + 1 :]):
                    if case == TRUE:
                        usual = (guess for guess in guesses if guess.is_usual)
                        self._outline = [g if g in settled else g.given(inner) for g in usual]
                    return False
                self._known = known
            return True
        self._case = case
        return False

    def _is_open(self, status: Term, case: Term) -> bool:
        """Whether a status may be true in a case, and may be false."""
        both = (conjunction((case, one)) for one in (status, negation(status)))
        return all(
            self._oracle.contradiction(one, self._facts, in_tail=True) is None for one in both
        )

    def _named(self, case: Term) -> Term:
        """Return a case as a constant where calls can be unknown.

        Such a call is sure to be answered only if its `never` has no condition on the state.
        """
        if self._claim.stable or self._oracle.contradiction(case, self._facts, in_tail=True):
            return case
        name = Var(f"case {next(self._case_numbers)}", BOOL)
        self._named_cases[name] = instantiate(case, self._named_cases)
        return name if self._choose(name, equivalence(name, case), frozenset()) else case
