"""`accordant.explore`: explicit-state model checking of finite instances."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from time import monotonic
from typing import Literal

from accordant import library
from accordant.api.result import Result, Views, Warnings, joined
from accordant.api.verdicts import Execution
from accordant.cache import default_directory
from accordant.errors import UsageError
from accordant.finite.integers import needs_range
from accordant.frontend import Compiled, compile_within
from accordant.model.system import Model
from accordant.modelcheck.confirm import confirmed
from accordant.modelcheck.explicit import exhaustive
from accordant.modelcheck.explicit.exhaustive import Ending, Exploration, ExploreOptions
from accordant.modelcheck.scope import Scope, length_names, sized_sorts
from accordant.native.engine import Progress
from accordant.pipeline import calls
from accordant.pipeline.calls import Call, Callback, PathLike
from accordant.pipeline.operations import with_operations
from accordant.pipeline.saved_executions import save_executions as save
from accordant.pipeline.sizes import instance_sizes as instance_sizes
from accordant.report.ci.outcome import Outcome
from accordant.report.html.document import Part
from accordant.report.json.explore import exploration_data
from accordant.report.text.explore import ENDINGS, VACUOUS, exploration_lines, unchecked

_SECONDS = 60.0
"""How long instances grow, if neither a time nor sizes are given."""


@dataclass(frozen=True)
class Instance:
    """A finite instance: its reachable `states`, and how many are `distinct` up to symmetry.

    It is `limited` if steps were left out that would store an integer or list outside its range.
    """

    sizes: Mapping[str, int]
    states: int
    distinct: int
    depth: int
    complete: bool
    limited: bool = False


@dataclass(frozen=True, kw_only=True, repr=False, eq=False)
class ExploreResult(Result):
    """The result of `explore`. `holds` covers the complete `instances` only: it is no proof."""

    command = "explore"

    status: Literal["holds", "refuted", "vacuous", "unknown"]
    instances: tuple[Instance, ...]
    ending: Ending
    violated: str | None

    @property
    def counterexample(self) -> Execution | None:
        """An execution that violates a claim: a shortest one, unless a random search found it."""
        return Execution.of(self.data["execution"])


def explore(
    spec: PathLike,
    *,
    size: Mapping[str, int] | str | None = None,
    time: float | None = None,
    memory: float = 4.0,
    symmetry: bool = True,
    resume: bool = False,
    save_executions: PathLike | None = None,
    workers: str | None = None,
    progress: Callback | None = None,
) -> ExploreResult:
    """Check every reachable state of finite instances, the smallest first.

    Sizes that `size` does not fix grow until `time` seconds are over: 60 if neither is given.
    `memory` is in gigabytes.
    """
    calls.check_limits(time=time)
    calls.check_amounts(memory=memory)
    calls.check_flags(symmetry=symmetry, resume=resume)
    folder = None if save_executions is None else calls.path_of("save_executions", save_executions)
    with calls.calling(progress) as call:
        one = compile_within(calls.path_of("spec", spec, library.spec), time)
        call.begin(one.model.name, Warnings.of(one.warnings))
        one, size, operations = with_operations(one, size)
        sizes = instance_sizes(size, one.model)
        options = ExploreOptions(
            sizes,
            time if time or sizes else _SECONDS,
            int(memory * 2**30),
            symmetric=symmetry,
            saved=default_directory(),
            resume=resume,
        )
        found = _explored(one.model, options, workers, call)
        confirmed(one.model, found.found)
        result = call.report(_result(one, found, sizes, operations))
        if folder is not None and found.found is not None:
            save(folder, one, [(found.found.name, found.found)], call.warn)
        if found.ending == "interrupted":  # the search has caught it in order to save its state
            raise KeyboardInterrupt
        return result


def _explored(
    model: Model, options: ExploreOptions, workers: str | None, call: Call
) -> Exploration:
    begun = monotonic()

    def watch(scope: Scope, at: Progress) -> None:
        rate = at.states / max(0.01, monotonic() - begun)
        figures = f"depth {at.depth}, {rate:,.0f} per second, {at.memory / 2**30:.1f} GB"
        call.advance(at.states, None, f"states with {scope.describe(model)}, {figures}")

    if workers is None:
        call.advance(0, None, "compiling")
        return exhaustive.explore(model, options, watch)
    if options.resume:
        raise UsageError("--resume continues a local search, so it cannot be used with --workers")
    from accordant.modelcheck.explicit.parallel import explore_shared

    with calls.worker_pool(workers) as pool:
        assert pool is not None
        return explore_shared(pool, model, options, lambda n: call.advance(n, None, "instances"))


def _result(
    one: Compiled, found: Exploration, sizes: Mapping[str, int], operations: int | None = None
) -> ExploreResult:
    model, path = one.model, one.source.path
    growing = (
        not sizes
        and bool(sized_sorts(model) or needs_range(model) or length_names(model))
        and found.ending != "interrupted"
    )
    complete = any(instance.complete and instance.states for instance in found.visited)
    gap = unchecked(model, path, found)
    holds = not gap and (found.ending == "done" or (growing and complete))

    def outcomes() -> Iterator[Outcome]:
        from accordant.report.ci.runs import of_exploration
        from accordant.report.ci.verify import of_diagnostics

        yield from of_diagnostics(one.warnings)
        ending = gap or ENDINGS[found.ending] or VACUOUS
        yield from of_exploration(path, model, found, ending, enough=result.ok)

    def part() -> Part:
        from accordant.report.html.runs import explore_part

        return explore_part(one, result.data, result.text)

    def text() -> str:
        return joined(exploration_lines(model, path, found, operations))

    status: Literal["holds", "refuted", "vacuous", "unknown"] = "holds" if holds else "unknown"
    if found.found is not None or found.is_vacuous:
        status = "vacuous" if found.found is None else "refuted"
    result: ExploreResult = ExploreResult(
        protocol=model.name,
        file=Path(path),
        status=status,
        warnings=Warnings.of(one.warnings),
        instances=tuple(
            Instance(
                {**v.scope.named_sizes(model), **dict(v.scope.parameters)},
                v.states,
                v.distinct,
                v.depth,
                v.complete,
                v.limited,
            )
            for v in found.visited
        ),
        ending=found.ending,
        violated=None if found.found is None else found.found.name,
        _views=Views(
            text, partial(exploration_data, model, path, found, status, operations), outcomes, part
        ),
    )
    return result
