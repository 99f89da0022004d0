"""The report of `verify` as a part of a page, made of the same data as the JSON.

A report that is recalled from the cache is no more than that data and its text, so this needs no
model either.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from accordant.report.html.document import Claim, Execution, Lines, Part, Region, Spec, Tone
from accordant.report.html.executions import Handlers, broken_step, execution
from accordant.report.html.proof import graph_of, next_step
from accordant.report.html.upgrade import with_upgrade
from accordant.report.text.linearizability import operation_text
from accordant.report.text.plurals import plural

if TYPE_CHECKING:
    from accordant.diagnostics import Source
    from accordant.model.system import Model
    from accordant.verdict import Result

Data: TypeAlias = Mapping[str, Any]

_TONES: Mapping[str, Tone] = {
    "proved": "good",
    "holds": "good",
    "happens": "good",
    "kept": "good",
    "as expected": "good",
    "refuted": "bad",
    "vacuous": "bad",
    "unreachable handler": "bad",
    "not inductive": "bad",
    "does not happen": "bad",
}

_GROUPS: Mapping[str, str] = {
    "safety": "Safety",
    "assertion": "Assertions",
    "invariant": "Invariants",
}

_FACTS: Mapping[str, str] = {
    "fact": "{}",
    "available": "{}: a large enough set is a quorum",
    "monotone": "{}: every superset of a quorum is a quorum",
}

_MOST_STEPS: Final = 10
"""How many of the steps that break something are shown, of those without an execution."""


def verify_part(data: Data, text: str, spec: str) -> Part:
    """Return the part on one spec: `data` and `text` are its report, `spec` its own text."""
    handlers = handlers_of(data["actions"])
    executions = _Executions(data, handlers)
    claims = tuple(_claims(data, executions))
    part = Part(
        title=data["protocol"],
        tone=_TONES.get(data["status"], "open"),
        verdict=data["status"],
        summary=_summary(data, text, executions.found),
        figures=_figures(data),
        remarks=(
            *(
                f"{f['name']} is refuted: {f['explanation']}"
                for f in data["facts"]
                if "regions" in f
            ),
            *(f"Assumed, and provided by the runtime: {d['text']}" for d in data["environment"]),
            *(f"{one['severity']}: {one['message']}" for one in data["findings"]),
        ),
        claims=claims,
        executions=tuple(executions.found),
        spec=Spec(data["file"], spec, tuple(_regions(data, claims, handlers))),
        text=text,
        graph=graph_of(data, executions.index),
        next=next_step(data),
    )
    return with_upgrade(part, data) if "upgrade" in data else part


def _summary(data: Data, text: str, executions: Sequence[Execution]) -> str:
    """Return the verdict in a sentence: what is broken, or what the report's last line adds."""
    if executions and executions[0].tone == "bad":
        first = executions[0]
        if data["status"] == "not inductive":
            return f"{first.title}. No execution that reaches this state was found."
        return f"{first.title}, after {plural(len(first.steps), 'step')}."
    words = text.rstrip().rpartition("\n")[2].partition(": ")[2]
    if data["status"] in ("vacuous", "unreachable handler"):
        return sentence(words)
    return sentence(words.removeprefix(data["protocol"]).lstrip(", "))


def sentence(words: str) -> str:
    """Return words that begin with a capital."""
    return f"{words[:1].upper()}{words[1:]}"


def _figures(data: Data) -> dict[str, str]:
    counted: dict[str, int] = {}
    for obligation in data["obligations"]:
        word = obligation.get("by", obligation["status"])
        counted[word] = counted.get(word, 0) + 1
    words = {
        "solver": "proved by the solver",
        "cache": "proved earlier (cached)",
        "untouched": "unaffected by the action",
        "refuted": "refuted",
        "unknown": "unknown",
    }
    figures = {words[word]: f"{counted[word]:,}" for word in words if word in counted}
    return {"obligations": f"{len(data['obligations']):,}"} | figures


def lines_of(place: Data | None) -> Lines | None:
    """Return the lines of a place in the spec; None if it has none."""
    return None if place is None else (place["line"], place["end_line"])


def handlers_of(actions: Sequence[Data]) -> dict[str, Lines | None]:
    """Return the lines of each action's handler; crashes and the like stand at the whole role."""
    return {
        action["name"]: lines_of(action["place"])
        if action["name"].partition(".")[2].startswith("on_")
        else None
        for action in actions
    }


# --- claims --------------------------------------------------------------------------------------


def _claims(data: Data, executions: _Executions) -> Iterator[Claim]:
    for fact in data["facts"]:
        yield Claim(
            group="Quorums",
            name=_FACTS[fact["kind"]].format(fact["name"]),
            tone=_TONES.get(fact["status"], "open"),
            verdict=fact["status"],
            remarks=_given(fact.get("explanation"), fact.get("reason")),
            lines=lines_of(fact["place"]),
        )
    inferred = set(data["inferred"])
    for one in sorted(data["properties"], key=lambda p: list(_GROUPS).index(p["kind"])):
        yield Claim(
            group="Inferred invariants" if one["name"] in inferred else _GROUPS[one["kind"]],
            name=one["name"],
            tone=_TONES.get(one["status"], "open"),
            verdict="not proved" if one["status"] == "unknown" else one["status"],
            remarks=(
                *(f"if line {a['place']['line']} holds: {a['text']}" for a in one["rests_on"]),
                *_given(None if one["execution"] else one["searched"]),
            ),
            lines=lines_of(one["place"]),
            leans_on=tuple(one["leans_on"]) if one["status"] == "proved" else (),
            execution=executions.index(one["name"]),
        )
    for one in data["linearizabilities"]:
        yield Claim(
            group="Linearizable",
            name=one["name"],
            tone=_TONES.get(one["status"], "open"),
            verdict=one["status"],
            remarks=(
                f"{one['object']}, by {one['method']}",
                *one["remarks"],
                *_given(one["reason"]),
            ),
            lines=lines_of(one["place"]),
            execution=executions.index(one["name"]),
        )
    for group, one in _in_instances(data):
        yield Claim(
            group=group,
            name=" without ".join([one["name"], *_given(", ".join(one["without"]))]),
            tone=_TONES.get(one["status"], "open"),
            verdict=one["status"],
            remarks=(
                *map(_seen, one["instances"]),
                *(f"skipped {i['sizes']}: {i['reason']}" for i in one["skipped"]),
                *one["assumes"],
                *_given(one["warning"] and f"warning: {one['warning']['text']}"),
                *_given(one["reason"], one["next"] and f"next: {one['next']}"),
            ),
            lines=lines_of(one["place"]),
            execution=executions.index(one["name"]),
        )
    for one in data["scenarios"]:
        yield Claim(
            group="Scenarios",
            name=one["name"],
            tone=_TONES.get(one["status"], "open"),
            verdict=one["status"],
            remarks=_given(one["reason"], one["searched"]),
            lines=lines_of(one["place"]),
            execution=executions.index(one["name"]),
        )


def _in_instances(data: Data) -> Iterator[tuple[str, Data]]:
    """Yield what small instances have decided, each with the name of its group."""
    yield from (("Possible", one) for one in data["possibilities"])
    yield from (("Eventually", one) for one in data["eventualities"])


def _seen(instance: Data) -> str:
    words = f"{plural(instance['states'], 'state')} with {instance['sizes']}"
    lacks = " or ".join(instance["lacks"])
    how = "decided, apart from" if instance["decides"] else "undecided for"
    return f"{words}; {how} executions that need another {lacks}" if lacks else words


def _given(*texts: str | None) -> tuple[str, ...]:
    return tuple(text for text in texts if text)


# --- executions ----------------------------------------------------------------------------------


class _Executions:
    """The executions of a report, each once, what the user wants first; and what each shows."""

    def __init__(self, data: Data, handlers: Handlers) -> None:
        self.found: list[Execution] = []
        self._data = data
        self._handlers = handlers
        self._shows: dict[str, int] = {}
        for kind in _GROUPS:
            self._broken([p for p in data["properties"] if p["kind"] == kind])
        for one in data["linearizabilities"]:
            name, marks = one["name"], one["marks"]
            if one["execution"] is not None:
                history = "; ".join(map(operation_text, one["history"]))
                self._add([one], f"{name} is violated", "bad", f"Not linearizable: {history}")
            elif marks is not None and marks["execution"] is not None:
                ending = "The marks do not explain this output"
                self._add([marks], f"A mark of {name} is misplaced or missing", "open", ending)
        for _, one in _in_instances(data):
            if one["execution"] is not None:
                title = ending = f"{one['name']} is unreachable from this state"
                if one["endless"] is not None:
                    title = f"{one['name']} is violated by a fair execution"
                    ending = sentence(one["endless"]["text"])
                self._add([one], title, "bad", ending)
        self._steps()
        for one in data["scenarios"]:
            if one["execution"] is not None:
                self._add([one], f"{one['name']} happens", "good", "")

    def index(self, name: str) -> int | None:
        """Return which execution shows something, if one does."""
        return self._shows.get(name)

    def _broken(self, properties: Sequence[Data]) -> None:
        left = [one for one in properties if one["execution"] is not None]
        while left:
            same = [one for one in left if one["execution"] == left[0]["execution"]]
            left = [one for one in left if one not in same]
            names = " and ".join(one["name"] for one in same)
            is_ = "is" if len(same) == 1 else "are"
            self._add(same, f"{names} {is_} violated", "bad", f"{names} {is_} false here")
            for one in same:
                for other in one["others"]:
                    title = f"Another counterexample to {one['name']}"
                    further = {**one, "execution": other, "searched": None, "excluded_by": ()}
                    self._add([further], title, "bad", f"{one['name']} is false here")

    def _add(self, shown: Sequence[Data], title: str, tone: Tone, ending: str) -> None:
        first = shown[0]
        self._shows = {one["name"]: len(self.found) for one in shown} | self._shows
        self.found.append(
            execution(
                first["execution"],
                self._handlers,
                title=title,
                tone=tone,
                remarks=(
                    *_given(first["searched"]),
                    *(sentence(one["text"]) for one in first.get("excluded_by", ())),
                ),
                ending=ending,
                ending_lines=lines_of(first["place"]),
            )
        )

    def _steps(self) -> None:
        """Add the steps that do not keep what no execution breaks."""
        refuted = [o for o in self._data["obligations"] if o["status"] == "refuted"]
        if (failure := self._data["failure"]) is not None:
            chosen = failure["name"], failure["action"]
            refuted.sort(key=lambda o: (o["name"], o["action"]) != chosen)
        for one in [o for o in refuted if o["name"] not in self._shows][:_MOST_STEPS]:
            name = one["name"]
            title = f"{name} does not hold initially"
            if one["action"] is not None:
                title = f"{one['action']} does not preserve {name}"
            properties = self._data["properties"]
            searched = any(p["searched"] for p in properties if p["name"] == name)
            self._shows.setdefault(name, len(self.found))
            remarks = [
                (
                    "A counterexample to induction: one step from a state that satisfies all "
                    "properties. That state may be unreachable."
                )
            ]
            if searched:
                remarks.append(f"No execution that violates {name} was found.")
            self.found.append(
                broken_step(
                    one["counterexample"],
                    self._handlers,
                    title=title,
                    remarks=remarks,
                    ending=f"{name} is false here",
                )
            )


# --- the spec ------------------------------------------------------------------------------------


def _regions(data: Data, claims: Sequence[Claim], handlers: Handlers) -> Iterator[Region]:
    """Yield what is known of the lines of the spec: what leans on them."""
    for claim in claims:
        if claim.lines is not None:
            leaning = tuple(one.name for one in claims if claim.name in one.leans_on)
            yield Region("claim", claim.name, claim.lines, leaning)
    for assumption in data["assumptions"]:
        leaning = tuple(p["name"] for p in data["properties"] if assumption in p["rests_on"])
        lines = lines_of(assumption["place"])
        assert lines is not None
        yield Region("assumption", assumption["text"], lines, leaning)
    for one in data["declarations"]:
        place = lines_of(one["place"])
        assert place is not None
        yield Region("declaration", one["name"], place, tuple(one["claims"]))
    checked: dict[str, list[Data]] = {}
    for obligation in data["obligations"]:
        if obligation["action"] is not None and obligation.get("by") != "untouched":
            checked.setdefault(obligation["action"], []).append(obligation)
    names = {claim.name for claim in claims}
    for name, lines in handlers.items():
        if lines is None:
            continue
        found = [one for one in checked.get(name, ()) if one["name"] in names]
        kept = tuple(one["name"] for one in found if one["status"] == "proved")
        broken = tuple(one["name"] for one in found if one["status"] != "proved")
        yield Region("handler", name, lines, kept, broken)


# --- a run that has not ended --------------------------------------------------------------------


def part_so_far(model: Model, source: Source, results: Sequence[Result]) -> Part:
    """Return the part on a spec of which so many verdicts are known."""
    from accordant.report.json.verify import report_data
    from accordant.report.text.verify import Verdicts
    from accordant.verdict import report_so_far

    verdicts = Verdicts(model, source.path, details=True)
    text = "".join(verdicts.tell(result) for result in results)
    part = verify_part(report_data(report_so_far(model, results), source.path), text, source.text)
    said = f"{plural(len(results), 'verdict')} so far"
    if part.tone == "bad":
        return replace(part, summary=said, figures=None)
    return replace(part, tone="open", verdict="not finished", summary=said, figures=None)
