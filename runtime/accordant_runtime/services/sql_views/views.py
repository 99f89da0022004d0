"""Keeps a typed view of each variable in a database, for people and their tools.

No node reads a view. So they change in transactions of their own, after a node has started, and a
failure is only logged: a missing right, a reader or a dependent view never holds up the service.
Each view has a mark with the digest of its query, and one without a mark is never touched.
Their indexes (view_indexes.py) change with them.
"""

from collections.abc import Collection
from contextlib import suppress
from functools import partial
from typing import Any, Final

import msgspec

from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.sql.outcomes import Committed, Draft, commit
from accordant_runtime.services.sql.tables import digest, table_name, tables_of
from accordant_runtime.services.sql.transaction import Database, Failure, statement
from accordant_runtime.services.sql_views.view_dialects import Dialect
from accordant_runtime.services.sql_views.view_indexes import plan_indexes
from accordant_runtime.services.sql_views.view_queries import view_query
from accordant_runtime.services.stored_identity import Identity

_PATIENCE: Final = 1.0


def view_name(
    declaration: Declaration, identity: Identity, variable: str, *, prefixed: bool
) -> str:
    """Return the name of a variable's view, which is that of no table."""
    name = f"{variable}__view"
    is_taken = name in (*identity.variables, *identity.removed)
    return table_name(declaration, f"{variable}$view" if is_taken else name, prefixed=prefixed)


def refresh_views(
    database: Database, dialect: Dialect, declaration: Declaration, logger: Any
) -> None:
    """Make the views those of a module, if it is the newest version of the stored state."""
    views = _Views(database, dialect, declaration)
    if (failure := views.repair()) is not None:
        logger.warning(
            "indexes or triggers of an earlier Accordant remain",
            service=declaration.name,
            reason=str(failure),
            risk="a connection with trusted_schema=OFF may be unable to read the file",
            advice="remove the cause, and start any node again",
        )
    failure = views.change(None)
    if failure is not None and len(views.stale) > 1:  # one of them may be in the others' way
        failures = [views.change({name}) for name in views.stale]
        failure = next(filter(None, failures), None)
    if failure is not None:
        logger.warning(
            "views are missing or out of date",
            service=declaration.name,
            views=views.stale,
            reason=str(failure),
            advice="remove the cause, and start any node again; the service does not need them",
        )
    if views.postponed:
        logger.warning(
            "views have no index",
            service=declaration.name,
            statements=views.postponed,
            advice="run these statements if you query the views; the service does not need them",
        )


def free_names(
    database: Database, dialect: Dialect, declaration: Declaration, tables: Collection[str]
) -> None:
    """Drop the service's views that have the names of new tables, in the open transaction."""
    marked = dialect.marked(database.run, _mark_prefix(declaration))
    database.run([(f"DROP VIEW {dialect.name(name)}", ()) for name in tables if name in marked])


def _mark_prefix(declaration: Declaration) -> str:
    return f"accordant {table_name(declaration)} "


class _Views:
    """The views of a service. `stale` names the views and indexes known to need a change.

    `postponed` are the statements for the indexes of large tables.
    """

    def __init__(self, database: Database, dialect: Dialect, declaration: Declaration) -> None:
        self._dialect = dialect
        self._database = database
        self._declaration = declaration
        self._own = table_name(declaration)
        self.stale: list[str] = []
        self.postponed: list[str] = []

    def repair(self) -> Exception | None:
        """Make the dialect's repairs in a transaction of their own; return why that has failed."""
        database = self._database

        def draft(_again: bool) -> Draft[None]:
            database.run([statement(database, "setup", self._own)])
            return Draft(None, self._dialect.repairs(database))

        with suppress(Failure):  # the transaction tries again
            if not self._dialect.repairs(database):
                return None
        outcome = commit(database, draft, _PATIENCE)
        return None if isinstance(outcome, Committed) else outcome.cause

    def change(self, only: Collection[str] | None) -> Exception | None:
        """Change all views or `only` some in one transaction; return why that has failed."""
        outcome = commit(self._database, partial(self._draft, only), _PATIENCE)
        if not isinstance(outcome, Committed):
            return outcome.cause
        self.stale = [name for name in self.stale if name not in outcome.value]
        return None

    def _draft(self, only: Collection[str] | None, _again: bool) -> Draft[list[str]]:
        database = self._database
        dialect = self._dialect
        sql = partial(statement, database)
        # With the lock `alone`, no other node upgrades the state or changes the views.
        first = sql("setup", self._own), sql("alone", self._own), *dialect.preparation()
        *_, [(_, stored, _)] = database.run([*first, sql("rows", self._own, ["identity"])])
        identity = msgspec.json.decode(stored, type=Identity)
        if identity.versions[-1] != self._declaration.module.SPEC_SHA256:
            return Draft([])
        prefix = _mark_prefix(self._declaration)
        found = dialect.marked(database.run, prefix)
        queries = self._queries(identity)
        marks = {name: prefix + digest(query)[:32] for name, query in queries.items()}
        self.stale = sorted(name for name in found | marks if found.get(name) != marks.get(name))
        indexes, self.postponed = plan_indexes(database.run, dialect, self._declaration, identity)
        self.stale += indexes  # they come last, since they lock tables
        chosen = [name for name in self.stale if only is None or name in only]
        for name in chosen:
            if name in queries:
                dialect.replace(
                    database.run, name, queries[name], marks[name], exists=name in found
                )
            elif name in indexes:
                database.run([(indexes[name], ())])
            else:
                database.run([(f"DROP VIEW {dialect.name(name)}", ())])
        return Draft(chosen)

    def _queries(self, identity: Identity) -> dict[str, str]:
        declaration = self._declaration
        return {
            view_name(declaration, identity, variable, prefixed=identity.is_prefixed): view_query(
                declaration, table, identity.records_of(variable), self._dialect
            )
            for variable, table in tables_of(declaration, identity).items()
        }
