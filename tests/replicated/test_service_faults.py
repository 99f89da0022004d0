"""Faulty values, outages and repairs: the service goes on, or says what has happened."""

import asyncio
import shutil
import types
import weakref
from pathlib import Path
from typing import Any

import pytest
from accordant.command.main import main
from accordant_runtime import replicated
from accordant_runtime.host.creation import missing_data
from accordant_runtime.host.security.certificates import renew
from accordant_runtime.payloads import PayloadError
from accordant_runtime.replicated import proxy
from accordant_runtime.replicated.classes import versions
from accordant_runtime.replicated.divergence import audit
from accordant_runtime.replicated.user_objects import reports
from accordant_runtime.replicated.user_objects.objects import ObjectMachine
from structlog.testing import CapturingLogger

from tests.host.test_credentials import issue
from tests.replicated.clusters import DIVERGING, Replicas, addresses, run, until
from tests.replicated.test_mistakes import Extended, Store, call


class Rejected(Exception):
    def __getattr__(self, name: str) -> object:
        raise KeyError(name)


class Opaque(Exception):
    def __getattribute__(self, name: str) -> Any:
        if name == "args":
            raise KeyError(name)
        return super().__getattribute__(name)


class Odd:
    def __init__(self) -> None:
        self.value: object = None

    def fail(self, which: int) -> None:
        place: Any = ("file", "1", "2", "text")
        raise (Rejected(), SyntaxError("bad", place), Opaque())[which]

    def make(self, which: int) -> object:
        return (None, weakref.proxy(Odd()), types.SimpleNamespace(**{"\ud800": 1}))[which]

    def keep(self, which: int) -> None:
        self.value = self.make(which)

    @replicated.read
    def is_empty(self) -> bool:
        return self.value is None


@pytest.fixture
def log(monkeypatch: pytest.MonkeyPatch) -> CapturingLogger:
    logger = CapturingLogger()
    monkeypatch.setattr(proxy, "node_logger", lambda *_: logger)
    return logger


def logged(log: CapturingLogger, event: str) -> list[dict[str, Any]]:
    return [one.kwargs for one in log.calls if one.args == (event,)]


def test_a_faulty_exception_reaches_the_caller() -> None:
    machine = ObjectMachine(versions(Odd))
    for which, kind in enumerate((Rejected, SyntaxError, replicated.RemoteError)):
        with pytest.raises(kind):
            call(machine, "fail", which)
        assert list(machine.failed) == [0]


def test_a_faulty_value_is_an_error_of_its_call() -> None:
    machine = ObjectMachine(versions(Odd))
    for method, which in (("make", 1), ("make", 2), ("keep", 1)):
        with pytest.raises(PayloadError, match="was executed"):
            call(machine, method, which)
    assert not call(machine, "is_empty")
    with pytest.raises(PayloadError):
        machine.save()
    with pytest.raises(PayloadError):
        audit.record_of(machine, b"")
    call(machine, "keep", 0)
    assert machine.save()


@pytest.mark.ci
def test_a_method_that_a_silent_majority_lacks_is_refused(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def body(nodes: Replicas) -> None:
        await nodes.start(Store, "s2", "s3")
        await nodes.start(Extended, "s1")
        known = nodes.runners["s1"].service._reports
        await until(lambda: len(known.lacking(1, "clear", 0, ())) == 2)
        monkeypatch.setattr(reports, "_RUNNING", -1)
        with pytest.raises(replicated.Unavailable, match="the code on s2, s3 cannot run"):
            await nodes["s1"].clear()
        await nodes.stop("s2", "s3")
        await nodes.start(Extended, "s2")
        await until(lambda: not known.lacking(1, "clear", 0, ()))
        await nodes["s1"].clear()

    run(body, tmp_path)


@pytest.mark.regression
@pytest.mark.ci
def test_a_repair_never_takes_the_snapshot_of_another_node(tmp_path: Path) -> None:
    async def body(nodes: Replicas) -> None:
        await nodes.start(Store, tuning=replicated.Tuning(log_entries=10))
        await nodes["s1"].put("a")
        machine = nodes.runners["s1"].service.machine
        await until(lambda: "a" in machine.instance.items)  # the leader may have answered first
        machine.instance.items["a"] = "of s1"
        await nodes["s2"].put("b")
        assert "diverged" in await nodes.failure("s1")
        for number in range(40):
            await nodes["s2"].put(number)
        await until(lambda: all(nodes.code(id).base > 20 for id in nodes))

        async def restart() -> None:
            """Drop the entries that are queued for s1, and the pause between two snapshots."""
            await nodes.stop()
            await nodes.start(Store, "s2", "s3")

        for _ in range(2):
            await restart()
            assert "has compacted" in await nodes.refusal(Store, "s1", repair_from="s1")
        old = shutil.copytree(tmp_path / "s1", tmp_path / "old")
        await restart()
        await nodes.start(Store, "s1", repair_from="s2")
        await until(lambda: nodes.code("s1").base)
        await nodes.stop("s1")
        assert "has replaced its state" in await nodes.refusal(Store, "s1", repair_from="s1")
        await nodes.stop()

        file = tmp_path / "cluster.toml"
        file.write_text(
            f'protocol = "Raft"\n[nodes.s1]\nrole = "Server"\naddress = "{nodes.cluster["s1"]}"\n'
        )
        shutil.rmtree(tmp_path / "s1")
        place = ["--id", "s1", "--cluster", str(file), "--data", str(tmp_path / "s1")]
        command = ["node", "raft", *place, "--force-new-cluster", str(old)]
        assert await asyncio.to_thread(main, command) == 0
        nodes.config = file
        await nodes.start(Store, "s1", repair_from="s1")
        await until(lambda: nodes.runners["s1"].service.machine.repaired)
        assert (await nodes["s1"].items)["a"] == "of s1"

    run(body, tmp_path)


@pytest.mark.ci
@pytest.mark.slow(but=["True"])
@pytest.mark.parametrize("kill", [False, True])
def test_a_repair_reports_the_calls_that_it_cannot_check(
    tmp_path: Path, log: CapturingLogger, kill: bool
) -> None:
    async def body(nodes: Replicas) -> None:
        await nodes.start(Store)
        await nodes["s1"].gamble()
        await nodes.stop(kill=kill)
        if kill:
            (tmp_path / "s1/application/digests").unlink(missing_ok=True)  # as if it were older
        else:
            reason = await nodes.refusal(Store, "s1")
            assert "no replay gives the same values" in reason
            assert "No data is lost" not in reason
        await nodes.start(Store, repair_from="s1")
        await until(lambda: logged(log, "the state was replaced by a repair"))
        assert logged(log, "waiting for a repair")[0]["repair_from"] == "s1"
        lines = logged(log, "the replayed state is used")
        assert ["the calls in entries" in one["reason"] for one in lines] == [True] * kill

    run(body, tmp_path, 1)


@pytest.mark.ci
def test_certificates_are_reloaded_from_another_thread(
    tmp_path: Path, log: CapturingLogger
) -> None:
    issue(tmp_path / "certs")
    file = tmp_path / "cluster.toml"
    file.write_text(
        'protocol = "Raft"\n[tls]\nca = "certs/ca.pem"\n[nodes.s1]\nrole = "Server"\n'
        f'address = "{addresses(1)["s1"]}"\n'
    )
    with replicated.start(Store, "s1", file, tmp_path / "s1", harmless=DIVERGING) as store:
        renew(tmp_path / "certs", "s1")
        assert replicated.host(store).reload()
        assert logged(log, "certificates reloaded")
        (tmp_path / "certs/s1.pem").write_text("damaged")
        assert not replicated.host(store).reload()
    assert not replicated.host(store).reload()


def test_the_advice_for_missing_data_names_the_argument(tmp_path: Path) -> None:
    assert "`join=True`" in str(missing_data("s1", tmp_path))
