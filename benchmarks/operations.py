"""How `build` grows with independent operations: `python -m benchmarks.operations [SHAPE…]`.

Each shape repeats one operation that has nothing to do with the others. A row has the CPU time of
`accordant check` and of `accordant build`, with one job and an empty cache.
"""

import argparse
import os
import resource
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from tempfile import TemporaryDirectory


def _each(template: str, size: int) -> str:
    return "".join(template.replace("#", str(number)) for number in range(size))


def calls(size: int) -> str:
    """Each request has a task, which calls its own operation of one service."""
    return (
        "protocol Many\nopaque Key\n"
        + _each("request R#(key: Key)\n", size)
        + "output Done(key: Key)\nservice Db:\n    seen: set Key\n"
        + _each("    operation op#(key: Key): seen += key\n", size)
        + "role Client:\n"
        + _each(
            "    async on request R#(key):\n        await Db.op#(key)\n        output Done(key)\n",
            size,
        )
        + "safety stored: forall k: Key: output Done(k) implies k in Db.seen\n"
    )


def tables(size: int) -> str:
    """As `calls`, but each operation has its own table, output and claim."""
    return (
        "protocol Many\nopaque Key\n"
        + _each("request R#(key: Key)\noutput Done#(key: Key)\n", size)
        + "service Db:\n"
        + _each("    seen#: set Key\n    operation op#(key: Key): seen# += key\n", size)
        + "role Client:\n"
        + _each(
            "    async on request R#(key):\n        await Db.op#(key)\n        output Done#(key)\n",
            size,
        )
        + _each("safety stored#: forall k: Key: output Done#(k) implies k in Db.seen#\n", size)
    )


def variables(size: int) -> str:
    """Each request has a plain handler, with its own variable, output and claim."""
    return (
        "protocol Many\nopaque Key\n"
        + _each("request R#(key: Key)\noutput Done#(key: Key)\n", size)
        + "role Node:\n"
        + _each(
            "    durable seen#: set Key\n"
            "    on request R#(key):\n        seen# += key\n        output Done#(key)\n",
            size,
        )
        + _each(
            "safety stored#: forall k: Key: output Done#(k) implies exists n: Node: k in n.seen#\n",
            size,
        )
    )


def messages(size: int) -> str:
    """Each request has its own message and answer, and needs a lemma about that answer."""
    return (
        "protocol Many\nopaque Key\n"
        + _each("request R#(key: Key)\nmessage Put#(key: Key)\nmessage Ack#(key: Key)\n", size)
        + "output Done(key: Key)\nrole Server single:\n    durable seen: set Key\n"
        + _each("    on Put#(key):\n        seen += key\n        reply Ack#(key)\n", size)
        + "role Client:\n"
        + _each(
            "    on request R#(key): send Put#(key) to Server\n"
            "    on Ack#(key): output Done(key)\n",
            size,
        )
        + "safety stored: forall k: Key: output Done(k) implies k in Server.seen\n"
    )


SHAPES: dict[str, Callable[[int], str]] = {
    shape.__name__: shape for shape in (calls, tables, variables, messages)
}


def _run(folder: str, *arguments: str) -> tuple[float, int]:
    """Return the CPU seconds and the exit code of a command."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    done = subprocess.run(
        [sys.executable, "-m", "accordant", *arguments],
        cwd=folder,
        env={**os.environ, "ACCORDANT_CACHE": str(Path(folder, "cache"))},
        capture_output=True,
        check=False,
    )
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime, done.returncode


def main() -> None:
    """Print a row for each shape and size."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("shapes", nargs="*", metavar="SHAPE", help=", ".join(SHAPES))
    parser.add_argument("--sizes", nargs="+", type=int, default=[10, 20, 40])
    parser.add_argument("--timeout", default="300", help="seconds for each build")
    options = parser.parse_args()
    if not set(options.shapes) <= set(SHAPES):
        parser.error(f"the shapes are {', '.join(SHAPES)}")
    print("| shape | operations | check | build | build per operation | exit code |")
    print("| --- " * 6 + "|")
    for shape in options.shapes or SHAPES:
        for size in options.sizes:
            with TemporaryDirectory() as folder:
                Path(folder, "many.accord").write_text(SHAPES[shape](size), encoding="utf-8")
                checking, _ = _run(folder, "check", "many.accord")
                building, code = _run(
                    folder, "build", "many.accord", "--jobs", "1", "--timeout", options.timeout
                )
            print(
                f"| {shape} | {size} | {checking:.1f} | {building:.1f} "
                f"| {building / size:.2f} | {code} |",
                flush=True,
            )


if __name__ == "__main__":
    main()
