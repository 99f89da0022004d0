"""The search for stuck jobs: the simulator proposes runs, and the model checker confirms them.

It runs short seeds on small clusters, each with a stable phase that skips idle time.
"""

from collections import Counter
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from functools import cached_property
from random import Random
from typing import Any, Final

from accordant_common.errors import AccordantError
from accordant_runtime.constants import Constants, draw_cluster
from accordant_runtime.contract import Module
from accordant_runtime.membership import ClusterError, make_cluster, nodes
from accordant_runtime.schedule import Stabilization
from accordant_runtime.shared import shared_constants
from accordant_runtime.simulation.simulator import simulate
from msgspec import structs

from accordant.conformance import Monitor
from accordant.conformance.requests import PossibleRequests
from accordant.deadline import OutOfTime, allowance, spend, working_on
from accordant.model.system import Eventuality, Model
from accordant.modelcheck.liveness.concrete import Lassos
from accordant.modelcheck.sizes import Scope
from accordant.pipeline.files import module_of
from accordant.testing.liveness.hasty import HastyRun
from accordant.testing.liveness.setbacks import Place, Setbacks
from accordant.verdict import Reachable
lazy from accordant.typecheck.tree import checked

_RANDOM_STEPS: Final = (0, 0, 0, 0, 0, 0, 15, 40)
"""A seed begins with so many steps of the simulator's usual runs, which find races."""

_PHASE: Final = 30
"""The most steps of the last stable phase, for each node."""

_RUN, _STEP = 6e-3, 2.4e-4
"""The work of beginning a run, and of a step that the model follows."""


class StuckRuns:
    """The search for one claim, which can be continued. `sizes` are those that the user has set."""

    def __init__(
        self,
        protocol: checked.Protocol,
        model: Model,
        claim: Eventuality,
        seed: int = 0,
        sizes: Mapping[str, int] = {},
    ) -> None:
        self._protocol = protocol
        self._model = model
        self._claim = claim
        self._rng = Random(seed)
        self._lassos = Lassos(model, claim, self._rng, sizes)
        self._met = Counter[Place]()
        self._scopes: list[Scope] | None = None

    def refutation(self, work: float) -> Reachable | None:
        """Go on for so much work; return a confirmed counterexample if one is found."""
        deadline = allowance(work)
        working_on("simulated runs with a stable phase")
        with suppress(OutOfTime):
            if self._scopes is None:
                self._scopes = self._lassos.instances(deadline)
            while self._scopes and deadline.remaining > 0:
                (scope,) = self._rng.choices(self._scopes, [*map(self._weight, self._scopes)])
                try:
                    run = self._run(scope)
                except OutOfTime:
                    raise
                except AccordantError:  # there is no such cluster, or no code that can be followed
                    self._scopes.remove(scope)
                    continue
                if run.is_suspect and (found := self._confirmed(scope, run)) is not None:
                    return found
        return None

    @cached_property
    def _module(self) -> Module:
        return module_of(self._protocol)

    @cached_property
    def _monitor(self) -> Monitor:
        # A violation of safety would end a run, and other searches look for those.
        model = structs.replace(self._model, properties=(), linearizabilities=())
        return Monitor(model, check="end")

    def _weight(self, scope: Scope) -> int:
        """Prefer many jobs in a spec with services, and else many nodes."""
        if self._model.calls:
            return self._lassos.values_in(scope)
        return max(scope.size(role.name) for role, _ in self._model.role_sorts()) ** 3

    def _run(self, scope: Scope) -> HastyRun:
        rng = self._rng
        module = self._module
        given = {**dict(scope.sizes), **dict(scope.parameters)}
        cluster = make_cluster(module, {n: given[n] for n in module.CLUSTER_FIELDS if n in given})
        seed = rng.getrandbits(32)
        cluster, constants = _with_constants(module, cluster, seed)
        values = self._lassos.values_in(scope)
        requests = PossibleRequests(module, cluster, self._model, pool=values, drift=0)
        observer = self._monitor if self._monitor.assumes else None
        steps = rng.choice(_RANDOM_STEPS)
        begun = simulate(
            module,
            cluster,
            seed,
            steps=steps,
            constants=constants,
            workload=requests,
            observer=observer,
            record=True,
        )
        most = _PHASE * len(nodes(module, cluster))
        stable = Stabilization(self._claim.name, seed, most, loss=rng.choice((0, 1)))
        run = HastyRun(module, self._monitor, replace(begun.schedule, stable=stable))
        run.play(Setbacks(run, requests, rng, self._met).steps())
        spend(_RUN + _STEP * len(run.result.records))
        return run

    def _confirmed(self, scope: Scope, run: HastyRun) -> Reachable | None:
        fairness = run.fairness
        roles = nodes(self._module, run.prefix.cluster)
        excused = {roles[node] for node in fairness.silent}.union(fairness.muted)
        if fairness.unrecovered:
            excused.add("recover")
        return self._lassos.after(scope, run.steps, excused)


def _with_constants(module: Module, cluster: Any, seed: int) -> tuple[Any, Constants]:
    """Return a cluster and the constants of its nodes. Every other seed draws the shared ones.

    A claim is about all their values, and `make_cluster` always gives the same.
    """
    if seed % 2 and (shared := shared_constants(module)):
        with suppress(ClusterError):  # no values were found that meet the assumptions
            return draw_cluster(module, cluster, {}, Random(f"{seed}:shared"), shared)
    return cluster, {}
