"""The triggers in PostgreSQL: a function for each policy, in the schema of the service's own table.

Only the function's body names columns, since a trigger's own definition would keep migrations from
changing their types. It names no schema, so that one can be renamed or cloned. After a column is
renamed or gets another type, it fails until it is created again.

The triggers fire after any others that change the new row, and not on a logical replica.
"""

import json
import re
from collections.abc import Iterable, Mapping
from typing import Final

import msgspec

from accordant_runtime.services.engines.postgresql_session import literal
from accordant_runtime.services.mapping.dialect import (
    Dialect,
    Found,
    StoredTable,
    TableName,
    quoted,
)
from accordant_runtime.services.mapping.triggers.conditions import WRITES, Conditions
from accordant_runtime.services.mapping.triggers.policy import PREFIX, Policy, parsed
from accordant_runtime.services.mapping.triggers.waivers import SETTING
from accordant_runtime.services.sql.transaction import Statement

ENDING: Final = "SELECT /* the changes that are left */"

_DIFFERS: Final = "record_image_ne(ROW({}), ROW({}))"
"""This works for any type, and ignores collations."""

_FOUND: Final = f"""
    SELECT home.nspname, prosrc, (
            SELECT json_agg(json_build_array(nspname, relname))
            FROM pg_catalog.pg_class AS c JOIN pg_catalog.pg_namespace AS n ON relnamespace = n.oid
            WHERE c.oid = ANY (t.tgrelid || ARRAY(
                SELECT relid::oid FROM pg_partition_tree(t.tgrelid)))),
        NOT EXISTS (SELECT FROM pg_catalog.pg_trigger
            WHERE tgfoid = p.oid AND tgenabled NOT IN ('O', 'A') AND tgnargs = 0)
        AND EXISTS (SELECT FROM pg_catalog.pg_trigger
            WHERE tgfoid = p.oid AND tgrelid = t.tgrelid AND tgname = proname || '_truncate')
    FROM pg_catalog.pg_proc AS p
        JOIN pg_catalog.pg_namespace AS home ON pronamespace = home.oid
        JOIN pg_catalog.pg_trigger AS t ON tgfoid = p.oid AND tgname = proname AND tgparentid = 0
    WHERE starts_with(proname, '{PREFIX}')"""

_BODY: Final = """-- {policy}
DECLARE
    announced int := nullif(current_setting('{counter}', true), '');
    problem text;
    own regclass;
    has_started bool;
BEGIN
    IF TG_NARGS > 0 THEN  -- a script of pg_dump's is filling the service's own table
        IF NEW.id = 'identity' THEN
            PERFORM set_config('{setting}', concat({lifted}, ',', {own}), false);
        END IF;
        RETURN NULL;
    {counting}
    END IF;
    IF announced > 0 AND TG_LEVEL = 'ROW' THEN
        announced := set_config('{counter}', (announced - 1)::text, true);
        RETURN NULL;
    END IF;
    IF announced IS NOT NULL THEN problem := {not_announced};
    {refusing}
    END IF;
    IF problem IS NULL OR {own} = ANY (string_to_array({lifted}, ',')) THEN RETURN NULL; END IF;
    SELECT to_regclass(format('%s.%I', pronamespace::regnamespace, {own})) INTO own
    FROM pg_catalog.pg_trigger JOIN pg_catalog.pg_proc AS p ON tgfoid = p.oid
    WHERE tgrelid = TG_RELID AND tgname = TG_NAME;
    IF has_table_privilege(own, 'UPDATE') THEN
        EXECUTE format('LOCK %s IN ROW SHARE MODE', own);  -- the first start waits for this write
        EXECUTE format('SELECT true FROM %s WHERE id = ''identity''', own) INTO has_started;
        IF has_started IS NULL THEN RETURN NULL; END IF;
    END IF;
    RAISE integrity_constraint_violation USING MESSAGE = problem;
EXCEPTION WHEN undefined_column OR datatype_mismatch THEN
    RAISE USING ERRCODE = SQLSTATE, MESSAGE = {outdated};
END"""

_IS_DUMP: Final = (
    "current_setting('check_function_bodies') = 'off' AND current_setting('search_path') = ''"
)
"""Each script of pg_dump's sets these. One with only data finds the triggers there."""

_QUALIFIERS: Final = re.compile(r"^.*\.|\(.*\)")
"""A type's schema and its limits."""


class PostgreSQLTriggers:
    """`Triggers` in the database of a dialect."""

    def __init__(self, dialect: Dialect) -> None:
        self._dialect = dialect

    def found(self) -> list[Found]:
        """Return the policies of all services."""
        found = []
        for schema, body, names, are_on in self._dialect.run([(_FOUND, ())])[0]:
            if policy := parsed(body.partition("\n")[0].removeprefix("--")):
                tables = {TableName(*one) for one in json.loads(names)}
                found.append(Found(policy, tables, schema, are_on == "t" and body == _body(policy)))
        return found

    def completed(self, policy: Policy, table: StoredTable) -> Policy:
        """A session keeps a function's plans, which fail once a column has another type."""
        columns = (table.columns[name] for name in (*policy.key, *policy.values))
        types = frozenset(f"{one.name} {_QUALIFIERS.sub('', one.type)}" for one in columns)
        return msgspec.structs.replace(policy, types=types)

    def restoring(self, policy: Policy) -> list[Statement]:
        """Return nothing, since no change of a table drops its triggers."""
        return []

    def creating(self, policy: Policy, table: TableName) -> list[Statement]:
        """A partition gets the trigger on rows from its table, but not the one for TRUNCATE."""
        name, function = policy.name, self._function(policy.name)
        own = _named(TableName(self._dialect.own_schema(), policy.own))
        texts = [
            f"CREATE FUNCTION {function}() RETURNS trigger LANGUAGE plpgsql "
            f"AS {literal(_body(policy))}",
            f"CREATE TRIGGER {name} AFTER INSERT OR UPDATE OR DELETE ON {_named(table)} "
            f"FOR EACH ROW EXECUTE FUNCTION {function}()",
            f"CREATE TRIGGER {name}_load AFTER INSERT ON {own} "
            f"FOR EACH ROW WHEN ({_IS_DUMP}) EXECUTE FUNCTION {function}('load')",
        ]
        for partition in sorted(self._dialect.partitions(table)):
            texts.append(
                f"CREATE TRIGGER {name}_truncate AFTER TRUNCATE "
                f"ON {_named(partition)} EXECUTE FUNCTION {function}()"
            )
        return [(text, ()) for text in texts]

    def dropping(self, name: str) -> list[Statement]:
        """Return what drops the triggers of a name, if there are any."""
        return [(f"DROP FUNCTION IF EXISTS {self._function(name)}() CASCADE", ())]

    def announcing(self, counts: Mapping[Policy, int]) -> list[Statement]:
        """Return what lets the service make so many changes, until its transaction ends."""
        names = map(_counter, counts)
        calls = [f"set_config('{name}', ${at}, true)" for at, name in enumerate(names, 1)]
        return [(f"SELECT {', '.join(calls)}", [*map(str, counts.values())])] if calls else []

    def _function(self, name: str) -> str:
        return _named(TableName(self._dialect.own_schema(), name))


def ending(policies: Iterable[Policy]) -> list[Statement]:
    """Return what ends an announcement, in a transaction that other code goes on with.

    Every other column of its result has a number of changes that the triggers have not seen.
    """
    names = map(_counter, policies)
    calls = [f"current_setting('{name}'), set_config('{name}', '', true)" for name in names]
    return [(f"{ENDING} {', '.join(calls)}", ())] if calls else []


def _named(name: TableName) -> str:
    return f"{quoted(str(name.schema))}.{quoted(name.name)}"


def _counter(policy: Policy) -> str:
    return f"accordant.{policy.name}"


def _body(policy: Policy) -> str:
    conditions = Conditions(policy, _DIFFERS)
    counting, refusing = [], []
    for use in WRITES:
        branch = f"ELSIF TG_OP = '{use.name}' THEN"
        counting.append(f"{branch} IF NOT ({conditions.counts(use)}) THEN RETURN NULL; END IF;")
        cases = [f"WHEN {test} THEN {literal(why)}" for test, why in conditions.refusals(use)]
        if cases:
            refusing.append(f"{branch} problem := CASE {' '.join(cases)} END;")
    for rule in policy.against("delete")[:1]:
        why = literal(conditions.no_deletion(rule))
        refusing.append(f"ELSIF TG_OP = 'TRUNCATE' THEN problem := {why};")
    return _BODY.format(
        policy=policy.text,
        counter=_counter(policy),
        setting=SETTING,
        lifted=f"current_setting('{SETTING}', true)",
        own=literal(policy.own),
        counting="\n    ".join(counting),
        refusing="\n    ".join(refusing),
        outdated=literal(conditions.outdated),
        not_announced=literal(conditions.not_announced),
    )
