"""The candidate lemmas of one spec. They are derived when a step needs them, and stated later."""

from collections.abc import Collection, Iterable, Iterator, Sequence, Set
from contextlib import suppress
from dataclasses import replace
from functools import cached_property
from typing import Final

from msgspec import structs

from accordant.deadline import Deadline, OutOfTime, enter_phase
from accordant.frontend import Compiled, abstracted
from accordant.inference import lasting_outlines
from accordant.inference.derived import (
    Statements,
    first_candidates,
    further,
    outlines_of_call,
    supporting,
)
from accordant.inference.derived.analysis import Candidate, Flow, Kind
from accordant.model.system import Model, Property
from accordant.model.term import Term
from accordant.pipeline.proof.lemmas import of_loops, with_those_that_compile
from accordant.prove import VerifyOptions
from accordant.prove.lemmas import Declaration, spec_words
from accordant.stopwatch import timed
from accordant.verdict import Obligation

_DERIVATION: Final = 30.0
"""The most work for reading one set of candidates off the code."""


class Candidates:
    """Those for the `required` claims of a spec; see `prove.lemmas.in_instance.Pool`.

    The first ones suffice for most proofs, and the further ones come when a step still fails.
    `is_too_large`: a derivation has exceeded its limit on work.
    """

    def __init__(
        self, one: Compiled, required: Model, taken: Set[str], options: VerifyOptions, end: Deadline
    ) -> None:
        self._one = one
        self._required = required
        self._taken = taken
        self._options = options
        self._end = end
        self._flow: Flow | None = None
        self._rounds = [self._first, self._further]
        self._names: dict[Term, str] = {}
        self._supported: set[str] = set()
        self._before: dict[tuple[str, str], set[str]] = {}
        self._lemmas: dict[str, Declaration | None] = {}
        self.named: dict[str, Candidate] = {}
        self.of_kind: dict[Kind, set[str]] = {kind: set() for kind in Kind}
        self.is_too_large = False

    # --- deriving -----------------------------------------------------------------------------

    def more(self, dropped: Collection[str]) -> list[Property]:
        """Return the next new candidates. The last ones may prove some that were `dropped`."""
        unsupported = sorted(self._supportable(dropped) - self._supported)
        enter_phase(0, 1, "deriving lemmas from the code")
        with timed("deriving lemmas"):
            try:
                while self._rounds:
                    if found := [*self._added(self._rounds.pop(0)())]:
                        return found
                if unsupported and self._flow is not None:
                    self._supported.update(unsupported)
                    goals = [self.named[name] for name in unsupported]
                    found = [*self._added(supporting(self._flow, self._limit(), goals))]
                    self._supported.update(one.name for one in found)
                    return found
            except OutOfTime:
                self.is_too_large = self._end.remaining > 0
        return []

    def _supportable(self, dropped: Collection[str]) -> set[str]:
        """Return the preconditions among some candidates, and all guesses like those among them."""
        guesses = self.of_kind[Kind.GUESS]
        subjects = {self.named[name].subject for name in guesses.intersection(dropped)}
        alike = {name for name in guesses if self.named[name].subject in subjects}
        return alike | self.of_kind[Kind.PRECONDITION].intersection(dropped)

    def _limit(self) -> Deadline:
        return self._end.after_work(_DERIVATION)

    def _first(self) -> list[Candidate]:
        self._flow = Flow(self._required, self._limit(), self._options.cache)
        return first_candidates(self._flow)

    def _further(self) -> list[Candidate]:
        return further(self._flow, self._limit(), of_loops(self._one)) if self._flow else []

    def _added(self, candidates: Iterable[Candidate]) -> Iterator[Property]:
        for candidate in candidates:
            if (name := self._names.get(candidate.formula)) is None:
                name = self._names[candidate.formula] = self._statements.name(candidate)
                self.named[name] = candidate
                yield Property("invariant", name, candidate.formula)
            self.of_kind[candidate.kind].add(name)
            if candidate.kind is Kind.PRECONDITION:
                goal = candidate.goal
                claim = goal if isinstance(goal, str) else self._names.get(goal.formula, "")
                self._before.setdefault((claim, candidate.action), set()).add(name)

    # --- what they are for --------------------------------------------------------------------

    def restated(self, name: str) -> list[str]:
        """Return the claims that a candidate says again, such as for a delayed call."""
        outlines = outlines_of_call(self._required, self.named[name]) if name in self.named else ()
        return [outline.waiting for outline in outlines if outline.waiting]

    def preconditions(self, obligation: Obligation) -> set[str]:
        """Return the weakest preconditions of an obligation's claim at its step."""
        action = "" if obligation.action is None else obligation.action.name
        return self._before.get((obligation.name, action), set())

    def lasting(self) -> tuple[tuple[Term, ...], ...]:
        """Return what the advice on a failed proof would have to analyse the code again for."""
        with suppress(OutOfTime):
            return () if self._flow is None else lasting_outlines(self._flow)
        return ()

    # --- stating ------------------------------------------------------------------------------

    @cached_property
    def abstract(self) -> Model | None:
        """The spec's model with opaque payloads, if it has any."""
        return abstracted(self._one.protocol, self._one.model)

    @cached_property
    def _statements(self) -> Statements:
        model = self._one.model
        return Statements(
            model, spec_words(model, self._one.source.text) | self._taken, self.abstract
        )

    def declared(self, name: str) -> Declaration | None:
        """Return the lemma of a candidate with its text, which takes long to write."""
        if name not in self._lemmas:
            formula = self._statements.formula(self.named[name])
            lemma = formula and self._statements.declaration(name, formula)
            is_usable = lemma is not None and (lemma.text or not self._options.needs_texts)
            self._lemmas[name] = lemma if is_usable else None
        return self._lemmas[name]

    def stated(self, names: Set[str], earlier: Sequence[Declaration]) -> Compiled:
        """Return the spec with the `earlier` lemmas, and those that some candidates have."""
        terms, compiled = [], [*earlier]
        for name in (name for name in self.named if name in names):
            if (formula := self._statements.formula(self.named[name])) is None:
                continue
            if self._options.needs_texts or self._statements.needs_text(formula):
                compiled += filter(None, [self.declared(name)])
            else:
                terms.append(Property("invariant", name, formula))
        spec, _ = with_those_that_compile(self._one, compiled)
        properties = (*spec.model.properties, *terms)
        return replace(spec, model=structs.replace(spec.model, properties=properties))
