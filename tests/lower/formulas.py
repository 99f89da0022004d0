"""Random formulas, each with its meaning by the language reference, computed in Python.

A meaning raises `IndexError` where a value is undefined.
"""

import operator
from itertools import count

DECLARATIONS = """
record Entry(t: int, ok: bool)
union Op: Put(v: int), Noop
quorum Most of N: 2 * size > total
function top(s: set int): int = max(s, default=0)
function low(s: set int, d: int): int = min(s, default=d)
function above(x: int, s: set int): bool = top(s) > x
function below(a: set int, b: set int): bool = top(a) < top(b)
function weight(s: set int, k: int): int = sum(x + k for x in s)
function bigger(s: set int, k: int): set int = {x for x in s where x > k}
function first(a: int, b: int): int = a
function other(a: int, b: int): bool = not (a = b)
function whole(e: Entry): bool = e is Entry(_, _)
definition differ(a: int, b: int): not (a = b)
"""

STATE = {
    "xs": ("list int", "[2, 1]", [2, 1]),
    "no": ("list int", "[]", []),
    "flags": ("list bool", "[false, true]", [False, True]),
    "log": ("list Entry", "[Entry(1, true)]", [(1, True)]),
    "opts": ("list option int", "[none, some 2]", [None, 2]),
    "ops": ("list Op", "[Put(1), Noop]", [1, None]),
    "sets": ("list set int", "[{1, 3}, {}]", [frozenset({1, 3}), frozenset()]),
    "peers": ("list N", "[self]", ["n"]),
    "groups": ("list set N", "[{self}]", [frozenset("n")]),
    "lo": ("set int", "{0, 1}", frozenset({0, 1})),
    "hi": ("set int", "{3}", frozenset({3})),
}

COMPARISONS = {
    "=": operator.eq,
    "!=": operator.ne,
    "<": operator.lt,
    "<=": operator.le,
    ">": operator.gt,
    ">=": operator.ge,
}


def condition(meaning):
    def holds(names):
        try:
            return meaning(names)
        except IndexError:
            return False

    return holds


def at(items, index):
    return items[index if index >= 0 else len(items)]


def operation(template, function, *operands):
    """An operator that evaluates all its operands."""
    text = template.format(*(text for text, _ in operands))
    return f"({text})", lambda names: function(*[meaning(names) for _, meaning in operands])


def test(template, function, *operands):
    text, meaning = operation(template, function, *operands)
    return text, condition(meaning)


test.__test__ = False


class Formulas:
    """With `constants`, only what an assumption about constants can say."""

    def __init__(self, rng, constants=False):
        self.rng, self.constants = rng, constants
        self.bound, self.numbers = [], count()

    def one_of(self, depth, leaves, *others):
        return self.rng.choice(leaves if depth <= 0 else [*leaves[:2], *others])()

    def variable(self, *names):
        name = self.rng.choice(names)
        return f"N.{name}", lambda _: STATE[name][2]

    def element(self, depth, *names):
        if self.rng.random() < 0.2:
            return operation("{}[-1]", lambda items: items[-1], self.variable(*names))
        index = self.literal() if depth <= 0 else operation("0 + {}", int, self.number(depth - 1))
        return operation("{}[{} + len(N.no)]", at, self.variable(*names), index)

    def literal(self):
        if self.bound and self.rng.random() < 0.5:
            name = self.rng.choice(self.bound)
            return name, lambda names: names[name]
        value = self.rng.randrange(3)
        return str(value), lambda _: value

    def inside(self, part):
        name = f"v{next(self.numbers)}"
        self.bound.append(name)
        text, meaning = part()
        self.bound.pop()
        return name, text, lambda names, value: meaning({**names, name: value})

    def number(self, depth):
        d = depth - 1
        return self.one_of(
            depth,
            [self.literal, lambda: self.element(d, "xs", "xs", "no")],
            lambda: operation("{} + {}", operator.add, self.number(d), self.number(d)),
            lambda: operation("0 * {}", lambda _: 0, self.number(d)),
            lambda: operation("max({}, {})", max, self.number(d), self.number(d)),
            lambda: operation("first({}, {})", lambda a, _: a, self.number(d), self.number(d)),
            lambda: operation("{}.t", lambda entry: entry[0], self.element(d, "log")),
            lambda: operation("{}.one()", lambda _: 1, self.element(d, "peers")),
            lambda: operation("size({})", len, self.set(d)),
            lambda: operation(
                "weight({}, {})", lambda s, k: sum(x + k for x in s), self.set(d), self.number(d)
            ),
            lambda: self.conditional(d),
            lambda: self.total(d),
        )

    def conditional(self, depth):
        (a, then), (c, test), (b, other) = self.number(depth), self.formula(depth), self.number(0)
        return f"({a} if {c} else {b})", lambda names: (then if test(names) else other)(names)

    def total(self, depth):
        domain, elements = self.set(depth)
        name, text, term = self.inside(lambda: self.number(depth))
        return (
            f"sum({text} for {name} in {domain})",
            lambda names: sum(term(names, x) for x in elements(names)),
        )

    def set(self, depth):
        d = depth - 1
        return self.one_of(
            depth,
            [lambda: self.variable("lo", "hi"), lambda: self.element(d, "sets")],
            lambda: operation("{} + {}", lambda s, x: s | {x}, self.set(d), self.number(d)),
            lambda: operation(
                "bigger({}, {})", lambda s, k: {x for x in s if x > k}, self.set(d), self.number(d)
            ),
        )

    def side(self, depth):
        def extreme(template, function):
            return operation(template, function, self.set(depth), self.number(depth))

        if self.constants:
            return self.number(depth)
        return self.rng.choice(
            [
                lambda: self.number(depth),
                lambda: operation("top({})", lambda s: max(s, default=0), self.set(depth)),
                lambda: extreme("low({}, {})", lambda s, d: min(s, default=d)),
                lambda: extreme("max({}, default={})", lambda s, d: max(s, default=d)),
            ]
        )()

    def comparison(self, part, signs=tuple(COMPARISONS)):
        sign = self.rng.choice(signs)
        return test(f"{{}} {sign} {{}}", COMPARISONS[sign], part(), part())

    def flag(self, depth):
        return self.rng.choice(
            [
                lambda: self.element(depth, "flags"),
                lambda: operation("{}.ok", lambda entry: entry[1], self.element(depth, "log")),
                lambda: self.formula(depth),
            ]
        )()

    def pattern(self, depth):
        name, pattern, matches = self.rng.choice(
            [
                ("log", "Entry(_, _)", lambda _: True),
                ("log", "Entry(1, _)", lambda entry: entry[0] == 1),
                ("xs", "_", lambda _: True),
                ("xs", "2", lambda x: x == 2),
                ("flags", "false", operator.not_),
                ("opts", "none", lambda o: o is None),
                ("opts", "some _", lambda o: o is not None),
                ("ops", "Put(_)", lambda op: op is not None),
                ("ops", "Noop", lambda op: op is None),
                *(() if self.constants else [("peers", "up", lambda _: True)]),
            ]
        )
        subject = self.element(depth, name)
        if pattern == "_" or (pattern != "up" and self.rng.random() < 0.3):
            other = self.number(depth)
            return test(f"({{}}, {{}}) is (_, {pattern})", lambda _, x: matches(x), other, subject)
        if self.rng.random() < 0.3:
            _, meaning = test("{}", matches, subject)
            return f"({subject[0]} is not {pattern})", lambda names: not meaning(names)
        return test(f"{{}} is {pattern}", matches, subject)

    def quantifier(self, depth):
        kind, function = self.rng.choice([("forall", all), ("exists", any)])
        if not self.constants and self.rng.random() < 0.2:
            template = f"{kind} q{next(self.numbers)}: Most of {{}}: {{}}"
            return test(template, lambda _, body: body, self.element(0, "groups"), self.formula(0))
        domain, elements = self.set(depth)
        name, text, body = self.inside(lambda: self.formula(depth))
        meaning = condition(lambda names: function([body(names, x) for x in elements(names)]))
        return f"({kind} {name} in {domain}: {text})", meaning

    def formula(self, depth):
        d = depth - 1

        def numbers(template, function):
            return test(template, function, self.number(d), self.number(d))

        def connective(word, function):
            return operation(f"{{}} {word} {{}}", function, self.formula(d), self.formula(d))

        def top(s):
            return max(s, default=0)

        return self.one_of(
            depth,
            [lambda: self.comparison(lambda: self.side(d)), lambda: self.pattern(d)],
            lambda: self.comparison(lambda: self.set(d)),
            lambda: self.comparison(lambda: self.flag(d), ("=", "!=")),
            lambda: operation("not {}", operator.not_, test("{}", bool, self.flag(d))),
            lambda: connective("or", operator.or_),
            lambda: connective("implies", operator.le),
            lambda: connective("iff", operator.eq),
            lambda: test("{} in {}", lambda x, s: x in s, self.number(d), self.set(d)),
            lambda: numbers("other({}, {})", operator.ne),
            lambda: numbers("differ({}, {})", operator.ne),
            lambda: test("whole({})", lambda _: True, self.element(d, "log")),
            lambda: test("{}.idle()", lambda _: True, self.element(d, "peers")),
            lambda: test("above({}, {})", lambda x, s: top(s) > x, self.number(d), self.set(d)),
            lambda: test("below({}, {})", lambda a, b: top(a) < top(b), self.set(d), self.set(d)),
            lambda: self.quantifier(d),
        )
