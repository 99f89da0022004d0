"""A node of a generated module, run on an event loop: what it is made of, and its life.

Connections (`peers.py`), the store, the application (`lifecycle.py`) and metrics are opened here,
in an order in which each finds what it needs, and closed in the other. What happens in between,
step by step, is in `steps.py`.

Whatever goes wrong in the node itself ends it as a crash would. Nothing is tried twice.
"""

import asyncio
import json
import socket
import ssl
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from contextvars import Context, copy_context
from functools import partial
from pathlib import Path
from random import Random
from types import TracebackType
from typing import Any, Final, cast

from prometheus_client import CollectorRegistry

from accordant_runtime.contexts import await_in, call_in_copy
from accordant_runtime.contract import (
    Message,
    Module,
    NodeId,
    Role,
    clock_drift,
    clock_skew,
    forgeable,
    links,
    time_bounds,
)
from accordant_runtime.host import lifecycle
from accordant_runtime.host.admission import Admission
from accordant_runtime.host.application import Application, NoApplication, forgets, stores_outputs
from accordant_runtime.host.application import HostError as HostError
from accordant_runtime.host.backups.copies import Copies
from accordant_runtime.host.bridge import Bridge
from accordant_runtime.host.calls.known_tables import KnownTables
from accordant_runtime.host.calls.running_tasks import RunningTasks
from accordant_runtime.host.calls.service_calls import ServiceCalls
from accordant_runtime.host.calls.submissions import Submissions
from accordant_runtime.host.calls.task_admission import Turns
from accordant_runtime.host.caveats import log_caveats
from accordant_runtime.host.clients.callers import Callers
from accordant_runtime.host.clients.operations import OPERATIONS
from accordant_runtime.host.clients.requests import Answers, Requests
from accordant_runtime.host.clients.sessions import Sessions
from accordant_runtime.host.config import ClusterConfig, ConfigError
from accordant_runtime.host.creation import ORIGIN, open_data
from accordant_runtime.host.events import DELIVER, OUTCOME, REQUEST, Taken
from accordant_runtime.host.membership import anonymous, first_start, joining, zero_owner
from accordant_runtime.host.membership.directory import effective
from accordant_runtime.host.membership.identity import identity, shared
from accordant_runtime.host.membership.members import Members, Removed
from accordant_runtime.host.monitoring.health import Health, health
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.host.monitoring.statistics import Lag, MetricsServer, Statistics, Variables
from accordant_runtime.host.monitoring.trace import Trace
from accordant_runtime.host.network.disk_checks import Disks
from accordant_runtime.host.network.incoming import Intake
from accordant_runtime.host.network.links import Links, durable_kinds
from accordant_runtime.host.network.listening import bind, check_addresses
from accordant_runtime.host.network.peer import Limits
from accordant_runtime.host.network.peers import Peers
from accordant_runtime.host.node_clock import NodeClock, SystemClock
from accordant_runtime.host.options import DEFAULT_OPTIONS as DEFAULT_OPTIONS
from accordant_runtime.host.options import Options as Options
from accordant_runtime.host.raft_state import reconfigurable
from accordant_runtime.host.restarts import PAUSED, beginning, paused_state, resume
from accordant_runtime.host.security.credentials import Credentials
from accordant_runtime.host.security.password import password_of
from accordant_runtime.host.staging import Staging
from accordant_runtime.host.steps import Steps
from accordant_runtime.host.timing.drift import DriftMonitor
from accordant_runtime.host.timing.skew import SkewMonitor
from accordant_runtime.host.upgrades.data import TYPES_ONLY, migrate
from accordant_runtime.large_values import LARGE, large_parts
from accordant_runtime.membership import nodes
from accordant_runtime.outbox import Outbox
from accordant_runtime.services.spellings.of_node import NodeSpellings
from accordant_runtime.storage.counter_file import CountFile, read_count
from accordant_runtime.storage.directory import APPLICATION, StorageError, is_full
from accordant_runtime.storage.memory import NO_DIRECTORY, NoStore
from accordant_runtime.storage.store import Identity, OtherVersion, SqliteStore, Store, notes_of
from accordant_runtime.threads import refuse_eventlet, run_on
from accordant_runtime.wire.fragments import Large
from accordant_runtime.wire.frames import FrameError
from accordant_runtime.wire.hello import FORMAT, Hello
from accordant_runtime.wire.links import LinkError
from accordant_runtime.wire.messages import Body
from accordant_runtime.wire.number_limits import AheadError
from accordant_runtime.wire.versions import Discarded, message_codec

TAKEN: Final = "taken"
"""The file with the number up to which the application has taken all outputs."""

OpenStore = Callable[[Path, Module, Identity], Store]


class Host:
    """Runs one node on your event loop. Its application sees it as a `Node`.

        async with Host(module, "a1", config, data, application) as host:
            await host.request(module.Propose("tea"))

    - `config` must fit `module`, and must list the node `id`.
    - `data` is the node's data directory. It is None for a node that has no durable state and never
      starts again under its name.
    - `listener` is a bound socket. By default the node listens at its address in `config`.
    - `random` draws the delays of timers.
    - `clock` replaces the machine's clocks, from which `now` is read.

    Starting the node can raise `ConfigError`, `StorageError` or `ApplicationError`.
    """

    def __init__(
        self,
        module: Module,
        id: NodeId,
        config: ClusterConfig,
        data: Path | None,
        application: Application | None = None,
        *,
        options: Options = DEFAULT_OPTIONS,
        listener: socket.socket | None = None,
        open_store: OpenStore = SqliteStore,
        logger: Any = None,
        random: Random | None = None,
        clock: SystemClock | None = None,
    ) -> None:
        if id in config.removed:
            raise Removed(id)
        if id not in config.nodes:
            known = ", ".join(config.nodes)
            raise ConfigError(f"no node is called `{id}`; there are: {known}")
        if problem := options.problem():
            raise ConfigError(problem)
        self._has_data = data is not None
        if data is None:
            anonymous.check_role(module, config, id)
            data = NO_DIRECTORY
        self.id = id
        self.module = module
        self.config = config.nodes[id]
        self.role = self.config.role
        self.options = options
        self.settings = config.setting_values(module, id, options.settings)
        self.request_limit = options.message_limit // 2
        self.context = Context()
        """The context of all work that has no caller. Whoever starts a node may be in a request."""
        self.statistics = Statistics()
        self.registry = CollectorRegistry()
        self.registry.register(self.statistics)
        self.registry.register(Variables(self))
        if reconfigurable(module):
            self.registry.register(Lag(self, self.statistics))
        self.logger = logger or node_logger(id)
        log_caveats(module, self.logger)
        self.service_calls = ServiceCalls(self, self._outcome)
        if self.service_calls.calls.sites:
            self.registry.register(self.service_calls)
        self.spellings = NodeSpellings(module, self.role, self.logger)
        self.callers = Callers(module, id, self.role, self.spellings)
        self.turns = Turns(self)
        self.running_tasks = RunningTasks(self)
        if self.callers.tasks.exist:
            self.registry.register(self.running_tasks)
        self.submissions = Submissions(self)
        self.client_tls: ssl.SSLContext | None = None
        self._file = config
        self._tls = config.tls
        self._credentials: Credentials | None = None
        self._data = data
        self._application: Application = NoApplication() if application is None else application
        self.bridge = Bridge(module, self._application, self.settings)
        self._sessions = Sessions(self, OPERATIONS, getattr(application, "operations", {}))
        self._listener = listener
        self._open_store = open_store
        self._random = random
        self._system_clock = clock or SystemClock()
        self._durable_kinds = durable_kinds(module)
        self._links: Links | None = None
        new = joining.is_empty(data)
        self._configure(joining.as_founders(config) if new else effective(module, config, data, id))
        self._staging: Staging | None = None
        self._steps: Steps | None = None
        self._trace: Trace | None = None
        self._store: Store | None = None
        self._metrics: MetricsServer | None = None
        self._peers: Peers | None = None
        self._application_started = False
        self._failure: BaseException | None = None
        self.working_directory: Path | None = None
        """Where relative paths in the options start, if not in the current directory."""
        self.is_watched = False
        """Whether the program has called `wait` or read `failed`."""
        self.is_failure_known = False
        """Whether the program has learned that the node has failed."""
        self.copies = Copies(data, options.trace, self._stand)
        self._taken: CountFile | None = None
        self.witnesses: first_start.Witnesses | None = None
        self.skew: SkewMonitor | None = None
        self.output_number = 0
        self.code: Role
        """The generated code of the node."""

    def _configure(self, config: ClusterConfig) -> None:
        """Take the cluster's nodes, and build what checks values against their names."""
        if self.id in config.removed:
            raise Removed(self.id)
        module, options = self.module, self.options
        self._cluster_config, self.cluster = config, config.cluster(module)
        self._constants = config.constants(module, self.id)
        members = self._roles = nodes(module, self.cluster)
        self._others = tuple(id for id in members if id in config.nodes and id != self.id)
        limits = {"frame_limit": options.frame_limit, "message_limit": options.message_limit}
        self._codec = message_codec(module, members, own=self.id, **limits)
        self.requests = Requests(module, members)
        self._answers = Answers(module, members, options.message_limit // 2)

    def _members_changed(self, config: ClusterConfig) -> None:
        try:
            self._configure(config)
            self.cluster = zero_owner.arrange(
                self.module, self.cluster, self.members.directory.zero
            )
            cast(Any, self.code).cluster = self.cluster
            if self._trace is not None:
                self._trace.members(self.cluster)
            if self._links is not None:
                self._links.update()
            if self._running and hasattr(self._application, "peers_changed"):
                self._application.peers_changed()
        except Exception as error:  # as in a step, whatever goes wrong is a crash
            self.fail(error)

    def reload(self) -> bool:
        """Read the certificates and the cluster file again.

        If one is unusable, this logs why and returns False. Called from another thread, it waits
        for the node's event loop.
        """
        if not self._running or asyncio._get_running_loop() is self._loop:
            return self.context.copy().run(self._reload)

        async def reload() -> bool:
            return self.reload()

        future = run_on(self._loop, reload())
        while self._loop.is_running():
            with suppress(TimeoutError):
                return future.result(0.1)
        future.cancel()
        return False

    def _reload(self) -> bool:
        usable = self._running and (self._credentials is None or self._credentials.reload())
        try:
            if self._running and self._has_data:
                self.members.reload()
                usable &= self.service_calls.reload(self.members.file)
                self.logger.info("cluster file read again")
        except ConfigError as error:
            self.logger.error("cluster file ignored", reason=str(error))
            return False
        return usable

    # --- life --------------------------------------------------------------------------------

    async def __aenter__(self) -> Host:
        await self.start()
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        await self.stop()

    async def start(self) -> None:
        """Open the store, start the application, listen, dial, and take the first step."""
        try:
            await await_in(self.context, self._start())
        except BaseException:
            self._halt()
            await self.stop()
            raise

    async def _start(self) -> None:
        self._loop = loop = asyncio.get_running_loop()
        self._ended = loop.create_future()
        refuse_eventlet()
        alone = self._file.alone
        if not self.options.insecure_listen:
            check_addresses(self.config, has_tls=alone or self._tls is not None)
        server_tls = dial_tls = None
        if self._tls is not None:
            self._credentials = tls = Credentials(self._tls, self.id, self.logger)
            server_tls, dial_tls, self.client_tls = tls.server, tls.dial, tls.clients
            self.registry.register(tls)
            tls.watch()
        self._listener = listener = None if alone else self._listener or bind(self.config.address)
        module, options = self.module, self.options
        told = options.join or self.config.join
        if not alone and (told or not self._file.require_init) and joining.is_empty(self._data):
            place = self.id, self._file, self._data, self.logger
            await joining.join(module, *place, insist=told, open_store=self._open_store)
        self._configure(effective(module, self._file, self._data, self.id))
        if not alone and joining.is_empty(self._data):
            first_start.begin(self._file, self.id, self._data)
        own = identity(module, self._cluster_config, self.id)
        self._store = store = self._open(own)
        self.copies.store = store
        owners = zero_owner.settle(self._cluster_config, getattr(store, "zero", own.zero))
        self.cluster = zero_owner.arrange(module, self.cluster, owners)
        if self._has_data:
            self._open_members(owners)
        notes = notes_of(store)
        if ORIGIN in notes:
            log = self.logger.warning if store.incarnation == 1 else self.logger.info
            log("this cluster was made from the data of another", **json.loads(notes[ORIGIN]))
        begins = beginning(
            module,
            self.cluster,
            self.id,
            self.role,
            self._constants,
            notes,
            new=store.incarnation == 0,
            forgetful=forgets(self._application),
        )
        self.code = module.ROLES[self.role](self.id, self.cluster, store.load(), **self._constants)
        if begins == "go on" and PAUSED in notes:
            resume(self.code, notes[PAUSED])
            self.running_tasks.resume()
        incarnation = store.incarnation + 1
        tables = KnownTables(notes, options.rebind, self.logger)
        if (skew := clock_skew(module)) and (drift := clock_drift(module)):
            self.skew = SkewMonitor(self._system_clock, notes, skew, drift, self.logger)
        await self.service_calls.connect(self._cluster_config, self._data, notes, owners, tables)
        await self.submissions.open(self.service_calls.databases(), tables)
        clock = await self._open_clock(notes)
        if options.trace is not None:
            read = None if clock is None else clock.read
            self._trace = Trace(options.trace, module, store.files.fingerprint, read)
            self._trace.begin(
                self.cluster,
                self.id,
                self.role,
                self._constants,
                incarnation,
                store.commits,
                goes_on=begins == "go on",
            )
        if self.config.metrics is not None:
            self._metrics = MetricsServer(
                self.registry, self.config.metrics, lambda: self.health(keys=options.show_keys)
            )
        self._peers = Peers(
            loop,
            self,
            {},
            Limits(
                options.frame_limit,
                options.message_limit,
                options.waiting_limit,
                options.disconnected_limit,
            ),
            self.statistics,
            self.logger,
            self._hello,
            shared(module, self.cluster, self._cluster_config, owners),
            server_tls,
            dial_tls,
            once={class_ for class_, link in links(module).items() if link.once},
            password=password_of(self._application),
        )
        self._peers.dialects.load(
            module, self._cluster_config, self.id, owners, notes, lambda: self._codec, self.logger
        )
        self._peers.adopt = self._sessions.adopt
        if self._has_data:
            self.members.attach(self._peers)
        outbox, mark = self._outputs(store)
        self._steps = steps = Steps(
            loop,
            self,
            store,
            self.bridge,
            lambda name, answer: self.spellings.admit_answer(
                name, self._answers.check(name, answer)
            ),
            self._peers,
            self._encode,
            self._trace,
            options.batch_limit,
            self._random,
            begins,
            notes,
            outbox,
            mark,
            clock,
        )
        self.service_calls.note_with(steps.note)
        tables.note_with(steps.note)
        self._staging = Staging(
            store.files, options.waiting_limit, options.message_limit, steps.staged, self.fail
        )
        self._admission = Admission(self._application, module, self._admitted)
        self._add_services(self._peers, steps, self._staging, notes, clock)
        self._application_started = True
        await lifecycle.start(self._application, self)
        if not alone:
            self._await_witnesses(self._peers, steps)
        if self.skew is not None:
            members, calls = self._peers.members, self.service_calls
            self.skew.begin(lambda: [*members, *calls.clocks()], calls.ask_clocks, steps.go_on)
            steps.permits = self.skew.permits
        steps.begin()
        self.submissions.begin()
        if self._failure is None:
            if listener is not None:
                self._peers.listen(listener)
            self._peers.dial(self.id)
            self.logger.info(
                "started",
                protocol=module.PROTOCOL,
                role=self.role,
                address=None if alone else str(self.config.address),
                incarnation=incarnation,
                commits=store.commits,
                tls=self._tls is not None,
            )

    def _await_witnesses(self, peers: Peers, steps: Steps) -> None:
        """Take no step on data that a start has created, until all replicas have accepted it."""
        first_start.record(self._file, self.id, self._data)
        replicas = first_start.other_replicas(self.module, self._cluster_config, self.id)
        self.witnesses = first_start.Witnesses(
            self._data, replicas, peers, partial(self._stand, False), self.logger
        )
        if self.witnesses.missing:
            peers.services.append(self.witnesses)
            steps.stand(True)

    def _open_members(self, owners: zero_owner.Owners) -> None:
        """Read what the node's data says of the other nodes and their disks."""
        loop = self._loop
        doubtful = [id for id, role in self._roles.items() if role in forgeable(self.module)]
        self._disks = Disks(self._data, doubtful, lambda error: loop.call_soon(self.fail, error))
        self.members = Members(
            self,
            self._file,
            self._cluster_config,
            self._data,
            owners,
            self._disks,
            self._members_changed,
            learns=self.options.learn_addresses,
        )

    def _open(self, own: Identity) -> Store:
        """Open the store, after migrating it if it is of an earlier version."""
        if not self._has_data:
            return NoStore()
        module, config, data = self.module, self._cluster_config, self._data
        with suppress(OtherVersion):
            return open_data(config, data, module, own, self._open_store)
        override = TYPES_ONLY if self.options.unproved_upgrade else None
        migrate(module, self.id, config, data, logger=self.logger, override=override)
        return open_data(config, data, module, own, self._open_store)

    async def _open_clock(self, notes: Mapping[Any, Any]) -> NodeClock | None:
        """Return the clock behind `now`, if the module has clocks."""
        if clock_drift(self.module) is None:
            return None
        clock = NodeClock(self._system_clock, notes) if self.skew is None else self.skew.clock
        if clock.lost:
            self.logger.error(
                "wall clock went back",
                seconds=round(clock.lost / 1e9, 3),
                effect="the node's clock continues from its last reading, without the downtime",
                risk="properties that depend on clocks may not hold",
            )
        await clock.ready()
        return clock

    def _add_services(
        self,
        peers: Peers,
        steps: Steps,
        staging: Staging,
        notes: Mapping[Any, Any],
        clock: NodeClock | None,
    ) -> None:
        """Provide the durable links and monitor the time bounds, if the module has them."""
        module, options = self.module, self.options
        if kinds := self._durable_kinds:
            intake = Intake(
                peers, kinds, self._decode, self._admission, staging, steps.add, self.fail
            )
            limits = options.outbox_limit, options.inbox_limit
            self._links = Links(module, self.id, notes, self._encode, intake, steps.wake, *limits)
            steps.use(self._links)
            peers.services.append(self._links)
            self.registry.register(self._links)
        if clock is not None and (drift := clock_drift(module)) is not None:
            read = clock.read if self.skew is None else self._system_clock.wall
            monitor = DriftMonitor(peers, read, drift, time_bounds(module)[1], self.skew)
            monitor.violations[self.id] = int(clock.lost > 0)
            peers.services.append(monitor)
            self.registry.register(monitor)
            for violations in filter(None, (monitor.delays, steps.lateness)):
                self.registry.register(violations)

    def _outputs(self, store: Store) -> tuple[Outbox | None, Callable[[int], None]]:
        """Return the outputs that are stored, and what writes down how many of them are taken."""
        if not stores_outputs(self._application):
            return None, lambda _: None
        if not self._has_data:
            return Outbox(), lambda _: None
        stored = {key: note for key, note in notes_of(store).items() if isinstance(key, int)}
        self._taken = CountFile(self._data / TAKEN)
        return Outbox(stored, read_count(self._data / TAKEN)), self._taken.write

    async def wait(self) -> None:
        """Wait until the node has ended; `HostError` if it has failed."""
        self.is_watched = True
        await self.ended()
        if self.failed:
            raise self.error()

    async def ended(self) -> None:
        """Wait until the node has ended. Unlike `wait`, this does not set `is_watched`."""
        await asyncio.shield(self._ended)

    def error(self) -> HostError:
        """Return the error that callers get once the node has ended."""
        if self._failure is None:
            return HostError(f"{self.id} has stopped")
        error = HostError(f"{self.id}: {str(self._failure) or repr(self._failure)}")
        error.__cause__ = self._failure
        return error

    def _abandon(self, future: asyncio.Future[bool]) -> None:
        """End a request that will get no result."""
        if self._failure is None:
            future.cancel()
        elif not future.done():
            future.set_exception(self.error())
            future.exception()  # already logged: asyncio need not report each unawaited request

    async def stop(self) -> None:
        """Stop the node gracefully.

        It finishes the events that have arrived, makes their writes durable, sends their messages,
        and closes everything. With a `stop_timeout`, running tasks first get that long to end.
        Requests that have not had their step are cancelled.

        After a failure or `kill`, this only closes what is still open.
        """
        self.copies.release()
        try:
            if self._running and self.options.stop_timeout and self.callers.tasks.exist:
                await self.running_tasks.drain(self.options.stop_timeout)
        finally:
            await await_in(self.context, self._stop())

    async def _stop(self) -> None:
        self.service_calls.halt()
        peers, steps = self._peers, self._steps
        if peers is not None:
            peers.stop_accepting()
        if self._running and self._staging is not None:
            await self._staging.finish()
        if steps is not None:
            steps.finish()
        if self._application_started:
            self._application_started = False
            await lifecycle.stop(self._application, self.logger)
        # From here on there are no steps: nobody would answer for the application, or be told.
        if steps is not None and steps.running:
            self._pause(steps)
        commits = self._store.commits if self._running and self._store is not None else None
        if self._trace is not None:
            trace, self._trace = self._trace, None
            if steps is not None:
                steps.trace = None
            try:
                trace.close(commits)
            except OSError as error:
                self.fail(error)
        graceful = self._running
        self._halt()
        await self.submissions.close(graceful=graceful)
        if peers is not None:
            self._peers = None
            await peers.close(abruptly=not graceful)
        await self._sessions.close()
        await self.service_calls.close()
        if self._credentials is not None:
            self._credentials.close()
        if self._listener is not None:
            self._listener.close()
        if self._metrics is not None:
            self._metrics.close()
            self._metrics = None
        if self._taken is not None:
            self._taken.close()
        if self._store is not None:
            self._store.close()
            self._store = None
        if graceful:
            self._ended.set_result(None)
            self.logger.info("stopped", commits=commits)

    def _pause(self, steps: Steps) -> None:
        """Store what the node needs to go on where it is."""
        try:
            steps.discard_taken()
            if not forgets(self._application) and self.role not in self.module.GIVEN_UP:
                steps.pause(paused_state(self.module, self.cluster, self.code, self._constants))
        except Exception as error:  # as in a step, whatever goes wrong is a crash
            self.fail(error)

    @property
    def _running(self) -> bool:
        """Whether the node takes steps."""
        return self._steps is not None and self._steps.running

    @property
    def is_running(self) -> bool:
        """Whether the node has started, and has neither stopped nor failed."""
        return self._running

    def health(self, *, keys: bool = False) -> Health:
        """Return the health of a started node, from any thread. `keys` adds the tasks' keys."""
        return health(self, self._loop, keys=keys)

    @property
    def failed(self) -> bool:
        """Whether the node has failed.

        Once your program has seen True here, leaving the block of `start` does not raise the
        failure.
        """
        self.is_watched = True
        self.is_failure_known = self._failure is not None
        return self.is_failure_known

    @property
    def failure(self) -> BaseException | None:
        """Why the node has failed, if it has. Unlike `failed`, reading this has no effect."""
        return self._failure

    def link_counts(self) -> dict[NodeId, tuple[int, int]]:
        """Count the fifo and reliable messages to each peer, as a pair (acknowledged, sent)."""
        channels = {} if self._links is None else self._links.channels
        return {id: (c.outgoing.acknowledged, c.outgoing.end) for id, c in channels.items()}

    def check_data(self) -> None:
        """Raise `StorageError` if the node has ended because its directory cannot be used."""
        if isinstance(self._failure, StorageError):
            raise self._failure

    def kill(self) -> None:
        """Crash the node: it sends nothing more, and finishes nothing. Call `stop` afterwards."""
        if self._running:
            self._halt()
            if self._peers is not None:
                self._peers.abort()
            self._sessions.abort()
            if not self._ended.done():
                self._ended.set_result(None)

    def fail(self, error: BaseException) -> None:
        """Stop the node at once, as a crash would; `wait` and all requests raise `HostError`."""
        first = self._failure is None
        if first:
            self._failure = error
        self.kill()  # before logging: a logger that raises must not keep the node alive
        if not first:
            return
        if isinstance(error, StorageError):  # which is for the user to mend
            self.logger.error("failed", reason=str(error))
        elif is_full(error):
            advice = "No data is lost: free space on that disk, and restart the node"
            self.logger.error("failed", reason=f"{error}. {advice}")
        else:
            self.logger.error("failed", reason=f"{type(error).__name__}: {error}", exc_info=error)

    def _stand(self, still: bool) -> None:
        """Take no steps any more, or go on."""
        if self._steps is not None:
            self._steps.stand(still or bool(self.witnesses and self.witnesses.missing))

    def _halt(self) -> None:
        """Take no step any more, and let nothing out."""
        self.service_calls.halt()
        if self.skew is not None:
            self.skew.close()
        staged = () if self._staging is None else self._staging.close()
        for kind, _, future in staged:
            if kind == REQUEST:
                self._abandon(future)
        if self._steps is not None:
            self._steps.halt(self._abandon)
        self.callers.abandon(self.error)
        self.turns.close()
        if self._peers is not None:
            self._peers.stop_accepting()

    # --- what the application sees -------------------------------------------------------------

    @property
    def peers(self) -> Sequence[NodeId]:
        """All other nodes."""
        return self._others

    @property
    def directory(self) -> Path:
        """Where the application may have files."""
        return self._data / APPLICATION

    @property
    def clients_address(self) -> str | None:
        """Where the application listens for clients."""
        return None if self.config.clients is None else str(self.config.clients)

    def request(self, request: Message, *, packed: bool = False) -> asyncio.Future[bool]:
        """Queue a request; see `Node.request`.

        `packed` says that the request's opaque values are already encoded.
        """
        request, size = self.requests.normalize(request, self.request_limit, packed=packed)
        if size >= LARGE:
            self.service_calls.check_size(request)
        future = Taken(loop=self._loop)
        future.context = copy_context()
        steps = self._steps
        if steps is None or not steps.running:
            self._abandon(future)
        elif size >= LARGE and self._has_data and (values := tuple(large_parts(request))):
            assert self._staging is not None
            self._staging.put((REQUEST, request, future), values)
        else:
            steps.add(REQUEST, request, future)
        return future

    def send(self, peer: NodeId, body: bytes) -> bool:
        """Send bytes to the application on another node; see `Node.send`."""
        if self._peers is None or not self._running:
            return False
        link = self._peers.members.get(peer)
        if link is None or not link.takes_bytes:
            return False
        if len(body) > self.options.message_limit:
            raise ValueError(f"{len(body)} bytes exceed the message size limit")
        link.send_bytes(body)
        return True

    # --- what arrives --------------------------------------------------------------------------

    def _encode(self, message: Message) -> bytes | Large:
        return self._codec.encode(message)

    def _decode(self, kind: int, body: Body, peer: NodeId) -> Message:
        return self._codec.decode(kind, body, peer)

    def _hello(self, peer: NodeId) -> Hello:
        return Hello(FORMAT, self.module.PROTOCOL, self.module.SPEC_SHA256, self.id, peer)

    def introduce(self, peer: NodeId) -> dict[str, str]:
        """Return the ids of this node's disk and of the peer's disk, as this node knows them.

        Nodes exchange these ids when they connect, to detect that one of them has lost its disk.
        """
        return self._disks.introduce(peer)

    def meet(self, peer: NodeId, disk: str, known: str) -> str | None:
        """Return the reason to refuse a peer, if it or this node has lost its disk."""
        return self._disks.meet(peer, disk, known)

    def received(self, peer: NodeId, body: bytes) -> None:
        """Pass bytes from a peer's application to this one. Raises `FrameError` if refused."""
        if not self._running:
            return
        try:
            call_in_copy(self.context, self._application.received, peer, body)
        except Exception as error:
            raise FrameError(f"the application rejected it: {error!r}") from error

    def message(self, peer: NodeId, kind: int, body: Body) -> None:
        """Take a message from a peer. Raises `FrameError` if it is malformed."""
        steps = self._steps
        if steps is None or not steps.running:
            return
        if kind in self._durable_kinds:
            raise LinkError(f"a frame of kind {kind} outside its durable link")
        try:
            message = self._codec.decode(kind, body, peer)
        except (AheadError, Discarded) as error:
            assert self._peers is not None
            self._peers.ignore(peer, error)
            return
        received = self.statistics.received
        received[peer] += 1
        if message.__class__ in self._admission.awaited and self._admission.holds(message, peer):
            return
        if len(body) >= LARGE:
            self._admitted(message, peer)
        else:
            steps.add(DELIVER, message, peer)

    def _outcome(self, number: int, request: Message) -> None:
        if self._steps is not None and self._steps.running:
            self._steps.add(OUTCOME, request, number)

    def _admitted(self, message: Message, peer: NodeId) -> None:
        """Step a message, once its large values are on the disk."""
        if self._steps is None or not self._steps.running:
            return
        assert self._staging is not None
        if not (values := tuple(large_parts(message))):
            self._steps.add(DELIVER, message, peer)
        elif self._staging.takes(values):
            self._staging.put((DELIVER, message, peer), values)
        else:
            self.statistics.dropped[peer] += 1

    @property
    def busy(self) -> bool:
        """Whether the node has so much to handle that its peers must wait."""
        steps, staging = self._steps, self._staging
        return (steps is not None and steps.waiting > self.options.inbox_limit) or (
            staging is not None and staging.full
        )
