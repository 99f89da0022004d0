"""The operations of the client protocol. Messages in them are encoded as in codec.py."""

import asyncio
from typing import Final

import msgspec

from accordant_runtime.codec import CodecError, Json
from accordant_runtime.contract import Message
from accordant_runtime.host.application import RequestError
from accordant_runtime.host.backups import backup
from accordant_runtime.host.clients import calling
from accordant_runtime.host.clients.client_codec import ClientCodec, client_codec
from accordant_runtime.host.clients.sessions import Call, Operation
from accordant_runtime.host.membership.identity import shared
from accordant_runtime.host.membership.joining import View
from accordant_runtime.host.membership.members import Members
from accordant_runtime.host.raft_state import raft_state
from accordant_runtime.host.security.tls import CLIENT, NODE
from accordant_runtime.roster import fixed_roles, refusal
from accordant_runtime.wire.calls import ClientError, OutputsMissed
from accordant_runtime.wire.hello import briefly


async def _status(call: Call) -> Json:
    """Return the peers that the node is connected to."""
    return {"connected": [peer for peer, up in call.host.statistics.connected.items() if up]}


async def _members(call: Call) -> Json:
    """Return what the node knows of the cluster."""
    host = call.host
    members: Members = host.members
    module, directory = host.module, members.directory
    found = View(
        directory,
        module.SPEC_SHA256,
        briefly(shared(module, host.cluster, members.config, directory.zero)),
        {id: entry.disk for id, entry in members.entries().items()},
        frozenset(peer for peer, up in host.statistics.connected.items() if up),
        {role: refusal(module, role) for role in fixed_roles(module)},
        raft_state(module, host.id, host.code),
    )
    return msgspec.to_builtins(found)


async def _retire(call: Call, node: object) -> None:
    """Remove a node from the directory for ever."""
    if not isinstance(node, str):
        raise RequestError("`node` should be the name of a node")
    call.host.members.remove(node)
    call.host.logger.info("removed", member=node, by=call.name)


async def _request(call: Call, request: Json) -> bool:
    """Step a request; return whether a handler took it."""
    return await calling.submit(call.host, _decoded(call, request))


async def _call(
    call: Call, request: Json, outputs: Json, wait_if_ignored: bool = False, queue: bool = False
) -> Json:
    """Step a request; return the output that answers it, which has one of these names."""
    host = call.host
    asked, kinds = _decoded(call, request), _kinds(call, outputs)
    if queue:
        output = await calling.call_in_turn(host, asked, kinds, None)
    else:
        output = await calling.call(host, asked, kinds, None, wait_if_ignored)
    if (data := _codec(call).encode(output)) is None:
        raise ClientError(f"the client's version cannot represent the answer, {output!r:.200}")
    return data


async def _candidates(
    call: Call, request: Json, outputs: Json, wait_if_ignored: bool = False, queue: bool = False
) -> None:
    """Step a request; push each of the named outputs that may answer it, until cancelled."""
    asked = _decoded(call, request)
    kinds = _kinds(call, outputs)
    codec = _codec(call)

    def push(output: Message) -> bool:
        if data := codec.encode(output):
            call.push(data)
        return False  # only the client's predicate can tell

    if queue:
        await calling.call_in_turn(call.host, asked, kinds, push)
    else:
        await calling.call(call.host, asked, kinds, push, wait_if_ignored)


async def _outputs(call: Call, outputs: Json) -> None:
    """Push null, and from then on each of the named outputs, until cancelled."""
    host, ended = call.host, asyncio.get_running_loop().create_future()
    kinds, codec = _kinds(call, outputs), _codec(call)

    def push(output: Message) -> None:
        try:
            if type(output) in kinds and not ended.done() and (data := codec.encode(output)):
                call.push(data)
        except (ClientError, CodecError) as error:
            ended.set_exception(OutputsMissed(f"an output cannot be sent: {error}"))

    call.push(None)
    host.bridge.listeners.append(push)
    try:
        await ended
    finally:
        host.bridge.listeners.remove(push)


def _codec(call: Call) -> ClientCodec:
    return client_codec(call.host.module, call.spec)


def _decoded(call: Call, data: Json) -> Message:
    host = call.host
    try:
        request = _codec(call).decode("REQUESTS", data)
    except CodecError as error:
        raise RequestError(str(error)) from None
    if request is None:
        raise RequestError(f"the version that {host.id} runs has no such request")
    limit = host.request_limit
    checked: Message = host.requests.check(host.id, host.role, request, packed=True, limit=limit)
    return checked


def _kinds(call: Call, names: Json) -> tuple[type, ...]:
    known, own = _codec(call).spoken.OUTPUTS, call.host.module.OUTPUTS
    if not isinstance(names, list) or not all(isinstance(n, str) and n in known for n in names):
        raise RequestError(
            f"{names!r:.200} is not a list of outputs; there are: {', '.join(known)}"
        )
    return tuple(own[name] for name in names if name in own)


OPERATIONS: Final[dict[str, Operation]] = {
    "status": Operation(_status, (CLIENT, NODE)),
    "members": Operation(_members, (NODE,)),
    "retire": Operation(_retire),
    "backup": Operation(backup.send_copy),
    "request": Operation(_request, (CLIENT,)),
    "call": Operation(_call, (CLIENT,)),
    "candidates": Operation(_candidates, (CLIENT,)),
    "outputs": Operation(_outputs, (CLIENT,)),
}
