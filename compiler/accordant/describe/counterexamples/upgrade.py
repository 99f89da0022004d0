"""An execution of several versions in the names and lines of each version's own spec."""

import re
from collections.abc import Iterable, Mapping
from typing import Any, cast

from msgspec import convert, structs

from accordant.describe.common import place as _place
from accordant.describe.counterexamples.calls import part_of, title
from accordant.describe.counterexamples.executions import shown_steps, step_numbers, trace_data
from accordant.describe.counterexamples.histories import history_lines
from accordant.describe.counterexamples.relevant import witness
from accordant.diagnostics import Span
from accordant.document.common import Call
from accordant.document.proofs import UpgradeExecution
from accordant.model.system import Action, Model, Requested
from accordant.report.text.calls import call_arrow
from accordant.report.text.sequence_diagram import Event, diagram
from accordant.report.text.upgrade import STOP, step_text
from accordant.verdict import Obligation, Reachable
lazy from accordant.upgrade import Composed, Version


def labels(count: int) -> list[str]:
    """Return what reports call so many versions, oldest first."""
    return ["old", "new"] if count == 2 else [f"version {number + 1}" for number in range(count)]


def claim_title(model: Model, name: str) -> str:
    """Return what to call a claim of a composition.

    The composition adds assertions, that the old version can represent a stored value, to lines
    without an `assert`. Their names stay as they are, since certificates have them.
    """
    spans = (one.span for action in model.actions for one in action.assertions if one.name == name)
    span = next(spans, None)
    if span is None or not name.startswith("assert ") or re.search(r"\bassert\b", span.text):
        return name
    return name.replace("assert", "compatibility with the old version", 1)


def unproved_obligation(model: Model, obligation: Obligation) -> str:
    """Return the claim and the step of an obligation of a composition."""
    claim = claim_title(model, obligation.name)
    if (action := obligation.action) is None:
        return f"{claim} initially"
    return f"{claim} in {title(model, action) or action.name}"


def upgrade_execution(model: Model, execution: Reachable, of: Composed | str) -> UpgradeExecution:
    """Return a counterexample of a composition, or of the one version with a label."""
    data = cast(dict[str, Any], trace_data(model, execution.trace))
    trace = execution.trace
    actions = [trace.steps[one.steps[-1]].action for one in shown_steps(model, trace)]
    roles = {node: role.name for role in model.roles for node in data["elements"][role.name]}
    where = data["text"].partition("\nsteps")[0].splitlines()
    data["witness"] = witness(model, execution)
    if isinstance(of, str):
        data["versions"] = {node: of for node, role in roles.items() if role not in model.services}
        for step in data["steps"]:
            step["version"] = of
    else:
        where = _Translation(of, roles, data).apply(actions, where)
    spans = {claim.name: claim.span for action in model.actions for claim in action.assertions}
    spans |= {claim.name: claim.span for claim in model.properties}
    spans |= {claim.name: claim.span for claim in model.linearizabilities}
    span = spans[execution.name]
    about = {"violates": execution.name, "place": _place(span), "searched": execution.bound}
    if (named := claim_title(model, execution.name)) != execution.name:
        about["title"] = named
    found = convert(data | about, UpgradeExecution)
    history = history_lines(model, trace, step_numbers(model, execution))
    return structs.replace(found, text=_text(found, where, history))


class _Translation:
    """Rewrites the data of a composed execution in place."""

    def __init__(self, composed: Composed, roles: Mapping[str, str], data: dict[str, Any]) -> None:
        self._composed, self._roles, self._data = composed, roles, data
        self._labels = labels(len(composed.versions))
        self._now = dict(data["initial"])
        self._own = {
            name: own
            for version in composed.versions
            for (kind, _, own), name in version.names.items()
            if kind not in ("variable", "handler") and name != own
        }

    def apply(self, actions: list[Action], where: list[str]) -> list[str]:
        """Translate everything; return the lines on the instance, without the composition's."""
        data = self._data
        nodes = (n for n, role in self._roles.items() if role not in self._composed.model.services)
        data["versions"] = {node: self._labels[self._index(node)] for node in nodes}
        data["initial"] = self._variables(data["initial"])
        born = {f"{node}.{step.born}" for step in self._composed.steps for node in self._roles}
        data["constants"] = {p: value for p, value in data["constants"].items() if p not in born}
        for step, action in zip(data["steps"], actions, strict=True):
            self._step(step, action)
        final = data["final"]
        final |= {"variables": self._variables(final["variables"])}
        final["records"] = [self._words(record) for record in final["records"]]
        if (found := data["witness"]) is not None:
            values = [shown for value in found.values for shown in self._phrase(value)]
            repeated = [*map(self._words, found.repeated)]
            data["witness"] = structs.replace(found, values=values, repeated=repeated)
        return [line for line in where if line.split()[0] not in born]

    def _index(self, node: str) -> int:
        return sum(self._now.get(f"{node}.{s.flag}") == "true" for s in self._composed.steps)

    def _offering(self, request: str) -> list[int]:
        """Return the versions in which a request is the call of a public operation."""
        return [
            index
            for index, version in enumerate(self._composed.versions)
            for public in version.compiled.model.public
            if version.name("request", public.request) == request
        ]

    def _words(self, text: str) -> str:
        return re.sub(r"\w+", lambda word: self._own.get(word[0], word[0]), text)

    def _phrase(self, text: str) -> list[str]:
        """Translate a record or `place = value`; there is none for another version's variable."""
        place, equals, value = text.partition(" = ")
        own = self._variables({place: value}) if equals else {}
        return [f"{p} = {v}" for p, v in own.items()] if equals else [self._words(text)]

    def _step(self, step: dict[str, Any], action: Action) -> None:
        node, changed = step["node"], step["changed"]
        request = action.trigger.request if isinstance(action.trigger, Requested) else ""
        index = max(self._offering(request), default=self._index(node))
        before = self._variables({**changed["previous"], **self._now})
        self._now |= changed["variables"]
        step["version"], step["event"] = self._labels[index], self._words(step["event"])
        step["place"] = _place(_own_span(self._composed.versions[index], action))
        self._own_line(step, action, self._composed.versions[index])
        for one in self._composed.steps:
            if request in (one.upgrade, one.rollback):
                verb = "upgrade" if request == one.upgrade else "roll back"
                step["event"] = f"{verb} to {self._labels[self._index(node)]}"
                changed["variables"] |= self._overwritten(node, index)
            elif request == one.stop:
                step["event"] = STOP
        changed["variables"] = self._variables(changed["variables"])
        kept, initial = self._variables({**changed["previous"], **self._now}), self._data["initial"]
        changed["previous"] = {
            place: value
            for place, value in before.items()
            if place in changed["variables"] or (place not in kept and value != initial.get(place))
        }
        changed["implied"] = [*self._variables(dict.fromkeys(changed.get("implied", ()), ""))]
        changed["records"] = [self._words(record) for record in changed["records"]]

    def _own_line(self, step: dict[str, Any], action: Action, version: Version) -> None:
        """Give a call or a sleep its line in the version that awaits it; a late effect too."""
        call, model = step.get("call"), self._composed.model
        place = step["place"] if model.resumes(action) else None
        if call and call["outcome"] == "late" and call["since"] is not None:
            first = self._data["steps"][call["since"] - 1]
            step["version"], place = first["version"], first["call"]["place"]
        elif found := part_of(model, action):
            sites = version.compiled.model.calls
            own = (s.span for s in sites if version.name("output", s.call) == found[0].call)
            place = _place(next(own, None))
        if place is not None:
            step["event"] = re.sub(r"\bline \d+", f"line {place.line}", step["event"], count=1)
            step["place"] = place
            if call:
                call["place"] = place

    def _overwritten(self, node: str, before: int) -> dict[str, str]:
        """Return the variables that a change of version leaves with other values than they had."""
        role, versions = self._roles[node], self._composed.versions
        source = {own: name for name, own in _variables_of(versions[before], role).items()}
        return {
            place: self._now[place]
            for name, own in _variables_of(versions[self._index(node)], role).items()
            if own in source and (place := f"{node}.{name}") in self._now
            if self._now[place] != self._now.get(f"{node}.{source[own]}")
        }

    def _variables(self, values: Mapping[str, str]) -> dict[str, str]:
        """Return the variables of the version that each node runs, under their names there."""
        shown = {}
        for place, value in values.items():
            owner, _, rest = place.partition(".")
            node = owner.partition("[")[0]  # without the group of `Store[g0].data`
            if node not in self._roles:
                node, rest = "", place
            name, role = re.split(r"\W", rest)[0], self._roles.get(node, "")
            versions = self._composed.versions
            owners = [_variables_of(version, role) for version in versions]
            versioned = node and role not in self._composed.model.services
            for own in (owners[self._index(node)],) if versioned else reversed(owners):
                if name in own:
                    prefix = f"{owner}." if node else ""
                    shown[prefix + own[name] + rest[len(name) :]] = self._words(value)
                    break
            else:
                added = {n for s in self._composed.steps for n in (s.flag, s.born, s.stopped)}
                if name not in added and not any(name in own for own in owners):
                    shown[place] = value
        return shown


def _variables_of(version: Version, role: str) -> dict[str, str]:
    pairs = version.names.items()
    return {name: own for (kind, of, own), name in pairs if (kind, of) == ("variable", role)}


def _own_span(version: Version, action: Action) -> Span | None:
    """Return where a version's own spec has the handler of a composed action."""
    for (kind, role, own), name in version.names.items():
        if (kind, role, name) == ("handler", action.role, action.handler):
            actions = version.compiled.model.actions
            return next((a.span for a in actions if (a.role, a.handler) == (role, own)), None)
    return None


def _text(data: UpgradeExecution, where: list[str], history: Iterable[str]) -> str:
    first = ", ".join(f"{node} {version}" for node, version in data.versions.items())
    lines, events = [*where, f"  versions at first: {first}", "steps"], list[Event]()
    width = len(str(len(data.steps)))
    for number, step in enumerate(data.steps, 1):
        place, changed = step.place, step.changed
        at = (
            "" if place is None or isinstance(step.call, Call) else f"  [{place.file}:{place.line}]"
        )
        lines.append(f"  {number:>{width}}. {step_text(step)}{at}")
        effects = [
            f"{name} = {value}"
            for name, value in changed.variables.items()
            if name not in changed.implied
        ]
        lines += [" " * (width + 6) + effect for effect in (*effects, *changed.records)]
        crash, text = step.event.startswith("crash"), step.event.removeprefix("on ")
        plain = Event("crash" if crash else "event", step.node, text, step.sender)
        events.append(call_arrow(step.call) if isinstance(step.call, Call) else plain)
    involved = {node for event in events for node in (event.node, event.sender)}
    nodes = [n for n in dict.fromkeys((*data.versions, *(e.node for e in events))) if n in involved]
    return "\n".join((*lines, *history, "", diagram(nodes, events)))
