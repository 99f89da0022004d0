"""The solver that answers scripts: cvc5 if it is installed, and otherwise Z3.

Limits count the solver's steps, so an answer seldom depends on how busy the machine is.
"""

import hashlib
import math
import time
from collections.abc import Mapping
from contextlib import suppress
from importlib.metadata import PackageNotFoundError, version
from pathlib import Path
from typing import Final, Literal, NamedTuple

lazy import z3

from accordant.proofcheck.cvc5_process import Cvc5

type Answer = Literal["unsat", "sat", "unknown"]
type Options = Mapping[str, str | int | bool]


class _Attempt(NamedTuple):
    """Options, and a time limit for where the solver does not count its steps."""

    options: Options
    seconds: float = math.inf


_QUANTIFIED: Final = {
    "cvc5": (
        _Attempt({"enum-inst": "true", "rlimit": 30_000}, 10.0),
        _Attempt({"finite-model-find": "true", "rlimit": 30_000}, 3.0),
    ),
    "Z3": (_Attempt({"rlimit": 5_000_000}), _Attempt({"rlimit": 20_000_000, "random_seed": 1})),
}
_AS_WRITTEN: Final = {"miniscope-quant": "off", "prenex-quant": "none", "var-elim-quant": "false"}
"""Rewriting the quantifiers of a long conjunction loses its triggers, as in a large upgrade."""

_BY_COLUMNS: Final = {
    "cvc5": (
        _Attempt({**_AS_WRITTEN, "rlimit": 300_000}, 3.0),
        _Attempt({"enum-inst": "true", "rlimit": 300_000}, 10.0),
        # An equation between two options is a quantifier without a trigger, which this removes.
        _Attempt({"cond-var-split-quant": "agg", "rlimit": 300_000}, 10.0),
    ),
    "Z3": (_Attempt({"rlimit": 5_000_000}),),
}
"""Such a script has an equation for each column, so even an easy one takes many steps."""

_DECIDABLE: Final = {
    "cvc5": (_Attempt({"rlimit": 3_000_000}),),
    "Z3": (_Attempt({"rlimit": 100_000_000}),),
}

_REMEMBERED: Final = 200_000
"""The file of remembered answers starts again when it has this many."""


def installed() -> tuple[str, str]:
    """Return the name and the version of the solver to use."""
    with suppress(PackageNotFoundError):
        return "cvc5", version("cvc5")
    return "Z3", version("z3-solver")


class Solver:
    """Answers scripts. The file `memory` has the digests of those that it found unsatisfiable."""

    def __init__(self, name: str, release: str, memory: Path | None = None) -> None:
        self.name, self._release, self._memory = name, release, memory
        self._cvc5 = Cvc5()
        self._run = self._cvc5.run if name == "cvc5" else _z3
        self._known: set[bytes] = set()
        with suppress(OSError):
            self._known = set(memory.read_bytes().split() if memory else ())
            if memory is not None and len(self._known) > _REMEMBERED:
                memory.unlink()

    def answer(
        self,
        script: str,
        deadline: float,
        *,
        decidable: bool,
        finite: bool = False,
        columns: bool = False,
    ) -> Answer:
        """Decide a script, unless `time.monotonic` reaches the deadline."""
        digest = hashlib.sha256(f"{self.name} {self._release}\n{script}".encode()).hexdigest()
        if digest.encode() in self._known:
            return "unsat"
        answer: Answer = "unknown"
        quantified = _BY_COLUMNS if columns else _QUANTIFIED
        for options, seconds in (_DECIDABLE if decidable else quantified)[self.name]:
            left = min(deadline - time.monotonic(), seconds, 2**21)
            wanted = finite or "finite-model-find" not in options
            if wanted and answer == "unknown" and left >= 0.001:
                answer = _answer(self._run(script, options, left))
        if answer == "unsat":
            self._known.add(digest.encode())
            self._remember(digest)
        return answer

    def close(self) -> None:
        """End the solver's process."""
        self._cvc5.close()

    def _remember(self, digest: str) -> None:
        if self._memory is not None:
            with suppress(OSError):
                self._memory.parent.mkdir(parents=True, exist_ok=True)
                with self._memory.open("a", encoding="ascii") as file:
                    file.write(f"{digest}\n")


def _z3(script: str, options: Options, seconds: float) -> str:
    solver = z3.Solver(ctx=z3.Context())
    solver.set(timeout=int(1000 * seconds), **options)
    solver.from_string(script)
    return str(solver.check())


def _answer(printed: str) -> Answer:
    """Return what a solver said. Any further output, such as an error, makes it no answer."""
    return (
        "unsat" if printed.strip() == "unsat" else "sat" if printed.strip() == "sat" else "unknown"
    )
