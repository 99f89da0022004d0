"""How the time to compile a spec grows with its handlers: `python -m benchmarks.compiling`.

A row has the processor time to parse, check and lower a spec, and the time per handler as a
multiple of that at the first size. The multiple stays near 1 if compiling is linear.
"""

from __future__ import annotations

import argparse
import time
from typing import Final

from accordant.diagnostics import Source
from accordant.frontend import compile_source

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
    """Print a row for each kind and size."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--kinds", nargs="+", choices=KINDS, default=list(KINDS))
    parser.add_argument("--sizes", nargs="+", type=int, default=[250, 1000, 2000])
    options = parser.parse_args()
    compile_source(spec("guards", 1))  # loads the parser
    print("| kind | handlers | CPU seconds | per handler, relative |")
    print("| --- " * 4 + "|")
    for kind in options.kinds:
        each = []
        for size in options.sizes:
            source, start = spec(kind, size), time.process_time()
            compile_source(source)
            seconds = time.process_time() - start
            each.append(seconds / size)
            print(f"| {kind} | {size} | {seconds:.2f} | {each[-1] / each[0]:.2f} |", flush=True)


if __name__ == "__main__":
    main()
