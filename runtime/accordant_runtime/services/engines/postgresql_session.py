"""What a node finds out about a connection to PostgreSQL: its settings and its schema.

Behind a pooler, each transaction may run in another session, which other clients use too. A node
then relies on nothing that is set in a session, and leaves nothing there.
"""

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final
from urllib.parse import quote

from accordant_runtime.services.sql.transaction import Result, Statement, Unusable

type Run = Callable[[Sequence[Statement]], list[Result]]

_PREFERRED: Final = {
    # These free the locks of a paused client.
    "idle_in_transaction_session_timeout": "5s",
    "transaction_timeout": "60s",
    "tcp_user_timeout": "10s",
    "lock_timeout": "10s",
    # Only a plain index scan locks no more than it reads, and marks dead rows for the next one.
    "enable_seqscan": "off",
    "enable_bitmapscan": "off",
    "plan_cache_mode": "force_generic_plan",
    "jit": "off",
}
"""The URL can give other values for these."""

_DIRECT: Final = {"tcp_keepalives_idle": "10s", "tcp_keepalives_interval": "2s"}
"""These are preferred too. They end the session of a machine that has died inside a pipeline."""

IS_NODE: Final = "accordant.keeps_indexes"
"""With this setting, writes do not fire the triggers that leave work for the indexes."""

_REQUIRED: Final = {
    IS_NODE: "on",
    "row_security": "off",  # a query fails if a policy applies to it, so no row is ever hidden
}

_NOT_REPEATED: Final = ("search_path", "transaction_isolation", "client_encoding")
"""Options of the URL that are not set in a pooler's transactions."""

_SETTINGS: Final = (
    "SELECT name, setting, reset_val FROM pg_catalog.pg_settings WHERE name = ANY ($1)"
)
_SCHEMAS: Final = """
    SELECT nspname, has_schema_privilege(n.oid, 'USAGE'),
        EXISTS (SELECT FROM pg_catalog.pg_class WHERE relnamespace = n.oid AND relname = $2)
    FROM pg_catalog.pg_namespace AS n WHERE nspname = ANY ($1)
"""
_UNFIT: Final = """
    SELECT relname, relkind IN ('r', 'p')
    FROM pg_catalog.pg_class AS c JOIN pg_catalog.pg_namespace AS n ON relnamespace = n.oid
    WHERE nspname = $1 AND relname = ANY ($2)
        AND (relkind NOT IN ('r', 'p') OR relpersistence <> 'p')
        AND (relkind = 'v' AND obj_description(c.oid, 'pg_class') LIKE 'accordant %') IS NOT TRUE
"""
"""This omits a service's own views, since an upgrade drops one whose name it needs (views.py)."""


@dataclass(frozen=True, slots=True)
class Session:
    """A connection, which is `pooled` unless it leads straight to one process of the server.

    `settings` must be made once if it is direct, and in every transaction if it is pooled. `path`
    is the search path that the URL, the role or the database gives. `found_path` is the one that
    the session had, which a pooler or another of its clients may have set.
    """

    pooled: bool
    settings: Mapping[str, str]
    path: Sequence[str]
    found_path: Sequence[str]
    url_has_path: bool
    user: str

    def statements(self) -> list[Statement]:
        """Return the statements that make the settings. Unlike a query, they take no snapshot."""
        scope = "LOCAL" if self.pooled else "SESSION"
        return [
            (f"SET {scope} {identifier(name)} = {literal(value)}", ())
            for name, value in self.settings.items()
        ]


def inspect(run: Run, process: int, options: str, adopted: Mapping[str, str]) -> Session:
    """Examine a new connection, given the process id that it has announced and its `options`.

    A pooler announces an id of its own, since it must route requests to cancel a query.

    The session also gets the `adopted` settings of an application. Behind a pooler that omits the
    search path, which another client may have left in the session that the application got.
    """
    names = [*_PREFERRED, *_DIRECT, "synchronous_commit", "search_path", "statement_timeout"]
    names.append("default_transaction_read_only")
    [(actual, user)], rows = run(
        [("SELECT pg_backend_pid(), current_user", ()), (_SETTINGS, [names])]
    )
    pooled = int(actual) != process
    given = _parse_options(options)
    current = {name: setting for name, setting, _ in rows}
    if not pooled and "search_path" in adopted:
        current["search_path"] = adopted["search_path"]
        run([("SELECT set_config('search_path', $1, false)", [current["search_path"]])])
    configured = {name: default for name, _, default in rows} | given if pooled else current
    preferred = _PREFERRED if pooled else _PREFERRED | _DIRECT
    settings = {
        name: value for name, value in preferred.items() if name in current and name not in given
    }
    if pooled:  # it may have dropped the URL's options
        settings |= {name: value for name, value in given.items() if name not in _NOT_REPEATED}
        # These undo other clients' settings. The last also fails if the pooler leads to a standby.
        settings["statement_timeout"] = configured["statement_timeout"]
        settings["transaction_read_only"] = configured["default_transaction_read_only"]
    settings |= {name: value for name, value in adopted.items() if name != "search_path"}
    settings |= _REQUIRED
    settings |= _commit_settings(configured["synchronous_commit"])
    user = adopted.get("role", given.get("role", user))
    path = parse_path(configured["search_path"], user)
    found_path = parse_path(current["search_path"], user)
    return Session(pooled, settings, path, found_path, "search_path" in given, user)


def choose_schema(run: Run, session: Session, table: str) -> str:
    """Return the first usable schema of the search path. Raises `Unusable`.

    If the service's own `table` is elsewhere on the path, that may be this node's state or another
    installation's. Neither using it nor starting empty is safe then.
    """
    [rows] = run([(_SCHEMAS, [[*session.path, *session.found_path], table])])
    usable = {name for name, has_usage, _ in rows if has_usage == "t"}
    holders = {name for name, _, has_table in rows if has_table == "t"}
    schema = next((name for name in session.path if name in usable), None)
    if schema is None and session.url_has_path and session.path:
        raise Unusable(
            f"the schema `{session.path[0]}`, which its URL names, is missing or lacks the right "
            "USAGE; create it, grant that right, or correct the URL. The first start and an "
            "upgrade also need CREATE on it"
        )
    if schema is None:
        raise Unusable(
            "the user's search path needs a schema that exists, and on which it has the right "
            "USAGE. The first start and an upgrade also need CREATE on it"
        )
    holder = next((name for name in session.path if name in holders), schema)
    if holder != schema:
        name = holder if re.fullmatch("[a-z0-9_]+", holder) else identifier(holder)
        option = quote("-csearch_path=" + re.sub(r"[\\ ]", r"\\\g<0>", name), safe="")
        raise Unusable(
            f"its tables belong in the schema `{schema}`, the first usable one of the search path, "
            f"but `{holder}` has them. To use those, put `{holder}` first, as in ?options="
            f"{option}; to start an empty service, take it out of the search path"
        )
    if session.url_has_path and session.path[0] not in (schema, session.user):
        raise Unusable(
            f"the schema `{session.path[0]}`, the first in its URL's search path, is missing or "
            "lacks the right USAGE; create it, grant that right, or take it out of the URL"
        )
    holder = next((name for name in session.found_path if name in holders), schema)
    if holder != schema and not (session.url_has_path and schema in holders):
        raise Unusable(
            f"its tables belong in the schema `{schema}`, but the pooler's session finds them in "
            f"`{holder}`. Give the user the right search path with ALTER ROLE, and let the pooler "
            "open new sessions"
        )
    return schema


def check_tables(run: Run, schema: str, tables: list[str]) -> None:
    """Refuse tables that can lose or hide rows. Raises `Unusable`."""
    [unfit] = run([(_UNFIT, [schema, tables])])
    for name, is_table in unfit:
        if is_table == "t":
            raise Unusable(
                f"the table {name} is unlogged, so a crash or a failover empties it; make sure "
                f"that it has its rows, and run ALTER TABLE {name} SET LOGGED"
            )
        raise Unusable(f"{name} is not a table; put the service's table in its place")


def _commit_settings(configured: str) -> dict[str, str]:
    """Return the settings of our own connections, given the user's `synchronous_commit`.

    postgresql_standbys.py relies on them. It needs psycopg, and SQLite's modules import this one.
    """
    is_stronger = configured.lower() == "remote_apply"
    return {
        "synchronous_commit": "remote_apply" if is_stronger else "on",
        "client_min_messages": "warning",  # only a warning says that a wait was cancelled
    }


def identifier(name: str) -> str:
    """Return a name as SQL."""
    return '"' + name.replace('"', '""') + '"'


def literal(text: str) -> str:
    """Return a string as SQL, whatever `standard_conforming_strings` is."""
    return "E'" + text.replace("\\", "\\\\").replace("'", "''") + "'"


def _parse_options(options: str) -> dict[str, str]:
    """Return the settings in libpq's `options`: `-c name=value` and `--name=value`."""
    words = [re.sub(r"\\(.)", r"\1", word) for word in re.findall(r"(?:\\.|\S)+", options)]
    settings = {}
    for before, word in zip(["", *words], words, strict=False):
        if before == "-c" or word.startswith(("-c", "--")):
            name, equals, value = (word if before == "-c" else word[2:]).partition("=")
            if equals:
                settings[name.lower().replace("-", "_")] = value
    return settings


def parse_path(path: str, user: str) -> list[str]:
    """Return the schemas of a search path, except for the system's and the temporary one."""
    parts = re.findall(r'"((?:[^"]|"")*)"|([^,\s]+)', path)
    names = [quoted.replace('""', '"') or plain.lower() for quoted, plain in parts]
    return [user if name == "$user" else name for name in names if not name.startswith("pg_")]
