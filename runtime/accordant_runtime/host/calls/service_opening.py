"""Finds and opens the services that a node's role calls.

A node first only reads what their places have, so that it creates and upgrades nothing if it is
refused. Then it opens them, and records that they belong together (services/deployment.py).
"""

import asyncio
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from time import monotonic
from typing import Any, Final

from accordant_common.command_line.spelling import spelled

from accordant_runtime.calls import Calls, services
from accordant_runtime.contract import Module
from accordant_runtime.groups import by_label, group_of, grouped_services, service_of, wrong_label
from accordant_runtime.host.calls.known_tables import names_table
from accordant_runtime.host.config import ClusterConfig, ConfigError
from accordant_runtime.host.options import Options
from accordant_runtime.host.upgrades.service_overrides import warn_of_overrides
from accordant_runtime.services import places
from accordant_runtime.services.connection import (
    ADAPTED,
    Caller,
    Connection,
    ServiceError,
    Unknown,
)
from accordant_runtime.services.copies.connections import PartnerConnections
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.deployment import Deployment, how_to_rebind
from accordant_runtime.services.engines.sqlite_neighbours import refuse_second_file
from accordant_runtime.services.identity import INSTANCE_OF, OtherState, admit
from accordant_runtime.services.sql.database_urls import as_url

_PATIENCE: Final = 15.0
"""Seconds for which a node that starts repeats an update of an identity."""


@dataclass(frozen=True, slots=True)
class Wanted:
    """A service to open."""

    declaration: Declaration
    place: object
    caller: Caller

    @property
    def name(self) -> str:
        """The service's name."""
        return self.declaration.name

    @property
    def label(self) -> str:
        """The service's name, with that of the group if it has groups."""
        return self.declaration.label


def called_by(module: Module, role: str) -> list[str]:
    """Return the services that a role calls, in the order of their names."""
    return sorted({site.service for site in Calls(module).sites.values() if site.role == role})


def given_places(module: Module, options: Options) -> dict[str, object]:
    """Return the places in a node's options, by label. Raises `ConfigError`."""
    try:
        given = by_label(options.services, grouped_services(module))
    except ValueError as error:
        raise ConfigError(str(error)) from None
    return {label: as_url(place) for label, place in given.items()}


def labels_for(module: Module, role: str, config: ClusterConfig, options: Options) -> list[str]:
    """Return the plain services that a role calls, and the groups of the others that have URLs."""
    called = called_by(module, role)
    named = sorted({*config.services, *given_places(module, options)})
    plain = [name for name in called if name not in grouped_services(module)]
    return plain + [label for label in named if group_of(label) and service_of(label) in called]


def check_names(module: Module, config: ClusterConfig, options: Options) -> None:
    """Raise `ConfigError` unless the settings of a node name services, with fitting values."""
    if not isinstance(options.rebind, Mapping) or not all(
        isinstance(instance, str) for instance in options.rebind.values()
    ):
        raise ConfigError('rebind: give each instance by its service, as in {"Table": "adapter"}')
    rebound = [name for name in options.rebind if not names_table(name)]
    labels = [*given_places(module, options), *config.services, *rebound]
    if problem := wrong_label(module, labels):
        raise ConfigError(problem)


def locate(
    module: Module,
    name: str,
    config: ClusterConfig,
    options: Options,
    data: Path,
    working_directory: Path | None,
) -> tuple[object, Path]:
    """Return a service's place, and the directory from which a relative path starts.

    What is given to one node goes before the cluster file. Raises `ConfigError`.
    """
    given = given_places(module, options)
    if name in given:
        if given[name] is None:
            raise ConfigError(f"{name} needs a URL or an adapter, not None")
        return given[name], working_directory or Path.cwd()
    if name in config.services:
        return config.services[name], (config.path or data.absolute()).parent
    raise ConfigError(
        f"say where {name} runs: give its URL or adapter with `--service {name}=URL`, with "
        f'`services={{"{name}": …}}` in Python, or under [services] in the cluster file'
    )


def new_partners(options: Options) -> PartnerConnections:
    """Return what keeps a node from using copies of services together with originals."""
    advice = (
        "Give the URLs of only the originals, or of only their copies; "
        f"`{spelled('copies detach')}` makes copies independent. If the service has moved or "
        f"failed over, see that the old database takes no writes, and run "
        f"`{spelled('copies confirm')}`"
    )
    return PartnerConnections(
        lambda declaration: declaration.label, advice, refuses_doubts=not options.accept_unclear
    )


async def open_services(
    wanted: Sequence[Wanted],
    deployment: Deployment,
    partners: PartnerConnections | None,
    opened: dict[str, Connection],
    logger: Any,
) -> None:
    """Add a connection to `opened` for each service. Raises `ServiceError`.

    A node that can use only one service has no `partners`.
    """
    connect = places.connect if partners is None else partners.connect
    if partners is not None and (len(wanted) > 1 or deployment.has_records):
        wanted = await _all_inspected(wanted, deployment, partners)
        deployment.check()
        connect = partial(partners.connect, was_read=True)
    for one in wanted:
        if one.caller.instance is None and not deployment.is_rebound(one.name):
            refuse_second_file(one.declaration, one.place, one.caller.directory)
    # An adapter that cannot be made is found before any state is created.
    for one in sorted(wanted, key=lambda one: not places.is_adapter(one.place)):
        with _advice(one):
            opened[one.name] = await connect(one.declaration, one.place, one.caller)
        deployment.found(one.name, opened[one.name].instance)
    for one in sorted(wanted, key=lambda one: one.name):
        if len(services(one.declaration.module)) > 1:
            await _record(opened[one.name], deployment)
    instances = {INSTANCE_OF + name: str(one.instance) for name, one in opened.items()}
    for one in wanted:
        if partners is not None:
            await partners.use(one.name)
        # From here on, a rebinding by another node stops this one (`admit`).
        one.declaration.founding = one.declaration.founding | instances
        logger.info("service opened", service=one.name, instance=opened[one.name].instance)
        await warn_of_overrides(one.declaration, opened[one.name], logger)


async def _all_inspected(
    wanted: Sequence[Wanted], deployment: Deployment, partners: PartnerConnections
) -> list[Wanted]:
    """Read all places, and those without a state again until no further state appears.

    Another node may create a state meanwhile, and record it in a place that is read later.
    """
    found = {}
    unread = wanted
    while True:
        for one in unread:
            found[one.name] = await _inspected(one, deployment, partners)
        empty = [one for one in unread if not deployment.has_state(one.name)]
        if len(empty) == len(unread):
            return list(found.values())
        unread = empty


async def _inspected(
    wanted: Wanted, deployment: Deployment, partners: PartnerConnections
) -> Wanted:
    """Read a place and check it; return what opens exactly the state that it has."""
    declaration = wanted.declaration
    place = wanted.place
    caller = wanted.caller
    with _advice(wanted):
        places.check_kind(declaration, place, caller)
        if places.is_adapter(place):
            deployment.found(wanted.name, ADAPTED)
            return wanted
        identity = await partners.stored_identity(declaration, place, caller)
        admit(declaration, identity.text if identity else None, caller.instance)
    instance = identity.instance if identity else None
    deployment.found(wanted.name, instance, identity)
    return replace(wanted, caller=replace(caller, instance=instance))


async def _record(connection: Connection, deployment: Deployment) -> None:
    deadline = monotonic() + _PATIENCE
    while True:
        try:
            return await connection.update_identity(deployment.recorded)
        except Unknown as error:
            if monotonic() > deadline:
                raise ServiceError(f"the services could not be recorded: {error}") from None
        await asyncio.sleep(0.1)


@contextmanager
def _advice(wanted: Wanted) -> Iterator[None]:
    """Add to a refusal what only a starting node can do about it."""
    try:
        yield
    except ServiceError as error:
        text = str(error)
        if isinstance(error, OtherState) and wanted.caller.instance is not None:
            text = (
                f"{text}. {how_to_rebind(wanted.name, wanted.caller.instance)}. To start again "
                "from nothing, empty all services and delete the data of all nodes"
            )
        advised = ServiceError(text)
        advised.adapter_error = error.adapter_error
        raise advised from None
