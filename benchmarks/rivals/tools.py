"""How each checker is run. Each returns the number of distinct states, or else what went wrong."""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path

from benchmarks.rivals.models import Instance

GIGABYTES = 4
"""The memory that each checker may use for states."""

JAVA = ("-XX:+UseParallelGC", f"-Xmx{GIGABYTES}g")
"""The collector that TLC asks for."""


def run_tlc(
    jar: Path, module: Path, *options: str, java: Sequence[str] = JAVA, seconds: float | None = None
) -> int | str:
    """Check a module that has its configuration beside it. A failed check gives `violated`."""
    with tempfile.TemporaryDirectory() as states:
        command = ["java", *java, "-cp", str(jar.resolve()), "tlc2.TLC", "-metadir", states]
        try:
            printed = _run([*command, *options, module.name], module.parent, seconds)
        except subprocess.TimeoutExpired:
            return "out of time"
    if "No error has been found" in printed:
        return int(re.findall(r"(\d+) distinct states found", printed.replace(",", ""))[-1])
    violated = re.search(r"Invariant \w+ is violated|first argument of Assert evaluated", printed)
    return "violated" if violated else printed[max(0, printed.find("rror") - 1) :][:1500]


def accordant(instance: Instance, directory: Path) -> int | str:
    """Run `accordant explore` with an empty cache. It uses every processor that it is given."""
    command = [sys.executable, "-m", "accordant", "explore", str(instance.spec), "--all-names"]
    done = subprocess.run(
        [*command, "--size", instance.size, "--memory", str(GIGABYTES), "--json"],
        env={**os.environ, "ACCORDANT_CACHE": str(directory)},
        capture_output=True,
        text=True,
        check=False,
    )
    if done.returncode:
        return f"exit code {done.returncode}\n{done.stdout}{done.stderr}"
    return sum(int(one["states"]) for one in json.loads(done.stdout)["instances"])


def tlc(instance: Instance, directory: Path, jar: Path, workers: int) -> int | str:
    """Run TLC on the instance. Like the others, it does not look for deadlocks."""
    constants = [
        *(
            f"{name} = {{{', '.join(f'{name.lower()}{i}' for i in range(size))}}}"
            for name, size in instance.sets.items()
        ),
        *(f"{name} = {number}" for name, number in instance.numbers.items()),
        *(f"{name} = {name}" for name in instance.values),
    ]
    module = Path(shutil.copy(instance.module, directory))
    module.with_suffix(".cfg").write_text(
        f"CONSTANTS {' '.join(constants)}\nINIT Init\nNEXT Next\nINVARIANT {instance.invariant}\n",
        encoding="utf-8",
    )
    return run_tlc(jar, module, "-workers", str(workers), "-deadlock")


def spin(instance: Instance, directory: Path, workers: int | None = None) -> int | str:
    """Generate, compile and run SPIN's verifier.

    Without `workers` it is the usual depth-first search, which stores states exactly. Its hash
    compaction (-DHC4) has a 32-bit hash, and misses over 1% of a million states of the Paxos. With
    `workers` it is the parallel breadth-first search, which stores hashes, as the other tools do.
    """
    shutil.copy(instance.promela, directory)
    (directory / "sizes.h").write_text(_sizes(instance), encoding="utf-8")
    # There is one process, so partial-order reduction has nothing to gain.
    flags = ["-O2", "-w", "-DSAFETY", "-DNOREDUCE", "-DNOFAIR", "-DNOBOUNDCHECK"]
    flags.append(f"-DMEMLIM={GIGABYTES << 10}")
    options = ["-E", "-n", f"-w{(instance.states * 5 // 4).bit_length()}"]
    if workers:
        flags.append("-DBFS_PAR")
        options.append(f"-u{workers}")
    for command, made in (
        (["spin", "-a", instance.promela.name], "pan.c"),
        (["cc", *flags, "-o", "pan", "pan.c"], "pan"),
    ):
        printed = _run(command, directory)
        if not (directory / made).exists():
            return printed
    printed = _run(["./pan", *options], directory)
    stored = re.search(r"(\S+) states, stored", printed)
    if not stored or "errors: 0" not in printed or re.search("not completed|too small", printed):
        return printed
    return int(float(stored[1]))


def _sizes(instance: Instance) -> str:
    """Return the constants for Promela, which has no quantifiers, and macros that stand for them.

    `EACH_N(F, x)` is `F(0, x) … F(N - 1, x)`. A macro cannot be nested in itself, so `OTHER_N` is
    a second one.
    """
    lines = []
    for name, size in {**instance.sets, **instance.numbers}.items():
        calls = " ".join(f"F({i}, __VA_ARGS__)" for i in range(size))
        lines += [f"{name} {size}", f"EACH_{name}(F, ...) {calls}", f"OTHER_{name}(F, ...) {calls}"]
    return "".join(f"#define {line}\n" for line in lines)


def _run(command: Sequence[str], directory: Path, seconds: float | None = None) -> str:
    done = subprocess.run(
        command, cwd=directory, capture_output=True, text=True, timeout=seconds, check=False
    )
    return done.stdout + done.stderr
