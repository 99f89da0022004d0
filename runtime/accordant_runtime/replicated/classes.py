"""A user's class as replication sees it: its methods, attributes and earlier versions."""

from __future__ import annotations

import inspect
from collections import deque
from collections.abc import Callable, Mapping
from contextvars import ContextVar
from functools import cached_property
from types import MemberDescriptorType
from typing import Any, Final, TypeVar

from accordant_runtime.payloads import PayloadError
from accordant_runtime.replicated import state
from accordant_runtime.replicated.errors import ClassError

_F = TypeVar("_F", bound=Callable[..., Any])
_C = TypeVar("_C", bound=type)

TIME: Final[ContextVar[int]] = ContextVar("time")
"""The log's time in milliseconds, while a method runs."""


def read(method: _F) -> _F:
    """Mark a method that changes nothing. Its calls are linearizable, and bypass the log."""
    method.__replicated_read__ = True  # type: ignore[attr-defined]  # a marker
    return method


def version(number: int, *, previous: Callable[[], object] | None = None) -> Callable[[_C], _C]:
    """Mark a class as version `number`. An unmarked class is version 1.

    `previous` runs until all members have this version. Then a new instance takes its attributes,
    or gets it as the argument of `upgrade(self, old)` if it has that method.
    """
    if type(number) is not int or number < 1:
        raise ClassError(f"a version is a positive integer, not {number!r}")

    def mark(class_: _C) -> _C:
        class_.__replicated_version__ = number, previous  # type: ignore[attr-defined]  # a marker
        return class_

    return mark


def now() -> float:
    """Return the log's time in seconds since 1970. In a write, it is the same on all replicas."""
    try:
        return TIME.get() / 1000
    except LookupError:
        raise RuntimeError("`now` is only for the methods of a replicated object") from None


class Class:
    """One version of a class. `make` returns an instance in its initial state.

    `writes` are its methods that go through the log, `reads` those that do not, and `values` its
    public attributes and properties. `initial` are the attributes of a new instance.
    """

    def __init__(self, make: Callable[[], Any]) -> None:
        if not callable(make):
            raise ClassError(f"pass a class, or a function that returns an instance, not {make!r}")
        try:
            inspect.signature(make).bind()
        except TypeError as error:
            raise ClassError(
                f"{make!r}: {error}; pass a function that returns an instance"
            ) from None
        except ValueError:
            pass  # a built-in class, refused below
        self.make = make
        sample = make()
        kind = type(sample)
        self.name = kind.__name__
        if isinstance(sample, dict | list | set | deque | bytearray):
            raise ClassError(f"{self.name} is a container; keep the container in an attribute")
        members = {n: one for base in kind.__mro__[-2::-1] for n, one in vars(base).items()}
        self._slots = [n for n, one in members.items() if isinstance(one, MemberDescriptorType)]
        self.version, self.previous = members.get("__replicated_version__", (1, None))
        self.migrates = self.version > 1 and "upgrade" in members
        self.initial = frozenset(self.attributes(sample))
        self.values = {name for name in self.initial if not name.startswith("_")}
        self.reads, self.writes = set[str](), set[str]()
        for name, member in members.items():
            self._add(name, member)
        try:
            self.save(sample)
        except PayloadError as error:
            raise ClassError(f"{self.name}: {error}") from None

    def _add(self, name: str, member: Any) -> None:
        constant = name.isupper() or name.startswith("__") or name in self.initial
        if isinstance(member, list | dict | set | deque) and not constant:
            raise ClassError(
                f"{self.name}.{name} belongs to the class, so snapshots would miss it; create it "
                "in __init__, or name it in capitals if it never changes"
            )
        if isinstance(member, cached_property):
            raise ClassError(f"reading {self.name}.{name} would change one replica; use `property`")
        if name.startswith("_") or name in self.initial or (name == "upgrade" and self.migrates):
            return
        function = getattr(member, "__func__", member)
        if inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function):
            raise ClassError(f"{self.name}.{name} is async; a replicated method is a plain `def`")
        if not callable(function):
            self.values.add(name)
        elif getattr(function, "__replicated_read__", False):
            self.reads.add(name)
        else:
            self.writes.add(name)

    def attributes(self, instance: object) -> dict[str, Any]:
        """Return the state of an instance."""
        slots = {name: getattr(instance, name) for name in self._slots if hasattr(instance, name)}
        return {**getattr(instance, "__dict__", {}), **slots}

    def save(self, instance: object, *, comparing: bool = False) -> dict[str, bytes]:
        """Encode each attribute; one that was deleted is empty. Raises `PayloadError`."""
        return dict.fromkeys(self.initial, b"") | state.save(
            self.attributes(instance), comparing=comparing
        )

    def restore(self, saved: Mapping[str, bytes]) -> Any:
        """Return a saved instance. Attributes that were added since have their initial values."""
        instance = self._with(state.restore({name: one for name, one in saved.items() if one}))
        for name in self.initial:
            if saved.get(name) == b"":
                object.__delattr__(instance, name)
        return instance

    def upgraded(self, old: object, previous: Class) -> Any:
        """Return the instance that succeeds one of the previous version."""
        if not self.migrates:
            return self._with(previous.attributes(old))
        instance = self.make()
        instance.upgrade(old)
        return instance

    def _with(self, attributes: Mapping[str, object]) -> Any:
        instance = self.make()
        for name, value in attributes.items():
            if name in self._slots:
                object.__setattr__(instance, name, value)
            elif hasattr(instance, "__dict__"):
                vars(instance)[name] = value
        return instance


def versions(make: Callable[[], object]) -> dict[int, Class]:
    """Return a class and its earlier versions by number, the newest first."""
    chain = [Class(make)]
    while (previous := chain[-1].previous) is not None:
        chain.append(Class(previous))
        if chain[-1].version >= chain[-2].version:
            raise ClassError(f"{chain[-2].name} needs a higher version than {chain[-1].name}")
    return {one.version: one for one in chain}
