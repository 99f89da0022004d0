"""What an embedded node and a client have in common: requests, calls and outputs."""

import asyncio
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Callable, Iterable
from contextlib import asynccontextmanager
from contextvars import copy_context
from functools import lru_cache
from pathlib import Path
from typing import Any, Final, Self, overload

from accordant_runtime.calls import Calls
from accordant_runtime.contexts import call_in_copy
from accordant_runtime.contract import Message, Module, NodeId
from accordant_runtime.embedding import open_transactions
from accordant_runtime.host.application import RequestError
from accordant_runtime.host.bridge import Where
from accordant_runtime.host.calls.task_admission import NOT_STEPPED
from accordant_runtime.host.config import ClusterConfig, read_config
from accordant_runtime.integers import show
from accordant_runtime.module_copies import counterpart, translated
from accordant_runtime.wire.calls import Unavailable, without_adapter_error

TIMEOUT: Final = 10.0
"""The default timeout of requests and calls, in seconds."""


class _AdapterTimeoutError(TimeoutError):
    """A timeout that has an `adapter_error`. Other processes get a plain one."""

    def __reduce__(self) -> tuple[Any, ...]:
        return without_adapter_error(TimeoutError, self)


class Outputs(ABC):
    """An asynchronous iterator over outputs."""

    def __aiter__(self) -> Self:
        return self

    @abstractmethod
    async def __anext__(self) -> Any: ...

    @abstractmethod
    def close(self) -> None:
        """End the iteration. This also happens when the iterator is no longer referenced."""


class Endpoint(ABC):
    """One node, in this process or in another. `module` has the classes of requests and outputs."""

    id: NodeId
    module: Any
    loop: asyncio.AbstractEventLoop | None = None
    """The event loop that it runs on, once it is open."""
    process = 0
    """The id of the process that opened it."""

    async def request(
        self, request: Message, *, timeout: float | None = TIMEOUT, independent: bool = False
    ) -> bool:
        """Make a request. Once its step is durable, return whether a handler took it.

        `independent` is as for `call`.
        """
        async with self._within(timeout, "did not confirm", request):
            await self._refuse_in_transaction(independent)
            return await self._request(request)

    @overload
    async def call[T](
        self,
        request: Message,
        answer: type[T],
        *,
        where: Callable[[T], object] | None = None,
        timeout: float | None = TIMEOUT,
        wait_if_ignored: bool = False,
        queue: bool = False,
        independent: bool = False,
    ) -> T: ...

    @overload
    async def call(
        self,
        request: Message,
        answer: tuple[type, ...] | Where,
        *,
        where: Where | None = None,
        timeout: float | None = TIMEOUT,
        wait_if_ignored: bool = False,
        queue: bool = False,
        independent: bool = False,
    ) -> Any: ...

    async def call(
        self,
        request: Message,
        answer: type | tuple[type, ...] | Where,
        *,
        where: Where | None = None,
        timeout: float | None = TIMEOUT,
        wait_if_ignored: bool = False,
        queue: bool = False,
        independent: bool = False,
    ) -> Any:
        """Make a request, and return the output of this node that answers it.

        `answer` is a class of outputs, a tuple of such classes, or a predicate over all outputs.
        With `where`, the output must satisfy that predicate. Without it, the output must equal the
        request in all fields of the same name. See
        docs/protocols/embedding.md#which-output-answers-a-call for the case that several outputs
        fit.

        Raises `RequestIgnored` if no handler takes the request. With `wait_if_ignored`, the call
        instead waits for the answer to an equal request that is in progress. Raises `TaskEnded` if
        the only task that could answer has ended.

        With `queue`, the request first waits until no task with the same `by` key is running. The
        answer must then come from the task that this request starts.

        Inside a transaction of Django or SQLAlchemy, a node in this process that has services
        raises `RequestError`. With `independent`, it makes the request, which no rollback undoes.

        After `Unavailable`, `RequestIgnored` or `RequestError`, the request has not run. After any
        other error, it may have run.
        """
        if queue and wait_if_ignored:
            raise RequestError("pass either `queue=True` or `wait_if_ignored=True`, not both")
        if callable(answer) and not isinstance(answer, type):
            if where is not None:
                raise RequestError("give a predicate either as the answer or as `where`, not both")
            where = answer
            answer = ()
        given = answer if isinstance(answer, tuple) else (answer,)
        kinds, like = self._kinds(given), given[0] if given else type(request)
        context = copy_context()
        test = where and (lambda output: call_in_copy(context, where, translated(output, like)))
        async with self._within(timeout, "gave no answer to", request):
            await self._refuse_in_transaction(independent)
            output = await self._call(request, kinds, test, wait_if_ignored, queue)
            return translated(output, like)

    @property
    def _has_services(self) -> bool:
        """Whether the node runs in this process, and has services."""
        return False

    async def _refuse_in_transaction(self, independent: bool) -> None:
        must_check = self._has_services and not independent
        if must_check and await open_transactions.is_awaited_in_transaction():
            raise open_transactions.refusal(self.id)

    def _kinds(self, given: Iterable[object]) -> tuple[type, ...]:
        """Return the module's own classes for some classes of outputs; all of them for none."""
        known = _told(self.module)
        kinds = tuple(counterpart(kind, self.module) for kind in given)
        for kind in kinds:
            if kind not in known:
                names = ", ".join(class_.__name__ for class_ in known) or "none"
                raise RequestError(
                    f"{kind!r:.80} is not a class of outputs of {self.module.PROTOCOL}; there are: "
                    f"{names}"
                )
        return kinds or known

    def _check_loop(self) -> None:
        if self.loop is None:
            raise RequestError(f"{self.id} is not open; use it in `async with`")
        if asyncio._get_running_loop() is not self.loop:
            raise RequestError(
                f"{self.id} runs on another event loop; from other threads, use its `blocking`"
            )

    @asynccontextmanager
    async def _within(
        self, seconds: float | None, failure: str, request: Message
    ) -> AsyncIterator[None]:
        self._check_loop()
        try:
            async with asyncio.timeout(seconds) as limit:
                yield
        except TimeoutError as error:
            if not limit.expired():
                raise
            reason = getattr(error.__context__, "last_failure", None)
            reason = f". The task's latest call has failed: {reason}" if reason else ""
            if NOT_STEPPED in getattr(error.__context__, "__notes__", ()):
                raise Unavailable(
                    f"{self.id}: {type(request).__name__} has not run: its turn did not come "
                    f"within {seconds:g} s{reason}"
                ) from None
            late = self._late(
                f"{self.id} {failure} {show(request):.120} within {seconds:g} s; the request may "
                f"still take effect{reason}",
                error,
            )
            if (raised := getattr(error.__context__, "adapter_error", None)) is not None:
                late = _AdapterTimeoutError(*late.args)
            vars(late)["adapter_error"] = raised
            raise late from None

    def _late(self, text: str, error: TimeoutError) -> Exception:
        """Return the error for a timeout."""
        return TimeoutError(text)

    @abstractmethod
    def outputs(self, *kinds: type) -> Outputs:
        """Return an iterator over the node's outputs of these classes, or of all."""

    @abstractmethod
    async def _request(self, request: Message) -> bool: ...

    @abstractmethod
    async def _call(
        self,
        request: Message,
        kinds: tuple[type, ...],
        where: Where | None,
        insist: bool,
        queue: bool,
    ) -> Message: ...


@lru_cache(maxsize=16)
def _told(module: Module) -> tuple[type, ...]:
    """Return the classes of the outputs that are not calls or their answers."""
    calls = Calls(module)
    return tuple(class_ for class_ in module.OUTPUTS.values() if not calls.hides(class_))


def configuration(cluster: str | Path | ClusterConfig, module: Module) -> ClusterConfig:
    """Return the contents of a cluster file; `ConfigError` if it is for another protocol."""
    config = cluster if isinstance(cluster, ClusterConfig) else read_config(Path(cluster))
    if config.protocol != module.PROTOCOL:
        config.cluster(module)  # raises the error
    return config
