"""Evidence for one obligation at a time, the cheapest first."""

from __future__ import annotations

import time
from collections.abc import Iterator
from dataclasses import dataclass

from msgspec.structs import replace

from accordant.cache import Cache, key_of
from accordant.certify.clauses import Clauses
from accordant.certify.drafts import COROLLARY, Draft
from accordant.certify.instantiation import instances
from accordant.certify.triggers import Tactic
from accordant.model.system import Model
from accordant.model.term import symbols_of
from accordant.proofcheck import smtlib
from accordant.proofcheck.certificate import Evidence
from accordant.proofcheck.encoding import Encoder
from accordant.proofcheck.instances import Ground
from accordant.proofcheck.obligations import Obligation

TACTICS = (Tactic(500_000), Tactic(1_000_000, 0, models=True), Tactic(1_000_000, 3, backward=True))


def hypotheses(model: Model, draft: Draft, obligation: Obligation) -> tuple[str, ...]:
    """Return the prover's core, and the background that its encodings have built in."""
    step, known = obligation.step, obligation.hypotheses
    action = step.action.name if step.action else None if obligation.after else COROLLARY
    core = {obligation.claim, *draft.cores.get((obligation.claim, action), ())}
    terms = (obligation.goal, *step.enabled, *(known[name] for name in core if name in known))
    symbols = frozenset().union(*map(symbols_of, terms))
    core.update(f"unique {symbol}" for symbol in symbols)
    core.update(f"{symbol}: not negative" for symbol in symbols)
    for axiom in model.axioms:
        own = symbols_of(axiom.formula)
        if axiom.origin == "single" or (
            axiom.origin in ("order", "option", "quorum")
            and {s for s in own if s.arguments} <= symbols
        ):
            core.add(axiom.name)
    return tuple(name for name in known if name in core)


@dataclass(frozen=True)
class Finder:
    """Offers the prover's core; then instances for it; and last all hypotheses.

    What took a search is kept in the `cache` and offered first the next time.
    """

    model: Model
    draft: Draft
    cache: Cache | None
    solver: str

    def __call__(
        self, obligation: Obligation, encoder: Encoder, until: float
    ) -> Iterator[Evidence]:
        """Yield evidence until the checker is content."""
        core = Evidence(hypotheses(self.model, self.draft, obligation))
        query = encoder.query(obligation, core)
        key = key_of("evidence", smtlib.text(query.formulas)) if self.cache else ""
        if self.cache and (known := self.cache.get(key, Evidence)) is not None:
            yield known
        if self.solver == "cvc5":  # with instances, any solver will do
            yield core
        every = Evidence(tuple(obligation.hypotheses))
        for found in _searched(obligation, encoder, core, until):
            if self.cache:
                self.cache.put(key, found)
            yield found
        yield every


def _searched(
    obligation: Obligation, encoder: Encoder, start: Evidence, until: float
) -> Iterator[Evidence]:
    signature, query = encoder.signature, encoder.query(obligation, start)
    ground = Ground(signature, query.formulas)
    clauses = Clauses(ground, Ground(signature, query.laws))
    for tactic in TACTICS:
        if (
            time.monotonic() < until
            and (found := instances(signature, clauses, tactic, until)) is not None
        ):
            yield replace(start, instances=tuple(found))
