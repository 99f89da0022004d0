"""`simulate --call-time`: how long calls to services take in a stable phase."""

import re
from collections.abc import Mapping

from accordant_runtime.calls import Calls
from accordant_runtime.contract import Module

from accordant.errors import UsageError


def call_times(module: Module, given: int | Mapping[str, int] | str | None) -> dict[str, int]:
    """Return the milliseconds of each `Service.operation` that takes any. Raises `UsageError`.

    The time of an operation overrides that of its service, which overrides one without a name.
    """
    if given is None:
        return {}
    times = _parsed(given)
    sites = Calls(module).sites.values()
    services = {f"{site.service}.{site.operation}": site.service for site in sites}
    if not services:
        raise UsageError(f"--call-time: {module.PROTOCOL} calls no service")
    for name in times:
        if name and name not in services and name not in services.values():
            raise UsageError(
                f"--call-time: `{name}` is not called; the operations are {', '.join(services)}"
            )
    found = {
        operation: times.get(operation, times.get(service, times.get("", 0)))
        for operation, service in services.items()
    }
    return {operation: time for operation, time in found.items() if time}


def _parsed(given: int | Mapping[str, int] | str) -> dict[str, int]:
    """Return milliseconds by name; the name is empty for all calls."""
    if isinstance(given, Mapping):
        given = ",".join(f"{name}={time!r}" for name, time in given.items())
    times: dict[str, int] = {}
    for part in str(given).split(","):
        name, _, time = (piece.strip() for piece in part.rpartition("="))
        if not re.fullmatch("[0-9]{1,9}", time):
            raise UsageError(
                f"--call-time: `{part}` is not of the form MS or NAME=MS, "
                "with a whole number of milliseconds of up to nine digits"
            )
        if times.setdefault(name, int(time)) != int(time):
            raise UsageError(f"--call-time: two times are given for {name or 'all calls'}")
    return times
