"""Which opaque types a role compares, and where their payloads are in other values."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from hashlib import sha256
from typing import Any, NamedTuple

from accordant_runtime.contract import Module, optional_table
from accordant_runtime.payload_boundary import converter
from accordant_runtime.services.spellings.splitting import canonical, joined, may_vary, split
from accordant_runtime.shared import shared_constants
from accordant_runtime.types import (
    MapShape,
    OpaqueShape,
    SetShape,
    Shape,
    Types,
    assembled,
    components,
    inside,
    within,
)

type Typed = tuple[Shape, Any]

type Spellings = dict[str, list[str]]
"""The spellings of values by their `Found.digest`, the earliest first."""


class Found(NamedTuple):
    """A payload that has other spellings. `digest` stands for its opaque type and its `value`."""

    digest: str
    value: bytes
    spelling: str


class Compared:
    """The opaque types that some roles have as keys, or that the table `COMPARED` lists.

    Without that table, any role may compare the keys of another with `=`. So a type is then either
    respelled in all roles or in none.
    """

    def __init__(self, module: Module, roles: Iterable[str]) -> None:
        self._module = module
        self._types = Types(module)
        if optional_table(module, "COMPARED") is None:
            roles = module.ROLES
        self.names = frozenset(name for role in roles for name in self._of_role(role))

    def _of_role(self, role: str) -> Iterator[str]:
        module = self._module
        timers = (timer for (owner, _), timer in module.TIMERS.items() if owner == role)
        keys: list[Shape] = [self._types.of_class(timer) for timer in timers]
        held = list(self._attributes(role).values())
        for constant in shared_constants(module).values():
            keys += constant.arguments
            held.append(constant.result)
        for shape in (part for whole in held for part in inside(whole)):
            if isinstance(shape, MapShape | SetShape):
                keys.append(shape.key if isinstance(shape, MapShape) else shape.element)
        yield from (one.name for key in keys for one in inside(key) if isinstance(one, OpaqueShape))
        yield from (optional_table(module, "COMPARED") or {}).get(role, ())

    def _attributes(self, role: str) -> dict[str, Shape]:
        class_ = self._module.ROLES[role]
        return self._types.constants(class_) | self._types.variables(class_)

    def occur_in(self, shape: Shape) -> bool:
        """Whether values of a shape can contain one of the types."""
        return any(isinstance(one, OpaqueShape) and one.name in self.names for one in inside(shape))

    def detector(self, shape: Shape) -> Callable[[Any], bool]:
        """Return a quick test, for one thread, that is true if `spellings` would find anything."""
        has_found = False

        def look(payload: object) -> object:
            nonlocal has_found
            if type(payload) is bytes and may_vary(payload):
                has_found = True
            return payload

        visit = converter(shape, look) if self.occur_in(shape) else None

        def detect(value: Any) -> bool:
            nonlocal has_found
            has_found = False
            if visit is not None:
                visit(value)
            return has_found

        return detect

    def held_by(self, code: Any) -> list[Typed]:
        """Return the constants and variables of a node or service that can contain the types."""
        held = []
        for constant in shared_constants(self._module).values():
            value = getattr(code.cluster, constant.field)
            if not constant.arguments or isinstance(value, Mapping | Sequence):
                held.append((constant.shape(value), value))
        held += [(one, getattr(code, name)) for name, one in self._attributes(code.ROLE).items()]
        return [(shape, value) for shape, value in held if self.occur_in(shape)]

    def _found(self, shape: Shape, value: object) -> Found | None:
        if isinstance(shape, OpaqueShape) and shape.name in self.names and (parts := split(value)):
            return Found(sha256(f"{shape.name} ".encode() + parts.value).hexdigest(), *parts)
        return None

    def spellings(self, values: Iterable[Typed]) -> Spellings:
        """Return the spellings within some values."""
        result: Spellings = {}
        for part in (part for value in values for part in within(*value)):
            if (found := self._found(*part)) is not None:
                known = result.setdefault(found.digest, [])
                if found.spelling not in known:
                    known.append(found.spelling)
        return result

    def respelled(self, shape: Shape, value: Any, known: Spellings) -> Any:
        """Return an equal value that has `known` spellings, where there are any."""

        def choose(found: Found) -> bytes | None:
            spellings = known.get(found.digest)
            if not spellings or found.spelling in spellings:
                return None
            return joined(found.value, spellings[0])

        return self._replaced(shape, value, choose)

    def canonical(self, shape: Shape, value: Any, known: Spellings) -> Any:
        """Return an equal value that has the first `known` spellings, or else canonical ones."""

        def choose(found: Found) -> bytes:
            if spellings := known.get(found.digest):
                return joined(found.value, spellings[0])
            return bytes(canonical(joined(found.value, found.spelling)))

        return self._replaced(shape, value, choose)

    def unspelled(self, shape: Shape, value: Any, apart: Spellings) -> Any:
        """Return a stand-in for comparing, the same for equal values unless they are `apart`."""

        def choose(found: Found) -> bytes:
            is_other_key = found.spelling in apart.get(found.digest, [])[1:]
            return f"{found.digest} {found.spelling if is_other_key else ''}".encode()

        return self._replaced(shape, value, choose)

    def _replaced(self, shape: Shape, value: Any, choose: Callable[[Found], bytes | None]) -> Any:
        if (found := self._found(shape, value)) is not None:
            return choose(found) or value
        old = components(shape, value)
        new = [self._replaced(*part, choose) for part in old]
        is_same = all(one is part for one, (_, part) in zip(new, old, strict=True))
        return value if is_same else assembled(shape, new)


def size_of(shape: Shape, value: Any) -> int:
    """Count the values within a value. There are fewer once two keys of a map have been merged."""
    return sum(1 for _ in within(shape, value))


def merged(known: Sequence[str], offered: Sequence[str], *, are_stored: bool) -> list[str]:
    """Return a value's spellings: the first one that was offered, and all that data has already."""
    return list(dict.fromkeys([*known, *offered]) if are_stored else known or offered[:1])
