"""Phrases that several formats share: on finite instances, executions and histories."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from accordant.document.common import AllRuns, DeepSearch, Event, Exclusion, Execution, Finding
from accordant.document.proofs import (
    Assumption,
    Explored,
    Fact,
    Linearizability,
    ModelChecked,
    Operation,
    Property,
    Scenario,
    Skipped,
    Verification,
)
from accordant.report.text.layout import wrapped
from accordant.report.text.plurals import plural

NOT_CHECKED = "not checked"
"""The verdict on what is open when a violation ends the run."""

MONOTONE: Final = "every superset of a quorum is a quorum"

STOP: Final = "full stop of all nodes"
"""The one step of an upgrade that belongs to no node."""

SIZED: Final = "that holds for the given sizes only"

_PASSING: Final = ("proved", "as expected", "kept")


def seen(instance: Explored, unit: str = "reachable state") -> str:
    """Say how many states of an instance were checked, and what it leaves open."""
    words = f"{plural(instance.states, unit)} with {instance.sizes}"
    how = "decided, apart from" if instance.decides else "undecided for"
    lacks = " or ".join(instance.lacks)
    return f"{words}; {how} executions that need another {lacks}" if lacks else words


def skipped(instance: Skipped) -> str:
    """Say which instance was not checked completely, and why."""
    return f"skipped {instance.sizes}: {instance.reason}"


def gaps(verdicts: list[ModelChecked]) -> str:
    """Return `; 2 instances skipped, 1 instance left open`, or nothing if there are none."""
    counts = {
        "skipped": sum(len(verdict.skipped) for verdict in verdicts),
        "left open": sum(bool(i.lacks and not i.decides) for v in verdicts for i in v.instances),
    }
    parts = [f"{plural(count, 'instance')} {what}" for what, count in counts.items() if count]
    return f"; {', '.join(parts)}" if parts else ""


def not_checked(on_demand: list[Finding]) -> str:
    """Return `; 2 liveness claims not checked (on demand)`, or nothing if there are none."""
    count = plural(len(on_demand), "liveness claim")
    return f"; {count} not checked (on demand)" if on_demand else ""


def note_texts(on_demand: list[Finding]) -> list[str]:
    """Return the notes on claims that were not checked. Three or more alike are joined."""
    groups: dict[str, list[Finding]] = {}
    for one in on_demand:
        advice = one.message.partition("; ")[2].replace(f"--only {one.name}`", "--only NAME`")
        groups.setdefault(advice, []).append(one)
    texts: list[str] = []
    for advice, group in groups.items():
        joined = (
            f"{listed([o.name for o in group])} are `on demand`, and were not checked; {advice}"
        )
        texts += [joined] if group[2:] else (one.message for one in group)
    return texts


def with_lemmas(count: int) -> str:
    """Return `, with 2 inferred invariants`, or nothing if there are none."""
    return f", with {plural(count, 'inferred invariant')}" if count else ""


def under(assumptions: list[Assumption]) -> str:
    """Return `, under the assumption in line 35`, or nothing if there are none."""
    lines = [str(line) for line in sorted({one.place.line for one in assumptions})]
    plural_s = "s" * (len(lines) > 1)
    return f", under the assumption{plural_s} in line{plural_s} {listed(lines)}" if lines else ""


def listed(words: list[str]) -> str:
    """Return `a, b and c`."""
    return " and ".join([", ".join(words[:-1]), words[-1]] if words[1:] else [*words])


def a_few(words: Sequence[str]) -> str:
    """Return `a, b, c and 5 more`, or all of them if they are few."""
    return listed([*words[:3], f"{len(words) - 3} more"] if len(words) > 4 else [*words])


def deep_text(deep: DeepSearch) -> str:
    """Say how far novelty search has looked."""
    more = f", and in {plural(len(deep.sizes) - 1, 'other instance')}" if deep.sizes[1:] else ""
    executions = f"executions of up to {plural(deep.depth, 'step')}"
    return f"{plural(deep.steps, 'step')} in {executions}, with {deep.sizes[0]}{more}"


def deep_lines(deep: DeepSearch) -> Iterator[str]:
    """Yield how far novelty search has looked, and what it has never reached."""
    yield deep_text(deep)
    if deep.uncompiled is not None:
        yield f"only random walks in Python, 50 times slower: {deep.uncompiled}"
    if deep.unreached:
        yield f"never ran {a_few(deep.unreached)}"
    if deep.outputs:
        yield f"never output {a_few(deep.outputs)}"


def runs_text(runs: AllRuns) -> str:
    """Say within which budget no run violates a claim."""
    events = "requests, timeouts or ticks" if runs.ticks else "requests or timeouts"
    given = [runs.sizes] if runs.sizes else []
    if runs.amounts:
        given.append(f"the amounts {listed([*map(str, runs.amounts)])}")
    if runs.ticks:
        given.append(f"ticks of {listed([str(n // 10**6) for n in runs.ticks])} ms")
    budget = f"{runs.requests} {events} and {plural(runs.faults, 'fault')}"
    budget += f", with {'; '.join(given)}" if given else ""
    budget += f"; not tried: {', '.join(runs.without)}" if runs.without else ""
    return f"no violation in any run with up to {budget}"


def only_checked(claims: Sequence[ModelChecked]) -> str:
    """Say that some claims are not proved, and name the largest complete instance of each."""
    names: dict[str | None, list[str]] = {}
    for one in claims:
        names.setdefault(one.largest, []).append(one.name)
    return "; ".join(
        f"{listed(own)} {'are' if own[1:] else 'is'} not proved, only model checked"
        + ("" if sizes is None else f" (largest complete instance: {sizes})")
        for sizes, own in names.items()
    )


def status_text(one: Fact | Property | ModelChecked | Scenario) -> str:
    """Return the verdict on a claim in a word or two."""
    if one.status != "unknown":
        return one.status
    return NOT_CHECKED if one.cause == "not_checked" else "not proved"


def limits(document: Verification, status: str) -> str:
    """Return the clauses on all that a verdict on a spec does not prove for every size."""
    text, liveness = "", document.liveness
    if (held := [one for one in liveness if one.status != "proved"]) and status in _PASSING:
        text += f"; {only_checked(held)}"
    for one in held:
        if one.proof is not None and "refuted" not in (one.status, status):
            text += f"; the proof of {one.name} {one.proof.outcome}"
    text += gaps(liveness)
    checked = [one for one in document.linearizabilities if one.status == "holds"]
    if checked and status in _PASSING:
        text += f"; {only_checked(checked)}"
        if partial := sum(len(one.skipped) for one in checked):
            text += f" ({plural(partial, 'larger one')} searched only in part)"
    if open_ := sum(one.status == "unknown" and one.cause != "not_checked" for one in liveness):
        text += f"; {plural(open_, 'liveness check')} undecided"
    text += not_checked(document.on_demand)
    if status in _PASSING and any(one.sized for one in (*liveness, *checked)):
        text += f"; {SIZED}"
    cautions = sum(len(one.cautions) for one in (*liveness, *document.linearizabilities))
    if cautions and status in _PASSING:
        text += f"; {plural(cautions, 'warning')} on these instances"
    if unmet := [one.name for one in document.properties if one.warnings]:
        text += f"; warning: a premise of {listed(unmet)} never holds"
    text += "".join(f"; {hint}" for hint in fixed_bugs(document))
    return text + "".join(f"; warning: {one.warning.text}" for one in liveness if one.warning)


def fixed_bugs(document: Verification) -> list[str]:
    """Return advice for each scenario that fails because it expects a passing claim to break."""
    passing = {claim.name for claim in document.properties if claim.status == "proved"}
    passing |= {c.name for c in document.linearizabilities if c.status in ("proved", "holds")}
    return [
        f"scenario {one.name} expects a violation of {one.violates}: if it recorded a bug that is "
        "now fixed, delete it"
        for one in document.scenarios
        if one.execution is None and one.violates in passing
    ]


def left_out(document: Verification) -> str:
    """Return the clause on the work that `--quick` has left out, if there is any."""
    return f"; --quick left out {listed(document.not_tried)}" if document.not_tried else ""


def duration(document: Verification, seconds: float) -> str:
    """Return how long a verdict took, and whether that was in an earlier run."""
    return f"(cached; took {seconds:.1f} s)" if document.cached else f"({seconds:.1f} s)"


def linearizability_text(one: Linearizability) -> str:
    """Return the verdict, and how it was reached."""
    if one.status == "proved" and one.marks is not None:
        return f"proved by its linearization points{with_lemmas(one.marks.lemmas)}"
    if one.status == "holds":
        return "holds in these instances; not a proof for every size"
    return one.status if one.reason is None else f"{one.status}: {one.reason}"


def operation_text(one: Operation) -> str:
    """Return an operation of a history in words."""
    if one.request is None:
        wrong = "answers no operation"
        if one.invoked is not None:
            wrong = f"is a second, different answer to the request of step {one.invoked}"
        return f"{one.node}: {one.output} in step {one.answered} {wrong}"
    if one.output is None:
        return f"{one.node}: {one.request} from step {one.invoked} on, without an answer"
    steps = f"steps {one.invoked} to {one.answered}"
    if one.invoked == one.answered:
        steps = f"step {one.invoked}"
    return f"{one.node}: {one.request} -> {one.output} in {steps}"


def event_text(step: Event, version: str = "") -> str:
    """Return a step in one line, with the `version` that takes it if there are several."""
    node = f"{step.node} ({version})" if version else step.node
    sender = "" if step.sender is None else f" from {step.sender}"
    text = ", ".join((f"{node}: {step.event}{sender}", *step.choices))
    if step.duplicate_of is not None:
        text += f" (duplicate of step {step.duplicate_of})"
    return text if step.now is None else f"{text} (now = {step.now})"


def execution_lines(
    execution: Execution, exclusions: Iterable[Exclusion] = (), ending: str = ""
) -> Iterator[str]:
    """Yield the steps, how they continue forever, their diagram, and what would exclude them."""
    steps, _, diagram = execution.text.removesuffix(ending and f"\n\n{ending}").partition("\n\n")
    yield from (*steps.splitlines(), *[f"  {ending}"] * bool(ending), "", *diagram.splitlines())
    yield from note_lines(one.text for one in exclusions)


def note_lines(notes: Iterable[str]) -> Iterator[str]:
    """Yield notes on an execution: the first sentence of each, and below it the others."""
    for note, _, caveat in (one.partition(". ") for one in notes):
        yield from ("", f"  note: {note}.", *(f"        {line}" for line in wrapped(caveat, 92)))
