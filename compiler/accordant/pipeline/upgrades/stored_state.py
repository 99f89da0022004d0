"""The check that stands in for the proof of an upgrade: the spec's properties on stored state."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from accordant_runtime.calls import services
from accordant_runtime.contract import Module, NodeId, Role
from accordant_runtime.host.config import ConfigError
from accordant_runtime.host.restarts import volatile_variables
from accordant_runtime.host.upgrades.data import TYPES_ONLY, Preview, UpgradeRefused

from accordant.conformance.abstraction import CheckingError, Foreign
from accordant.conformance.stored import evaluate_stored
from accordant.deadline import OutOfTime, limited
from accordant.frontend import compile_spec_of

SECONDS: Final = 60.0


@dataclass(frozen=True, slots=True)
class StoredStateCheck:
    """Checks stored state against the spec of `module`, whose file is at `path`.

    `spec` is where that spec is, if not where the module says. Without a spec only types are
    checked. `accepted` are the properties that may be violated.
    """

    module: Module
    path: Path
    spec: Path | None = None
    accepted: Collection[str] = ()

    def __call__(self, nodes: Mapping[NodeId, Preview]) -> str:
        """Return what was checked, in words; `UpgradeRefused` if a property is violated."""
        module = self.module
        if self.spec is None and not (self.path.parent / module.SPEC).exists():
            return f"{TYPES_ONLY}, because the spec was not found; name it with --spec"
        model = compile_spec_of(module, self.path, self.spec, "name its spec with --spec").model
        _, cluster, config = next(iter(nodes.values()))
        results: dict[str, bool] = {}

        def evaluate() -> None:
            code: dict[NodeId, Role] = {}
            volatile: dict[str, Collection[str]] = {}
            for id, node in config.everyone.items():
                constants = config.constants(module, id)
                code[id] = module.ROLES[node.role](id, cluster, (), **constants)
                volatile[node.role] = volatile_variables(module, cluster, id, node.role, constants)
            code |= {name: module.ROLES[name](name, cluster, ()) for name in services(module)}
            code |= {id: preview.code for id, preview in nodes.items()}
            seen = {preview.code.ROLE for preview in nodes.values()}
            for role in module.ROLES.keys() - seen:  # none of its variables is known
                volatile[role] = module.ROLES[role].VARIABLES
            partial = seen & {one.ROLE for id, one in code.items() if id not in nodes}
            # The roles whose nodes are all at hand are checked together, other nodes each alone.
            together = volatile | {role: module.ROLES[role].VARIABLES for role in partial}
            alone = [id for id, preview in nodes.items() if preview.code.ROLE in partial]
            for only in (None, *alone):
                unknown = together if only is None else volatile
                for name, holds in evaluate_stored(model, module, cluster, code, only, unknown):
                    results[name] = holds and results.get(name, True)

        incomplete = ""
        try:
            limited(SECONDS, evaluate)
        except OutOfTime:
            incomplete = f"; stopped after {SECONDS:g} s"
        except (CheckingError, ConfigError, Foreign) as error:
            incomplete = f"; stopped early: {error}"
        violated = [name for name, holds in results.items() if not holds]
        if refused := [name for name in violated if name not in self.accepted]:
            options = " ".join(f"--accept-violation {name}" for name in refused)
            raise UpgradeRefused(
                f"the stored state of {', '.join(nodes)} violates {', '.join(refused)}, so the new "
                "version's proof would not apply to it. The data is unchanged. Repair the state "
                f"in `on upgrade`, or deploy anyway with {options}"
            )
        accepted = f"; accepted as violated: {', '.join(violated)}" if violated else ""
        return (
            f"types, and {len(results)} of {len(model.properties)} properties on the durable state "
            f"of {', '.join(nodes)}{accepted}{incomplete}"
        )
