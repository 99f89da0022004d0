"""Durable writes, and recovery from them.

The invariant is that a store which has applied all writes holds the node's durable variables. A
step keeps it if its writes take each place from its value before the step to its value after it.
Recovery is right if, from any such store, the constructor gives what a crash leaves in the model.

A *place* is what one write addresses, such as `due[job]`, or the membership of one voter in
`votes`. The proof follows one arbitrary place through the writes. So it finds a missing write as
well as a wrong one.
"""

from collections.abc import Iterator, Mapping
from functools import partial

from accordant.model import layout, system
from accordant.validation import algebra, functions, logic
from accordant.validation.algebra import equal, merge, within
from accordant.validation.effects import selected
from accordant.validation.events import Vocabulary
from accordant.validation.logic import BOOL, FALSE, TRUE, Term, all_of, both, implies, negate
from accordant.validation.python.library import APPENDED, POSITIONS, Encoding, Rows, Stored
from accordant.validation.python.operations import integer
from accordant.validation.python.source import plain
from accordant.validation.semantics import Semantics
from accordant.validation.types import BOOLEAN, ListType, MapType, SetType, Type
from accordant.validation.values import (
    NOTHING,
    Atom,
    Constant,
    Item,
    Items,
    Loop,
    Map,
    Product,
    Set,
    Value,
    any_item,
    frozen,
    guarded,
    opened,
    substituted,
)
from accordant.validation.world import Variable, depth_of, entry_type


class Durability:
    """What the nodes of a role store: the `variables` that survive a crash in the model."""

    def __init__(self, semantics: Semantics, vocabulary: Vocabulary) -> None:
        self._semantics, self._vocabulary = semantics, vocabulary
        role, model = semantics.world.role, semantics.schema.model
        own = (action for action in model.actions if action.role == role.type.name)
        self._crash = next((a for a in own if isinstance(a.trigger, system.Crashed)), None)
        lost = frozenset() if self._crash is None else self._crash.changed
        self.restarts = not role.stops or role.type.name not in _given_up(semantics)
        self.variables = {
            name: variable
            for name, variable in semantics.world.variables.items()
            if variable.kind != "const" and lost.isdisjoint(layout.symbols_in(variable.stored))
            if self.restarts
            or variable.kind == "durable"
            or (variable.kind == "control" and role.state_durable)
        }

    # --- writes --------------------------------------------------------------------------------

    def written(self, effects: Items, after: Mapping[str, Value]) -> Iterator[tuple[str, Term]]:
        """Yield what has to hold of a step's effects, given the abstract variables after it."""
        persist, writes = self._vocabulary.classes["Persist"], list[Item | Loop]()
        earlier = late = FALSE
        for item in effects:
            own = selected((item,), lambda value: getattr(value, "class_", None) is persist)
            for one in own:
                late = logic.either(
                    late, both(any_item((one,)), earlier if type(one) is Item else TRUE)
                )
                if isinstance(one, Item) and isinstance(one.value, Product):
                    tuples = one.value.parts[0]
                    late = logic.either(late, both(one.condition, negate(_is_tuple(tuples))))
                    writes += guarded(one.condition, algebra.items_of(tuples))
            earlier = logic.either(earlier, any_item((item,)))
        # The writes must be the first effect. A voter that sends its vote before it has stored it
        # could crash in between, and vote again.
        yield "the position of `Persist`", negate(late)
        strays = selected(tuple(writes), lambda write: self._name(write) not in self.variables)
        yield "which variables are written", negate(any_item(strays))
        for name, variable in self.variables.items():
            own = selected(tuple(writes), partial(self._is_of, name))
            if own or after[name] is not self._semantics.before[name]:
                yield f"the writes of `{name}`", self._keeps(variable, own, after[name])

    def _is_of(self, variable: str, write: Value) -> bool:
        return self._name(write) == variable

    def _name(self, write: Value) -> object:
        if isinstance(write, Product) and write.class_ is self._vocabulary.classes["Write"]:
            return getattr(write.parts[0], "value", None)
        return None

    def _keeps(self, variable: Variable, writes: Items, after: Value) -> Term:
        """Return that writes take any place of a variable to its value after the step."""
        types, type_ = _key_types(variable.type), entry_type(variable.type)
        values = [self._semantics.before[variable.name], after]
        absent = self._semantics.absent[variable.name]
        place, valid = list[Value](), list[Term]()
        for of in (*types, *([type_.element] if isinstance(type_, SetType) else [])):
            _, key, padded = algebra.generic(of)
            place.append(key)
            valid += (padded, within(key, of))
            values = [_at(value, key) for value in values]
        if isinstance(type_, SetType):
            types, type_, absent = [*types, type_.element], BOOLEAN, _at(absent, place[-1])
        if isinstance(entry_type(variable.type), ListType):
            place.append(POSITIONS)
        stored, right = _Place(Product(tuple(place)), absent).after(writes, values[0])
        malformed = any_item(writes, lambda write: negate(_well_formed(write, types, type_)))
        return both(
            negate(malformed),
            implies(all_of(valid), both(right, equal(stored, values[1], exact=True))),
        )

    # --- recovery ------------------------------------------------------------------------------

    def store(self) -> tuple[Stored, dict[str, Value], dict[str, Term]]:
        """Return any store, the abstract variables after recovery, and which scalars it has.

        The world's value of a variable serves as its content, and that of a map as its rows.
        """
        semantics, rows, present = self._semantics, [], {}
        expected = dict(semantics.before)
        for name, variable in semantics.world.variables.items():
            if name in self.variables:
                there = present[name] = (
                    TRUE if depth_of(variable.type) else logic.constant("stored", BOOL)
                )
                expected[name] = merge(there, expected[name], semantics.initial[name])
                rows.append(self._rows(variable, there))
            elif variable.kind != "const" and self._crash is not None and self.restarts:
                scope = {self._crash.node: semantics.world.id}
                expected[name] = semantics.after(variable, self._crash.updates, scope)
            elif variable.kind != "const":
                expected[name] = semantics.initial[name]
        return Stored(tuple(rows)), expected, present

    def _rows(self, variable: Variable, there: Term) -> Rows:
        value, row, keys = variable.value, list[Term](), list[Value]()
        for _ in range(depth_of(variable.type)):
            assert isinstance(value, Map)
            table = opened(value)
            row += table.variables
            keys.append(algebra.key_of(table))
            there, value = both(there, table.condition), table.value
        encodings: dict[type, Encoding] = {SetType: "_DurableSets", ListType: "_DurableLists"}
        write = self._vocabulary.make(
            "Write", Constant(variable.name), Product(tuple(keys)), frozen(value), UNKNOWN_FLAG
        )
        loop = Loop(tuple(row), there, (Item(TRUE, write),))
        encoding = encodings.get(type(entry_type(variable.type)))
        return Rows(variable.name, loop, encoding, self._semantics.absent[variable.name])


UNKNOWN_FLAG = Constant(Ellipsis)
"""The flag `initial` of a stored write. A store need not keep it, so code must not read it."""


def _given_up(semantics: Semantics) -> list[str]:
    """Return the roles that a driver must not restart."""
    table = semantics.schema.source.table("GIVEN_UP")
    return [name for argument in getattr(table, "args", ()) for name in plain(argument)]


def _key_types(type_: Type) -> list[Type]:
    return (
        [type_.key, *_key_types(type_.value)]
        if isinstance(type_, MapType) and depth_of(type_)
        else []
    )


def _at(value: Value, key: Value) -> Value:
    if isinstance(value, Set):
        return Atom(algebra.contains(value, key))
    return algebra.entry(value, key) if isinstance(value, Map) else NOTHING


def _is_tuple(value: Value) -> Term:
    mutable = getattr(value, "mutable", False)
    return FALSE if mutable or isinstance(value, Set | Map) else TRUE


def _well_formed(write: Value, types: list[Type], type_: Type) -> Term:
    """Return that a write has the keys and the value of its variable's types."""
    assert isinstance(write, Product)
    _, keys, value, initial = write.parts
    if not isinstance(keys, Product) or keys.class_ is not None:
        return FALSE
    parts, typed = keys.parts, within(value, type_)
    if isinstance(type_, ListType):
        if parts[-1:] != (POSITIONS,) or not isinstance(value, Product):
            return FALSE
        parts, typed = parts[:-1], within(value.parts[1], type_)
    if len(parts) != len(types):
        return FALSE
    return both(typed, within(initial, BOOLEAN), *map(within, parts, types))


class _Place:
    """Follows what a store holds at one place."""

    def __init__(self, keys: Product, absent: Value) -> None:
        self._keys, self._absent = keys, absent

    def _is_written(self, write: Value) -> Term:
        assert isinstance(write, Product)
        return equal(write.parts[1], self._keys, exact=True)

    def after(self, writes: Items, stored: Value) -> tuple[Value, Term]:
        """Return the value after some writes, and what has to hold for that."""
        needs = []
        for item in writes:
            if isinstance(item, Item):
                hit = both(item.condition, self._is_written(item.value))
                new, right = self._one(item.value, stored)
                needs.append(implies(hit, right))
                stored = merge(hit, new, stored)
                continue
            loop = opened(item)
            hit = both(loop.condition, any_item(loop.items, self._is_written))
            new, right = self.after(loop.items, stored)
            some = logic.witness(loop.variables, hit)
            result = substituted(new, some)
            # Plain writes may repeat if they agree. A change of a list builds on the one before.
            agree = equal(new, result, exact=True)
            if self._keys.parts[-1:] == (POSITIONS,):
                agree = logic.equal_rows(tuple(some), tuple(some.values()))
            needs.append(logic.forall(loop.variables, implies(hit, both(right, agree))))
            stored = merge(logic.exists(loop.variables, hit), result, stored)
        return stored, all_of(needs)

    def _one(self, write: Value, stored: Value) -> tuple[Value, Term]:
        assert isinstance(write, Product)
        value, initial = write.parts[2:]
        if self._keys.parts[-1:] != (POSITIONS,):
            return value, implies(functions.truth(initial), equal(value, self._absent, exact=True))
        assert isinstance(value, Product)
        (old, new), items = value.parts, algebra.as_sequence(stored)
        if value.class_ is APPENDED:
            longer = algebra.concatenated(items, algebra.as_sequence(new))
            return longer, logic.equal(items.length, integer(old))
        return new, equal(old, stored, exact=True)
