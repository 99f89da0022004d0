"""What only a process of its own can show: pipes, terminals, interrupts, and start-up."""

import contextlib
import os
import pty
import shutil
import signal
import subprocess
import sys
import time
from contextlib import redirect_stderr, redirect_stdout
from pathlib import Path
from typing import Any

import pytest
from accordant.command.main import main
from accordant.pipeline import verify

from tests.command.running import COMMAND, ROOT, environment, hear_interrupts, run, run_process
from tests.processes import children

pytestmark = pytest.mark.ci

PAXOS = str(ROOT / "specs/paxos.accord")


@pytest.mark.slow
def test_a_pipe_gets_the_result_and_nothing_else(proofs: Path) -> None:
    result = run_process(proofs, "verify", "once.accord")
    assert (result.code, result.err) == (0, "")
    assert result.out.startswith("once.accord: Once\n")
    assert "\x1b" not in result.out


@pytest.mark.slow
def test_a_reader_that_goes_away(proofs: Path) -> None:
    reader, writer = os.pipe()
    os.close(reader)
    result = subprocess.run(
        [*COMMAND, "show", "once.accord"],
        env=environment(proofs),
        stdout=writer,
        stderr=subprocess.PIPE,
        text=True,
        check=False,
    )
    os.close(writer)
    assert (result.returncode, result.stderr) == (141, "")


@pytest.mark.slow
def test_a_project_is_complete_although_the_reader_has_gone(proofs: Path) -> None:
    assert into_closed_pipe(proofs, "init") == 141
    assert Path("AGENTS.md").exists()
    assert Path("generated/lock.py").exists()


@pytest.mark.slow
def test_all_specs_are_formatted_although_the_reader_has_gone(proofs: Path) -> None:
    specs = [Path("a.accord"), Path("b.accord")]
    for spec in specs:
        spec.write_text("protocol   Wide\n")
    assert into_closed_pipe(proofs, "fmt", *map(str, specs)) == 141
    assert [spec.read_text() for spec in specs] == ["protocol Wide\n"] * 2


def into_closed_pipe(proofs: Path, *command: str) -> int:
    """Return the exit code of a command whose every line fails to be written."""
    reader, writer = os.pipe()
    os.close(reader)
    unbuffered = environment(proofs) | {"PYTHONUNBUFFERED": "1"}
    with open(writer, "wb") as pipe:
        return subprocess.call([*COMMAND, *command], env=unbuffered, stdout=pipe, stderr=pipe)


@pytest.mark.skipif(not Path("/dev/full").exists(), reason="needs a device that is full")
def test_a_disk_that_is_full(proofs: Path) -> None:
    with open("/dev/full", "w") as full:
        result = subprocess.run(
            [*COMMAND, "show", "once.accord"],
            env=environment(proofs),
            stdout=full,
            stderr=subprocess.PIPE,
            text=True,
            check=False,
        )
    assert result.returncode == 2
    assert result.stderr == "accordant: standard output: No space left on device\n"


@pytest.mark.ci
@pytest.mark.skipif(not Path("/dev/full").exists(), reason="needs a device that is full")
@pytest.mark.parametrize(
    ("options", "full", "lost"),
    [
        ((), ("stdout",), "cannot write standard output"),
        (("--json",), ("stdout",), "cannot write standard output"),
        (("--junit", "/dev/full"), (), "--junit: cannot write /dev/full"),
        ((), ("stdout", "stderr"), None),
    ],
    ids=["text", "json", "junit", "both streams"],
)
def test_a_build_without_its_report_keeps_the_old_module(
    options: tuple[str, ...], full: tuple[str, ...], lost: str | None, proofs: Path
) -> None:
    assert run("build", "once.accord", "--unproved").code == 0
    module = Path("generated/once.py")
    module.write_text(old := module.read_text() + "# an earlier version\n")
    command = [*COMMAND, "build", "once.accord", "--unproved", "--sarif", "other.json", *options]
    with open("/dev/full", "w") as device:
        streams = dict.fromkeys(("stdout", "stderr"), subprocess.PIPE) | dict.fromkeys(full, device)
        result = subprocess.run(command, env=environment(proofs), text=True, check=False, **streams)
    assert result.returncode == 2
    assert (module.read_text(), [*module.parent.iterdir()]) == (old, [module])
    assert "No space left on device" in Path("other.json").read_text()
    if lost is not None:
        assert (
            result.stderr == f"accordant: {lost}: No space left on device; no module was written\n"
        )


@pytest.mark.slow
def test_streams_that_are_closed(proofs: Path) -> None:
    command = f'"{sys.executable}" -m accordant verify once.accord >&- 2>&-'
    assert subprocess.run(["sh", "-c", command], env=environment(proofs)).returncode == 0


@pytest.mark.slow
def test_letters_that_the_output_cannot_show(proofs: Path, work: Path) -> None:
    text = (work / "once.accord").read_text().replace("A store", "A störe \N{SNOWMAN}")
    (work / "once.accord").write_text(text.replace("one_value", "öne"), encoding="utf-8")
    result = subprocess.run(
        [*COMMAND, "show", "once.accord"],
        env={**environment(proofs), "PYTHONIOENCODING": "ascii"},
        capture_output=True,
        check=False,
    )
    assert result.returncode in (0, 2)
    assert b"Traceback" not in result.stderr


def on_terminal(command: list[str], env: dict[str, str]) -> tuple[int, str]:
    """Run a command whose streams are a terminal; return its code and all it wrote."""
    parent, child = pty.openpty()
    process = subprocess.Popen(command, env=env, stdin=child, stdout=child, stderr=child)
    os.close(child)
    written = b""
    with contextlib.suppress(OSError):  # the terminal is gone when the process is
        while chunk := os.read(parent, 4096):
            written += chunk
    os.close(parent)
    return process.wait(), written.decode()


@pytest.mark.slow
def test_a_terminal_sees_progress_and_then_the_result(proofs: Path) -> None:
    env = environment(proofs) | {"TERM": "xterm-256color", "COLUMNS": "100"}
    env.pop("NO_COLOR", None)
    code, written = on_terminal([*COMMAND, "verify", "--no-cache", "once.accord"], env)
    assert code == 0
    assert "\x1b[" in written
    assert "Once\x1b[33m 0:0" in written  # the bar
    assert "\x1b[0m: Once, for any number of Store nodes" in written


@pytest.mark.slow
def test_colour_can_be_declined(proofs: Path, work: Path) -> None:
    (work / "bad.accord").write_text("protocol\n")
    command = [*COMMAND, "show", "bad.accord"]
    plain = {key: value for key, value in environment(proofs).items() if key != "NO_COLOR"}
    assert "\x1b[" in on_terminal(command, plain | {"TERM": "xterm"})[1]
    assert "\x1b[" not in on_terminal(command, plain | {"TERM": "xterm", "NO_COLOR": "1"})[1]


def await_children(process: subprocess.Popen[str], count: int) -> set[int]:
    """Return the children of a process as soon as there are so many; it must not end before."""
    found: set[int] = set()
    until = time.monotonic() + 30
    while len(found) < count and time.monotonic() < until:
        assert process.poll() is None
        found = children(process.pid)
    return found


@pytest.mark.parametrize(("rest", "code"), [("time.sleep(60)", 130), ("pass", 7)])
def test_an_interrupt_that_nobody_hears(proofs: Path, rest: str, code: int) -> None:
    """It ends the process if that goes on, and is raised when the block ends."""
    script = f"""
import sys, time
from accordant.interrupts import interruptible
try:
    with interruptible():
        try:
            print("ready", flush=True)
            while True:  # a signal that comes just before a sleep does not end it
                time.sleep(0.01)
        except KeyboardInterrupt:
            pass  # as a destructor's is
        {rest}
except KeyboardInterrupt:
    sys.exit(7)
"""
    process = subprocess.Popen(
        [sys.executable, "-c", script],
        env=environment(proofs),
        cwd=ROOT,
        stdout=subprocess.PIPE,
        text=True,
        preexec_fn=hear_interrupts,
    )
    with process:
        assert process.stdout is not None
        assert process.stdout.readline() == "ready\n"
        process.send_signal(signal.SIGINT)
        assert process.wait(timeout=30) == code


@pytest.mark.slow
@pytest.mark.skipif(not Path("/proc/self/task").exists(), reason="needs Linux's /proc")
@pytest.mark.parametrize("command", ["verify", "simulate"])
@pytest.mark.parametrize("to_all", [False, True], ids=["to the command", "to all, as ^C"])
def test_an_interrupt_ends_the_workers_too(proofs: Path, command: str, to_all: bool) -> None:
    spec = shutil.copy(PAXOS, ".")  # without its proof file, with which no worker is needed
    arguments = ["verify", "--no-cache", "--jobs", "2", spec]
    if command == "simulate":
        run_process(proofs, "build", "once.accord")
        arguments = ["simulate", "generated/once.py", "--seeds", "100000", "--jobs", "2"]
    process = subprocess.Popen(
        [*COMMAND, *arguments],
        env=environment(proofs),
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        start_new_session=True,
        preexec_fn=hear_interrupts,
    )
    try:
        workers = await_children(process, 2)
        if to_all:
            os.killpg(process.pid, signal.SIGINT)
        else:
            process.send_signal(signal.SIGINT)
        out, err = process.communicate(timeout=30)
    finally:
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGKILL)
    assert (process.returncode, err) == (130, "interrupted\n")
    assert "proved: " not in out
    assert [worker for worker in workers if Path(f"/proc/{worker}").exists()] == []


INTERRUPTED_PROGRAM = """
import atexit, signal, sys, time, weakref
from accordant.command import main

class Thing: pass

def interrupt(*_):
    signal.raise_signal(signal.SIGINT)

def in_a_destructor(_):
    reference = weakref.ref(Thing(), interrupt)
    time.sleep(20)

def at_exit(_):
    atexit.register(interrupt)
    return 0

main._run = globals()[sys.argv[1]]
sys.exit(main.main())
"""


@pytest.mark.parametrize("moment", ["in_a_destructor", "at_exit"])
def test_an_interrupt_that_python_would_ignore_prints_no_traceback(moment):
    result = subprocess.run(
        [sys.executable, "-c", INTERRUPTED_PROGRAM, moment],
        capture_output=True,
        text=True,
        check=False,
        preexec_fn=hear_interrupts,
    )
    assert (result.returncode, result.stderr) == (130, "interrupted\n")


@pytest.mark.slow
def test_an_answer_from_the_cache_loads_no_solver(proofs: Path) -> None:
    run_process(proofs, "verify", "once.accord")
    script = (
        "import sys; from accordant.command.main import main; code = main();"
        "print(*{name.split('.')[0] for name in sys.modules}, file=sys.stderr); sys.exit(code)"
    )
    result = subprocess.run(
        [sys.executable, "-c", script, "verify", "once.accord"],
        env=environment(proofs),
        capture_output=True,
        text=True,
        check=False,
    )
    loaded = set(result.stderr.split())
    assert result.returncode == 0
    assert not loaded & {"z3", "pysat", "rich", "multiprocessing"}


@pytest.mark.slow
def test_a_process_that_is_suspended_is_not_interrupted() -> None:
    script = """
import time
from accordant.interrupts import interruptible
with interruptible():
    time.sleep(0.02)
    print("ready", flush=True)
    input()
    time.sleep(0.1)
"""
    with subprocess.Popen(
        [sys.executable, "-c", script],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        preexec_fn=hear_interrupts,
    ) as process:
        assert process.stdout is not None
        process.stdout.readline()
        process.send_signal(signal.SIGSTOP)
        time.sleep(0.6)  # longer than one wait for an interrupt
        process.send_signal(signal.SIGCONT)
        process.communicate(b"\n", timeout=60)
    assert process.returncode == 0


@pytest.mark.ci
def test_a_note_stays_out_of_a_report_in_the_same_file(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    run_stages = verify.run_stages

    def announcing(one: Any, options: Any, observer: Any, inference: float) -> Any:
        report = run_stages(one, options, observer, inference)
        observer.announce("note: still open")
        return report

    monkeypatch.setattr(verify, "run_stages", announcing)
    with open("log", "w") as log, redirect_stdout(log), redirect_stderr(log):
        assert main(["verify", "once.accord", "--no-cache", "--jobs", "1"]) == 0
    _, report = Path("log").read_text().split("\nnote: still open\n")
    assert report.startswith("once.accord: Once\n")
    assert "one_value" in report
