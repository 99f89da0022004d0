"""The report of `verify --from` as text."""

from collections.abc import Iterator
from typing import Final

from accordant.document.proofs import Upgrade, UpgradeMode, UpgradeStep, Verification
from accordant.report.text.counterexample import HINT, short_lines
from accordant.report.text.instances import STOP as STOP
from accordant.report.text.instances import duration, event_text, left_out, limits, under
from accordant.report.text.layout import WIDTH

TITLES: Final = {"stop": "full stop", "rolling": "rolling upgrade", "rollback": "rolling back"}
"""What reports call the modes."""

_BACK: Final = {"proved": "is safe", "refuted": "is NOT safe", "unknown": "is not proved"}


def upgrade_lines(
    data: Verification, upgrade: Upgrade, details: bool = True, width: int = WIDTH
) -> Iterator[str]:
    """Yield the report; its last line is the verdict."""
    return (line.rstrip() for line in _lines(data, upgrade, details, width))


def _lines(data: Verification, upgrade: Upgrade, details: bool, width: int) -> Iterator[str]:
    yield f"{data.file}: {data.protocol}"
    yield "  versions, each by itself"
    for version in upgrade.versions:
        yield f"    {version.label + ': ' + version.file:<42} {version.status}"
    yield "  upgrade"
    for mode, title in TITLES.items():
        yield f"    {title:<42} {verdict_text(upgrade.modes[mode])}"
    for heading, lines in (
        ("assumed, not proved", _assumptions(data, upgrade)),
        ("between the versions", upgrade.notes),
    ):
        yield from [f"  {heading}"] if lines else []
        yield from (f"    {line}" for line in lines)
    yield from (f"  note: {remark}" for remark in remarks(data, upgrade))
    yield from (f"  note: {one.message}" for one in data.on_demand if not upgrade.declared)
    for mode, title in TITLES.items():
        execution = upgrade.modes[mode].execution
        if execution is not None and not (mode == "rolling" and upgrade.stop.execution):
            yield ""
            name = execution.title or execution.violates
            yield f"{title}: {name} is violated by this execution ({execution.searched}):"
            short = short_lines(execution, data.file, [execution.witness], width=width)
            yield from execution.text.splitlines() if details else (*short, "", HINT)
        elif upgrade.modes[mode].details:
            yield from ("", f"{title} is not proved:")
            yield from (f"  {line}" for line in upgrade.modes[mode].details)
    yield ""
    yield from _advice(data, upgrade)
    took = duration(data, data.seconds)
    yield f"{data.status}: {conclusion(data, upgrade)}{left_out(data)} {took}"


def _assumptions(data: Verification, upgrade: Upgrade) -> list[str]:
    """Return the assumptions, without those that the report on the spec itself has just listed."""
    if not upgrade.declared:
        return upgrade.assumptions
    own = [one.meaning or one.text for one in data.assumptions]
    own += (one.text for one in data.environment)
    listed = tuple(f": {' '.join(text.split())}" for text in own)
    return [line for line in upgrade.assumptions if not line.endswith(listed)]


def verdict_text(mode: UpgradeMode) -> str:
    """Return the verdict on one mode, with its reason."""
    return ": ".join(filter(None, (mode.status, mode.reason)))


def remarks(data: Verification, upgrade: Upgrade) -> Iterator[str]:
    """Yield the limits of the verdict."""
    if upgrade.stop.status == "proved":
        first = upgrade.versions[0].file
        yield f"the proof covers clusters that began with {first}; repeat --from for older ones"
    if data.possibilities or data.eventualities:
        yield "liveness is checked for the new version alone"


def _advice(data: Verification, upgrade: Upgrade) -> Iterator[str]:
    """Yield what can be done about an upgrade that is not proved."""
    if data.status not in ("refuted", "unknown") or upgrade.stop.status == "proved":
        return
    if upgrade.unsafe is not None:
        yield f"{upgrade.unsafe} is unsafe by itself, so no upgrade from it can be proved."
    elif data.status == "refuted":
        yield "If state was renamed or reshaped, add or correct its migration in `on upgrade:`."
        yield "If the execution shows a bug of the old version, no proof can exist."
    else:
        yield "An `upgrade invariant` in the new spec can say how the versions' states are related."
        yield "`--mode stop` spends all the time on the easiest proof, that of a full stop."
        yield f"After a change, or with a larger --timeout: accordant verify {upgrade.arguments}"
    if upgrade.services:
        names = ", ".join(upgrade.services)
        yield f"If the data of {names} violates a claim, weaken it or remove it from the new spec."
    yield "To deploy without a proof, which checks the stored state and is logged:"
    yield f"  accordant build {upgrade.arguments} --unproved"
    yield "  accordant cluster upgrade MODULE --unproved-upgrade"
    yield "  or, at each node after all are stopped: accordant node MODULE ... --unproved-upgrade"
    yield ""


def conclusion(data: Verification, upgrade: Upgrade) -> str:
    """Return the verdict in a sentence, without its first word."""
    text = f"{data.protocol}, from {upgrade.versions[-2].file}"
    if upgrade.stop.status == "proved":
        text += under(data.depends_on_assumptions) or ", under the listed assumptions" * bool(
            upgrade.assumptions
        )
    if upgrade.status != data.status:
        text += f"; {upgrade.status}"
    for mode in ("rolling", "rollback"):
        status = upgrade.modes[mode].status
        if status != "not checked" and (mode, status) != ("rolling", "proved"):
            subject = "rolling" if mode == "rolling" else TITLES[mode]
            text += f"; {subject} {_BACK.get(status, f'is {status}')}"
    return text + limits(data, upgrade.versions[-1].status)


def step_text(step: UpgradeStep) -> str:
    """Return a step in one line, with the version that takes it."""
    return STOP if step.event == STOP else event_text(step, step.version)
