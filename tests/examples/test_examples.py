"""Each example holds what it promises while it is killed, and notices when it does not hold."""

import asyncio
import importlib.util
import json
import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from accordant_runtime.cluster.faults import killer

from examples import bank, common, shards, wordcount

EXAMPLES = Path(bank.__file__).parent


def example(name: str, *arguments: str, temporary: Path, warnings: str = "") -> str:
    """Run an example as a user does; return what it prints. Nothing of it may be left."""
    temporary.mkdir()
    done = subprocess.run(
        [sys.executable, str(EXAMPLES / name), *arguments],
        cwd=temporary.parent,
        env=os.environ | {"TMPDIR": str(temporary)},
        capture_output=True,
        text=True,
        timeout=300,
    )
    assert (done.returncode, done.stderr) == (0, warnings), done.stdout + done.stderr
    assert list(temporary.iterdir()) == []
    assert processes_with(str(temporary)) == []
    return done.stdout


def processes_with(text: str) -> list[str]:
    """Return the command lines of processes that have `text` in them, where Linux shows them."""
    lines = []
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        try:
            lines.append(path.read_bytes().replace(b"\0", b" ").decode("utf-8", "replace"))
        except OSError:
            continue  # it has just ended
    return [line for line in lines if text in line]


# --- as they should be -----------------------------------------------------------------------


@pytest.mark.slow
def test_the_banks_keep_the_sum(tmp_path: Path) -> None:
    small = ["--transfers", "40", "--kills", "3", "--banks", "2", "--clients", "4"]
    printed = example("bank.py", *small, temporary=tmp_path / "tmp")
    assert "40 transfers: " in printed
    assert " 0 committed" not in printed
    assert "killed 3: " in printed
    assert "the banks have 1000, and had 1000" in printed
    assert "no transfer is half done" in printed


@pytest.mark.regression
@pytest.mark.ci
def test_words_are_counted_as_in_a_sequential_run(tmp_path: Path) -> None:
    text = tmp_path / "text"
    text.mkdir()
    for number in range(6):
        (text / f"{number}.txt").write_text(f"tea for two, tea for {number * 'you '}", "utf-8")
    small = ["--splits", "4", "--partitions", "2", "--workers", "2", "--kills", "2"]
    (text / "old.txt").write_text("un café noir", "utf-8-sig")
    small += ["--output", "words.json"]
    printed = example("wordcount.py", str(text), *small, temporary=tmp_path / "tmp")
    result = json.loads((tmp_path / "words.json").read_text("utf-8"))
    assert (result["count"]["café"], result["index"]["café"]) == (1, ["0/old.txt"])
    assert "7 files, 2 workers: " in printed
    assert "killed 2: " in printed
    assert "most frequent: you 15, for 12, tea 12, two 6, café 1\n" in printed
    assert "count and index are those of a sequential run" in printed


@pytest.mark.slow
def test_no_write_to_a_moving_shard_is_lost(tmp_path: Path) -> None:
    small = ["--seconds", "3", "--kills", "2", "--servers", "2", "--clients", "3"]
    printed = example("shards.py", *small, temporary=tmp_path / "tmp")
    writes, moved = (int(printed.split(text)[0].split()[-1]) for text in (" writes", " keys moved"))
    assert writes >= 10
    assert moved >= 5
    assert "killed 2: " in printed
    assert "each is at exactly one server, with its last write" in printed


# --- and with a mistake ------------------------------------------------------------------------


@pytest.fixture(autouse=True)
def patience(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let a killer wait for its victim however slow the machine is."""
    monkeypatch.setattr(killer, "PATIENCE", 60.0)


@pytest.mark.ci
@pytest.mark.slow(but=["Careless"])
@pytest.mark.parametrize("mistake", ["Forgetful", "Careless"])
def test_a_bank_that_forgets_is_found_out(mistake: str) -> None:
    options = bank.Options(transfers=30, kills=1, banks=2, clients=4)
    where = {"p1": ("owing",)}
    outcome = asyncio.run(bank.run(options, f"tests.examples.broken:{mistake}", where))
    assert outcome.killed == "killed 1: p1 owing 1"
    assert outcome.problems


@pytest.mark.slow
def test_a_reduce_of_all_attempts_is_found_out() -> None:
    options = wordcount.Options(splits=4, partitions=1, workers=1, kills=1)
    where = {"w1": ("left",)}
    outcome = asyncio.run(wordcount.run(options, "tests.examples.broken:Greedy", where))
    assert outcome.killed == "killed 1: w1 left 1"
    assert not outcome.equal
    assert outcome.result["count"]["the"] > 100


@pytest.mark.slow
def test_an_answer_before_the_disk_is_found_out() -> None:
    options = shards.Options(seconds=1, kills=1, servers=2, clients=1)
    where = {"n1": ("answered",)}
    outcome = asyncio.run(shards.run(options, "tests.examples.broken:Hasty", where))
    assert outcome.killed == "killed 1: n1 answered 1"
    assert any("was acknowledged" in problem for problem in outcome.problems)


@pytest.mark.ci
def test_a_key_at_two_servers_is_found_out() -> None:
    options = shards.Options(seconds=1, kills=1, servers=2, clients=3)
    where = {"n1": ("moved once",)}
    store = "tests.examples.broken:KeepsWhatItGave"
    outcome = asyncio.run(shards.run(options, "tests.examples.broken:MovesOnce", where, store))
    assert outcome.killed == "killed 1: n1 moved once 1"
    assert any("is served by ['n1', 'n2']" in problem for problem in outcome.problems)


# --- the command line --------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["--banks", "1"], "--banks must be 2 or more"),
        (["--transfers", "many"], "invalid int value: 'many'"),
        (["--data", str(EXAMPLES)], "is there already, and not empty"),
        (["--data", "x" * 300], "File name too long"),
    ],
)
def test_what_makes_no_sense_is_refused(
    arguments: list[str], message: str, capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit) as refused:
        bank.main(arguments)
    assert refused.value.code == 2
    assert message in capsys.readouterr().err


@pytest.mark.parametrize("seconds", ["0", "nan"])
def test_no_time_is_refused(seconds: str, capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit):
        shards.main(["--seconds", seconds])
    assert "--seconds must be 0.1 or more" in capsys.readouterr().err


def test_a_directory_without_text_is_refused(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert wordcount.main([str(tmp_path)]) == 2
    assert f"there are no such files in {tmp_path}" in capsys.readouterr().err


@pytest.mark.ci
@pytest.mark.parametrize(
    ("name", "message"),
    [
        ("speedup.foo", "should end in .pdf, .png, .svg"),
        ("none/x.svg", "No such file or directory"),
    ],
)
def test_a_plot_that_cannot_be_written_is_refused_before_the_run(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], name: str, message: str
) -> None:
    pytest.importorskip("matplotlib", reason="the plot is for those who have it")
    assert wordcount.main(["--plot", str(tmp_path / name)]) == 2
    assert message in capsys.readouterr().err


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_a_signal_ends_an_example_in_good_order(
    capsys: pytest.CaptureFixture[str], number: signal.Signals
) -> None:
    async def work() -> None:
        os.kill(os.getpid(), number)
        await asyncio.sleep(60)

    def main() -> int:
        common.finish(work())
        return 0

    before = signal.getsignal(signal.SIGTERM)
    try:
        with pytest.raises(SystemExit) as ended:
            common.start(main)
    finally:
        signal.signal(signal.SIGTERM, before)
    assert (ended.value.code, capsys.readouterr().err) == (130, "interrupted\n")


@pytest.mark.ci
def test_a_python_without_the_dependencies_is_told_how_to_get_them() -> None:
    bare = [sys.executable, "-I", "-S", str(EXAMPLES / "bank.py")]
    done = subprocess.run(bare, capture_output=True, text=True, timeout=60)
    assert done.returncode == 2
    assert done.stderr.startswith("No module named ")
    assert "pip install ." in done.stderr
    assert "Traceback" not in done.stderr


def test_a_plot_without_matplotlib_says_what_is_missing(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(importlib.util, "find_spec", lambda name: None)
    assert wordcount.main(["--plot", "speedup.svg"]) == 2
    assert "--plot needs matplotlib" in capsys.readouterr().err


@pytest.mark.slow
def test_the_plot(tmp_path: Path) -> None:
    pytest.importorskip("matplotlib", reason="the plot is for those who have it")
    outcomes = [wordcount.Outcome(1, {}, True, "", 1.0, 1.0 / number) for number in (1, 2, 3)]
    wordcount.plot(tmp_path / "speedup.svg", outcomes)
    assert "</svg>" in (tmp_path / "speedup.svg").read_text("utf-8")
