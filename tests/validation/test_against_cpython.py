"""The symbolic interpreter against CPython, on random programs and random inputs.

Each program is executed symbolically once, on unknown inputs. Wherever the result has no fault,
CPython must not raise, must compute the same values, and must leave no mutable object shared.
"""

import random
from collections import Counter
from functools import cache
from types import SimpleNamespace

import pytest
from accordant.validation import logic
from accordant.validation.differences.concrete import shown, within
from accordant.validation.differences.witness import Bounds, Inexact, Input
from accordant.validation.python.builtins import Arguments
from accordant.validation.python.interpreter import Interpreter
from accordant.validation.solver import Effort, Query
from accordant.validation.types import (
    BOOLEAN,
    INTEGER,
    ListType,
    MapType,
    OptionType,
    ProductType,
    SetType,
)
from accordant.validation.values import Object, Product
from accordant.validation.world import unknown

from tests.thorough import examples
from tests.validation.comparing import Predicted, agrees, occurs, read_and_load, session
from tests.validation.programs import HEADER, program

INPUTS = 5
MUTABLE = SetType(INTEGER, mutable=True)


def random_input(seed):
    """Return small random values for all unknowns."""
    chance = random.Random(seed)

    @cache
    def value(symbol, arguments):
        if symbol.result == logic.BOOL:
            return chance.random() < (0.8 if symbol.name == "has" else 0.5)
        if symbol.result == logic.INT:
            return chance.randint(0, 3) if symbol.name == "length" else chance.randint(-1, 2)
        return chance.getrandbits(40)  # a handle

    no_roles = SimpleNamespace(schema=SimpleNamespace(roles={}))
    given = Input(Bounds(no_roles, 0, 3, 3), lambda symbol, row: value(symbol, tuple(row)))
    given.integers.update(range(-1, 4))
    return given


def execute(source):
    """Return the unknown slots and arguments, the faults, and the slots and result afterwards."""
    types = {
        "count": INTEGER,
        "maybe": OptionType(INTEGER),
        "s": MUTABLE,
        "t": MUTABLE,
        "d": MapType(INTEGER, INTEGER, "variable"),
        "groups": MapType(INTEGER, MUTABLE, "variable"),
        "items": ListType(INTEGER),
        "point": ProductType((INTEGER, INTEGER), source.classes["Point"]),
    }
    slots = {name: unknown(type_)[0] for name, type_ in types.items()}
    arguments = [unknown(type_)[0] for type_ in (INTEGER, INTEGER, BOOLEAN, SetType(INTEGER))]
    machine = Interpreter(source)

    def run():
        node = machine.allocate(Object(source.classes["Node"], slots))
        result = machine.call(machine.attribute(node, "step"), Arguments.of(*arguments))
        return Product((*machine.content(node).slots.values(), machine.snapshot(result)))

    end = machine.attempt(logic.TRUE, run)
    return slots, arguments, machine.faults, end and end.value.parts


def compare(text, inputs=INPUTS):
    """Run a program both ways; count the inputs by what they showed."""
    source, module = read_and_load(text)
    counts = Counter()
    with session():
        slots, arguments, faults, results = execute(source)
        # The induction over a loop is about all sets of finished iterations, so it needs a proof.
        inductions = [fault for fault in faults if "depend on each other" in fault.reason]
        if any(Query(f.condition, Effort(200_000)).check() != "unsat" for f in inductions):
            return Counter({"outside the subset": inputs})
        faults = [fault for fault in faults if fault not in inductions]
        for seed in range(inputs):
            objects = Predicted(random_input(seed), module, source)
            try:
                counts[compare_on(objects, slots, arguments, faults, results, text)] += 1
            except Inexact:
                counts["not evaluated"] += 1
    return counts


def compare_on(objects, slots, arguments, faults, results, text):
    node = objects.module.Node()
    for name, value in slots.items():
        setattr(node, name, objects.real(value))
    given = [objects.real(argument) for argument in arguments]
    context = f"{text}\non {shown({name: getattr(node, name) for name in slots})}, {shown(given)}"
    try:
        result, error = node.step(*given), None
    except (LookupError, ValueError, TypeError, AssertionError, RuntimeError) as raised:
        result, error = None, raised
    real = [*(getattr(node, name) for name in slots), result]
    objects.given.integers.update(value for value in within(real) if type(value) is int)
    fault = next((fault for fault in faults if occurs(objects.given, fault)), None)
    if fault is not None:
        return "both raise" if error and fault.kind == "raises" else "outside the subset"
    assert error is None, f"{context}\nraises {error!r} without a fault"
    for value, wanted in zip(results, real, strict=True):
        predicted = objects.real(value)
        assert agrees(predicted, wanted), f"{context}\n{shown(predicted)} is not {shown(wanted)}"
    mutable = [id(part) for part in within(real) if type(part) in (set, dict, list)]
    assert len(set(mutable)) == len(mutable), f"{context}\nshares an object without a fault"
    return "agree"


def check_programs(seeds):
    counts = sum((compare(program(seed)) for seed in seeds), Counter())
    assert counts["agree"] > counts.total() / 2, counts
    assert counts["both raise"], counts


@pytest.mark.ci
def test_random_programs():
    check_programs(range(25))


@pytest.mark.ci
@pytest.mark.slow(but=["100"])
@pytest.mark.parametrize("count", [100, 300])
def test_many_random_programs(count):
    check_programs(range(25, 25 + examples(count)))


def with_body(body):
    return HEADER + "".join(f"        {line}\n" for line in (*body.splitlines(), "return out"))


@pytest.mark.parametrize(
    "body",
    [
        "alias.add(n)\nout.append(len(self.s))",
        "self.t = own\nown.add(n)",
        "one = self.groups.setdefault(n, set())\nself.groups.setdefault(m, set()).add(7)\n"
        "out.append(7 in one)",
        "out.append(alias == {insert(alias, 7), *alias})",
        "out += [*sorted(frozen & {n}), insert(alias, n), len(alias)]",
        "for x, members in self.groups.items():\n    self.d[x] = len(members)",
        "for x in frozen:\n    self.groups.setdefault(x % 2, set()).add(x)",
        "x = 7\nout += [x + 1 for x in self.items]\nout.append(x)",
        "out += [self.items[n:m], self.items[-2:], n // 2, n % 3, flag + flag, flag or n]",
        "out += [Pair(n, m) == (n, m), Point(n, m) == (n, m), [n] == (n,), alias == frozen]",
    ],
)
def test_aliasing_order_and_scopes_are_exact(body):
    assert compare(with_body(body)) == {"agree": INPUTS}


@pytest.mark.parametrize(
    "body",
    [
        "self.t = self.s",
        "out.append(self.s)",
        "self.groups[7] = own\nself.groups[8] = own",
        "self.s = set()\nalias.add(7)",
        "for x in (7, 8):\n    self.groups[x] = own",
    ],
)
def test_shared_and_detached_objects_are_faults(body):
    assert compare(with_body(body)) == {"outside the subset": INPUTS}
