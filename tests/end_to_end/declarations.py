"""What random specs speak of: types, variables, messages and roles, drawn once a spec."""

from dataclasses import dataclass, field, replace
from random import Random


@dataclass(frozen=True)
class Type:
    """A type: `kind`, and for the composed ones the types it is made of."""

    kind: str  # bool int enum opaque ordered role tuple record option set map list union
    name: str = ""
    parts: tuple[Type, ...] = ()
    members: tuple[str, ...] = ()

    def __str__(self) -> str:
        match self.kind:
            case "bool":
                return "bool"
            case "tuple":
                return f"({', '.join(map(str, self.parts))})"
            case "option" | "set" | "list":
                return f"{self.kind} {self.parts[0]}"
            case "map":
                return f"map {self.parts[0]} to {self.parts[1]}"
            case _:
                return self.name


BOOL = Type("bool")
INT = Type("int", "int")


CASES = {"Put": (0, 1), "Get": (2,), "Noop": ()}
"""The cases of the union, each with the positions of its fields among the union's `parts`."""


def option(content: Type) -> Type:
    """Return the option of a type, which is itself if it is one: they do not nest directly."""
    return content if content.kind == "option" else Type("option", parts=(content,))


def list_of(element: Type) -> Type:
    return Type("list", parts=(element,))


def set_of(element: Type) -> Type:
    return Type("set", parts=(element,))


@dataclass(frozen=True)
class Variable:
    name: str
    type: Type
    kind: str  # durable, volatile, const, ghost


@dataclass
class Message:
    """A message; `routes` are the pairs of roles that send and handle it."""

    name: str
    fields: tuple[tuple[str, Type], ...]
    routes: list[tuple[str, str]] = field(default_factory=list)


@dataclass
class Role:
    name: str
    single: bool
    never_crashes: bool
    states: tuple[str, ...]
    durable_state: bool
    variables: list[Variable]
    timers: list[tuple[str, tuple[Type, ...]]]
    type: Type


@dataclass(frozen=True)
class Place:
    """What expressions may use: texts that can be read, with their types.

    `formula`: whether it is in a formula; `quorum`: whether `includes` may be used.
    """

    readable: tuple[tuple[str, Type], ...]
    formula: bool
    states: tuple[tuple[str, str], ...] = ()  # node text, state

    def plus(self, *more: tuple[str, Type]) -> Place:
        return replace(self, readable=(*self.readable, *more))

    def without(self, names: set[str]) -> Place:
        return replace(self, readable=tuple(r for r in self.readable if r[0] not in names))


WITH_SETS = 50_000
"""From this seed on fields may be sets."""

WITH_PATTERNS = 60_000
"""From this seed on elements are taken apart where they are bound, constants have something assumed
of them, and facts speak of quorums that depend on others."""


WITH_THINGS = 100_000
"""From this seed on there are quorums of other things than nodes, and sets with more or fewer
elements."""

WITH_INTEGERS = 200_000
"""From this seed on there are integers and aggregates."""

WITH_ROUTINES = 300_000
"""From this seed on there are functions, procedures and named constants."""

WITH_SHORT_FORMS = 400_000
"""From this seed on there are counters, conditional expressions, comprehensions, `min` and `max`,
and the other short forms."""

WITH_DATA = 500_000
"""From this seed on there are lists, unions, maps as values, and types inside each other."""

WITH_SYSTEMS = 2_000_000
"""From this seed on there are links, clocks, quorums of a set, shared constants, `old`, `before`
and `repeated`. One spec in four has the types of `WITH_DATA`."""


class Declarations:
    """The declarations of one spec; equal seeds draw equal ones."""

    def __init__(self, seed: int, properties: int = 4, asserts: bool = False) -> None:
        self.random = Random(seed)
        self.seed = seed
        self.properties = properties
        self.asserts = asserts  # code stops at one that fails, so only where none is run
        self.count = 0
        # What can be called here: the name, the types of the parameters, and that of the result.
        self.functions: list[tuple[str, tuple[Type, ...], Type]] = []
        self.shared = self.functions  # those of the top level
        self.procedures: list[tuple[str, tuple[Type, ...]]] = []
        self._declare()

    # --- draws ------------------------------------------------------------------------------

    def chance(self, share: float) -> bool:
        return self.random.random() < share

    def name(self, stem: str) -> str:
        self.count += 1
        return f"{stem}{self.count}"

    def sources(self, place: Place) -> list[tuple[str, Type]]:
        """Return the sets and lists that can be read."""
        return [x for x in place.readable if x[1].kind in ("set", "list")]

    def comparable(self, type_: Type) -> bool:
        """Whether two variables of a type can be compared: none is a map with integer keys."""
        return type_.kind != "map" or (type_.parts[0] != INT and self.comparable(type_.parts[1]))

    def element(self, place: Place, name: str, type_: Type) -> tuple[str, Place]:
        """Return a name or pattern for an element of a set, and the place in which it is bound."""
        if self.seed < WITH_PATTERNS or type_.kind not in ("tuple", "record") or self.chance(0.3):
            return name, place.plus((name, type_))
        names = [f"{name}{letter}" for letter in "ab"]
        unused = self.random.choice((None, None, 0, 1))
        shown = ["_" if i == unused else part for i, part in enumerate(names)]
        bound = [pair for i, pair in enumerate(zip(names, type_.parts, strict=True)) if i != unused]
        return f"({', '.join(shown)})", place.plus(*bound)

    # --- declarations -------------------------------------------------------------------------

    def _declare(self) -> None:
        r = self.random
        self.role_names = ["Alpha", "Beta"][: r.choice((1, 2, 2))]
        role_types = [Type("role", name) for name in self.role_names]
        self.enum = Type("enum", "Color", members=("Red", "Green", "Blue")[: r.choice((2, 3))])
        self.opaque = Type("opaque", "Item")
        self.owner = r.choice([None, *self.role_names])
        self.ordered = Type("ordered", "Num")
        self.short = self.seed >= WITH_SHORT_FORMS
        self.counts = self.short and self.owner is None
        self.simple = [BOOL, self.enum, self.opaque, self.ordered, *role_types]
        self.integers = [INT] * 3 if self.seed >= WITH_INTEGERS else []
        self.scalars = self.simple + self.integers  # quantifiers range over the simple ones only
        self.record = Type("record", "Pair", (r.choice(self.scalars), r.choice(self.scalars)))
        self.nested: list[Type] = []
        if self.seed >= WITH_DATA and (self.seed < WITH_SYSTEMS or self.seed % 4 == 0):
            self._declare_data()
        self.quorum_role = r.choice(self.role_names)
        threshold = r.choice(
            ("2 * size > total", "size >= total", "size >= total - f", "size >= 1", "size > f")
        )
        self.quorum = threshold
        # What there are quorums of, with their names and thresholds.
        self.quorums = [(Type("role", self.quorum_role), "Many", threshold)]
        if self.seed >= WITH_THINGS:
            limits = ("size > f", "size >= 1", "size >= 2", "size > f + 1", "size >= f")
            self.quorums += [
                (type_, f"Enough{type_}", r.choice(limits))
                for type_ in (self.opaque, self.enum)
                if self.chance(0.6)
            ]
        self.roles = [self._role(role_type) for role_type in role_types]
        self.messages = [
            Message(self.name("Msg"), self._fields()) for _ in range(r.choice((1, 2, 2)))
        ]
        self.requests = [
            (self.name("Req"), tuple(f for f in self._fields() if self._anywhere(f[1])))
            for _ in range(r.choice((1, 1, 2)))
        ]
        self.outputs = [(self.name("Out"), self._fields())] if self.chance(0.6) else []
        self.asks = [
            (self.name("ask"), r.choice([BOOL, self.enum, *self._choices()]))
            for _ in range(r.choice((0, 1)))
        ]
        self.ghosts = [self._variable("ghost", BOOL)] if self.chance(0.3) else []
        if self.nested and self.chance(0.3):
            self.ghosts.append(self._variable("ghost"))
        for message in self.messages:
            for _ in range(r.choice((1, 1, 2))):
                route = (r.choice(self.role_names), r.choice(self.role_names))
                if route not in message.routes:
                    message.routes.append(route)
        self.sent_by: dict[str, set[str]] = {}
        self.used: set[str] = set()  # requests and outputs that some handler takes or makes
        self.asked: set[str] = set()  # in the present handler
        self.channels: set[tuple[str, str, str]] = set()

    def _declare_data(self) -> None:
        """Draw a few nested types. All of them have a constant."""
        r = self.random
        plain, stored = [*self.scalars, self.record], [BOOL, self.enum, self.ordered, INT]
        keys = [*self.simple[1:], INT]

        def around(inner: Type) -> Type:
            value = r.choice((INT, INT, BOOL, option(inner), set_of(inner), list_of(inner)))
            table = Type("map", parts=(r.choice(keys), value))
            return r.choice((list_of(inner), list_of(inner), option(inner), set_of(inner), table))

        fields = [r.choice(plain) for _ in range(3)]
        if self.chance(0.3):
            fields[1] = around(r.choice(plain))
        self.union = Type("union", "Op", tuple(fields))
        inner = around(r.choice([*plain, self.union]))
        self.box = Type("record", "Box", (inner, r.choice([*stored, self.union])))
        outer = around(r.choice((self.union, self.box, around(r.choice(plain)))))
        self.nested = r.sample([self.union, self.box, inner, outer, list_of(r.choice(plain))], 3)
        if self.box in self.nested and inner not in self.nested:
            self.nested.append(inner)

    def _choices(self) -> list[Type]:
        """Return the nested types that can be keys, answers and fields of timers."""

        def fits(type_: Type) -> bool:
            return type_.kind not in ("list", "set", "map") and all(map(fits, type_.parts))

        return [type_ for type_ in self.nested if fits(type_) and self._anywhere(type_)]

    def _flat(self) -> Type:
        r = self.random
        if self.nested and self.chance(0.45):
            return r.choice(self.nested)
        if self.chance(0.8):
            return r.choice(self.scalars)
        if self.chance(0.5):
            return self.record
        return Type("tuple", parts=(r.choice(self.scalars), r.choice(self.scalars)))

    def _anywhere(self, type_: Type) -> bool:
        """Whether any random value that looks like one of the type is one, whatever the roles.

        The simulator's random clients know of nodes, not of their roles.
        """
        if type_.kind == "role" or (type_.kind == "ordered" and self.owner is not None):
            return len(self.role_names) == 1
        return all(self._anywhere(part) for part in type_.parts)

    def _fields(self) -> tuple[tuple[str, Type], ...]:
        found = []
        for _ in range(self.random.choice((0, 1, 1, 2))):
            type_ = self._flat()
            if self.seed >= WITH_SETS and self.chance(0.3):
                found.append((self.name("f"), set_of(type_)))
            else:
                found.append((self.name("f"), option(type_) if self.chance(0.35) else type_))
        return tuple(found)

    def _role(self, type_: Type) -> Role:
        r = self.random
        states = ("Idle", "Busy", "Done") if type_.name == "Alpha" else ("Low", "High", "Top")
        count = r.choice((0, 0, 2, 3))
        role = Role(
            type_.name,
            self.chance(0.25) and type_.name != self.quorum_role,
            self.chance(0.25),
            states[:count],
            self.chance(0.4),
            [],
            [],
            type_,
        )
        for _ in range(r.choice((1, 2, 2, 3))):
            kinds = ("durable", "durable", "volatile", "volatile", "const", "ghost")
            role.variables.append(self._variable(r.choice(kinds)))
        if self.chance(0.4):
            role.variables.append(
                Variable(self.name("votes"), set_of(Type("role", self.quorum_role)), "volatile")
            )
        for type_, _, _ in self.quorums[1:]:
            if self.chance(0.6):
                kind = r.choice(("volatile", "durable"))
                role.variables.append(Variable(self.name("things"), set_of(type_), kind))
        if self.chance(0.4):
            types = tuple(
                r.choice([self.opaque, self.enum, *self._choices()])
                for _ in range(r.choice((0, 1)))
            )
            role.timers.append((self.name("timer"), types))
        return role

    def _variable(self, kind: str, type_: Type | None = None) -> Variable:
        r = self.random
        if type_ is None and self.nested and self.chance(0.6):
            type_ = r.choice(self.nested)
            if kind == "const" and (type_.kind == "map" or not self._anywhere(type_)):
                type_ = BOOL
            elif kind != "const" and type_.kind != "map" and self.chance(0.2):
                key = r.choice([*self.scalars[1:], *self._choices()])
                type_ = Type("map", parts=(key, type_))
        if type_ is None:
            inner = self._flat()
            stored = [BOOL, self.enum, self.ordered, *self.integers]
            if self.short and all(part in stored for part in self.record.parts):
                stored += [self.record] * 3
            type_ = r.choice(
                (
                    r.choice(stored),
                    Type("tuple", parts=(r.choice(stored), r.choice(stored))),
                    option(inner),
                    set_of(inner),
                    Type(
                        "map",
                        parts=(
                            r.choice([t for t in self.scalars if t != BOOL]),
                            r.choice([*stored, option(inner), set_of(inner)]),
                        ),
                    ),
                )
            )
            if kind == "const" and (
                type_.kind in ("map", "set", "tuple") or not self._anywhere(type_)
            ):
                type_ = r.choice([BOOL, self.enum, self.opaque])
        return Variable(self.name(kind[0]), type_, kind)
