"""The proof of a spec with inferred invariants.

An inferred invariant is a declaration of the language. The spec is compiled with it and verified
like any other, so inference is not trusted.
"""

from __future__ import annotations

import math
import os
import re
import time
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence, Set
from dataclasses import replace
from functools import partial
from itertools import count
from typing import TYPE_CHECKING

from msgspec import structs

from accordant.deadline import Deadline, allowance, budget, time_left
from accordant.describe.failure import lacks_fact
from accordant.describe.infer import exhausted_note, postponed_notes, unfinished_notes
from accordant.describe.spellings.advice import spelling_advice
from accordant.diagnostics import SpecError
from accordant.finite.successors import apply
from accordant.frontend import Compiled
from accordant.inference.declaration import Declaration, claims, text_of
from accordant.model.claims import selects_all
from accordant.model.system import Model
from accordant.modelcheck.background import Beside, Question
from accordant.modelcheck.confirm import confirm_step, confirmed
from accordant.modelcheck.needs import counterexample_sizes
from accordant.pipeline.claims import FIRST_CHECK, Progress, VerifyOptions, verify
from accordant.pipeline.declarations import claim_names
from accordant.pipeline.declarations import extended as extended
from accordant.pipeline.declarations import keep as keep
from accordant.pipeline.declarations import remembered as remembered
from accordant.pipeline.declarations import stored as stored
from accordant.pipeline.derived import verify_with_derived
from accordant.pipeline.linearizable import Tell, with_objects
from accordant.pipeline.time_limit import report_in_time
from accordant.verdict import (
    Counterexample,
    FactResult,
    Inferred,
    NotReached,
    Obligation,
    ObligationResult,
    PropertyResult,
    Proved,
    Reachable,
    Refuted,
    Report,
    Result,
    Unknown,
    report_so_far,
)

if TYPE_CHECKING:
    from accordant.inference.find import Found

INFER_SECONDS = 240.0
"""Seconds for which invariants are looked for if only the search for executions is limited."""

_RESERVE = 0.1
"""The share of the time limit that is kept for checking what the searches have found."""

_SEED_STEP = 100_000
"""The distance between the seeds of attempts; those of the portfolio's workers lie between."""

_FIRST_SEARCH = 2.0
"""The work of the search for executions before inference, for all properties together."""

_SCENARIO_SHARE = 0.25
"""The share of inference's time for undecided scenarios that expect a violation."""

_LEAST = 1.0
"""Seconds without which the search for invariants does not begin."""

_RETRIES = 2
"""Inference that has run out of candidates gets so many further seeds."""

_NOTICEABLE = 20.0
"""Seconds of further waiting from which it is worth saying that inference has ended."""

_FACT_SECONDS = 30.0
"""Seconds at most for finding out which quorum facts a proof lacks."""

_LEMMA_WORK = 2.5
"""The work for a counterexample to a lemma, before it is suggested."""

_ATTEMPT_SECONDS = 60.0
"""Seconds at most for verifying a spec with the lemmas of a search that failed."""


def compiling(one: Compiled, found: Found) -> Found:
    """Return a result, or a failure if the spec does not compile with its declarations."""
    try:
        if found.invariants:
            extended(one, found.invariants)
    except (SpecError, ValueError):
        reason = "the spec cannot state the lemmas that were found"
        return replace(found, invariants=(), complete=False, reason=reason, proved=(), nearly=())
    return found


def verify_with_found(
    one: Compiled,
    options: VerifyOptions,
    progress: Progress,
    seconds: float,
    on_verdict: Callable[[Result], None] = lambda result: None,
    announce: Callable[[str], None] = lambda text: None,
    reached: Tell = lambda result: None,
) -> Report:
    """Verify a spec; where its own invariants do not suffice, with those that are found.

    Those that were found before are used at once. What an execution refutes needs none, so there is
    a quick look for one first. For what is neither proved nor refuted then, invariants are looked
    for, so many `seconds` at most, and executions beside that, as long as the options say. What is
    found first ends the other search. Inference that gives up early starts again with another seed.
    `announce` is called when inference has ended, and the other search goes on. `reached` gets the
    verdicts that are held back from `on_verdict`, since inference may add to them.
    """
    if one.model.linearizabilities and options.objects:

        def rest(
            model: Model, inner: VerifyOptions, progress: Progress, on_verdict: Tell
        ) -> Report:
            return verify_with_found(
                replace(one, model=model), inner, progress, seconds, on_verdict, announce, reached
            )

        return with_objects(one.model, options, progress, on_verdict, rest)
    start, options = time.monotonic(), replace(options, advisor=_advice)

    def work(progress: Progress, on_verdict: Callable[[Result], None]) -> Report:
        return _verify_with_found(one, options, progress, seconds, on_verdict, announce, reached)

    report = report_in_time(one.model, options.timeout, options.only, progress, on_verdict, work)
    return structs.replace(report, seconds=time.monotonic() - start)


def _advice(
    model: Model, obligations: Sequence[Obligation], seconds: float
) -> Mapping[Obligation, set[str]]:
    from accordant.inference.advisor import needs

    return needs(model, obligations, seconds)


def _verify_with_found(
    one: Compiled,
    options: VerifyOptions,
    progress: Progress,
    seconds: float,
    on_verdict: Callable[[Result], None],
    announce: Callable[[str], None],
    reached: Tell,
) -> Report:
    wanted = sum(p.kind == "safety" for p in one.model.properties)
    claimed = wanted or any(action.assertions for action in one.model.actions)
    if not (claimed and selects_all(one.model, options.only)):
        return verify_with_derived(one, options, progress, on_verdict)
    quick = options  # these differ only for a spec that is not proved
    if seconds >= _LEAST:
        quick = replace(options, claim_search_seconds=max(_LEAST, _FIRST_SEARCH / max(1, wanted)))
        if known := remembered(one, options.cache):
            report = _verify_with(one, known, quick, progress, reached)
            if _is_proved(report):
                return _report_rest(report, on_verdict)
    waiting = _Waiting(on_verdict, reached)
    report = verify_with_derived(one, quick, progress, waiting)
    derived = report.inferred
    is_hurried = quick.before_inference and all(r.status != "refuted" for r in report.properties)
    facts = missing_facts_of(one, (), report, options)
    if facts and seconds >= _LEAST:
        complete = _verify_with(one, facts, replace(options, search=False), progress)
        if _is_proved(complete):
            complete = _verify_with(one, facts, options, progress, reached)
        if _is_proved(complete):
            keep(one.model, facts, options.cache)
            return _report_rest(complete, on_verdict, waiting.reported)
    inferred = Inferred(facts=_named(facts))
    usable = time_left() - min(_RESERVE * options.timeout, time_left() / 2)
    scenario_work = min(options.search_seconds, seconds * _SCENARIO_SHARE)
    searching = max(options.search_seconds, seconds if options.endless else 0)
    seconds = min(seconds, usable)
    unproved = [result for result in report.properties if result.status == "unknown"]
    if unproved and report.status not in ("refuted", "vacuous") and seconds >= _LEAST:
        names = [result.property.name for result in unproved if result.execution is not None]
        work = math.inf if searching >= options.timeout else searching
        until = Deadline(min(time_left(), usable + _LEAST))  # for the search's last answers
        hints = counterexample_sizes(one.model, report.obligations)
        question = Question(
            one.model, tuple(names), work, hints, options.endless, options.seed, options.jobs
        )
        with Beside(question) as search:
            open_ = {result.property.name for result in unproved}
            end = Deadline(seconds)
            if any(result.status == "unknown" for result in report.scenarios):
                with budget(seconds / 2):
                    report = _with_scenarios_again(report, search, progress, scenario_work)
                seconds = end.remaining
            found = None
            # The lemmas of a simplified model may not carry over.
            for simplify in () if report.status == "refuted" else (True, False):
                left = seconds if simplify else end.remaining
                found = _attempts(one, options, search, progress, left, open_, simplify)
                found = found and compiling(one, found)
                if found is not None and (found.complete or open_ <= {*found.proved}):
                    complete = _verify_with(one, found.invariants, quick, progress, reached)
                    if _is_proved(complete):
                        keep(one.model, found.invariants, options.cache)
                        return _report_rest(complete, on_verdict, waiting.reported)
                if found is None or not found.simplified or end.remaining < _LEAST:
                    break
            if found is not None:
                found = unrefuted(one, found, options.seed)
                report = _with_some_proved(one, found, report, options, progress)
                inferred = report.inferred
                left = min(work, until.remaining)
                if found.exhausted and not search.has_ended and left > _NOTICEABLE:
                    announce(exhausted_note(open_ - {*found.proved}, left))
                progress(0, 1, "searching for a counterexample to the unproved properties")
                search.wait(until.remaining)
            report = _with_answers(report, search.answers)
    if unproved and is_hurried and report.status != "refuted":
        report = _with_liveness_again(report, options, progress)
    if report.status == "refuted":
        inferred = Inferred(notes=postponed_notes(report) if seconds >= _LEAST else ())
    # The report is still about the model with the derived lemmas.
    lemmas = (*derived.lemmas, *(pair for pair in inferred.lemmas if pair not in derived.lemmas))
    inferred = structs.replace(
        inferred, names=derived.names, text=derived.text, lemmas=lemmas, derived=derived.derived
    )
    return _report_rest(structs.replace(report, inferred=inferred), on_verdict, waiting.reported)


def _with_liveness_again(report: Report, options: VerifyOptions, progress: Progress) -> Report:
    """Give the time that is left to the liveness claims that a first look has not decided."""
    late = tuple(r.possibility.name for r in report.possibilities if r.status == "unknown")
    late += tuple(r.eventuality.name for r in report.eventualities if r.status == "unknown")
    if not late or time_left() < 2 * _LEAST:
        return report
    chosen = replace(options, only=late, timeout=time_left() - _LEAST, vacuity=False)
    again = verify(report.model, chosen, progress)
    possible = {result.possibility: result for result in again.possibilities}
    due = {result.eventuality: result for result in again.eventualities}
    return structs.replace(
        report,
        possibilities=tuple(possible.get(r.possibility, r) for r in report.possibilities),
        eventualities=tuple(due.get(r.eventuality, r) for r in report.eventualities),
    )


def _with_scenarios_again(
    report: Report, search: Beside, progress: Progress, work: float
) -> Report:
    """Give more work to undecided scenarios that expect the violation of an open claim."""
    from accordant.modelcheck.scenarios.search import decide, is_late

    deadline, results = allowance(work), list(report.scenarios)
    open_ = {result.property.name for result in report.properties if result.status == "unknown"}
    late = [i for i, r in enumerate(results) if r.scenario.expectation in open_ and is_late(r)]
    for done, i in enumerate(late):
        scenario, share = results[i].scenario, deadline.work_left / (len(late) - done)
        if share <= FIRST_CHECK:
            continue
        progress(0, 1, f"checking scenario {scenario.name}")
        results[i] = (
            search.unless_found(partial(decide, report.model, scenario, share)) or results[i]
        )
        if isinstance(verdict := results[i].verdict, Reachable):
            report = _with_answers(report, {verdict.name: verdict})
            break
    return structs.replace(report, scenarios=tuple(results))


def attempt_with(one: Compiled, found: Found, options: VerifyOptions, progress: Progress) -> Report:
    """Return the report on a spec with the lemmas of a search that did not complete the proof.

    It has their unsat cores, and minimal counterexamples to induction that satisfy them all. If
    there is no time for that, it has only the step at which the search stopped.
    """
    seconds = min(_ATTEMPT_SECONDS, 0.8 * time_left())
    if seconds >= _LEAST:
        chosen = replace(options, timeout=seconds, search=False, instances=False, vacuity=False)
        report = _verify_with(one, found.invariants, chosen, progress)
    else:
        unknown = [PropertyResult(p, "unknown", None, fails=True) for p in one.model.properties]
        report = report_so_far(one.model, unknown)
    refuted = any(isinstance(result.verdict, Refuted) for result in report.obligations)
    if refuted or found.open is None or found.open.step is None or _is_proved(report):
        return report
    step, before = found.open.step, found.open.before
    if any(assertion.name == found.broken for assertion in step.action.assertions):
        obligation, after = Obligation("assertion", found.broken, step.action), None
    else:
        obligation = Obligation("preserved", found.broken, step.action)
        after = apply(one.model, step.action, before, step.arguments)
    confirm_step(one.model, before, step, after)
    stopped = ObligationResult(obligation, Refuted(Counterexample(before, step, after)), 0.0)
    others = (r for r in report.obligations if _about(r) != _about(stopped))
    return structs.replace(report, obligations=(stopped, *others))


def missing_facts_of(
    one: Compiled, lemmas: Sequence[Declaration], report: Report, options: VerifyOptions
) -> tuple[Declaration, ...]:
    """Return quorum facts that prove obligations which fail only with impossible quorums.

    `report` is on the spec with the `lemmas`. The facts are those in the new proofs' unsat cores.
    """
    lacking = [*filter(lacks_fact, report.obligations)]
    seconds = min(_FACT_SECONDS, time_left() / 2)
    if not lacking or report.status == "refuted" or seconds < _LEAST:
        return ()
    from accordant.inference.quorum_facts import further_facts, missing_facts

    usual = [found.declaration for found in missing_facts(one.model, options.cache)]
    only = tuple({result.obligation.name: None for result in lacking})
    chosen = replace(options, only=only, search=False, instances=False, vacuity=False)
    best: tuple[int, tuple[Declaration, ...]] = 0, ()
    for candidates in dict.fromkeys(((*usual,), (*usual, *further_facts(one.model)))):
        new = [fact for fact in candidates if fact not in lemmas]
        if not new or best[0] == len(lacking):
            continue
        try:
            model = extended(one, (*lemmas, *new)).model
        except SpecError:  # the language has no such fact about these quorums
            continue
        again = verify(model, replace(chosen, timeout=seconds / 2))
        closed = [
            result
            for result in again.obligations
            if isinstance(result.verdict, Proved) and _about(result) in map(_about, lacking)
        ]
        if len(closed) > best[0]:
            best = len(closed), tuple(f for f in new if any(f.name in r.uses for r in closed))
    return best[1]


def _named(declarations: Iterable[Declaration]) -> tuple[tuple[str, str], ...]:
    return tuple((declaration.name, declaration.text) for declaration in declarations)


def unrefuted(one: Compiled, found: Found, seed: int) -> Found:
    """Return a result with only the nearly inductive lemmas that a search does not refute.

    Without the time for that search, a lemma is not offered.
    """
    from accordant.modelcheck.search import Search, SearchOptions

    found = replace(found, nearly=_for_users(one, found))
    if not (pasted := _to_paste(one, found)):
        return replace(found, nearly=())
    model, names = extended(one, pasted).model, {*claim_names(found.nearly)}
    model = structs.replace(model, properties=tuple(p for p in model.properties if p.name in names))
    search, end = Search(model, SearchOptions(shorter=0.01, seed=seed)), Deadline(time_left() / 2)
    kept = tuple(
        lemma
        for lemma, name in zip(found.nearly, claim_names(found.nearly), strict=True)
        if end.remaining >= _LEMMA_WORK
        and isinstance(search.find_violation(name, _LEMMA_WORK), NotReached)
    )
    return replace(found, nearly=kept)


def _for_users(one: Compiled, found: Found) -> tuple[Declaration, ...]:
    """Return the nearly inductive lemmas that name no answer under way and no late call.

    These are the prover's bookkeeping. A user states the same idea as an outline.
    """
    names = (
        name.removeprefix(f"{task.role}.") for task in one.model.tasks for name in task.mailbox
    )
    patterns = [rf"\.{re.escape(name)}\b" for name in names]
    if one.model.calls:
        patterns.append(r"\bdelayed\(")

    def is_plain(lemma: Declaration) -> bool:
        text = text_of(_with_auxiliaries(found, [lemma]))
        return not any(re.search(pattern, text) for pattern in patterns)

    return tuple(filter(is_plain, found.nearly)) if patterns else found.nearly


def _with_auxiliaries(found: Found, lemmas: Sequence[Declaration]) -> list[Declaration]:
    """Return some lemmas after the histories and definitions that they use."""
    needed = [*lemmas]
    for declaration in reversed(found.invariants):
        if declaration.is_auxiliary and re.search(rf"\b{declaration.name}\b", text_of(needed)):
            needed.insert(0, declaration)
    return needed


def _to_paste(one: Compiled, found: Found) -> tuple[Declaration, ...]:
    """Return the nearly inductive lemmas after the declarations that they need, if they compile."""
    needed = _with_auxiliaries(found, found.nearly)
    try:
        extended(one, needed)
    except (SpecError, ValueError):
        return ()
    return tuple(needed)


def unfinished(one: Compiled, found: Found, attempt: Report, options: VerifyOptions) -> Inferred:
    """Return what is reported of a search that did not complete the proof."""
    return Inferred(
        notes=unfinished_notes(one, replace(found, open=None)),
        reason=found.reason or "the prover gave up",
        attempt=attempt,
        lemmas=_named(found.invariants),
        nearly=_named(_to_paste(one, found)),
        exhausted=found.exhausted,
        facts=_named(missing_facts_of(one, found.invariants, attempt, options)),
        spellings=spelling_advice(one.protocol),
    )


def _with_some_proved(
    one: Compiled, found: Found, report: Report, options: VerifyOptions, progress: Progress
) -> Report:
    """Return the report with the claims proved for which the inferred invariants suffice."""
    if not found.invariants:
        return structs.replace(report, inferred=unfinished(one, found, report, options))
    open_ = [r.property.name for r in report.properties if r.status == "unknown"]
    chosen = replace(options, only=(*open_, *(d.name for d in claims(found.invariants))))
    attempt = attempt_with(one, found, chosen, progress)
    report = structs.replace(report, inferred=unfinished(one, found, attempt, options))
    again = {r.property.name: r for r in attempt.properties if r.property.name in open_}
    if all(name in again and again[name].status == "proved" for name in open_):
        return report  # the attempt was not checked for vacuity, so it completes no proof
    decided = {_about(r): r for r in attempt.obligations if not isinstance(r.verdict, Unknown)}
    obligations = tuple(
        decided.get(_about(r), r) if r.obligation.name in again else r for r in report.obligations
    )
    failing = {r.obligation.name for r in obligations if not isinstance(r.verdict, Proved)}

    def merged(old: PropertyResult) -> PropertyResult:
        new = again.get(old.property.name)
        if new is None:
            return old
        own = tuple(name for name in new.depends_on if name not in attempt.inferred.names)
        if new.status == "proved":
            return structs.replace(new, depends_on=own)
        return structs.replace(
            old, depends_on=own or old.depends_on, fails=old.property.name in failing
        )

    properties = tuple(map(merged, report.properties))
    return structs.replace(report, properties=properties, obligations=obligations)


def _about(result: ObligationResult) -> tuple[str, str, str | None]:
    obligation = result.obligation
    return obligation.kind, obligation.name, obligation.action.name if obligation.action else None


def _is_proved(report: Report) -> bool:
    """Whether all properties are proved; what else the report says is no matter of invariants."""
    return all(result.status == "proved" for result in report.properties)


def _with_answers(report: Report, answers: Mapping[str, Reachable | NotReached]) -> Report:
    """Return a report with what a longer search for executions has found of what is not proved."""
    properties = tuple(
        structs.replace(
            result,
            status="refuted" if isinstance(answer, Reachable) else result.status,
            execution=confirmed(report.model, answer),
        )
        if result.status == "unknown" and answer is not None
        else result
        for result in report.properties
        for answer in (answers.get(result.property.name),)
    )
    return structs.replace(report, properties=properties)


def _attempts(
    one: Compiled,
    options: VerifyOptions,
    search: Beside,
    progress: Progress,
    seconds: float,
    wanted: Set[str],
    simplify: bool,
) -> Found | None:
    """Infer with one seed after another while `search` runs; return the best result.

    Which lemmas come first is a matter of luck, and some lead nowhere. See also `find_beside`.
    """
    deadline = Deadline(seconds)
    best = find_beside(one, options, search, progress, seconds, simplify)
    first = max(_LEAST, seconds - deadline.remaining)
    for retries in count():
        if best is None or best.complete or wanted <= {*best.proved}:
            break
        if (
            search.has_ended
            or deadline.remaining < first
            or (best.exhausted and retries >= _RETRIES)
        ):
            break
        # The cache would make it start from the lemmas that have led nowhere.
        options = replace(options, seed=options.seed + _SEED_STEP, cache=None)
        found = find_beside(one, options, search, progress, deadline.remaining, simplify)
        if found is None or found.complete or len(found.proved) > len(best.proved):
            best = found
    return best


class _Refuted(Exception):
    """An execution that breaks a claim was found meanwhile, so no invariant is needed."""


def find_beside(
    one: Compiled,
    options: VerifyOptions,
    search: Beside,
    progress: Progress,
    seconds: float,
    simplify: bool = False,
) -> Found | None:
    """Infer invariants; return None as soon as `search` has a counterexample."""
    checked = _until_found(search, progress)  # for where inference cannot be interrupted
    try:
        return search.unless_found(lambda: _find(one, options, checked, seconds, simplify))
    except _Refuted:
        return None


def _until_found(search: Beside, progress: Progress) -> Progress:
    """Return a progress that ends the work it is about when the search has found something."""

    def checked(done: int, total: int, text: str) -> None:
        progress(done, total, text)
        if search.has_found:
            raise _Refuted

    return checked


class _Waiting:
    """Reports verdicts until one comes that invariants may still change."""

    def __init__(self, on_verdict: Tell, reached: Tell) -> None:
        self._on_verdict, self._reached = on_verdict, reached
        self._waits = False
        self.reported: set[object] = set()

    def __call__(self, result: Result) -> None:
        # With inferred invariants more is said of a safety property that is proved already.
        self._waits |= isinstance(result, PropertyResult)
        if self._waits:
            self._reached(result)
        else:
            self._on_verdict(result)
            self.reported.add(_name(result))


def _report_rest(
    report: Report, on_verdict: Callable[[Result], None], reported: Collection[object] = ()
) -> Report:
    """Report the verdicts that were not reported yet; return the report."""
    for result in report.results:
        if _name(result) not in reported:
            on_verdict(result)
    return report


def _name(result: Result) -> object:
    """Return what a verdict is about."""
    return (result.kind, result.name) if isinstance(result, FactResult) else id(result)


def _find(
    one: Compiled, options: VerifyOptions, progress: Progress, seconds: float, simplify: bool
) -> Found:
    from accordant.inference.find import Options
    from accordant.inference.portfolio import find_in_parallel

    name = os.path.abspath(one.source.path)
    chosen = Options(
        seconds, options.seed, options.jobs, options.cache, name=name, simplify=simplify
    )
    # One processor looks for executions; if there is no other, the portfolio waits for it.
    others, busy = (1, options.search_seconds) if options.jobs == 2 else (options.jobs - 2, 0.0)
    return find_in_parallel(one.model, chosen, others, lambda text: progress(0, 1, text), busy)


def _verify_with(
    one: Compiled,
    invariants: Sequence[Declaration],
    options: VerifyOptions,
    progress: Progress,
    reached: Tell = lambda result: None,
) -> Report:
    """Verify a spec with some invariants more, like any other."""
    report = verify(extended(one, invariants).model, options, progress, reached)
    names = tuple(declaration.name for declaration in claims(invariants))
    number = sum(property_.name in names for property_ in report.model.properties)
    there = {property_.name for property_ in report.model.properties}
    names += tuple(n for n in claim_names(invariants) if n in there and n not in names)
    properties = tuple(
        structs.replace(result, found=number)
        if result.property.kind == "safety" and result.status == "proved"
        else result
        for result in report.properties
    )
    inferred = Inferred(names, (), text_of(invariants), lemmas=_named(invariants))
    return structs.replace(report, properties=properties, inferred=inferred)
