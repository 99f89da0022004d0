"""URLs as the directory has them, and the passwords that each client adds."""

import re
from collections.abc import Mapping
from pathlib import Path
from typing import Final
from urllib.parse import quote, unquote, unquote_plus

from accordant_runtime.services.sql.database_urls import as_url, scheme, sqlite_file, sqlite_url_in
from accordant_runtime.services.sql.transaction import Unusable
from accordant_runtime.sharded.errors import UsageError

_POSTGRESQL: Final = ("postgresql", "postgres")
_IN_ADDRESS: Final = re.compile(r"([^/]*//[^:/@]*):([^/@]*)(@.*)")
_SECRET: Final = re.compile(r".*(password|secret)|scram_\w+_key")
_RELATIVE: Final = re.compile(r"^raft:(?=[^/])|\?certificate=(?=[^/].*\.pem$)")


def absolute(place: object, folder: Path) -> str:
    """Return a URL that means from anywhere what a place means in `folder`."""
    url = as_url(place)
    if not isinstance(url, str) or scheme(url) not in ("sqlite", "raft", *_POSTGRESQL):
        raise UsageError(
            "a URL should be sqlite:///FILE, postgresql://USER@HOST/DATABASE or raft:CLUSTER_FILE"
        )
    start = f"{folder.absolute()}/"
    if scheme(url) == "sqlite":
        return sqlite_url_in(start, url)
    return _RELATIVE.sub(lambda found: found[0] + start, url)


def _split(url: str) -> tuple[str, dict[str, str]]:
    """Return a URL without its secrets, and those by the names of libpq's options."""
    if scheme(url) not in _POSTGRESQL:
        return url, {}
    address, _, query = url.partition("?")
    secrets = {}
    if found := _IN_ADDRESS.fullmatch(address):
        address = found[1] + found[3]
        secrets["password"] = unquote(found[2])
    decode = unquote_plus if "+" in url.partition(":")[0] else unquote
    options = []
    for option in query.split("&"):
        name, _, value = map(decode, option.partition("="))
        if _SECRET.fullmatch(name):
            secrets[name] = value
        else:
            options.append(option)
    return f"{address}?{'&'.join(options)}".removesuffix("?"), secrets


def _login(url: str) -> tuple[str, list[str]]:
    """Return what says to which server, and as whom, a URL without secrets connects."""
    address, _, query = url.partition("//")[2].partition("?")
    options = [one for one in query.split("&") if not one.startswith(("dbname=", "schema="))]
    return address.partition("/")[0], sorted(filter(None, options))


def _server(url: str) -> tuple[str, list[str]]:
    """Return what says to which PostgreSQL server a URL connects."""
    address, options = _login(url)
    places = [one for one in options if one.startswith(("host=", "hostaddr=", "port=", "service="))]
    return address.rpartition("@")[2].lower().removesuffix(":5432"), places


class Urls:
    """The URL of the `directory`, and one client's `passwords` by group."""

    def __init__(self, directory: object, passwords: Mapping[str, str]) -> None:
        self.directory = absolute(directory, Path())
        self.folder: Path | None = None
        if scheme(self.directory) == "sqlite":
            try:
                self.folder = sqlite_file(self.directory, Path()).parent
            except Unusable as error:
                raise UsageError(f"the directory: {error}") from None
        self._secrets = {group: {"password": one} for group, one in passwords.items()}

    def remember(self, group: str, url: str) -> None:
        """Use the secrets in a URL for a group from now on."""
        if secrets := _split(url)[1]:
            self._secrets[group] = secrets

    def public(self, url: str) -> str:
        """Return an absolute URL for the directory. A folder of SQLite files stays movable."""
        if self.folder is not None and scheme(url) == "sqlite":
            inside = absolute("sqlite:///.", self.folder).removeprefix("sqlite").removesuffix(".")
            return url.replace(inside, ":///", 1)
        return _split(url)[0]

    @property
    def shown(self) -> str:
        """The directory's URL, without its secrets."""
        return _split(self.directory)[0]

    def is_with_directory(self, url: str) -> bool:
        """Whether a `public` URL names the directory's file or its PostgreSQL server."""
        if scheme(url) in _POSTGRESQL and scheme(self.directory) in _POSTGRESQL:
            return _server(url) == _server(self.directory)
        return url == self.public(self.directory)

    def is_relative(self, url: str) -> bool:
        """Whether a `public` URL names a file in the directory's folder."""
        return self.resolved(url) != url

    def resolved(self, url: str) -> str:
        """Return a `public` URL in a form that holds in any working directory."""
        return absolute(url, self.folder or Path())

    def private(self, group: str, url: str) -> str:
        """Return the URL with which this client reaches a group."""
        if scheme(url) not in _POSTGRESQL or _split(url)[1]:
            return self.resolved(url)
        directory, own = _split(self.directory)
        secrets = self._secrets.get(group, own if _login(directory) == _login(url) else {})
        for name, value in secrets.items():
            url += f"{'&' if '?' in url else '?'}{name}={quote(value, safe='')}"
        return url
