"""Takes a step of a concrete run on a `Path`, to learn in which other states it is possible."""

from collections.abc import Iterator, Mapping, Sequence

from accordant.finite.domains import Row, Value
from accordant.finite.steps import enabling, event_inputs
from accordant.model.system import Action
from accordant.model.term import (
    Apply,
    Equal,
    Term,
    Var,
    conjuncts,
    exists,
    free_variables,
    subterms,
    symbols_of,
)
from accordant.modelcheck.liveness.concrete.events import Events, Unsuited
from accordant.modelcheck.liveness.concrete.paths import Path, Quantity
from accordant.modelcheck.liveness.concrete.runs import Taken
from accordant.verdict import Step


def follow(events: Events, path: Path, taken: Taken, event: Row | None) -> None:
    """Take a step, and note all that it depends on. Raises `Unsuited`.

    `event` has the node and the fields, if it must be exactly that event.
    """
    values: dict[Var, Value] = {}
    if (step := taken.step) is not None:
        columns = (step.action.node, *event_inputs(step.action))
        given = {} if event is None else dict(zip(columns, event, strict=True))
        values = _parameters(events, path, step, given)
        event = tuple(values[column] for column in columns)
    assert event is not None
    for rival, known in taken.rivals:
        _require_refusal(events, path, rival, event, known)
    if step is None:
        return
    action = step.action
    options = [content for content in action.contents if content.value is None]
    for content in options:
        is_some = path.value(exists(content.variables, content.formula), values)
        if is_some and not path.value(content.formula, values):
            raise Unsuited(f"{action.name} reads another value")
    if not path.value(action.guard, values):
        raise Unsuited(f"{action.name} is not enabled")
    _note_messages(events, path, action, values)
    updates = (update for update in action.updates if update.symbol in path.tables)
    path.tables = path.tables | {one.symbol: path.updated(one, values) for one in updates}


def _require_refusal(
    events: Events, path: Path, rival: Action, event: Row, known: Mapping[Var, Value]
) -> None:
    """Note that an earlier handler does not accept an event, whatever it may be answered."""
    values = dict(zip((rival.node, *event_inputs(rival)), event, strict=True))
    settings = dict(events.model.settings)
    for choice in (choice for choice in rival.choices if choice.name in settings):
        values.update((v, path.constant(v.sort, known[v])) for v in choice.variables)
    for taker in events.takers(rival):
        if path.value(enabling(taker, [p for p in taker.parameters if p not in values]), values):
            raise Unsuited(f"{rival.name} may accept an event")


def _note_messages(events: Events, path: Path, action: Action, values: Mapping[Var, Value]) -> None:
    """Note what decides which messages a step sends, and how often, even if they are not new."""
    tables = path.tables
    sending = [update for update in action.updates if update.symbol in events.channels]
    for effect in action.effects if sending else ():
        if effect.kind == "send":
            path.rows(effect.rounds, effect.condition, values)
    for update in sending:
        path.tables = tables | {update.symbol: []}
        path.updated(update, values)
    path.tables = tables


def _parameters(
    events: Events, path: Path, step: Step, given: Mapping[Var, Value]
) -> dict[Var, Value]:
    """Return the parameters of a step. A number is expressed by the state where it seems to be.

    That is only a guess: the guard and the contents are evaluated afterwards.
    """
    action = step.action
    options = [content.formula for content in action.contents if content.value is None]
    updates = [update.value for update in action.updates if update.symbol in path.tables]
    sends = [e.condition for e in action.effects if e.kind == "send"]
    definitions = action.definitions_in(action.guard, *options, *updates, *sends)
    plain = [p for p in action.parameters if p not in action.definitions]
    constants = {p: path.constant(p.sort, step.arguments[p]) for p in action.parameters}
    values = {**constants, **given}
    asked = {v for choice in action.choices if choice.kind == "ask" for v in choice.variables}
    numbers = [p for p in plain if p.sort in events.numeric and p not in given and p not in asked]
    parts = [*options, *conjuncts(action.guard)]
    counters = set(events.model.counters.values())
    for _ in range(2):  # parameters and definitions may depend on each other
        for parameter in numbers:
            wanted = constants[parameter]
            assert isinstance(wanted, Quantity)
            noted = len(path.conditions)
            sources = _sources(events, path, parameter, parts, values)
            found = next((one for one in sources if one.value == wanted.value), None)
            del path.conditions[noted:]
            values[parameter] = found or wanted
        for parameter, term in definitions.items():
            values[parameter] = path.value(term, values)
    for variable in (variable for variable in action.fresh if variable.sort in events.numeric):
        atoms = (atom for atom in subterms(action.above) if isinstance(atom, Apply))
        if not any(a.symbol in counters and a.arguments[1] == variable for a in atoms):
            raise Unsuited("a `pick` may not take the least value")
    return values


def _sources(
    events: Events, path: Path, parameter: Var, parts: Sequence[Term], values: Mapping[Var, Value]
) -> Iterator[Quantity]:
    """Yield the numbers that a parameter may have come from, the likeliest first."""
    own = [part for part in parts if parameter in free_variables(part)]
    successors = events.model.counters.values()
    for atom in (atom for part in own for atom in subterms(part)):
        if not free_variables(atom) <= values.keys():
            continue
        if isinstance(atom, Equal) and parameter in (atom.left, atom.right):
            yield path.value(atom.right if atom.left == parameter else atom.left, values)
        elif isinstance(atom, Apply) and atom.symbol in successors:
            if atom.arguments[1] == parameter:
                one = path.constant(parameter.sort, path.rigid.carriers[parameter.sort][1])
                assert isinstance(one, Quantity)
                yield path.calculated("+", path.value(atom.arguments[0], values), one)
        elif isinstance(atom, Apply) and atom.symbol in path.tables and parameter in atom.arguments:
            key = _plain([path.value(argument, values) for argument in atom.arguments])
            for row in path.tables[atom.symbol]:
                cell = row[atom.arguments.index(parameter)]
                if _plain(row[: len(key)]) == key and isinstance(cell, Quantity):
                    yield cell
    read = {symbol for part in own for symbol in symbols_of(part)}
    for symbol, rows in path.tables.items():
        if symbol in read and symbol.kind != "deadline":
            yield from (cell for row in rows for cell in row if isinstance(cell, Quantity))


def _plain(row: Sequence[Value]) -> list[Value]:
    return [cell.value if isinstance(cell, Quantity) else cell for cell in row]
