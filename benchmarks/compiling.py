"""How the time to compile a spec grows with its size: `python -m benchmarks.compiling`.

A row has the processor time to parse, check and lower a spec, at a usual size and at ten times
that. The time per item, relative to that at the usual size, stays near 1 if compiling is linear.
"""

import argparse
import time
from typing import Final

from accordant.diagnostics import Source
from accordant.frontend import compile_source

_HANDLERS: Final = 50

# For each kind: what each handler adds to the declarations, and to the role.
KINDS: Final = {
    "variables": (
        "request R{i}(v: int)\n",
        "    durable x{i}: int\n    on request R{i}(v):\n        if v > 0: x{i} := v\n",
    ),
    "messages": (
        "message M{i}(v: int)\n",
        "    on M{i}(v) from peer when v > x:\n        x := v\n        send M{next}(v) to peer\n",
    ),
    "guards": ("", "    on request Go(v) when v = {i}: x := v\n"),
    "timers": ("", "    timer t{i}\n    on timeout t{i}:\n        x += 1\n        arm t{next}\n"),
    "states": ("", "    state S{i}{initial}:\n        on request Go(v): become S{next}\n"),
}


_OPERATION: Final = "service S:\n    m: map K to int\n    operation add(k: K, a: int):\n"
# For each kind: its usual size, a spec, and for each gap in that a repeated text and a separator.
PARTS: Final[dict[str, tuple[int, str, *tuple[tuple[str, str], ...]]]] = {
    "ifs": (10, _OPERATION + "{0}", ("        if a > #: m[k] += 1", "\n")),
    "returns": (8, _OPERATION + "{0}", ("        if a = #: return\n        m[k] += 1", "\n")),
    "sum": (50, _OPERATION + "        m[k] += {0}", ("(1 if a = # else 0)", " + ")),
    "and": (50, _OPERATION + "        if {0}: m[k] += 1", ("a != #", " and ")),
    "claims": (
        50,
        _OPERATION + "        m[k] += 1\n{0}",
        ("safety c#: forall k: K: S.m[k] != -1 - #", "\n"),
    ),
    "awaits": (
        30,
        _OPERATION + "        m[k] += a\nrequest Go(k: K)\nrole W:\n"
        "    async on request Go(k):\n{0}",
        ("        await S.add(k, #)", "\n"),
    ),
    "cases": (
        10,
        "enum E: {0}\n" + _OPERATION.replace("int)", "E)") + "        match a:\n{1}",
        ("M#", ", "),
        ("            case M#: m[k] += 1", "\n"),
    ),
    "fields": (
        10,
        "record R({0})\n" + _OPERATION.replace("to int", "to R") + "{1}",
        ("f#: int", ", "),
        ("        m[k].f# += 1", "\n"),
    ),
}


def grown(kind: str, size: int) -> Source:
    """Return a spec in which one part is repeated so often."""
    _, text, *parts = PARTS[kind]
    repeated = (by.join(part.replace("#", str(i)) for i in range(size)) for part, by in parts)
    return Source("big.accord", f"protocol Big\nopaque K\n{text.format(*repeated)}\n")


def spec(kind: str, handlers: int) -> Source:
    """Return a spec with so many handlers of one kind."""
    declarations, role = (
        "".join(
            part.format(i=i, next=(i + 1) % handlers, initial="" if i else " (initial)")
            for i in range(handlers)
        )
        for part in KINDS[kind]
    )
    head = f"protocol Big\nrequest Go(v: int)\n{declarations}role Node:\n    x: int\n"
    return Source("big.accord", f"{head}{role}safety s: forall n: Node: n.x >= 0\n")


def main() -> None:
    """Print a row for each kind."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--kinds", nargs="+", choices=[*KINDS, *PARTS], default=[*KINDS, *PARTS])
    parser.add_argument("--factor", type=int, default=10)
    options = parser.parse_args()
    print("| kind | size | CPU seconds | larger size | CPU seconds | per item, relative |")
    print("| --- " * 6 + "|")
    for kind in options.kinds:
        make, size = (spec, _HANDLERS) if kind in KINDS else (grown, PARTS[kind][0])
        compile_source(make(kind, 2))  # loads the code
        large = size * options.factor
        first, second = (_seconds(make(kind, count)) for count in (size, large))
        relative = second / first / options.factor
        print(f"| {kind} | {size} | {first:.2f} | {large} | {second:.2f} | {relative:.1f} |")


def _seconds(source: Source) -> float:
    start = time.process_time()
    compile_source(source)
    return time.process_time() - start


if __name__ == "__main__":
    main()
