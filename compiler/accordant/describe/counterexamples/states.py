"""States in the spec's own words: places and their values.

A structure is read through the layouts into *places* (`a1.promised`, `c1.decision[t0]`,
`p1.promises`) with their values as text, and into *records*: the messages, requests and
outputs of the past. What is as it was initially is not shown.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import product
from typing import Any, assert_never, cast

from msgspec.structs import replace

from accordant.describe.counterexamples import task_states
from accordant.describe.counterexamples.clocks import deadlines, readings
from accordant.finite.domains import OTHER, Pair, Pairs, Range, Row, Structure, Value, lookup, rank
from accordant.finite.reference import Cell, Naming, carrier, evaluate
from accordant.finite.steps import initial_structure
from accordant.model.formulas.forms import Names
from accordant.model.formulas.membership import only_of_sets
from accordant.model.formulas.tags import padded
from accordant.model.layout import (
    Flat,
    History,
    Product,
    SignatureLayout,
    Stored,
    StoredLeaf,
    StoredMap,
    StoredOption,
    StoredProduct,
    StoredSet,
    StoredVariant,
    VariableLayout,
    leaves,
    symbols_in,
)
from accordant.model.sorts import (
    EnumSort,
    IntegerSort,
    ListSort,
    MapSort,
    OpaqueSort,
    OrderedSort,
    QuorumSort,
    RoleSort,
    SetSort,
)
from accordant.model.system import Model
from accordant.model.term import BOOL, INT, Sort, Symbol
from accordant.verdict import Step

type _Entry = tuple[str, str, str | None]
"""A place, its value, and its default if it lies in a map with integer or list keys."""


@dataclass(frozen=True, slots=True)
class Picture:
    """A state as text.

    `places`: the value of every variable of every node, map entries one by one, in the order
    of the spec. `records`: what was sent, requested and output. A map with integer keys has
    only the entries that differ from its default; `defaults` has that default for each of them.
    `pending` are the messages in flight, those of a fifo link in their order.
    """

    places: Mapping[str, str]
    records: tuple[str, ...]
    defaults: Mapping[str, str] = field(default_factory=dict)
    pending: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Change:
    """A place whose value is not what it was."""

    place: str
    before: str
    after: str

    def __str__(self) -> str:
        return f"{self.place} = {self.after}"


class Painter:
    """Draws the states of one model over the same elements."""

    def __init__(
        self,
        model: Model,
        structure: Structure,
        named: bool = False,
        only: Collection[Cell] | None = None,
        plain: bool = False,
    ) -> None:
        """`named`: see `Naming.of`. With `only`, variables without one of these are left out.

        A `plain` picture lacks the ghosts of calls and of `fresh`, which a trace's steps imply.
        """
        self.model = model
        self._only = only
        self._mailboxes = {name: task for task in model.tasks for name in task.mailbox}
        self._delayed = {
            f"{site.service}.{site.operation}": site for site in model.calls if site.lands
        }
        drawn = (c for a in model.actions for c in a.choices if c.name in model.draws)
        used = {f"{choice.variables[0].sort.name}.used" for choice in drawn}
        self.hidden = {*self._mailboxes, *self._delayed, *used} if plain else set[str]()
        self.naming = Naming.of(model, structure, named)
        self._roles = {
            self.naming(role.sort, node): role.name
            for role in model.roles
            if role.sort is not None
            for node in structure.carriers[role.sort]
        }
        first = initial_structure(model, structure)
        self.initial = self.picture(first)
        self.clocks = dict(readings(model, first, self.naming))  # where they start

    def picture(self, structure: Structure) -> Picture:
        """Return the whole picture of a state."""
        entries = list(self._places(structure))
        entries += [(*clock, None) for clock in readings(self.model, structure, self.naming)]
        entries += [(*timer, "none") for timer in deadlines(self.model, structure, self.naming)]
        return Picture(
            {place: value for place, value, _ in entries},
            tuple(dict.fromkeys(self._records(structure))),  # several elements may be one set
            {place: default for place, _, default in entries if default is not None},
            tuple(f"pending {self.record('sent', *copy)}" for copy in self.pending(structure)),
        )

    def lines(self, picture: Picture) -> list[str]:
        """Return the lines of a state that differ from the initial one."""
        lines = [stated(one.place, one.after) for one in changes(self.initial, picture)]
        clocks = (f"{p} = {v}" for p, v in self.clocks.items() if picture.places[p] == v)
        records = (r for r in picture.records if r not in self.initial.records)
        return [*lines, *clocks, *records, *picture.pending]

    def elements(self, structure: Structure, sorts: Collection[Sort] | None = None) -> list[str]:
        """Return lines that say which elements there are, of all sorts or of some."""
        naming, lines = self.naming, list[str]()
        for declaration in self.model.sorts:
            sort = declaration.sort
            if isinstance(declaration, QuorumSort) and (
                sort in only_of_sets(self.model) or _has_all_pairs(declaration, structure)
            ):
                continue  # they do not matter, or follow from the threshold
            if is_internal(self.model, sort) or (sorts is not None and sort not in sorts):
                continue
            computed = isinstance(declaration, ListSort | MapSort)  # their ranges can be large
            names = [] if computed else [naming(sort, e) for e in structure.carriers[sort]]
            match declaration:
                case EnumSort() | SetSort() | IntegerSort() | ListSort() | MapSort():
                    continue  # their values describe themselves
                case QuorumSort() if declaration.met is not None:  # it is shown by the parameters
                    continue
                case OrderedSort():
                    text = " < ".join(names)
                    if declaration.owner is not None and len(names) > 1:
                        owner = declaration.owner
                        owned = [
                            f"{naming(sort, element)} of "
                            f"{naming(owner.result, structure.functions[owner][(element,)])}"
                            for element in structure.carriers[sort][1:]
                        ]
                        text += f"  ({', '.join(owned)})"
                case QuorumSort():
                    names = sorted(dict.fromkeys(names), key=lambda n: (n.count(","), n))
                    text = ", ".join(names)
                case RoleSort() | OpaqueSort():
                    text = ", ".join(names)
                case _:
                    assert_never(declaration)
            faulty = self.faulty(structure, sort)
            if faulty:
                text += f"  ({', '.join(faulty)} {'is' if len(faulty) == 1 else 'are'} faulty)"
            lines.append(f"{sort.name}: {text}")
        return lines

    def faulty(self, structure: Structure, sort: Sort) -> list[str]:
        """Return the Byzantine nodes of a role, none of another sort."""
        relations = [b.faulty for b in self.model.byzantine if b.role == sort]
        return [
            self.naming(sort, node)
            for relation in relations
            for node in structure.carriers[sort]
            if (node,) in structure.relations[relation]
        ]

    def constants(self, structure: Structure) -> dict[str, str]:
        """Return the value of each constant of each node, by place: the same in all states."""
        return {place: value for place, value, _ in self._places(structure, constant=True)}

    def node(self, step: Step) -> str:
        """Return the node that takes a step."""
        return self.naming(step.action.node.sort, step.arguments[step.action.node])

    def of_task(self, place: str) -> str | None:
        """Return the variable of a task that has a place, such as `Publish.awaits`."""
        node, *path = place.partition("[")[0].split(".")
        for task in self.model.tasks:
            name = ".".join(path[:2])
            if name in (*task.variables, *task.ghosts) and self._roles.get(node) == task.role:
                return name
        return None

    def in_words(self, formulas: Iterable[str], changed: bool = False) -> tuple[str, ...]:
        """Return the formulas of a state, or of what has `changed`, with a phrase for each task."""
        return task_states.in_words(self.model, self._roles, formulas, changed)

    # --- variables ------------------------------------------------------------------------

    def _places(self, structure: Structure, constant: bool | None = None) -> Iterator[_Entry]:
        """Yield places with their values, of constants alone or of all but them if that is said."""
        for role in (*self.model.roles, self.model.ghosts):
            nodes: tuple[Row, ...] = ((),)
            if role.sort is not None:
                nodes = tuple((node,) for node in structure.carriers[role.sort])
            for node in nodes:
                owner = "" if role.sort is None else self.naming(role.sort, node[0]) + "."
                for variable in role.variables:
                    if constant is not None and (variable.kind == "const") != constant:
                        continue
                    place, brackets = owner + variable.name, "()" if variable.arity else "[]"
                    # A service's variable can have the name of an operation, so of its calls.
                    if not owner and place in self.hidden:
                        continue
                    if place in self._mailboxes:
                        yield from self._mailbox(variable.stored, place, structure)
                    elif not owner and place in self._delayed:
                        yield from self._calls(variable.stored, place, structure)
                    elif variable.grouped:
                        yield from self._groups(role.name, variable, node, structure)
                    else:
                        yield from self._stored(variable.stored, place, node, structure, brackets)

    def _groups(
        self, service: str, variable: VariableLayout, node: Row, structure: Structure
    ) -> Iterator[_Entry]:
        """Yield a variable of each instance of a service, as `Store[g0].data`."""
        stored = variable.stored
        assert isinstance(stored, StoredMap)
        for group in dict.fromkeys(
            (*map_keys(stored, node, structure), *self._keys_read(stored, node, structure))
        ):
            place = f"{service}[{self.flat(stored.key, group)}].{variable.name}"
            yield from self._stored(stored.value, place, node + group, structure)

    def _mailbox(self, stored: Stored, name: str, structure: Structure) -> Iterator[_Entry]:
        """Yield a part of each node's mailbox, under the name that formulas have for it."""
        assert isinstance(stored, StoredMap)
        for node in map_keys(stored, (), structure):
            place = self.flat(stored.key, node) + name.removeprefix(self._mailboxes[name].role)
            yield from self._stored(stored.value, place, node, structure)

    def _calls(self, stored: Stored, name: str, structure: Structure) -> Iterator[_Entry]:
        """Yield `delayed(S.f(…))` for the delayed calls, and for those whose absence is read."""
        assert isinstance(stored, StoredSet)
        rows, shape = self.below(stored.symbol, (), structure), stored.element
        read = self._read(stored, ())
        whole = [row for row in read if len(row) == len(leaves(shape)) and OTHER not in row]
        for row in sorted(whole, key=repr) if self._only is not None and whole == read else rows:
            identity = self.naming(leaves(shape)[0], row[0])
            arguments = self.flat(shape, row)[1 + len(identity) : -1].removeprefix(", ")
            which = f", {identity}" * (len(structure.carriers[leaves(shape)[0]]) > 1)
            value = "true" if row in rows else "false"
            call = self._delayed[name].written(arguments.split(", ", 1))  # a group has no comma
            yield f"delayed({call}{which})", value, "false"

    def _stored(
        self, stored: Stored, place: str, prefix: Row, structure: Structure, brackets: str = "[]"
    ) -> Iterator[_Entry]:
        if isinstance(stored, StoredMap):
            for key in dict.fromkeys(
                (*map_keys(stored, prefix, structure), *self._keys_read(stored, prefix, structure))
            ):
                name = self.flat(stored.key, key)
                if name.startswith("(") and isinstance(stored.key, Product):
                    name = name[1:-1]
                entry = f"{place}{brackets[0]}{name}{brackets[1]}"
                yield from self._stored(stored.value, entry, prefix + key, structure)
        elif isinstance(stored, StoredProduct) and _has_map(stored):
            names = stored.names or tuple(map(str, range(len(stored.parts))))
            for name, part in zip(names, stored.parts, strict=True):
                yield from self._stored(part, f"{place}.{name}", prefix, structure)
        else:
            value = self._value(stored, prefix, structure)
            symbol = next(symbols_in(stored))
            columns = zip(symbol.arguments, prefix, strict=False)
            other = tuple(OTHER if symbol.is_sparse_in(s) else v for s, v in columns)
            default = None if other == prefix else self._value(stored, other, structure)
            if value != default if self._only is None else self._read(stored, prefix):
                yield place, value, default

    def _read(self, stored: Stored, prefix: Row) -> list[Row]:
        """Return the rows of the chosen cells that belong to a place."""
        symbols = {*symbols_in(stored)}
        rows = (row for symbol, row in self._only or () if symbol in symbols)
        return [row for row in rows if row[: len(prefix)] == prefix[: len(row)]]

    def _keys_read(self, stored: StoredMap, prefix: Row, structure: Structure) -> list[Row]:
        """Return the keys of a map's chosen cells, including entries that have the default."""
        if self._only is None:
            return []
        end = len(prefix) + len(leaves(stored.key))
        keys = {row[len(prefix) : end] for row in self._read(stored, prefix) if len(row) >= end}
        return sorted(_values_among(keys, stored.key, structure), key=repr)

    def _value(self, stored: Stored, prefix: Row, structure: Structure) -> str:
        match stored:
            case StoredLeaf(symbol=symbol):
                return self.naming(symbol.result, value_at(symbol, prefix, structure))
            case StoredVariant(symbols=symbols, shape=shape):
                return self.flat(shape, tuple(value_at(s, prefix, structure) for s in symbols))
            case StoredOption(symbol=symbol, content=content):
                rows = self.below(symbol, prefix, structure)
                texts = [f"some {self.flat(content, row)}" for row in rows]
                return " or ".join(texts) if texts else "none"
            case StoredSet(symbol=symbol, element=element):
                rows = self.below(symbol, prefix, structure)
                return "{" + ", ".join(self.flat(element, row) for row in rows) + "}"
            case StoredProduct(parts=parts, record=record):
                values = ", ".join(self._value(part, prefix, structure) for part in parts)
                return f"{record or ''}({values})"
            case StoredMap():
                raise AssertionError("a map inside a value that is shown whole")
        assert_never(stored)

    def below(self, symbol: Symbol, prefix: Row, structure: Structure) -> list[Row]:
        """Return the ends of the rows that begin with `prefix`, in the order of the carriers."""
        sorts = symbol.arguments[len(prefix) :]
        found = [
            row[len(prefix) :]
            for row in structure.relations[symbol]
            if row[: len(prefix)] == prefix
        ]
        return sorted(found, key=lambda row: _rank(sorts, row, structure))

    def flat(self, shape: Flat, row: Row) -> str:
        """Return a flat value as text; `row` has its columns."""
        return self.naming.flat(shape, row)

    # --- histories ------------------------------------------------------------------------

    def signatures(self) -> Iterator[tuple[str, SignatureLayout]]:
        """Yield the requests, messages and outputs, each with the verb for its records."""
        yield from (("requested", layout) for layout in self.model.requests)
        yield from (("sent", layout) for layout in self.model.messages)
        yield from (("output", layout) for layout in self.model.outputs)

    def recorded(self, history: History, structure: Structure) -> list[Row]:
        """Return the rows of a history, in the order of the carriers."""
        return self.below(history.symbol, (), structure)

    def _records(self, structure: Structure) -> Iterator[str]:
        for verb, layout in self.signatures():
            for history in layout.histories:
                for row in self.recorded(history, structure):
                    yield f"{verb} {self.record(verb, layout, history, row)}"

    def pending(self, structure: Structure) -> list[tuple[SignatureLayout, History, Row]]:
        """Return the messages in flight as rows of histories, those of a fifo link in order."""
        found = []
        layouts = {layout.name: layout for layout in self.model.messages}
        for pending in (one for link in self.model.links for one in link.pending):
            layout, sorts = layouts[pending.symbol.declared], pending.symbol.arguments
            history = next(one for one in layout.histories if one.symbol == pending.history)
            direct = replace(history, receiver=sorts[1], broadcast_to=None)
            for row in structure.relations[pending.symbol]:
                message = row[: pending.position]
                sent = message if history.receiver is not None else (row[0], *message[2:])
                if sent in structure.relations[pending.history]:
                    ranks = _rank(sorts, row, structure)
                    order = sorts[0].name, sorts[1].name, ranks[:2], ranks[pending.position]
                    rounds = [row[loop.columns[0]] for loop in pending.loops if loop.ordered]
                    copy = layout, direct, message
                    key = order, rounds, pending.statement, self.record("sent", *copy)
                    found.append((key, copy))
        return [copy for _, copy in sorted(found, key=lambda entry: entry[0])]

    def record(self, verb: str, layout: SignatureLayout, history: History, row: Row) -> str:
        """Return a row of a history as text, without the verb."""
        sender = self.naming(history.sender, row[0])
        where = f" from {sender}" if verb == "sent" else f" at {sender}"
        if verb == "sent" and history.receiver is not None:
            where += f" to {self.naming(history.receiver, row[1])}"
        elif verb == "sent" and history.broadcast_to is not None:
            where += f" to every {history.broadcast_to.name}"
        fields = [
            "some " * one.optional + self.flat(one.shape, payload) if some else "none"
            for one, some, payload in layout.split(history, row)
        ]
        return call(layout.name, fields) + where


def is_internal(model: Model, sort: Sort) -> bool:
    """Whether the elements of a sort are not worth listing, since the spec has no such values."""
    return sort in (model.positions, model.call_sort) or sort.name in model.services


def value_at(symbol: Symbol, row: Row, structure: Structure) -> Value:
    """Return the value of a function or relation."""
    if symbol.result == BOOL:
        return row in structure.relations[symbol]
    return lookup(symbol, structure.functions[symbol], row)


def map_keys(stored: StoredMap, prefix: Row, structure: Structure) -> list[Row]:
    """Return the keys of the map at `prefix` in order; of integers or lists, those in use."""
    sorts = leaves(stored.key)
    if not any(symbol.is_sparse_in(sort) for symbol in symbols_in(stored) for sort in sorts):
        rows = product(*(carrier(structure, sort) for sort in sorts))
        return _values_among(rows, stored.key, structure)
    keys = {
        row[len(prefix) : len(prefix) + len(sorts)]
        for symbol in symbols_in(stored)
        for row in (structure.relations if symbol.result == BOOL else structure.functions)[symbol]
        if row[: len(prefix)] == prefix
    }
    used = _values_among(keys, stored.key, structure)
    return sorted(used, key=lambda key: _rank(sorts, key, structure))


def _values_among(rows: Iterable[Row], shape: Flat, structure: Structure) -> list[Row]:
    """Return the rows that stand for values. All others would be shown as one of these.

    For example, `none` has only one row, whatever its second column could hold (`formulas.tags`).
    """
    columns = Names().for_shape(shape)
    test = padded(shape, columns)
    known = (row for row in rows if OTHER not in row)
    return [row for row in known if evaluate(test, structure, dict(zip(columns, row, strict=True)))]


def _has_map(stored: Stored) -> bool:
    if isinstance(stored, StoredProduct):
        return any(map(_has_map, stored.parts))
    return isinstance(stored, StoredMap)


def _rank(sorts: Sequence[Sort], row: Row, structure: Structure) -> list[tuple[Any, ...]]:
    """Return a key that orders rows by the carriers; computed values by themselves."""
    return [
        rank(element)
        if sort == INT or isinstance(elements := carrier(structure, sort), Range)
        else (elements.index(element),)
        for sort, element in zip(sorts, row, strict=True)
    ]


def call(name: str, fields: Sequence[str]) -> str:
    """Return `name(fields)`, or `name` alone if there are none."""
    return f"{name}({', '.join(fields)})" if fields else name


def stated(place: str, value: str) -> str:
    """Return the formula that says what a place holds."""
    if place.startswith("delayed(") and value in ("true", "false"):
        return "not " * (value == "false") + place
    return f"{place} = {value}"


def changes(before: Picture, after: Picture) -> list[Change]:
    """Return the places that differ, in the order of the spec."""
    old, new = {**after.defaults, **before.places}, dict(after.places)
    new |= {place: value for place, value in before.defaults.items() if place not in new}
    return [Change(place, old[place], value) for place, value in new.items() if old[place] != value]


def added(before: Picture, after: Picture) -> list[str]:
    """Return the records that are new in `after`."""
    known = set(before.records)
    return [record for record in after.records if record not in known]


def _has_all_pairs(declaration: QuorumSort, structure: Structure) -> bool:
    """Whether a sort has the actual quorums of every set, and not a few abstract ones."""
    elements = structure.carriers[declaration.sort]
    return declaration.base is not None and (
        isinstance(cast(object, elements), Pairs) or isinstance(elements[0], Pair)
    )
