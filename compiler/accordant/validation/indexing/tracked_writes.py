"""What the runtime's indexes know of a variable in the middle of an operation.

An operation may assign `due[job]` and then search by `due`. The runtime learns of the change only
from the write that the code notes through `tracked`, and it follows each such write once, at the
next search. So a write must be neither missing there nor noted ahead of its change.

Both are excluded if, at each search, the tracked writes lead from the state before the step to the
present one: whatever differs between two searches was then noted between them.
"""

from dataclasses import replace

from accordant.validation import algebra, functions, logic
from accordant.validation.indexing.indexes import any_row, at, row_types
from accordant.validation.logic import negate
from accordant.validation.python.library import APPENDED, POSITIONS
from accordant.validation.python.loops import Machine
from accordant.validation.python.operations import integer
from accordant.validation.python.source import Unsupported
from accordant.validation.values import EMPTY_MAP, Map, Product, Value
from accordant.validation.world import Variable, abstract


class TrackedWrites:
    """The last tracked write to each place of a variable, whose missing entries are `absent`.

    They are a map in the machine's heap, so that branches and loops treat them like any other.
    """

    def __init__(self, machine: Machine, variable: Variable, absent: Value) -> None:
        self._machine = machine
        self._variable = variable
        self._absent = absent
        self._nothing = replace(EMPTY_MAP, mutable=True)
        self._written = machine.allocate(self._nothing)
        self._reason = f"the tracked writes of `{variable.name}` may not be its changes so far"

    def note(self, keys: Value, value: Value) -> None:
        """Follow a write."""
        if not isinstance(keys, Product):
            raise Unsupported("the keys of a write are no tuple")
        place = Product(tuple(key for key in keys.parts if key is not POSITIONS))
        if len(place.parts) != len(row_types(self._variable.type)):
            raise Unsupported(f"a write of `{self._variable.name}` has other keys than it")
        if keys.parts[-1:] == (POSITIONS,):
            value = self._edited(self._known(place), value)
        self._machine.store(self._written, place, value)

    def _edited(self, known: Value, edit: Value) -> Value:
        """Return a list after an edit. Its positions are noted rightly only from the known list."""
        assert isinstance(edit, Product)
        old, new = edit.parts
        if edit.class_ is APPENDED:
            items = algebra.as_sequence(known)
            fits = logic.equal(items.length, integer(old))
            new = algebra.concatenated(items, algebra.as_sequence(new))
        else:
            fits = algebra.equal(old, known, exact=True)
        self._machine.fault(negate(fits), "unsupported", self._reason)
        return new

    def require(self, value: Value) -> None:
        """Note a fault unless the writes lead to a Python value of the variable."""
        if value is self._variable.value and self._machine.content(self._written) is self._nothing:
            return
        variables, place, valid = any_row(row_types(self._variable.type))
        same = algebra.equal(self._known(place), self._at(value, place), exact=True)
        stale = logic.exists(variables, logic.both(valid, negate(same)))
        self._machine.fault(stale, "unsupported", self._reason)

    def _known(self, place: Product) -> Value:
        written = self._machine.content(self._written)
        assert isinstance(written, Map)
        return functions.lookup(written, place, self._at(self._variable.value, place))

    def _at(self, value: Value, place: Product) -> Value:
        return at(abstract(value, self._variable.type, self._absent), place.parts)
