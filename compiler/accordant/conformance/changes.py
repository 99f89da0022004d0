"""What a step has changed of a node's variables, in the model's terms.

To map all variables of a node after each step costs as much as the node has state, and a log
grows. So the values that were last compared with the model are kept, and a step is compared by
what is different from them: if the node was equal to the model before the step, and both have
changed in the same rows in the same way, it is so after it. Where a comparison by changes
fails, the caller compares everything, and that decides.
"""

from collections import Counter
from collections.abc import Collection, Hashable, Mapping
from typing import Any

from accordant_runtime.contract import NodeId, Role
from accordant_runtime.simulation.mixed import ABSENT

from accordant.conformance.abstraction import Abstraction, Rows
from accordant.conformance.touched import Touched, TouchedInside
from accordant.finite.domains import Row
from accordant.finite.steps import Change
from accordant.model.layout import Stored, StoredLeaf, StoredMap, StoredSet
from accordant.model.term import BOOL, Symbol

_OFTEN = 1024
"""Everything is compared at most once in so many steps of a node."""


class Tracker:
    """The values of all nodes' variables as they were last compared.

    `many`: a map with so many entries is given to the code as one that notes what it touches.
    """

    def __init__(self, abstraction: Abstraction, many: int = 64) -> None:
        self._abstraction = abstraction
        self._many = many
        self._known: dict[NodeId, dict[str, Any]] = {}
        self._given: dict[NodeId, dict[str, Touched]] = {}
        self._steps: Counter[NodeId] = Counter()  # since everything was last compared
        self._variables: dict[str, list[tuple[str, str, Stored]]] = {}

    def note(self, code: Role) -> None:
        """Keep the values of a node that is equal to the model."""
        known = self._known[code.id] = {}
        self._given[code.id] = {}
        for name, attribute, stored in self._of(code):
            value = getattr(code, attribute)
            known[name] = value if value is ABSENT else _copy(stored, value)
            self._give(code, name, attribute, stored, value)
        self._steps[code.id] = 0

    def changes(self, code: Role, whole: bool = False) -> Changes | None:
        """Return what is different from the values that are kept; None if there are none.

        Values that are new are put into their carriers. Of the maps that were given to the code
        only what it touched is looked at; all of it if `whole`, and once in as many steps as
        there are entries, so that it costs no more than one entry a step. Raises Foreign.
        """
        known = self._known.get(code.id)
        if known is None:
            return None
        given = self._given[code.id]
        if given:
            self._steps[code.id] += 1
            whole = whole or self._steps[code.id] > max(_OFTEN, sum(map(len, given.values())))
            if whole:
                self._steps[code.id] = 0
        changes = Changes(self._abstraction)
        for name, attribute, stored in self._of(code):
            old, new = known[name], getattr(code, attribute)
            if old is new:
                continue
            if old is ABSENT or new is ABSENT:
                return None  # the node has changed its version
            entries: list[Any] | None
            mine = given.get(name)
            touched = mine.touched if mine is not None and mine is new and not whole else None
            if touched is not None:
                entries = changes.compare(stored, old, new, (code.id,), list(touched))
                if entries == []:
                    continue
            elif old != new:
                entries = changes.compare(stored, old, new, (code.id,))
            else:
                continue
            changes.values[name] = (stored, new)
            if entries is not None:
                changes.entries[name] = entries
        return changes

    def keep(self, code: Role, changes: Changes) -> None:
        """Keep the values that `changes` were found in."""
        known, given = self._known[code.id], self._given[code.id]
        for name, (stored, new) in changes.values.items():
            if isinstance(stored, StoredMap) and name in changes.entries:
                table = known[name]
                for key in changes.entries[name]:
                    if key in new:
                        table[key] = _copy(stored.value, new[key])
                    else:
                        del table[key]
            else:
                known[name] = _copy(stored, new)
            if name not in given or given[name] is not new:
                self._give(code, name, code.VARIABLES[name], stored, new)
        for entries in given.values():
            if entries.touched != {}:
                entries.reset()

    def _give(self, code: Role, name: str, attribute: str, stored: Stored, value: Any) -> None:
        """Let the code have a map that notes what it touches, if that is worth it."""
        self._given[code.id].pop(name, None)
        if type(value) is not dict or len(value) < self._many or not isinstance(stored, StoredMap):
            return
        if sum(getattr(code, a) is value for a in code.VARIABLES.values()) > 1:
            return  # to give it another map would part what the code has as one
        changing = isinstance(stored.value, StoredMap | StoredSet)
        entries = TouchedInside(value) if changing else Touched(value)
        self._given[code.id][name] = entries
        setattr(code, attribute, entries)

    def _of(self, code: Role) -> list[tuple[str, str, Stored]]:
        """Return a role's variables, with the attributes they are in."""
        found = self._variables.get(code.ROLE)
        if found is None:
            found = self._variables[code.ROLE] = [
                (name, code.VARIABLES[name], stored)
                for name, stored in self._abstraction.stored(code.ROLE)
            ]
        return found


class Changes:
    """Rows that a node's variables gained and lost, and functions' rows with their new values."""

    def __init__(self, abstraction: Abstraction) -> None:
        self._abstraction = abstraction
        self.gained: dict[Symbol, set[Row]] = {}
        self.lost: dict[Symbol, set[Row]] = {}
        self.put: dict[Symbol, dict[Row, Hashable]] = {}
        self.values: dict[str, tuple[Stored, Any]] = {}
        self.entries: dict[str, list[Any]] = {}

    def compare(
        self, stored: Stored, old: Any, new: Any, prefix: Row, keys: Collection[Any] | None = None
    ) -> list[Any] | None:
        """Add the differences of two values of a variable or of an entry.

        Returns the keys that differ, if it is a map. `keys`: those that may; None for all.
        """
        abstraction = self._abstraction
        match stored:
            case StoredLeaf(symbol=symbol):
                was = abstraction.element(symbol.result, old)
                value = abstraction.element(symbol.result, new)
                if was != value and symbol.result != BOOL:
                    self.put.setdefault(symbol, {})[prefix] = value
                elif was != value:
                    (self.gained if value else self.lost).setdefault(symbol, set()).add(prefix)
            case StoredMap(key=key, value=inner):
                entries = []
                if keys is None:
                    keys = [*new, *(entry for entry in old if entry not in new)]
                for entry in keys:
                    if entry in new:
                        value = new[entry]
                        if entry not in old:
                            row = prefix + abstraction.columns(key, entry)
                            before = abstraction.initial_rows_at(inner, row)
                            self._add(before, abstraction.rows_at(inner, value, row))
                        elif (was := old[entry]) is not value and was != value:
                            row = prefix + abstraction.columns(key, entry)
                            self.compare(inner, was, value, row)
                        else:
                            continue
                    elif entry in old:
                        row = prefix + abstraction.columns(key, entry)
                        before = abstraction.rows_at(inner, old[entry], row)
                        self._add(before, abstraction.initial_rows_at(inner, row))
                    else:
                        continue
                    entries.append(entry)
                return entries
            case StoredSet(symbol=symbol, element=shape):
                for element in new - old:
                    row = prefix + abstraction.columns(shape, element)
                    self.gained.setdefault(symbol, set()).add(row)
                for element in old - new:
                    row = prefix + abstraction.columns(shape, element)
                    self.lost.setdefault(symbol, set()).add(row)
            case _:
                self._add(
                    abstraction.rows_at(stored, old, prefix),
                    abstraction.rows_at(stored, new, prefix),
                )
        return None

    def _add(self, before: Rows, after: Rows) -> None:
        for symbol, table in after.items():
            was = before[symbol]
            if symbol.result == BOOL:
                if gained := table.keys() - was.keys():
                    self.gained.setdefault(symbol, set()).update(gained)
                if lost := was.keys() - table.keys():
                    self.lost.setdefault(symbol, set()).update(lost)
            else:
                put = {row: value for row, value in table.items() if was.get(row) != value}
                if put:
                    self.put.setdefault(symbol, {}).update(put)

    def agree(self, model: Mapping[Symbol, Change], symbols: frozenset[Symbol]) -> bool:
        """Whether the model has changed `symbols`, those of the role, in the same way."""
        for symbol in symbols.intersection((*model, *self.gained, *self.lost, *self.put)):
            change = model.get(symbol, UNCHANGED)
            if change.gained != self.gained.get(symbol, _NOTHING):
                return False
            if change.lost != self.lost.get(symbol, _NOTHING):
                return False
            if change.put != self.put.get(symbol, {}):
                return False
        return True


UNCHANGED = Change()
_NOTHING: frozenset[Row] = frozenset()


def _copy(stored: Stored, value: Any) -> Any:
    """Return a value that later steps of the node do not change."""
    if isinstance(stored, StoredMap):
        return {key: _copy(stored.value, entry) for key, entry in value.items()}
    return frozenset(value) if isinstance(stored, StoredSet) else value
