"""Compares the triggers in a database with those that a mapping needs, and creates them."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress

from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.mapping.dialect import Dialect, TableName
from accordant_runtime.services.mapping.layout import (
    MappedTable,
    Unstated,
    Variable,
    columns_of,
    spread,
)
from accordant_runtime.services.mapping.models import Misfit
from accordant_runtime.services.mapping.rows import Rows, is_of_django
from accordant_runtime.services.mapping.triggers.policy import (
    NULL,
    NULL_OR_JSON_NULL,
    PREFIX,
    Found,
    Policy,
    Rule,
)
from accordant_runtime.services.sql.tables import digest, table_name
from accordant_runtime.services.sql.transaction import Violation


class Guards:
    """The triggers of a service that has been `given` some rows. Its methods raise `Misfit`."""

    def __init__(
        self, declaration: Declaration, given: Mapping[str, Rows], dialect: Dialect
    ) -> None:
        self._service = declaration.name
        self._own = table_name(declaration)
        self._given = given
        self._dialect = dialect
        self._found = dialect.triggers.found()

    @property
    def own(self) -> list[Found]:
        """Those that this service has, on any table."""
        return [one for one in self._found if self._is_own(one)]

    def check(self, tables: Iterable[MappedTable], *, are_needed: bool) -> None:
        """Note in each table the policy of its triggers, unless it lacks some that `are_needed`."""
        for table in tables:
            wanted = self._wanted(table)
            found = self._on(table)
            table.policy = found[0].policy if found else None
            if not are_needed:
                continue
            if not found:
                raise self._refusal(table, "has no trigger that keeps other code from changing it")
            if len(found) > 1 or not found[0].is_intact:
                raise self._refusal(table, "has triggers that are disabled, missing or changed")
            if not found[0].policy.covers(wanted):
                raise self._refusal(table, "has triggers that allow more than this mapping does")

    def create(self, tables: Iterable[MappedTable], *, keeping: Collection[str] = ()) -> None:
        """Give some tables their triggers, except those that have rules for `keeping` variables.

        Other tenants' tables keep theirs, but a table without any mapped variable loses them.
        """
        triggers = self._dialect.triggers
        outdated = [one for one in self.own if _variables(one).isdisjoint(self._given)]
        new = []
        for table in tables:
            wanted = triggers.completed(self._wanted(table), table.stored)
            found = self._on(table)
            is_current = [(one.policy, one.is_intact) for one in found] == [(wanted, True)]
            if not is_current and all(_variables(one).isdisjoint(keeping) for one in found):
                outdated += found
                new += triggers.dropping(wanted.name) + triggers.creating(wanted, table.stored)
        self.drop(outdated)
        self._dialect.run(new)
        self._found = triggers.found()

    def drop(self, found: Iterable[Found]) -> None:
        """Drop some of this service's triggers."""
        dropping = self._dialect.triggers.dropping
        self._dialect.run([one for policy, *_ in found for one in dropping(policy.name)])

    def _is_own(self, found: Found) -> bool:
        return (found.schema, found.policy.own) == (self._dialect.own_schema(), self._own)

    def _on(self, table: MappedTable) -> list[Found]:
        partitions = self._dialect.partitions(table.stored.location)
        return [one for one in self.own if one.partitions == partitions]

    def _wanted(self, table: MappedTable) -> Policy:
        """Return the policy for a table, unless another service has one of its columns."""
        schema, name = table.stored.location
        place = None if schema == self._dialect.own_schema() else schema  # as in tenants.py
        policy = Policy(
            PREFIX + digest(repr((self._own, place, name)))[:16],
            self._service,
            self._own,
            name,
            tuple(column.stored.name for column in table.key),
            tuple(map(self._rule, sorted(table.variables, key=lambda one: one.name))),
        )
        partitions = self._dialect.partitions(table.stored.location)
        for other in (one for one in self._found if not self._is_own(one)):
            shared = _shared_columns(policy, other.policy)
            if shared and partitions & other.partitions:
                raise Misfit(
                    f"{table.stored.name}.{shared[0]} belongs to {other.policy.service}, whose own "
                    f"table is {TableName(other.schema, other.policy.own)}, and "
                    "each proof assumes that its service is the only writer. Put both into one "
                    "service; if the other is no longer used, call its `drop_triggers`"
                )
        return policy

    def _rule(self, variable: Variable) -> Rule:
        columns = columns_of(variable.value) if variable.value else ()
        return Rule(
            variable.name,
            tuple(column.stored.name for column in columns),
            variable.is_owner,
            self._initial(variable),
            frozenset(self._given[variable.name].others_may),
        )

    def _initial(self, variable: Variable) -> tuple[str, ...] | None:
        if variable.is_owner or variable.value is None or variable.initial is Unstated.VALUE:
            return None
        constants = []
        with suppress(Violation):  # the value has no form, or another one each time
            for column, value in spread(variable.value, variable.initial):
                if value is None:
                    constants.append(NULL_OR_JSON_NULL if column.field.has_json_null else NULL)
                elif column.field.uses_sql:
                    return None
                else:
                    constants.append(self._dialect.literal(column.encode_to_find(value)).sql)
            return tuple(constants)
        return None

    def _refusal(self, table: MappedTable, problem: str) -> Misfit:
        call = f'`tables.create_triggers(MODULE, "{self._service}")`'
        if all(is_of_django(rows.model) for rows in self._given.values()):
            advice = f"Run `migrate`, or without `add_models`, call {call}"
        else:
            advice = f"Call {call} after your migrations"
        return Misfit(
            f"{table.stored.name} {problem}. {advice}. If other code may have changed its rows "
            "meanwhile, run `accordant audit`"
        )


def _variables(found: Found) -> set[str]:
    return {rule.variable for rule in found.policy.rules}


def _shared_columns(one: Policy, other: Policy) -> Sequence[str]:
    """Two services can share a key, unless both decide which rows there are."""
    both = [one, other]
    written = {column.lower() for policy in both for column in policy.values}
    if all(any(rule.is_owner for rule in policy.rules) for policy in both):
        return one.key
    theirs = {column.lower() for column in (*other.key, *other.values)}
    return [column for column in (*one.values, *one.key) if column.lower() in theirs & written]
