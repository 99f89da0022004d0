"""Creates and drops a service's triggers, on a connection of the application's."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from types import SimpleNamespace

from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.identity import is_superseded, parse_identity
from accordant_runtime.services.mapping.declared import Tables
from accordant_runtime.services.mapping.dialect import Dialect, TableName, quoted
from accordant_runtime.services.mapping.fitting import Fitter
from accordant_runtime.services.mapping.layout import Unstated
from accordant_runtime.services.mapping.library import Library
from accordant_runtime.services.mapping.locking.borrowed import Lender
from accordant_runtime.services.mapping.locking.direct import borrowed_from, through
from accordant_runtime.services.mapping.models import Misfit
from accordant_runtime.services.mapping.place import refusing, resolved
from accordant_runtime.services.mapping.triggers.checking import Guards
from accordant_runtime.services.mapping.triggers.policy import Policy
from accordant_runtime.services.mapping.usage import usage_of
from accordant_runtime.services.sql.tables import table_name
from accordant_runtime.services.sql.transaction import Failure

type Step = Callable[[Declaration, Tables, Lender], object]


def create(
    declaration: Declaration, tables: Tables, lender: Lender, earlier: Sequence[Policy] = ()
) -> None:
    """Bring the triggers up to date, as far as the mapping fits. Raises `ServiceError`.

    A migration may have stopped at any version of the schema, so what does not fit is left to the
    service's start, which refuses it. Until then, its table keeps one of the `earlier` policies.
    """
    with _opened(declaration, tables, lender) as (guards, library, dialect):
        if not dialect.column_names(TableName(dialect.own_schema(), table_name(declaration))):
            guards.drop(guards.own)  # which would fail without that table
            return
        guards.restore(earlier)
        # Only the service's callers know its constants and its nodes.
        initial = usage_of(declaration, SimpleNamespace()).initial
        fitter = Fitter(declaration, library, dialect, {})
        unfit = set(tables.variables)
        for name in (one for one in tables.variables if one in declaration.variables):
            with suppress(Misfit), lender.atomic():
                variable = fitter.variable(name, tables.variables[name])
                variable.initial = initial.get(name, Unstated.VALUE)
                unfit.remove(name)
        fitted = (one for one in fitter.tables.values() if one.variables)
        guards.create(fitted, keeping=unfit, is_old=_is_old(declaration, dialect))


def _is_old(declaration: Declaration, dialect: Dialect) -> bool:
    """Whether a newer version of the spec may be running."""
    own = table_name(declaration)
    name = ".".join(map(quoted, filter(None, (dialect.own_schema(), own))))
    [rows] = dialect.run([(f"SELECT value FROM {name} WHERE id = 'identity'", ())])
    return any(is_superseded(declaration, parse_identity(own, text)) for (text,) in rows)


def drop(declaration: Declaration, tables: Tables, lender: Lender) -> None:
    """Drop all of a service's triggers. Raises `ServiceError`."""
    with _opened(declaration, tables, lender) as (guards, _, _):
        guards.drop(guards.own)


def policies(declaration: Declaration, tables: Tables, lender: Lender) -> list[Policy]:
    """Return those of a service's triggers. Raises `ServiceError`."""
    with _opened(declaration, tables, lender) as (guards, _, _):
        return [one.policy for one in guards.own]


@contextmanager
def _opened(
    declaration: Declaration, tables: Tables, lender: Lender
) -> Iterator[tuple[Guards, Library, Dialect]]:
    lent = through(lender, tables)
    try:
        with refusing(declaration.name), lender.atomic():
            _, library = resolved(lent)
            dialect = borrowed_from(lender).open(table_name(declaration), lent, library)
            yield Guards(declaration, tables.variables, dialect), library, dialect
    except Failure as error:
        raise ServiceError(
            f"{declaration.name}: its triggers could not be changed: {error}. Use the login that "
            "owns the tables, as your migrations do"
        ) from lender.error
