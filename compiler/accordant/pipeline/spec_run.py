"""What the parts of a command share while they work on one spec."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from functools import wraps
from inspect import Parameter, Signature
from typing import TYPE_CHECKING, Any, Generic, TypeVar, cast

from accordant.stopwatch import Times

if TYPE_CHECKING:
    from accordant_common.workers.pool import WorkerPool

    from accordant.frontend import Compiled
    from accordant.options.settings import Settings
    from accordant.pipeline.calls import Call

_Function = TypeVar("_Function", bound=Callable[..., Any])
_Settings = TypeVar("_Settings", bound="Settings")


@dataclass(frozen=True, slots=True)
class SpecRun(Generic[_Settings]):
    """The work on one spec. In an upgrade, that is the new version."""

    spec: Compiled
    settings: _Settings
    call: Call
    pool: WorkerPool | None = None
    times: Times = field(default_factory=Times)
    """The time of each stage, for `--profile`."""


def formerly(*names: str) -> Callable[[_Function], _Function]:
    """Keep the former parameters of a function, which had the parts of its `run` one by one."""
    former = Signature([Parameter(name, Parameter.POSITIONAL_OR_KEYWORD) for name in names])

    def decorate(function: _Function) -> _Function:
        @wraps(function)
        def either(*arguments: Any, **keywords: Any) -> Any:
            if "run" in keywords or any(isinstance(one, SpecRun) for one in arguments):
                return function(*arguments, **keywords)
            given = former.bind(*arguments, **keywords).arguments
            spec = given.pop("one") if "one" in given else given["plan"].new
            run = SpecRun(spec, given.pop("settings"), given.pop("call"), given.pop("pool", None))
            return function(run=run, **given)

        return cast("_Function", either)

    return decorate
