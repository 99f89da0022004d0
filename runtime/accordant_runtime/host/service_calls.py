"""A node's calls to services: each is made once, and its outcome becomes a step.

`steps.py` hands a call over after the commit of the step that made it. Its outcome is `unknown` if
the place says so or does not answer in time, which the model allows for every call. So does it
allow an outcome to be late, and an unknown one waits a little, or `until answered` would spin.
"""

from __future__ import annotations

import asyncio
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from pathlib import Path
from random import random
from time import monotonic
from typing import Any, Final

from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric

from accordant_runtime.calls import Call, Calls, needing_cluster, services
from accordant_runtime.contract import Message, Module
from accordant_runtime.host.application import RequestError
from accordant_runtime.host.config import ClusterConfig, ConfigError
from accordant_runtime.host.identity import founding
from accordant_runtime.host.tls import is_loopback
from accordant_runtime.services import places
from accordant_runtime.services.connection import Caller, Connection, ServiceError, Unknown
from accordant_runtime.services.declaration import Declaration

INSTANCE: Final = "service "
"""With a service's name, the note of the instance that the node has used."""

_FIRST_WAIT: Final = 0.005
_LONGEST_WAIT: Final = 1.0
_LOG_EVERY: Final = 1.0


def locate(
    module: Module, name: str, config: ClusterConfig, given: Mapping[str, object], data: Path
) -> tuple[object, Path]:
    """Return where a service runs, and the directory from which a relative path starts.

    What is `given` to one node goes before the cluster file. Raises `ConfigError`.
    """
    if unknown := sorted({*given, *config.services} - services(module).keys()):
        known = ", ".join(services(module)) or "none"
        raise ConfigError(f"no service is called `{unknown[0]}`; there are: {known}")
    if given.get(name, name) is None:
        raise ConfigError(f"{name} needs a URL or an adapter, not None")
    if name in given:
        return given[name], Path.cwd()
    directory = data.absolute().parent if config.path is None else config.path.parent
    if name in config.services:
        return config.services[name], directory
    if not config.alone and not all(is_loopback(n.address) for n in config.nodes.values()):
        raise ConfigError(
            f"nodes on several machines cannot share a SQLite file; say where {name} runs in the "
            f'cluster file: [services] {name} = "postgresql://…"'
        )
    return f"sqlite:///{module.PROTOCOL}.{name}.db", directory


class ServiceCalls:
    """The connections of a `Host` to the services that its role calls, and its open calls.

    `outcome` gets the number of a call and the request that tells the node what became of it.
    """

    def __init__(self, host: Any, outcome: Callable[[int, Message], None]) -> None:
        self.calls = Calls(host.module)
        self._host, self._outcome = host, outcome
        self._checks = host.role in (needing_cluster(host.module) or ())
        self._connections: dict[str, Connection] = {}
        self._open: set[asyncio.Task[None]] = set()
        self._halted = False
        self._counts = Counter[tuple[str, str, str]]()
        self._seconds = defaultdict[tuple[str, str, str], float](float)
        self._waits: dict[str, float] = {}
        self._logged: dict[str, float] = {}

    async def connect(
        self, config: ClusterConfig, data: Path, notes: Mapping[Any, Any], zero: Mapping[str, str]
    ) -> dict[str, str]:
        """Open the services; return the notes to store. Raises `ConfigError` and `ServiceError`."""
        host, found = self._host, {}
        caller = Caller(host.id, host.logger, keep_outputs=host.options.trace is not None)
        called = {site.service for site in self.calls.sites.values() if site.role == host.role}
        for name in sorted(called):
            place, directory = locate(host.module, name, config, host.options.services, data)
            own = replace(caller, directory=directory, instance=notes.get(INSTANCE + name))
            declaration = Declaration(
                host.module, name, host.cluster, founding(host.module, config, zero)
            )
            named = name in host.options.services or name in config.services
            file = "" if named else str(directory / str(place).removeprefix("sqlite:///"))
            try:
                self._connections[name] = opened = await places.connect(declaration, place, own)
            except ServiceError as error:
                unnamed = "" if named else f"no URL is given for {name}, so it is {file}. "
                raise ServiceError(f"{unnamed}{error}") from None
            if opened.instance not in (None, own.instance):
                found[INSTANCE + name] = str(opened.instance)
            host.logger.info("service opened", service=name, instance=opened.instance)
            if not named:
                host.logger.warning(
                    "service has no URL, so it is on SQLite", service=name, file=file
                )
        return found

    def make(self, number: int, call: Call) -> None:
        """Make a call, unless the node is stopping."""
        if not self._halted:
            task = asyncio.create_task(self._make(number, call))
            self._open.add(task)
            task.add_done_callback(self._open.discard)

    async def _make(self, number: int, call: Call) -> None:
        site, host, began = call.site, self._host, monotonic()
        try:
            try:
                request, outcome = await self._answer(call), "answered"
                self._waits.pop(site.service, None)
            except Unknown as error:
                request, outcome = call.unknown(), "unknown"
                self._log(call, str(error))
            self._counts[site.service, site.operation, outcome] += 1
            self._seconds[site.service, site.operation, outcome] += monotonic() - began
            if outcome == "unknown":
                wait = self._waits.get(site.service, _FIRST_WAIT)
                self._waits[site.service] = min(2 * wait, _LONGEST_WAIT)
                await asyncio.sleep(wait * (1 + random()) / 2)
            if not self._halted:
                self._outcome(number, request)
        except Exception as error:  # as in a step, whatever goes wrong is a crash
            if not self._halted:
                host.fail(error)

    async def _answer(self, call: Call) -> Message:
        """Return the request with the answer to a call; raises `Unknown`."""
        site, host = call.site, self._host
        try:
            async with asyncio.timeout(host.options.call_timeout):
                result = await self._connections[site.service].call(site.operation, call.arguments)
        except TimeoutError:
            raise Unknown(f"no answer within {host.options.call_timeout:g} s") from None
        except asyncio.CancelledError:
            if self._halted:
                raise
            raise Unknown("the call was cancelled") from None
        request = call.answered(site.returns(*(result,)[: len(site.returns.__match_args__)]))
        if self._checks:  # code that uses the cluster must not hear of a node before its host has
            try:
                host.requests.check_answer(request)
            except RequestError as error:
                raise Unknown(f"the answer names an unknown node: {error}") from None
        return request

    def _log(self, call: Call, reason: str) -> None:
        service, now = call.site.service, monotonic()
        if now >= self._logged.get(service, now):
            self._logged[service] = now + _LOG_EVERY
            name = f"{service}.{call.site.operation}"
            self._host.logger.warning("unknown outcome", call=name, reason=reason)

    def halt(self) -> None:
        """Make no more calls, and report no more outcomes."""
        self._halted = True
        for task in self._open:
            task.cancel()

    async def close(self) -> None:
        """Close the connections."""
        self.halt()
        if self._open:
            await asyncio.wait(self._open, timeout=1.0)  # an adapter may ignore the cancellation
        while self._connections:
            await self._connections.popitem()[1].close()

    def collect(self) -> Iterator[Metric]:
        """Yield the metrics, for a registry."""
        for name, text, values in (
            ("calls", "Calls to services, by outcome.", self._counts),
            ("call_seconds", "Time that those calls took together.", self._seconds),
        ):
            labels = ["service", "operation", "outcome"]
            family = CounterMetricFamily(f"accordant_{name}", text, labels=labels)
            for key, value in list(values.items()):
                family.add_metric(key, value)
            yield family
        yield GaugeMetricFamily(
            "accordant_open_calls", "Calls without an outcome.", len(self._open)
        )
