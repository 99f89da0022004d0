"""Random programs in the validator's subset of Python, from a typed grammar."""

import random
import re

HEADER = """\
from __future__ import annotations
from dataclasses import dataclass
from typing import NamedTuple

class Pair(NamedTuple):
    first: int
    second: int

@dataclass(frozen=True)
class Point:
    x: int
    y: int = 1

def clamp(value, limit=2):
    if value > limit:
        return limit
    return value

def insert(elements, value):
    elements.add(value)
    return value

class Node:
    __slots__ = ("count", "maybe", "s", "t", "d", "groups", "items", "point")

    def step(self, n, m, flag, frozen):
        k, alias, own, table, out = 0, self.s, set(), {}, []
"""

# `<kind>` stands for a production of that kind. The first list of a kind has its leaves.
GRAMMAR = {
    "int": (
        ["n", "m", "k", "0", "1", "2", "-1", "self.count", "self.point.x"],
        [
            *("(<int> + <int>)", "(<int> - <int>)", "(2 * <int>)", "(<int> // 2)", "(<int> % 3)"),
            *("abs(<int>)", "min(<int>, <int>)", "max(<int>, <int>)", "(<int> + <bool>)"),
            *("len(<set>)", "len(<tuple>)", "len(<dict>)", "len(out)", "sum(<set>)"),
            *("sum(<tuple>)", "sum(1 for x in <iterable> if <bool>)", "max(<set>)"),
            *("min(<set>, default=<int>)", "max(<set>, key=lambda y: -y, default=0)"),
            *("<tuple>[<int>]", "<dict>[<int>]", "<dict>.get(<int>, <int>)", "<point>.y"),
            *("<pair>[1]", "(<int> if <bool> else <int>)", "(<option> or <int>)"),
            *("clamp(<int>)", "clamp(<int>, limit=<int>)", "insert(<place>, <int>)"),
            *("self.d.pop(<int>, <int>)", "self.d.setdefault(<int>, <int>)"),
        ],
    ),
    "bool": (
        ["flag", "(n < m)", "(self.count == n)", "(n in self.s)"],
        [
            *("(<int> < <int>)", "(<int> <= <int> < <int>)", "(<int> != <int>)", "(not <bool>)"),
            *("(<bool> and <bool>)", "(<bool> or <bool>)", "(<int> in <iterable>)"),
            *("(<int> not in self.groups)", "(<set> <= <set>)", "(<set> > <set>)"),
            *("(<set> == <set>)", "(<tuple> == <tuple>)", "(<dict> == <dict>)"),
            *("(<pair> < <pair>)", "(<pair> == <pair>)", "(<point> == <point>)"),
            *("(<option> is None)", "(<option> == <option>)", "bool(<set>)", "(not <tuple>)"),
            *("any(<bool> for x in <iterable>)", "all(<bool> for x in <iterable>)"),
            *("isinstance(<set>, frozenset)", "isinstance(<option>, int)"),
        ],
    ),
    "option": (
        ["self.maybe", "None", "n"],
        ["<dict>.get(<int>)", "(<int> if <bool> else None)", "max(<set>, default=None)"],
    ),
    "place": (
        ["self.s", "self.t", "alias", "own"],
        [
            "self.groups[<int>]",
            "self.groups.setdefault(<int>, set())",
            "(own if <bool> else alias)",
        ],
    ),
    "set": (
        ["self.s", "self.t", "alias", "own", "frozen"],
        [
            *("<fresh>", "<place>", "frozenset(<iterable>)", "(<set> | <set>)", "(<set> - <set>)"),
            *("(<set> & <set>)", "(<set> ^ <set>)", "<set>.union(<iterable>)", "<set>.copy()"),
            *("self.groups.get(<int>, frozen)", "(<set>, <int>)[0]"),
        ],
    ),
    "fresh": (
        ["set()", "{n}", "set(self.t)"],
        ["{<int>, <int>}", "set(<iterable>)", "{<int> for x in <iterable> if <bool>}"],
    ),
    "tuple": (
        ["self.items", "(n, m)", "self.items"],
        [
            *("(<int>,)", "(<tuple> + <tuple>)", "(*<tuple>, <int>)", "<tuple>[<int>:]"),
            *("<tuple>[:<int>]", "<tuple>[<int>:<int>]", "tuple(range(<int>, 3))"),
            "tuple(<int> for x in <tuple> if <bool>)",
        ],
    ),
    "dict": (
        ["self.d", "self.d", "table"],
        [
            *("dict(<dict>)", "{<int>: <int>, <int>: <int>}", "{**<dict>, <int>: <int>}"),
            *("{x: <int> for x in <iterable>}", "dict.fromkeys(<iterable>, <int>)"),
        ],
    ),
    "pair": (["(n, m)", "Pair(m, k)"], ["(<int>, <int>)", "Pair(second=<int>, first=<int>)"]),
    "point": (["self.point"], ["Point(<int>)", "Point(<int>, <int>)"]),
    "iterable": (
        ["self.s", "self.items", "frozen", "self.d"],
        ["<set>", "<tuple>", "<dict>.values()", "sorted(<set>)", "range(<int> % 3)", "[n, <int>]"],
    ),
    "change": (
        ["self.count += 1"],
        [
            *("self.count = <int>", "self.count -= <int>", "self.maybe = <option>"),
            *("self.point = <point>", "self.items = <tuple>", "self.items += <tuple>"),
            *("<place>.add(<int>)", "<place>.discard(<int>)", "<place>.remove(<int>)"),
            *("<place>.update(<iterable>)", "<place>.clear()", "self.s |= <set>"),
            *("self.t -= <set>", "alias &= <set>", "self.s = <fresh>", "self.t = <place>"),
            *("self.d[<int>] = <int>", "self.d[<int>] += <int>", "del self.d[<int>]"),
            *("table[<int>] = <int>", "self.d = dict(<dict>)", "self.groups[<int>] = <fresh>"),
            *("self.groups[<int>] = <place>", "self.groups.pop(<int>, None)"),
            *("self.groups.setdefault(<int>, set()).add(<int>)", "out.append(<int>)"),
            *("out.append(<point>)", "out.append(frozenset(<set>))", "out.extend(<tuple>)"),
            *("out += [<option>, <bool>]", "out.append(<tuple>)"),
        ],
    ),
    "local": (
        ["k += 1"],
        [
            *("k = <int>", "k, n = <pair>", "alias = <place>", "own = <fresh>", "table = <dict>"),
            *("assert <bool> or <bool>", "m = (k := <int>) + k"),
        ],
    ),
}


def program(seed: int) -> str:
    """Return a module whose method `Node.step` is random."""
    lines = [*_block(random.Random(seed), 4, 0, looping=False), "return out"]
    return HEADER + "".join(f"        {line}\n" for line in lines)


def _expand(chance: random.Random, text: str, depth: int, looping: bool) -> str:
    def production(match: re.Match[str]) -> str:
        kind = match[1]
        bound = looping or (" for x in " in text and kind in ("int", "bool"))
        leaves, others = GRAMMAR[kind]
        if kind in ("change", "local") or (depth > 0 and chance.random() < 0.55):
            return _expand(chance, chance.choice(others), depth - 1, bound)
        with_x = {"int": ["x"] * 6, "bool": ["(x < n)", "(x in self.t)"] * 2}.get(kind, [])
        return chance.choice(leaves + with_x * bound)

    return re.sub(r"<([a-z]+)>", production, text)


def _block(chance: random.Random, length: int, nesting: int, looping: bool) -> list[str]:
    def line(text: str) -> str:
        return _expand(chance, text, 3 - bool(nesting) - text.startswith(("if", "for")), looping)

    def inner(loop: bool = looping) -> list[str]:
        return [f"    {one}" for one in _block(chance, chance.randint(1, 2), nesting + 1, loop)]

    lines = []
    for _ in range(length):
        kinds = ["change"] * 5 + ["if", "else", "for"] * (nesting < 2)
        match chance.choice(kinds + ["local", "local", "return"] * (not looping)):
            case "if":
                lines += [line("if <bool>:"), *inner()]
            case "else":
                lines += [line("if <bool>:"), *inner(), "else:", *inner()]
            case "for":
                lines += [line("for x in <iterable>:"), *inner(True)]
            case "return":
                lines += [line("if <bool>:"), f"    return {chance.choice(['out', 'None'])}"]
            case kind:
                lines.append(line(f"<{kind}>"))
    return lines
