"""A database as an application names it: SQLAlchemy's URLs, Django's settings, providers' options.

Objects are recognized by their shape, so no library is imported. No error quotes a password.

A PostgreSQL URL is read as SQLAlchemy reads it if it names a driver, and otherwise as libpq does.
SQLAlchemy's `host=a:5432` and `host=a&host=b` always apply, since its URLs need not name a driver.
psycopg's `conninfo` does not fit: it refuses SQLAlchemy's and Prisma's URLs, keeps only the last of
several `host` options, and quotes passwords in errors.
"""

import os
import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any, Final, NamedTuple, Self
from urllib.parse import quote, unquote, unquote_plus

from accordant_runtime.services.sql.transaction import Unusable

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
_VERIFYING: Final = ("verify-ca", "verify-full")

_ONE_HOST_WITH_PORT: Final = re.compile(r"[a-zA-Z0-9.-]*:\d*")
_HOSTS_WITH_ONE_PORT: Final = re.compile(
    r"\w+://(?:.*@)?[^:/@]*,[^:/@]*(?::(?P<port>\d+))?(?:/.*)?"
)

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


class ApplicationURL(str):
    """The URL of a database whose connections the application's own library opens.

    Its text gives the kind of database, and in SQLite the file. An engine gets each connection from
    the `opener`, which is the `Opener` of its module.
    """

    opener: Any

    def __new__(cls, text: str, opener: object) -> Self:
        """Return a URL with its opener."""
        url = super().__new__(cls, text)
        url.opener = opener
        return url

    def __str__(self) -> str:
        return self  # a plain copy would connect without the application's options


def opener_of(url: str) -> Any:
    """Return what opens the connections to a URL, or None if its text says all."""
    return url.opener if isinstance(url, ApplicationURL) else None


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
        name = str(settings.get("NAME") or "")
        # Django lets SQLite read such a name as a URI.
        return f"sqlite:///{_escaped(name)}{'?uri=true' if name.startswith('file:') else ''}"
    if "postg" not in engine:
        return "unknown:"
    given = settings.get("OPTIONS") or {}
    options = {name: value for name, value in given.items() if name not in _OF_DJANGO}
    if role := options.pop("assume_role", None):
        escaped = re.sub(r"[\\ ]", r"\\\g<0>", role)
        options["options"] = f"{options.get('options', '')} -crole={escaped}".strip()
    if settings.get("NAME"):
        options.setdefault("dbname", settings["NAME"])
    for key in ("user", "password", "host", "port"):
        if settings.get(key.upper()):
            options[key] = settings[key.upper()]
    return f"postgresql://?{_query(options.items())}"


def _of_sqlalchemy(url: Any) -> str:
    query = [
        (name, one)
        for name, values in url.query.items()
        for one in ([values] if isinstance(values, str) else values)
    ]
    if url.get_backend_name() == "sqlite":
        path = _escaped(str(url.database or ":memory:"))
        return f"sqlite:///{path}?{_query(query)}".removesuffix("?")
    if url.get_backend_name() not in ("postgresql", "postgres"):
        return "unknown:"
    parts = url.translate_connect_args(username="user", database="dbname")
    # Beside the query's hosts, a port means something else in the address than in the query.
    address = f":{parts.pop('port')}" if "port" in parts and "host" in url.query else ""
    query += [(name, value) for name, value in parts.items() if name not in url.query]
    return f"postgresql+psycopg://{address}?{_query(query)}"


def _query(options: Iterable[tuple[str, object]]) -> str:
    """Return options for a URL. A password comes last, so that any other can be named in errors."""
    ordered = sorted(options, key=lambda option: option[0] == "password")
    given = ((name, value) for name, value in ordered if value is not None)
    return "&".join(f"{quote(name)}={quote(str(value), safe='')}" for name, value in given)


def _escaped(path: str) -> str:
    """Return a path as `sqlite:///FILE` has it."""
    return re.sub(r"%(?=[0-9a-fA-F]{2})|\?", lambda found: quote(found[0]), path)


def sqlite_url(path: str) -> str:
    """Return the URL of a file."""
    return f"sqlite:///{_escaped(path)}"


def sqlite_url_in(directory: str, url: str) -> str:
    """Return a SQLite URL with `directory`, which ends in a slash, before a relative path."""
    head, _, rest = url.partition(":///")
    name = unquote(rest.partition("?")[0])
    if name in ("", ":memory:") or name.startswith("/"):
        return url
    return f"{head}:///{_escaped(directory)}{rest}"


def sqlite_file(url: str, directory: Path) -> Path:
    """Return the file of `sqlite:///FILE`, starting from `directory`. Raises `Unusable`."""
    rest = url.partition(":")[2]
    name, _, query = rest.removeprefix("///").partition("?")
    if unquote(name) == ":memory:" or "mode=memory" in url:
        raise Unusable(
            "its URL should be sqlite:///FILE, since nodes cannot share a database in memory; give "
            "a test database a file too"
        )
    if not rest.startswith("///") or not name or "\0" in name:
        raise Unusable("its URL should be sqlite:///FILE; an absolute path makes four slashes")
    for option in filter(None, query.split("&")):
        if (key := option.partition("=")[0]) not in _OF_SQLITE_CLIENTS:
            raise Unusable(f"its URL should be sqlite:///FILE, without the option `{key}`")
    path, *others = _readings(name, directory.absolute())
    if others:
        raise Unusable(
            f"its URL can mean {path} or {others[-1]}, and both exist. If nodes have used the "
            f"second, write sqlite:///{_escaped(str(others[-1]))}, and otherwise move that away"
        )
    if "\0" in str(path):
        raise Unusable("its URL should be sqlite:///FILE; write a `%` in the name as %25")
    return path


def _readings(name: str, directory: Path) -> list[Path]:
    """Return the existing files that a name may mean, or else the one to create.

    SQLAlchemy decodes `%20` from 2.1 on. Before that it did not, and neither did earlier nodes. So
    each part of the name also stands for itself, where that exists.
    """
    found = [""]
    separator = ""
    for part in name.split("/"):
        forms = dict.fromkeys([unquote(part), part])
        longer = [start + separator + form for start in found for form in forms]
        found = [one for one in longer if os.path.exists(directory / one)] or longer[:1]
        separator = "/"
    if len(found) > 1:  # a symbolic link may lead from one to another
        found = list({os.path.realpath(directory / one): one for one in found}.values())
    return [directory / one for one in found]


def postgresql_address(url: str, known: Collection[str]) -> PostgreSQLAddress | None:
    """Translate a URL for libpq, which has the `known` options.

    Returns None if a part of a password could pass for something that errors show. Raises
    `RefusedOption`, and `Unusable` if options contradict each other.
    """
    has_driver = _WITH_DRIVER.match(url) is not None
    found = _POSTGRESQL.fullmatch(f"{scheme(url)}:{url.partition(':')[2]}")
    if found is None:
        return None
    given = _given_options(found["query"] or "", known, has_driver=has_driver)
    if given is None:
        return None
    address = found["address"]
    options: dict[str, str] = {}
    if has_driver:
        address = address.replace(" ", "%20")
        if shared := _HOSTS_WITH_ONE_PORT.fullmatch(address):  # libpq gives it to the last host
            options["port"] = shared["port"] or ""
    servers = _servers(given.get("host", ()), given.get("port", ()), has_driver=has_driver)
    for name, values in given.items():
        if has_driver and name not in servers and len(set(values)) > 1:
            raise Unusable(f"its URL repeats the option `{name}`; give it once")
        options[name] = values[-1]
    options |= servers
    if mode := _ssl_mode(options.pop("ssl", None), options.get("sslmode")):
        options["sslmode"] = mode
    schema = options.pop("schema", None)
    return PostgreSQLAddress(f"{address}?{_query(options.items())}", schema)


def _given_options(
    query: str, known: Collection[str], *, has_driver: bool
) -> dict[str, list[str]] | None:
    """Return all values of each option that matters. Fails like `postgresql_address`."""
    written = [option for option in query.split("&") if option]
    if not all(map(_CLEAR_OPTION.fullmatch, written)):
        return None
    # SQLAlchemy reads a plus sign as a space, and skips an empty value. libpq does neither.
    decode = unquote_plus if has_driver else unquote
    given: dict[str, list[str]] = {}
    for option in written:
        name, equals, value = map(decode, option.partition("="))
        if not equals:
            return None
        if name in _OF_OTHER_CLIENTS:
            continue
        if name not in known and name not in ("schema", "ssl"):
            if "password" in given:  # this may be the rest of it
                return None
            raise RefusedOption(f"the option `{name}`")
        if value or not has_driver:
            given.setdefault(name, []).append(value)
    return given


def _servers(hosts: Sequence[str], ports: Sequence[str], *, has_driver: bool) -> dict[str, str]:
    """Return libpq's lists for the options `host` and `port`, if they have a form of SQLAlchemy."""
    if not hosts:
        return {}
    if len(hosts) > 1 or _ONE_HOST_WITH_PORT.fullmatch(hosts[0]):
        # An address of IPv6 has several colons.
        pairs = [host.split(":") if host.count(":") == 1 else [host, ""] for host in hosts]
        hosts = [host for host, _ in pairs]
        own_ports = [port for _, port in pairs]
    elif has_driver:
        hosts = hosts[0].split(",")
        own_ports = ["" for _ in hosts]
    else:
        return {}
    if ports and any(own_ports):
        raise Unusable("its URL has ports in both `host` and `port`; write host=a:5432&host=b:5432")
    lists = {"host": ",".join(hosts), "port": ",".join(ports or own_ports)}
    return {name: text for name, text in lists.items() if text}


def _ssl_mode(ssl: str | None, sslmode: str | None) -> str | None:
    """Return the mode that meets both options. Raises `Unusable`."""
    if sslmode == "no-verify":
        sslmode = "require"
    if ssl is None:
        return sslmode
    wanted = _SSL_MODES.get(ssl.lower(), ssl)
    if sslmode in (None, wanted):
        return wanted
    if wanted == "require" and sslmode in _VERIFYING:
        return sslmode
    raise Unusable("its URL has both `ssl` and `sslmode`, which differ; keep only `sslmode`")
