"""The parts that can be switched off, and the spec that needs each one.

That spec is named where a reader of the part looks: in the docstring of its function, class or
module. The sentence has one of these forms:

    Needed by tests/inference/derived/outbox.accord.
    Needed by tests/inference/logs/terms.accord without its proof.
    Needed by `GUARD` in tests/inference/derived/specs.py.

It may end in ", in a quick round" or in ", for `infer`". Otherwise it is about a plain `verify`.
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
from accordant.native.build import NoCompiler
from accordant.prove.attempts import TABLES, Attempt
from accordant.verdict import Unknown

from benchmarks.proofless import without_proof
from benchmarks.prover import name_of
from benchmarks.refute import without_scenarios

ROOT: Final = Path(__file__).parents[2]

_NEEDED_BY: Final = re.compile(
    r"Needed by (?:`(?P<constant>\w+)` in )?(?P<path>[\w/]+\.(?:accord|py))"
    r"(?P<bare> without its proof)?(?P<quick>, in a quick round)?(?P<inferred>, for `infer`)?"
)


class Spec(NamedTuple):
    """A file, or a `constant` of a Python module. A `bare` one loses its proof and scenarios."""

    path: str
    constant: str | None = None
    bare: bool = False
    quick: bool = False
    inferred: bool = False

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


class Stubbed(NamedTuple):
    """A part that is off while a `stub` replaces the `target`, a name within `accordant`."""

    target: str
    stub: object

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


def _unknown(*arguments: object) -> Unknown:
    return Unknown("this check is switched off")


def _no_compiler(*arguments: object) -> None:
    raise NoCompiler("this search is switched off")


PARTS: Final[dict[str, Stubbed | Rows]] = {
    # Searches for counterexamples.
    "walks": Stubbed("modelcheck.random_walks.Walks.violations", _empty),
    "width": Stubbed("modelcheck.width.instances.WidthSearch.violation", _none),
    "few-faults": Stubbed("modelcheck.width.instances.WidthSearch.add", _none),
    "beam": Stubbed("modelcheck.explicit.reachability._PASSES", ((0, float("inf")),)),
    "novelty": Stubbed("modelcheck.explicit.deep.DeepSearch.violation", _none),
    "bmc": Stubbed("modelcheck.bmc.symbolic_search.SymbolicSearch.violation", _none),
    "breadth-first": Stubbed("modelcheck.explicit.reachability.Sweep._begins_breadth_first", _none),
    "native-scenarios": Stubbed("modelcheck.scenarios.search.seek", _no_compiler),
    "linearizability": Stubbed("modelcheck.linearizability.check.decide", _unknown),
    "lassos": Stubbed("modelcheck.liveness.eventually._LeadsTo.verdict", _unknown),
    "stable": Stubbed("modelcheck.liveness.stable.check.StableNetwork.verdict", _unknown),
    "possible": Stubbed("modelcheck.liveness.possible._Reachability.verdict", _unknown),
    "livelocks": Stubbed("modelcheck.liveness.eventually.find_livelock", _none),
    "new-values": Stubbed("modelcheck.liveness.new_values.search.search", lambda *_: Findings()),
    "simpler-zones": Stubbed("modelcheck.liveness.zone_graphs._Graphs.counterexample", _none),
    # Sources of inferred lemmas.
    "first-try": Stubbed("inference.first_try.first_try", _none),
    "general": Stubbed("inference.counterexample_sources.General._search", _no_proof),
    "bounded": Stubbed("inference.counterexample_sources.Bounded._search", _no_proof),
    "log-schema": Stubbed("inference.counterexample_sources.find_log", _none),
    "mined": Stubbed("inference.candidate_sources.Mined._search", _no_proof),
    "abstraction": Stubbed("inference.numeric.search.NumericSearch._add_hints", _none),
    "backward": Stubbed("inference.candidate_sources.Backward._search", _no_proof),
    "replicated": Stubbed("inference.candidate_sources.Replicated._search", _no_proof),
    "simplifications": Stubbed("inference.schedule.simplifications", _empty),
    "quorum-facts": Stubbed("inference.quorum_facts._claims", _empty),
    "liveness-inference": Stubbed("pipeline.infer.infer_proofs", _empty),
    # Families of derived lemmas.
    "write-once": Stubbed("inference.derived.write_once.WriteOnce.conditions", _empty),
    "dataflow": Stubbed("inference.derived.derivation.lemmas", _empty),
    "fresh": Stubbed("inference.derived.fresh.lemmas", _empty),
    "agreement": Stubbed("inference.derived.agreement.lemmas", _empty),
    "consumed": Stubbed("inference.derived.consumed.lemmas", _empty),
    "rings": Stubbed("inference.derived.rings.lemmas", _empty),
    "late-calls": Stubbed("inference.derived.derivation.of_late_calls", _empty),
    "preconditions": Stubbed("inference.derived.derivation.preconditions", _empty),
    "outputs": Stubbed("inference.derived.derivation.of_outputs", _empty),
    "second-preconditions": Stubbed("inference.derived.derivation.of_preconditions", _empty),
    "counters": Stubbed("inference.derived.places.of_variables", _empty),
    "issuers": Stubbed("inference.derived.places.kept", _none),
    "stages": Stubbed("inference.derived.stages.Stages.passed", _empty),
    # Engines of the prover.
    "direct": Stubbed("prove.direct.Direct.prove", _none),
    "e-matching": Rows("prove.triggers", lambda _, row: row.engine in ("forward", "both ways")),
    "model-based": Rows("prove.instantiation", lambda _, row: row.is_model_based),
    "list-laws": Rows(
        "prove.attempts._lists_by_laws",
        lambda table, row: table == "lists" and row.engine != "direct",
    ),
}


def part_named(name: str) -> Stubbed | Rows | None:
    """Return one of the `PARTS`, or a single row as `benchmarks.prover --attempts` prints it."""

    def matches(table: str, row: Attempt) -> bool:
        return name == f"{table}: {name_of(row)}"

    if any(matches(table, row) for table, rows in TABLES.items() for row in rows):
        return Rows("prove.attempts", matches)
    return PARTS.get(name)


def specs_named_in(text: str) -> Iterator[Spec]:
    """Yield the spec of each sentence that begins with "Needed by"."""
    for found in _NEEDED_BY.finditer(" ".join(text.split())):
        yield Spec(
            found["path"],
            found["constant"],
            bare=bool(found["bare"]),
            quick=bool(found["quick"]),
            inferred=bool(found["inferred"]),
        )


def spec_needing(part: Stubbed | Rows) -> Spec | None:
    """Return the spec in the docstring of a part's target, or else of its class or module."""
    name = f"accordant.{part.target}"
    target = resolve_name(name)
    parent = resolve_name(name.rpartition(".")[0])
    classes = [parent] if inspect.isclass(parent) else []
    owners = (target, *classes, inspect.getmodule(target), inspect.getmodule(parent))
    return next(specs_named_in(" ".join(owner.__doc__ or "" for owner in owners)), None)
