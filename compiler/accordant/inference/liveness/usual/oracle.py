"""Whether a guess follows from those before it, and from which of them.

The questions are those of `model/liveness/rules.py`, in the light encoding. Here the text of a
hypothesis is made once for all questions, and a core names the steps that were used. A wrong
answer can only lead to a proof that the prover then rejects.
"""

from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property
from typing import Final, NamedTuple

from msgspec.structs import replace

from accordant.deadline import Deadline
from accordant.inference.liveness.usual.guesses import Guess
from accordant.inference.liveness.usual.tables import Tables
from accordant.model.fairness import Fairness, Step, row_of
from accordant.model.formulas.forms import instantiate, transform
from accordant.model.formulas.tags import padding_invariants
from accordant.model.liveness.proof import constants_for
from accordant.model.sorts import OrderedSort
from accordant.model.system import Action, Axiom, Model, Requested, Update
from accordant.model.term import (
    FALSE,
    INT,
    ONE,
    TRUE,
    Apply,
    Arithmetic,
    Quantified,
    Symbol,
    Term,
    Var,
    at_most,
    conjunction,
    conjuncts,
    equal,
    equivalence,
    forall,
    free_variables,
    implication,
    negation,
    symbols_of,
)
from accordant.prove.light import Columns, Formula, LightEncoding, LightSolver

_STEPS: Final = 100_000
"""Z3's steps for one question."""

Core = frozenset[Guess]


class Failure(NamedTuple):
    """A guess is not shown for an `action`, or without one in a single state."""

    action: Action | None


class _Transition:
    """An action in the light encoding, or the initial updates, or with neither a single state."""

    def __init__(
        self,
        encoding: LightEncoding,
        columns: Columns,
        step: Step | None = None,
        initial: Iterable[Update] = (),
    ) -> None:
        self.step = step
        self._encoding = encoding
        self._columns = columns
        self._updates = step.action.updates if step else tuple(initial)
        self._names = encoding.parameters(step.action if step else None)
        self.hypotheses: dict[Guess, list[Formula]] = {}

    @cached_property
    def guard(self) -> Formula:
        """That it is enabled."""
        action = self._columns.action(self.step.action) if self.step else None
        return self._encoding.guard(action, self._names)

    @cached_property
    def changed(self) -> dict[Symbol, Update]:
        """The updates of its columns and other symbols."""
        return {new.symbol: new for one in self._updates for new in self._columns.updates(one)}

    @cached_property
    def touched(self) -> frozenset[Symbol]:
        """The symbols that it reads or changes."""
        return self.guard.reads.union(self.changed, *(one.reads for one in self._macros.values()))

    @cached_property
    def _macros(self) -> dict[Symbol, Formula]:
        changed = self.changed.items()
        return {_next(symbol): self._encoding.macro(one, self._names) for symbol, one in changed}

    def changes(self, formula: Term) -> bool:
        """Whether it updates a symbol of a formula."""
        return not symbols_of(formula).isdisjoint(self.changed)

    def after(self, term: Term) -> Term:
        """Return a term with symbols that stand for the next state."""

        def read(atom: Apply) -> Term:
            return (
                Apply(_next(atom.symbol), atom.arguments) if atom.symbol in self.changed else atom
            )

        return transform(term, read)

    def written(self, formula: Term) -> Formula:
        """Return the text of a formula about both states."""
        return self._encoding.formula(formula, self._names, self._macros)


class Oracle:
    """The questions about one claim, whose `fairness` has a constant for each of its variables."""

    def __init__(
        self, fairness: Fairness, tables: Tables, facts: Sequence[Axiom], deadline: Deadline
    ) -> None:
        model = fairness.context.model
        self._fairness = fairness
        self._tables = tables
        self._deadline = deadline
        encoding = LightEncoding(model)
        self._solver = LightSolver(encoding.declarations)
        ghosts = (Update(ghost, row_of(ghost), FALSE) for ghost in fairness.symbols)
        self._start = _Transition(encoding, tables.columns, None, (*model.initial, *ghosts))
        self._state = _Transition(encoding, tables.columns)
        self._steps = [_Transition(encoding, tables.columns, step) for step in fairness.steps]
        self._tail = [_Transition(encoding, tables.columns, step) for step in fairness.tail]
        stated = (one.formula for one in (*model.axioms, *facts) if one.origin != "order")
        axioms = (*stated, *_orders(model), _products_grow())
        self._axioms = [self._state.written(self._plain(axiom)).text for axiom in axioms]
        proved = (*model.properties, *padding_invariants(model))
        self._proved = [Guess("inductive", (), one.formula) for one in proved]
        self._due = Guess("never", (), fairness.context.claim.after)
        self._up = Guess("always", (), fairness.up)
        self._given = frozenset((*self._proved, self._due, self._up))
        self._answers: dict[tuple[str, ...], tuple[int, ...] | None] = {}
        self._failed_at: dict[Guess, _Transition] = {}
        self._goals: dict[tuple[Guess, _Transition], Formula | None] = {}

    # --- questions ---

    def holds_initially(self, guess: Guess) -> bool:
        """Whether an invariant holds in the initial state."""
        goal = self._start.written(self._start.after(self._plain(guess.formula)))
        return self._refuted([f"(not {goal.text})"], []) is not None

    def contradiction(self, formula: Term, known: Sequence[Guess], *, in_tail: bool) -> Core | None:
        """Return the steps that a formula contradicts in a state in which the goal is due."""
        facts = [self._state.written(self._plain(formula)).text]
        for part in conjuncts(self._fairness.up) if in_tail else ():
            if isinstance(part, Quantified):  # E-matching has to be told that each role has a node
                facts.append(self._state.written(self._plain(part.body)).text)
        usable = (*self._proved, self._due, *([self._up] if in_tail else ()), *known)
        return self._refuted(
            facts, [(one, h) for one in usable for h in self._of(one, self._state)]
        )

    def check(
        self, guess: Guess, known: Sequence[Guess], ended: frozenset[str] = frozenset()
    ) -> Core | Failure:
        """Return the steps by which all actions keep a guess. Only an `every` heeds `ended`."""
        transitions = self._steps if guess.kind in ("inductive", "meanwhile") else self._tail
        if guess.kind == "every":
            transitions = self._endless(ended)
        suspect = self._failed_at.get(guess)
        used: set[Guess] = set()
        for transition in sorted(transitions, key=lambda one: one is not suspect):
            if (guess, transition) not in self._goals:
                goal = self._goal(guess, transition)
                self._goals[guess, transition] = None if goal == TRUE else transition.written(goal)
            if (written := self._goals[guess, transition]) is None:
                continue
            core = self._shown(guess, transition, written, known)
            if core is None:
                assert transition.step is not None
                self._failed_at[guess] = transition
                return Failure(transition.step.action)
            used |= core
        return frozenset(used)

    def ending(
        self, names: frozenset[str], known: Sequence[Guess], ended: frozenset[str]
    ) -> Core | None:
        """Return the steps by which the calls with some `names` cease to cause any event."""
        time = self._fairness.time
        used: set[Guess] = set()
        for transition in self._endless(ended):
            assert transition.step is not None
            action = transition.step.action
            for _, when in time.caused_by(action) if time.cause_of(action) in names else ():
                goal = transition.written(negation(self._tables.columns.term(when)))
                if (core := self._shown(self._up, transition, goal, known)) is None:
                    return None
                used |= core
        return frozenset(used)

    def _endless(self, ended: frozenset[str]) -> list[_Transition]:
        time = self._fairness.time
        causes = time.endless(self._fairness.tail, ended)
        return [one for one in self._tail if one.step and time.cause_of(one.step.action) in causes]

    def event_of(self, guess: Guess) -> Apply:
        """Return the event of a `never`."""
        events = map(self._fairness.events.event_of, conjuncts(guess.formula))
        return next(event for event in events if event is not None)

    # --- formulas ---

    def _plain(self, formula: Term) -> Term:
        """Return a formula with columns, and with constants for its free variables."""
        formula = self._tables.columns.term(formula)
        return instantiate(formula, constants_for(free_variables(formula)))

    def _waiting(self, guess: Guess) -> Term:
        if guess is self._due:
            return guess.formula
        return conjunction((guess.formula, self._fairness.awaited(self.event_of(guess))))

    def _goal(self, guess: Guess, transition: _Transition) -> Term:
        """Return what a step must show of a guess, for any value of its variables."""
        assert transition.step is not None
        if guess.kind == "never":
            waiting = self._plain(self._waiting(guess))
            event = self._plain(self.event_of(guess))
            assert isinstance(event, Apply)
            taken = self._tables.columns.term(transition.step.takes_or_postpones(event))
            same = (equal(transition.after(column), column) for column in event.arguments)
            stays = transition.after(waiting) if transition.changes(waiting) else TRUE
            return implication(waiting, conjunction((negation(taken), stays, *same)))
        formula = self._plain(guess.formula)
        if not transition.changes(formula):
            return TRUE
        if guess.kind in ("shrinks", "every"):
            return implication(transition.after(formula), formula)
        return transition.after(formula)

    def _of(self, known: Guess, transition: _Transition) -> list[Formula]:
        """Return what a step of the proof lets the later ones assume of a transition."""
        if known not in transition.hypotheses:
            formulas = self._hypotheses(known, transition)
            transition.hypotheses[known] = [*map(transition.written, formulas)]
        return transition.hypotheses[known]

    def _hypotheses(self, known: Guess, transition: _Transition) -> Iterator[Term]:
        if known.kind == "never":
            excluded = self._plain(forall(known.variables, negation(self._waiting(known))))
            yield excluded
            if transition.changes(excluded):
                yield transition.after(excluded)
        elif known.kind in ("shrinks", "every"):
            formula = self._tables.columns.term(known.formula)
            if not transition.changes(formula):
                return
            same = equivalence(transition.after(formula), formula)
            if known.edge is not None:  # E-matching would find no instance for an integer
                edges = known.edge, transition.after(known.edge)
                same = conjunction(instantiate(same, {known.variables[-1]: one}) for one in edges)
            yield self._plain(forall(known.variables, same))
        elif known.kind != "choose":
            yield self._plain(known.formula)

    def _answered_in_the_end(
        self, guess: Guess, transition: _Transition, known: Sequence[Guess]
    ) -> Iterator[tuple[Guess, Formula]]:
        """Yield that a call with fixed arguments is not unknown for ever; see `never_unknown`."""
        step = transition.step
        assert step is not None
        events = self._fairness.events
        site = events.calls.site_of(step.action)
        trigger = step.action.trigger
        if not (site and isinstance(trigger, Requested) and trigger.request == site.unknown):
            return
        others = (part for part in conjuncts(guess.formula) if events.event_of(part) is None)
        if any(symbol.mutable for part in others for symbol in symbols_of(part)):
            return
        event = self._plain(self.event_of(guess))
        assert isinstance(event, Apply)
        for one in (self._up, *(one for one in known if one.kind == "shrinks" and one.variables)):
            constants = constants_for(free_variables(one.formula).difference(one.variables))
            settled = [(one.variables, instantiate(one.formula, constants))]
            fact = events.calls.never_unknown(step, event, settled)
            yield one, transition.written(self._tables.columns.term(fact))

    # --- the solver ---

    def _shown(
        self, guess: Guess, transition: _Transition, goal: Formula, known: Sequence[Guess]
    ) -> Core | None:
        restates = guess.needs is not None and guess.needs.is_auxiliary
        usable = [*self._proved, *(one for one in known if restates or not one.is_auxiliary)]
        if guess.kind != "inductive":
            usable.append(self._due)
        if guess.kind not in ("inductive", "meanwhile"):
            usable.append(self._up)
        near = {s for s in transition.touched | goal.reads if s.kind != "phase"}
        if guess.kind == "meanwhile":  # an action may end it only because the goal already holds
            near.update(*(one.reads for one in self._of(self._due, transition)))
        hypotheses = [
            (one, formula)
            for one in usable
            for formula in self._of(one, transition)
            if one is self._up or not near.isdisjoint(formula.reads)
        ]
        if guess.kind == "never":
            hypotheses += self._answered_in_the_end(guess, transition, known)
        return self._refuted([transition.guard.text, f"(not {goal.text})"], hypotheses)

    def _refuted(
        self, facts: Sequence[str], hypotheses: Sequence[tuple[Guess, Formula]]
    ) -> Core | None:
        """Return the guesses whose hypotheses contradict some facts. Raises `OutOfTime`."""
        texts = [formula.text for _, formula in hypotheses]
        key = (*facts, *texts)
        if key not in self._answers:
            self._deadline.check()
            answer = self._solver.check(
                (*self._axioms, *facts), texts, _STEPS, self._deadline.remaining, model_based=False
            )
            self._answers[key] = answer.core if answer.status == "unsat" else None
        if (core := self._answers[key]) is None:
            return None
        return frozenset(hypotheses[position][0] for position in core) - self._given


def _next(symbol: Symbol) -> Symbol:
    return replace(symbol, name=f"next {symbol.name}")


def _orders(model: Model) -> Iterator[Term]:
    """Yield that ordered values have ranks. The axioms of an order would have many instances."""
    for declared in model.sorts_of(OrderedSort):
        low = Var("low", declared.sort)
        high = Var("high", declared.sort)
        rank = Symbol(f"rank of {declared.sort}", (declared.sort,), INT, mutable=False)
        ranked = Symbol(f"ranked {declared.sort}", (INT,), declared.sort, mutable=False)
        below = Apply(rank, (low,))
        above = Apply(rank, (high,))
        is_less = negation(at_most(above, below))
        yield forall((low, high), equivalence(Apply(declared.less, (low, high)), is_less))
        least = Apply(rank, (Apply(declared.zero, ()),))
        is_its_own = equal(Apply(ranked, (below,)), low)
        yield forall((low,), conjunction((is_its_own, at_most(least, below))))
        if declared.next is not None:
            yield forall((low, high), implication(Apply(declared.next, (low, high)), is_less))


def _products_grow() -> Term:
    """Return what a growing delay needs of a product, which the light encoding leaves open."""
    left = Var("left", INT)
    right = Var("right", INT)
    product = Arithmetic("*", left, right)
    are_positive = conjunction((at_most(ONE, left), at_most(ONE, right)))
    is_greater = conjunction((at_most(left, product), at_most(right, product)))
    return forall((left, right), implication(are_positive, is_greater))
