"""Errors of replicated objects, and the encoding of a method's result or exception."""

import traceback
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any, Final

from accordant_common.errors import AccordantError

from accordant_runtime.payloads import PayloadError, decode, encode
from accordant_runtime.replicated.user_objects import encoding as state
from accordant_runtime.replicated.user_objects import shapes
from accordant_runtime.storage.directory import StorageError

_RESULT: Final = b"r"
_RAISED: Final = b"e"


class Unavailable(AccordantError):
    """A call was not executed, and never will be. It is safe to repeat."""


class Uncertain(AccordantError):
    """The outcome of a call is unknown. It may have run, or may still run, but never twice."""


class RemoteError(AccordantError):
    """A method raised an exception that cannot be recreated for its caller.

    Usually this process lacks the exception's class. Or the class does not derive from `Exception`,
    as with `SystemExit`.
    """


class ClassError(AccordantError, TypeError):
    """A class cannot be replicated."""


class CheckFailed(AccordantError, AssertionError):
    """`check` has found calls after which replicas differ."""


class LeaseLost(AccordantError):
    """A lock expired before the end of its `with` block."""


class ReplicaError(StorageError):
    """A replica must stop: its state differs from the others', or its code does not fit the log."""


def described(error: BaseException) -> str:
    """Return the class and message of an exception, whose own code may be faulty."""
    try:
        return traceback.format_exception_only(error)[0].strip().encode(errors="replace").decode()
    except Exception:
        return type(error).__name__


@contextmanager
def encoding() -> Iterator[None]:
    """Turn whatever a user's values raise while they are inspected into a `PayloadError`."""
    try:
        yield
    except PayloadError:
        raise
    except Exception as error:
        raise PayloadError(f"a value cannot be encoded: {described(error)}") from None


def returned(value: object) -> bytes:
    """Return the reply for a result."""
    try:
        return _RESULT + state.dumps(value)
    except Exception as error:
        return _lost(error)


def as_payload(reply: bytes) -> bytes:
    """Return a reply for a node that reads only payloads."""
    try:
        return _RESULT + encode(outcome(reply), keep_order=True) if reply[:1] == _RESULT else reply
    except Exception as error:
        return _lost(error)


def _lost(error: Exception) -> bytes:
    reason = str(error) if type(error) is PayloadError else described(error)
    reason = "out of memory" if type(error) is MemoryError else reason
    return raised(PayloadError(f"the method was executed, but its result is lost: {reason}"))


def raised(error: BaseException) -> bytes:
    """Return the reply for an exception. Parts that are not payloads are replaced or left out."""
    try:
        return _raised(error)
    except Exception:  # its class overrides `args`, for example
        return _raised(RemoteError(described(error)))


def _raised(error: BaseException) -> bytes:
    place, frame = "", error.__traceback__
    while frame is not None:
        place, frame = f"{frame.tb_frame.f_code.co_filename}:{frame.tb_lineno}", frame.tb_next
    kind = type(error)
    arguments = [one if _is_payload(one) else _shown(one) for one in error.args]
    slots = {name: getattr(error, name) for name in _slots(kind) if hasattr(error, name)}
    fields = {name: one for name, one in (vars(error) | slots).items() if _is_payload(one)}
    name = [kind.__module__, kind.__qualname__]
    place = place.encode(errors="replace").decode()
    return _RAISED + encode([name, arguments, fields, place], keep_order=True)


def _slots(kind: type) -> list[str]:
    """Return the slots of an exception, without those of built-in classes."""
    own = [base for base in kind.__mro__ if "__slots__" in vars(base)]
    return (
        [name for name in shapes.slots_of(kind) if any(name in vars(b) for b in own)] if own else []
    )


def _is_payload(value: object) -> bool:
    try:
        return bool(encode([[value]]))  # as deep as it will be nested
    except Exception:
        return False


def _shown(value: object) -> str:
    try:
        return ascii(value)
    except Exception:  # a faulty `__repr__`, or too long an integer
        return object.__repr__(value)


def outcome(reply: bytes) -> Any:
    """Return the result in a reply, or raise its exception."""
    if reply[:1] == _RESULT:
        return state.loads(reply[1:])
    (module, name), arguments, fields, place = decode(reply[1:])
    error = _rebuilt(module, name, arguments)
    for slot in fields.keys() & _slots(type(error)):
        shapes.assign(error, slot, fields.pop(slot))
    vars(error).update(fields)
    if place:
        with suppress(Exception):  # from the class's `__getattr__` or `__setattr__`
            error.add_note(f"raised in the replicated object, at {place}")
    raise error


def _rebuilt(module: str, name: str, arguments: list[Any]) -> Exception:
    """Return an exception of a class that is already defined here; nothing is imported."""
    named = [kind for kind in _descendants(Exception) if kind.__qualname__ == name]
    # A script's classes are in `__main__` in one process, and may be imported in another.
    named.reverse()  # the latest definition first
    for kind in sorted(named, key=lambda kind: kind.__module__ != module):
        if kind.__module__ == module or "__main__" in (module, kind.__module__):
            with suppress(Exception):
                # A class's own `__init__` need not accept its `args`.
                error = kind(*arguments) if module == "builtins" else kind.__new__(kind, *arguments)
                error.args = tuple(arguments)
                return error
    return RemoteError(f"{module}.{name}: {', '.join(map(str, arguments))}")


def _descendants(kind: type[Exception]) -> Iterator[type[Exception]]:
    yield kind
    for child in kind.__subclasses__():
        yield from _descendants(child)
