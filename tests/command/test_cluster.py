"""`accordant cluster` and `accordant torture`, each in a process of its own."""

import asyncio
import json
import os
import pty
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import pytest
from accordant_runtime.cluster import Cluster
from accordant_runtime.cluster.control import ControlServer

from tests.command.running import COMMAND, ROOT, Result, environment, hear_interrupts, run
from tests.processes import started

SHARDS = ROOT / "generated" / "shard_transfer.py"
COMMIT = ROOT / "generated" / "two_phase_commit.py"
FLEXIBLE = ROOT / "generated" / "flexible_paxos.py"
MULTI_PAXOS = ROOT / "generated" / "multi_paxos.py"


@contextmanager
def up(
    directory: Path, *more: str, module: Path = SHARDS, said: list[str] | None = None
) -> Iterator[subprocess.Popen[str]]:
    """Start a cluster, and wait until it is up; it is stopped in the end.

    What it says until it is up is added to `said`.
    """
    with started(
        [*COMMAND, "cluster", "up", str(module), "--data", str(directory), *more],
        env=environment(directory),
        cwd=ROOT,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    ) as process:
        try:
            assert process.stdout is not None
            for line in process.stdout:
                if said is not None:
                    said.append(line)
                if line.startswith("up:"):
                    break
            yield process
        finally:
            process.terminate()
            process.communicate(timeout=60)


@pytest.mark.slow
def test_a_cluster_is_driven_from_elsewhere(tmp_path: Path) -> None:
    directory = tmp_path / ("a directory whose name is long" * 4)  # too long for a socket's name
    data = ("--data", str(directory))
    with up(directory, "--nodes", "2") as process:
        assert run("cluster", "kill", "1", *data).code == 0
        assert run("cluster", "pause", "n2", *data).code == 0
        status = run("cluster", "status", *data)
        assert status.code == 0
        first, second = status.out.splitlines()
        assert first.startswith("n1 Node down")
        assert second.startswith("n2 Node paused")
        refused = run("cluster", "request", "n2", "Put", "k", "1", *data)
        assert (refused.code, refused.err) == (2, "accordant: n2 is paused\n")
        disturbances: list[tuple[str, ...]] = [
            ("resume", "2"),
            ("restart", "n1"),
            ("partition", "1/2"),
            ("clog", "1", "2"),
        ]
        for words in disturbances:
            assert run("cluster", *words, *data).code == 0
        found = json.loads(run("cluster", "status", "--json", *data).out)
        assert [(one["id"], one["process"], one["cut"]) for one in found] == [
            ("n1", "up", ["n2"]),
            ("n2", "up", ["n1"]),
        ]
        assert [one["status"] for one in found] == ["up", "up"]
        assert found[0]["variables"] == {"epoch": "#0", "value": "#0", "leaving": "#0"}
        repairs: list[tuple[str, ...]] = [("heal",), ("release", "1", "2")]
        for words in repairs:
            assert run("cluster", *words, *data).code == 0
        wrong = run("cluster", "kill", "n3", *data)
        assert (wrong.code, wrong.err) == (
            2,
            "accordant: no node is called `n3`; there are: n1, n2\n",
        )
        second_one = run("cluster", "up", SHARDS, *data)
        assert second_one.code == 2
        assert "is up already" in second_one.err
        assert run("cluster", "down", *data).code == 0
        assert process.wait(timeout=60) == 0
    assert run("cluster", "status", *data).code == 2
    traces = sorted(path.name for path in directory.glob("traces/*"))
    assert traces == ["n1.trace", "n2.trace"]


@pytest.mark.ci
def test_a_request_without_an_answer_may_still_be_done(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def drive() -> Result:
        async with Cluster(SHARDS, 1, data=tmp_path) as cluster:
            control = ControlServer(cluster)
            await control.open()
            node, given = cluster.process("n1"), asyncio.Event()
            assert node.pid is not None
            os.kill(node.pid, signal.SIGSTOP)
            order = node.order

            def ordered(do: str, argument: Any) -> Any:
                given.set()
                return order(do, argument)

            monkeypatch.setattr(node, "order", ordered)
            words = ("cluster", "request", "1", "Put", "k", "1", "--data", tmp_path)
            request = asyncio.create_task(asyncio.to_thread(run, *words))
            await given.wait()
            await cluster.kill("n1")
            result = await request
            await control.close()
            return result

    result = asyncio.run(drive())
    problem = "n1 went down before it had answered; the operation may still complete"
    assert (result.code, result.err) == (3, f"accordant: {problem}\n")


@pytest.mark.slow
def test_a_request_says_what_came_of_it(tmp_path: Path) -> None:
    def request(*words: str) -> Result:
        return run("cluster", "request", *words, "--data", tmp_path)

    with up(tmp_path, "--nodes", "2"):
        assert request("1", "Put", "k", "1") == Result(
            0, "n1 handled Put\nn1 output Stored(key='k', value=1)\n", ""
        )
        assert request("1", "Move", "k", "n1") == Result(
            1, "n1 ignored Move in its current state\n", ""
        )


@pytest.mark.slow
def test_integers_in_requests_and_traces(tmp_path: Path) -> None:
    def add(amount: str) -> Result:
        return run("cluster", "request", "1", "Add", amount, "--data", tmp_path)

    module = ROOT / "generated" / "pn_counter.py"
    with up(tmp_path, "--nodes", "2", module=module):
        assert add("-5") == Result(0, "r1 handled Add\nr1 output Value(value=-5)\n", "")
        for wrong, problem in [
            ("true", "should be an integer"),
            ("1.0", "should be an integer"),
            ("9" * 2000, "the limit is 4096"),
            ("9" * 5000, "too many digits"),
        ]:
            refused = add(wrong)
            assert (refused.code, problem in refused.err) == (2, True)
        assert f"Value(value={2**64 - 5})" in add(str(2**64)).out
        assert add(str(10**1000)).code == 0
    assert run("check-trace", tmp_path, "--spec", ROOT / "specs" / "pn_counter.accord").code == 0


@pytest.mark.slow
def test_the_state_of_a_node_is_told_and_logged(tmp_path: Path) -> None:
    """Nobody votes, so the proposer gets no further."""
    propose = ("cluster", "request", "p1", "Propose", "tea", "--data", tmp_path)
    nodes = "Proposer=1,Acceptor=1,Learner=1"
    with up(tmp_path, "--nodes", nodes, module=ROOT / "generated" / "paxos.py"):
        assert run("cluster", "kill", "a1", "--data", tmp_path).code == 0
        assert run(*propose).out == "p1 handled Propose, and is in the state Preparing\n"
        assert run(*propose) == Result(1, "p1 ignored Propose in the state Preparing\n", "")
        log, end = tmp_path / "nodes" / "p1" / "log", time.monotonic() + 30
        while '"state": "Preparing"' not in log.read_text("utf-8"):
            assert time.monotonic() < end
            time.sleep(0.05)
    lines = map(json.loads, log.read_text("utf-8").splitlines())
    states = [line for line in lines if line["event"] == "state"]
    assert [(line["before"], line["state"]) for line in states] == [
        (None, "Idle"),
        ("Idle", "Preparing"),
    ]
    assert [line["since"] <= line["timestamp"] for line in states] == [True, True]


@pytest.mark.slow
def test_constants_of_a_file(tmp_path: Path) -> None:
    """The next `up` in the same directory needs no file."""
    data, file = tmp_path / "data", tmp_path / "constants.toml"
    file.write_text('Proposer.noop = "nothing"\n', "utf-8")
    for more in (("--constants", str(file)), ()):
        with up(data, "--nodes", "1", *more, module=MULTI_PAXOS):
            status = run("cluster", "status", "--data", data)
            assert status.out.startswith("p1 Proposer up Idle noop=nothing")
            assert "clients=" not in status.out  # without an application nobody listens for them


@pytest.mark.slow
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_a_signal_stops_it(tmp_path: Path, number: signal.Signals) -> None:
    with up(tmp_path / "data", "--nodes", "1", "--no-trace", "--tls") as process:
        process.send_signal(number)
        out, err = process.communicate(timeout=60)
        assert process.returncode == 0
    assert "n1 is down" in out
    assert err == ""
    assert not (tmp_path / "data" / "traces").exists()
    assert (tmp_path / "data" / "certs" / "n1.pem").exists()


@pytest.mark.slow
def test_a_terminal_shows_the_nodes_while_they_start(tmp_path: Path) -> None:
    arguments = ("--nodes", "1", "--app", "tests.cluster.applications:Refuses")
    terminal, other = pty.openpty()
    with started(
        [*COMMAND, "cluster", "up", str(SHARDS), "--data", str(tmp_path / "data"), *arguments],
        env=environment(tmp_path),
        cwd=ROOT,
        stdout=other,
        stderr=subprocess.PIPE,
    ) as process:
        os.close(other)
        shown = b""
        with suppress(OSError):  # Linux says so that nobody writes any more
            while text := os.read(terminal, 4096):
                shown += text
        assert b"process" in shown  # the head of the table
        assert process.stderr is not None
        assert b"not today" in process.stderr.read()
    os.close(terminal)
    assert process.returncode == 2


@pytest.mark.slow
def test_a_node_that_dies_by_itself_is_exit_code_1(tmp_path: Path) -> None:
    data = tmp_path / "data"
    with up(data, "--nodes", "1") as process:
        (status,) = json.loads(run("cluster", "status", "--json", "--data", data).out)
        os.kill(status["pid"], signal.SIGKILL)
        assert process.stdout is not None
        assert any("n1 was killed by SIGKILL" in line for line in process.stdout)
        process.terminate()
        _, err = process.communicate(timeout=60)
        assert process.returncode == 1
    assert "n1 was killed by SIGKILL" in err


@pytest.mark.parametrize(
    ("arguments", "text"),
    [
        (("up", "nowhere.py"), "cannot be read"),
        (("up", str(SHARDS), "--nodes", "Node=x"), "not of the form ROLE=NUMBER"),
        (("up", str(SHARDS), "--nodes", "0"), "needs at least one node"),
        (("up", str(MULTI_PAXOS)), "the constant `noop` of Proposer needs a value"),
        (("up", str(FLEXIBLE)), "`q1` needs a value; on the command line, --nodes q1=N,q2=N\n"),
        (("up", str(MULTI_PAXOS), "--constants", "none.toml"), "cannot read none.toml"),
        (("up", str(COMMIT)), "needs an answer; give --answer can_commit=VALUE, or"),
        (("up", str(SHARDS), "--app", "nowhere:App", "--nodes", "1"), "cannot import nowhere"),
        (("status",), "no cluster is up"),
        (("up", "caf\udce9.py"), r"'caf\udce9.py' is not UTF-8"),
        (("request", "n1", "Put", "caf\udce9", "1"), r"'caf\udce9' is not UTF-8"),
        (("request", "n1", "Put", r'"\ud800"', "1"), r'`"\ud800"` is not a valid value'),
        (
            ("request", "n1", "Put", "k", "NaN"),
            "`NaN` is not a valid value: numbers must be finite",
        ),
    ],
)
def test_what_cannot_be_is_told(tmp_path: Path, arguments: tuple[str, ...], text: str) -> None:
    result = run("cluster", *arguments, "--data", tmp_path / "data")
    assert result.code == 2
    assert text in result.err


@pytest.mark.slow
@pytest.mark.parametrize("recorded", [True, False])
def test_who_records_steps_is_told_that_the_files_grow(tmp_path: Path, recorded: bool) -> None:
    said: list[str] = []
    with up(tmp_path, "--nodes", "1", *([] if recorded else ["--no-trace"]), said=said):
        traces = tmp_path / "traces"
        told = f"every step is recorded in {traces}, which grows without limit; see --no-trace\n"
        assert any(line.endswith(told) for line in said) == recorded


def test_an_application_that_is_not_there_leaves_no_trace(tmp_path: Path) -> None:
    result = run("cluster", "up", SHARDS, "--app", "nowhere:App", "--data", tmp_path / "data")
    problem = "cannot import nowhere: ModuleNotFoundError: No module named 'nowhere'"
    assert (result.code, result.out, result.err) == (2, "", f"accordant: {problem}\n")
    assert not (tmp_path / "data").exists()


@pytest.mark.parametrize(
    ("arguments", "text"),
    [
        (("nowhere.py",), "cannot be read"),
        ((str(SHARDS), "--workload", "kv"), "is for the key-value service"),
        ((str(SHARDS), "--data", "caf\udce9"), r"'caf\udce9' is not UTF-8"),
    ],
)
def test_what_cannot_be_tortured(
    arguments: tuple[str, ...], text: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    result = run("torture", *arguments)
    assert result.code == 2
    assert text in result.err
    assert not [*tmp_path.glob("accordant-torture-*")], "nothing is left of what did not begin"


@pytest.mark.slow
def test_torture_tells_what_came_of_it(tmp_path: Path) -> None:
    raft = ROOT / "generated" / "raft.py"
    data = tmp_path / "data"
    data.mkdir()
    (data / "c1.trace").write_text("not a trace of this run\n", "utf-8")
    options = ("--seconds", "3", "--seed", "4", "--rate", "60", "--data", data)
    result = run("torture", raft, *options, "--faults", "pause,clog,messages", "--json")
    assert result.code == 0, result
    told = json.loads(result.out)
    assert told["outcome"] == "right"
    assert told["trace"] == "conforms"
    assert told["lost"] == {}
    assert told["acknowledged"] > 0
    again = run("torture", raft, *options)
    assert (again.code, "traces of an earlier run" in again.err) == (2, True)
    wrong = run("torture", raft, "--faults", "rain")
    assert (wrong.code, "there is no `rain`" in wrong.err) == (2, True)


@pytest.mark.ci
@pytest.mark.slow(only=["4"])
@pytest.mark.parametrize("limit", ["0.001", "4"])
def test_a_torture_that_the_time_limit_shortens_is_unknown(tmp_path: Path, limit: str) -> None:
    options = ("--seconds", "600", "--timeout", limit, "--faults", "pause", "--data", tmp_path)
    result = run("torture", ROOT / "generated" / "raft.py", *options, "--no-trace", "--json")
    report = json.loads(result.out)
    assert (result.code, report["status"], report["timed_out"]) == (3, "unknown", True)


def test_torture_refuses_what_an_earlier_run_has_written(tmp_path: Path) -> None:
    """Whether or not that has recorded its steps: its keys would seem to come from nowhere."""
    (tmp_path / "cluster.toml").touch()
    result = run("torture", ROOT / "generated" / "raft.py", "--no-trace", "--data", tmp_path)
    assert (result.code, "of an earlier run; choose another directory" in result.err) == (2, True)


@pytest.mark.slow
@pytest.mark.parametrize("twice", [False, True])
def test_an_interrupt_ends_torture_early_and_a_second_one_at_once(
    tmp_path: Path, twice: bool
) -> None:
    data = tmp_path / "data"
    options = ("--faults", "pause", "--no-trace", "--json", "--data", str(data))
    with started(
        [*COMMAND, "torture", str(ROOT / "generated" / "raft.py"), "--seconds=3600", *options],
        env=environment(tmp_path),
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        preexec_fn=hear_interrupts,
    ) as process:
        end = time.monotonic() + 60
        log = data / "happenings.log"
        while not (log.exists() and "is paused" in log.read_text("utf-8")):
            assert process.poll() is None
            assert time.monotonic() < end
            time.sleep(0.05)
        process.send_signal(signal.SIGINT)
        assert process.stderr is not None
        assert process.stderr.readline().startswith("stopping: ")
        if twice:
            process.send_signal(signal.SIGINT)
        out, err = process.communicate(timeout=60)
    if twice:
        assert (process.returncode, out, err) == (130, "", "interrupted\n")
        return
    told = json.loads(out)
    assert told["outcome"] != "wrong"
    assert (data / "history.jsonl").exists()


def lives(pid: int) -> bool:
    """Whether there is a process that has not ended, whether or not anybody has asked for how."""
    try:
        return Path(f"/proc/{pid}/cmdline").read_bytes() != b""
    except FileNotFoundError, ProcessLookupError:
        return False


@pytest.mark.ci
@pytest.mark.skipif(sys.platform != "linux", reason="a paused process can outlive it elsewhere")
def test_nothing_outlives_it(tmp_path: Path) -> None:
    data = tmp_path / "data"
    with up(data, "--nodes", "2") as process:
        assert run("cluster", "pause", "2", "--data", data).code == 0
        statuses = json.loads(run("cluster", "status", "--json", "--data", data).out)
        process.kill()
        process.wait(timeout=60)
        end = time.monotonic() + 20
        while any(lives(one["pid"]) for one in statuses):
            assert time.monotonic() < end
            time.sleep(0.05)
    again = run("cluster", "status", "--data", data)
    assert (again.code, "no cluster is up" in again.err) == (2, True)


@pytest.mark.slow
def test_a_backup_is_made_up_or_down_and_restored_down(tmp_path: Path) -> None:
    directory, backups = tmp_path / "data", tmp_path / "backups"
    data = ("--data", str(directory))
    lost = run("cluster", "backup", str(backups / "none"), *data)
    advice = "for a deployed one, give --cluster FILE"
    assert (lost.code, lost.err) == (2, f"accordant: {directory} has no cluster; {advice}\n")
    with up(directory, "--nodes", "2"):
        assert run("cluster", "request", "n1", "Put", "k", "1", *data).code == 0
        assert run("cluster", "backup", str(backups / "up"), *data) == Result(0, "", "")
        assert run("cluster", "request", "n1", "Put", "l", "2", *data).code == 0
        refused = run("cluster", "restore", str(backups / "up"), *data)
        assert refused.code == 2
        assert "a cluster is up already" in refused.err
    assert run("cluster", "backup", str(backups / "down"), *data) == Result(0, "", "")
    for name, keys in (("up", "#1"), ("down", "#2")):
        restored = run("cluster", "restore", str(backups / name), *data)
        assert restored.code == 0
        assert restored.out.startswith(
            f"the nodes' previous data was moved to {directory}/before-restore-"
        )
        with up(directory, "--nodes", "2"):
            (one, _) = json.loads(run("cluster", "status", "--json", *data).out)
            assert one["variables"]["value"] == keys
