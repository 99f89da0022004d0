"""The client protocol on the peer address: who may do what, and what bad input does."""

import asyncio
from contextlib import asynccontextmanager

import pytest
from accordant_runtime.host.application import RequestError
from accordant_runtime.host.clients.channel import Channel
from accordant_runtime.host.config import TlsFiles
from accordant_runtime.host.host import Options
from accordant_runtime.host.security.certificates import (
    make_admin,
    make_authority,
    make_client,
    make_node,
)
from accordant_runtime.host.security.tls import client_context
from accordant_runtime.wire import calls
from accordant_runtime.wire.calls import AccessDenied, ClientError, Unavailable
from accordant_runtime.wire.frames import frame

from tests.host.clusters import running
from tests.host.test_payloads import M

PUT = {"Put": ["tea"]}


def authority(directory):
    files = make_authority(directory)
    make_node(directory, "n1")
    make_node(directory, "n2")
    make_client(directory, "alice")
    make_admin(directory, "root")
    return files


@asynccontextmanager
async def node(directory, tls=None, **options):
    async with running(M, {}, directory, tls=tls, options=lambda _: Options(**options)) as hosts:
        yield hosts["n1"], hosts["n1"].config.address


@pytest.mark.parametrize(
    ("name", "serves", "allowed"),
    [
        ("root", False, True),
        ("alice", True, True),
        ("alice", False, False),
        ("n2", True, False),
    ],
)
def test_who_may_make_requests(tmp_path, name, serves, allowed):
    files = authority(tmp_path / "certs")

    async def put(address):
        async with await Channel.open(address, client_context(files, name), "n1") as channel:
            return await channel.ask("request", request=PUT)

    async def main():
        async with node(tmp_path, files, serve_clients=serves) as (host, address):
            if allowed:
                assert await put(address) is True
            else:
                with pytest.raises(AccessDenied, match="certs admin"):
                    await put(address)
            assert host.code.seen == ({"tea"} if allowed else set())

    asyncio.run(main())


def test_both_ends_check_certificates(tmp_path):
    files, foreign = authority(tmp_path / "certs"), authority(tmp_path / "foreign")

    async def main():
        async with node(tmp_path, files) as (_, address):
            with pytest.raises(AccessDenied, match="is not trusted"):
                await Channel.open(address, client_context(foreign, "root"))
            with pytest.raises(AccessDenied, match="has the certificate of n1"):
                await Channel.open(address, client_context(files, "root"), "n2")
            mixed = TlsFiles(files.ca, foreign.directory)
            with pytest.raises(AccessDenied, match="rejects this certificate"):
                await Channel.open(address, client_context(mixed, "root"))
            with pytest.raises(Unavailable, match="needs TLS"):
                await Channel.open(address, None)

    asyncio.run(main())


def test_without_tls_a_caller_on_another_machine_is_no_administrator(tmp_path, monkeypatch):
    monkeypatch.setattr("accordant_runtime.host.clients.sessions.is_loopback", lambda _: False)

    async def main():
        async with node(tmp_path) as (_, address):
            with pytest.raises(AccessDenied, match="only; use a certificate from"):
                await Channel.open(address, None)

    asyncio.run(main())


@pytest.mark.ci
def test_bad_input_is_refused_and_the_node_continues(tmp_path):
    async def main():
        async with node(tmp_path) as (host, address):
            for junk in (b"[", b"[]", b'{"id": []}', b"[" * 100_000):
                reader, writer = await asyncio.open_connection(address.host, address.port)
                writer.write(calls.encode({"version": calls.VERSION}))
                assert b'"access":"admin"' in await reader.read(1000)
                writer.write(frame(calls.CLIENT, junk))
                assert await reader.read() == b""
                writer.close()
            async with await Channel.open(address, None) as channel:
                with pytest.raises(ClientError, match="no operation 'dance'"):
                    await channel.ask("dance")
                with pytest.raises(ClientError, match="`request` takes: request"):
                    await channel.ask("request", what=PUT)
                for request in ({"Put": [None]}, {"Stored": ["tea"]}, {"Raise": [[-1]]}, 7):
                    with pytest.raises(RequestError):
                        await channel.ask("request", request=request)
                with pytest.raises(RequestError, match="not a list of outputs"):
                    await channel.ask("outputs", outputs=[[]])
                answer = await channel.ask("call", request=PUT, outputs=["Stored"])
                assert answer == {"Stored": ["tea"]}
            assert not host.failed

    asyncio.run(main())
