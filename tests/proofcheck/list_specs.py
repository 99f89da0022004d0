"""Small true specs about lists, each with an edit that makes it false."""

from typing import NamedTuple

TEMPLATE = """
protocol Lists
request Go(v: int, vs: list int)
role N{kind}:
    xs: list {element}
    ys: list int
    t: int
    on request Go(v, vs):
        {step}
safety s: {claim}
"""


class Case(NamedTuple):
    """The lines of a handler, separated by `;`, and a claim. With `old` as `new` it is false."""

    step: str
    claim: str
    old: str
    new: str
    element: str = "int"

    def text(self):
        return TEMPLATE.format(
            kind="" if "n: N" in self.claim else " single never crashes",
            element=self.element,
            step=self.step.replace("; ", "\n        "),
            claim=self.claim,
        )

    def false_twin(self):
        assert self.text().count(self.old) == 1
        return self.text().replace(self.old, self.new)


TOTAL = "N.t = sum(x for x in N.xs)"
POSITIVE = "forall x in N.xs: x > 0"

CASES = {
    "extend sum": Case("xs.extend(vs); t += sum(y for y in vs)", TOTAL, "t +=", "t -="),
    "filter length": Case(
        "require len(xs) < 10 or v in xs; if v in xs: xs := [x for x in xs where x != v]; "
        "else: xs.append(v)",
        "len(N.xs) <= 10",
        "< 10",
        "< 11",
    ),
    "prepend sum": Case("xs := [v] + xs; t += v", TOTAL, "t += v", "t += 1"),
    "filter and map": Case(
        "require v > 0; xs := [x + 1 for x in xs where x != v] + [v]", POSITIVE, "x + 1", "x - 1"
    ),
    "append sum": Case("xs.append(v); t += v", TOTAL, "t += v", "t := v"),
    "three parts": Case(
        "xs := vs + xs + [v, 1]; t += sum(y for y in vs) + v + 1", TOTAL, "v + 1", "v"
    ),
    "extend count": Case(
        "xs += vs; t += sum(1 for y in vs where y > 0)",
        "N.t = sum(1 for x in N.xs where x > 0)",
        "y > 0",
        "y >= 0",
    ),
    "filtered copy": Case(
        "xs.append(v); if v > 0: ys.append(v)",
        "N.ys = [x for x in N.xs where x > 0]",
        "v > 0",
        "v > 1",
    ),
    "mapped copy": Case(
        "xs.extend(vs); ys.extend([2 * y for y in vs])",
        "N.ys = [2 * x for x in N.xs]",
        "2 * y",
        "3 * y",
    ),
    "extend filtered": Case("xs.extend([y for y in vs where y > 0])", POSITIVE, "y > 0", "y >= 0"),
    "sum of each node": Case(
        "xs := xs + vs; t := t + sum(y for y in vs)",
        "forall n: N: n.t = sum(x for x in n.xs)",
        "xs + vs",
        "vs",
    ),
    "filter is shorter": Case(
        "xs := vs; ys := [y - 1 for y in vs if y > v]",
        "len(N.ys) <= len(N.xs)",
        "len(N.ys) <=",
        "len(N.ys) =",
    ),
    "records": Case(
        "xs.append((v, v > 3)); if v > 3: t += v",
        "N.t = sum(a for (a, b) in N.xs where b)",
        "if v > 3",
        "if v > 2",
        "(int, bool)",
    ),
    "window": Case("require v > 0; xs := (xs + [v])[-3:]", POSITIVE, "v > 0", "v >= 0"),
    "conditional extend": Case(
        "if v > 0: xs.extend(vs); else: xs := []; t := t + sum(y for y in vs) if v > 0 else 0",
        TOTAL,
        "else 0",
        "else t",
    ),
    "map keeps length": Case(
        "xs := [x + v for x in xs] + [0]; t += 1", "len(N.xs) = N.t", "in xs]", "in xs if x > 0]"
    ),
    "length of a filter": Case(
        "xs.append(v); if v > 0: t += 1",
        "N.t = len([x for x in N.xs where x > 0])",
        "v > 0",
        "v >= 0",
    ),
    "filter of a slice": Case(
        "require v > 0; xs := [x for x in xs[1:] where x != v] + [v, v]",
        "all(x >= 1 for x in N.xs)",
        "[v, v]",
        "[v, v - 1]",
    ),
    "sum is not negative": Case(
        "xs := [y for y in vs where y >= 0]", "sum(x for x in N.xs) >= 0", "y >= 0", "y >= -1"
    ),
    "pop last": Case(
        "if v > 0:;     xs.append(v);     t += v; elif xs != []:;     t -= xs[-1];"
        "     xs := xs[:-1]",
        TOTAL,
        "xs[-1]",
        "xs[0]",
    ),
    "two queues": Case(
        "if v > 0:;     xs.append(v);     t += v; else:;     ys.extend(xs);     xs := []",
        "N.t = sum(x for x in N.xs) + sum(y for y in N.ys)",
        "ys.extend(xs)",
        "ys := xs",
    ),
    "removed": Case("xs := [y for y in vs where y != t]", "N.t not in N.xs", "!= t", "!= v"),
    "filter by position": Case(
        "xs := [y for y in vs where y > 0]",
        "forall i in range(len(N.xs)): N.xs[i] > 0",
        "y > 0",
        "y > v",
    ),
    "range": Case(
        "require 0 <= v and v <= 5; xs := [i for i in range(v) where i % 2 = 0]",
        "len(N.xs) <= 5 and all(x < 5 for x in N.xs)",
        "v <= 5",
        "v <= 7",
    ),
    "sum of a map": Case(
        "xs := [y + 1 for y in vs]; t := sum(y + 1 for y in vs)", TOTAL, "[y + 1", "[y + 2"
    ),
    "filter twice": Case(
        "xs := [x for x in [y for y in vs where y > 0] where x < 9]",
        "forall x in N.xs: 0 < x and x < 9",
        "y > 0",
        "y > v",
    ),
    "filter removes one": Case(
        "require v in vs; xs := [y for y in vs where y != v]; t := len(vs) - 1",
        "len(N.xs) <= N.t",
        "len(vs) - 1",
        "len(vs) - 2",
    ),
    "filter keeps one": Case(
        "require v in vs and v > 0; xs := [y for y in vs where y > 0]; t := 1",
        "N.t = 0 or N.xs != []",
        "v > 0",
        "v >= 0",
    ),
    "filter keeps all": Case(
        "require all(y > 0 for y in vs); xs := [y for y in vs where y > 0]; ys := vs",
        "N.xs = N.ys",
        "all(y > 0",
        "all(y >= 0",
    ),
    "positions": Case(
        "t += v + len(xs); xs.append(v)",
        "N.t = sum(i + x for (i, x) in enumerate(N.xs))",
        " + len(xs)",
        "",
    ),
    "all nodes": Case(
        "require v >= 0; xs.append(v); t += v",
        "sum(n.t for n: N) = sum(sum(x for x in n.xs) for n: N) "
        "and forall n: N: n.t = sum(x for x in n.xs)",
        "t += v",
        "t -= v",
    ),
    "nested lists": Case(
        "xs.append(vs); t += sum(y for y in vs)",
        "N.t = sum(sum(y for y in x) for x in N.xs)",
        "t +=",
        "t :=",
        "list int",
    ),
    "members stay": Case(
        "xs := vs + xs + [v]; ys.extend(vs)", "forall y in N.ys: y in N.xs", "vs + xs", "xs"
    ),
    "threshold": Case(
        "require t >= 0; xs.extend(vs); ys.extend([y for y in vs where y > t])",
        "N.ys = [x for x in N.xs where x > N.t]",
        "y > t",
        "y >= t",
    ),
    "map in place": Case(
        "xs := [x + 1 for x in xs] + [0]; ys := [y + 2 for y in ys] + [0]",
        "len(N.xs) = len(N.ys) and forall i in range(len(N.xs)): N.ys[i] = 2 * N.xs[i]",
        "y + 2",
        "y + 1",
    ),
    "two sums": Case(
        "xs.extend(vs); t += sum(y for y in vs where y > 0) + sum(y for y in vs where y <= 0)",
        TOTAL,
        "y <= 0",
        "y < -1",
    ),
    "ordered sums": Case(
        "xs := vs", "sum(x for x in N.xs where x > 0) >= sum(x for x in N.xs)", "x > 0", "x > 1"
    ),
    "truncate": Case(
        "require v >= 0; xs := xs[:v] + [v]",
        "sum(x for x in N.xs) >= 0 and all(x >= 0 for x in N.xs)",
        "v >= 0",
        "v >= -1",
    ),
    "empty filter": Case(
        "require v > 0; xs := [y + 1 for y in [x for x in xs where x % 2 = 0]] + [v]",
        "[x for x in N.xs where x < 0] = []",
        "y + 1",
        "y - 3",
    ),
    "flag": Case(
        "xs.extend(vs); if ys = []: t += sum(y for y in vs)",
        "N.t = sum(x for x in N.xs where N.ys = [])",
        "t +=",
        "t :=",
    ),
}
