"""Requests and calls on a running host, for the program that embeds it and for its clients."""

from __future__ import annotations

import asyncio
from contextlib import nullcontext
from typing import Any

from accordant_runtime.contract import Message
from accordant_runtime.host.application import HostError
from accordant_runtime.host.bridge import Where
from accordant_runtime.wire.calls import RequestIgnored


async def submit(host: Any, request: Message) -> bool:
    """Step a packed request and return whether it was taken; `HostError` if the node ends first."""
    taken: asyncio.Future[bool] = host.request(request, packed=True)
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

    Raises `RequestIgnored` if no handler takes it, unless `insist`; `TaskEnded`; and `HostError`.
    """
    with host.bridge.expect(request, kinds, where) as answer:
        if not await submit(host, request) and not insist and not answer.done():
            raise ignored(host.id, request)
        with nullcontext() if where or insist else host.task_ends.watch(request, kinds, answer):
            output: Message = await answer
        return output


def ignored(node: str, request: Message) -> RequestIgnored:
    """Return the error for a request that no handler took."""
    return RequestIgnored(
        f"{node} ignored {type(request).__name__}: no handler's condition holds in its current "
        "state, or its task still runs. If it repeats an earlier request whose answer is still "
        "to come, pass `wait_if_ignored=True`"
    )
