"""The specs that the source names as the reason for one of its parts.

A spec is named where a reader of the part looks: in the docstring of its function, class or module,
or in the comment above a row of `prove/solvers/attempts.py`. The sentence has one of these forms:

    Needed by tests/inference/derived/outbox.accord.
    Needed by tests/inference/logs/terms.accord without its proof.
    Needed by tests/inference/logs/fetch.accord with its inferred invariants.
    Needed by `GUARD` in tests/inference/derived/specs.py.

It may end in ", in a quick round" or in ", for `infer`". Otherwise it is about a plain `verify`.
"""

import re
from argparse import ArgumentTypeError
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path
from typing import Final, NamedTuple

import accordant
from accordant.diagnostics import Source, SpecError
from accordant.diagnostics.render import render
from accordant.frontend import compile_file

from benchmarks.proofless import without_proof
from benchmarks.refute import without_scenarios

ROOT: Final = Path(__file__).parents[2]

_NEEDED_BY: Final = re.compile(
    r"Needed by (?:`(?P<constant>\w+)` in )?(?P<path>[\w/]+\.(?:accord|py))"
    r"(?P<bare> without its proof)?(?P<written> with its inferred invariants)?"
    r"(?P<quick>, in a quick round)?(?P<inferred>, for `infer`)?"
)

_SECONDS: Final = 3600


class Spec(NamedTuple):
    """A file, or a `constant` of a Python module.

    A `bare` one loses its proof and scenarios. A `written` one then gets the proof of `infer`.
    """

    path: str
    constant: str | None = None
    bare: bool = False
    written: bool = False
    quick: bool = False
    inferred: bool = False

    @property
    def title(self) -> str:
        """Its name in a table."""
        return self.constant or Path(self.path).stem

    def file(self, folder: Path) -> Path:
        """Return the file to verify. If the repository has none, write it into a folder."""
        if self.constant is not None:
            module = import_module(self.path.removesuffix(".py").replace("/", "."))
            text = getattr(module, self.constant)
        elif self.bare or self.written:
            text = (ROOT / self.path).read_text("utf-8")
        else:
            return ROOT / self.path
        if self.bare or self.written:
            text = without_scenarios(without_proof(Source(self.path, text)).text)
        copy = folder / "spec.accord"
        copy.write_text(text, "utf-8")
        if self.written:
            accordant.infer(copy, write=True, jobs=1, cache=False, time=_SECONDS)
        return copy

    def status(self, file: Path, cache: Path) -> str:
        """Return the status of `verify` on its `file`, or whether `infer` has proved liveness."""
        if self.inferred:
            proofs = accordant.infer(file, jobs=1, cache=cache, time=_SECONDS).proofs
            return "proved" if proofs else "unknown"
        result = accordant.verify(file, jobs=1, cache=cache, timeout=_SECONDS, quick=self.quick)
        return result.status


def spec_file(argument: str) -> Spec:
    """Return the spec of a path on the command line, which must compile."""
    try:
        compile_file(Path(argument))
    except SpecError as error:
        raise ArgumentTypeError(f"\n{render(error.diagnostics, color=False)}") from error
    return Spec(str(Path(argument).resolve()))


def specs_named_in(text: str) -> Iterator[Spec]:
    """Yield the spec of each sentence that begins with "Needed by"."""
    for found in _NEEDED_BY.finditer(" ".join(text.split())):
        yield Spec(
            found["path"],
            found["constant"],
            bare=bool(found["bare"]),
            written=bool(found["written"]),
            quick=bool(found["quick"]),
            inferred=bool(found["inferred"]),
        )
