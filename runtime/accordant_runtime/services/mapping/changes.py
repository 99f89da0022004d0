"""Turns the writes of calls into changes of the application's rows.

After each call, the rows must stand for exactly the variables that the code has. layout.py says
what a missing row means. So a row is created for the first value that needs one, and is deleted
only by its table's owner. A call whose variables no row can express is refused.

An update writes the columns whose values have changed, and those that the model sets in any update.

A table that `has_rules` must see each call as if it had its own transaction: a later call must not
hide what the rules refuse. So each call that changes one begins a new step, and its statements
follow the order in which it has first changed the rows, which is how an operation can respect a
foreign key. For other tables, neither the order nor a state between two calls can matter, so their
writes are merged.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, NamedTuple

from accordant_runtime.contract import Write
from accordant_runtime.services.mapping.columns import Column
from accordant_runtime.services.mapping.compiler import Slot
from accordant_runtime.services.mapping.conversions import Unfit
from accordant_runtime.services.mapping.dialect import Batch, Expected, Row, Step, Use, Wire
from accordant_runtime.services.mapping.layout import (
    MappedTable,
    RowId,
    Unstated,
    Variable,
    slots,
    spread,
)
from accordant_runtime.services.mapping.models import Field
from accordant_runtime.services.mapping.transaction import MappedTransaction
from accordant_runtime.services.mapping.triggers.policy import Policy
from accordant_runtime.services.spellings.splitting import canonical
from accordant_runtime.services.sql.tables import Keys
from accordant_runtime.services.sql.transaction import Violation
from accordant_runtime.types import OpaqueShape


class _Difference(NamedTuple):
    """A row of a `table`, `before` and `after` some calls. It is None while it is missing."""

    table: MappedTable
    row_id: RowId
    before: Row | None
    after: Row | None


class RowChanges:
    """The rows that the calls of a transaction have changed so far, and the `written` entries."""

    def __init__(self, variables: Mapping[str, Variable], rows: MappedTransaction) -> None:
        self.written: list[tuple[str, Keys]] = []
        self._variables = variables
        self._rows = rows
        self._changed: dict[tuple[MappedTable, RowId], Row | None] = {}
        self._steps: list[dict[tuple[MappedTable, RowId], _Difference]] = [{}]
        self._may_have_broken_key = False

    def changed_in(self, table: MappedTable) -> Iterator[RowId]:
        """Yield the rows of a table that may differ from the stored ones."""
        return (row_id for own, row_id in self._changed if own is table)

    def latest(self, table: MappedTable, row_id: RowId) -> Row | None:
        """Return a row as the calls have left it. Raises `Violation`."""
        return self._changed.get((table, row_id), self._rows.row(table, row_id))

    def apply(self, writes: Iterable[Write]) -> None:
        """Follow the writes of one call. Raises `Violation`."""
        by_row: dict[tuple[MappedTable, RowId], dict[Variable, Write]] = defaultdict(dict)
        for write in writes:
            if variable := self._variables.get(write.variable):
                by_row[variable.table, variable.row_id(write.keys)][variable] = write
                self.written.append((write.variable, write.keys))
        for table in dict.fromkeys(table for table, _ in by_row):
            self._rows.load(table, [row_id for own, row_id in by_row if own is table])
        differences: list[_Difference] = []
        for (table, row_id), own in by_row.items():
            before = self.latest(table, row_id)
            after = _row_after(table, row_id, before, own)
            if before is None and after is not None:
                self._rows.numbers.check_new_row(table, row_id)
            if before != after:
                differences.append(_Difference(table, row_id, before, after))
        self._check_deferred(differences)
        if any(map(self._needs_step, differences)):
            self._steps.append({})
        step = self._steps[-1]
        for one in differences:
            at = one.table, one.row_id
            step[at] = step.get(at, one)._replace(after=one.after)
            self._changed[at] = one.after

    def _needs_step(self, difference: _Difference) -> bool:
        """Merging a deletion with an insert would give an update, which keeps the other columns."""
        table, row_id, before, _ = difference
        return table.stored.has_rules or (before is None and (table, row_id) in self._steps[-1])

    def _check_deferred(self, differences: Sequence[_Difference]) -> None:
        """Have the calls run one by one if this one might mend a foreign key for an earlier one.

        Only a change of its columns breaks or mends one, and a new referring row mends none.
        """
        linked = [one for one in differences if _changes_deferred_key(one)]
        may_mend = any(one.before is not None or one.table.stored.is_referenced for one in linked)
        if may_mend and self._may_have_broken_key:
            raise Violation("the calls cannot share a transaction")
        self._may_have_broken_key |= bool(linked)

    def plan(self) -> list[Step]:
        """Return the writes, and what the tables must have afterwards. Raises `Violation`."""
        steps = [[one for one in step.values() if one.before != one.after] for step in self._steps]
        _check_kept(one for differences in steps for one in differences)
        return [_step(part) for step in steps for part in _without_cycles(step) if part]


def _without_cycles(
    differences: Sequence[_Difference],
) -> tuple[list[_Difference], list[_Difference]]:
    """Split a step in which new numbered rows refer to each other.

    A foreign key may be checked at once. So the earlier row is inserted with NULL and gets its
    reference afterwards, as the application would do it.
    """
    first, afterwards = [*differences], list[_Difference]()
    new = [
        (at, one) for at, one in enumerate(first) if one.before is None and one.table.next_number
    ]
    for position, (at, one) in enumerate(new, 1):
        later = [other for _, other in new[position:]]
        ahead = {c for other in later for c in _references(one, other) if c.stored.is_nullable}
        if ahead and not one.table.no_update and any(_references(other, one) for other in later):
            pairs = zip(one.table.positions, one.after or (), strict=True)
            inserted = tuple(None if column in ahead else wire for column, wire in pairs)
            first[at] = one._replace(after=inserted)
            afterwards.append(one._replace(before=inserted))
    return first, afterwards


def _references(row: _Difference, target: _Difference) -> list[Column]:
    """Return the columns in which a new row has the number of another."""
    assert row.after is not None
    assert target.after is not None
    type_, table = target.table.key[0].shape, row.table
    return [
        column
        for column in table.values
        if getattr(column.shape, "content", column.shape) == type_
        and row.after[table.positions[column]] == target.after[0]
    ]


def _check_kept(differences: Iterable[_Difference]) -> None:
    """A key needs no check, since its columns compare exactly."""
    written: dict[Column, list[Wire]] = defaultdict(list)
    for one in differences:
        for column in _changed_values(one):
            assert one.after is not None
            if (wire := one.after[one.table.positions[column]]) is not None:
                written[column].append(wire)
    for column, wires in written.items():
        column.check_kept(wires)


def _changes_deferred_key(difference: _Difference) -> bool:
    table, _, before, after = difference
    names = table.stored.checked_at_commit
    if before is None or after is None or not names:
        return bool(names)
    return any(one.stored.name in names for one in _changed_values(difference))


def _changed_values(difference: _Difference) -> tuple[Column, ...]:
    """Return the columns besides the key that are written."""
    table, _, before, after = difference
    if after is None:
        return ()
    at = table.positions
    return tuple(one for one in table.values if not before or before[at[one]] != after[at[one]])


def _step(differences: Sequence[_Difference]) -> Step:
    batches: list[Batch] = []
    latest: dict[tuple[MappedTable, Use, tuple[Slot, ...]], Batch] = {}
    expected: dict[tuple[MappedTable, bool], Expected] = {}
    for difference in differences:
        table, _, _, after = difference
        use, others, values = _writing(difference)
        batch = latest.get((table, use, others))
        if batch is None or (table.stored.has_rules and batch is not batches[-1]):
            batch = latest[table, use, others] = new_batch(table, use, others)
            batches.append(batch)
        batch.rows.append(values)
        is_gone = after is None
        if (table, is_gone) not in expected:
            expected[table, is_gone] = _expected(table, are_gone=is_gone)
        expected[table, is_gone].rows.append(
            values if after is None else after[: len(table.positions)]
        )
    return Step(batches, [*expected.values()], _announced(differences))


def _announced(differences: Iterable[_Difference]) -> dict[Policy, int]:
    """Return how many of some changes the triggers of each table count (triggers/conditions.py)."""
    counts: dict[Policy, int] = defaultdict(int)
    for table, _, before, after in differences:
        if table.policy is not None:
            counts[table.policy] += before is not None or _is_guarded(table, table.policy, after)
    return counts


def _is_guarded(table: MappedTable, policy: Policy, row: Row | None) -> bool:
    """Whether other code could not insert a row."""
    variables = {variable.name: variable for variable in table.variables}
    return any(
        rule.initial is None or not _is_initial(variables[rule.variable], row, None)
        for rule in policy.against("insert")
        if rule.initial is None or rule.variable in variables
    )


def _row_after(
    table: MappedTable, row_id: RowId, row: Row | None, writes: Mapping[Variable, Write]
) -> Row | None:
    owner = table.owner
    exists = row is not None
    if owner is not None and owner in writes:
        value = writes[owner].value
        exists = value is not None if owner.value is not None else bool(value)
    if not exists:
        others = (one for one in table.variables if one is not owner)
        unsaved = [one.name for one in others if not _is_initial(one, row, writes.get(one))]
        if unsaved and owner is not None:
            raise Violation(
                f"`{unsaved[0]}` has a value for a key that `{owner.name}` lacks, but they share "
                f"the rows of {table.stored.name}; let the operation change both together",
                table.described(row_id),
            )
        if not unsaved:
            if row is not None and (reason := table.no_delete or table.unknown_children):
                raise Violation(reason, table.described(row_id))
            return None
    if row is None:
        return _new_row(table, row_id, writes)
    after = list(row)
    for variable, write in writes.items():
        for column, share in spread(variable.value, write.value) if variable.value else ():
            position = table.positions[column]
            if not _holds(column, row[position], share):
                after[position] = column.encode_to_store(share)
    if tuple(after) != row:
        _check_update(table, row_id, row, after)
    return tuple(after)


def _check_update(table: MappedTable, row_id: RowId, before: Row, after: Sequence[Wire]) -> None:
    if table.no_update:
        raise Violation(table.no_update, table.described(row_id))
    for column in table.values:
        at = table.positions[column]
        if column.field.is_counter and before[at] == after[at]:
            raise Violation(
                f"{column.stored.label} is the model's version counter; let the operation raise "
                "it with each change of the row, or leave it unmapped",
                table.described(row_id),
            )


def _is_initial(variable: Variable, row: Row | None, write: Write | None) -> bool:
    if write is not None:
        return bool(write.initial or write.value == variable.initial)
    return row is None or bool(variable.read(row) == variable.initial)


def _holds(column: Column, wire: Wire, value: Any) -> bool:
    """A write that would change nothing is left out, since the triggers would not count it."""
    with suppress(Unfit):  # an operation may overwrite what it could not read
        found = column.decode(wire)
        # Python finds 1, 1.0 and True equal, also inside tuples. A JSON column keeps them apart.
        if isinstance(column.shape, OpaqueShape) and repr(found) != repr(value):
            return canonical(found) == canonical(value) and not column.shows(wire, value)
        return bool(found == value)
    return False


def _new_row(table: MappedTable, row_id: RowId, writes: Mapping[Variable, Write]) -> Row:
    if table.no_insert:
        reason = f"a key has no row, and the call cannot create one: {table.no_insert}"
        raise Violation(reason, table.described(row_id))
    shares = dict(zip(table.key, row_id, strict=True))
    for variable in table.variables:
        value = writes[variable].value if variable in writes else variable.initial
        if variable.value is None:
            continue
        if value is Unstated.VALUE:
            raise Violation(
                f"a new row of {table.stored.name} needs a value for `{variable.name}`, which no "
                "operation reads; assign it in the operation that creates the row"
            )
        shares.update(spread(variable.value, value))
    return tuple([column.encode_to_store(shares[column]) for column in table.positions])


def _writing(difference: _Difference) -> tuple[Use, tuple[Slot, ...], Row]:
    """Return what a statement must do, its parameters besides the key, and the values of all."""
    table, _, before, after = difference
    columns = _changed_values(difference)
    if before is None:
        assert after is not None
        defaults = dict(_filled(table, one, one.default) for one in table.others if one.default)
        return Use.INSERT, (*slots(columns), *defaults), (*after, *defaults.values())
    key = before[: len(table.key)]
    if after is None:
        return Use.DELETE, (), key
    touched = dict(
        _filled(table, one, partial(_updated, table, one, before))
        for one in table.touched
        if one.on_update
    )
    values = (after[table.positions[one]] for one in columns)
    return Use.UPDATE, (*slots(columns), *touched), (*key, *values, *touched.values())


def _updated(table: MappedTable, field: Field, row: Row) -> object:
    """A row that this transaction has created has no counter yet, and nobody has seen it."""
    assert field.on_update is not None
    has_counter = field is table.counter and len(row) > len(table.positions)
    if not has_counter or row[-1] is None:
        return field.on_update(None)
    stored = table.stored.columns[field.column]
    load = table.dialect.loader(stored, is_number=False)
    return field.on_update(field.from_driver(stored.type_code)(load(row[-1])))


def _filled(table: MappedTable, field: Field, make: Callable[[], object]) -> tuple[Slot, Wire]:
    stored = table.stored.columns[field.column]
    try:
        value = make()
        slot = Slot(field, table.dialect.cast_of(value, None if field.uses_sql else stored))
        return slot, None if value is None else table.dialect.wire(value)
    except Exception as error:  # the application's code may raise anything
        raise Violation(
            f"the default of {stored.label} has raised {type(error).__name__}; give it one that "
            "needs no other value, or map the column"
        ) from None


def new_batch(table: MappedTable, use: Use, others: tuple[Slot, ...]) -> Batch:
    """Return a batch without rows, which writes `others` besides the key. Raises `Misfit`."""
    defaults: tuple[Field, ...] = ()
    if use is Use.INSERT:
        defaults = tuple([field for field in table.others if field.has_sql_default])
    elif use is Use.UPDATE:
        defaults = tuple([field for field in table.touched if field.has_sql_update])
    statement = table.compiler.for_row(use, table.key_slots, others, defaults)
    return Batch(use, table.stored, [one.stored for one in table.key], statement, [])


def _expected(table: MappedTable, *, are_gone: bool) -> Expected:
    """Our triggers refuse a change that follows the write, unless that may insert the row again."""
    policy = table.policy
    is_kept = policy is not None and not (are_gone and not policy.against("insert"))
    is_kept |= not table.stored.has_rules
    values = [] if are_gone else table.values
    query = table.compiler.for_row(Use.CHECK, table.key_slots, slots(values))
    columns = [*table.key, *values]
    is_plain = not (table.stored.is_rewritten or any(one.field.uses_sql for one in values))
    return Expected(
        table.stored, columns, len(table.key), query, are_gone, is_plain and is_kept, []
    )
