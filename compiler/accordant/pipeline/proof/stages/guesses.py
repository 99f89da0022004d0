"""Whole proofs that cost little to guess: those of the proof file, and of earlier runs.

A guess counts only if it proves every property. One that fails leaves no trace in the report.
"""

from collections.abc import Sequence

from accordant.diagnostics import SpecError
from accordant.model.claims import selects_all
from accordant.model.system import Model
from accordant.options.stages import Stage
from accordant.pipeline.proof.lemmas import (
    extended,
    is_proved,
    keep,
    stored,
    try_claims,
    try_with_derived,
    with_inferred,
    with_those_that_compile,
)
from accordant.pipeline.proof.obligations import Obstacle, Until
from accordant.pipeline.proof.stages.last_run import record
from accordant.pipeline.proof.stages.state import Guess, SpecState
from accordant.prove.lemmas import Declaration
from accordant.prove.quorums import prove_facts
from accordant.verdict import FactProved, Report
lazy from accordant.inference.derived import rewritten


def saved_proof(state: SpecState) -> None:
    """Replay the proof file. The first obligation that needs the prover's search ends this."""
    if (saved := state.saved) is None or (saved.inferred and not state.uses_inferred):
        return
    if saved.lemmas and not selects_all(state.one.model, state.options.only):
        return  # a selection would assume them, and not prove them
    state.progress(0, 1, "replaying the proof file")
    lemmas = _as_they_read(state, saved.lemmas)
    guess = (_inferred if saved.inferred else _derived)(state, lemmas, Until.UNSAVED)
    if guess is not None and not (lemmas and _has_dead_action(guess)):
        _accept(state, guess)


def cached_lemmas(state: SpecState) -> None:
    """Try the invariants of this very model, then the last run's if its claims were the same.

    With other claims the written proof comes first, since it may now need no lemma. It also does
    wherever needless lemmas could change a verdict: a liveness proof may use them, and they may
    show that a handler never runs. A run with an empty cache would not have them.
    """
    if not state.uses_inferred:
        return
    model = state.one.model
    try_inferred(state, next(stored(model, state.options.cache), ()))
    has_liveness_proof = any(claim.proof for claim in model.eventualities)
    if state.is_decided or has_liveness_proof or not state.last.has_claims_of(state.one):
        return
    guess = state.postponed = _with_last_lemmas(state)
    if guess is not None and _uses_lemmas(guess.report) and not _has_dead_action(guess):
        _accept(state, guess)


def last_lemmas(state: SpecState) -> None:
    """Try the lemmas of the last run, unless the written proof has a report."""
    if state.uses_inferred and state.report is None:
        _accept(state, state.postponed or _with_last_lemmas(state))


def earlier_lemmas(state: SpecState) -> tuple[Declaration, ...]:
    """Return the last run's inferred lemmas as single candidates, with its facts that hold.

    Lemmas about histories are of no use alone.
    """
    last = state.last
    is_wanted = state.uses_inferred and Stage.LAST_RUN not in state.options.skipped
    if not (is_wanted and last.inferred) or any(lemma.is_auxiliary for lemma in last.lemmas):
        return ()
    spec, lemmas = with_those_that_compile(state.one, _as_they_read(state, last.lemmas))
    facts = prove_facts(spec.model, state.options.cache)
    false = {fact.name for fact in facts if not isinstance(fact.verdict, FactProved)}
    return tuple(lemma for lemma in lemmas if lemma.name not in false)


def try_inferred(state: SpecState, lemmas: Sequence[Declaration]) -> None:
    """End the proof if some inferred lemmas complete it."""
    if tuple(lemmas) not in state.tried:
        state.tried.add(tuple(lemmas))
        _accept(state, _inferred(state, lemmas, Until.FAILURE))


def _with_last_lemmas(state: SpecState) -> Guess | None:
    last = state.last
    if not last.sufficed or last.lemmas in state.tried:
        return None
    state.progress(0, 1, "trying the lemmas of the last run")
    lemmas = _as_they_read(state, last.lemmas)
    if tuple(lemmas) in state.tried:
        return None
    state.tried |= {last.lemmas, tuple(lemmas)}
    if not (last.inferred or (lemmas := with_those_that_compile(state.one, lemmas)[1])):
        return None
    return (_inferred if last.inferred else _derived)(state, lemmas, Until.FAILURE)


def _as_they_read(state: SpecState, earlier: Sequence[Declaration]) -> list[Declaration]:
    """Return earlier lemmas as they read now, without those that are of no use."""
    lemmas = [*earlier]
    if any(lemma.term for lemma in lemmas):
        lemmas = [*rewritten(state.one.model, lemmas)]
    return [one for one in lemmas if one.text or (one.term and not state.options.needs_texts)]


def _accept(state: SpecState, guess: Guess | None) -> None:
    """End the proof with a guess, and store its lemmas for later runs."""
    if guess is None:
        return
    if guess.inferred:
        keep(state.one.model, guess.lemmas, state.options.cache)
    if state.uses_inferred:
        record(state.one, state.options.cache, guess.lemmas, inferred=guess.inferred)
    state.verdicts.waits = True  # so far they were only told as early ones
    state.conclude(guess.report)


def _inferred(state: SpecState, lemmas: Sequence[Declaration], until: Until) -> Guess | None:
    if state.options.needs_texts and not all(lemma.text for lemma in lemmas):
        return None
    try:
        model = extended(state.one, lemmas).model
    except SpecError, ValueError:
        return None
    if not _has_true_facts(state, model, lemmas):
        return None
    found = try_claims(model, state.options, state.guessing, state.findings, until)
    if isinstance(found, Obstacle) or not is_proved(found):
        return None
    return Guess(with_inferred(found, lemmas), lemmas, inferred=True)


def _derived(state: SpecState, earlier: Sequence[Declaration], until: Until) -> Guess | None:
    spec, lemmas = with_those_that_compile(state.one, [*earlier])
    if not _has_true_facts(state, spec.model, lemmas):
        return None
    found = try_with_derived(spec, lemmas, state.options, state.guessing, state.findings, until)
    if isinstance(found, Report) and is_proved(found):
        return Guess(found, lemmas, inferred=False)
    return None


def _has_true_facts(state: SpecState, model: Model, lemmas: Sequence[Declaration]) -> bool:
    """Whether the facts among some lemmas are proved, and their quorums are well defined."""
    names = {*(fact.name for fact in model.facts), *(quorum.name for quorum in model.quorums)}
    guessed = names.intersection(lemma.name for lemma in lemmas)
    facts = prove_facts(model, state.options.cache) if guessed else ()
    return all(isinstance(fact.verdict, FactProved) for fact in facts if fact.name in guessed)


def _has_dead_action(guess: Guess) -> bool:
    return any(finding.kind == "dead_action" for finding in guess.report.findings)


def _uses_lemmas(report: Report) -> bool:
    """Whether the proof of one of the spec's own claims uses a lemma that was added."""
    added = set(report.inferred.names)
    own = (result for result in report.properties if result.property.name not in added)
    return any(not added.isdisjoint(result.depends_on) for result in own)
