"""Compares the triggers in a database with those that a mapping needs, and creates them."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress

from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.mapping.dialect import Dialect, Found, TableName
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
    Policy,
    Rule,
)
from accordant_runtime.services.sql.tables import digest, table_name
from accordant_runtime.services.sql.transaction import Statement, Violation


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
            if not _serves(found[0].policy, wanted, table):
                raise self._refusal(
                    table, "has triggers that were made for another mapping or other columns"
                )

    def create(
        self, tables: Iterable[MappedTable], *, keeping: Collection[str] = (), is_old: bool = False
    ) -> None:
        """Give some tables their triggers, except those that have rules for `keeping` variables.

        Other tenants' tables keep theirs, but a table without any mapped variable loses them. A
        version that `is_old` keeps all that serve it, since a newer one may rely on them.
        """
        triggers = self._dialect.triggers
        unmapped = [one for one in self.own if _variables(one).isdisjoint(self._given)]
        outdated = [] if is_old else unmapped
        new = []
        for table in tables:
            wanted, found = self._wanted(table), self._on(table)
            is_current = [(one.policy, one.is_intact) for one in found] == [(wanted, True)]
            are_kept = any(
                (is_old and one.is_intact and _serves(one.policy, wanted, table))
                or not _variables(one).isdisjoint(keeping)
                for one in found
            )
            if not (is_current or are_kept):
                outdated += found
                new += triggers.dropping(wanted.name)
                new += triggers.creating(wanted, table.stored.location)
        self.drop(outdated)
        self._change(new)

    def restore(self, policies: Iterable[Policy]) -> None:
        """Create the triggers of some earlier policies again, if they are gone and still fit."""
        present = {one.policy.name for one in self.own}
        gone = (policy for policy in policies if policy.name not in present)
        self._change([one for policy in gone for one in self._dialect.triggers.restoring(policy)])

    def _change(self, statements: Sequence[Statement]) -> None:
        if statements:
            self._dialect.run(statements)
            self._found = self._dialect.triggers.found()

    def drop(self, found: Iterable[Found]) -> None:
        """Drop some of this service's triggers."""
        dropping = self._dialect.triggers.dropping
        self._change([one for policy, *_ in found for one in dropping(policy.name)])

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
        return self._dialect.triggers.completed(policy, table.stored)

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
            advice = f"Run `migrate`; in a data migration, or without `add_models`, call {call}"
        else:
            advice = f"Call {call}, and have Alembic do so after each revision"
        return Misfit(
            f"{table.stored.name} {problem}. {advice}. If other code may have changed its rows "
            "meanwhile, run `accordant audit`"
        )


def _serves(policy: Policy, wanted: Policy, table: MappedTable) -> bool:
    """The policy of a newer version may have a column that a downgrade has dropped."""
    columns = {name.lower() for name in table.stored.columns}
    return policy.covers(wanted) and columns >= {name.lower() for name in policy.values}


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
