"""The triggers in SQLite, which keep what they must remember in rows of the service's own table.

Only one transaction writes at a time, so no other sees an announcement.

`OR REPLACE` deletes the rows in its way without firing a trigger, and no trigger can see that
clause. So one counts those rows before the write, and another afterwards. They know only the unique
indexes on plain columns of all rows.

They use nothing that an old library lacks, since every program that opens the file must parse them.
"""

import re
from collections.abc import Iterable, Iterator, Mapping
from itertools import groupby, starmap
from typing import Final

import msgspec

from accordant_runtime.services.mapping.dialect import (
    Found,
    Run,
    StoredTable,
    TableName,
    Use,
    folded,
    quoted,
)
from accordant_runtime.services.mapping.triggers.conditions import WRITES, Conditions, any_of
from accordant_runtime.services.mapping.triggers.policy import PREFIX, Policy, parsed
from accordant_runtime.services.mapping.triggers.waivers import ROW
from accordant_runtime.services.sql.transaction import Statement

_DIFFERS: Final = "({0} IS NOT {1} COLLATE BINARY OR typeof({0}) <> typeof({1}))"
_FOUND: Final = f"""
    SELECT tbl_name, sql FROM sqlite_master WHERE type = 'trigger' AND name GLOB '{PREFIX}*'"""
_POLICY: Final = re.compile(r"^ *SELECT '(\{.*\})';$", re.MULTILINE)
_UNIQUE: Final = """
    SELECT list.name, part.name, part.coll
    FROM pragma_index_list(?1) AS list, pragma_index_xinfo(list.name) AS part
    WHERE list."unique" AND NOT list.partial AND part.key
    UNION ALL SELECT '', name, '' FROM pragma_table_info(?1)
    WHERE pk AND NOT EXISTS (SELECT 1 FROM pragma_index_list(?1) WHERE origin = 'pk')
    ORDER BY 1, 2"""
"""A primary key without an index is the row's id."""
_SUFFIXES: Final = (
    *(use.value for use in WRITES),
    *(f"{time}_{use}" for time in ("before", "after") for use in ("insert", "update")),
)
_IN_THE_WAY: Final = "'rows in the way'"


class SQLiteTriggers:
    """`Triggers` in a file in which statements `run`."""

    def __init__(self, run: Run) -> None:
        self._run = run

    def found(self) -> list[Found]:
        """Return the policies of all services."""
        [rows] = self._run([(_FOUND, ())])
        texts = {text for _, text in rows}
        return [
            Found(policy, {TableName(None, folded(table))}, None, texts >= {*_triggers(policy)})
            for table, text in rows
            for stored in _POLICY.findall(text)
            if (policy := parsed(stored.replace("''", "'")))
        ]

    def completed(self, policy: Policy, table: StoredTable) -> Policy:
        """Return a policy with the table's unique indexes."""
        return self._with_indexes(policy)

    def restoring(self, policy: Policy) -> list[Statement]:
        """Return what creates the triggers of a policy, if its table has all of its columns."""
        [rows] = self._run([("SELECT name FROM pragma_table_info(?)", [policy.table])])
        if not {folded(name) for (name,) in rows} >= {*map(folded, (*policy.key, *policy.values))}:
            return []
        texts = _triggers(self._with_indexes(policy))
        return [*self.dropping(policy.name), *((text, ()) for text in texts)]

    def _with_indexes(self, policy: Policy) -> Policy:
        [rows] = self._run([(_UNIQUE, [policy.table])])
        indexes = {tuple(row[1:] for row in parts) for _, parts in groupby(rows, lambda r: r[0])}
        unique = sorted(parts for parts in indexes if all(column for column, _ in parts))
        return msgspec.structs.replace(policy, unique=tuple(unique))

    def creating(self, policy: Policy, table: TableName) -> list[Statement]:
        """Return what creates the triggers of a policy."""
        return [(text, ()) for text in _triggers(policy)]

    def dropping(self, name: str) -> list[Statement]:
        """Return what drops the triggers of a name, if there are any."""
        return [(f"DROP TRIGGER IF EXISTS {quoted(f'{name}_{end}')}", ()) for end in _SUFFIXES]

    def announcing(self, counts: Mapping[Policy, int]) -> list[Statement]:
        """Return what lets the service make so many changes, until `ending`."""
        return [
            (f"REPLACE INTO {quoted(policy.own)} VALUES (?, 'null', ?)", [policy.name, str(count)])
            for policy, count in counts.items()
        ]


def ending(policies: Iterable[Policy]) -> list[Statement]:
    """Return what ends an announcement, and also a waiver that a crash has left behind."""
    return [
        (f"DELETE FROM {quoted(policy.own)} WHERE id IN (?, '{ROW}')", [policy.name])
        for policy in policies
    ]


def _triggers(policy: Policy) -> Iterator[str]:
    conditions = Conditions(policy, _DIFFERS)
    own, counter = quoted(policy.own), f"id = {_literal(policy.name)}"
    not_announced = _raising(conditions.not_announced)
    for use in WRITES:
        cases = [f"WHEN {test} THEN {_raising(why)}" for test, why in conditions.refusals(use)]
        steps = [f"SELECT {_literal(policy.text)}"] if use is Use.DELETE else []
        steps += [
            f"SELECT {not_announced} FROM {own} WHERE {counter} AND value = '0'",
            f"UPDATE {own} SET value = value - 1 WHERE {counter}",
        ]
        if cases:
            is_no_call = f"NOT EXISTS (SELECT 1 FROM {own} WHERE {counter})"
            steps.append(f"SELECT CASE {' '.join(cases)} END WHERE {is_no_call}")
        yield _trigger(policy, use.value, f"AFTER {use.name}", steps, conditions.counts(use))
    if policy.against("delete") and policy.unique:
        yield from _against_replacing(policy, conditions)


def _against_replacing(policy: Policy, conditions: Conditions) -> Iterator[str]:
    own, table, rules = quoted(policy.own), quoted(policy.table), policy.against("delete")
    columns = ", ".join(sorted({quoted(column) for parts in policy.unique for column, _ in parts}))
    clashes = [" AND ".join(starmap(_clash, parts)) for parts in policy.unique]
    in_the_way = (
        f"SELECT count(*) AS n FROM {table} AS found "
        f"WHERE {any_of(clashes)} AND {conditions.has_entry('found', rules)}"
    )

    def besides(row: str) -> str:
        others = [f"found.{quoted(one)} IS NOT {row}.{quoted(one)}" for one in policy.key]
        return f"{in_the_way} AND {any_of(others)}"

    forget = f"DELETE FROM {own} WHERE id = {_IN_THE_WAY}"
    refuse = (
        f"SELECT {_raising(conditions.no_deletion(rules[0]))} FROM {own} "
        f"WHERE id = {_IN_THE_WAY} AND CAST(value AS INTEGER) > ({besides('NEW')})"
    )
    for name, event, query in (
        ("insert", "INSERT", in_the_way),
        ("update", f"UPDATE OF {columns}", besides("OLD")),
    ):
        note = f"INSERT INTO {own} SELECT {_IN_THE_WAY}, 'null', n FROM ({query}) WHERE n > 0"
        yield _trigger(policy, f"before_{name}", f"BEFORE {event}", [forget, note])
        yield _trigger(policy, f"after_{name}", f"AFTER {event}", [refuse, forget])


def _clash(column: str, collation: str) -> str:
    """Before an insert, an automatic id is -1. So that row is counted both times."""
    name = quoted(column)
    if not collation:
        return f"found.{name} IN (NEW.{name}, -1)"
    return f"found.{name} = NEW.{name} COLLATE {quoted(collation)}"


def _trigger(policy: Policy, suffix: str, event: str, steps: list[str], *tests: str) -> str:
    own = quoted(policy.own)
    has_started = f"EXISTS (SELECT 1 FROM {own} WHERE id = 'identity')"
    is_not_waived = f"NOT EXISTS (SELECT 1 FROM {own} WHERE id = '{ROW}')"
    return (
        f"CREATE TRIGGER {quoted(f'{policy.name}_{suffix}')} {event} ON {quoted(policy.table)}\n"
        f"WHEN {' AND '.join([*tests, has_started, is_not_waived])} BEGIN\n"
        f"{''.join(f'    {step};\n' for step in steps)}END"
    )


def _raising(message: str) -> str:
    return f"RAISE(ABORT, {_literal(message)})"


def _literal(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"
