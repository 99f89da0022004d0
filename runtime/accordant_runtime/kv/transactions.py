"""Commands from the log on a keyspace: one after the other, or a transaction as one.

What comes out of the log was checked when it went in; but a replica that is handed something else
must neither stop nor differ from the others, so whatever does not fit is answered by an error.

So is a command that fails by a mistake of ours: else one client could stop all replicas with it,
and again at each replay of the log.
"""

import warnings
from collections.abc import Mapping, Sequence
from typing import Final

import msgspec

from accordant_runtime.kv.commands import COMMANDS, Access, wrong_arity
from accordant_runtime.kv.keyspace import DATABASES, Keyspace
from accordant_runtime.kv.replies import LARGEST_REPLY, Room
from accordant_runtime.kv.resp import NO_ARRAY, Arguments, Failure, Reply


class _Transaction(msgspec.Struct, array_like=True):
    """`watched` are keys of database 0, `elsewhere` those of others."""

    watched: dict[bytes, int]
    commands: list[list[bytes]]
    elsewhere: dict[int, dict[bytes, int]] = {}


_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder(_Transaction).decode
_NOT_A_COMMAND: Final = Failure("ERR not a command of the log")

MISTAKE: Final = Failure("ERR internal error: the command failed")
_SAME_EVERYWHERE: Final = (ArithmeticError, AttributeError, IndexError, TypeError, ValueError)
"""What a command raises that can't cope with its arguments, or with the values of its keys.

These are the same on all replicas, and so is what the command has changed before. Anything else
stops the node, since others may not have it: too little memory, a stack that is too deep, or, as
`KeyError` and `AssertionError`, a keyspace that is damaged.
"""


_IN: Final = b"IN"
"""The command of the log that is another one, in a database from 1 on: its number comes next."""


def within(database: int, words: Arguments) -> Arguments:
    """Return the command of the log that is a command in a database."""
    if not database or words[0] == b"FLUSHALL":
        return words
    return [_IN, b"%d" % database, *words]


def transaction(
    commands: Sequence[Arguments],
    watched: Mapping[bytes, int],
    elsewhere: Mapping[int, Mapping[bytes, int]] = {},
) -> Arguments:
    """Return the command of the log that is a transaction.

    `commands` are its commands on keys; `watched` are the keys that must not have changed since
    they had these versions, in database 0 and in others.
    """
    if not elsewhere:  # as ever
        return [b"EXEC", _encode((watched, commands))]
    return [b"EXEC", _encode((watched, commands, elsewhere))]


def execute(keys: Keyspace, words: Arguments) -> Reply:
    """Execute one command of the log, or a read, and return its reply."""
    command = COMMANDS.get(words[0]) if words else None
    if command is None:
        return _execute_special(keys, words)
    arity = command.arity
    if len(words) != arity and (arity > 0 or len(words) < -arity):
        return wrong_arity(command.name)
    try:
        return command.execute(keys, words)
    except _SAME_EVERYWHERE as error:
        # A warning, which is an error in tests.
        text = f"{command.name} has raised {type(error).__name__}"
        warnings.warn(text, RuntimeWarning, stacklevel=1)
        return MISTAKE


def only_reads(words: Arguments) -> bool:
    """Return whether a command cannot change the keyspace."""
    match words:
        case [b"EXEC", body]:
            try:
                return all(map(only_reads, _decode(body).commands))
            except msgspec.DecodeError:
                return False
        case [b"IN", _, *rest]:
            return only_reads(rest)
        case [name, *_]:
            command = COMMANDS.get(name)
            return name == b"VERSIONS" or (command is not None and command.access is Access.READ)
        case _:
            return False


def _execute_special(keys: Keyspace, words: Arguments) -> Reply:
    match words:
        case [b"EXEC", body]:
            try:
                what = _decode(body)
            except msgspec.DecodeError:
                return _NOT_A_COMMAND
            if any(
                keys.database(number % DATABASES).version(key) != version
                for number, watched in ({0: what.watched} | what.elsewhere).items()
                for key, version in watched.items()
            ):
                return NO_ARRAY
            room = Room(LARGEST_REPLY)
            return [
                room.fit(
                    execute(keys, words)
                    if words and (words[0] in COMMANDS or words[0] == _IN)
                    else _NOT_A_COMMAND
                )
                for words in what.commands
            ]
        case [b"IN", number, *rest] if number.isdigit() and 0 < int(number) < DATABASES:
            other = keys.database(int(number))
            other.effort, other.shown = keys.effort, keys.shown
            reply = execute(other, rest)
            keys.effort = other.effort
            return reply
        case [b"VERSIONS", *names]:
            return [keys.version(key) for key in names]
        case _:
            return _NOT_A_COMMAND
