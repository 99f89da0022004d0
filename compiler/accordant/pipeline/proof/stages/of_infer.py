"""The stages of `infer`, which ends with invariants and searches for no bug."""

import dataclasses
import os
from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Final

from accordant.cache import RunCache
from accordant.deadline import Deadline
from accordant.diagnostics import Source
from accordant.frontend import Compiled, compile_source
from accordant.inference import Found, Options, find_in_parallel, patience_for
from accordant.options.stages import Stage
from accordant.pipeline.proof.lemmas import decide_claims, decide_with_derived, extended, remembered
from accordant.pipeline.proof.obligations import Engine, ProofState, run
from accordant.pipeline.proof.stages.inference import compiling
from accordant.pipeline.proof.stages.of_spec import prove_without_inference
from accordant.pipeline.proof.stages.selection import select
from accordant.prove import VerifyOptions
from accordant.prove.lemmas import text_of
from accordant.prove.obligations import Observer, Progress
from accordant.verdict import FactProved, Report


@dataclass(kw_only=True)
class _State(ProofState):
    """The search for the invariants of `one` spec, with a `seed` and until an `end`."""

    one: Compiled
    seed: int
    end: Deadline
    found: Found = field(default_factory=lambda: Found((), False))


def invariants_of(
    one: Compiled, options: VerifyOptions, seed: int, end: Deadline, progress: Progress
) -> Found:
    """Return invariants for a spec. They are `complete` only if the verifier has accepted them."""
    state = _State(options=options, observer=Observer(progress), one=one, seed=seed, end=end)
    run(_ENGINES, state)
    return state.found


def _cached_lemmas(state: _State) -> None:
    if invariants := remembered(state.one, state.options.cache):
        _check(state, Found(invariants, True))
        state.is_decided = True


def _derived_lemmas(state: _State) -> None:
    """End without invariants if the derived lemmas suffice: those of tasks are bookkeeping."""
    one = state.one
    options = dataclasses.replace(state.options, cache=RunCache(state.options.cache))
    if not (one.model.tasks or one.model.outlines):
        return
    if (chosen := select(one, options, state.observer)).suffice:
        report = decide_with_derived(chosen.spec, chosen.lemmas, options)
        state.is_decided = _objection(report) is None
        state.found = Found((), state.is_decided)


def _inference(state: _State) -> None:
    one, jobs = state.one, state.options.jobs
    # The lemmas of a simplified model may not carry over.
    for simplify in (True, False):
        name = os.path.abspath(one.source.path)
        options = Options(
            state.end.remaining, state.seed, jobs, state.options.cache, name=name, simplify=simplify
        )
        options = dataclasses.replace(options, patience=patience_for(state.options.timeout))
        found = find_in_parallel(one.model, options, jobs - 1, partial(state.progress, 0, 1))
        _check(state, _without_needless_facts(state, compiling(one, found)))
        if state.found.complete or not state.found.simplified or state.end.remaining <= 0:
            return


def _without_needless_facts(state: _State, found: Found) -> Found:
    """Return nothing for a spec that is proved as it is. An unsat core may still name a fact."""
    if not (found.complete and found.invariants):
        return found
    stated = len(state.one.model.properties)
    has_lemmas = len(extended(state.one, found.invariants).model.properties) > stated
    if has_lemmas or _objection(decide_claims(state.one.model, state.options)) is not None:
        return found
    return dataclasses.replace(found, invariants=())


_ENGINES: Final[Sequence[Engine[_State]]] = (
    Engine(Stage.CACHED, _cached_lemmas),
    Engine(Stage.DERIVED, _derived_lemmas),
    Engine(Stage.INFERENCE, _inference),
)


def _check(state: _State, found: Found) -> None:
    """Take a result. What it says of its own success counts only if the verifier agrees."""
    if found.complete:
        report = decide_claims(extended(state.one, found.invariants).model, state.options)
        if why := _objection(report):
            found = Found(found.invariants, False, why, simplified=found.simplified)
    state.found = found


def without_derived(one: Compiled, found: Found, options: VerifyOptions) -> Found:
    """Return a proof without the lemmas that the verifier derives, if it proves the spec so."""
    own = tuple(declaration for declaration in found.invariants if not declaration.derived)
    if own == found.invariants:
        return found
    source = Source(one.source.path, f"{one.source.text.rstrip()}\n\n{text_of(own)}")
    written = compile_source(source, one.protocol.imports)
    written = dataclasses.replace(written, model=written.model.with_marks)
    if _objection(prove_without_inference(written, options)) is not None:
        return found
    return dataclasses.replace(found, invariants=own)


def _objection(report: Report) -> str | None:
    """Return why the report of the ordinary verifier is no proof; None if it is one."""
    if any(result.status != "proved" for result in report.properties):
        return "the inferred invariants could not be proved again"
    faults = [
        f"{f.name} is not proved" for f in report.facts if not isinstance(f.verdict, FactProved)
    ]
    faults += [f.message for f in report.findings if f.severity == "error" or f.undecided]
    faults += [f"{r.property.name} is true of any code" for r in report.properties if r.is_vacuous]
    return f"{faults[0]} (run `accordant verify` for details)" if faults else None
