"""The documents of `explore`, `simulate` and `check-trace` as parts of a page."""

from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Final

from accordant.document import common
from accordant.document.runs import Exploration, Instance, Replay, Run, Simulation, TraceCheck
from accordant.report.html.document import Claim, Lines, NextStep, Part, Tone, tone_of
from accordant.report.html.executions import execution, handlers_of, lines_of, sentence
from accordant.report.html.recovery import recovery_plots
from accordant.report.text.explore import complete, conclusion
from accordant.report.text.instances import a_few
from accordant.report.text.plurals import plural
from accordant.report.text.simulate import FAULTS, out_of_time, outcomes, recovery, tally
from accordant.report.text.trace import call_lines

_KINDS: Final = {"safety": "Safety", "invariant": "Invariants"}


def claim_lines(claims: list[common.Claim], name: str) -> Lines | None:
    """Return the lines of a claim."""
    return next((lines_of(claim.place) for claim in claims if claim.name == name), None)


def figure(count: int, noun: str) -> dict[str, str]:
    """Return an entry of a part's figures: `{"seed": "1"}`, `{"seeds": "2"}`."""
    number, _, name = plural(count, noun).partition(" ")
    return {name: number}


def titled(kind: str, name: str) -> str:
    """Return a violation in a few words."""
    return (
        f"{name} is violated"
        if kind in ("property", "assertion", "liveness")
        else f"{kind}: {name}"
    )


def ending_of(kind: str, name: str, detail: str) -> str:
    """Return what holds in the last state of an execution that ends in a violation."""
    return f"{name} is false here" if kind == "property" else f"{kind}: {detail}"


def _properties(
    claims: list[common.Claim], violated: Mapping[str, str], unsure: Collection[str] = ()
) -> Iterator[Claim]:
    """Yield the properties; `violated` has a remark for each that is."""
    for kind, group in _KINDS.items():
        for one in (claim for claim in claims if claim.kind == kind):
            tone: Tone = (
                "bad" if one.name in violated else "open" if one.name in unsure else "plain"
            )
            yield Claim(
                group=group,
                name=one.name,
                tone=tone,
                verdict={"bad": "violated", "open": "unknown"}.get(tone, "not violated"),
                remarks=(violated[one.name],) if violated.get(one.name) else (),
                lines=lines_of(one.place),
                execution=0 if one.name in violated else None,
            )


def explore_part(run: Exploration, text: str) -> Part:
    """Return the part on an exploration, whose report is `text`."""
    name, holds = run.violated, run.status == "holds"
    found, summary = None, sentence(conclusion(run))
    if run.execution is not None and name is not None:
        summary = f"{name} is violated after {plural(len(run.execution.steps), 'step')}."
        found = execution(
            run.execution,
            handlers_of(run.actions),
            title=f"{name} is violated",
            tone="bad",
            remarks=(run.searched or "",),
            ending=f"{name} is false here",
            ending_lines=claim_lines(run.claims, name),
        )
    return Part(
        title=run.protocol,
        tone="bad" if found else "good" if holds else "open",
        verdict="refuted" if found else "nothing violated" if holds else "unknown",
        summary=summary,
        remarks=(
            *(f"Warning: {caution}" for caution in run.cautions),
            *(f"Assumed, not proved: {line}" for line in run.assumptions),
        ),
        figures={
            **figure(sum(instance.states for instance in run.instances), "state"),
            **figure(complete(run), "fully explored instance"),
        },
        claims=(
            *_properties(run.claims, {} if name is None else {name: ""}, run.unsure),
            *map(_instance, run.instances),
        ),
        executions=() if found is None else (found,),
        text=text,
    )


def _instance(one: Instance) -> Claim:
    sizes, depth = one.sizes | one.parameters, plural(one.depth, "step")
    return Claim(
        group="Instances",
        name=", ".join(f"{number} {name}" for name, number in sizes.items()) or "the only instance",
        tone="plain" if one.complete else "open",
        verdict=plural(one.states, "state"),
        remarks=(
            "The search has finished." if one.complete else f"Explored to a depth of {depth}.",
            *([f"Too small to count: {a_few(one.never_ran)} never ran."] if one.never_ran else []),
            *([f"It omits {one.missing}."] if one.missing else []),
            *(["Steps that leave its range of values are not taken."] * one.limited),
        ),
    )


def simulation_part(run: Simulation) -> Part:
    """Return the part on the seeds of a campaign."""
    summary, violated = f"{plural(run.seeds, 'seed')}, {plural(run.total_steps, 'step')}", {}
    if (violation := run.violation) is not None:
        violated = {violation.name: violation.detail}
        place = "found by model checking" if violation.seed is None else f"in seed {violation.seed}"
        shrunk = ""
        if run.listing is not None:
            how = "reached in" if violation.seed is None else "shrunk to"
            shrunk = f", {how} {plural(len(run.listing.steps), 'step')}"
            shrunk += " before the network becomes stable" * (run.listing.stable is not None)
        summary = f"{titled(violation.kind, violation.name)} {place}{shrunk}."
        if (late := out_of_time(run)) is not None:
            summary += f" The {late}."
    return Part(
        title=run.protocol,
        tone=tone_of(run.status),
        verdict=run.status,
        summary=summary,
        figures={
            **figure(run.seeds, "seed"),
            **figure(run.total_steps, "step"),
            "steps per second": f"{run.steps_per_second:,.0f}",
        },
        remarks=(
            f"Outputs: {tally(run.outputs)}.",
            f"Faults: {tally({FAULTS.get(name, name): n for name, n in run.faults.items()})}.",
            *(f"Not checked: {name}: {why}." for name, why in run.unchecked.items()),
        ),
        claims=(
            *_properties(run.claims, violated, run.unchecked),
            *_liveness(run, violated, run.unchecked),
            *_handlers(run),
        ),
        pictures=tuple(recovery_plots(run.liveness)),
        next=NextStep("", {}, "To replay the violation:", run.replay) if run.replay else None,
    )


def _liveness(run: Run, violated: Mapping[str, str], unsure: Collection[str]) -> Iterator[Claim]:
    for one in run.liveness:
        stuck, open_ = one.name in violated, one.name in unsure or one.undecided
        remarks = (violated[one.name],) if stuck else (outcomes(one), *recovery(one))
        yield Claim(
            group="Liveness",
            name=one.name,
            tone="bad" if stuck else "open" if open_ else "plain",
            verdict="violated" if stuck else "unknown" if open_ else "not violated",
            remarks=tuple(map(sentence, remarks)),
            lines=lines_of(one.place),
            execution=0 if stuck else None,
        )
    yield from unchecked_claims("Liveness", run.on_demand)


def unchecked_claims(group: str, on_demand: Iterable[common.Finding]) -> Iterator[Claim]:
    """Yield the claims that were left out."""
    for one in on_demand:
        yield Claim(group, one.name, "open", "not checked", (one.message,), lines_of(one.place))


def _handlers(run: Simulation) -> Iterator[Claim]:
    """Yield how often each handler took a step, or why it never did."""
    for action in run.actions:
        count, why = run.handlers[action.name], run.never_ran.get(action.name)
        yield Claim(
            group="Handlers",
            name=action.name,
            tone="plain" if count else "open",
            verdict=plural(count, "step") if count else "never",
            remarks=(why,) if why else (),
            lines=lines_of(action.place),
        )


def replay_part(run: Replay) -> Part:
    """Return the part on a replayed schedule."""
    violated = {violation.name: violation.detail for violation in run.violations}
    summary = "; ".join(violated.values()) or f"{plural(run.steps, 'step')} replayed"
    claims = (*_properties(run.claims, violated), *_liveness(run, violated, ()))
    return Part(run.protocol, tone_of(run.status), run.status, summary, claims=claims)


def trace_part(run: TraceCheck) -> Part:
    """Return the part on recorded traces."""
    summary, claims = f"{plural(run.steps, 'step')}, all conform to the model.", []
    if run.kind is not None and run.name is not None:
        summary = f"{titled(run.kind, run.name)}, after {plural(run.steps, 'step')}."
    elif run.total is not None:
        summary = f"Unknown: stopped after {run.steps:,} of {plural(run.total, 'step')}."
    if (at := run.place) is not None:
        step, recorded = f"{at.node}, step {at.step}", f"{at.file}:{at.line}"
        claims.append(Claim("The step", step, "bad", "recorded", (recorded,)))
    for one in run.spec or ():
        line = f"line {one.range.line}"
        claims.append(Claim("Mismatch", one.text, "bad", line, (one.remark,), lines_of(one.range)))
    remarks = (*call_lines(run), *(f"Left out: {file}." for file in run.left_out))
    return Part(run.protocol, tone_of(run.status), run.status, summary, None, remarks, (*claims,))
