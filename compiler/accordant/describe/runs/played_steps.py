"""A run with played nodes, for an HTML page."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from accordant_runtime.contract import Effects, Module, NodeId, Role
from accordant_runtime.schedule import Schedule
from accordant_runtime.step import Crash, Forge, Restart, Step

from accordant.describe import common
from accordant.describe.counterexamples.asked import Asked
from accordant.describe.runs.step_log import StepLog
from accordant.model.system import Model
from accordant.report.html.document import Execution
from accordant.report.html.runs import claim_lines, ending_of, titled
from accordant.testing.model_based.campaign import Played, play_schedule
from accordant.testing.model_based.cast import Cast
from accordant.testing.model_based.connection import PlayError
from accordant.testing.model_based.monitor import PlayedMonitor


class _Writing(PlayedMonitor):
    """A monitor that also writes the steps down."""

    log: StepLog
    schedule: Schedule

    def begin(self, module: Module, cluster: Any, code: Mapping[NodeId, Role]) -> None:
        super().begin(module, cluster, code)
        self._opaque = self.cast.played(cluster)
        self._following = Asked(self.cast.generated, self.schedule, self._opaque)
        self.log = StepLog(self, opaque=self._opaque, model=self.model)
        self.log.begin(module, cluster, code)

    def before(self, step: Step, code: Role) -> None:
        super().before(step, code)
        self.log.before(step, code)

    def after(self, step: Step, code: Role, effects: Effects | None) -> bool:
        stops = super().after(step, code, effects)
        if step.node in self._opaque and not isinstance(step, Crash | Restart | Forge):
            step = replace(step, answers=tuple(self.answers[-1].items()))
        self.log.after(self._following.take(step), code, effects)
        return stops


def played_execution(
    model: Model, cast: Cast, run: Played | None, *, invariants: bool, omissions: bool
) -> Execution | None:
    """Return the steps of a run, which is played once more; None if the code no longer starts."""
    if run is None:
        return None
    played = cast.played(run.schedule.cluster)
    roles = sorted(set(played.values()))
    monitor = _Writing(model, cast, roles, invariants=invariants, omissions=omissions)
    monitor.schedule = run.schedule
    try:
        with cast.running():
            found = play_schedule(monitor, run.schedule).violation
    except PlayError:
        return None
    remarks = [f"Played by your code, whose variables are not shown: {', '.join(played)}."]
    if (found and found.name) != (run.violation and run.violation.name):
        remarks.append("The code behaved differently when the schedule was replayed for this page.")
    if found is None:
        return monitor.log.execution("One of the runs", "plain", remarks=tuple(remarks))
    return monitor.log.execution(
        titled(found.kind, found.name),
        "bad",
        remarks=tuple(remarks),
        ending=ending_of(found.kind, found.name, found.detail),
        ending_lines=claim_lines(common.claims(model), found.name),
    )
