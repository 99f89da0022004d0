"""A user's class as replication sees it: its methods, attributes and earlier versions."""

import inspect
import re
from collections import deque
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from enum import Enum
from functools import cached_property, lru_cache
from hashlib import sha256
from inspect import Parameter
from typing import Any, Final

from accordant_common import introspection

from accordant_runtime.payloads import PayloadError, blank
from accordant_runtime.replicated import determinism
from accordant_runtime.replicated.divergence.outside_state import Outside
from accordant_runtime.replicated.errors import ClassError
from accordant_runtime.replicated.user_objects import bytecode, encoding, shapes

type _Path = tuple[Any, ...]
"""Attributes and keys that lead from an instance to a value."""
_MAPS: Final = dict, frozendict
_DEEPEST: Final = 4
"""The longest path at which an upgrade is checked."""

type Parameters = tuple[tuple[str, int, bool], ...]
"""Of a method: the name and kind of each parameter, and whether it has a default."""


def read[F: Callable[..., Any]](method: F) -> F:
    """Mark a method that changes nothing.

    Its calls are not written to the Raft log. They are still linearizable, so a call sees every
    write that had finished before the call began.
    """
    method.__replicated_read__ = True  # type: ignore[attr-defined]  # a marker
    return method


def version[C: type](
    number: int, *, previous: Callable[[], object] | None = None
) -> Callable[[C], C]:
    """Mark a class as version `number`. An unmarked class is version 1.

    The class `previous` keeps running until all members have this version. A new instance then
    takes over the attributes of the old one.

    If the class has a method `upgrade(self, old)`, that converts the old instance instead. It must
    explicitly keep or drop each attribute that holds data. If it misses one, the upgrade does not
    happen, and `previous` keeps running.

    In `upgrade`, `self` is a new instance. If your data refers to `old`, change it to refer to
    `self`. To keep an attribute's data, copy or convert it, as in `self.balance = old.cents`. To
    drop the data, write `del old.cents`. But if the new class also has a `cents`, assign a new
    value to `self.cents` instead. An inherited `upgrade` does not run again.

    The leader first tries `upgrade` on copies, and logs `upgrade failed` if that raises or would
    lose data. It logs `upgrade waits` while `upgrade` or `__init__` differs between members. After
    the switch each node takes a snapshot, so your next release can leave out `previous`.
    """
    if type(number) is not int or number < 1:
        raise ClassError(f"a version is a positive integer, not {number!r}")

    def mark(class_: C) -> C:
        class_.__replicated_version__ = number, previous  # type: ignore[attr-defined]  # a marker
        return class_

    return mark


@lru_cache(4096)
def mismatch(parameters: Parameters, positional: int, named: tuple[str, ...]) -> str | None:
    """Return why a method does not take so many arguments and these keywords, if it does not."""
    kinds: Any = type(Parameter.VAR_KEYWORD)
    signature = inspect.Signature(
        [
            Parameter(name, kinds(kind), default=None if optional else Parameter.empty)
            for name, kind, optional in parameters
        ]
    )
    try:
        signature.bind(*range(positional), **dict.fromkeys(named))
    except TypeError as error:
        return str(error)
    return None


def _parameters(method: Any) -> Parameters:
    try:
        found = introspection.signature(method, follow_wrapped=False).parameters.values()
    except TypeError, ValueError:  # written in C
        return ("a", int(Parameter.VAR_POSITIONAL), False), ("k", int(Parameter.VAR_KEYWORD), False)
    return tuple((one.name, int(one.kind), one.default is not one.empty) for one in found)


class Class:
    """One version of a class. `make` returns an instance in its initial state.

    `writes` are its methods that go through the log, `reads` those that do not, and `values` its
    public attributes and properties. `initial` are the attributes of a new instance, and `declared`
    all that the class's code provides for. Those in `dropped` may be missing from it.
    """

    def __init__(self, make: Callable[[], Any], dropped: Collection[str] = ()) -> None:
        if not callable(make):
            raise ClassError(f"pass a class, or a function that returns an instance, not {make!r}")
        try:
            introspection.signature(make).bind()
        except TypeError as error:
            raise ClassError(
                f"{make!r}: {error}; pass a function that returns an instance"
            ) from None
        except ValueError:
            pass  # a built-in class, refused below
        self.make, self.dropped = make, frozenset(dropped)
        sample = self._sample = make()
        kind: Any = type(sample)
        self.kind: type = kind
        self.name = kind.__name__
        if isinstance(sample, dict | frozendict | list | set | deque | bytearray):
            raise ClassError(f"{self.name} is a container; keep the container in an attribute")
        for base in kind.__mro__:  # another node's call may bring an instance of a lazy import
            introspection.globals_of(base)
        members = bytecode.members(kind)
        self._slots = shapes.slots_of(kind)
        self.version, self.previous = members.get("__replicated_version__", (1, None))
        self.migrates = self.version > 1 and "upgrade" in members
        self.initial = frozenset(self.attributes(sample))
        self.values = {name for name in self.initial if not name.startswith("_")}
        self.reads, self.writes = set[str](), set[str]()
        for name, member in members.items():
            self._add(name, member)
        self.declared = self.initial.union(self._slots, shapes.declared(kind))
        self.values |= {n for n in self.declared if n[0] != "_"} - self.reads - self.writes
        self.methods = {n: _parameters(getattr(sample, n)) for n in self.reads | self.writes}
        try:
            self._new = {mode: self.save(sample, comparing=mode) for mode in (False, True)}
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

    def refuse_hazards(self, harmless: Collection[str]) -> None:
        """Raise `ClassError` if replicas may diverge by something that is not called `harmless`."""
        problems = {
            name: f"{name} at {place} is not deterministic; use {instead}"
            for place, name, instead in self.hazards()
        }
        for name in self.unsaved():
            problems[name] = (
                f"the class attribute {name} is not in snapshots; create it in __init__, or name "
                "it in capitals if it never changes"
            )
        if names := [name for name in problems if name not in harmless]:
            raise ClassError("\n".join([*map(problems.__getitem__, names), if_harmless(names)]))

    def hazards(self) -> list[tuple[str, str, str]]:
        """Return where the methods that change the state use a clock or randomness."""
        members = bytecode.members(self.kind)
        outside = {f for n in self.reads | self.values for f in bytecode.functions(members.get(n))}
        found = determinism.hazards([f for f in bytecode.methods(self.kind) if f not in outside])
        again = self.changed(self.save(self.make(), comparing=True), comparing=True)
        initial = f"the initial values of {self.name}"
        return found + [(initial, name, "a constant") for name in again if again[name]]

    def unsaved(self) -> list[str]:
        """Return the mutable values that belong to this class or one that it uses."""
        own = bytecode.own_methods(self.kind)
        return [
            f"{kind.__name__}.{name}"
            for kind in bytecode.used_classes(self.kind)
            for name, member in bytecode.members(kind).items()
            if not (name.isupper() or name.startswith("__") or issubclass(kind, Enum | tuple))
            and not (kind is self.kind and name in self.initial)
            and shapes.is_mutable(member)
            # The user can neither move nor rename a library's, such as pydantic's `model_config`.
            and not any(
                name in vars(base) and bytecode.is_library(base.__module__, own)
                for base in kind.__mro__
            )
        ]

    @cached_property
    def outside(self) -> Outside:
        """The variables that calls can change although no snapshot holds them."""
        return Outside(self.kind)

    def fingerprint(self, method: str) -> tuple[bytes, bytes]:
        """Return digests of the code that a method may run, and of the constants that it names."""
        functions, constants = bytecode.called(self.kind, method), set()
        members = [bytecode.members(kind) for kind in bytecode.used_classes(self.kind)]
        for function in functions:
            names = bytecode.names(function)
            values = [value for value, _ in bytecode.references(function)]
            for value in values + [one[name] for one in members for name in names & one.keys()]:
                with suppress(PayloadError):  # it is not data
                    constants.add(encoding.save({"": value}, comparing=True)[""])
        # Code that a library generates, such as the `__hash__` of attrs, may differ in each run.
        written = [
            f for f in functions if not re.match("<(?!string|stdin)", f.__code__.co_filename)
        ]
        return bytecode.digest(written), sha256(b"".join(sorted(constants))).digest()[:16]

    def save(
        self, instance: object, *, comparing: bool = False, omitted: encoding.Omitted | None = None
    ) -> dict[str, bytes]:
        """Encode each attribute; one that was deleted is empty. Raises `PayloadError`."""
        attributes = self.attributes(instance)
        saved = encoding.save(attributes, comparing=comparing, owner=instance, omitted=omitted)
        return saved | dict.fromkeys(sorted(self.initial - saved.keys()), b"")

    def changed(self, saved: Mapping[str, bytes], *, comparing: bool = False) -> dict[str, bool]:
        """Return whether each declared attribute among those saved differs from a new object's."""
        new = self._new[comparing]
        return {name: one != new.get(name) for name, one in saved.items() if name in self.declared}

    def check_takes(self, changed: Mapping[str, bool]) -> None:
        """Raise `PayloadError` if data that other code has `changed` would be ignored by this."""
        lost = {name for name in changed if changed[name]} - self.declared - self.dropped
        if lost:
            raise PayloadError(self.advice(lost))

    def advice(self, lost: Iterable[str]) -> str:
        """Return what to do about attributes with data that this class lacks."""
        names = sorted(lost)
        return (
            f"{self.name} no longer has `{'`, `'.join(names)}`, in which there is data. Use the "
            "previous code, and convert the data in the `upgrade` method of a new version; or "
            f"start with `drop_attributes={names}` to delete it"
        )

    def _initial(self, live: bool) -> Any:
        """Return an instance to fill. If `make` always returns the same, a trial gets a copy."""
        instance = self.make()
        if instance is self._sample and not live:
            instance = blank(self.kind)
            for name, value in encoding.restore(self._new[False], instance).items():
                shapes.assign(instance, name, value)
        return instance

    def _check_added(self, instance: object, replaced: Collection[str]) -> None:
        """Raise `PayloadError` if an attribute that stays shares a value with a `replaced` one."""
        attributes = self.attributes(instance)
        added = sorted(self.initial.intersection(attributes).difference(replaced))
        for other in sorted(attributes.keys() & set(replaced)) if added else ():
            values = _reachable(attributes[other], self.kind)
            lost = {id(one) for one in values if one is not instance and shapes.is_mutable(one)}
            for name in added:
                if not lost.isdisjoint(map(id, _reachable(attributes[name], self.kind))):
                    raise PayloadError(
                        f"the new `{self.name}.{name}` shares a value with `{other}`, and would "
                        "miss the data stored there. Use the previous code, and set the attribute "
                        "in the `upgrade` method of a new version"
                    )

    def restore(
        self,
        saved: Mapping[str, bytes],
        changed: Mapping[str, bool] | None = None,
        *,
        live: bool = False,
    ) -> Any:
        """Return a saved instance. Attributes that were added since have their initial values.

        Those that were removed are left out, if they have not `changed`; else `PayloadError`.
        Unless the instance is to be the `live` one, the program's own objects stay untouched.
        """
        if changed is None:  # in format 1: an unused attribute beside a new one was renamed
            renamed = any(not name.isupper() for name in self.declared - saved.keys())
            hidden = bytecode.hidden(self.kind)
            unused = (n for n in saved if n in hidden or not bytecode.may_use(self.kind, n))
            changed = dict.fromkeys(unused if renamed else (), True)
        self.check_takes(changed)
        gone = self.dropped.union(changed) - self.declared
        instance = self._initial(live)
        self._check_added(instance, saved)
        present = {name: one for name, one in saved.items() if one}
        try:
            kept = {name: one for name, one in present.items() if name not in gone}
            found = encoding.restore(kept, instance, live=live)
        except PayloadError:
            if gone.isdisjoint(present):
                raise
            found = encoding.restore(present, instance, live=live)  # others refer to their values
        for name in self.initial.intersection(saved, self.attributes(instance)):
            object.__delattr__(instance, name)
        for name, value in found.items():
            if name not in gone:
                shapes.assign(instance, name, value)
        return instance

    def holding_data(self, instance: object) -> set[str]:
        """Return the attributes that differ from a new object's. Raises `PayloadError`."""
        saved = self.save(instance, comparing=True)
        return {name for name, one in saved.items() if one and one != self._new[True].get(name)}

    def try_upgrade(self, old: object, previous: Class, time: int) -> None:
        """Upgrade copies of an instance. Raises what `upgrade` does, or that it would lose data."""
        changed = previous.changed(saved := previous.save(old))

        def trial(without: str | None = None) -> tuple[object, dict[str, bytes]]:
            with determinism.at(time):
                copy = previous.restore(saved, changed)
                if without is not None:
                    object.__delattr__(copy, without)
                instance = self.upgraded(copy, previous)
                return instance, self.save(instance, comparing=True)

        def is_used(name: str) -> bool:
            try:
                return trial(without=name)[1] != result
            except Exception:
                return True

        if not self.migrates:
            self.check_takes(changed)
        new, result = trial()
        if not self.migrates:
            return

        def is_assigned(path: _Path) -> bool:
            """Whether `upgrade` replaces an initial value, and does not depend on it."""
            holder = instance = self.restore(self._new[False], {})
            for key in path[:-1]:
                holder = _parts(holder)[key]
            if type(holder) is frozendict:  # whose entries can only be replaced together
                return is_assigned(path[:-1])
            mark = object()
            if type(holder) is dict:
                holder[path[-1]] = mark
            else:
                shapes.assign(holder, path[-1], mark)
            with determinism.at(time), suppress(Exception):
                instance.upgrade(previous.restore(saved, changed))
                return _at(instance, path) is not mark
            return False

        def lost_parts(path: _Path, text: str) -> Iterator[str]:
            """Yield the parts of an initial value that stay initial although they had data."""
            for key in _parts(holder := _at(fresh, path)) if len(path) < _DEEPEST else ():
                inner = *path, key
                name = f"{text}[{key!r}]" if type(holder) in _MAPS else f"{text}.{key}"
                had, has = _saved_at(old, inner), _saved_at(new, inner)
                # pydantic's `__pydantic_fields_set__` and the like are no data.
                if had in (None, has, _saved_at(unused, inner)) or name.endswith("__"):
                    continue
                if has != _saved_at(fresh, inner):
                    yield from lost_parts(inner, name)
                elif not is_assigned(inner):
                    yield name

        assigned = bytecode.assigned_in(bytecode.functions(bytecode.members(self.kind)["upgrade"]))
        fresh, unused = (one.restore(one._new[False], {}) for one in (self, previous))
        before, lost = previous.save(old, comparing=True), []
        for name in sorted(previous.holding_data(old) - self.dropped):
            if name not in self.declared:
                if not is_used(name):
                    lost.append(f"for `{name}`, convert `old.{name}` or write `del old.{name}`")
            elif result.get(name) != before[name] and not (
                name in assigned and is_assigned((name,))
            ):
                whole = result.get(name) == self._new[True].get(name) or not is_used(name)
                lost += (
                    f"for `{one}`, write `self.{one} = old.{one}` or assign a new value"
                    for one in ([name] if whole else lost_parts((name,), name))
                )
        if lost:
            raise PayloadError(f"{self.name}.upgrade would lose data: {'; '.join(lost)}")

    def upgraded(self, old: object, previous: Class, *, live: bool = False) -> Any:
        """Return the instance that succeeds one of the previous version; a trial unless `live`."""
        instance = self._initial(live)
        attributes = previous.attributes(old)
        cyclic = _leads_to(attributes, old)
        if self.migrates:
            instance.upgrade(old)
            if cyclic and not live and _leads_to(self.attributes(instance), old):
                raise PayloadError(
                    f"values still refer to the old {previous.name}; make them refer to `self` "
                    f"in {self.name}.upgrade"
                )
            return instance
        if not live:
            self._check_added(instance, attributes)
        if cyclic:
            attributes = encoding.restore(encoding.save(attributes, owner=old), instance, live=live)
        for name, value in attributes.items():
            if name in self._slots or hasattr(instance, "__dict__"):
                shapes.assign(instance, name, value)
        return instance


def _reachable(start: object, end: type) -> Iterator[object]:
    """Yield what `shapes.walk` does, and the `__dict__` of each instance."""
    for value in shapes.walk([start], end):
        yield value
        if (
            type(value) is not end
            and type(value).__dictoffset__
            and not isinstance(value, Enum | type)
        ):
            yield vars(value)


def _parts(value: Any) -> Any:
    """Return the items of a dict, or the attributes of an instance."""
    if type(value) in _MAPS:
        return value
    if type(value) in shapes.ATOMS or isinstance(value, Enum | type):
        return {}
    names = () if type(value) in shapes.STANDARD else shapes.slots_of(type(value))
    slots = {name: getattr(value, name) for name in names if hasattr(value, name)}
    return {**getattr(value, "__dict__", {}), **slots}


def _at(value: object, path: _Path) -> object:
    """Return the value at a path, or `Parameter.empty`."""
    for key in path:
        value = _parts(value).get(key, Parameter.empty)
    return value


def _saved_at(instance: object, path: _Path) -> dict[str, bytes] | None:
    if (value := _at(instance, path)) is Parameter.empty:
        return None
    return encoding.save({"": value}, comparing=True, owner=instance)


def _leads_to(attributes: Mapping[str, object], owner: object) -> bool:
    return any(value is owner for value in shapes.walk(attributes.values(), type(owner)))


def if_harmless(names: list[str]) -> str:
    """Return how to run a class in spite of what these names stand for."""
    return f"If that affects neither the state nor any result, pass `harmless={names!r}`"


def versions(make: Callable[[], object], dropped: Collection[str] = ()) -> dict[int, Class]:
    """Return a class and its earlier versions by number, the newest first."""
    chain = [Class(make, dropped)]
    while (previous := chain[-1].previous) is not None:
        chain.append(Class(previous, dropped))
        if chain[-1].version >= chain[-2].version:
            raise ClassError(f"{chain[-2].name} needs a higher version than {chain[-1].name}")
    for position, one in enumerate(chain):
        if one.migrates and any(_inherits_upgrade(one, other) for other in chain[position + 1 :]):
            one.migrates = False
    return {one.version: one for one in chain}


def _inherits_upgrade(later: Class, earlier: Class) -> bool:
    """Whether the `upgrade` of a version is the one that has led to an earlier version."""
    origin = next(base for base in later.kind.__mro__ if "upgrade" in vars(base))
    derived = later.kind is not earlier.kind and issubclass(later.kind, earlier.kind)
    return earlier.migrates and derived and issubclass(earlier.kind, origin)
