"""Evidence for one obligation at a time, the cheapest first."""

import time
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import Final, NamedTuple

from msgspec.structs import replace

from accordant.cache import Cache, key_of
from accordant.certify.clauses import Clauses, Lists
from accordant.certify.drafts import COROLLARY, Draft
from accordant.certify.lists import (
    LIST_ATTEMPTS,
    ListAttempt,
    ListSearch,
    has_list_binder,
    uses_lists,
)
from accordant.certify.matching import as_hints, matched
from accordant.certify.models import Refinement
from accordant.certify.sums import Sums
from accordant.certify.triggers import Tactic, Triggers
from accordant.model.probes import guard_parts
from accordant.model.sorts import ListSort
from accordant.model.system import Model
from accordant.model.term import Sum, Term, symbols_of
from accordant.proofcheck import smtlib
from accordant.proofcheck.certificate import Evidence
from accordant.proofcheck.check import NoEvidence, Verdict
from accordant.proofcheck.encoding import Encoder
from accordant.proofcheck.instances import Ground
from accordant.proofcheck.obligations import Obligation

_BUILT_IN: Final = (": irreflexive", ": transitive", ": total")
"""The axioms of an order that a query without quantifiers does not need."""

_ALL: Final = 40
"""With more hypotheses at once, cvc5 has no chance."""

_CONSTRUCTORS: Final = ("unit", "entry", "+", "slice", "prefix")

_OFTEN: Final = 12
"""A goal is offered without a guard once so many obligations have had it."""

_FAILURES: Final = 2

_WIDE: Final = 4
"""From so many columns in an option, the checker's encoding by columns is offered first. The locks
of `sharded_store` have six, and no search confirms its proof otherwise."""

_SHARE: Final = 0.15
"""The searches for one obligation get this share of the time left, but at least `_LONG`."""

_LONG: Final = 30.0
"""Seconds from which the searches for one obligation count as long."""

_NOT_AGAIN: Final = "an earlier run found no proof; a higher --timeout tries again"

_CHEAP: Final = 4
"""So many attempts are made for a claim that stays unconfirmed whatever they find."""


class _Attempt(NamedTuple):
    """E-matching by a tactic, or so much work of model-based instantiation.

    `lists`: the laws of lists to use. `wide`: with all axioms.
    `sums`: the stage of the laws about sums. `product`: into how many clauses a formula may be
    multiplied out. `rows`: with the cases of each updated row, and only if there is one.
    `columns`: with options as functions.
    """

    how: Tactic | int
    lists: Lists = "all"
    wide: bool = False
    sums: int = 0
    seed: int = 0
    product: int = 0
    rows: bool = False
    columns: bool = False


_ATTEMPTS: Final = (
    _Attempt(Tactic(300_000, witnesses=False), "order"),
    _Attempt(Tactic(300_000, witnesses=False), "order", rows=True),
    _Attempt(Tactic(500_000), "order"),
    _Attempt(Tactic(300_000, witnesses=False), "order", product=32),
    _Attempt(Tactic(2_000_000, depth=14, covers=True), "order"),
    _Attempt(Tactic(500_000), "positions"),
    _Attempt(Tactic(500_000, backward=True), "positions"),
    _Attempt(300_000, "order"),
    _Attempt(300_000),
    _Attempt(Tactic(1_000_000, depth=20), "positions", seed=1),
    _Attempt(Tactic(2_000_000, backward=True), wide=True),
    _Attempt(Tactic(2_000_000, backward=True), product=32, columns=True),
    _Attempt(1_500_000, wide=True, sums=1, seed=1),
    _Attempt(3_000_000, "order", seed=2),
)


def _has_few_laws(attempt: _Attempt) -> bool:
    """Whether it does without extensionality of maps too, as the prover's first attempts do."""
    return isinstance(attempt.how, Tactic) and attempt.how.covers


_OVER_ROWS: Final = (
    _Attempt(300_000, columns=True),
    _Attempt(1_500_000, sums=1, seed=1, columns=True),
)
"""These come first for sums beside rows. Otherwise a sum has a variable for each column."""


@dataclass(frozen=True)
class Finder:
    """Offers the prover's core; then instances for it; and last all hypotheses.

    What took a search is kept in the `cache` and offered first the next time. Once a long search
    has failed, the other obligations of its claim get only the cheap ones. That also applies after
    an obligation that is named among those `undecided` in another part of the proof.

    The `saved` evidence comes before all else. An obligation that a run with at least this
    `timeout` has left undecided gets no attempt.
    """

    model: Model
    draft: Draft
    cache: Cache | None
    solver: str
    uses: tuple[str, ...] = ()  # further hypotheses for every core
    undecided: frozenset[str] = frozenset()
    saved: Mapping[str, Evidence] = frozendict()
    timeout: float | None = None

    def __call__(
        self, obligation: Obligation, encoder: Encoder, until: float
    ) -> Iterator[Evidence]:
        """Yield evidence until the checker is content."""
        if obligation.name in self.saved:
            yield self.saved[obligation.name]
        yield from self._without_guard(obligation)
        core, formulas, key = self._first_query(obligation, encoder)
        if self.cache and (known := self.cache.get(key, Evidence)) is not None:
            yield known
        tried = self.cache and self.timeout and self.cache.get(self._in_vain(key), float)
        if tried and self.timeout and self.timeout <= tried:
            raise NoEvidence(_NOT_AGAIN, core)
        has_sums = any(isinstance(encoder.binders.get(n), Sum) for n in smtlib.atoms(formulas))
        is_plain = not has_sums and not uses_lists(encoder, formulas)
        if is_plain and not self._wide_options.isdisjoint(core.uses):
            yield replace(core, columns=True)
        if self.solver == "cvc5":  # it seldom needs instances, and with them any solver will do
            yield core
        if is_plain and self._wide_options and self._wide_options.isdisjoint(core.uses):
            yield replace(core, columns=True)  # in such a model, it also helps with narrow options
        has_lists = any(isinstance(of, ListSort) for of in encoder.collections.values())
        general = [
            a if has_lists or _has_few_laws(a) else a._replace(lists="all")
            for a in _ATTEMPTS
            if not (has_sums and isinstance(a.how, Tactic))
        ]
        attempts: list[_Attempt | ListAttempt] = [*general]
        if has_list_binder(encoder, formulas):
            attempts[:0] = LIST_ATTEMPTS
        elif uses_lists(encoder, formulas):  # before model-based instantiation, which is slow
            first = next(i for i, a in enumerate(general) if not isinstance(a.how, Tactic))
            attempts.insert(first, LIST_ATTEMPTS[0])
        elif has_sums and not self._rows.isdisjoint(core.uses):
            attempts[:0] = _OVER_ROWS
            if self.solver == "cvc5":  # the sums may be irrelevant
                yield replace(core, columns=True)
        attempts = [*dict.fromkeys(attempts)]
        if obligation.name in self.undecided:
            self._hard_claims.add(obligation.claim)
        if obligation.claim in self._hard_claims:
            del attempts[_CHEAP:]
        start = time.monotonic()
        end = min(until, start + max(_LONG, _SHARE * (until - start)))
        for attempt in attempts:
            if time.monotonic() >= end:
                break
            if found := self._searched(obligation, encoder, core, attempt, has_sums, end):
                if self.cache:
                    self.cache.put(key, found)
                yield found
        took_long = time.monotonic() - start >= _LONG
        if is_plain and not self._wide_options and not self._rows.isdisjoint(core.uses):
            yield replace(core, columns=True)  # as for a formula that reads a row several times
        yield replace(core, finite=True)
        has_few = len(obligation.hypotheses) <= _ALL
        if has_few:
            yield Evidence(tuple(obligation.hypotheses), finite=True)
        if took_long:
            self._hard_claims.add(obligation.claim)
        if not has_few:
            raise NoEvidence

    def is_obvious(self, evidence: Evidence) -> bool:
        """Whether it is among the first offers, which need no search and hardly fail."""
        columns = evidence.columns and bool(self._wide_options)
        return evidence == Evidence(evidence.uses, ignores=evidence.ignores, columns=columns)

    def note_undecided(
        self, obligations: Iterable[Obligation], verdicts: Iterable[Verdict]
    ) -> None:
        """Remember where all attempts have failed, so that the next run does not repeat them."""
        names = {v.name for v in verdicts if v.cause == "solver_gave_up" and v.reason != _NOT_AGAIN}
        if self.cache and self.timeout and names:
            encoder = Encoder(self.model)
            for obligation in (one for one in obligations if one.name in names):
                key = self._first_query(obligation, encoder)[2]
                self.cache.put(self._in_vain(key), self.timeout)

    def _in_vain(self, key: str) -> str:
        return f"undecided by {self.solver} {key}"

    def _first_query(
        self, obligation: Obligation, encoder: Encoder
    ) -> tuple[Evidence, tuple[smtlib.Expr, ...], str]:
        """Return the prover's core, the formulas of its query, and their key in the cache."""
        ignores = self._ignored(obligation)
        core = Evidence(self._core(obligation, ignores), ignores=ignores)
        formulas = encoder.query(obligation, core).formulas
        return core, formulas, key_of("evidence", smtlib.text(formulas)) if self.cache else ""

    def _without_guard(self, obligation: Obligation) -> Iterator[Evidence]:
        """Offer to ignore the guard, if many steps have the same goal and that has not failed.

        The solver then gets the same question for all of them, and answers it once. A failure can
        take it seconds, so there are no more offers after a few.
        """
        if self.solver != "cvc5" or len(self._need_guards) >= _FAILURES:
            return
        key = obligation.claim, obligation.goal
        self._goals[key] += 1
        if self._goals[key] >= _OFTEN and key not in self._need_guards:
            ignores = tuple(range(len(obligation.step.enabled)))
            yield Evidence(self._core(obligation, ignores), ignores=ignores)
            self._need_guards.add(key)

    @cached_property
    def _wide_options(self) -> set[str]:
        """The hypotheses which say that a wide option has one content."""
        return {f"unique {symbol}" for symbol in self.model.symbols if symbol.unique >= _WIDE}

    @cached_property
    def _rows(self) -> set[str]:
        """The hypotheses which say that an option with several columns has one content."""
        return {f"unique {symbol}" for symbol in self.model.symbols if symbol.unique > 1}

    @cached_property
    def _goals(self) -> Counter[tuple[str, Term]]:
        return Counter()

    @cached_property
    def _hard_claims(self) -> set[str]:
        return set()

    @cached_property
    def _need_guards(self) -> set[tuple[str, Term]]:
        return set()

    @cached_property
    def _guard_parts(self) -> dict[str, dict[Term, str]]:
        return guard_parts(self.model)

    def _ignored(self, obligation: Obligation) -> tuple[int, ...]:
        """Return the positions of the parts of a probe's guard that the prover's core lacks."""
        step = obligation.step
        name = step.action.name if step.action else ""
        if (core := self.draft.cores.get((obligation.claim, name))) is None:
            return ()
        parts = self._guard_parts.get(name, {}).items()
        unused = {step.before(part) for part, own in parts if own not in core}
        # Two parts that differ only in the names of their variables are one to the checker.
        unused -= {step.before(part) for part, own in parts if own in core}
        return tuple(number for number, part in enumerate(step.enabled) if part in unused)

    def _core(self, obligation: Obligation, ignores: tuple[int, ...]) -> tuple[str, ...]:
        """Return the prover's core, and the background that its encodings have built in."""
        step, known = obligation.step, obligation.hypotheses
        action = step.action.name if step.action else None if obligation.after else COROLLARY
        core = {obligation.claim, *self.uses, *self.draft.cores.get((obligation.claim, action), ())}
        needed = (part for number, part in enumerate(step.enabled) if number not in ignores)
        terms = (obligation.goal, *needed, *(known[name] for name in core if name in known))
        symbols = frozenset().union(*map(symbols_of, terms))
        core.update(f"unique {symbol}" for symbol in symbols)
        core.update(f"{symbol}: not negative" for symbol in symbols)
        for axiom in self.model.axioms:
            applies = {
                symbol for symbol in symbols_of(axiom.formula) if symbol.arguments
            } <= symbols
            if applies and axiom.origin in ("single", "order", "option", "quorum"):
                core.add(axiom.name)
        return tuple(name for name in known if name in core)

    def _searched(
        self,
        obligation: Obligation,
        encoder: Encoder,
        core: Evidence,
        attempt: _Attempt | ListAttempt,
        has_sums: bool,
        until: float,
    ) -> Evidence | None:
        own = {p.name for p in self.model.properties} | {f.name for f in self.model.facts}
        own.update(one.name for action in self.model.actions for one in action.assertions)
        uses = (
            n for n in obligation.hypotheses if n in core.uses or (attempt.wide and n not in own)
        )
        evidence = replace(core, uses=tuple(n for n in uses if not n.endswith(_BUILT_IN)))
        if isinstance(attempt, ListAttempt):
            return ListSearch(encoder, obligation, evidence, attempt).run(until)
        evidence = replace(evidence, columns=attempt.columns)
        signature, fixed = encoder.signature, {}
        if has_sums:
            formulas = encoder.query(obligation, evidence).formulas
            sums = Sums(encoder, formulas, attempt.sums, goal=obligation.goal)
            evidence, fixed = replace(evidence, laws=tuple(sums.laws)), sums.fixed
        query = encoder.query(obligation, evidence)
        ground, laws = Ground(signature, query.formulas), Ground(signature, query.laws)
        clauses = Clauses(ground, laws, fixed, attempt.product, _has_few_laws(attempt))
        clauses.keep(attempt.lists)
        if attempt.rows and not clauses.split_rows():
            return None
        if isinstance(attempt.how, Tactic):
            found = matched(Triggers(signature, clauses, attempt.how), attempt.seed, until)
        else:
            built = (
                name for name, one in encoder.operations.items() if one.operator in _CONSTRUCTORS
            )
            try:
                search = Refinement(signature, clauses, {*encoder.binders, *built}, attempt.seed)
                found = search.run(attempt.how, until)
            except SyntaxError, RecursionError:  # a term is too deep for Python's compiler
                return None
        return None if found is None else replace(evidence, instances=as_hints(clauses, found))
