"""A reading that also checks what operations rely on in a service's own tables.

A whole state is made of the columns `key` and `value`. An operation reads only a few rows, and
finds them by other means. So it sees that same state only if all of this holds:

- Each `id` is the one of its row's key, and the database sorts ids as bytes (sql/transaction.py).
- The elements of each list are at consecutive positions, and a list that is empty at first has no
  other rows. Its two ends give its length, and the position of the next element.
- The indexes agree with the rows (indexing/index_check.py).
- A decimal or a time is spelled as it will be in the arguments of calls (spellings/of_service.py).

Nodes keep all that true, but SQL by hand need not.
"""

from collections import defaultdict
from collections.abc import Iterator
from typing import Any, Final

from accordant_runtime.contract import Role
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.indexing.index_check import IndexReading
from accordant_runtime.services.snapshots import Select
from accordant_runtime.services.spellings.compared import Compared, Typed
from accordant_runtime.services.spellings.of_service import scan_mark
from accordant_runtime.services.sql import spelling_rows
from accordant_runtime.services.sql.tables import Keys, Table, table_name
from accordant_runtime.services.sql.transaction import Result
from accordant_runtime.services.stored_identity import Identity
from accordant_runtime.types import TupleShape

_LIMIT: Final = 10**19
"""Only positions below this sort by their ids."""


class CheckedReading(IndexReading):
    """Adds to `problems` if operations would see another state than the one that is returned."""

    def of_variables(self, select: Select, declaration: Declaration, identity: Identity) -> Role:
        """Return the state in the tables of the variables."""
        self._initial: Any = declaration.code()
        self._compared = Compared(declaration.module, [declaration.name])
        self._spelled: list[Typed] = []
        own = table_name(declaration)
        register = [] if identity.is_mapped else select(own, "id, value", spelling_rows.ALL)
        code = super().of_variables(select, declaration, identity)
        if self.checked is not None and self.checked.wrong:
            self.problems.append(
                "its indexes disagree with its rows, so searches go wrong; run `accordant indexes` "
                "with --rebuild"
            )
        if identity.is_mapped:
            self._check_canonical()
        else:
            self._check_register(register)
        return code

    def fetched(self, select: Select, table: Table) -> Result:
        """Return the rows with their ids, in the database's order."""
        return select(table.name, "id, key, value", "1 = 1 ORDER BY id")

    def decoded(self, table: Table, rows: Result) -> Iterator[tuple[Keys, Any]]:
        """Yield the keys and the value of each row, and check them."""
        shape = TupleShape((*table.keys, table.value))
        has_spellings = self._compared.detector(shape)
        lists = defaultdict[Keys, dict[int, Any]](dict)
        previous = None
        for stored, key, text in rows:
            keys, value = table.decode(key, text)
            if stored != (right := table.id(keys)):
                self.problems.append(
                    f"the row of {table.name} with the key {key:.200} has the id {stored!r:.200}, "
                    f"so operations do not find it; give it the id {right!r}"
                )
            elif previous is not None and right <= previous:
                self.problems.append(
                    f"{table.name} repeats an id, or does not sort ids as bytes; its column `id` "
                    'must be the primary key, and in PostgreSQL have COLLATE "C"'
                )
            previous = right
            if table.is_list:
                lists[keys[:-1]][keys[-1]] = value
            if has_spellings((*keys, value)):
                self._spelled.append((shape, (*keys, value)))
            yield keys, value
        for keys, positions in lists.items():
            self._check_list(table, keys, positions)

    def _check_list(self, table: Table, keys: Keys, rows: dict[int, Any]) -> None:
        initial = self._initial._lists.initial[table.variable]
        present = {at for at in (*range(len(initial)), *rows) if rows.get(at, True)}
        first = min(present, default=0)
        has_gap = present != set(range(first, min(first + len(present), _LIMIT)))
        if has_gap or (not initial and len(present) < len(rows)):
            self.problems.append(
                f"the list in {table.name} whose ids begin with {table.id(keys)!r} has a gap, so "
                "operations take it for longer, or overwrite an element; give its elements "
                "consecutive positions from 0 on, in both `key` and `id`"
            )

    def _check_register(self, rows: Result) -> None:
        """The next node enters a value that has no entry, unless a mark spares it the scan."""
        register = spelling_rows.entries_in(rows)
        mark = scan_mark(self._compared)
        for digest, stored in self._compared.spellings(self._spelled).items():
            known = register.get(digest)
            if set(known or ()).difference(stored) or (not known and register.get(mark)):
                self.problems.append(
                    "a row has a decimal or a time that calls may spell differently, and then not "
                    f"find; stop the nodes, and delete the rows '{spelling_rows.PREFIX}{digest}' "
                    f"and '{spelling_rows.PREFIX}{mark}' from {table_name(self.provisional)}"
                )

    def _check_canonical(self) -> None:
        """A service with mapped variables has no register (mapping/connection.py)."""
        compared = self._compared
        known = compared.spellings(compared.held_by(self._initial))
        if any(compared.canonical(shape, row, known) != row for shape, row in self._spelled):
            self.problems.append(
                "a row of its own tables has a decimal with trailing zeros or a time that is not "
                "in UTC, which calls do not find; store it in the other form"
            )
