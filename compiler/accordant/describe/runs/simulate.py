"""The results of `simulate` as documents, and the steps of a schedule for their HTML pages."""

import json
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from math import ceil
from pathlib import Path
from typing import Any, Final

from accordant_runtime.codec import Codec
from accordant_runtime.contract import NANOSECONDS, Module, NodeId, links
from accordant_runtime.schedule import Schedule, dumps, encode_step
from accordant_runtime.shared import encode_shared
from accordant_runtime.simulation.mixed import mixture_of
from accordant_runtime.simulation.replay import Replay, replay
from accordant_runtime.step import Deliver, Entry, Tick

from accordant.conformance import Monitor, Violation
from accordant.conformance.coverage import listed
from accordant.describe import common
from accordant.describe.counterexamples.asked import as_asked
from accordant.describe.runs.step_log import StepLog, Watched
from accordant.document import runs as doc
from accordant.document.common import Action
from accordant.model.system import Model
from accordant.report.html.document import Execution
from accordant.report.html.executions import STABLE
from accordant.report.html.runs import claim_lines, ending_of, titled
from accordant.testing.campaign import CampaignResult, Failure, Plan
from accordant.testing.liveness.seeds import Tally

STABLE_SHOWN: Final = 20
"""How many steps of a stable phase are shown."""


def simulation(
    module: Module,
    path: Path,
    plan: Plan,
    result: CampaignResult,
    status: str,
    broken: Failure | None,
    unchecked: Mapping[str, str],
    saved: Path | None,
    named: str,
) -> doc.Simulation:
    """Return the result of a campaign on the module at `path`, which a command calls `named`."""
    model, coverage = plan.model, result.coverage
    again = None if broken is None else broken.reproduced
    shrunk = None if again is None else again.shrunk.schedule
    actions = {} if model is None else listed(model)
    never = {} if model is None else dict(coverage.untaken(model))
    texts = {} if model is None else {s.line: " ".join(s.text.split()) for s in model.assumed}
    delayed = [doc.Delay(line, n, texts[line]) for line, n in coverage.assumptions().items()]
    return doc.Simulation(
        **common.header(path, module.PROTOCOL, status),
        steps=result.steps,
        claims=common.claims(model),
        safety_only=not plan.invariants,
        listing=None
        if again is None
        else listing(module, again.shrunk.schedule, again.stable, model),
        liveness=liveness(model, result.liveness),
        on_demand=common.on_demand(model) if plan.invariants and not mixture_of(module) else [],
        check=plan.check,
        versions=_versions(module),
        seeds=result.seeds,
        repeated=result.repeated,
        seeds_with_output=result.reached,
        ignored=result.ignored,
        seconds=result.seconds,
        steps_per_second=result.steps_per_second,
        outputs=dict(result.outputs),
        faults=dict(result.faults),
        timeouts=dict(result.timeouts),
        actions=[Action(name, common.place(action.span)) for name, action in actions.items()],
        handlers={name: coverage.taken[action.name] for name, action in actions.items()},
        never_ran=never,
        delayed=delayed,
        unchecked=dict(unchecked),
        retry=retry(plan) if unchecked else None,
        violation=None if broken is None else found(broken.violation, broken.seed),
        schedule=None if shrunk is None else encoded(module, shrunk),
        saved=None if saved is None else str(saved),
        replay=None if saved is None else f"accordant simulate {named} --replay {saved}",
        out_of_time=broken is not None and broken.out_of_time,
        liveness_steps=sum(tally.handler_steps for tally in result.liveness.values()),
        conditions=None if broken is None else _conditions(plan, broken.seed),
    )


def _conditions(plan: Plan, seed: int | None) -> str | None:
    if seed is None or not (plan.varies_steps or plan.varies_faults):
        return None
    own = plan.conditions(seed)
    return f"up to {own.steps:,} steps" + f" with {own.name}" * bool(own.name)


def replayed(
    module: Module,
    path: Path,
    model: Model | None,
    schedule: Schedule,
    result: Replay,
    violations: Sequence[Violation],
    status: str,
    tallies: Mapping[str, Tally],
    stable: Sequence[Entry],
) -> doc.Replay:
    """Return the result of one schedule, and of the `stable` steps that follow it."""
    encode = Codec(module).encode_message
    live = [] if model is None else [claim.name for claim in model.possibilities]
    live += [] if model is None else [claim.name for claim in model.eventualities]
    return doc.Replay(
        **common.header(path, module.PROTOCOL, status),
        steps=len(schedule.steps),
        claims=common.claims(model),
        safety_only=False,
        listing=listing(module, schedule, stable, model),
        liveness=liveness(model, tallies),
        ignored=[index for index in result.ignored if index < len(schedule.steps)],
        outputs=[
            doc.Output(o.node, o.index + 1, encode(o.output))
            for o in result.outputs
            if o.index < len(schedule.steps) + STABLE_SHOWN
        ],
        violations=[doc.Violation(v.kind, v.name, v.step, v.detail) for v in violations],
        unchecked_liveness=[name for name in live if name not in tallies],
    )


def liveness(model: Model | None, tallies: Mapping[str, Tally]) -> list[doc.Liveness]:
    """Return what came of the stable phases of each claim that had any."""
    return [
        doc.Liveness(
            name=claim.name,
            place=common.place(claim.span),
            runs=tally.runs,
            steps=tally.steps,
            premise_held=tally.premise,
            recovered=len(tally.recoveries),
            stuck=tally.stuck,
            undecided=len(tally.undecided),
            milliseconds=_distribution(one.milliseconds for one in tally.recoveries),
            messages=_distribution(one.messages for one in tally.recoveries),
        )
        for claim in (() if model is None else model.eventualities)
        if (tally := tallies.get(claim.name)) is not None
    ]


def _distribution(values: Iterable[int]) -> doc.Distribution | None:
    """Return the nearest-rank percentiles, each of which is one of the values."""
    if not (ranked := sorted(values)):
        return None
    at = [ranked[max(0, ceil(percent * len(ranked) / 100) - 1)] for percent in range(101)]
    return doc.Distribution(at[50], at[90], at[99], at[100], at)


def found(one: Violation, seed: int | None, origin: str | None = None) -> doc.FoundViolation:
    """Return a violation with the run that found it."""
    return doc.FoundViolation(one.kind, one.name, one.step, one.detail, seed, origin)


def encoded(module: Module, schedule: Schedule) -> dict[str, Any]:
    """Return a schedule as it is in a file."""
    return dict(json.loads(dumps(module, schedule)))


def retry(plan: Plan) -> str:
    """Return the options for a campaign that checks more."""
    faults = "" if plan.faults.crash_interval else " --faults all"
    return f"--steps {max(200, 5 * plan.steps)} --seeds {max(100, plan.seeds)}{faults}"


def _versions(module: Module) -> str | None:
    if (mixture := mixture_of(module)) is None:
        return None
    hashes = " to ".join(version.module.SPEC_SHA256[:8] for version in mixture.versions)
    last = mixture.changes[-1]
    how = "after a full stop" if last.stop else "rolling"
    return f"{hashes}, {how}{' and back' if last.rollback else ''}"


def listing(
    module: Module,
    schedule: Schedule,
    stable: Sequence[Entry] = (),
    model: Model | None = None,
    played: Collection[NodeId] = (),
) -> doc.Listing:
    """Return a schedule as text: each step as in its file, with repeated deliveries marked.

    Answers that a step has not used are left out; see `Asked`.
    """
    codec, first, lines = Codec(module), dict[object, int](), []
    once = {class_ for class_, link in links(module).items() if link.once}
    end = len(schedule.steps)
    steps = as_asked(module, schedule, (*schedule.steps, *stable[:STABLE_SHOWN]), played)
    for number, step in enumerate(steps, 1):
        line = json.dumps(encode_step(codec, step))
        if isinstance(step, Tick):
            line = f"time passes until {_readings(step.clocks)}"
        elif isinstance(step, Deliver) and type(step.message) not in once and number <= end:
            earliest = first.setdefault((step.sender, step.node, step.message), number)
            if earliest != number:
                line += f" (duplicate of step {earliest})"
        lines.append(line)
    after = None if schedule.stable is None else lines[end:]
    words = [*_transcript(model, module, schedule, stable)] if model and model.calls else None
    return doc.Listing(list(_start(module, schedule)), lines[:end], after, words)


def _transcript(
    model: Model, module: Module, schedule: Schedule, stable: Sequence[Entry]
) -> Iterator[str]:
    """Yield a run with each call as one line, under the numbers of its steps in the schedule."""
    steps = (*schedule.steps, *stable[:STABLE_SHOWN])
    log, end = (
        _logged(model, module, schedule.with_steps(steps), None, len(steps)),
        len(schedule.steps),
    )
    own = [number for number, step in enumerate(steps, 1) if not isinstance(step, Tick)]
    rows: list[tuple[int, str, Sequence[str]]] = [
        (number, f"{number}", [f"time passes until {_readings(step.clocks)}"])
        for number, step in enumerate(steps, 1)
        if isinstance(step, Tick)
    ]
    position = 0
    for entry, step in log.folded([sum(number <= end for number in own)], own):
        numbers = [own[index] for index in entry.steps]
        event = {"message": "on ", "request": "on request ", "timeout": "on timeout "}.get(
            step.kind
        )
        text = f"{step.node}: {event or ''}{step.event}" + f" from {step.sender}" * bool(
            step.sender
        )
        changes = (f"{one.place} = {one.after}" for one in step.changes if not one.implied)
        position = next((number for number in numbers if number > position), position)
        lines = [
            ", ".join((text, *step.choices)) + " (duplicate)" * step.duplicate,
            *changes,
            *step.records,
        ]
        rows.append((position, "+".join(map(str, numbers)), lines))
    if schedule.stable is not None:
        rows.append((end, "", ["the network becomes stable"]))
    width = max((len(label) for _, label, _ in rows), default=0)
    for _, label, (first, *effects) in sorted(rows, key=lambda row: row[0]):
        yield f"{label:>{width}}{'.' if label else ' '} {first}"
        yield from (f"{'':{width + 4}}{effect}" for effect in effects)


def _logged(
    model: Model | None, module: Module, schedule: Schedule, monitor: Monitor | None, most: int
) -> StepLog:
    """Return what the code does on a schedule."""
    log = StepLog(monitor, most=most, model=model)
    schedule = schedule.with_steps(as_asked(module, schedule, schedule.steps))
    result = replay(module, schedule, Watched(monitor, log))
    if result.failed is not None:  # an `assert` ends a step before observers see it
        step = result.taken[-1]
        assert not isinstance(step, Tick)
        code = result.nodes[step.node]
        assert code is not None
        log.after(step, code, ())
    return log


def _start(module: Module, schedule: Schedule) -> Iterator[str]:
    if shared := encode_shared(module, schedule.cluster):
        yield f"shared constants: {json.dumps(shared)}"
    if (mixture := mixture_of(module)) is not None:
        for index, change in enumerate(mixture.changes, 2):
            if born := [id for id, given in schedule.constants.items() if given.get(change.born)]:
                yield f"first started in version {index}: {', '.join(born)}"
    if schedule.clocks:
        yield f"clocks start at {_readings(schedule.clocks.items())}"


def _readings(clocks: Iterable[tuple[str, int]]) -> str:
    """Return clock readings in milliseconds, cut off after three decimals."""
    return ", ".join(
        f"{n} {ns // NANOSECONDS}.{ns % NANOSECONDS // 1000:03} ms" for n, ns in clocks
    )


def run_again(
    model: Model | None,
    module: Module,
    schedule: Schedule,
    title: str,
    violation: Violation | None,
    stable: Sequence[Entry] = (),
) -> Execution:
    """Return the steps of the code on a schedule. A violation ends it, and replaces the title."""
    whole = schedule.with_steps((*schedule.steps, *stable[: 3 * STABLE_SHOWN]))
    monitor = None if model is None else Monitor(model, check="end", invariants=False)
    log = _logged(model, module, whole, monitor, 1000)
    cuts = [sum(not isinstance(step, Tick) for step in schedule.steps)]
    end = sum(one.steps[0] < cuts[0] for one, _ in log.folded(cuts))
    marks = ((end, STABLE),) if schedule.stable else ()
    if violation is None:
        return replace(log.execution(title, "plain", cuts=cuts), marks=marks)
    shown = log.execution(
        titled(violation.kind, violation.name),
        "bad",
        ending=ending_of(violation.kind, violation.name, violation.detail),
        ending_lines=claim_lines(common.claims(model), violation.name),
        cuts=cuts,
    )
    steps = list(shown.steps)
    # A stable network delivers what is in flight before any timer fires. The rest was lost.
    if marks and (len(stable) <= 3 * STABLE_SHOWN or any(s.kind == "timeout" for s in steps[end:])):
        for index, step in enumerate(steps[:end]):
            arrived = {(s.event, s.node) for s in steps[index:] if s.sender == step.node}
            sends = (replace(s, lost=(s.message, s.receiver) not in arrived) for s in step.sends)
            steps[index] = replace(step, sends=tuple(sends))
    return replace(shown, steps=tuple(steps), marks=marks)
