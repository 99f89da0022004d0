"""What a session of the application's own has in PostgreSQL.

The node connects with the URL alone. The application may add a search path or a time zone in ways
that no URL shows, such as `connect_args`, an event or its own backend. So one of its connections is
asked. That comes before the node's transaction, which might hold a pooler's last session.
"""

from __future__ import annotations

import asyncio
import json
from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Any, Final

from accordant_runtime import threads
from accordant_runtime.services.mapping.dialect import quoted
from accordant_runtime.services.mapping.library import Library
from accordant_runtime.services.mapping.models import Misfit, Model
from accordant_runtime.services.sql.transaction import Failure

_PATIENCE: Final = 10.0


@dataclass(frozen=True)
class ApplicationSession:
    """Its `settings` that the node must share, and the `locations` of the tables that it finds.

    Both are empty if the mapping has only a URL, or if asking has ended with a `failure`.
    """

    settings: Mapping[str, str] = field(default_factory=dict)
    locations: Mapping[str, str | None] = field(default_factory=dict)
    failure: str | None = None

    def check(self, model: Model, own: str) -> None:
        """Compare the location of the node's `own` table. Raises `Misfit` and `Failure`."""
        if self.failure is not None:
            raise Failure(
                f"the application's own connection has failed ({self.failure}), so the node cannot "
                "check that both use the same tables"
            )
        theirs = self.locations.get(_name(model), own)
        if theirs != own:
            raise Misfit(
                f"the node finds {own}, but the application's own connection finds "
                f"{theirs or 'no such table'}. The node uses only the URL, or Django's settings; "
                "put the database and the search path there, as in ?options=-csearch_path%3Dtenant"
            )


def location(name: str) -> str:
    """Return the query for a text that tells the table of a name from any other."""
    # That module needs psycopg, which a program with SQLite may lack.
    from accordant_runtime.services.engines.postgresql_session import literal

    return (
        "SELECT concat(current_database(), '.', relnamespace::regnamespace, '.', relname, "
        f"' (oid ', oid, ')') FROM pg_catalog.pg_class WHERE oid = to_regclass({literal(name)})"
    )


async def application_session(library: Library, models: Iterable[Any]) -> ApplicationSession:
    """Ask a new connection of the application's about the tables of some models."""
    names = set[str]()
    for model in models:
        with suppress(Misfit):  # fitting.py reports it, with its variable
            names.add(_name(library.describe(model)))
    parts = ["current_setting('TimeZone')", *(f"({location(name)})" for name in sorted(names))]
    ask = partial(library.ask, f"SELECT array_to_json(ARRAY[{', '.join(parts)}])::text")
    asked = threads.Future[Any]()
    threads.start_in_program(partial(threads.settle, asked, ask), "mapping")
    try:
        answer = await asyncio.wait_for(asyncio.wrap_future(asked), _PATIENCE)
    except Exception as error:  # its text may have a password
        return ApplicationSession(failure=type(error).__name__)
    if answer is None:
        return ApplicationSession()
    zone, *locations = json.loads(answer)
    return ApplicationSession({"timezone": zone}, dict(zip(sorted(names), locations, strict=True)))


def _name(model: Model) -> str:
    return ".".join(quoted(part) for part in (model.schema, model.table) if part)
