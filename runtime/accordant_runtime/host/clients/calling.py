"""Requests and calls on a running host, for the program that embeds it and for its clients."""

import asyncio
from typing import Any

from accordant_runtime.contract import Message
from accordant_runtime.host.application import HostError
from accordant_runtime.host.bridge import Where
from accordant_runtime.host.clients.callers import Waiting
from accordant_runtime.wire.calls import RequestIgnored


async def submit(host: Any, request: Message, waiting: Waiting | None = None) -> bool:
    """Step a packed request and return whether it was taken; `HostError` if the node ends first."""
    taken: asyncio.Future[bool] = host.request(request, packed=True)
    host.callers.submitted(taken, waiting)
    try:
        return await taken
    except asyncio.CancelledError:
        task = asyncio.current_task()
        if task is not None and task.cancelling():
            raise
        raise HostError(f"{host.id} has stopped") from None


async def call(
    host: Any, request: Message, kinds: tuple[type, ...], where: Where | None, insist: bool
) -> Message:
    """Step a packed request and return the packed output that answers it.

    `where` gets packed outputs. Raises `RequestIgnored` if no handler takes the request, unless it
    may wait with `insist`; `TaskEnded`; and `HostError`.
    """
    with host.callers.expect(request, kinds, where, insist) as waiting:
        await submit(host, request, waiting)
        if not waiting.may_be_answered and not waiting.answer.done():
            raise _not_repeated(host.id, request) if insist else ignored(host.id, request)
        output: Message = await waiting.answer
        return output


async def call_in_turn(
    host: Any, request: Message, kinds: tuple[type, ...], where: Where | None
) -> Message:
    """Like `call`, but wait for a running task with the same key, and take only the own answer.

    Also raises `Unavailable`, if the request has not run.
    """
    only_own = host.callers.tasks.may_start(request)
    with host.callers.expect(request, kinds, where, False, only_own=only_own) as waiting:
        await host.turns.step(waiting, host.options.queue_limit)
        if not waiting.may_be_answered and not waiting.answer.done():
            raise RequestIgnored(
                f"{host.id}: {type(request).__name__} has not run: no handler's condition holds"
            )
        output: Message = await waiting.answer
        return output


def ignored(node: str, request: Message) -> RequestIgnored:
    """Return the error for a request that no handler took."""
    return RequestIgnored(
        f"{node} ignored {type(request).__name__}: no handler's condition holds in its current "
        "state, or its task still runs. To wait for that task, pass `queue=True`. If it repeats an "
        "earlier request whose answer is still to come, pass `wait_if_ignored=True`"
    )


def _not_repeated(node: str, request: Message) -> RequestIgnored:
    return RequestIgnored(
        f"{node} ignored {type(request).__name__}, and knows of no equal request in progress, so "
        "the next such output would answer another request. This one has had no effect: make it "
        "again later"
    )
