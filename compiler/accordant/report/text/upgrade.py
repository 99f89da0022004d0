"""The report of `verify --from` as text, made from its JSON data."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final, TypeAlias

Data: TypeAlias = Mapping[str, Any]

TITLES: Final = {"stop": "full stop", "rolling": "rolling upgrade", "rollback": "rolling back"}
"""What reports call the modes."""

STOP: Final = "full stop of all nodes"
"""The one step that belongs to no node."""

_BACK: Final = {"proved": "is safe", "refuted": "is NOT safe", "unknown": "is not proved"}


def upgrade_text(data: Data) -> str:
    """Return the whole report; its last line is the verdict."""
    return "".join(f"{line}".rstrip() + "\n" for line in _lines(data))


def _lines(data: Data) -> Iterator[str]:
    upgrade = data["upgrade"]
    yield f"{data['file']}: {data['protocol']}"
    yield "  versions, each by itself"
    for version in upgrade["versions"]:
        yield f"    {version['label'] + ': ' + version['file']:<42} {version['status']}"
    yield "  upgrade"
    for mode, title in TITLES.items():
        yield f"    {title:<42} {verdict_text(upgrade[mode])}"
    for heading, lines in (
        ("assumed, not proved", upgrade["assumptions"]),
        ("between the versions", upgrade["notes"]),
    ):
        yield from [f"  {heading}"] if lines else []
        yield from (f"    {line}" for line in lines)
    yield from (f"  note: {remark}" for remark in remarks(data))
    for mode, title in TITLES.items():
        execution = upgrade[mode]["execution"]
        if execution is not None and not (mode == "rolling" and upgrade["stop"]["execution"]):
            yield ""
            name, bound = execution["violates"], execution["searched"]
            yield f"{title}: {name} is violated by this execution ({bound}):"
            yield from execution["text"].splitlines()
        elif upgrade[mode]["details"]:
            yield from ("", f"{title} is not proved:")
            yield from (f"  {line}" for line in upgrade[mode]["details"])
    yield ""
    yield from advice(data)
    yield f"{data['status']}: {conclusion(data)} ({data['seconds']:.1f} s)"


def verdict_text(mode: Data) -> str:
    """Return the verdict on one mode, with its reason."""
    return ": ".join(filter(None, (mode["status"], mode["reason"])))


def remarks(data: Data) -> Iterator[str]:
    """Yield the limits of the verdict."""
    upgrade = data["upgrade"]
    if upgrade["stop"]["status"] == "proved":
        first = upgrade["versions"][0]["file"]
        yield f"the proof covers clusters that began with {first}; repeat --from for older ones"
    if data["possibilities"] or data["eventualities"]:
        yield "liveness is checked for the new version alone"


def advice(data: Data) -> Iterator[str]:
    """Yield what can be done about an upgrade that is not proved."""
    upgrade = data["upgrade"]
    if data["status"] not in ("refuted", "unknown") or upgrade["stop"]["status"] == "proved":
        return
    if upgrade["unsafe"] is not None:
        yield f"{upgrade['unsafe']} is unsafe by itself, so no upgrade from it can be proved."
    elif data["status"] == "refuted":
        yield "If state was renamed or reshaped, migrate it with `on upgrade:`."
        yield "If the execution shows a bug of the old version, no proof can exist."
    else:
        yield f"After a change, or with a larger --timeout: accordant verify {upgrade['arguments']}"
    yield "To deploy without a proof, which checks the stored state and is logged:"
    yield f"  accordant build {upgrade['arguments']} --unproved"
    yield "  accordant cluster upgrade MODULE --unproved-upgrade"
    yield "  or, at each node after all are stopped: accordant node MODULE ... --unproved-upgrade"
    yield ""


def conclusion(data: Data) -> str:
    """Return the verdict in a sentence, without its first word."""
    upgrade = data["upgrade"]
    text = f"{data['protocol']}, from {upgrade['versions'][-2]['file']}"
    if upgrade["status"] != data["status"]:
        text += f"; {upgrade['status']}"
    for mode in ("rolling", "rollback"):
        status = upgrade[mode]["status"]
        if status != "not checked" and (mode, status) != ("rolling", "proved"):
            subject = "rolling" if mode == "rolling" else TITLES[mode]
            text += f"; {subject} {_BACK.get(status, f'is {status}')}"
    return text


def step_text(step: Data) -> str:
    """Return a step in one line, with the version that takes it."""
    if step["event"] == STOP:
        return STOP
    sender = "" if step["sender"] is None else f" from {step['sender']}"
    text = ", ".join(
        (f"{step['node']} ({step['version']}): {step['event']}{sender}", *step["choices"])
    )
    if step["duplicate_of"] is not None:
        text += f" (duplicate of step {step['duplicate_of']})"
    return text if step.get("now") is None else f"{text} (now = {step['now']})"
