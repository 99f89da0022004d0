"""Runs of a random spec's code beside its model, and the proof obligations that they refute."""

from collections.abc import Hashable, Mapping
from dataclasses import dataclass, field
from typing import Any

from accordant.conformance import CheckingError, Monitor
from accordant.conformance.monitor import trigger_name
from accordant.model.system import Action, Model
from accordant.model.term import Var
from accordant_runtime.contract import Role
from accordant_runtime.membership import ClusterError, make_cluster
from accordant_runtime.simulation.simulator import simulate
from accordant_runtime.step import Step

from tests.end_to_end.compiling import Built
from tests.end_to_end.test_code_is_model import FAULTS, drawn


@dataclass
class Observed:
    """What runs have shown to be false.

    `refuted` has obligations by their claim and action (None: the initial state), each with the
    properties that were false before that step. A proof must depend on one of those.
    """

    broken: set[str] = field(default_factory=set)
    refuted: dict[tuple[str, str | None], frozenset[str]] = field(default_factory=dict)
    steps: int = 0


class _Witness(Monitor):
    """A monitor that notes false properties and continues: most random ones fail at once."""

    def __init__(self, model: Model, observed: Observed) -> None:
        super().__init__(model, check="end")
        self._observed = observed
        self._last: Step | None = None

    def _false(self) -> frozenset[str]:
        properties = self._machine.properties
        return frozenset(name for name in self._checked if not properties[name](self._now))

    def _refute(self, name: str, action: Action | None, before: frozenset[str]) -> None:
        self._observed.broken.add(name)
        self._observed.refuted.setdefault((name, None if action is None else action.name), before)

    def begin(self, *arguments: Any) -> None:
        super().begin(*arguments)
        for name in self._false():
            self._refute(name, None, frozenset())

    def before(self, step: Step, code: Role) -> None:
        self._last = step

    def evaluate(self) -> None:
        self._observed.broken |= self._false()

    def _move(self, action: Action, arguments: Mapping[Var, Hashable], change: Any) -> None:
        before = self._false()
        super()._move(action, arguments, change)
        self._observed.steps += 1
        for name in self._false() - before:
            self._refute(name, action, before)

    def _check_assertions(self, action: Action, arguments: Mapping[Var, Hashable]) -> None:
        self._fails(action, arguments)

    def _fails(self, action: Action, arguments: Mapping[Var, Hashable]) -> bool:
        values = [arguments[parameter] for parameter in action.parameters]
        for name, holds in self._machine.assertions(action).items():
            if not holds(self._now, *values):
                self._refute(name, action, self._false())
                self._report("assertion", name, "it fails")  # later proofs may assume it
                return True
        return False

    def predicts_failure(self) -> bool:
        """Whether an assertion of the model fails for the step in which the code has raised."""
        for action in self.model.actions:
            if action.raises:
                key = action.role, type(action.trigger), trigger_name(action)
                self._actions[key].append(action)
        return any(
            self._fails(action, arguments)
            for action, known in list(self._candidates(self._last))
            for arguments in self._machine.enabled(action, self._now, known)
        )


def observe(built: Built, runs: int, steps: int = 80) -> Observed:
    """Run the code. It must take the model's steps, and raise only where the model says so."""
    module, observed = built.module(), Observed()
    sizes = {role.name: 2 for role in built.model.roles if not role.single}
    cluster = make_cluster(module, sizes | {built.model.quorums[0].of.name: 3, "f": 1})
    for seed in range(runs):
        witness = _Witness(built.model, observed)
        try:
            cluster = drawn(module, cluster, seed)
            run = simulate(module, cluster, seed, steps=steps, faults=FAULTS, observer=witness)
        except ClusterError:  # what is assumed of constants can't be met
            break
        except CheckingError as error:  # the monitor's stated limit; earlier steps were compared
            if "too many sets to check" not in str(error):
                raise
            continue
        for violation in witness.violations:
            assert violation.kind != "mismatch", violation
        assert run.failed is None or witness.predicts_failure(), run.failed
    return observed
