"""Tests in which the user's own code plays some nodes."""

from collections.abc import Mapping
from pathlib import Path
from random import Random
from typing import Any

import pytest
from accordant_common.errors import AccordantError
from accordant_runtime.cluster.errors import ClusterFailure
from accordant_runtime.cluster.simulated import SimulatedCluster
from accordant_runtime.contract import Message, NodeId

from accordant.api.functions import simulate
from accordant.api.results import SimulateResult
from accordant.model.system import Model
from accordant.options.kinds import PathLike
from accordant.testing.model_based.cast import Cast, Player
from accordant.testing.model_based.monitor import PlayedMonitor


def run_model_based_test(
    directory: Path, module: PathLike, play: Mapping[str, Player], **options: Any
) -> SimulateResult:
    """Fail the test with the report of `simulate`, unless that passes."""
    options.setdefault("save", directory / "violation.json")
    try:
        result = simulate(module, play=play, **options)
    except AccordantError as error:
        text = str(error)
    else:
        if result.ok:
            return result
        text = result.text
    pytest.fail(text, pytrace=False)


class PlayedCluster(SimulatedCluster):
    """A simulated cluster with the played nodes of `cast`."""

    def __init__(self, cast: Cast, model: Model, omissions: bool, **options: Any) -> None:
        monitor = PlayedMonitor(model, cast, (), omissions=omissions)
        super().__init__(cast.module, observer=monitor, **options)
        cast.check(self._cluster)
        self._cast = cast
        monitor.application = _Configured(self._answers)

    async def variables(self, node: NodeId) -> dict[str, Any]:
        """Return the variables of a generated node."""
        if node in self._cast.nodes:
            raise ClusterFailure(f"{node} is played by other code, whose variables cannot be read")
        return await super().variables(node)


class _Configured:
    """An application with the answers that the test has set."""

    def __init__(self, answers: Mapping[NodeId, Mapping[str, object]]) -> None:
        self._answers = answers

    def answer(self, node: NodeId, name: str, question: Message, random: Random) -> object:
        if name not in self._answers[node]:
            raise ClusterFailure(f"{node} asks {name}, but no answer is configured")
        return self._answers[node][name]
