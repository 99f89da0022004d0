"""`export`: a spec as a TLA+ module, and one of its instances as a configuration for TLC."""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

from accordant.errors import UsageError
from accordant.export import tla
from accordant.export.vocabulary import Inexpressible
from accordant.finite.domains import Structure, has_ticks
from accordant.frontend import Compiled
from accordant.model.sorts import OrderedSort, RoleSort
from accordant.model.system import Model
from accordant.modelcheck.executions import claims, simplified
from accordant.modelcheck.instances import begin, claim_needs, growing_scopes
from accordant.modelcheck.sizes import Scope
from accordant.pipeline.context import instance_sizes
from accordant.pipeline.files import may_write
from accordant.pipeline.operations import with_operations

_GENERATED = re.compile(rb"\A(.*\n)?\\\* " + re.escape(tla.MARK.encode()))


@dataclass(frozen=True)
class Exported:
    """The `files`, the `sizes` of the instance as for `--size`, and what is `left_out`."""

    files: tla.Export
    sizes: Mapping[str, int]
    left_out: tuple[str, ...]

    @property
    def size(self) -> str:
        """The value of `--size` that selects the instance."""
        return ",".join(f"{name}={number}" for name, number in self.sizes.items())


def to_tla(one: Compiled, size: Mapping[str, int]) -> Exported:
    """Translate a spec. Raises `UsageError` for what has no translation, and for invalid sizes."""
    left_out = tuple(_left_out(one.model))
    one, size, operations = with_operations(one, size)
    model = simplified(one.model, claims(one.model))
    try:
        if model.clocks is not None and model.clocks.bounded and has_ticks(model):
            raise Inexpressible("the bound `timers late` or `messages within`")
        if has_ticks(model):
            raise Inexpressible("`clocks`, since a guard or property reads `now` or `deadline`")
        scope, starts = _instance(model, instance_sizes(size, one.model))
        sizes = scope.named_sizes(model) | dict(scope.parameters)
        sizes |= {} if operations is None else {"operations": operations}
        described = scope.describe(model) or "no sizes"
        notes = [f"The spec is {tla.file_name(one.source.path)}; the instance has {described}."]
        notes += [f"Left out: {', '.join(left_out)}."] * bool(left_out)
        if operations is not None:
            notes.append(f"Linearizability is an invariant, for at most {operations} operations.")
        if one.model.clocks is not None:
            notes.append("Nothing depends on the clocks, so a timer can fire whenever it is armed.")
        return Exported(tla.export(model, starts, dict(scope.parameters), notes), sizes, left_out)
    except Inexpressible as error:
        raise UsageError(f"{one.source.path}: cannot export to TLA+: {error}") from None


def write(files: tla.Export, directory: Path) -> list[Path]:
    """Write the module and the configuration, unless that replaces files of another origin."""
    texts = {
        directory / f"{files.name}.tla": files.module,
        directory / f"{files.name}.cfg": files.configuration,
    }
    for path in texts:
        if not may_write(path, _GENERATED):
            raise UsageError(
                f"{path} exists and was not exported by Accordant; nothing was written"
            )
    try:
        directory.mkdir(parents=True, exist_ok=True)
        for path, text in texts.items():
            path.write_text(text, "utf-8")
    except OSError as error:
        raise UsageError(f"cannot write {error.filename}: {error.strerror}") from None
    return list(texts)


def _left_out(model: Model) -> Iterator[str]:
    """Yield the claims that TLC is not given."""
    yield from (f"eventually {claim.name}" for claim in model.eventualities)
    yield from (f"eventually {name}" for name, _ in model.on_demand)
    yield from (f"possible {claim.name}" for claim in model.possibilities)
    yield from (f"scenario {claim.name}" for claim in model.scenarios)
    yield from (f"fact {claim.name}" for claim in model.facts)


def _instance(model: Model, sizes: Mapping[str, int]) -> tuple[Scope, list[Structure]]:
    """Return the smallest instance with two nodes per role in which each claim can fail.

    An ordered type gets two values above `zero`, so that they can compete.
    """
    needs = {d.sort.name: 2 for d in model.sorts_of(RoleSort) if d.the is None}
    needs |= {d.sort.name: 3 for d in model.sorts_of(OrderedSort)}
    for name, least in (pair for one in claim_needs(model).values() for pair in one.items()):
        needs[name] = max(least, needs.get(name, 0))
    for wanted in (needs, {}):
        for scope in growing_scopes(model, sizes, wanted):
            if starts := begin(model, scope)[0]:
                return scope, starts
    raise UsageError(f"{model.name} has no initial state in a small instance with these sizes")
