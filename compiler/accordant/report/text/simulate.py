"""The reports of `simulate` as text: on seeds, on a replay, and on a model-based test."""

import json
from collections.abc import Iterator, Mapping
from typing import Final

from accordant_common.text_files import printable

from accordant.document.runs import (
    Distribution,
    Listing,
    Liveness,
    ModelBasedTest,
    RealTime,
    Replay,
    Simulation,
)
from accordant.report.text.failure import WIDTH, packed
from accordant.report.text.instances import not_checked, note_texts
from accordant.report.text.plurals import plural

_CHECKED: Final = {
    "every": "every step checked against the model, properties evaluated after every step",
    "end": "every step checked against the model, properties evaluated at the end",
    "off": "nothing (--evaluate off)",
}
FAULTS: Final = {
    **{kind: f"messages {kind}" for kind in ("delayed", "duplicated", "forged", "lost")},
    "cut": "messages lost in partitions",
    "down": "messages to crashed nodes",
    "torn": "crashes within a step",
    "jumps": "skips to a timeout",
}
"""What reports call the faults whose keys in JSON are not plain."""

_UNDECIDED: Final = "unknown: the stable phase is undecided; raise its `steps` in the schedule"


def tally(counts: Mapping[str, int]) -> str:
    """Return `crash 3, loss 1,024`."""
    return ", ".join(f"{name} {count:,}" for name, count in sorted(counts.items())) or "none"


def simulation_lines(run: Simulation) -> Iterator[str]:
    """Yield the summary of a campaign, and its violation with the schedule."""
    size = f"{run.protocol}: {plural(run.seeds, 'seed')}, {plural(run.total_steps, 'step')}"
    rate = f"({run.steps_per_second:,.0f} per second per process)"
    if run.liveness_steps:
        yield f"{size}, {run.seconds:.1f} s"
        yield f"  steps     {run.steps:,} under faults {rate}, {run.liveness_steps:,} for liveness"
    else:
        yield f"{size} {rate}, {run.seconds:.1f} s"
    yield f"  checked   {_CHECKED[run.check]}"
    for claim in (claim for claim in run.claims if claim.object is not None):
        yield f"            {claim.name}: the history of each run checked against {claim.object}"
    if run.versions is not None:
        yield f"  versions  {run.versions}"
    yield f"  repeated  {plural(run.repeated, 'seed')} run twice and compared"
    yield f"  outputs   {tally(run.outputs)} (in {plural(run.seeds_with_output, 'seed')})"
    faults = sorted(f"{FAULTS.get(name, name)} {count:,}" for name, count in run.faults.items())
    for number, line in enumerate(packed(faults or ["none"], WIDTH - 12, ",")):
        yield f"  {'' if number else 'faults':<10}{line}"
    yield from _liveness(run)
    for one in run.delayed:
        times = "once" if one.times == 1 else f"{one.times:,} times"
        why = f"to satisfy the assumption in line {one.line}: {one.text}"
        yield f"  delayed   an event, {times}, {why}"
    seed = None if run.violation is None else run.violation.seed
    if run.conditions is not None:
        yield f"  {f'seed {seed}':<9} {run.conditions}; again with --first-seed {seed} --seeds 1"
    if seed is None:  # else the runs have ended early
        yield from (f"  never ran {name}: {why}" for name, why in run.never_ran.items())
    if run.status == "nothing checked":
        yield "nothing checked: no node took a step in any seed"
    elif run.status == "no violation":
        yield "done" if run.check == "off" else f"no violation{not_checked(run.on_demand)}"
    yield from _unchecked(run)
    if run.violation is not None:
        place = "found by model checking" if seed is None else f"in seed {seed}"
        yield f"violation {place}: {run.violation}"
    if run.listing is not None:
        yield f"{'reached in' if seed is None else 'shrunk to'} {_length(run.listing)}:"
        yield from _numbered(run.listing)
    if (late := out_of_time(run)) is not None:
        yield late
    if run.replay is not None:
        yield f"to replay: {run.replay}"


def out_of_time(run: Simulation) -> str | None:
    """Return what the time limit has kept from a violation's report, with advice."""
    if not run.out_of_time or run.violation is None:
        return None
    missing = "a schedule"
    if run.violation.kind == "liveness":
        missing = "a schedule and the cause"
    return (
        f"time ran out during the search for {missing}; run again with a larger --timeout or "
        f"none, and with --first-seed {run.violation.seed} --seeds 1"
    )


def _length(listing: Listing) -> str:
    """Return how many steps a listing has, in the schedule and in a stable phase after it."""
    length = plural(len(listing.steps), "step")
    if not listing.stable:
        return length
    return f"{length} before the network becomes stable, shown with the next {len(listing.stable)}"


def outcomes(claim: Liveness) -> str:
    """Return what came of the stable phases of a claim."""
    stuck = f", {claim.stuck:,} stuck" * bool(claim.stuck)
    early = claim.premise_held - claim.recovered - claim.stuck - claim.undecided
    return (
        f"{plural(claim.runs, 'stable phase')}, the premise held in {claim.premise_held:,}: "
        f"{claim.recovered:,} recovered{stuck}, {claim.undecided:,} undecided"
    ) + f", {early:,} with no goal due" * (early > 0)


def recovery(claim: Liveness) -> Iterator[str]:
    """Yield the percentiles of the time and of the messages that recovery took."""
    figures: list[tuple[str, Distribution | None]]
    figures = [("simulated ms", claim.milliseconds), ("messages", claim.messages)]
    for unit, d in figures:
        if d is not None:
            yield f"recovery in {unit}: p50 {d.p50:,}, p90 {d.p90:,}, p99 {d.p99:,}, max {d.max:,}"


def _liveness(run: Simulation | Replay | ModelBasedTest) -> Iterator[str]:
    for claim in run.liveness:
        yield f"  liveness  {claim.name}: {outcomes(claim)}"
        yield from (f"            {line}" for line in recovery(claim))
    if run.liveness and run.status == "no violation":
        yield "            a stable network hides livelocks in which timers always fire together"
        yield "            it assumes that requests and timers wait until nothing is in flight"
    yield from (f"  note      {text}" for text in note_texts(run.on_demand))


def _unchecked(run: Simulation | ModelBasedTest) -> Iterator[str]:
    yield from (f"  unchecked {name}: {why}" for name, why in run.unchecked.items())
    if run.unchecked:
        yield f"unknown: no violation, but not everything was checked; run again with {run.retry}"


def _numbered(listing: Listing | None) -> Iterator[str]:
    if listing is not None:
        yield from (f"       {line}" for line in listing.start)
        if listing.transcript is not None:
            yield from (f"    {line}" for line in listing.transcript)
            return
        yield from (f"  {number:3}. {line}" for number, line in enumerate(listing.steps, 1))
    if listing is not None and listing.stable is not None:
        yield f"       the network becomes stable{'; the first steps:' * bool(listing.stable)}"
        numbered = enumerate(listing.stable, len(listing.steps) + 1)
        yield from (f"  {number:3}. {line}" for number, line in numbered)


def replay_lines(run: Replay) -> Iterator[str]:
    """Yield the report on a replayed schedule."""
    phase = ", and then a stable phase" if run.listing and run.listing.stable else ""
    yield f"{run.protocol}: {plural(run.steps, 'step')} replayed{phase}"
    yield from _numbered(run.listing)
    yield from (f"  {o.node} output {json.dumps(o.output)} in step {o.step}" for o in run.outputs)
    yield from _liveness(run)
    yield from (f"violation: {violation}" for violation in run.violations)
    if run.status == "nothing checked":
        yield "nothing checked: the code ignored every step"
    elif run.status == "unknown":
        yield _UNDECIDED
    elif not run.violations:
        if names := ", ".join(run.unchecked_liveness):
            yield f"  note      not checked, since a finite schedule cannot violate them: {names}"
        yield "no violation"


def play_lines(run: ModelBasedTest) -> Iterator[str]:
    """Yield the report on a model-based test."""
    runs, steps = plural(run.runs, "run"), plural(run.steps, "request" if run.real_time else "step")
    yield f"{run.protocol}: {runs}, {steps}, {run.seconds:.1f} s"
    yield from (f"  played    {name} by `{code}`" for name, code in run.played.items())
    if run.real_time is not None:
        yield from _in_real_time(run, run.real_time)
        return
    yield from _sources(run) if run.replayed is None else _numbered(run.replayed)
    yield from _liveness(run)
    if run.skipped:
        yield f"  skipped   {plural(run.skipped, 'step')} that this code does not make possible"
    if run.unchecked or run.violation is None:
        yield from _unchecked(run) if run.unchecked else _without_failure(run)
        return
    if run.status == "unknown":
        yield f"unknown: the search for an explanation of a step of {run.violation.origin} ran out"
        yield f"  {run.violation}"
    else:
        yield f"violation in {run.violation.origin}: {run.violation}"
    if run.flaky:
        yield "The same schedule did not fail again: the code depends on real time or randomness."
    if run.shrunk and run.listing is not None:
        yield f"shrunk to {_length(run.listing)}:"
        yield from _numbered(run.listing)
    if run.out_of_time:
        yield "time ran out before the failure was shrunk; run again with a larger --timeout"
    if run.replay is not None:
        yield f"to replay: {run.replay}"


def _in_real_time(run: ModelBasedTest, real: RealTime) -> Iterator[str]:
    unanswered = run.steps - sum(run.handled.values())
    requests = f"{plural(real.updates, 'update')}, {plural(real.reads, 'read')}"
    yield f"  requests  {requests}; {unanswered:,} failed or unanswered"
    yield f"  network   {plural(real.messages, 'message')}, {real.lost:,} lost in partitions"
    yield "  checked   the clients' answers, for eventual consistency with the spec's handlers"
    yield "  unchecked messages between nodes, the spec's properties, crashes and duplicates"
    yield "  real time a seed repeats the requests and partitions, and a failure is not shrunk"
    yield f"            not replayable: {'; '.join(real.not_replayable)}"
    yield from _standard_error(real)
    yield from (f"unknown: in {origin}, {reason}" for origin, reason in run.unchecked.items())
    if run.violation is not None:
        yield f"violation in {run.violation.origin}: `{run.violation.name}`: {run.violation.detail}"
        if run.listing is not None and run.listing.steps:
            yield "updates and partitions:"
            yield from (f"  {line}" for line in run.listing.steps)
        yield from [f"all messages: {run.saved}"] if run.saved else ()
        yield from [f"standard error: {real.saved_stderr}"] if real.saved_stderr else ()
        yield f"to run the seed again: {real.rerun}"
    elif not run.unchecked:
        yield "no violation"


def _standard_error(real: RealTime) -> Iterator[str]:
    """Yield the last lines that the programs wrote; the same lines of several nodes once."""
    nodes: dict[tuple[str, ...], list[str]] = {}
    for node, text in real.stderr.items():
        nodes.setdefault(tuple(text.splitlines()[-8:]), []).append(node)
    for lines, names in nodes.items():
        yield f"  stderr    of {', '.join(names)} ends with"
        yield from (f"    | {printable(line):.200}" for line in lines)


def _without_failure(run: ModelBasedTest) -> Iterator[str]:
    for timer, count in run.unobserved_timeouts.items():
        yield f"  not seen  timeout {timer}: {plural(count, 'private timeout')} while it was due"
    timers = ", ".join(run.unobserved_timeouts)
    if run.status == "no violation":
        unseen = timers and f", but the timeout of {timers} was never observed"
        yield f"no violation{unseen}{not_checked(run.on_demand)}"
    elif any(claim.undecided for claim in run.liveness):
        yield _UNDECIDED
    elif run.status == "unknown":
        yield (
            f"unknown: the code may never perform the timeout of {timers}; "
            "set the spec's timer, run more --steps, or pass --allow-omissions"
        )
    else:
        idle = ", ".join(role for role, count in run.handled.items() if not count)
        yield f"nothing checked: no played {idle} ran a handler"


def _sources(run: ModelBasedTest) -> Iterator[str]:
    if run.executions:
        yield f"  from spec {', '.join(run.executions)}"
    if run.executions_not_run:
        yield f"  not run   {', '.join(run.executions_not_run)}: no schedule was found in time"
    if (directed := run.directed) is not None:
        yield (
            f"  directed  {plural(directed.schedules, 'schedule')}, exposing "
            f"{directed.exposed} of {plural(directed.mutants, 'mutant')} of the generated code"
        )
    if run.seeds:
        yield f"  random    {plural(run.seeds, 'seed')}"
    if run.violation is None:  # else the runs have ended early
        yield f"  branches  {run.branches - len(run.unreached)} of {run.branches} reached"
        yield from (f"  never     {b.handler}, line {b.line}: {b.text}" for b in run.unreached)
