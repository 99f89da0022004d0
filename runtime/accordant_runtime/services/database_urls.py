"""A database as an application names it: SQLAlchemy's URLs, Django's settings, providers' options.

Objects are recognized by their shape, so no library is imported. No error quotes a password.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from typing import Any, Final, NamedTuple
from urllib.parse import quote, unquote, unquote_plus

_WITH_DRIVER: Final = re.compile(r"(sqlite|postgresql|postgres)\+\w+(?=:)")

_OF_OTHER_CLIENTS: Final = frozenset(
    {
        # Prisma and node-postgres
        "connection_limit",
        "pgbouncer",
        "pool_timeout",
        "socket_timeout",
        "uselibpqcompat",
        # Supabase and Vercel
        "supa",
        "workaround",
        # asyncpg
        "command_timeout",
        "prepared_statement_cache_size",
        "statement_cache_size",
        # psycopg
        "prepare_threshold",
    }
)
"""Options for PostgreSQL that are ignored. None selects a database or affects security."""

_OF_SQLITE_CLIENTS: Final = frozenset({"check_same_thread", "timeout"})

_OF_DJANGO: Final = frozenset(
    {"context", "cursor_factory", "isolation_level", "pool", "server_side_binding"}
)

_SSL_MODES: Final = {"true": "require", "1": "require", "false": "disable", "0": "disable"}

_POSTGRESQL: Final = re.compile(
    r"(?P<address>\w+://(?:[^@/?\0]*@)?[^@?\0]*)(?:\?(?P<query>[^\0]*))?"
)
_CLEAR_OPTION: Final = re.compile(r"[^@]*|user=[^@]*@[\w.-]+")
"""Any other `@` may end a password that has a `/` or a `?`, which errors would then show."""


class RefusedOption(Exception):
    """A URL has an option that a node does not know. The message names it."""


class PostgreSQLAddress(NamedTuple):
    """A `url` that has only libpq's options, and the `schema` that Prisma's option gives."""

    url: str
    schema: str | None


def scheme(url: str) -> str:
    """Return the scheme of a URL, without the name of a driver of SQLAlchemy."""
    found = _WITH_DRIVER.match(url)
    return found[1] if found else url.partition(":")[0]


def as_url(place: object) -> object:
    """Return the URL for Django's settings of a database or SQLAlchemy's `URL`, or else `place`."""
    if isinstance(place, Mapping) and "ENGINE" in place:
        return _of_django(place)
    class_ = type(place)
    if class_.__name__ == "URL" and class_.__module__.startswith("sqlalchemy."):
        return _of_sqlalchemy(place)
    return place


def _of_django(settings: Mapping[str, Any]) -> str:
    engine = str(settings["ENGINE"])
    if "sqlite" in engine or "spatialite" in engine:
        return f"sqlite:///{settings.get('NAME') or ''}"
    if "postg" not in engine:
        return "unknown:"
    given = settings.get("OPTIONS") or {}
    options = {name: value for name, value in given.items() if name not in _OF_DJANGO}
    if role := options.pop("assume_role", None):
        escaped = re.sub(r"[\\ ]", r"\\\g<0>", role)
        options["options"] = f"{options.get('options', '')} -crole={escaped}".strip()
    if settings.get("NAME"):
        options.setdefault("dbname", settings["NAME"])
    for name in ("user", "password", "host", "port"):
        if settings.get(name.upper()):
            options[name] = settings[name.upper()]
    return f"postgresql://?{_query(options)}"


def _of_sqlalchemy(url: Any) -> str:
    if url.get_backend_name() == "sqlite":
        return f"sqlite:///{url.database or ':memory:'}?{_query(url.query)}".removesuffix("?")
    if url.get_backend_name() not in ("postgresql", "postgres"):
        return "unknown:"
    options = url.translate_connect_args(username="user", database="dbname") | dict(url.query)
    if isinstance(options.get("host"), tuple):  # as in ?host=a:5432&host=b:5432
        pairs = [re.split(r":(?=\d+$)", host) for host in options["host"]]
        options["host"] = tuple(pair[0] for pair in pairs)
        options.setdefault("port", tuple("".join(pair[1:]) for pair in pairs))
    lists = {name: ",".join(value) for name, value in options.items() if isinstance(value, tuple)}
    return f"postgresql://?{_query(options | lists)}"


def _query(options: Mapping[str, object]) -> str:
    """Return options for a URL. A password comes last, so that any other can be named in errors."""
    names = sorted(options, key=lambda name: name == "password")
    given = (name for name in names if options[name] is not None)
    return "&".join(f"{quote(name)}={quote(str(options[name]), safe='')}" for name in given)


def sqlite_file(url: str) -> str | None:
    """Return the file's name in `sqlite:///FILE`, or None. Raises `RefusedOption`."""
    rest = url.partition(":")[2]
    if not rest.startswith("///"):
        return None
    name, _, query = rest.removeprefix("///").partition("?")
    for option in filter(None, query.split("&")):
        if (key := option.partition("=")[0]) not in _OF_SQLITE_CLIENTS:
            raise RefusedOption(f"the option `{key}`")
    return name if name and "\0" not in name else None


def postgresql_address(url: str, known: Collection[str]) -> PostgreSQLAddress | None:
    """Translate a URL for libpq, which has the `known` options.

    Returns None if a part of a password could pass for something that errors show. Raises
    `RefusedOption`.
    """
    # SQLAlchemy reads a plus sign as a space, and libpq does not.
    decode = unquote_plus if _WITH_DRIVER.match(url) else unquote
    found = _POSTGRESQL.fullmatch(f"{scheme(url)}:{url.partition(':')[2]}")
    if found is None:
        return None
    given = [option for option in (found["query"] or "").split("&") if option]
    if not all(map(_CLEAR_OPTION.fullmatch, given)):
        return None
    options: dict[str, str] = {}
    schema = None
    for option in given:
        name, equals, value = map(decode, option.partition("="))
        if not equals:
            return None
        if name == "schema":
            schema = value
        elif name == "ssl":
            options["sslmode"] = _SSL_MODES.get(value.lower(), value)
        elif name == "sslmode" and value == "no-verify":
            options[name] = "require"
        elif name in _OF_OTHER_CLIENTS:
            continue
        elif name in known:
            options[name] = value
        elif "password" in options:  # this may be the rest of it
            return None
        else:
            raise RefusedOption(f"the option `{name}`")
    return PostgreSQLAddress(f"{found['address']}?{_query(options)}", schema)
