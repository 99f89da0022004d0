"""The option `--size`: numbers of nodes and values, and values of parameters, for a model."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from difflib import get_close_matches

from accordant.deadline import OutOfTime, limited
from accordant.errors import UsageError
from accordant.finite.domains import needs_range
from accordant.model.system import Model
from accordant.modelcheck.sizes import (
    OLDER,
    budget_names,
    integer_name,
    is_single,
    length_names,
    size_names,
    sized_sorts,
)
from accordant.options.kinds import sizes_of
from accordant.options.settings import VerifySettings
lazy from accordant.modelcheck.instances import small_instances
lazy from accordant.modelcheck.liveness.stable import COPIES

_RADIUS = 1000
"""The greatest radius of the integers: every input takes each of them."""

_LENGTH = 100
"""The greatest length that the lists of an instance may be given."""


def known_names(model: Model, liveness: bool = True) -> list[str]:
    """Return the names that `--size` may have for a model, in a command that checks `liveness`."""
    named = size_names(model)
    sorts = [name for name in sized_sorts(model) if name not in named.values()]
    own = [name for name in named if name != integer_name(model) or needs_range(model)]
    own += budget_names(model) if liveness and model.eventualities else ()
    return [*sorts, *(a.parameter for a in model.assumptions), *length_names(model), *own]


def sized_for(model: Model, settings: VerifySettings, models: Sequence[Model]) -> VerifySettings:
    """Return the settings without the sizes that are meant for other `models`."""
    others = {name for other in models for name in known_names(other)} - {*known_names(model)}
    return replace(settings, size=tuple(pair for pair in settings.size if pair[0] not in others))


def checked_sizes(model: Model, settings: VerifySettings) -> tuple[tuple[str, int], ...]:
    """Return the sizes for `verify`. Raises `UsageError` if the spec allows no such instance."""
    if not settings.size:
        return ()
    sizes = instance_sizes(dict(settings.size), model, liveness=True)
    with suppress(OutOfTime):
        if (
            limited(settings.timeout / 10, lambda: next(small_instances(model, sizes), None))
            is None
        ):
            given = ", ".join(f"{name}={number}" for name, number in settings.size)
            raise UsageError(
                f"--size: the parameters and quorums of {model.name} allow no small instance with "
                f"{given}; check their conditions, and give the numbers of nodes too"
            )
    return tuple(sorted(sizes.items()))


def instance_sizes(
    size: Mapping[str, int] | str | None, model: Model, liveness: bool = False
) -> dict[str, int]:
    """Return the sizes of roles and types, and the values of parameters, checked for a model."""
    named = size_names(model)
    known, budgets = known_names(model, liveness), budget_names(model)
    integers = [integer_name(model)] if needs_range(model) else []
    lengths = length_names(model)
    limits = [name for name in named if name != integer_name(model)]  # of links and of ticks
    offered = [name for name in known if name not in model.services]
    sizes = sizes_of("--size", size)
    for name, number in sizes.items():
        if name not in known:
            close = get_close_matches(name, offered, 1)
            more = (
                f"did you mean `{close[0]}`?"
                if close
                else f"there are {', '.join(offered) or 'none'}"
            )
            raise UsageError(f"--size: {model.name} has no `{name}`; {more}")
        if number != 1 and name in model.services:
            raise UsageError(f"--size: {name} is a service, so there is exactly one")
        if budgets.get(name) == OLDER:
            _check_older(name, number)
        if number < 1 and name in sized_sorts(model):
            raise UsageError(f"--size: there is at least one {name}")
        if number > 1 and name in sized_sorts(model) and is_single(model, name):
            raise UsageError(f"--size: {name} is a `single` role, so it has one node")
        if number > _RADIUS and name in integers:
            raise UsageError(f"--size: {name} is at most {_RADIUS}")
        if number < 1 and name in limits:
            raise UsageError(f"--size: {name} is at least 1")
        if number > _LENGTH and name in (*lengths, *limits, *budgets):
            raise UsageError(f"--size: {name} is at most {_LENGTH}")
    # The length of one sort of lists comes after that of all, and so replaces it.
    given = {one: sizes[name] for name in lengths if name in sizes for one in lengths[name]}
    others = {(named | budgets).get(n, n): sizes[n] for n in sizes if n not in lengths}
    return others | given


def _check_older(name: str, number: int) -> None:
    """Raise `UsageError` for more older messages than a stable phase can have in flight."""
    if number > COPIES:
        raise UsageError(f"--size: {name} is at most {COPIES}")
