"""The parts that can be switched off, and the spec that needs each one.

That spec is named where a reader of the part looks: in the docstring of its function, class or
module. The sentence has one of these forms:

    Needed by tests/inference/derived/outbox.accord.
    Needed by tests/inference/logs/terms.accord without its proof.
    Needed by `GUARD` in tests/inference/derived/specs.py.
"""

from __future__ import annotations

import inspect
import re
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from importlib import import_module
from pathlib import Path
from pkgutil import resolve_name
from typing import Final, NamedTuple
from unittest.mock import patch

from accordant.deadline import spend
from accordant.diagnostics import Source
from accordant.modelcheck.liveness.new_values.search import Findings
from accordant.prove.attempts import TABLES, Attempt

from benchmarks.proofless import without_proof
from benchmarks.prover import name_of
from benchmarks.refute import without_scenarios

ROOT: Final = Path(__file__).parents[2]

_NEEDED_BY: Final = re.compile(
    r"Needed by (?:`(?P<constant>\w+)` in )?(?P<path>[\w/]+\.(?:accord|py))"
    r"(?P<bare> without its proof)?"
)


class Spec(NamedTuple):
    """A file, or a `constant` of a Python module. A `bare` one loses its proof and scenarios."""

    path: str
    constant: str | None = None
    bare: bool = False

    def file(self, folder: Path) -> Path:
        """Return the file to verify. If the repository has none, write it into a folder."""
        if self.constant is not None:
            module = import_module(self.path.removesuffix(".py").replace("/", "."))
            text = getattr(module, self.constant)
        elif self.bare:
            text = (ROOT / self.path).read_text("utf-8")
        else:
            return ROOT / self.path
        if self.bare:
            text = without_scenarios(without_proof(Source(self.path, text)).text)
        copy = folder / "spec.accord"
        copy.write_text(text, "utf-8")
        return copy


class Function(NamedTuple):
    """A part that is off while a `stub` replaces the `target`, a name within `accordant`."""

    target: str
    stub: Callable[..., object]

    def off(self) -> AbstractContextManager[object]:
        """Return a context in which this process runs without the part."""
        return patch(f"accordant.{self.target}", self.stub)


class Rows(NamedTuple):
    """The attempts that `matches` accepts, given their table. The `target` describes them."""

    target: str
    matches: Callable[[str, Attempt], bool]

    def off(self) -> AbstractContextManager[object]:
        """Return a context in which this process runs without the rows."""
        kept = {
            table: tuple(row for row in rows if not self.matches(table, row))
            for table, rows in TABLES.items()
        }
        return patch("accordant.prove.prover.TABLES", kept)


def _none(*arguments: object, **keywords: object) -> None:
    spend(0.001)  # searches take turns until their work is used up


def _empty(*arguments: object, **keywords: object) -> Iterator[object]:
    spend(0.001)
    return iter(())


def _no_proof(source: object) -> str:
    return "this source of lemmas is switched off"


PARTS: Final[dict[str, Function | Rows]] = {
    # Searches for counterexamples.
    "walks": Function("modelcheck.random_walks.Walks.violations", _empty),
    "width": Function("modelcheck.width.instances.WidthSearch.violation", _none),
    "few-faults": Function("modelcheck.width.instances.WidthSearch.add", _none),
    "beam": Function("modelcheck.explicit.reachability.Sweep.first_violation", _none),
    "novelty": Function("modelcheck.explicit.deep.DeepSearch.violation", _none),
    "bmc": Function("modelcheck.bmc.symbolic_search.SymbolicSearch.violation", _none),
    "livelocks": Function("modelcheck.liveness.eventually.find_livelock", _none),
    "new-values": Function("modelcheck.liveness.new_values.search.search", lambda *_: Findings()),
    "simpler-zones": Function("modelcheck.liveness.zone_graphs._Graphs.counterexample", _none),
    # Sources of inferred lemmas.
    "first-try": Function("inference.first_try.first_try", _none),
    "general": Function("inference.counterexample_sources.General._search", _no_proof),
    "bounded": Function("inference.counterexample_sources.Bounded._search", _no_proof),
    "log-schema": Function("inference.counterexample_sources.find_log", _none),
    "mined": Function("inference.candidate_sources.Mined._search", _no_proof),
    "abstraction": Function("inference.numeric.search.NumericSearch._add_hints", _none),
    "backward": Function("inference.candidate_sources.Backward._search", _no_proof),
    "replicated": Function("inference.candidate_sources.Replicated._search", _no_proof),
    "simplifications": Function("inference.schedule.simplifications", _empty),
    # Families of derived lemmas.
    "write-once": Function("inference.derived.write_once.WriteOnce.conditions", _empty),
    "dataflow": Function("inference.derived.derivation.lemmas", _empty),
    "fresh": Function("inference.derived.fresh.lemmas", _empty),
    "agreement": Function("inference.derived.agreement.lemmas", _empty),
    "consumed": Function("inference.derived.consumed.lemmas", _empty),
    "rings": Function("inference.derived.rings.lemmas", _empty),
    "late-calls": Function("inference.derived.derivation.of_late_calls", _empty),
    "preconditions": Function("inference.derived.derivation.preconditions", _empty),
    "outputs": Function("inference.derived.derivation.of_outputs", _empty),
    "second-preconditions": Function("inference.derived.derivation.of_preconditions", _empty),
    "counters": Function("inference.derived.places.of_variables", _empty),
    "issuers": Function("inference.derived.places.kept", _none),
    "stages": Function("inference.derived.stages.Stages.passed", _empty),
    # Engines of the prover.
    "direct": Function("prove.direct.Direct.prove", _none),
    "e-matching": Rows("prove.triggers", lambda _, row: row.engine in ("forward", "both ways")),
    "model-based": Rows("prove.instantiation", lambda _, row: row.is_model_based),
    "list-laws": Rows(
        "prove.attempts._lists_by_laws",
        lambda table, row: table == "lists" and row.engine != "direct",
    ),
}


def part_named(name: str) -> Function | Rows | None:
    """Return one of the `PARTS`, or a single row as `benchmarks.prover --attempts` prints it."""

    def matches(table: str, row: Attempt) -> bool:
        return name == f"{table}: {name_of(row)}"

    if any(matches(table, row) for table, rows in TABLES.items() for row in rows):
        return Rows("prove.attempts", matches)
    return PARTS.get(name)


def specs_named_in(text: str) -> Iterator[Spec]:
    """Yield the spec of each sentence that begins with "Needed by"."""
    for found in _NEEDED_BY.finditer(" ".join(text.split())):
        yield Spec(found["path"], found["constant"], bool(found["bare"]))


def spec_needing(part: Function | Rows) -> Spec | None:
    """Return the spec in the docstring of a part's target, or else of its class or module."""
    name = f"accordant.{part.target}"
    target = resolve_name(name)
    parent = resolve_name(name.rpartition(".")[0])
    owners = (target, parent, inspect.getmodule(target))
    return next(specs_named_in(" ".join(owner.__doc__ or "" for owner in owners)), None)
