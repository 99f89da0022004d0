"""The findings with which the proof of a compiled spec begins."""

from collections.abc import Mapping

from accordant.frontend import Compiled
from accordant.model.system import Eventuality, Model
from accordant.prove.obligations import Findings, StuckSearch
from accordant.verdict import Key
lazy from accordant.pipeline.proof.liveness import StuckRuns


def findings_of(spec: Compiled, suspects: frozenset[Key] = frozenset()) -> Findings:
    """Return findings that can simulate the spec. The simulator is loaded only when they do."""

    def simulation(
        model: Model, claim: Eventuality, seed: int, sizes: Mapping[str, int]
    ) -> StuckSearch:
        return StuckRuns(spec.protocol, model, claim, seed, sizes)

    return Findings(suspects=suspects, simulation=simulation)
