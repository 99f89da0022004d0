"""A leader whose snapshot is damaged on its disk does not keep a follower from catching up."""

import asyncio
from pathlib import Path
from typing import Any

import pytest
from accordant.command.main import main
from accordant_runtime import replicated
from accordant_runtime.kv.snapshot_format import files_of, write
from accordant_runtime.replicated import proxy
from structlog.testing import CapturingLogger

from tests.kv.test_parts import Kept, filled, loaded
from tests.replicated.clusters import Replicas, run, until
from tests.replicated.test_mistakes import Store

SMALL = replicated.Tuning(part_bytes=1000)


@pytest.mark.ci
def test_unchanged_files_of_the_store_are_written_again(tmp_path: Path) -> None:
    async def body() -> None:
        node = Kept(tmp_path)
        filled(node)
        first, second, *_ = files_of(await node.next_state())
        (tmp_path / first.sha256).write_text("rotten")
        (tmp_path / second.sha256).unlink()
        assert node.keeper.renew()
        node.apply()
        restored = await loaded(await node.next_state(), node.files)
        assert b"".join(write(restored)) == b"".join(write(node.machine))

    asyncio.run(body())


@pytest.mark.ci
@pytest.mark.parametrize("writable", [True, False])
def test_a_follower_catches_up_and_is_shown_until_then(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    writable: bool,
) -> None:
    log = CapturingLogger()
    monkeypatch.setattr(proxy, "node_logger", lambda *_: log)

    def refuse(data: bytes) -> str:
        raise OSError("a broken disk")

    async def body(nodes: Replicas) -> None:
        await nodes.start(Store, "s1", "s2", tuning=SMALL)
        await nodes["s1"].put("a", "x" * 5000)
        for id in nodes:
            replica = nodes.runners[id].service.replica
            await until(lambda: "a" in replica.machine.instance.items)  # noqa: B023
            await until(lambda: nodes.code(id).base or replica.relieve())  # noqa: B023
        await nodes.stop()  # which drops the entries that are queued for s3
        await nodes.start(Store, "s1", "s2", tuning=SMALL)
        await nodes["s1"].put("b")
        leader = await nodes.leader()
        host: Any = nodes.runners[leader].host
        for path in (tmp_path / leader / "application/state").iterdir():
            path.write_text("rotten")
        files = nodes.runners[leader].service.replica.files
        if not writable:
            monkeypatch.setattr(files, "_write", refuse)
        asked: list[object] = []
        with monkeypatch.context() as patch:  # so that s3 stays behind for now
            patch.setattr(files, "damaged", lambda name, _: asked.append(name))
            await nodes.start(Store, "s3", tuning=SMALL)
            await until(lambda: asked)
            assert host.registry.get_sample_value("accordant_peer_lag_entries", {"peer": "s3"})
            file = tmp_path / "cluster.toml"
            file.write_text(
                f'protocol = "Raft"\n[nodes.s1]\nrole = "Server"\naddress = "{nodes.cluster["s1"]}"'
            )
            assert await asyncio.to_thread(main, ["members", "list", "--cluster", str(file)]) == 0
            assert capsys.readouterr().out.splitlines()[3].endswith(", needs a snapshot")

        def has_caught_up() -> bool:
            host.code.installing = type(host.code.installing)()  # as its timer does after 5 s
            return "b" in nodes.runners["s3"].service.machine.instance.items

        await until(has_caught_up)
        assert any(one.args == ("snapshot damaged",) for one in log.calls)
        assert writable or any("asked to lead" in one.kwargs.get("effect", "") for one in log.calls)

    run(body, tmp_path)
