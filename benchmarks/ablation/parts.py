"""The parts that can be switched off, and the spec that needs each one."""

import inspect
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from pkgutil import resolve_name
from typing import Final, NamedTuple
from unittest.mock import patch

from accordant.deadline import spend
from accordant.modelcheck.liveness.new_values.lasso_search import Findings
from accordant.native.build import NoCompiler
from accordant.prove.solvers.attempts import HIGHEST, TABLES, Attempt
from accordant.verdict import Unknown

from benchmarks.ablation.specs import Spec, specs_named_in
from benchmarks.prover import name_of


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
        return patch("accordant.prove.solvers.prover.TABLES", kept)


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
    "novelty": Stubbed("modelcheck.bugs.search.NoveltySearch.find", _none),
    "bmc": Stubbed("modelcheck.small_instance.bounded_search.SymbolicSearch.violation", _none),
    "native-scenarios": Stubbed("modelcheck.scenarios.check.seek", _no_compiler),
    "linearizability": Stubbed("modelcheck.linearizability.check.decide", _unknown),
    "lassos": Stubbed("modelcheck.liveness.eventually._LeadsTo.verdict", _unknown),
    "stable": Stubbed("modelcheck.liveness.stable.check.StableNetwork.verdict", _unknown),
    "possible": Stubbed("modelcheck.liveness.possible._Reachability.verdict", _unknown),
    "livelocks": Stubbed("modelcheck.liveness.eventually.find_livelock", _none),
    "probe": Stubbed("modelcheck.liveness.probe._DeepStateSearch.counterexample", _none),
    "new-values": Stubbed(
        "modelcheck.liveness.new_values.lasso_search.search", lambda *_: Findings()
    ),
    # Sources of inferred lemmas.
    "general": Stubbed("inference.counterexample_sources.General._search", _no_proof),
    "bounded": Stubbed("inference.counterexample_sources.Bounded._search", _no_proof),
    "log-schema": Stubbed("inference.counterexample_sources.find_log", _none),
    "mined": Stubbed("inference.candidate_sources.Mined._search", _no_proof),
    "backward": Stubbed("inference.candidate_sources.Backward._search", _no_proof),
    "replicated": Stubbed("inference.candidate_sources.Replicated._search", _no_proof),
    "simplifications": Stubbed("inference.schedule.simplifications", _empty),
    "quorum-facts": Stubbed("inference.quorum_facts._claims", _empty),
    "seeds": Stubbed("inference.source.seeds", lambda *_: []),
    "liveness-lemmas": Stubbed(
        "pipeline.proof.liveness.liveness_additions._derived", lambda *_: []
    ),
    # Families of derived lemmas.
    "dataflow": Stubbed("inference.derived.derivation.lemmas", _empty),
    "fresh": Stubbed("inference.derived.fresh.lemmas", _empty),
    "agreement": Stubbed("inference.derived.agreement.lemmas", _empty),
    "consumed": Stubbed("inference.derived.consumed.lemmas", _empty),
    "locks": Stubbed("inference.derived.locks.lemmas", _empty),
    "at-most-one": Stubbed("inference.derived.at_most_one.lemmas", _empty),
    "exchanges": Stubbed("inference.derived.exchanges.lemmas", _empty),
    "other-members": Stubbed("inference.derived.other_members.lemmas", _empty),
    "pairs": Stubbed("inference.derived.pairs.lemmas", _empty),
    "late-calls": Stubbed("inference.derived.derivation.of_late_calls", _empty),
    "preconditions": Stubbed("inference.derived.derivation.preconditions", _empty),
    "outputs": Stubbed("inference.derived.derivation.of_outputs", _empty),
    "second-preconditions": Stubbed("inference.derived.derivation.of_preconditions", _empty),
    "counters": Stubbed("inference.derived.analysis.places.of_variables", _empty),
    "issuers": Stubbed("inference.derived.analysis.places.kept", _none),
    "stages": Stubbed("inference.derived.analysis.stages.Stages.passed", _empty),
    # Engines of the prover, and its choices of what to give them.
    "light": Stubbed("prove.light.attempt.Light._by_matching", lambda *_: ("unknown", frozenset())),
    "relevance": Stubbed("prove.light.relevance.Relevance._holds_without", _none),
    "parts": Stubbed("prove.hypotheses.parts.Parts.theory_for", _none),
    "without-maps": Stubbed("prove.hypotheses.without_maps.FirstOrder.task", _none),
    "corollaries": Stubbed("prove.solving.corollaries.Corollaries.derive", _none),
    "corollaries-first": Stubbed("prove.solving.corollaries.Corollaries.beforehand", lambda *_: {}),
    "advisor": Stubbed("pipeline.proof.obligations.induction.lacks_hints", _none),
    "retries": Rows("prove.solvers.attempts._with_retries", lambda _, row: row.efforts == HIGHEST),
    "direct": Stubbed("prove.solvers.direct.Direct.prove", _none),
    "e-matching": Rows(
        "prove.encoding.triggers", lambda _, row: row.engine in ("forward", "both ways")
    ),
    "model-based": Rows("prove.solvers.instantiation", lambda _, row: row.is_model_based),
    "list-laws": Rows(
        "prove.solvers.attempts._lists_by_laws",
        lambda table, row: table == "lists" and row.engine != "direct",
    ),
}


def row_name(table: str, row: Attempt) -> str:
    """Return a row in words. A repetition in the highest effort has the name of its original."""
    if row.efforts == HIGHEST:
        repetitions = [one for one in TABLES[table] if one.efforts == HIGHEST]
        originals = [one for one in TABLES[table] if one.repeated]
        row = originals[repetitions.index(row) % len(originals)]
    return f"{table}: {name_of(row)}"


def _single(name: str) -> Rows:
    return Rows("prove.solvers.attempts", lambda table, row: row_name(table, row) == name)


ROWS: Final = {
    row_name(table, row): _single(row_name(table, row))
    for table, rows in TABLES.items()
    for row in rows
}


def part_named(name: str) -> Stubbed | Rows | None:
    """Return one of the `PARTS` or `ROWS`."""
    return PARTS.get(name) or ROWS.get(name)


def spec_needing(part: Stubbed | Rows) -> Spec | None:
    """Return the spec in the docstring of a part's target, or else of its class or module."""
    name = f"accordant.{part.target}"
    target = resolve_name(name)
    parent = resolve_name(name.rpartition(".")[0])
    classes = [parent] if inspect.isclass(parent) else []
    owners = (target, *classes, inspect.getmodule(target), inspect.getmodule(parent))
    return next(specs_named_in(" ".join(owner.__doc__ or "" for owner in owners)), None)
