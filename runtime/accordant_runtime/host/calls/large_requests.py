"""Refuses a request with a value that its task could not pass to a service.

A refused request has never happened, which every proof allows. A task that has begun cannot be
ended alone, and would repeat such a call for ever.
"""

from collections.abc import Iterator, Mapping

from accordant_runtime.calls import Calls, Site
from accordant_runtime.contract import Message, Module, optional_table
from accordant_runtime.groups import service_of
from accordant_runtime.host.application import RequestError
from accordant_runtime.services.connection import CallTooLarge, Connection, LimitsSize
from accordant_runtime.types import Shape, Types, components, inside


def check_request(
    module: Module, role: str, connections: Mapping[str, Connection], request: Message
) -> None:
    """Raise `RequestError` if a value in a packed request is too large for its task's calls.

    That is so if the task passes values of its type to services, and none of them takes this one.
    """
    types = Types(module)
    opened = list(connections.items())  # the node's thread may add a group meanwhile
    tasks = optional_table(module, "TASKS") or {}
    started = {name for name, task in tasks.items() if task["request"] is type(request)}
    sites = [
        site
        for site in Calls(module).sites.values()
        if site.role == role and f"{role}.{site.task}" in started
    ]

    def places(site: Site) -> list[Connection]:
        return [one for label, one in opened if service_of(label) == site.service]

    def check(shape: Shape, value: object) -> None:
        receivers = [one for site in sites if shape in _passed(types, site) for one in places(site)]
        limited = [one for one in receivers if isinstance(one, LimitsSize)]
        if not receivers:
            for part in components(shape, value):
                check(*part)
        elif len(limited) == len(receivers):
            try:
                limited[0].check_size(value)
            except CallTooLarge as error:
                raise RequestError(f"{type(request).__name__} was refused: {error}") from None

    if any(isinstance(one, LimitsSize) for site in sites for one in places(site)):
        check(types.of_class(type(request)), request)


def _passed(types: Types, site: Site) -> Iterator[Shape]:
    """Yield the types that occur in the arguments of a call."""
    for argument in types.of_class(site.call).parts[site.keys :]:
        yield from inside(argument)
