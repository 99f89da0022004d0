"""The commands on keys: what each does to the keyspace, and what it answers.

All are functions of the keyspace and their arguments, so that replicas that execute the same
commands in the same order have the same keys. The names, numbers of arguments and errors are those
of Redis 7.0; values are strings, so nothing ever has the wrong type.

`Command.access` says how a command gets to the keyspace: one that may change it goes through the
log, one that only reads is answered from a state that is recent enough.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from enum import Enum
from typing import Final

from accordant_runtime.kv.expiry import EXPIRY, Options, TimeError, set_options
from accordant_runtime.kv.keyspace import BUCKETS, LONGEST_VALUE, Keyspace
from accordant_runtime.kv.numbers import HIGHEST, LOWEST, NOT_AN_INTEGER, cursor, integer
from accordant_runtime.kv.pattern import LONGEST_PATTERN, Pattern
from accordant_runtime.kv.resp import OK, Arguments, Failure, Reply, Simple

type Execute = Callable[[Keyspace, Arguments], Reply]


class Access(Enum):
    """What a command may do to the keyspace."""

    READ = "readonly"
    WRITE = "write"


@dataclass(frozen=True, slots=True)
class Command:
    """A command on keys.

    `arity` is the number of its words with its name, negative if it may have more. `keys` says
    which words are keys: the first, the last (negative: from the end), and the step; 0 if none are.
    """

    name: str
    arity: int
    access: Access
    execute: Execute
    keys: tuple[int, int, int]
    summary: str


SYNTAX: Final = Failure("ERR syntax error")
OVERFLOW: Final = Failure("ERR increment or decrement would overflow")
TOO_LONG: Final = Failure("ERR string exceeds maximum allowed size (proto-max-bulk-len)")
PATTERN_TOO_LONG: Final = Failure(f"ERR pattern exceeds {LONGEST_PATTERN} bytes")
TOO_MUCH: Final = Failure("ERR work budget exceeded; the command was not executed")
"""What it would do is more than the commands of one entry of the log may do (`Keyspace.spend`)."""
_COPIED: Final = 512
"""So many bytes of a value are copied in the time of a step, or more."""


def wrong_arity(name: str) -> Failure:
    """Return the error of a command with too few or too many words."""
    return Failure(f"ERR wrong number of arguments for '{name}' command")


# --- values --------------------------------------------------------------------------------------


def get(keys: Keyspace, words: Arguments) -> Reply:
    """GET key."""
    return keys.get(words[1])


def set_(keys: Keyspace, words: Arguments) -> Reply:
    """SET key value, with options."""
    key = words[1]
    if len(words) == 3:
        keys.put(key, words[2])
        keys.forget_expiry(key)
        return OK
    options = set_options(words[3:])
    if options is None or options.persist:
        return SYNTAX
    at = _deadline(keys, options, "set")
    if isinstance(at, Failure):
        return at
    old = keys.get(key)
    if (options.only_new and old is not None) or (options.only_old and old is None):
        return old if options.get else None
    keys.put(key, words[2])
    if not options.keep:
        keys.forget_expiry(key)
    if at is not None:
        keys.expire(key, at)
    return old if options.get else OK


def _deadline(keys: Keyspace, options: Options, name: str) -> int | Failure | None:
    try:
        return options.deadline(keys.now)
    except TimeError:
        return Failure(f"ERR invalid expire time in '{name}' command")
    except ValueError:
        return NOT_AN_INTEGER


def getset(keys: Keyspace, words: Arguments) -> Reply:
    """GETSET key value."""
    old = keys.get(words[1])
    keys.put(words[1], words[2])
    keys.forget_expiry(words[1])
    return old


def getdel(keys: Keyspace, words: Arguments) -> Reply:
    """GETDEL key."""
    old = keys.get(words[1])
    keys.delete(words[1])
    return old


def getex(keys: Keyspace, words: Arguments) -> Reply:
    """GETEX key, with options."""
    options = set_options(words[2:])
    if options is None or options.only_new or options.only_old or options.get or options.keep:
        return SYNTAX
    old = keys.get(words[1])
    if old is None:
        return None
    at = _deadline(keys, options, "getex")
    if isinstance(at, Failure):
        return at
    if options.persist:
        keys.persist(words[1])
    elif at is not None:
        keys.expire(words[1], at)
    return old


def setnx(keys: Keyspace, words: Arguments) -> Reply:
    """SETNX key value."""
    if words[1] in keys:
        return 0
    keys.put(words[1], words[2])
    return 1


def setex(keys: Keyspace, words: Arguments) -> Reply:
    """SETEX key seconds value."""
    return _set_for(keys, words, b"EX", "setex")


def psetex(keys: Keyspace, words: Arguments) -> Reply:
    """PSETEX key milliseconds value."""
    return _set_for(keys, words, b"PX", "psetex")


def _set_for(keys: Keyspace, words: Arguments, unit: bytes, name: str) -> Reply:
    at = _deadline(keys, Options(unit=unit, amount=words[2]), name)
    if isinstance(at, Failure):
        return at
    assert at is not None
    keys.put(words[1], words[3])
    keys.forget_expiry(words[1])
    keys.expire(words[1], at)
    return OK


def mget(keys: Keyspace, words: Arguments) -> Reply:
    """MGET key..."""
    return [keys.get(key) for key in words[1:]]


def mset(keys: Keyspace, words: Arguments) -> Reply:
    """MSET key value..."""
    if len(words) % 2 == 0:
        return wrong_arity("mset")
    for at in range(1, len(words), 2):
        keys.put(words[at], words[at + 1])
        keys.forget_expiry(words[at])
    return OK


def msetnx(keys: Keyspace, words: Arguments) -> Reply:
    """MSETNX key value...: all or none."""
    if len(words) % 2 == 0:
        return wrong_arity("msetnx")
    if any(key in keys for key in words[1::2]):
        return 0
    mset(keys, words)
    return 1


def append(keys: Keyspace, words: Arguments) -> Reply:
    """APPEND key value."""
    old = keys.get(words[1]) or b""
    if len(old) + len(words[2]) > LONGEST_VALUE:
        return TOO_LONG
    if not keys.spend(len(old) // _COPIED):
        return TOO_MUCH
    value = old + words[2]
    keys.put(words[1], value)
    return len(value)


def strlen(keys: Keyspace, words: Arguments) -> Reply:
    """STRLEN key."""
    return len(keys.get(words[1]) or b"")


def getrange(keys: Keyspace, words: Arguments) -> Reply:
    """GETRANGE key start end; both ends belong to it, negative ones count from the end."""
    start, end = integer(words[2]), integer(words[3])
    if start is None or end is None:
        return NOT_AN_INTEGER
    value = keys.get(words[1]) or b""
    if start < 0 and end < 0 and start > end:
        return b""
    start = max(start + len(value), 0) if start < 0 else start
    end = max(end + len(value), 0) if end < 0 else end
    if not keys.spend(max(min(end + 1, len(value)) - start, 0) // _COPIED):
        return TOO_MUCH
    return value[start : end + 1]


def setrange(keys: Keyspace, words: Arguments) -> Reply:
    """SETRANGE key offset value; a gap is filled with zeros."""
    offset = integer(words[2])
    if offset is None:
        return NOT_AN_INTEGER
    if offset < 0:
        return Failure("ERR offset is out of range")
    old, new = keys.get(words[1]) or b"", words[3]
    if not new:
        return len(old)
    if offset + len(new) > LONGEST_VALUE:
        return TOO_LONG
    if not keys.spend(max(len(old), offset) // _COPIED):
        return TOO_MUCH
    value = old[:offset].ljust(offset, b"\0") + new + old[offset + len(new) :]
    keys.put(words[1], value)
    return len(value)


# --- numbers -------------------------------------------------------------------------------------


def incr(keys: Keyspace, words: Arguments) -> Reply:
    """INCR key."""
    return _add(keys, words[1], 1)


def decr(keys: Keyspace, words: Arguments) -> Reply:
    """DECR key."""
    return _add(keys, words[1], -1)


def incrby(keys: Keyspace, words: Arguments) -> Reply:
    """INCRBY key amount."""
    amount = integer(words[2])
    return NOT_AN_INTEGER if amount is None else _add(keys, words[1], amount)


def decrby(keys: Keyspace, words: Arguments) -> Reply:
    """DECRBY key amount."""
    amount = integer(words[2])
    if amount is None:
        return NOT_AN_INTEGER
    if amount == LOWEST:
        return Failure("ERR decrement would overflow")
    return _add(keys, words[1], -amount)


def _add(keys: Keyspace, key: bytes, amount: int) -> Reply:
    value = keys.get(key)
    number = 0 if value is None else integer(value)
    if number is None:
        return NOT_AN_INTEGER
    number += amount
    if not LOWEST <= number <= HIGHEST:
        return OVERFLOW
    keys.put(key, b"%d" % number)
    return number


# --- keys ----------------------------------------------------------------------------------------


def delete(keys: Keyspace, words: Arguments) -> Reply:
    """DEL key..."""
    return sum(keys.delete(key) for key in words[1:])


def exists(keys: Keyspace, words: Arguments) -> Reply:
    """EXISTS key...; a key that stands there twice counts twice."""
    return sum(key in keys for key in words[1:])


def type_(keys: Keyspace, words: Arguments) -> Reply:
    """TYPE key."""
    return Simple(b"string" if words[1] in keys else b"none")


def dbsize(keys: Keyspace, words: Arguments) -> Reply:
    """DBSIZE."""
    return len(keys)


def keys_(keys: Keyspace, words: Arguments) -> Reply:
    """KEYS pattern."""
    if len(words[1]) > LONGEST_PATTERN:
        return PATTERN_TOO_LONG
    return _matching(keys, keys, words[1])


def _matching(keys: Keyspace, names: Iterable[bytes], text: bytes) -> list[bytes] | Failure:
    """Return which names match a pattern.

    Replicas may have their keys in different orders. Each stops early at another one, but all do
    or none: that depends on the sum.
    """
    if text == b"*":
        found = list(names)
        return found if keys.spend(len(found)) else TOO_MUCH
    pattern = Pattern(text)
    found = []
    for name in names:
        if pattern.matches(name):
            found.append(name)
        if pattern.steps > keys.effort:
            break
    return found if keys.spend(pattern.steps) else TOO_MUCH


def scan(keys: Keyspace, words: Arguments) -> Reply:
    """SCAN cursor, with options."""
    start = cursor(words[1])
    if start is None:
        return Failure("ERR invalid cursor")
    pattern, count, kind = b"*", 10, b"string"
    options = words[2:]
    for name, value in zip(options[::2], options[1::2], strict=False):
        match name.upper():
            case b"MATCH":
                if len(value) > LONGEST_PATTERN:
                    return PATTERN_TOO_LONG
                pattern = value
            case b"COUNT":
                number = integer(value)
                if number is None:
                    return NOT_AN_INTEGER
                if number < 1:
                    return SYNTAX
                count = number
            case b"TYPE":
                kind = value.lower()
            case _:
                return SYNTAX
    if len(options) % 2:
        return SYNTAX
    if not keys.spend(BUCKETS):
        return TOO_MUCH
    end, names = keys.scan(start, count)
    found = _matching(keys, names, pattern)
    if isinstance(found, Failure):
        return found
    return [b"%d" % end, found if kind == b"string" else []]


def flush(keys: Keyspace, words: Arguments) -> Reply:
    """FLUSHDB."""
    if len(words) > 2 or (len(words) == 2 and words[1].upper() not in (b"SYNC", b"ASYNC")):
        return SYNTAX
    if not keys.spend(BUCKETS):
        return TOO_MUCH
    keys.clear()
    return OK


def flush_all(keys: Keyspace, words: Arguments) -> Reply:
    """FLUSHALL."""
    reply = flush(keys, words)
    if reply is OK:
        for other in keys.others.values():
            other.clear()
    return reply


# --- the table -----------------------------------------------------------------------------------

_ONE: Final = (1, 1, 1)
_ALL: Final = (1, -1, 1)
_PAIRS: Final = (1, -1, 2)
_NONE: Final = (0, 0, 0)
_R: Final = Access.READ
_W: Final = Access.WRITE

COMMANDS: Final = {
    command.name.upper().encode(): command
    for command in (
        Command("get", 2, _R, get, _ONE, "Returns the value of a key."),
        Command("set", -3, _W, set_, _ONE, "Sets the value of a key."),
        Command("getset", 3, _W, getset, _ONE, "Sets the value of a key, returns the old one."),
        Command("getdel", 2, _W, getdel, _ONE, "Deletes a key, returns its value."),
        Command("getex", -2, _W, getex, _ONE, "Returns a value, sets when its key expires."),
        Command("setnx", 3, _W, setnx, _ONE, "Sets a value if there is no such key."),
        Command("setex", 4, _W, setex, _ONE, "Sets a value that expires, in seconds."),
        Command("psetex", 4, _W, psetex, _ONE, "Sets a value that expires, in milliseconds."),
        Command("mget", -2, _R, mget, _ALL, "Returns the values of keys."),
        Command("mset", -3, _W, mset, _PAIRS, "Sets the values of keys."),
        Command("msetnx", -3, _W, msetnx, _PAIRS, "Sets values if none of the keys exists."),
        Command("append", 3, _W, append, _ONE, "Appends to the value of a key."),
        Command("strlen", 2, _R, strlen, _ONE, "Returns the length of a value."),
        Command("getrange", 4, _R, getrange, _ONE, "Returns a part of a value."),
        Command("setrange", 4, _W, setrange, _ONE, "Overwrites a part of a value."),
        Command("incr", 2, _W, incr, _ONE, "Increments a number by one."),
        Command("decr", 2, _W, decr, _ONE, "Decrements a number by one."),
        Command("incrby", 3, _W, incrby, _ONE, "Adds to a number."),
        Command("decrby", 3, _W, decrby, _ONE, "Subtracts from a number."),
        Command("del", -2, _W, delete, _ALL, "Deletes keys."),
        Command("unlink", -2, _W, delete, _ALL, "Deletes keys."),
        Command("exists", -2, _R, exists, _ALL, "Counts the keys that exist."),
        Command("touch", -2, _R, exists, _ALL, "Counts the keys that exist."),
        Command("type", 2, _R, type_, _ONE, "Returns the type of a value."),
        Command("dbsize", 1, _R, dbsize, _NONE, "Returns the number of keys."),
        Command("keys", 2, _R, keys_, _NONE, "Returns the keys that match a pattern."),
        Command("scan", -2, _R, scan, _NONE, "Returns some keys and the next cursor."),
        Command("flushall", -1, _W, flush_all, _NONE, "Deletes all keys of all databases."),
        Command("flushdb", -1, _W, flush, _NONE, "Deletes all keys of the database."),
        *(
            Command(e.name, e.arity, _W if e.writes else _R, e.execute, _ONE, e.summary)
            for e in EXPIRY
        ),
    )
}
"""By the name in capitals."""
