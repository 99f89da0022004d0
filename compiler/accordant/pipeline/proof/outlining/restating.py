"""Outlines from which a clause about a task would follow.

| the clause is about | its outline stands |
| --- | --- |
| a task that waits at an `await` | before that statement |
| the answer to a call | after that statement, with the name that the answer gets there |
| such an answer, and where other tasks wait | there too; the other tasks stay quantified |
| a delayed call | before each `await` of the operation, with the arguments that it has there |

An outline also claims its formula at the later awaits of its block, so it may be false.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto

from accordant.pipeline.proof.outlining.awaits import Await, Outline, Value
from accordant.pipeline.proof.outlining.clauses import Clause
from accordant.typecheck.tasks.names import ANSWERED, AWAITS, DELAYED, IDLE, numbered

_PART = re.compile(r"(?<![\w.])(?P<node>\w+)\.(?P<task>\w+)\.(?P<name>\w+)")
_KEY = r"\[(?P<key>[^]]*)\]"
_TUPLE = r"\((?P<names>\w+(, \w+)+)\)"
_LATE = re.compile(
    r"delayed\((?P<service>\w+)(?:\[(?P<group>\w+)\])?\.(?P<operation>\w+)"
    r"\((?P<arguments>[\w, ]*)\)\)"
)


@dataclass(frozen=True, slots=True)
class _Subject:
    """The task of which a clause speaks: that of a variable or single `node`, for some `keys`."""

    node: str
    task: str
    keys: tuple[str, ...]

    def part(self, name: str) -> str:
        """Return how the clause writes a part of the task."""
        whole = f"{self.node}.{self.task}.{name}"
        return f"{whole}[{', '.join(self.keys)}]" if self.keys else whole


class Topic(Enum):
    """What a clause about tasks speaks of, in the order in which such clauses are restated."""

    WAITING_TASK = auto()
    ANSWER = auto()
    LATE_CALL = auto()


def topic_of(clause: Clause, awaits: Sequence[Await]) -> Topic | None:
    """Return the topic of a clause; None if it is about no task and no call."""
    names = [name for _, name in _parts(clause, awaits)]
    if any(map(_is_of_a_call, names)):
        return Topic.ANSWER
    if any("delayed(" in text for text in clause.literals):
        return Topic.LATE_CALL
    return Topic.WAITING_TASK if names else None


def _is_of_a_call(name: str) -> bool:
    """Whether a part of a task says how far its call is, or what the answer is."""
    return name in (ANSWERED, DELAYED) or re.search(r"_answer(_\d+)?$", name) is not None


def outlines_for(clause: Clause, awaits: Sequence[Await]) -> list[Outline]:
    """Return the outlines that would replace a clause; none if it cannot be restated."""
    subjects = {subject for subject, _ in _parts(clause, awaits)}
    if len(subjects) > 1:  # an outline for the task with the answer can quantify over the others
        subjects = {subject for subject, name in _parts(clause, awaits) if _is_of_a_call(name)}
        if len(subjects) != 1:
            return []
    found = list(
        _of_task(clause, subjects.pop(), awaits) if subjects else _of_late_call(clause, awaits)
    )
    outlines = [outline for outline in found if outline is not None]
    return outlines if len(outlines) == len(found) else []


def _parts(clause: Clause, awaits: Sequence[Await]) -> Iterator[tuple[_Subject, str]]:
    """Yield each part of a task that a clause reads."""
    types, keyed = dict(clause.variables), {(one.role, one.task): one.keys for one in awaits}
    for text in clause.literals:
        for part in _PART.finditer(text):
            role = types.get(part["node"], part["node"])  # a single node has its role's name
            keys = keyed.get((role, part["task"]))
            if keys is not None:
                index = re.match(_KEY, text[part.end() :]) if keys else None
                given = tuple(index["key"].split(", ")) if index else ()
                yield _Subject(part["node"], part["task"], given), part["name"]


def _of_task(
    clause: Clause, subject: _Subject, awaits: Sequence[Await]
) -> Iterator[Outline | None]:
    """Yield an outline for each await of which a clause speaks; None if it can have none."""
    types = dict(clause.variables)
    own = {name for other, name in _parts(clause, awaits) if other == subject}
    names = own - {AWAITS, ANSWERED, DELAYED}
    if not types.keys() >= {*subject.keys} or len({*subject.keys}) < len(subject.keys):
        return
    if not names and _at(clause, subject, IDLE, answered=False) is not None:
        return
    for one in awaits:
        if (one.role, one.task) != (types.get(subject.node, subject.node), subject.task):
            continue
        if names <= one.locals.keys() and (rest := _at(clause, subject, one.label, answered=False)):
            yield _outline(_in_code(rest, subject, one, one.locals), one, after=False)
        elif one.operation and (rest := _at(clause, subject, one.label, answered=True)):
            values = {**one.locals, **one.answers}
            if names <= values.keys():
                yield _outline(_in_code(rest, subject, one, values), one, after=True)


def _at(clause: Clause, subject: _Subject, label: str, *, answered: bool) -> Clause | None:
    """Return what a clause says while its task waits at a label; None if it says nothing."""
    known = {subject.part(ANSWERED): answered, subject.part(DELAYED): False}
    known |= {f"not {text}": not truth for text, truth in known.items()}
    for text in clause.literals:
        if test := re.fullmatch(rf"{re.escape(subject.part(AWAITS))} (!?=) ([\w.]+)", text):
            known[text] = (test[2] == label) == (test[1] == "=")
    if any(known.get(text) is False for text in clause.premises):
        return None
    if any(known.get(text) for text in clause.conclusions):
        return None
    premises = tuple(text for text in clause.premises if text not in known)
    return Clause(
        clause.variables, premises, tuple(x for x in clause.conclusions if x not in known)
    )


def _in_code(clause: Clause, subject: _Subject, at: Await, values: Mapping[str, Value]) -> Clause:
    """Return a clause with the names that its task's code has for the node, keys and values."""
    given = {subject.node: "self", **dict(zip(subject.keys, at.keys, strict=False))}
    for name, value in values.items():
        clause, components = _without_tuple_patterns(clause, subject.part(name), value)
        given |= components
    premises, parts = list(clause.premises), dict[str, str]()
    for name, value in values.items():
        text = _operand(value.text)
        parts[subject.part(name)] = f"(some {text})" if value.wrapped else text
        for variable, _ in clause.variables if value.wrapped else ():
            if variable not in given and f"{subject.part(name)} = some {variable}" in premises:
                premises.remove(f"{subject.part(name)} = some {variable}")
                given[variable] = text
    # The parts become variables first, so that all names are replaced at once.
    markers = {part: f"part_{number}_" for number, part in enumerate(parts)}

    def marked(text: str) -> str:
        for part, marker in markers.items():
            text = re.sub(rf"(?<![\w.]){re.escape(part)}(?!\w)", marker, text)
        return text

    rest = Clause(clause.variables, (*map(marked, premises),), (*map(marked, clause.conclusions),))
    return _renamed(rest, given | {markers[part]: text for part, text in parts.items()}, at)


def _without_tuple_patterns(
    clause: Clause, part: str, value: Value
) -> tuple[Clause, dict[str, str]]:
    """Drop each `part is (a, b)` if the code takes that tuple apart; return its names for those."""
    components: dict[str, str] = {}
    written = re.fullmatch(_TUPLE, value.text)
    if written is None or value.wrapped:
        return clause, components

    def dropped(pattern: re.Match[str]) -> str:
        pairs = zip(pattern["names"].split(", "), written["names"].split(", "), strict=False)
        components.update(pair for pair in pairs if pair[0] != "_")
        return ""

    def changed(texts: Sequence[str]) -> tuple[str, ...]:
        rests = (re.sub(rf"{re.escape(part)} is {_TUPLE}( and |$)", dropped, x) for x in texts)
        return tuple(filter(None, rests))

    premises = changed(clause.premises)
    return Clause(clause.variables, premises, changed(clause.conclusions)), components


def _renamed(clause: Clause, given: Mapping[str, str], at: Await) -> Clause:
    """Put values for some variables, and give the others names that the role does not use."""
    taken = {*at.taken, *(name for name, _ in clause.variables)}
    free: dict[str, str] = {}
    for name, _ in clause.variables:
        if name not in given and name in at.taken:
            free[name] = numbered(name, taken)
            taken.add(free[name])
    variables = ((free.get(name, name), t) for name, t in clause.variables if name not in given)
    return replace(clause.with_values({**given, **free}), variables=tuple(variables))


def _operand(text: str) -> str:
    return text if re.fullmatch(r"[\w.]*(\([^()]*\)|\[[^][]*\])?", text) else f"({text})"


def _of_late_call(clause: Clause, awaits: Sequence[Await]) -> Iterator[Outline | None]:
    """Yield an outline for each await whose call, if it is late, a clause says something of."""
    texts = (*clause.premises, *(x[4:] for x in clause.conclusions if x.startswith("not ")))
    late = next(filter(None, map(_LATE.fullmatch, texts)), None)
    if late is None:
        return
    names = late["arguments"].split(", ") if late["arguments"] else []
    if late["group"]:
        names.insert(0, late["group"])
    named = [name for name in names if name != "_"]
    if not dict(clause.variables).keys() >= {*named} or len({*named}) < len(named):
        return
    premises = tuple(text for text in clause.premises if text != late[0])
    conclusions = tuple(text for text in clause.conclusions if text != f"not {late[0]}")
    rest = Clause(clause.variables, premises, conclusions)
    for one in (one for one in awaits if one.operation == f"{late['service']}.{late['operation']}"):
        given = {
            n: _operand(text) for n, text in zip(names, one.arguments, strict=False) if n != "_"
        }
        yield _outline(_renamed(rest, given, one), one, after=False)


def _outline(clause: Clause, at: Await, *, after: bool) -> Outline | None:
    if at.position is None or (after and not at.ends) or not clause.literals:
        return None
    own = re.compile(r"(?<![\w.])self\.(\w+)")
    formula = own.sub(lambda read: read[1] if read[1] in at.variables else read[0], str(clause))
    return Outline(at.position, after, formula)
