"""The manual's programs with replicated classes."""

import asyncio
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from accordant_runtime import replicated

from tests.manual import blocks
from tests.replicated.clusters import Replicas, addresses, run, until

PROGRAM, VERSIONS = blocks("docs/protocols/embedding.md#replicated-classes", "python")


async def work(proxy, storage):
    async with replicated.Lock(proxy, "report", ttl=10) as lease:
        await storage.write("report", fencing_token=lease.token)


async def lead(proxy, schedule):
    while True:
        async with replicated.Election(proxy, "scheduler") as term:
            task = asyncio.create_task(schedule(term.token))
            try:
                await term.lost.wait()
            finally:
                task.cancel()


@pytest.mark.slow
def test_ten_lines_run_as_three_processes_and_their_data_is_upgraded(tmp_path: Path) -> None:
    assert len(PROGRAM.splitlines()) <= 10
    cluster, program = addresses(3), PROGRAM
    for number, address in enumerate(cluster.values(), 7001):
        program = program.replace(f'"127.0.0.1:{number}"', f'"{address}"')
    with ExitStack() as stack:
        processes: list[Any] = []
        for id in cluster:
            command, pipe = [sys.executable, "-c", program, id], subprocess.PIPE
            process = subprocess.Popen(command, cwd=tmp_path, stdin=pipe, stdout=pipe, text=True)
            processes.append(stack.enter_context(process))
        for total, process in enumerate(processes, 1):
            print(1, file=process.stdin, flush=True)
            assert process.stdout.readline() == f"{total}\n"
    assert [process.returncode for process in processes] == [0, 0, 0]
    names: dict[str, Any] = {"replicated": replicated}
    exec(VERSIONS, names)

    async def body(nodes: Replicas) -> None:
        nodes.config = cluster
        await nodes.start(names["Counter"])
        await until(lambda: all(nodes.code(id).base for id in nodes))
        assert (await nodes["s1"].add(4), await nodes["s2"].history) == (7, [3, 4])
        tokens: list[int] = []

        async def note(token: object, fencing_token: int = 0) -> None:
            tokens.append(fencing_token or int(str(token)))

        await work(nodes["s1"], SimpleNamespace(write=note))
        leading = asyncio.create_task(lead(nodes["s2"], note))
        await until(lambda: tokens == [1, 2])
        leading.cancel()
        await asyncio.wait([leading])
        assert await replicated.Election(nodes["s3"], "scheduler").leader() is None

    run(body, tmp_path / "data")
