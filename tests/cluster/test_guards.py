"""The key-value service with full disks and rude clients, on processes."""

import asyncio
import os
import socket
from contextlib import suppress
from pathlib import Path

import pytest
from redis.exceptions import ResponseError

from tests.cluster.test_backup import service
from tests.kv.clients import connect, connect_async

CLIENTS, SENT = 20, 4 * 1024 * 1024


@pytest.mark.ci
def test_a_full_disk_stops_writes_and_nothing_else(tmp_path: Path) -> None:
    async def run() -> None:
        async with service(tmp_path) as cluster:
            client = connect_async(port=cluster.clients("s1").port)

            async def refused() -> str:
                try:
                    await client.set("more", 1)
                except ResponseError as error:
                    return str(error)
                return ""

            await client.set("old", 1)
            await cluster.fill_disk("s2", full=True)
            async with asyncio.timeout(30):
                while not (said := await refused()):
                    await asyncio.sleep(0.02)
                assert said == "MISCONF the disk is full (s2): keys can be read and deleted"
                assert await client.get("old") == b"1"
                assert await client.delete("old") == 1
                await cluster.fill_disk("s2", full=False)
                while await refused():
                    await asyncio.sleep(0.02)
            await client.aclose()

    asyncio.run(run())


@pytest.mark.ci
@pytest.mark.skipif(not Path("/proc/self/statm").exists(), reason="asks Linux")
def test_who_gives_no_password_takes_no_memory(tmp_path: Path) -> None:
    def memory(process: int | None) -> int:
        pages = Path(f"/proc/{process}/statm").read_text().split()[1]
        return int(pages) * os.sysconf("SC_PAGE_SIZE")

    def rude(port: int) -> socket.socket:
        """Begin a command with a large argument, and send no end of it."""
        client = socket.create_connection(("127.0.0.1", port))
        client.settimeout(30)
        with suppress(ConnectionError):  # it was told, and closed
            client.sendall(b"*2\r\n$4\r\nECHO\r\n$%d\r\n" % (2 * SENT) + bytes(SENT))
        return client

    async def run() -> None:
        password = {"ACCORDANT_KV_PASSWORD": "secret"}
        async with service(tmp_path, nodes=1, environment=password) as cluster:
            port, process = cluster.clients("s1").port, cluster.process("s1").pid
            before = memory(process)
            clients = [await asyncio.to_thread(rude, port) for _ in range(CLIENTS)]
            assert memory(process) - before < CLIENTS * SENT / 8
            for client in clients:
                client.close()
            with connect(port=port, password="secret") as polite:
                assert await asyncio.to_thread(polite.ping)

    asyncio.run(run())
