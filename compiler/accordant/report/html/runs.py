"""The results of `explore` and `simulate` as parts of a page."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final, TypeAlias

from accordant_runtime.contract import Module
from accordant_runtime.schedule import Schedule
from accordant_runtime.simulation.replay import replay
from accordant_runtime.step import Tick

from accordant.conformance import Monitor, Violation
from accordant.conformance.coverage import handlers
from accordant.frontend import Compiled
from accordant.model.system import Model
from accordant.report.html.document import Claim, Execution, Lines, Part, Spec, Tone
from accordant.report.html.executions import execution
from accordant.report.html.step_log import Diary, Watched
from accordant.report.html.verify import handlers_of, sentence
from accordant.report.json.verify import actions_data
from accordant.report.text.plurals import plural

Data: TypeAlias = Mapping[str, Any]

_KINDS: Final = {"safety": "Safety", "invariant": "Invariants"}


def spec_of(one: Compiled | None) -> Spec | None:
    """Return the spec for a page, if there is one."""
    return None if one is None else Spec(one.source.path, one.source.text)


def property_lines(model: Model, name: str) -> Lines | None:
    """Return the lines of a property or assertion."""
    places = [(one.name, one.span) for one in model.properties]
    places += [(one.name, one.span) for action in model.actions for one in action.assertions]
    span = dict(places).get(name)
    return None if span is None else (span.line, span.end_line)


def properties(
    model: Model, broken: Mapping[str, str], held: str, unsure: Sequence[str] = ()
) -> Iterator[Claim]:
    """Yield the properties: `broken` ones with a remark, of the others that they `held`."""
    for kind, group in _KINDS.items():
        for one in (p for p in model.properties if p.kind == kind):
            tone: Tone = "bad" if one.name in broken else "open" if one.name in unsure else "plain"
            yield Claim(
                group=group,
                name=one.name,
                tone=tone,
                verdict={"bad": "violated", "open": "unknown"}.get(tone, held),
                remarks=(broken[one.name],) if broken.get(one.name) else (),
                lines=property_lines(model, one.name),
                execution=0 if one.name in broken else None,
            )


# --- explore -------------------------------------------------------------------------------------


def explore_part(one: Compiled, data: Data, text: str) -> Part:
    """Return the part on an exploration: `data` and `text` are what is printed of it."""
    model, broken = one.model, data["broken"]
    found: tuple[Execution, ...] = ()
    if broken is not None:
        found = (
            execution(
                data["execution"],
                handlers_of(actions_data(model)),
                title=f"{broken} is violated",
                tone="bad",
                remarks=(data["searched"],),
                ending=f"{broken} is false here",
                ending_lines=property_lines(model, broken),
            ),
        )
    whole = [
        instance for instance in data["instances"] if instance["complete"] and instance["states"]
    ]
    lines, holds = text.splitlines(), data["status"] == "holds"
    return Part(
        title=model.name,
        tone="bad" if found else "good" if holds else "open",
        verdict="refuted" if found else "nothing violated" if holds else "unknown",
        summary=f"{broken} is violated after {plural(len(found[0].steps), 'step')}."
        if found
        else sentence(lines[-1].rpartition(": ")[0]),
        figures={
            "states": f"{sum(instance['states'] for instance in data['instances']):,}",
            "fully explored instances": str(len(whole)),
        },
        claims=(
            *properties(
                model, {} if broken is None else {broken: ""}, "not violated", data["unsure"]
            ),
            *(_instance(instance) for instance in data["instances"]),
        ),
        executions=found,
        spec=spec_of(one),
        text=text,
    )


def _instance(instance: Data) -> Claim:
    sizes = {**instance["sizes"], **instance["parameters"]}
    whole = instance["complete"]
    return Claim(
        group="Instances",
        name=", ".join(f"{number} {name}" for name, number in sizes.items()) or "the only instance",
        tone="plain" if whole else "open",
        verdict=plural(instance["states"], "state"),
        remarks=(
            "Explored completely."
            if whole
            else f"Explored to a depth of {plural(instance['depth'], 'step')}.",
            *([f"It omits {instance['missing']}."] if instance["missing"] else []),
            *(["Steps that leave its range of values are not taken."] * instance["limited"]),
        ),
    )


# --- simulate ------------------------------------------------------------------------------------


def campaign_part(
    one: Compiled | None,
    module: Module,
    data: Data,
    executions: Sequence[Execution],
) -> Part:
    """Return the part on the seeds of a campaign; `data` is what is printed as JSON."""
    violation = data["violation"]
    verdict = data["verdict"]
    claims: list[Claim] = []
    if one is not None:
        broken = {} if violation is None else {violation["name"]: violation["detail"]}
        claims += properties(one.model, broken, "not violated", list(data["unchecked"]))
        claims += _handlers(one.model, data)
    outputs = ", ".join(f"{name} {count:,}" for name, count in sorted(data["outputs"].items()))
    faults = ", ".join(f"{kind} {count:,}" for kind, count in sorted(data["faults"].items()))
    summary = f"{plural(data['seeds'], 'seed')}, {plural(data['steps'], 'step')}"
    if violation is not None:
        seed = violation["seed"]
        place = "found by model checking" if seed is None else f"in seed {seed}"
        summary = f"{titled(violation['kind'], violation['name'])} {place}."
        if executions:
            steps = plural(len(executions[0].steps), "step")
            summary = f"{summary[:-1]}, shrunk to {steps}."
    return Part(
        title=module.PROTOCOL,
        tone=_tone(verdict),
        verdict=verdict,
        summary=summary,
        figures={
            "seeds": f"{data['seeds']:,}",
            "steps": f"{data['steps']:,}",
            "steps per second": f"{data['steps_per_second']:,.0f}",
        },
        remarks=(
            f"Outputs: {outputs or 'none'}.",
            f"Faults: {faults or 'none'}.",
            *(f"Not checked: {name}: {why}." for name, why in data["unchecked"].items()),
        ),
        claims=tuple(claims),
        executions=tuple(executions),
        spec=spec_of(one),
    )


def _handlers(model: Model, data: Data) -> Iterator[Claim]:
    """Yield how often each handler took a step, or why it never did."""
    for action in handlers(model):
        count, why = data["handlers"][action.name], data["untaken"].get(action.name)
        yield Claim(
            group="Handlers",
            name=action.name,
            tone="plain" if count else "open",
            verdict=plural(count, "step") if count else "never",
            remarks=(why,) if why else (),
            lines=None if action.span is None else (action.span.line, action.span.end_line),
        )


def replay_part(
    one: Compiled | None, module: Module, data: Data, executions: Sequence[Execution]
) -> Part:
    """Return the part on a schedule that was run again; `data` is what is printed as JSON."""
    broken = {violation["name"]: violation["detail"] for violation in data["violations"]}
    return Part(
        title=module.PROTOCOL,
        tone=_tone(data["verdict"]),
        verdict=data["verdict"],
        summary="; ".join(broken.values()) or f"{plural(data['steps'], 'step')} replayed",
        claims=() if one is None else tuple(properties(one.model, broken, "not violated")),
        executions=tuple(executions),
        spec=spec_of(one),
    )


def _tone(verdict: str) -> Tone:
    tones: dict[str, Tone] = {"violation": "bad", "no violation": "good"}
    return tones.get(verdict, "open")


def run_again(
    one: Compiled | None,
    module: Module,
    schedule: Schedule,
    title: str,
    violation: Violation | None = None,
) -> Execution:
    """Return what the code does by a schedule, which ends with the violation if there is one."""
    monitor = None if one is None else Monitor(one.model, check="end", invariants=False)
    diary = Diary(monitor)
    result = replay(module, schedule, Watched(monitor, diary))
    if result.failed is not None:  # an `assert` ends a step before anybody is told of it
        step = result.taken[-1]
        assert not isinstance(step, Tick)
        code = result.nodes[step.node]
        assert code is not None
        diary.after(step, code, ())
    if violation is None:
        return diary.execution(title, "plain")
    return diary.execution(
        title,
        "bad",
        ending=said_of(violation.kind, violation.name, violation.detail),
        ending_lines=None if one is None else property_lines(one.model, violation.name),
    )


def titled(kind: str, name: str) -> str:
    """Return what is wrong, in a few words."""
    return f"{name} is violated" if kind in ("property", "assertion") else f"{kind}: {name}"


def said_of(kind: str, name: str, detail: str) -> str:
    """Return what is so in the last state of an execution that ends in something wrong."""
    return f"{name} is false here" if kind == "property" else f"{kind}: {detail}"
