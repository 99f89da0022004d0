"""`start`: a node inside a program."""

import asyncio
import os
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import replace
from inspect import isawaitable, iscoroutine, iscoroutinefunction
from pathlib import Path
from typing import Any, Final, Literal, Self

from prometheus_client import generate_latest

from accordant_runtime.contract import Message, Module, NodeId
from accordant_runtime.embedding import termination
from accordant_runtime.embedding.backlog import KEEP, Backlog, LocalOutputs
from accordant_runtime.embedding.blocking import Blocking
from accordant_runtime.embedding.blocking_node import BlockingNode, LocalNode
from accordant_runtime.embedding.endpoint import configuration
from accordant_runtime.embedding.failure_notice import FailureNotice
from accordant_runtime.embedding.submitting import insert
from accordant_runtime.host.application import HostError, Node, RequestError
from accordant_runtime.host.bridge import Where
from accordant_runtime.host.calls.running_tasks import STOP_TIMEOUT
from accordant_runtime.host.clients import calling
from accordant_runtime.host.config import ClusterConfig, ConfigError
from accordant_runtime.host.host import DEFAULT_OPTIONS, Host, Options
from accordant_runtime.host.membership import anonymous
from accordant_runtime.host.membership.without_cluster import alone
from accordant_runtime.host.monitoring.health import Health
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.load import ModuleLike, load
from accordant_runtime.module_copies import counterpart
from accordant_runtime.settings import declared_settings

_LEVELS: Final = "debug", "info", "warning", "error", "critical"


def start(
    module: ModuleLike,
    node: NodeId | None = None,
    cluster: str | Path | ClusterConfig | None = None,
    data: str | Path | None = None,
    *,
    role: str | None = None,
    services: Mapping[str, object] | None = None,
    constants: Mapping[str, object] | None = None,
    settings: Mapping[str, int] | None = None,
    answers: Mapping[Any, object] | None = None,
    serve_clients: bool = False,
    keep: int | Literal["durable"] | None = "durable",
    pause_on_stop: bool = False,
    options: Options = DEFAULT_OPTIONS,
    log_level: str = "info",
) -> EmbeddedNode:
    """Return a node that runs inside your program, for the duration of an `async with`.

    A synchronous program uses `with` instead, or calls `open` once.

    `node` is the node's name in the cluster file `cluster`, and `data` is its data directory.

    A role that only calls services needs no cluster file. Give its name as `role`, and any
    `constants` here. If it has no durable state either, you can leave out `node` and `data`. Any
    number of processes can then run it.

    - `services` has the URL, the `Tables` or the adapter of each service. SQLAlchemy's `URL` and
      Django's settings of a database count as URLs. If a service is split into groups, each in its
      own database, give a URL for each, as in `{"Store": {"a": url}}`. See
      docs/reference/runtime/running-services.md#groups.
    - `settings` has values for the spec's settings. The others keep their defaults.
    - `answers` has the answer to each question, under its name or class. An answer is a value, or a
      function that takes the question.
    - `serve_clients` lets remote clients make requests and see outputs.
    - `keep` limits how many outputs the node keeps for you until you first ask for them with
      `outputs`. Beyond the limit, the oldest are dropped. None means no limit. By default, it
      keeps all that are stored in its data directory, and 10,000 others.
    - `pause_on_stop` makes a graceful stop a pause instead of a crash, as for an `Application`.

    Raises `LoadError` or `ConfigError`. Entering the block can raise `StorageError`.
    """
    code = load(module, prefer_imported=True)
    if node is None and (cluster is not None or data is not None):
        raise ConfigError("`node` is missing: a node with a cluster file or data needs a name")
    if node is not None and data is None:
        raise ConfigError(
            "`data` is missing: name a directory for the node's own state, or leave out the "
            "node's name too"
        )
    if cluster is not None and (role is not None or constants is not None):
        raise ConfigError("the cluster file has the role and the constants; leave them out here")
    if services is not None:
        if not isinstance(services, Mapping):
            raise ConfigError('services: give each by its name, as in {"Table": "sqlite:///t.db"}')
        options = replace(options, services={**options.services, **services})
    if settings is not None:
        if not isinstance(settings, Mapping):
            raise ConfigError('settings: give each by its name, as in {"lease": 5000}')
        options = replace(options, settings={**options.settings, **settings})
    if keep not in (None, "durable") and (not isinstance(keep, int) or keep < 0):
        raise ConfigError(f"keep: {keep!r} is neither None nor a whole number, 0 or more")
    if log_level not in _LEVELS:
        raise ConfigError(f"log_level: {log_level!r} is none of {', '.join(_LEVELS)}")
    if serve_clients:
        options = replace(options, serve_clients=True)
    if node is None and options.stop_timeout is None:
        options = replace(options, stop_timeout=STOP_TIMEOUT)
    kept = KEEP if keep == "durable" and data is None else keep
    # The child of a fork must find the same files, even if it changes its directory.
    working_directory = Path.cwd() if node is None else None

    def make() -> tuple[Host, _Program]:
        name = anonymous.new_name() if node is None else node
        program = _Program(code, answers or {}, kept, pause_on_stop)
        file = alone(code, name, role, constants or {}) if cluster is None else cluster
        config = configuration(file, code)
        directory = None if data is None else Path(data)
        logger = node_logger(name, log_level)
        host = Host(code, name, config, directory, program, options=options, logger=logger)
        host.working_directory = working_directory
        return host, program

    return EmbeddedNode(*make(), make if node is None else None)


class _Program:
    """The `Application` of an embedded node."""

    def __init__(
        self,
        module: Module,
        answers: Mapping[Any, object],
        keep: int | Literal["durable"] | None,
        pause_on_stop: bool,
    ) -> None:
        self.pause_on_stop = pause_on_stop
        self.backlog: Backlog
        self._keep = keep
        self._names = {class_: name for name, class_ in module.QUESTIONS.items()}
        self._answers: dict[type, Any] = {}
        for key, answer in answers.items():
            class_ = module.QUESTIONS.get(key) or counterpart(key, module)
            if class_ not in self._names:
                known = ", ".join(module.QUESTIONS) or "none"
                raise ConfigError(f"answers: no question is called {key!r}; there are: {known}")
            if self._names[class_] in declared_settings(module):
                raise ConfigError(f"answers: `{self._names[class_]}` belongs in `settings`")
            if iscoroutinefunction(answer):
                raise ConfigError(f"answers: {_AT_ONCE.format(self._names[class_])}")
            self._answers[class_] = answer

    async def start(self, node: Node) -> None:
        self._host: Any = node
        if self._keep == "durable":
            self.backlog = Backlog(KEEP, node.logger, spares_stored=True)
        else:
            self.backlog = Backlog(self._keep, node.logger)

    def output(self, output: Message) -> Awaitable[object] | None:
        return self.backlog.add(self._host.output_number, output, self._host.callers.answered)

    def answer(self, question: Message) -> object:
        name = self._names[type(question)]
        if type(question) not in self._answers:
            raise LookupError(
                f"the protocol asks `{name}`; pass `answers={{{name!r}: …}}` to start"
            )
        given = self._answers[type(question)]
        answer = given(question) if callable(given) else given
        if isawaitable(answer):
            if iscoroutine(answer):
                answer.close()
            raise RequestError(_AT_ONCE.format(name))
        return answer

    def received(self, peer: NodeId, body: bytes) -> None:
        pass

    async def stop(self) -> None:
        await asyncio.sleep(0)  # for the host to see the last acknowledgements


_AT_ONCE: Final = "`{}` is asked within a step, so its answer cannot be awaited; use a plain `def`"


class EmbeddedNode(LocalNode):
    """A node that runs in this process. `start` returns one.

    Once the node has ended, its methods raise `HostError`. The `async with` raises it too, if the
    node has failed and the program has not yet learned of that.
    """

    def __init__(
        self,
        host: Host,
        program: _Program,
        make: Callable[[], tuple[Host, _Program]] | None = None,
    ) -> None:
        """`make` gives another host, with a new name, if the node has no name of its own."""
        self.host = host
        self.id, self.module = host.id, host.module
        self._program = program
        self._make = make
        self._made_by = os.getpid()

    def successor(self) -> EmbeddedNode | None:
        """Return a node like this one under a new name, or None if you have named this one."""
        if self._make is None:
            return None
        host, program = self._make()
        host.options = replace(host.options, services=self.host.options.services)  # added groups
        return EmbeddedNode(host, program, self._make)

    def open(self, timeout: float | None = None) -> BlockingNode:
        """Run the node in a thread until Python exits, and return it as a `BlockingNode`.

        After `timeout` seconds, it gives up the start and raises `Unavailable`.
        """
        return BlockingNode(self, timeout)

    def __enter__(self) -> BlockingNode:
        self._opened = BlockingNode(self, lasts=False)
        return self._opened

    def __exit__(
        self, kind: object = None, raised: BaseException | None = None, traceback: object = None
    ) -> None:
        self._opened.__exit__(kind, raised, traceback)

    async def __aenter__(self) -> Self:
        if self.loop is not None:
            raise HostError(f"{self.id} was started already; call `start` again")
        if self._make is not None and self._made_by != os.getpid():  # each child needs its own name
            is_watched = self.host.is_watched
            self.host, self._program = self._make()
            self.host.is_watched = is_watched
            self.id = self.host.id
        await self.host.start()
        self.loop, self.process = asyncio.get_running_loop(), os.getpid()
        self._notice = FailureNotice(self.host)
        self._watcher = asyncio.create_task(self._watch())
        try:
            await asyncio.sleep(0)  # the stored outputs are delivered, and the first step is taken
            self._program.backlog.started()
            if self.host.failure is not None:
                raise self.host.error()
        except BaseException:
            self._notice.leaving()
            await self.stop()
            raise
        if self.host.options.stop_timeout:
            termination.add(self)
        return self

    async def __aexit__(
        self, kind: object = None, raised: BaseException | None = None, traceback: object = None
    ) -> None:
        self._notice.leaving()
        await self.stop()
        self._notice.left(raised)

    async def _watch(self) -> None:
        await self.host.ended()
        if self.host.failure is None:
            self._program.backlog.end(None)
        else:
            self._program.backlog.end(self._error)
            self._notice.failed()

    def _error(self) -> HostError:
        self._notice.told()
        return self.host.error()

    async def _telling[T](self, work: Awaitable[T]) -> T:
        try:
            return await work
        except HostError:
            self._notice.told()
            raise

    def _check_loop(self) -> None:
        super()._check_loop()
        self._notice.used = True  # every method that the program calls comes here

    async def stop(self) -> None:
        """Stop the node gracefully, as leaving the `async with` does."""
        self._check_loop()
        try:
            await self.host.stop()
            await self._watcher
        finally:
            termination.remove(self)

    async def wait(self) -> None:
        """Wait until the node has ended; `HostError` if it has failed."""
        self._check_loop()
        await self.host.wait()

    async def add_group(self, service: str, group: object, url: object) -> bool:
        """Tell the running node where another group of a service runs.

        Returns whether the node has connected to that group.

        A group that does not answer now is tried again by each call to it. The URL is not stored,
        so add it to `services` for the next start. Raises `ConfigError` for a wrong name, and
        `ServiceError` if the group is refused. The node keeps running in both cases.
        """
        self._check_loop()
        if not self.host.is_running:
            raise self._error()
        return await self.host.service_calls.add_group(service, group, url)

    def submit(self, request: Message, connection: object) -> Awaitable[None]:
        """Insert a request in the open transaction of `connection`, from any thread.

        If that commits, some node of the role runs the request until its task has ended normally,
        so **it may run more than once**. The result must be awaited if the connection is
        asynchronous. Raises `RequestError`, and the errors of the connection's library.
        """
        if self.loop is None:
            raise RequestError(f"{self.id} is not open; use it in `with` or `async with`")
        return insert(self.host, self._checked(request), connection)

    def health(self, *, keys: bool = False) -> Health:
        """Return whether the node works, and what may be stuck; from any thread.

        With `keys`, the result includes the `by` key of each task, which may hold your users' data.
        """
        if self.loop is None:
            return Health(self.id, False, ("the node has not been started",))
        _ = self.host.failed  # the program watches its node
        return self.host.health(keys=keys)

    def metrics(self) -> str:
        """Return the node's metrics in the text format of Prometheus; from any thread."""
        return generate_latest(self.host.registry).decode()

    @property
    def blocking(self) -> Blocking:
        """The same methods for other threads."""
        return Blocking(self)

    @property
    def backlog(self) -> int:
        """The number of outputs that wait for an iterator."""
        return 0 if self.loop is None else len(self._program.backlog)

    def outputs(self, *kinds: type) -> LocalOutputs:
        """Return an iterator over the outputs of these classes, or all outputs if you name none.

        It begins with those that you have not yet acknowledged. You acknowledge an output by asking
        for the next one, or by calling the iterator's `acknowledge()`.

        The iterator ends when the node stops, and raises `HostError` if the node fails.
        """
        self._check_loop()
        return LocalOutputs(self._program.backlog, self._kinds(kinds), kinds[0] if kinds else None)

    def _checked(self, request: Message) -> Message:
        host = self.host
        return host.requests.check(self.id, host.role, request, limit=host.request_limit)

    async def _request(self, request: Message) -> bool:
        return await self._telling(calling.submit(self.host, self._checked(request)))

    async def _call(
        self,
        request: Message,
        kinds: tuple[type, ...],
        where: Where | None,
        insist: bool,
        queue: bool,
    ) -> Message:
        unpack = self.host.bridge.boundary.unpack
        test = where and (lambda output: where(unpack(output)))
        request = self._checked(request)
        if queue:
            work = calling.call_in_turn(self.host, request, kinds, test)
        else:
            work = calling.call(self.host, request, kinds, test, insist)
        output = await self._telling(work)
        unpacked: Message = unpack(output)
        return unpacked
