"""The send statements of an action on links, and the relation that holds the copies of each.

A pending copy is a row of sender, receiver, fields and position (see `links`). An action has a
fixed number of parameters, so it cannot choose a position for each iteration of a loop. In
`for job in batch: send Ping to server`, all copies would be the same row, and would count as one.
Such a statement therefore gets a relation of its own, with `job` as a further column.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial

from msgspec.structs import replace

from accordant.lower.actions.assignments import Loop
from accordant.lower.environment.pending import receiver_sort
from accordant.lower.state.histories import new_rows
from accordant.lower.state.storage import Storage
from accordant.lower.terms import values
from accordant.lower.terms.values import Columns, Names, OptionValue, Parts, Scalar, SetValue
from accordant.model.formulas.forms import rename
from accordant.model.formulas.pending import POSITIONS, Row, same_row
from accordant.model.formulas.substitute import bound_variables, exists_conjunction
from accordant.model.layout import FieldLayout, History, SignatureLayout
from accordant.model.links import Pending, SendingLoop
from accordant.model.sorts import SetSort
from accordant.model.system import Action, Content, Effect, Elements, Forged
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    TRUE,
    Apply,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    equal,
    free_among,
    negation,
    subterms,
)


@dataclass(frozen=True, slots=True)
class Send:
    """A statement that adds to `pending` the rows `columns` of which `holds` is true.

    `holds` leaves the position open, and has `effect.rounds` free. `records` counts the additions
    to histories that the handler makes before the statement.
    """

    effect: Effect
    pending: Pending
    fifo: bool
    columns: tuple[Var, ...]
    holds: Term
    position: Var
    records: int

    def message(self, row: Row, names: Names) -> Term:
        """Return the formula that the statement sends a row, at whichever position."""
        rounds = tuple(map(names.again, self.effect.rounds))
        given = dict(zip((*self.columns, *self.effect.rounds), (*row, *rounds), strict=True))
        return exists_conjunction(rounds, [rename(self.holds, names.again, given)])

    def adds(self, row: Row, names: Names) -> Term:
        """Return the formula that the statement adds a row."""
        at = equal(row[self.pending.position], self.position)
        return conjunction((self.message(row, names), at))

    def reaches(self, receiver: Term, names: Names) -> Term:
        """Return the formula that the statement sends something to a node."""
        effect = self.effect
        to = effect.receiver
        addressed = TRUE if to is None or isinstance(to, Sort) else equal(receiver, to)
        found = exists_conjunction(effect.rounds, (addressed, effect.condition))
        return rename(found, names.again, {})


class Sends:
    """Finds the `sends` of one action, and the `contents` that name the values they carry."""

    def __init__(
        self, storage: Storage, orders: Mapping[str, str], action: Action, names: Names
    ) -> None:
        self._storage, self._orders, self._action, self._names = storage, orders, action, names
        self._effects = [
            e for e in (*action.effects, *_forged(storage, action)) if e.kind == "send"
        ]
        self._shared: dict[tuple[object, Sort], Var] = {}
        self.contents: list[Content] = []
        self.unique: list[Term] = []  # true wherever each set exists once
        self.sends: list[Send] = []
        records = 0
        for number, effect in enumerate(self._effects):
            layout = storage.signature("message", effect.name)
            histories = [
                history
                for history in layout.histories
                if (history.sender, receiver_sort(history)) == (action.node.sort, _target(effect))
            ]
            if effect.name in orders and effect.condition != FALSE:
                self.sends += self._statement(number, effect, layout, histories, records)
            records += len(histories)

    def _statement(
        self,
        number: int,
        effect: Effect,
        layout: SignatureLayout,
        histories: Sequence[History],
        records: int,
    ) -> Iterator[Send]:
        names, target, fifo = self._names, _target(effect), self._orders[effect.name] == "fifo"
        keys = _keys(effect)
        arguments = [
            self._value(effect, *pair) for pair in zip(layout.fields, effect.fields, strict=True)
        ]
        receiver = None if isinstance(effect.receiver, Sort) else effect.receiver
        receiver = receiver and self._named(effect, receiver, "to")
        shares = fifo and self._shares_links(effect)
        owner = effect.loops[0].variables if shares else number
        if (owner, target) not in self._shared:
            self._shared[owner, target] = names.fresh("position", POSITIONS.sort)
        for history in histories:
            given = [self._action.node, receiver, *_given(layout, history, effect)]
            extra = [key for key in keys if key not in given]
            fields = history.symbol.arguments[1 + (history.receiver is not None) :]
            sorts = (history.sender, target, *fields, POSITIONS.sort, *(v.sort for v in extra))
            name, loops = "pending" + history.symbol.name.removeprefix("sent"), list[SendingLoop]()
            if any(role.name == "pending" for role in self._storage.roles):
                name = f"message {name}"  # `pending.M` may be a variable of that role
            if shares or extra:
                name += f" of {self._action.name} {number + 1}"
                place = [*given, None, *extra].index
                for loop in effect.loops:
                    label = " ".join((self._action.name, *(v.name for v in loop.variables)))
                    loops.append(
                        SendingLoop(label, tuple(map(place, loop.variables)), loop.ordered)
                    )
            symbol = Symbol(name, sorts, BOOL, True, kind="pending", declared=layout.name)
            pending = Pending(symbol, history.symbol, len(extra), (*loops,), number * bool(loops))
            columns = tuple(names.fresh("column", sort) for sort in sorts)
            addressed = replace(layout, histories=(replace(history, receiver=target),))
            ends = self._action.node, target, receiver
            is_set = partial(_is_set, names)
            (rows,) = new_rows(addressed, *ends, arguments, effect.condition, Loop(), names, is_set)
            iteration = same_row(columns[pending.position + 1 :], extra)
            holds = conjunction((rows.row(columns[: pending.position]), iteration))
            if holds != FALSE:
                yield Send(
                    effect, pending, fifo, columns, holds, self._shared[owner, target], records
                )

    def _shares_links(self, effect: Effect) -> bool:
        """Whether several iterations of the loop around a fifo send may use the same link."""
        return bool(effect.loops) and any(
            _keys(other) != (other.receiver,)
            for other in self._effects
            if other.loops[:1] == effect.loops[:1]
            and self._orders.get(other.name) == "fifo"
            and _target(other) == _target(effect)
        )

    def _named(self, effect: Effect, column: Term, hint: str) -> Term:
        """Return a parameter for a column, where copies may be counted.

        The prover needs a constant to tell that a count changes by exactly this row.
        """
        plain = isinstance(column, Var) or column.sort == BOOL or not _reads_state(column)
        if plain or INT not in self._storage.shapes.sorts or free_among(effect.rounds, column):
            return column
        variable = self._names.fresh(hint, column.sort)
        self.contents.append(Content.defining(variable, column))
        return variable

    def _value(
        self, effect: Effect, field: FieldLayout, sent: Columns | Elements
    ) -> values.SymbolicValue:
        """Return the value of a field, with terms for its columns if possible.

        A solver may have several elements of a `SetSort` with the same members, and would see a
        copy for each. So a set that is sent must be `unique`. Outside loops a parameter names it,
        and likewise the content of a stored option.
        """
        if not isinstance(sent, Elements):
            return Parts(tuple(Scalar(self._named(effect, column, field.name)) for column in sent))
        names, formula = self._names, sent.formula
        constant = not free_among(effect.rounds, formula)

        def has(row: Columns) -> Term:
            return rename(formula, names.again, dict(zip(sent.variables, row, strict=True)))

        if field.member is None:
            present = exists_conjunction(sent.variables, [formula])
            if not constant or bound_variables(present).isdisjoint(sent.variables):
                return OptionValue(field.shape, has, present=present)
            content = names.for_shape(field.shape, field.name)
            self.contents.append(Content(content, has(content)))
            return values.option_of(field.shape, has(content), Parts(tuple(map(Scalar, content))))
        element = self._storage.declared(SetSort, field.member.arguments[-1].name).element
        if isinstance(formula, Apply) and formula.symbol == field.member:
            *row, whole = formula.arguments
            if tuple(row) == sent.variables and not free_among(sent.variables, whole):
                return SetValue(element, has, whole)
        one, other = (names.for_shape(field.shape, field.name)[0] for _ in range(2))
        both = (values.is_set(field.member, v, SetValue(element, has), names) for v in (one, other))
        twice = (effect.condition, *both, negation(equal(one, other)))
        self.unique.append(negation(exists_conjunction((*effect.rounds, one, other), twice)))
        if not constant:
            return SetValue(element, has)
        (named,) = names.for_shape(field.shape, field.name)
        same = values.is_set(field.member, named, SetValue(element, has), names)
        self.contents.append(Content((named,), same))
        return SetValue(element, has, named)


def _is_set(names: Names, field: FieldLayout, value: SetValue) -> Callable[[Columns], Term]:
    def same(row: Columns) -> Term:
        assert field.member is not None
        return values.is_set(field.member, row[0], value, names)

    return same


def _reads_state(term: Term) -> bool:
    """Whether a proof encodes a term by relations; functions to integers stay functions."""
    atoms = (part for part in subterms(term) if isinstance(part, Apply))
    return any(atom.sort != INT and atom.arguments for atom in atoms)


def _target(effect: Effect) -> Sort:
    assert effect.receiver is not None
    return effect.receiver if isinstance(effect.receiver, Sort) else effect.receiver.sort


def _keys(effect: Effect) -> tuple[Var, ...]:
    """Return the variables that identify an iteration; they determine the other `rounds`."""
    return tuple(variable for loop in effect.loops for variable in loop.variables)


def _given(layout: SignatureLayout, history: History, effect: Effect) -> Iterator[Term | None]:
    """Yield the term in each field column of a history; None for options and sets."""
    fields = layout.split(history, history.symbol.arguments)
    for (_, tag, payload), sent in zip(fields, effect.fields, strict=True):
        width = len(payload) + (not isinstance(tag, bool))
        yield from (None,) * width if isinstance(sent, Elements) else sent


def _forged(storage: Storage, action: Action) -> Iterator[Effect]:
    """Yield the send of a forgery."""
    trigger = action.trigger
    if not isinstance(trigger, Forged):
        return
    fields: list[Columns | Elements] = []
    layout = storage.signature("message", trigger.message)
    for field, given in zip(layout.fields, trigger.fields, strict=True):
        sorts = [v.sort for v in given.variables]
        if field.member is not None:
            sorts = list(field.member.arguments[:-1])
        row = tuple(Var(f"forged {i}", sort) for i, sort in enumerate(sorts))
        if field.member is not None:
            fields.append(Elements(row, Apply(field.member, (*row, *given.variables))))
        elif given.present is not None:
            fields.append(
                Elements(row, conjunction((given.present, same_row(row, given.variables))))
            )
        else:
            fields.append(given.variables)
    yield Effect("send", trigger.message, (), TRUE, tuple(fields), trigger.receiver or trigger.role)
