"""Searches with random conditions and keys return with their indexes what they return by scans."""

from random import Random

import pytest

from tests.services.indexed import built
from tests.services.test_indexes import Observed, machine_of, served

HEAD = """protocol Random
request Go(x: int, y: int, o: option int)
record Row(n: int, flag: bool)
service Store:
    s: set int
    t: set int
    a: map int to int
    b: map int to int = 1
    rows: map int to option Row
    groups: map int to set int
    limit: int
    operation w0(x: int, y: int, o: option int):
        s += x
        a[x] := y
        t -= y
        groups[y % 2] += x
    operation w1(x: int, y: int, o: option int):
        s -= x
        t += y
        b[y] := x
        groups[x % 2] -= y
    operation w2(x: int, y: int, o: option int):
        rows[x] := some Row(y, x > y) if o is some else none
        limit := y
"""

SOURCES = ("s", "s", "rows", "groups[x % 2]", "s - t", "{j for j in s where b[j] != 2}")
STORED = ("a[k]", "a[k]", "b[k]", "k", "-a[k]", "a[k] + b[k]", "a[k] - k", "b[k % 2]")
GIVEN = ("x", "y", "limit", "x - y", "2")
LEFT_OUT = ("", " - y", " - {0, 1}", " - t", " - x - {2}")
SIGNS = ("<", "<=", ">", ">=", "=", "!=")


def condition(random, stored, depth):
    own = stored if random.random() < 0.7 else random.choice(STORED)
    given = random.choice(GIVEN)
    sign = random.choice(SIGNS)
    if not depth:
        return random.choice(
            [
                f"{own} {sign} {given}",
                f"{given} {sign} {own}",
                f"{own} + y {sign} {given}",
                f"{given} - ({own}) {sign} 1",
                f"({own}, k) {sign} ({given}, y)",
                random.choice(("k in t", "x < y", "(rows[k] is some and rows[k].flag)")),
                f"({own} {sign} v if o is some v else {random.choice(('true', 'false'))})",
            ]
        )
    one, other = (condition(random, stored, random.randrange(depth)) for _ in range(2))
    connective = random.choice(("and", "and", "and", "or", "implies", "iff", "and not"))
    return f"({one} {connective} {other})"


def search(random):
    """Return the result type and the body of an operation."""
    stored = random.choice(STORED)
    source = random.choice(SOURCES)
    test = condition(random, stored, random.choice((0, 0, 1, 1, 2)))
    key = random.choice(
        (stored, stored, f"({stored}, k)", f"(b[k], {stored})", f"x - ({stored})", "0")
    )
    among = f"for k in {source} where {test}"
    values = f"{{{stored} {among}}}{random.choice(LEFT_OUT)}"
    before = random.choice(("pass", "pass", "a[x] := y", "s += y"))
    type_, *lines = random.choice(
        [
            ("option int", f"return first k in {source} where {test} by {key}"),
            ("int", f"return max({{k {among}}}, key=lambda k: {key}, default=99)"),
            ("int", f"return {random.choice(('min', 'max'))}(({stored} {among}), default=99)"),
            ("bool", f"return {random.choice(('any', 'all'))}({test} for k in {source})"),
            ("int", f"return size({{k {among}}})"),
            ("int", f"return {random.choice(('min', 'max'))}({values}, default=99)"),
            ("bool", f"return any(v {random.choice(SIGNS)} x for v in {values})"),
            ("bool", f"let values = {values}", "return values = {}"),
            (
                "int",
                f"if {{k {among}}} = {{}}: return 99",
                f"pick k in {source} where {test}",
                "return k",
            ),
        ]
    )
    return type_, [before, *lines]


def spec_of(random, searches):
    text = HEAD
    for number in range(searches):
        type_, lines = search(random)
        text += f"    operation q{number}(x: int, y: int, o: option int): {type_}:\n"
        text += "".join(f"        {line}\n" for line in lines)
    names = ["w0", "w1", "w2", *(f"q{number}" for number in range(searches))]
    text += "role Client:\n    async on request Go(x, y, o):\n"
    return text + "".join(f"        await Store.{name}(x, y, o)\n" for name in names)


@pytest.mark.slow
@pytest.mark.parametrize(
    "seed",
    [
        0,
        *(seed for seed in range(1, 6)),
    ],
)
def test_indexed_and_scanning_searches_agree(seed, monkeypatch):
    random = Random(seed)
    observed = Observed(monkeypatch)
    text = spec_of(random, 20)
    service = built(text)
    assert len(service.module.Store._INDEXES["indexes"]) > 8
    indexed = machine_of(service)
    scanning = machine_of(service)
    scanning._indexes._searcher.failed = True
    for _ in range(1000):
        name = random.choice([*service.operations, *("w0", "w0", "w1", "w2") * 2])
        x = random.randrange(-3, 6)
        y = random.randrange(-3, 6)
        arguments = x, y, random.choice((None, random.randrange(-3, 6)))
        expected = served(scanning, service, name, arguments)
        observed.scanning.clear()
        assert served(indexed, service, name, arguments) == expected, (text, name, arguments)
        assert "Returned" in repr(expected)
        assert not observed.scanning, (text, name)
