"""Random expressions and conditions, typed by construction."""

import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from itertools import count
from random import Random

from tests.end_to_end.declarations import BOOL, INT, Type, list_of, option, set_of

NODE, COLOR = Type("role", "N"), Type("enum", "Color")
ITEM, BALLOT, INDEX = Type("opaque", "Item"), Type("ordered", "Ballot"), Type("counter", "Index")
ORDERS = ("<", "<=", ">", ">=")

Named = tuple[str, Type]


class Stuck(Exception):
    """There is no such expression here."""


@dataclass(frozen=True)
class Scope:
    """The `values` that can be read. `nodes` are those whose variables are among them."""

    values: tuple[Named, ...]
    formula: bool
    nodes: tuple[str, ...] = ()
    nested: bool = False  # under a binder or in a loop, where code has no maximum of a set

    def plus(self, *more: Named) -> Scope:
        return replace(self, values=(*self.values, *more, *more))


@dataclass(frozen=True)
class Function:
    """An `extreme` function is the maximum or minimum of a set, so it can only be compared."""

    name: str
    parameters: tuple[Type, ...]
    result: Type
    of_role: bool
    extreme: bool = False
    formula: bool = False


def within(type_: Type) -> Iterator[Type]:
    """Yield a type and all types that it is made of."""
    yield type_
    for part in type_.parts:
        yield from within(part)


def is_ordered(type_: Type) -> bool:
    return type_ in (INT, BALLOT) or (type_.kind == "tuple" and all(map(is_ordered, type_.parts)))


def _projects(whole: Type, part: Type) -> bool:
    inner = {"map": whole.parts[1:], "list": whole.parts, "record": whole.parts}.get(whole.kind, ())
    return whole == part or any(_projects(one, part) for one in inner)


class Terms:
    """Writes the expressions of one spec."""

    def __init__(self, random: Random) -> None:
        self.random, self.numbers = random, count()
        self.functions: list[Function] = []
        self.special: list[Callable[[Scope, int], str]] = []  # further kinds of condition

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def pick[T](self, choices: Sequence[T]) -> T:
        if not choices:
            raise Stuck
        return self.random.choice(choices)

    def one_of[T](self, *makers: Callable[[], T]) -> T:
        """Return the result of a random maker that is not stuck."""
        for make in self.random.sample(makers, len(makers)):
            try:
                return make()
            except Stuck:
                continue
        raise Stuck

    def name(self) -> str:
        return f"x{next(self.numbers)}"

    def some_type(self, scope: Scope, *kinds: str) -> Type:
        """Return a type that can be read, of one of the kinds if any are given."""
        found = [t for _, whole in scope.values for t in within(whole) if _projects(whole, t)]
        return self.pick([t for t in found if not kinds or t.kind in kinds])

    # --- values -------------------------------------------------------------------------------

    def read(self, type_: Type, scope: Scope, depth: int = 0) -> str:
        """Return a variable or a part of one. Unlike `none` or `{}`, it has a type by itself."""
        text, whole = self.pick([one for one in scope.values if _projects(one[1], type_)])
        found = self.part(text, whole, type_, scope, depth)
        if whole.kind != "list" or whole == type_ or scope.formula or self.chance(0.1):
            return found
        index = found[len(text) + 1 :].partition("]")[0]  # code mostly keeps it in range
        if "[" in index:
            raise Stuck
        test = f"{text} != []" if index == "-1" else f"0 <= {index} < len({text})"
        others = replace(scope, values=tuple(v for v in scope.values if v[1] != whole))
        return f"({found} if {test} else {self.value(type_, others, 0)})"

    def part(self, text: str, whole: Type, type_: Type, scope: Scope, depth: int) -> str:
        while whole != type_:
            if whole.kind == "record":
                index = self.pick([i for i, t in enumerate(whole.parts) if _projects(t, type_)])
                text, whole = f"{text}.{('first', 'second')[index]}", whole.parts[index]
                continue
            if whole.kind == "list" and self.chance(0.7):
                key = self.pick(("0", "0", "1", "-1", f"len({text}) - 1"))
            else:
                others = replace(scope, values=tuple(v for v in scope.values if v[1] != whole))
                key = self.value(whole.parts[0] if whole.kind == "map" else INT, others, depth - 1)
            text, whole = f"{text}[{key}]", whole.parts[-1]
        return text

    def literal(self, type_: Type, scope: Scope, depth: int = 0) -> str:
        """Return a value that is built from its parts."""
        parts = [partial(self.value, part, scope, depth - 1) for part in type_.parts]
        empty = {"option": "none", "set": "{}", "map": "{}", "list": "[]", "union": "Noop"}
        if type_.kind in empty and (depth < 0 or self.chance(0.3)):
            return empty[type_.kind]
        match type_.kind:
            case "bool":
                return self.pick(("true", "false"))
            case "int":
                return self.pick(("0", "0", "1", "1", "2", "3", "-1"))
            case "enum":
                return self.pick(("Red", "Green"))
            case "ordered" | "counter":
                return "zero"
            case "option":
                return f"some ({parts[0]()})"
            case "set" | "list":
                items = ", ".join(parts[0]() for _ in range(self.pick((1, 1, 2))))
                return f"{{{items}}}" if type_.kind == "set" else f"[{items}]"
            case "map":
                return f"{{{parts[0]()}: {parts[1]()}}}"
            case "tuple" | "record" | "union":
                name = "Put" if type_.kind == "union" else type_.name
                return f"{name}({', '.join(part() for part in parts)})"
        raise Stuck

    def value(self, type_: Type, scope: Scope, depth: int) -> str:
        literal = partial(self.literal, type_, scope, depth)
        typed = partial(self.typed, type_, scope, depth)
        return self.one_of(literal, typed, typed)

    def typed(self, type_: Type, scope: Scope, depth: int) -> str:
        """Return a value that has a type by itself."""
        read = partial(self.read, type_, scope, depth)
        if depth <= 0 or self.chance(0.3):
            return read()
        d = depth - 1
        left, right = partial(self.typed, type_, scope, d), partial(self.value, type_, scope, d)
        makers = [lambda: f"({left()} if {self.condition(scope, d - 1)} else {right()})"]
        makers += [lambda: self.call(type_, scope, d)] * 6
        if is_ordered(type_):
            makers.append(lambda: f"{self.pick(('min', 'max'))}({left()}, {right()})")
        if type_.kind in ("int", "set", "list"):
            signs = "+" if type_.kind == "list" else "++-"
            makers += [lambda: f"({left()} {self.pick(signs)} {right()})"] * 2
        if type_.kind in ("set", "list", "map"):
            makers += [lambda: self.comprehension(type_, scope, d)] * 2
        match type_.kind:
            case "bool":
                makers += [lambda: self.condition(scope, d)] * 3
            case "int":
                makers += [lambda: self.total(scope, d), lambda: self.size(scope, d)] * 2
                makers.append(lambda: f"({left()} {self.pick(('* 2', '* 0', '// 2', '% 2'))})")
                makers.append(lambda: f"abs({left()})")
            case "counter" if not (scope.formula or scope.nested):
                makers += [lambda: read() + self.pick((".next", ".next", ".previous"))] * 3
            case "set":
                makers.append(lambda: f"set({self.read(list_of(type_.parts[0]), scope)})")
            case "list":
                bound = partial(self.value, INT, scope, 0)
                shape = self.pick(("{}:", ":{}", "{}:{}"))
                makers += [lambda: f"{left()}[{shape.format(bound(), bound())}]"] * 2
        return self.one_of(read, *makers)

    def call(self, type_: Type, scope: Scope, depth: int, extreme: bool = False) -> str:
        function = self.pick(
            [
                f
                for f in self.functions
                if (f.result, f.extreme) == (type_, extreme) and scope.formula >= f.formula
            ]
        )
        node = f"{self.pick(scope.nodes)}." if function.of_role else ""

        def argument(type_: Type) -> str:
            plain = partial(self.value, type_, scope, depth)
            nested = partial(self.call, type_, scope, -1)
            return self.one_of(nested, plain) if depth >= 0 else plain()

        return f"{node}{function.name}({', '.join(map(argument, function.parameters))})"

    def size(self, scope: Scope, depth: int) -> str:
        return f"size({self.typed(self.some_type(scope, 'set', 'list'), scope, depth)})"

    def binder(self, scope: Scope, depth: int, *kinds: str) -> tuple[str, Scope]:
        """Return `x in s`, and the scope in which `x` is bound."""
        name, inside = self.name(), replace(scope, nested=True)
        if not kinds and self.chance(0.2):
            known = {t for _, whole in scope.values for t in within(whole)}
            type_ = self.pick([t for t in (NODE, COLOR, INT) if t in known])
            source = f"range(min({self.read(INT, scope)}, 3))" if type_ == INT else str(type_)
            return f"{name} in {source}", self.bound(inside, name, type_)
        type_ = self.some_type(scope, *(kinds or ("set", "list")))
        source, element = self.typed(type_, scope, depth), (name, type_.parts[0])
        if type_.kind == "list" and self.chance(0.25):
            both = inside.plus(element, (f"{name}i", INT))
            return f"({name}i, {name}) in enumerate({source})", both
        return f"{name} in {source}", inside.plus(element)

    def bound(self, scope: Scope, name: str, type_: Type) -> Scope:
        """Return the scope with one more name."""
        return scope.plus((name, type_))

    def where(self, scope: Scope, depth: int) -> str:
        return f" where {self.condition(scope, depth)}" if self.chance(0.4) else ""

    def total(self, scope: Scope, depth: int) -> str:
        binder, inner = self.binder(scope, depth)
        return f"sum({self.value(INT, inner, depth)} for {binder}{self.where(inner, 0)})"

    def comprehension(self, type_: Type, scope: Scope, depth: int) -> str:
        binder, inner = self.binder(scope, depth, *["list"] * (type_.kind == "list"))
        element = self.typed(type_.parts[-1], inner, depth)
        if type_.kind == "map":
            key = binder.split()[0]
            if (key, type_.parts[0]) not in inner.values:
                raise Stuck
            element = f"{key}: {element}"
        text = f"{element} for {binder}{self.where(inner, 0)}"
        return f"[{text}]" if type_.kind == "list" else f"{{{text}}}"

    def extreme(self, type_: Type, scope: Scope, depth: int) -> str:
        """Return the maximum or minimum of a collection. In code it may lack a default."""
        if not is_ordered(type_) or (scope.nested and not scope.formula):
            raise Stuck

        def generated() -> str:
            binder, inner = self.binder(scope, 0)
            return f"({self.typed(type_, inner, depth)} for {binder})"

        stored = [partial(self.typed, of(type_), scope, depth) for of in (set_of, list_of)]
        source = self.one_of(generated, *stored)
        partial_ = not scope.formula and self.chance(0.15)
        default = "" if partial_ else f", default={self.value(type_, scope, 0)}"
        return f"{self.pick(('max', 'min'))}({source}{default})"

    def side(self, type_: Type, scope: Scope, depth: int) -> str:
        """Return one side of a comparison, or a value that code assigns."""
        typed = partial(self.typed, type_, scope, depth)
        if scope.nested and not scope.formula:
            return typed()
        called = partial(self.call, type_, scope, 0, extreme=True)
        return self.one_of(
            typed, typed, typed, called, called, lambda: self.extreme(type_, scope, 0)
        )

    # --- conditions ---------------------------------------------------------------------------

    def pattern(self, type_: Type, top: bool = True) -> tuple[str, tuple[Named, ...]]:
        """Return a pattern, and the names that it binds."""
        if not top and self.chance(0.3):
            return "_", ()
        if type_.kind in ("option", "union") and self.chance(0.25):
            return ("none" if type_.kind == "option" else "Noop"), ()
        if type_.kind in ("option", "union", "record", "tuple"):
            parts = [self.pattern(part, False) for part in type_.parts]
            shape = {"option": "some {}", "union": "Put({})"}.get(type_.kind, type_.name + "({})")
            names = tuple(named for _, bound in parts for named in bound)
            return shape.format(", ".join(text for text, _ in parts)), names
        if type_ in (BOOL, INT, COLOR) and (top or self.chance(0.2)):
            return self.literal(type_, Scope((), False)), ()
        return (name := self.name()), ((name, type_),)

    def comparison(self, scope: Scope, depth: int) -> str:
        type_ = self.some_type(scope)
        if type_.kind in ("set", "list") and self.chance(0.3):
            sign = self.pick(("=", "!=", "<=", *ORDERS))
            return f"(size({self.typed(type_, scope, depth)}) {sign} {self.pick('01223')})"
        has_order = is_ordered(type_) or type_.kind in ("set", "counter")
        sign = self.pick(("=", "!=", *ORDERS * has_order))
        left = self.side(type_, scope, depth)
        sides = (self.side,) if re.match(r"(\w+\.)?[fh]\(", left) else (self.side, self.value)
        right = self.one_of(*(partial(side, type_, scope, depth) for side in sides))
        if type_ == INDEX and self.chance(0.4):
            right = self.pick(("1", "2", f"{self.read(INDEX, scope)} {self.pick(('+ 1', '- 1'))}"))
        if left == right:
            raise Stuck
        return f"({left} {sign} {right})"

    def condition(self, scope: Scope, depth: int) -> str:
        """Return a condition in parentheses, or a Boolean value."""
        d = max(depth, 0)
        inner = partial(self.condition, depth=depth - 1)

        def member() -> str:
            type_ = self.some_type(scope, "set", "list")
            element = self.value(type_.parts[0], scope, d)
            return f"({element} {self.pick(('in', 'not in'))} {self.typed(type_, scope, d)})"

        def matches() -> str:
            type_ = self.some_type(scope, "option", "union", "record", "tuple", "enum")
            (pattern, names), subject = self.pattern(type_), self.typed(type_, scope, d)
            if names and depth < 0:
                raise Stuck
            if names:
                link = self.pick(("and", "implies"))
                return f"({subject} is {pattern} {link} {self.about(names, scope, depth - 1)})"
            return f"({subject} {self.pick(('is', 'is', 'is not'))} {pattern})"

        def prefix() -> str:
            type_ = self.some_type(scope, "list")
            return f"is_prefix({self.typed(type_, scope, d)}, {self.typed(type_, scope, d)})"

        def quantified() -> str:
            binder, inside = self.binder(scope, depth - 1)
            body = self.about(inside.values[len(scope.values) :], inside, depth - 1)
            return f"({self.pick(('forall', 'forall', 'exists'))} {binder}: {body})"

        def connective() -> str:
            word = self.pick(("and", "or", "implies", "iff"))
            return f"({inner(scope)} {word} {inner(scope)})"

        makers = [partial(self.comparison, scope, d)] * 3 + [member, matches, matches]
        makers += [partial(self.read, BOOL, scope, d)]
        if depth >= 0:
            makers += [partial(special, scope, depth) for special in self.special]
            makers += [prefix, lambda: self.call(BOOL, scope, d), lambda: self.call(BOOL, scope, 0)]
        if depth > 0:
            makers += [quantified] * 3 + [connective, lambda: f"(not {inner(scope)})"]
        return self.one_of(*makers)

    def about(self, names: Sequence[Named], scope: Scope, depth: int) -> str:
        """Return a condition that mentions one of some names, if one is soon found."""
        for _ in range(5):
            text = self.condition(scope.plus(*names), depth)
            if any(name in text for name, _ in names):
                break
        return text


def shapes(terms: Terms, base: Sequence[Type]) -> list[Type]:
    """Return some random types over a few basic ones; the record and the union are the same."""
    pick, chance = terms.pick, terms.chance
    defaulted = [t for t in base if t in (BOOL, INT, BALLOT, INDEX)] or [BOOL]
    field = pick([pick(base), pick(base), option(pick(base)), set_of(pick(base))])
    record = Type("record", "Pair", (field, pick(defaulted)))
    compound = [record, record, Type("union", "Op", (pick(base),))]
    compound.append(Type("tuple", parts=(pick(base), pick(base))))

    def element() -> Type:
        if chance(0.65):
            return pick(base)
        return pick([*compound, option(pick(base)), set_of(pick(base)), set_of(pick(base))])

    def stored() -> Type:
        value = pick([pick(defaulted), pick(defaulted), option(pick(base)), set_of(pick(base))])
        mapping = Type("map", parts=(pick(base), value))
        collections = [set_of(element()), list_of(element()), mapping]
        return pick([pick(base), pick(base), option(element()), pick(compound), *collections * 2])

    return [stored() for _ in range(pick((1, 2, 2)))]
