"""An execution as a `scenario` of the language: its steps, and what is so at its end."""

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import pairwise

from accordant.describe.counterexamples.calls import CallEvent
from accordant.describe.counterexamples.clocks import readings
from accordant.describe.counterexamples.executions import StepText, describe_step, other_outputs
from accordant.describe.counterexamples.states import Painter, added, changes
from accordant.finite.domains import Row, Structure, timed_parameters, timed_symbols
from accordant.finite.reference import Naming, evaluate
from accordant.model.system import Model, Ticked
from accordant.model.term import exists
from accordant.modelcheck.explore import Offer
from accordant.verdict import Step, Trace

_TOO_LONG = re.compile(r"-?\b\d{19,}\b")
_OPEN = re.compile(rf"(?:some )?(?:\{{[^{{}}]*\}}|{_TOO_LONG.pattern})")
"""What a scenario cannot spell: sets, and integers that are too long for a literal."""

_NUMBER = re.compile(r"-?\b\d+")
_SET = re.compile(r"(?<=\{)[^{}]*(?=\})")

type _Effect = tuple[str, str | None]
"""A place with its new value, or a new record with None."""


def scenario_text(
    model: Model,
    trace: Trace,
    name: str,
    broken: str | None,
    mark: str = "",
    instead_of: Callable[[int], Iterable[Offer]] = lambda _: (),
    open_times: bool = False,
) -> str:
    """Return a declaration that the execution fits.

    `broken`: the property that it violates, if that is what it is to show. `mark` is added to the
    names of nodes and values, for specs that have something of such a name. `instead_of` gives the
    other steps that were enabled at an index. With `open_times`, it has `_` for readings of clocks.
    """
    start, times = trace.states[0], _times(model, trace) if open_times else set()
    painter = Painter(model, start, trace.named, plain=True)
    painter.naming = _names(model, start, painter.naming, mark)
    painter.clocks = dict(readings(model, start, painter.naming))
    lines = [f"scenario {name}:"]
    given = [f"{', '.join(names)}: {role}" for role, names in _nodes(model, start, painter.naming)]
    given += [f"{parameter} = {value}" for parameter, value in trace.parameters]
    given += _constants(painter, start)
    if given:
        lines.append(f"    with {', '.join(given)}")
    steps: list[str] = []
    delayed: dict[object, CallEvent] = {}
    for step in trace.steps:
        text = describe_step(painter, step)
        if (event := text.event) is not None:
            if event.kind == "delayed":
                delayed[event.copy] = event
            made = delayed[event.copy] if event.kind == "lands" else event
            operation = made.site.label.partition(".")[2]
            written = _OPEN.sub("_", made.site.written(made.arguments, operation))
            steps.append(f"{made.caller}: {_without(times, written)} {event.kind}")
        elif not isinstance(step.action.trigger, Ticked):
            is_open = times and _has_times(model, step)
            steps.append(_without(times, _line(text)) if is_open else _line(text))
    # Time may pass before any step. After the last one it needs `...`, which allows more.
    if broken and trace.steps and isinstance(trace.steps[-1].action.trigger, Ticked):
        steps.append("...")
    lines += [f"    {line}" for line in steps]
    expected = [f"violation of {broken}"]
    if broken is None:
        known = {*re.findall(r"\w+", "\n".join(lines)), *(sort.name for sort in model.singles)}
        expected = _ending(painter, trace, known, instead_of, times) or ["true"]
    joint = " and " if len(" and ".join(expected)) < 90 else "\n        and "
    return "\n".join([*lines, f"    expect {joint.join(expected)}"]) + "\n"


def _times(model: Model, trace: Trace) -> set[str]:
    """Return the numbers of an execution that may come from a clock."""
    symbols, rows = timed_symbols(model), list[Row]()
    for state in trace.states:
        rows += (row for symbol in symbols for row in state.relations.get(symbol, ()))
        tables = (state.functions.get(symbol, {}) for symbol in symbols)
        rows += ((*row, value) for table in tables for row, value in table.items())
    return {str(value) for row in rows for value in row if type(value) is int}


def _has_times(model: Model, step: Step) -> bool:
    """Whether the message or timer of a step may carry a time. Its other numbers identify it."""
    return bool(timed_parameters(step.action, timed_symbols(model)))


def _without(times: set[str], text: str) -> str:
    return _NUMBER.sub(lambda number: "_" if number[0] in times else number[0], text)


def transcript(model: Model, trace: Trace, open_times: bool = False) -> list[list[str]]:
    """Return each step with its choices and effects, without what a scenario cannot fix.

    That is the names, so nodes and values are numbered as they appear. With clocks it is also the
    passage of time, and so the numbers in effects. With `open_times` it is the numbers in events
    too, and whether a number is new. The branches that a step takes then stand for such effects.
    """
    painter, start = Painter(model, trace.states[0], plain=True), trace.states[0]
    sorts = {name: s for (s, _), name in painter.naming.names.items() if model.sort(s.name).atomic}
    numbers = {painter.naming(sort, start.carriers[sort][0]): "zero" for sort in model.orders}

    def numbered(word: re.Match[str]) -> str:
        if word[0] not in sorts:
            return word[0]
        return numbers.setdefault(word[0], f"{sorts[word[0]]}#{len(numbers)}")

    def renamed(text: str) -> str:
        text = re.sub(r"\w+", numbered, text)
        return _SET.sub(lambda members: ", ".join(sorted(members[0].split(", "))), text)

    def event(step: Step, before: Structure) -> str:
        text = describe_step(painter, step, before)
        if not open_times:
            return str(text)
        if text.event is not None or _has_times(model, step):
            text = replace(text, what=_NUMBER.sub("_", text.what))
        conditions = (exists(branch.rounds, branch.condition) for branch in step.action.branches)
        taken = [evaluate(condition, before, step.arguments) for condition in conditions]
        return f"{text} {step.action.name} {taken}"

    steps = [
        (step, before, after)
        for step, (before, after) in zip(trace.steps, pairwise(trace.states), strict=True)
        if not isinstance(step.action.trigger, Ticked)
    ]
    texts = [renamed(event(step, before)) for step, before, _ in steps]
    effects = ([f"{what} {value}" for what, value in _effects(painter, *step)] for step in steps)
    if open_times:
        effects = ([effect for effect in own if not _NUMBER.search(effect)] for own in effects)
    elif painter.clocks:
        effects = ([_NUMBER.sub("_", effect) for effect in own] for own in effects)
    return [[text, *sorted(map(renamed, own))] for text, own in zip(texts, effects, strict=True)]


def _names(model: Model, start: Structure, naming: Naming, mark: str) -> Naming:
    """Return names as a scenario has them: of a single node its role's, of the least `zero`."""
    names = {}
    for (sort, element), name in naming.names.items():
        if sort in model.singles:
            name = sort.name
        elif sort in model.orders and element == start.carriers[sort][0]:
            name = "zero"
        elif model.sort(sort.name).atomic:
            name += mark
        names[sort, element] = name
    return Naming(names, naming.collections)


def _nodes(model: Model, start: Structure, naming: Naming) -> Iterator[tuple[str, Sequence[str]]]:
    for role in model.roles:
        if role.sort is not None and role.sort not in model.singles:
            yield role.sort.name, [naming(role.sort, n) for n in start.carriers[role.sort]]


def _line(step: StepText) -> str:
    """Return a step as a line: what was picked and answered is left open, and so are sets."""
    what = (step.timeout or step.what).removeprefix("on ")
    if what.startswith("crash"):
        what = "crash"
    if what.startswith("forge "):
        what = what.partition(" to ")[0]
    sender = "" if step.sender is None else f" from {step.sender}"
    return f"{step.node}: {_OPEN.sub('_', what)}{sender}"


def _constants(painter: Painter, start: Structure) -> Iterator[str]:
    """Yield the constants of nodes that `with` can set."""
    model = painter.model
    words = {name for _, names in _nodes(model, start, painter.naming) for name in names}
    words.update(("true", "false"), *model.enums.values())
    for place, value in painter.constants(start).items():
        is_literal = value in words or re.fullmatch(r"-?\d{1,18}", value)
        if is_literal and re.fullmatch(r"\w+\.\w+", place):
            yield f"{place} = {value}"


def _effects(painter: Painter, step: Step, before: Structure, after: Structure) -> list[_Effect]:
    """Return what a step changes, sends and outputs, without clocks and deadlines."""
    old, new = painter.picture(before), painter.picture(after)
    records = added(old, new)
    records += other_outputs(painter, step, before, records)
    changed = (c for c in changes(old, new) if c.place not in painter.clocks)
    return [
        *((c.place, c.after) for c in changed if not c.place.startswith("deadline(")),
        *((record, None) for record in records),
    ]


def _decisive(
    painter: Painter, trace: Trace, instead_of: Callable[[int], Iterable[Offer]]
) -> Iterator[_Effect]:
    """Yield the effects that tell each step from the others that match its line.

    A line cannot say what was picked or answered, or when, so the expectation has to imply it.
    """
    for index, step in enumerate(trace.steps):
        before, text = trace.states[index], describe_step(painter, step)
        own = _effects(painter, step, before, trace.states[index + 1])
        if painter.clocks:  # any number may be a time
            yield from (effect for effect in own if _NUMBER.search(f"{effect[0]} {effect[1]}"))
        if text.choices or _OPEN.search(text.what):
            for other in instead_of(index):
                if _line(describe_step(painter, other.step)) == _line(text):
                    theirs = _effects(painter, other.step, before, other.after)
                    only_own = [effect for effect in own if effect not in theirs]
                    yield from only_own or (effect for effect in theirs if effect not in own)


def _ending(
    painter: Painter,
    trace: Trace,
    known: set[str],
    instead_of: Callable[[int], Iterable[Offer]],
    times: set[str],
) -> list[str]:
    """Return formulas over the `known` names that hold at the end, without these `times`.

    They are about the choices, and about the last step that has an effect. If no step has one,
    they are about the variables.
    """
    model, last = painter.model, painter.picture(trace.states[-1])
    steps = zip(trace.steps, trace.states, trace.states[1:], strict=False)
    effects = [_effects(painter, *step) for step in steps]
    records = {*last.records, *(what for own in effects for what, value in own if value is None)}
    values = {p: v for state in trace.states for p, v in painter.picture(state).defaults.items()}
    values |= last.places
    variables = {
        f"{name}.{variable.name}": variable
        for role in model.roles
        for (sort, _), name in painter.naming.names.items()
        if sort == role.sort
        for variable in role.variables
    }

    def formula(what: str, is_place: bool) -> str:
        if not is_place:
            text = what.partition(" to every ")[0]
            text = _without(times, text) if what in records else text
            return "" if _OPEN.search(text) else "not " * (what not in records) + text
        value, variable = values.get(what), variables.get(what)
        is_ghost = " " in what.partition("[")[0]  # such as `invoked Write[c1]`
        if value is None or is_ghost or what in painter.clocks or _TOO_LONG.search(what + value):
            return ""
        if not times.isdisjoint(_NUMBER.findall(f"{what} {value}")):
            return ""
        if variable is not None and variable.is_phase:
            return f"{what.rpartition('.')[0]} is down" * (value == "Down")
        if variable is not None and variable.is_state:
            return f"{what.rpartition('.')[0]} is {value}"
        return {"true": what, "false": f"not {what}"}.get(value, f"{what} = {value}")

    def stated(about: Iterable[_Effect]) -> list[str]:
        texts = (formula(what, value is not None) for what, value in about)
        return [text for text in texts if text and _speaks_of(model, painter, text, known)]

    final = next(filter(None, map(stated, reversed(effects))), None)
    found = [*stated(_decisive(painter, trace, instead_of)), *(final or ())]
    if times:  # only the effects then say which timers and deadlines had passed
        found += stated(effect for own in effects for effect in own)
    found = found or stated((place, "") for place in last.places if place in variables)[:3]
    for sort in model.orders if found else ():  # names alone do not say which value is greater
        names = (painter.naming(sort, element) for element in trace.states[0].carriers[sort][1:])
        found += [f"{low} < {high}" for low, high in pairwise(filter(known.__contains__, names))]
    return [*dict.fromkeys(found)]


def _speaks_of(model: Model, painter: Painter, text: str, known: set[str]) -> bool:
    """Whether all nodes and values in a formula have names in the scenario."""
    named = {name for (s, _), name in painter.naming.names.items() if model.sort(s.name).atomic}
    return named.intersection(re.findall(r"\w+", text)) <= known | {"zero"}
