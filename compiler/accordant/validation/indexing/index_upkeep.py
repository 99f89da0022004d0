"""What has to hold of an index's definition for the runtime to keep its entries up to date.

The runtime computes an entry for each stored row of the source. After a write it computes again
only those that the table's `reads` name. Take the index of `first job in open by due[job]`:

- Its entry method must omit each job that is not in `open`, since nobody asks it about those.
- A job's entry must be the same in any two states that agree at `open[job]` and `due[job]`, which
  are the places whose writes name that job. Were `due` missing from `reads`, two states that differ
  only in `due[job]` would refute this.

By induction over the writes, the stored entries are then those of the present state.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from accordant.validation import algebra, functions, logic
from accordant.validation.indexing.indexes import (
    Dependency,
    Index,
    Parts,
    Path,
    any_row,
    at,
    numbered,
    row_types,
)
from accordant.validation.indexing.searches import Entry
from accordant.validation.logic import FALSE, TRUE, Term, both, implies, negate
from accordant.validation.obligations import Goal
from accordant.validation.python.nodes import Node
from accordant.validation.python.paths import Fault
from accordant.validation.python.source import Unsupported
from accordant.validation.types import ListType, ProductType
from accordant.validation.values import Product, Value
from accordant.validation.world import abstract, depth_of, entry_type, unknown


@dataclass(frozen=True, slots=True)
class _State:
    """The Python `values` of a node's durable variables, and that they are `valid`."""

    values: Mapping[str, Value]
    valid: Term


class Upkeep:
    """The goals for one index. Raises `Unsupported`."""

    def __init__(self, node: Node, index: Index) -> None:
        self._node = node
        self._index = index
        self._service = node.service
        self._source = node.service.variable(index.source)
        self._faults: list[Fault] = []
        types = row_types(self._source.type)
        own_rows = Dependency(index.source, [[position] for position in range(len(types))])
        is_list = isinstance(entry_type(self._source.type), ListType)
        if is_list or not types or own_rows not in index.reads:
            raise Unsupported(f"`{index.entry}` is not computed for each row of `{index.source}`")
        for read in index.reads:
            self._service.variable(read.variable)
        row, self._valid = unknown(ProductType(tuple(types)))
        assert isinstance(row, Product)
        self._row = row

    def goals(self) -> list[Goal]:
        """Return the goals, for any row and any two states."""
        name = self._index.entry
        old = self._any_state()
        new = self._any_state()
        before = self._entry(self._index, old)
        after = self._entry(self._index, new)
        is_known = logic.either(before.raises, before.listed)
        agree = logic.all_of([self._agree(variable, old, new) for variable in old.values])
        claims = {
            f"`{name}` may accept a row that `{self._index.source}` lacks": implies(
                is_known, self._is_stored(old)
            ),
            f"`{name}` may change after a write that its `reads` omit": implies(
                agree, _same(before, after)
            ),
        }
        faults = [
            *self._faults,
            *(Fault(negate(claim), "unsupported", text, None) for text, claim in claims.items()),
        ]
        premise = both(self._valid, old.valid, new.valid)
        return [Goal(f.reason, implies(premise, negate(f.condition)), f) for f in faults]

    def _any_state(self) -> _State:
        variables = self._service.durability.variables
        found = {name: unknown(variable.type) for name, variable in variables.items()}
        values = {name: value for name, (value, _) in found.items()}
        return _State(values, logic.all_of(valid for _, valid in found.values()))

    def _entry(self, index: Index, state: _State) -> Entry:
        interpreter, node = self._node.in_state(state.values)
        entry = interpreter.entry(node, index, self._row.parts, TRUE)
        if interpreter.reads_index:
            raise Unsupported(f"the entry method `{index.entry}` uses an index")
        self._faults += interpreter.faults
        return entry

    def _at(self, state: _State, name: str, keys: Sequence[Value]) -> Value:
        absent = self._service.semantics.absent[name]
        return at(abstract(state.values[name], self._service.variable(name).type, absent), keys)

    def _is_stored(self, state: _State) -> Term:
        """Return that the runtime meets the row when it builds the index.

        It lists the elements of a set. Of a map it knows only what differs from the initial value.
        """
        value = self._at(state, self._source.name, self._row.parts)
        depth = depth_of(self._source.type)
        if not depth:
            return functions.truth(value)
        initial = at(self._service.semantics.absent[self._source.name], self._row.parts[depth:])
        return negate(algebra.equal(value, initial))

    def _agree(self, name: str, old: _State, new: _State) -> Term:
        """Return that a variable has not changed at any place whose write names the row."""
        variables, place, valid = any_row(row_types(self._service.variable(name).type))
        keys = place.parts
        reads = (read for read in self._index.reads if read.variable == name)
        named = logic.any_of([self._names_row(read, keys, new) for read in reads])
        if named is FALSE:
            return TRUE
        same = algebra.equal(self._at(old, name, keys), self._at(new, name, keys), exact=True)
        return logic.forall(variables, implies(both(valid, named), same))

    def _names_row(self, read: Dependency, keys: tuple[Value, ...], state: _State) -> Term:
        """Return that a write, which has led to a state, has the row's entry computed again."""
        if read.row is not None:
            row = Product(tuple(_part(Product(keys), path) for path in read.row))
            return algebra.equal(row, self._row)
        if read.index is None:
            return TRUE
        helper = numbered(self._service.indexes, read.index)
        # The runtime updates such an index first, so that it is right for the new state.
        is_first = all(one.index is None for one in helper.reads)
        if not is_first or helper.source != self._index.source or not 0 <= read.keys <= len(keys):
            raise Unsupported(f"index {read.index} cannot find the rows of `{self._index.entry}`")
        entry = self._entry(helper, state)
        in_group = algebra.equal(Product(entry.group), Product(keys[: read.keys]))
        return both(negate(entry.raises), entry.listed, in_group)


def _part(keys: Product, path: Path) -> Value:
    if isinstance(path, Parts):
        return Product(tuple(_part(keys, part) for part in path.parts))
    value: Value = keys
    for position in path:
        if not (isinstance(value, Product) and value.is_tuple and 0 <= position < len(value.parts)):
            raise Unsupported(f"the keys of a write have no part {path}")
        value = value.parts[position]
    return value


def _same(one: Entry, other: Entry) -> Term:
    group = algebra.equal(Product(one.group), Product(other.group))
    key = algebra.equal(Product(one.key), Product(other.key))
    returned = both(logic.equal(one.listed, other.listed), implies(one.listed, both(group, key)))
    return both(logic.equal(one.raises, other.raises), logic.either(one.raises, returned))
