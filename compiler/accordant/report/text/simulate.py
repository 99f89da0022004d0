"""The reports of `simulate`, as text."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

from accordant_runtime.codec import Codec
from accordant_runtime.contract import NANOSECONDS, Module, links
from accordant_runtime.schedule import Schedule, encode_step
from accordant_runtime.shared import encode_shared
from accordant_runtime.simulation.mixed import mixture_of
from accordant_runtime.simulation.replay import Replay
from accordant_runtime.step import Deliver, Tick

from accordant.conformance import Violation
from accordant.model.system import Model
from accordant.report.text.plurals import plural
from accordant.testing.campaign import CampaignResult, Failure, Plan


def campaign_lines(
    module: Module,
    model: Model | None,
    result: CampaignResult,
    verdict: str,
    check: str,
) -> Iterator[str]:
    """Yield the summary of a campaign."""
    yield (
        f"{module.PROTOCOL}: {plural(result.seeds, 'seed')}, {plural(result.steps, 'step')} ("
        f"{result.steps_per_second:,.0f} per second per process), {result.seconds:.1f} s"
    )
    checked = {
        "every": "every step checked against the model, properties evaluated after every step",
        "end": "every step checked against the model, properties evaluated at the end",
        "off": "nothing (--check off)",
    }
    yield (f"  checked   {checked[check]}")
    for claim in () if model is None or check == "off" else model.linearizabilities:
        yield f"            {claim.name}: the history of each run checked against {claim.object}"
    if (mixture := mixture_of(module)) is not None:
        hashes = " to ".join(version.module.SPEC_SHA256[:8] for version in mixture.versions)
        last = mixture.changes[-1]
        how = "after a full stop" if last.stop else "rolling"
        yield f"  versions  {hashes}, {how}{' and back' if last.rollback else ''}"
    yield (f"  repeated  {plural(result.repeated, 'seed')} run twice and compared")
    outputs = ", ".join(f"{name} {count:,}" for name, count in sorted(result.outputs.items()))
    yield (f"  outputs   {outputs or 'none'} (in {plural(result.reached, 'seed')})")
    faults = ", ".join(f"{kind} {count:,}" for kind, count in sorted(result.faults.items()))
    yield (f"  faults    {faults or 'none'}")
    if model is not None:
        yield from _coverage(model, result)
    if verdict == "nothing checked":
        yield ("nothing checked: no node took a step in any seed")
    elif verdict == "no violation":
        yield ("no violation" if check != "off" else "done")


def unchecked_lines(unchecked: Mapping[str, str], plan: Plan) -> Iterator[str]:
    """Yield what keeps runs without a violation from passing, if anything does."""
    for name, why in unchecked.items():
        yield f"  unchecked {name}: {why}"
    if unchecked:
        faults = "" if plan.faults.crash_interval else " --faults all"
        more = f"--steps {max(200, 5 * plan.steps)} --seeds {max(100, plan.seeds)}{faults}"
        yield f"unknown: no violation, but not everything was checked; run again with {more}"


def _coverage(model: Model, result: CampaignResult) -> Iterator[str]:
    """Tell what kept events from happening, and which handlers never took a step."""
    texts = {span.line: " ".join(span.text.split()) for span in model.assumed}
    for line, count in result.coverage.assumptions().items():
        times = "once" if count == 1 else f"{count:,} times"
        yield (
            f"  delayed   an event, {times}, to satisfy the assumption in line {line}: "
            f"{texts[line]}"
        )
    if result.first is None:  # else the runs have ended before their time
        for name, why in result.coverage.untaken(model).items():
            yield f"  never ran {name}: {why}"


def failure_lines(
    module: Module, path: Path | str, broken: Failure, saved: Path | None
) -> Iterator[str]:
    """Yield a violation and its schedule; `path` is the module's file, with its options."""
    place = "found by model checking" if broken.seed is None else f"in seed {broken.seed}"
    yield (f"violation {place}: {broken.violation}")
    if broken.reproduced is None:
        return
    schedule = broken.reproduced.shrunk.schedule
    length = plural(len(schedule.steps), "step")
    yield (f"{'reached in' if broken.seed is None else 'shrunk to'} {length}:")
    yield from numbered(module, schedule)
    if saved is not None:
        yield (f"to replay: accordant simulate {path} --replay {saved}")


def replay_lines(
    module: Module, schedule: Schedule, result: Replay, violations: list[Violation], verdict: str
) -> Iterator[str]:
    """Yield the report on a replayed schedule."""
    yield (f"{module.PROTOCOL}: {plural(len(schedule.steps), 'step')} replayed")
    yield from numbered(module, schedule)
    codec = Codec(module)
    for told in result.outputs:
        output = json.dumps(codec.encode_message(told.output))
        yield (f"  {told.node} output {output} in step {told.index + 1}")
    for violation in violations:
        yield (f"violation: {violation}")
    if verdict == "nothing checked":
        yield ("nothing checked: the code ignored every step")
    elif not violations:
        yield ("no violation")


def numbered(module: Module, schedule: Schedule) -> Iterator[str]:
    """Yield the constants and the numbered steps of a schedule."""
    if shared := encode_shared(module, schedule.cluster):
        yield f"       shared constants: {json.dumps(shared)}"
    if (mixture := mixture_of(module)) is not None:
        for index, change in enumerate(mixture.changes, 2):
            if born := [id for id, given in schedule.constants.items() if given.get(change.born)]:
                yield f"       first started in version {index}: {', '.join(born)}"
    if schedule.clocks:
        yield f"       clocks start at {_readings(schedule.clocks.items())}"
    for number, line in enumerate(step_lines(module, schedule), 1):
        yield f"  {number:3}. {line}"


def _readings(clocks: Iterable[tuple[str, int]]) -> str:
    """Return clock readings in milliseconds, cut off after three decimals."""
    return ", ".join(
        f"{n} {ns // NANOSECONDS}.{ns % NANOSECONDS // 1000:03} ms" for n, ns in clocks
    )


def step_lines(module: Module, schedule: Schedule) -> list[str]:
    """Return each step as JSON, as in the file of a schedule, with repeated deliveries marked."""
    codec = Codec(module)
    first: dict[object, int] = {}
    once = {class_ for class_, link in links(module).items() if link.once}
    lines = []
    for number, step in enumerate(schedule.steps, 1):
        line = json.dumps(encode_step(codec, step))
        if isinstance(step, Tick):
            line = f"time passes until {_readings(step.clocks)}"
        elif isinstance(step, Deliver) and type(step.message) not in once:
            earliest = first.setdefault((step.sender, step.node, step.message), number)
            if earliest != number:
                line += f" (duplicate of step {earliest})"
        lines.append(line)
    return lines
