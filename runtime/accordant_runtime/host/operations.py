"""The operations of the client protocol. Messages in them are encoded as in codec.py."""

from __future__ import annotations

import asyncio
from functools import lru_cache
from typing import Any, Final

from accordant_runtime.codec import Codec, CodecError, Json
from accordant_runtime.contract import Message
from accordant_runtime.host import calling
from accordant_runtime.host.application import RequestError
from accordant_runtime.host.sessions import Call, Operation
from accordant_runtime.host.tls import CLIENT, NODE
from accordant_runtime.wire.calls import ClientError, OutputsMissed

_codec: Final = lru_cache(maxsize=8)(Codec)


async def _status(call: Call) -> Json:
    """Return the peers that the node is connected to."""
    return {"connected": [peer for peer, up in call.host.statistics.connected.items() if up]}


async def _request(call: Call, request: Json) -> bool:
    """Step a request; return whether a handler took it."""
    return await calling.submit(call.host, _decoded(call.host, request))


async def _call(call: Call, request: Json, outputs: Json, wait_if_ignored: bool = False) -> Json:
    """Step a request; return the first of the named outputs that equals it in common fields."""
    host = call.host
    asked, kinds = _decoded(host, request), _kinds(host, outputs)
    output = await calling.call(host, asked, kinds, None, wait_if_ignored)
    return _codec(host.module).encode_message(output)


async def _outputs(call: Call, outputs: Json) -> None:
    """Push null, and from then on each of the named outputs, until cancelled."""
    host, ended = call.host, asyncio.get_running_loop().create_future()
    kinds, codec = _kinds(host, outputs), _codec(host.module)

    def push(output: Message) -> None:
        try:
            if type(output) in kinds and not ended.done():
                call.push(codec.encode_message(output))
        except (ClientError, CodecError) as error:
            ended.set_exception(OutputsMissed(f"an output cannot be sent: {error}"))

    call.push(None)
    host.bridge.listeners.append(push)
    try:
        await ended
    finally:
        host.bridge.listeners.remove(push)


def _decoded(host: Any, data: Json) -> Message:
    try:
        request = _codec(host.module).decode_message(host.module.REQUESTS, data)
    except CodecError as error:
        raise RequestError(str(error)) from None
    limit = host.request_limit
    checked: Message = host.requests.check(host.id, host.role, request, packed=True, limit=limit)
    return checked


def _kinds(host: Any, names: Json) -> tuple[type, ...]:
    known = host.module.OUTPUTS
    if not isinstance(names, list) or not all(isinstance(n, str) and n in known for n in names):
        raise RequestError(
            f"{names!r:.200} is not a list of outputs; there are: {', '.join(known)}"
        )
    return tuple(known[name] for name in names)


OPERATIONS: Final[dict[str, Operation]] = {
    "status": Operation(_status, (CLIENT, NODE)),
    "request": Operation(_request, (CLIENT,)),
    "call": Operation(_call, (CLIENT,)),
    "outputs": Operation(_outputs, (CLIENT,)),
}
