"""Commands that need no keys: about the connection, and about the service.

What they say of the service is what clients look for: a server of version 7.0 that appends to disk
always. Libraries decide by that version which commands they may use.
"""

import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import ClassVar, Final, Protocol

from accordant_runtime.kv.commands import COMMANDS, PATTERN_TOO_LONG, SYNTAX, Command, wrong_arity
from accordant_runtime.kv.keyspace import DATABASES
from accordant_runtime.kv.numbers import NOT_AN_INTEGER, integer
from accordant_runtime.kv.pattern import LONGEST_PATTERN, Pattern
from accordant_runtime.kv.resp import OK, Arguments, Failure, Reply, Simple, Verbatim

VERSION: Final = b"7.0.15"
"""The version of Redis whose commands and errors these are."""


@dataclass(slots=True)
class Client:
    """What is known of one client. `created` is in seconds of `time.monotonic`."""

    id: int
    address: str = ""
    local_address: str = ""
    name: bytes = b""
    protocol: int = 2
    database: int = 0
    library: bytes = b""
    library_version: bytes = b""
    created: float = field(default_factory=time.monotonic)

    BAD_NAME: ClassVar[Failure] = Failure(
        "ERR Client names cannot contain spaces, newlines or special characters."
    )

    @staticmethod
    def can_be_called(name: bytes) -> bool:
        """Return whether a client may have that name."""
        return all(ord("!") <= byte <= ord("~") for byte in name)

    def greeting(self) -> Reply:
        """Return the reply to HELLO."""
        return {
            b"server": b"redis",
            b"version": VERSION,
            b"proto": self.protocol,
            b"id": self.id,
            b"mode": b"standalone",
            b"role": b"master",
            b"modules": [],
        }

    def line(self) -> bytes:
        """Return the line of CLIENT LIST."""
        age = int(time.monotonic() - self.created)
        head = f"id={self.id} addr={self.address} laddr={self.local_address} name="
        tail = f" age={age} db={self.database} resp={self.protocol} lib-name="
        return b"%b%b%b%b lib-ver=%b" % (
            head.encode(),
            self.name,
            tail.encode(),
            self.library,
            self.library_version,
        )


class About(Protocol):
    """What the service knows of itself."""

    def info(self, sections: Sequence[str]) -> bytes:
        """Return the text of INFO."""

    def clients(self) -> Sequence[Client]:
        """Return all clients."""

    def config(self) -> Mapping[bytes, bytes]:
        """Return what CONFIG GET may tell."""


_KINDS: Final = frozenset({b"normal", b"master", b"replica", b"slave", b"pubsub"})
"""Types of clients; here all are normal."""

Answer = Callable[[About, Client, Arguments], Reply]


@dataclass(frozen=True, slots=True)
class Local:
    """A command; `arity` and `keys` as in `Command`."""

    arity: int
    answer: Answer
    summary: str
    keys: tuple[int, int, int] = (0, 0, 0)


def _ping(about: About, client: Client, words: Arguments) -> Reply:
    if len(words) > 2:
        return wrong_arity("ping")
    return words[1] if len(words) == 2 else Simple(b"PONG")


def _echo(about: About, client: Client, words: Arguments) -> Reply:
    return words[1]


def database_of(words: Arguments) -> int | Failure:
    """Return the number of the database that SELECT chooses."""
    number = integer(words[1])
    if number is None:
        return NOT_AN_INTEGER
    return number if 0 <= number < DATABASES else Failure("ERR DB index is out of range")


def _select(about: About, client: Client, words: Arguments) -> Reply:
    chosen = database_of(words)
    if isinstance(chosen, Failure):
        return chosen
    client.database = chosen
    return OK


def _time(about: About, client: Client, words: Arguments) -> Reply:
    seconds, rest = divmod(time.time_ns() // 1000, 1_000_000)
    return [b"%d" % seconds, b"%d" % rest]


def _info(about: About, client: Client, words: Arguments) -> Reply:
    return Verbatim(about.info([word.decode("utf-8", "replace").lower() for word in words[1:]]))


def _client(about: About, client: Client, words: Arguments) -> Reply:
    match words[1].upper():
        case b"ID":
            return client.id
        case b"GETNAME":
            return client.name or None
        case b"SETNAME":
            if not Client.can_be_called(words[2]):
                return Client.BAD_NAME
            client.name = words[2]
            return OK
        case b"SETINFO":
            return _set_info(client, words[2].upper(), words[3])
        case b"INFO":
            return Verbatim(client.line() + b"\n")
        case b"LIST":
            return _clients(about.clients(), words[2:])
        case b"NO-EVICT":
            return OK if words[2].upper() in (b"ON", b"OFF") else SYNTAX
        case _:
            return _help(b"CLIENT")


def _clients(clients: Sequence[Client], options: Arguments) -> Reply:
    """Return the lines of those that CLIENT LIST is asked for."""
    match [*map(bytes.upper, options[:1]), *options[1:]]:
        case []:
            pass
        case [b"TYPE", kind]:
            if kind.lower() not in _KINDS:
                shown = kind.decode("utf-8", "surrogateescape")
                return Failure(f"ERR Unknown client type '{shown}'")
            if kind.lower() != b"normal":
                clients = []
        case [b"ID", _, *_]:
            ids = list(map(integer, options[1:]))
            if None in ids:
                return Failure("ERR Invalid client ID")
            known = {client.id: client for client in clients}
            clients = [known[id] for id in ids if id in known]
        case _:
            return SYNTAX
    return Verbatim(b"".join([client.line() + b"\n" for client in clients]))


def _set_info(client: Client, attribute: bytes, value: bytes) -> Reply:
    if not Client.can_be_called(value):
        name = attribute.decode("utf-8", "replace").lower()
        return Failure(f"ERR {name} cannot contain spaces, newlines or special characters.")
    match attribute:
        case b"LIB-NAME":
            client.library = value
        case b"LIB-VER":
            client.library_version = value
        case _:
            shown = attribute.decode("utf-8", "surrogateescape")
            return Failure(f"ERR Unrecognized option '{shown}'")
    return OK


def _config(about: About, client: Client, words: Arguments) -> Reply:
    match words[1].upper():
        case b"GET":
            if max(map(len, words[2:])) > LONGEST_PATTERN:
                return PATTERN_TOO_LONG
            known = about.config()
            wanted = [Pattern(word.lower()) for word in words[2:]]
            return {
                key: value for key, value in known.items() if any(p.matches(key) for p in wanted)
            }
        case b"SET":
            shown = words[2].decode("utf-8", "surrogateescape")
            return Failure(
                f"ERR Unknown option or number of arguments for CONFIG SET - '{shown}': "
                "CONFIG SET is unsupported here"
            )
        case b"RESETSTAT":
            return OK
        case _:
            return _help(b"CONFIG")


def _help(name: bytes) -> Reply:
    known = b", ".join(sorted(CONTAINERS[name]))
    return [Simple(b"%b <subcommand>. Subcommands are: %b." % (name, known))]


def _command(about: About, client: Client, words: Arguments) -> Reply:
    if len(words) == 1:
        return [_details(name) for name in _ALL]
    names = [word.upper() for word in words[2:]] or _ALL
    match words[1].upper():
        case b"COUNT":
            return len(_ALL)
        case b"LIST":
            return _list(words[2:])
        case b"INFO":
            return [_details(name) if name in _ALL else None for name in names]
        case b"DOCS":
            return {
                name.lower(): {
                    b"summary": _ALL[name].summary.encode(),
                    b"since": b"1.0.0",
                    b"group": b"string" if name in COMMANDS else b"connection",
                }
                for name in names
                if name in _ALL
            }
        case b"GETKEYS":
            return _keys_of(words[2:])
        case _:
            return _help(b"COMMAND")


def _list(options: Arguments) -> Reply:
    names = [name.lower() for name in _ALL]
    match [*map(bytes.upper, options[:2]), *options[2:]]:
        case []:
            return names
        case [b"FILTERBY", b"PATTERN", text]:
            if len(text) > LONGEST_PATTERN:
                return PATTERN_TOO_LONG
            pattern = Pattern(text.lower())
            return [name for name in names if pattern.matches(name)]
        case [b"FILTERBY", b"MODULE", _]:
            return []
        case [b"FILTERBY", b"ACLCAT", _]:
            return Failure("ERR commands have no categories here")
        case _:
            return SYNTAX


def _details(name: bytes) -> Reply:
    known = _ALL[name]
    flags = [Simple(known.access.value.encode())] if isinstance(known, Command) else []
    return [name.lower(), known.arity, flags, *known.keys, [], [], [], []]


def _keys_of(words: Arguments) -> Reply:
    command = _ALL.get(words[0].upper())
    if command is None:
        return Failure("ERR Invalid command specified")
    first, last, step = command.keys
    if not first:
        return Failure("ERR The command has no key arguments")
    if len(words) != command.arity and (command.arity > 0 or len(words) < -command.arity):
        return Failure("ERR Invalid number of arguments specified for command")
    return words[first : last % len(words) + 1 : step]


def _elsewhere(about: About, client: Client, words: Arguments) -> Reply:
    raise AssertionError(f"{words[0]!r} is the session's to answer")


LOCAL: Final[Mapping[bytes, Local]] = {
    b"PING": Local(-1, _ping, "Answers PONG, or a text."),
    b"ECHO": Local(2, _echo, "Returns a text."),
    b"SELECT": Local(2, _select, "Chooses a database."),
    b"TIME": Local(1, _time, "Returns the time of the node."),
    b"INFO": Local(-1, _info, "Returns information about the server."),
    b"CLIENT": Local(-2, _client, "Lists clients, or names this connection."),
    b"CONFIG": Local(-2, _config, "Returns settings."),
    b"COMMAND": Local(-1, _command, "Describes commands."),
    b"AUTH": Local(-2, _elsewhere, "Logs in."),
    b"HELLO": Local(-1, _elsewhere, "Chooses the protocol, and logs in."),
    b"QUIT": Local(-1, _elsewhere, "Ends the connection."),
    b"RESET": Local(1, _elsewhere, "Resets the connection."),
    b"MULTI": Local(1, _elsewhere, "Begins a transaction."),
    b"EXEC": Local(1, _elsewhere, "Executes a transaction."),
    b"DISCARD": Local(1, _elsewhere, "Discards a transaction."),
    b"WATCH": Local(
        -2, _elsewhere, "Aborts the next transaction if these keys change.", (1, -1, 1)
    ),
    b"UNWATCH": Local(1, _elsewhere, "Forgets the keys that are watched."),
}
"""By the name in capitals."""

_ALL: Final[Mapping[bytes, Command | Local]] = {**COMMANDS, **LOCAL}
"""Those on keys as well."""

CONTAINERS: Final[Mapping[bytes, Mapping[bytes, int]]] = {
    b"CLIENT": {
        b"ID": 2,
        b"GETNAME": 2,
        b"SETNAME": 3,
        b"SETINFO": 4,
        b"INFO": 2,
        b"LIST": -2,
        b"NO-EVICT": 3,
        b"HELP": 2,
    },
    b"CONFIG": {b"GET": -3, b"SET": -4, b"RESETSTAT": 2, b"HELP": 2},
    b"COMMAND": {b"COUNT": 2, b"LIST": -2, b"INFO": -2, b"DOCS": -2, b"GETKEYS": -4, b"HELP": 2},
}
"""The subcommands of a command, with their arities."""
