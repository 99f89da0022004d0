"""A node's calls to services: each is made once, and its outcome becomes a step.

`steps.py` hands a call over after the commit of the step that made it. Its outcome is `unknown` if
the place says so or does not answer in time, which the model allows for every call. So does it
allow an outcome to be late, and an unknown one waits a little, or `until answered` would spin.
"""

import asyncio
from collections import Counter, defaultdict
from collections.abc import AsyncIterator, Callable, Iterator, Mapping
from contextlib import asynccontextmanager, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from random import random
from time import monotonic
from typing import Any, Final, cast

from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric

from accordant_runtime.calls import Call, Calls, Task, Values, needing_cluster, services
from accordant_runtime.contract import Message
from accordant_runtime.groups import (
    NAME_RULE,
    group_label,
    group_of,
    grouped_services,
    service_of,
    wrong_label,
)
from accordant_runtime.host.application import RequestError
from accordant_runtime.host.calls.adapter_versions import AdapterVersions
from accordant_runtime.host.calls.known_tables import KnownTables, names_table
from accordant_runtime.host.calls.large_requests import check_request
from accordant_runtime.host.calls.seen_states import SeenStates
from accordant_runtime.host.calls.service_groups import ServiceGroups
from accordant_runtime.host.calls.service_opening import (
    Wanted,
    called_by,
    check_names,
    given_places,
    labels_for,
    locate,
    new_partners,
    open_services,
)
from accordant_runtime.host.config import ClusterConfig, ConfigError
from accordant_runtime.host.membership.identity import founding
from accordant_runtime.host.upgrades.data import TYPES_ONLY
from accordant_runtime.host.upgrades.service_overrides import find_unproved
from accordant_runtime.services.connection import (
    BrokenPlace,
    Caller,
    CallRefused,
    CallTooLarge,
    Connection,
    HasClock,
    LastAnswer,
    OnApplicationTables,
    OutOfOrder,
    ServiceError,
    Unknown,
    Unreachable,
    Watches,
)
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.deployment import Deployment
from accordant_runtime.services.places import is_adapter
from accordant_runtime.services.spellings.compared import Spellings
from accordant_runtime.services.spellings.of_service import Registers, ServiceSpellings
from accordant_runtime.services.sql.database_urls import as_url

INSTANCE: Final = "service "
"""With a service's name, the note of the instance that the node has used."""

_FIRST_WAIT: Final = 0.005
_LONGEST_WAIT: Final = 1.0
_LOG_EVERY: Final = 1.0
_SAVE_EVERY: Final = 5.0
_REFUSED_WAIT: Final = 60.0
_MOST_REFUSED: Final = 100
"""After so many refusals a task counts as repeating a call, even if its arguments change."""
_FAILING_AFTER: Final = 10.0


class ServiceCalls:
    """The connections of a `Host` to the services that its role calls, and its open calls.

    `outcome` gets the number of a call and the request that tells the node what became of it.
    """

    def __init__(self, host: Any, outcome: Callable[[int, Message], None]) -> None:
        self.calls = Calls(host.module)
        self._host, self._outcome = host, outcome
        self._checks = host.role in (needing_cluster(host.module) or ())
        self._connections: dict[str, Connection] = {}  # by label (groups.py), as are those below
        self._declarations: dict[str, Declaration] = {}
        self._spellings: dict[Connection, ServiceSpellings | None] = {}
        self._grouped = grouped_services(host.module)
        self._partners = new_partners(host.options)
        self._groups = ServiceGroups(host, self._connections, self._partners)
        self._agreed: Mapping[str, str] = {}
        self._given: Mapping[str, object] = {}  # the places of all services
        self._used: Mapping[str, str] = {}  # the notes of instances from earlier runs
        self._open: set[asyncio.Task[None]] = set()
        self._clocks: dict[str, tuple[str, object]] = {}  # the name of each one's, and its place
        self._asking: dict[str, asyncio.Task[None]] = {}
        self._halted = False
        self._counts = Counter[tuple[str, str, str]]()
        self._seconds = defaultdict[tuple[str, str, str], float](float)
        self._waits: dict[str, float] = {}
        self._logged: dict[str, float] = {}
        self._unanswered: dict[str, tuple[float, float]] = {}  # the first and last unknown outcome
        self.places: dict[str, tuple[object, Path]] = {}
        """Where each service of the role runs, and the directory from which a path starts."""
        self._refused: dict[Task, list[Call]] = {}  # of the tasks that no request has started
        self._older_states: dict[str, int] = {}
        self._seen: SeenStates | None = None
        self._saving: asyncio.TimerHandle | None = None

    async def connect(
        self,
        config: ClusterConfig,
        data: Path,
        notes: Mapping[Any, Any],
        zero: Mapping[str, str],
        tables: KnownTables,
    ) -> None:
        """Open the services, given the node's notes. Raises `ConfigError` and `ServiceError`."""
        host = self._host
        module = host.module
        options = host.options
        if not called_by(module, host.role):
            return
        check_names(module, config, options)
        self._seen = SeenStates(data, host.logger)
        self._agreed = founding(module, config, zero)
        self._used = {key: one for key, one in notes.items() if str(key).startswith(INSTANCE)}
        self._given = given = {**config.services, **given_places(module, options)}
        wanted = []
        for label in labels_for(module, host.role, config, options):
            place, directory = locate(module, label, config, options, data, host.working_directory)
            self.places[label] = place, directory
            wanted.append(self._wanted(label, place, directory))
        await self._allow_unproved(wanted)
        named = {label: place for label, place in given.items() if not group_of(label)}
        deployment = Deployment(services(module), named, options.rebind)
        groups = [one for one in wanted if group_of(one.label)]
        deployment.found_groups(await self._groups.inspect(groups, self._used))
        plain = [one for one in wanted if not group_of(one.label)]
        partners = self._partners if self._grouped or len(plain) > 1 else None
        await open_services(plain, deployment, partners, self._connections, host.logger)
        await self._groups.open()
        if any(is_adapter(one.place) for one in wanted):
            await self._check_versions(wanted, named, config, data, tables)
        self._save_seen()
        self._log_rebinding(deployment.replaced | self._groups.replaced)

    def databases(self) -> list[tuple[object, Path, str | None, bool]]:
        """Return the `places` of the plain services in order, each with its instance.

        Mapped tables are given by their URL. The last part says whether migrations create tables.
        """
        found = []
        for name in (name for name in services(self._host.module) if name in self.places):
            place, directory = self.places[name]
            connection = self._connections[name]
            is_migrated = False
            if isinstance(connection, OnApplicationTables):
                place, is_migrated = connection.own_database, connection.is_migrated
            found.append((place, directory, connection.instance, is_migrated))
        return found

    async def _check_versions(
        self,
        wanted: list[Wanted],
        named: Mapping[str, object],
        config: ClusterConfig,
        data: Path,
        tables: KnownTables,
    ) -> None:
        """Do for adapters what opening does for other services. It precedes the first call."""
        host = self._host
        others = []
        for name in sorted(named):
            if name not in self.places and named[name] is not None:
                place, directory = locate(
                    host.module, name, config, host.options, data, host.working_directory
                )
                caller = Caller(host.id, host.logger, directory)
                others.append(Wanted(self._declare(name, self._agreed), place, caller))
        directory = host.working_directory or Path.cwd()
        await AdapterVersions(wanted, others, host.options, directory, tables, host.logger).check()

    def _wanted(self, label: str, place: object, directory: Path) -> Wanted:
        host = self._host
        assert self._seen is not None
        used = self._used.get(INSTANCE + label)
        instance = None if used == host.options.rebind.get(label) else used
        caller = Caller(
            host.id,
            host.logger,
            directory,
            instance,
            keep_outputs=host.options.trace is not None,
            seen=self._seen.of(label, instance),
            went_back=partial(self._went_back, label),
            is_rebound=label in host.options.rebind,
            is_patient=group_of(label) is None,
            on_adapter_error=host.options.on_adapter_error,
            compare_clock=host.skew and partial(host.skew.hear_database, self._clock(label, place)),
            places=self._given,
        )
        self._older_states.setdefault(label, 0)
        self._declarations[label] = self._declare(label, self._agreed)
        return Wanted(self._declarations[label], place, caller)

    def _clock(self, label: str, place: object) -> str:
        """Name the clock of a service. Those at one place share it, since it counts only once."""
        others = (self._clocks[one][0] for one, (_, at) in self._clocks.items() if at == place)
        return self._clocks.setdefault(label, (next(others, label), place))[0]

    def clocks(self) -> set[str]:
        """Return the names of the clocks that can be measured; from any thread."""
        connections = self._connections.copy().items()
        return {self._clocks[label][0] for label, one in connections if isinstance(one, HasClock)}

    def ask_clocks(self) -> None:
        """Have these clocks measured, unless that is under way."""

        async def ask(label: str, connection: HasClock) -> None:
            with suppress(Unknown, ServiceError):  # a call would report it
                async with self._attempt(label):
                    await connection.compare_clock()

        for label, connection in self._connections.items() if not self._halted else ():
            is_free = label not in self._asking or self._asking[label].done()
            if is_free and isinstance(connection, HasClock):
                self._asking[label] = task = asyncio.create_task(ask(label, connection))
                self._open.add(task)
                task.add_done_callback(self._open.discard)

    def _log_rebinding(self, replaced: set[str]) -> None:
        logger = self._host.logger
        for name, old in self._host.options.rebind.items():
            new = self._connections[name].instance if name in self._connections else None
            if new != old and (name in replaced or self._used.get(INSTANCE + name) == old):
                logger.warning("service rebound", service=name, old=old, new=new)
            elif not names_table(name):
                # What was given is not shown, since it may be a URL with a password.
                advice = "remove the option, unless its instance or the service's URL is wrong"
                logger.warning("nothing to rebind", service=name, advice=advice)

    def note_with(self, note: Callable[[Mapping[str, str]], None]) -> None:
        """Have the instances stored in the node's data, also those of groups that open later."""
        used = {INSTANCE + label: str(one.instance) for label, one in self._connections.items()}
        note({key: instance for key, instance in used.items() if self._used.get(key) != instance})
        self._groups.note_with(note)

    async def add_group(self, service: str, group: object, place: object) -> bool:
        """Open another group; see `EmbeddedNode.add_group`."""
        host = self._host
        label = group_label(service, group)
        if label is None:
            raise ConfigError(NAME_RULE)
        if problem := wrong_label(host.module, [label]):
            raise ConfigError(problem)
        if service not in called_by(host.module, host.role):
            raise ConfigError(f"a {host.role} does not call {service}")
        self._groups.add(self._wanted(label, as_url(place), host.working_directory or Path.cwd()))
        with suppress(Unreachable, TimeoutError):
            async with asyncio.timeout(host.options.call_timeout):
                await self._groups.try_to_open(label)
        given = given_places(host.module, host.options) | {label: place}
        host.options = replace(host.options, services=given)
        return label in self._connections

    def reload(self, file: ClusterConfig) -> bool:
        """Begin to open the groups that a cluster file has gained. Raises `ConfigError`.

        Return False if one of them is refused at once.
        """
        host = self._host
        if not self._grouped or file.path is None:
            return True
        check_names(host.module, file, host.options)
        overridden = given_places(host.module, host.options)
        is_usable = True
        for label in labels_for(host.module, host.role, file, host.options):
            if group_of(label) and label not in overridden:
                try:
                    self._groups.add(self._wanted(label, file.services[label], file.path.parent))
                except ServiceError as error:
                    host.logger.error("group refused", service=label, reason=str(error))
                    is_usable = False
        return is_usable

    def _declare(self, name: str, agreed: Mapping[str, str]) -> Declaration:
        return Declaration(self._host.module, name, self._host.cluster, agreed)

    async def _allow_unproved(self, wanted: list[Wanted]) -> None:
        """Pass the option `unproved_upgrade` on to the services. Raises `ServiceError`."""
        host = self._host
        checked = host.options.unproved_upgrade
        if checked and not isinstance(checked, str):
            await find_unproved(host.module, host.cluster, self.places, host.logger)
            checked = TYPES_ONLY
        for one in wanted:
            one.declaration.override = checked or None

    def _save_seen(self) -> None:
        assert self._seen is not None
        self._seen.save(self._connections)
        self._saving = asyncio.get_running_loop().call_later(_SAVE_EVERY, self._save_seen)

    def _went_back(self, service: str, reason: str) -> None:
        """Report a state that is older than one which was seen; from any thread."""
        self._older_states[service] += 1
        connection = self._connections.get(service)
        if connection is not None and (spellings := self._spellings.get(connection)):
            spellings.went_back()
        self._host.logger.error(
            "service went back to an older state",
            service=service,
            reason=reason,
            risk="acknowledged work may be lost or repeated, and no proof covers that",
        )
        if self._host.options.stop_on_older_state:
            raise ServiceError(
                f"{service} has gone back to an older state: {reason}. Bring the later state back, "
                "or accept the loss: start the node once with `--no-stop-on-older-state` or "
                "`HostOptions(stop_on_older_state=False)`"
            )

    def check_size(self, request: Message) -> None:
        """Raise `RequestError` if a packed request is too large for the calls of its task."""
        if self._connections:
            check_request(self._host.module, self._host.role, self._connections, request)

    def make(self, number: int, call: Call) -> None:
        """Make a call, unless the node is stopping, or has ended the call's task for that."""
        if not self._halted and not self._host.running_tasks.has_ended(call):
            run = self._host.callers.tasks.waiting_for(call)
            context = self._host.context if run is None or run.context is None else run.context
            task = asyncio.create_task(self._make(number, call), context=context.copy())
            self._open.add(task)
            task.add_done_callback(self._open.discard)

    def can_watch(self, call: Call) -> bool:
        """Whether a call only reads, and its service has hints for `may_differ`."""
        connection = self._connections.get(self._label(call))
        return call.site.lands is None and isinstance(connection, Watches)

    async def may_differ(self, call: Call, answer: LastAnswer) -> bool:
        """Whether a call is worth repeating. Raises like a call, or `TimeoutError`."""
        label = self._label(call)
        async with asyncio.timeout(self._host.options.call_timeout):
            if (spellings := self._spellings_of(label)) is not None:
                arguments = await spellings.arguments(answer.operation, answer.arguments)
                answer = answer._replace(arguments=arguments)
            return await cast(Watches, self._connections[label]).may_differ(answer)

    def unread_spellings(self, event: Message) -> dict[str, Spellings]:
        """Return, by label, the values to look up before the node may respell an event."""
        own = self._host.spellings
        if not self._declarations or not (conflicts := own.conflicts(event)):
            return {}
        unread = {}
        for label in self._declarations:
            compared = own.compared_by(service_of(label), event)
            values = {digest: both for digest, both in conflicts.items() if digest in compared}
            if values and self._must_read(label, values):
                unread[label] = values
        return unread

    def _must_read(self, label: str, values: Spellings) -> bool:
        if label not in self._connections:
            return label in self._groups
        spellings = self._spellings_of(label)
        return spellings is not None and not spellings.has_read(values)

    async def read_spellings(self, label: str, values: Spellings) -> None:
        """Have the node learn which of some spellings a service keeps apart. Raises `Unknown`."""
        async with self._attempt(label):
            if label not in self._connections:
                await self._open_group(label)
            if (spellings := self._spellings_of(label)) is not None:
                await spellings.read(values)

    def _spellings_of(self, label: str) -> ServiceSpellings | None:
        """An adapter has none: it gets the values themselves, and its system compares them."""
        host = self._host
        connection = self._connections[label]
        if connection not in self._spellings:
            self._spellings[connection] = None
            if isinstance(connection, Registers):
                self._spellings[connection] = ServiceSpellings(
                    self._declarations[label],
                    connection,
                    host.logger,
                    partial(host.spellings.keep_apart, label),
                    must_scan=host.options.scan_keys,
                )
        return self._spellings[connection]

    async def _call(self, label: str, operation: str, arguments: Values) -> object:
        connection = self._connections[label]
        if (spellings := self._spellings_of(label)) is None:
            return await connection.call(operation, arguments)
        result = await connection.call(operation, await spellings.arguments(operation, arguments))
        await spellings.note_result(operation, result)
        return result

    def _label(self, call: Call) -> str:
        """Return where a call goes. All groups without a URL share their service's name."""
        service = call.site.service
        if service not in self._grouped:
            return service
        label = group_label(service, call.arguments[0])
        return label if label is not None and label in self._groups else service

    async def _open_group(self, label: str) -> None:
        """Open a group that has a URL. Raises `Unknown`."""
        try:
            await self._groups.try_to_open(label)
        except ServiceError as error:
            raise Unknown(str(error)) from None

    async def _make(self, number: int, call: Call) -> None:
        site, host, began = call.site, self._host, monotonic()
        label = self._label(call)
        try:
            if label in self._unanswered:
                self._note_outage(call)
            try:
                request, outcome = await self._answer(call), "answered"
                self._waits.pop(label, None)
                self._unanswered.pop(label, None)
                self._note_failure(call, None)
                if self._refused:
                    self._refused.pop(call.task, None)
            except Unknown as error:
                request, outcome = call.unknown(), "unknown"
                self._log(call, str(error))
                self._note_outage(call, error.adapter_error)
                self._note_failure(call, str(error))
                if isinstance(error, OutOfOrder):
                    self._out_of_order(call, error)
            except (CallTooLarge, CallRefused) as error:
                request, outcome = call.unknown(), "unknown"
                self._note_failure(call, str(error))
                await self._refuse(call, error)
            self._counts[label, site.operation, outcome] += 1
            self._seconds[label, site.operation, outcome] += monotonic() - began
            if outcome == "unknown":
                wait = self._waits.get(label, _FIRST_WAIT)
                self._waits[label] = min(2 * wait, _LONGEST_WAIT)
                await asyncio.sleep(wait * (1 + random()) / 2)
            if not self._halted:
                self._outcome(number, request)
        except Exception as error:  # as in a step, whatever goes wrong is a crash
            if not self._halted:
                host.fail(error)

    def _note_outage(self, call: Call, adapter_error: BaseException | None = None) -> None:
        if (run := self._host.callers.tasks.waiting_for(call)) is not None:
            run.met_outage = True
            if adapter_error is not None:
                run.adapter_error = adapter_error

    def _note_failure(self, call: Call, reason: str | None) -> None:
        if (run := self._host.callers.tasks.waiting_for(call)) is not None:
            run.last_failure = reason

    def _out_of_order(self, call: Call, error: OutOfOrder) -> None:
        """Give callers the reason, once their task has repeated its call for a second or so."""
        label = self._label(call)
        del self._unanswered[label]  # the connection itself knows when that is over
        if (run := self._host.callers.tasks.waiting_for(call)) is not None:
            is_repeated = run.problem is not None
            run.problem = str(error)
            if is_repeated and self._waits.get(label) == _LONGEST_WAIT:
                self._host.callers.give_up(run, "cannot run at present, until it can")

    @asynccontextmanager
    async def _attempt(self, label: str) -> AsyncIterator[None]:
        """Limit the wait for a service, and raise `Unknown` for failures that a node survives."""
        host = self._host
        try:
            async with asyncio.timeout(host.options.call_timeout):
                yield
        except TimeoutError:
            raise Unknown(f"no answer within {host.options.call_timeout:g} s") from None
        except BrokenPlace as error:
            if group_of(label) is None:
                raise
            raise Unknown(str(error)) from None  # the node goes on with the other groups
        except asyncio.CancelledError:
            if self._halted:
                raise
            raise Unknown("the call was cancelled") from None

    async def _answer(self, call: Call) -> Message:
        """Return the request with the answer to a call; raises `Unknown`."""
        site, host = call.site, self._host
        label = self._label(call)
        async with self._attempt(label):
            if label not in self._connections:
                if label not in self._groups:
                    missing = group_label(label, call.arguments[0])
                    raise Unknown(f"this node has no URL for {missing}" if missing else NAME_RULE)
                await self._open_group(label)
            result = await self._call(label, site.operation, call.arguments)
        request = call.answered(site.returns(*(result,)[: len(site.returns.__match_args__)]))
        if self._checks:  # code that uses the cluster must not hear of a node before its host has
            try:
                host.requests.check_answer(request)
            except RequestError as error:
                raise Unknown(f"the answer names an unknown node: {error}") from None
        return request

    async def _refuse(self, call: Call, error: CallTooLarge | CallRefused) -> None:
        """Report a call that cannot run. Its task is told `unknown`, which it may handle.

        If the task repeats the call instead, its callers get the error, and the outcome comes late.
        """
        host = self._host
        name = f"{call.site.service}.{call.site.operation}"
        problem = str(error)
        if isinstance(error, CallRefused):
            host.logger.error("call refused", call=name, reason=problem)
            problem += f" ({error.detail})" if error.detail else ""
            kind = "is refused, once a minute"
        else:
            host.logger.error("call too large", call=name, reason=problem)
            kind = "can never run, until the node restarts"
        run = host.callers.tasks.waiting_for(call)
        earlier = self._refused.setdefault(call.task, []) if run is None else run.refused
        if run is not None:
            run.problem = problem
        if not _is_repetition(call, earlier, error):
            earlier.append(call)
        else:
            if run is not None:
                host.callers.give_up(run, kind)
            await asyncio.sleep(_REFUSED_WAIT)

    def _log(self, call: Call, reason: str) -> None:
        service = self._label(call)
        now = monotonic()
        first, last = self._unanswered.get(service, (now, now))
        self._unanswered[service] = first if now - last < self._longest_gap else now, now
        if now >= self._logged.get(service, now):
            self._logged[service] = now + _LOG_EVERY
            name = f"{service}.{call.site.operation}"
            task = self._host.running_tasks.about(call)
            self._host.logger.warning("unknown outcome", call=name, reason=reason, **task)

    @property
    def _longest_gap(self) -> float:
        """The seconds between two unknown outcomes that still belong to one outage."""
        return float(self._host.options.call_timeout + _FAILING_AFTER)

    def failing(self) -> list[str]:
        """Return the services whose calls have all been unknown for a while; from any thread.

        Groups count only if none of their service works. Otherwise a load balancer would take all
        nodes out of use because of one group.
        """
        now = monotonic()
        labels = [
            service
            for service, (first, last) in self._unanswered.copy().items()
            if last - first >= _FAILING_AFTER and now - last < self._longest_gap
        ]
        working = {service_of(one) for one in self._connections.copy() if one not in labels}
        return [label for label in labels if service_of(label) not in working]

    def problems(self) -> list[str]:
        """Return why services cannot be used at present; from any thread."""
        mapped = (
            c for c in self._connections.copy().values() if isinstance(c, OnApplicationTables)
        )
        found = [f"no call to {name} is answered" for name in self.failing()]
        return [*found, *filter(None, (connection.problem for connection in mapped))]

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
        for spellings in filter(None, self._spellings.values()):
            spellings.close()
        await self._groups.close()
        await self._partners.close()
        if self._saving is not None:
            self._saving.cancel()
        if self._seen is not None:
            self._seen.save(self._connections)
        while self._connections:
            await self._connections.popitem()[1].close()

    def collect(self) -> Iterator[Metric]:
        """Yield the metrics, for a registry."""
        calls = CounterMetricFamily(
            "accordant_calls",
            "Calls to services. The outcome is answered or unknown.",
            labels=["service", "operation", "outcome"],
        )
        seconds = CounterMetricFamily(
            "accordant_call_seconds",
            "Time that the calls to services took together.",
            labels=["service", "operation", "outcome"],
        )
        for family, values in ((calls, self._counts), (seconds, self._seconds)):
            for key, value in list(values.items()):
                family.add_metric(key, value)
            yield family
        family = CounterMetricFamily(
            "accordant_older_states",
            "Times that a service had gone back to an older state than this node has seen, as "
            "after a restore from a backup.",
            labels=["service"],
        )
        for service, count in list(self._older_states.items()):
            family.add_metric([service], count)
        yield family
        yield GaugeMetricFamily(
            "accordant_open_calls", "Calls to services that are still under way.", len(self._open)
        )


def _is_repetition(call: Call, earlier: list[Call], error: CallTooLarge | CallRefused) -> bool:
    """Whether a task that had some `earlier` calls refused seems to insist on one.

    Calls that are too large are not told apart, since their arguments are too large to collect.
    """
    most = 1 if isinstance(error, CallTooLarge) else _MOST_REFUSED
    return len(earlier) >= most or any(
        one.site is call.site and one.arguments == call.arguments for one in earlier
    )
