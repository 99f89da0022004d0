"""Programs that hang, die or print garbage get a clear error, and leave nothing behind."""

import json
import os
import shlex
import signal
import subprocess
import sys
import time
from pathlib import Path

import accordant
import pytest
from accordant.command.main import main

from tests.command.running import hear_interrupts

PROGRAM = """
import json, os, subprocess, sys, time

def send(dest, **body):
    print(json.dumps({"src": "p1", "dest": dest, "body": body}), flush=True)

child = subprocess.Popen(["sleep", "600"], stdout=subprocess.DEVNULL)
with open(sys.argv[1], "a") as pids:
    print(os.getpid(), child.pid, file=pids)
print("my last words", file=sys.stderr, flush=True)
for line in sys.stdin:
    body = json.loads(line)["body"]
    if body["type"] == sys.argv[2]:
        exec(sys.argv[3])
    elif body["type"] in ("init", "sync"):
        send("harness", type=body["type"] + "_ok", in_reply_to=body["msg_id"])
"""

SCHEDULE = {
    "protocol": "TwoPhaseCommit",
    "cluster": {"Coordinator": ["c1"], "Participant": ["p1"]},
    "steps": [
        {"step": "request", "node": "c1", "request": {"Begin": ["t"]}},
        {"step": "deliver", "from": "c1", "to": "p1", "message": {"Prepare": ["t"]}},
    ],
}


def alive(pid):
    state = subprocess.run(
        ["ps", "-o", "stat=", "-p", pid], capture_output=True, check=False
    ).stdout
    return bool(state.strip()) and not state.strip().startswith(b"Z")


def eventually(condition):
    end = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < end
        time.sleep(0.02)


@pytest.fixture
def command(tmp_path):
    """Return the arguments of `accordant` for a program that runs `code` on a type of message."""
    (tmp_path / "program.py").write_text(PROGRAM)
    (tmp_path / "schedule.json").write_text(json.dumps(SCHEDULE))
    pids = tmp_path / "pids"

    def arguments(on, code):
        play = shlex.join(map(str, (sys.executable, "-S", tmp_path / "program.py", pids, on, code)))
        replay = str(tmp_path / "schedule.json")
        return ["simulate", "two_phase_commit", "--play", f"p1={play}", "--replay", replay]

    yield arguments
    eventually(lambda: not any(map(alive, pids.read_text().split())))


@pytest.mark.ci
@pytest.mark.slow(but=["*harness*", "print('hello', flush=True)-*", "send('c1', type='Maybe')-*"])
@pytest.mark.parametrize(
    ("code", "complaint"),
    [
        ("sys.exit(7)", "exited with code 7"),
        ("os.kill(os.getpid(), 9)", "was killed by signal 9"),
        ("print('hello', flush=True)", "printed 'hello', which is not JSON"),
        (r"os.write(1, b'\xff\xfe\xfd\n')", "which is not JSON"),
        ("print('[' * 99999, flush=True)", "which is not JSON"),
        ("print('[1]', flush=True)", "which is not of the form"),
        ("send('c9', type='Yes')", "`dest` must be one of c1, p1, app, harness"),
        ("send('c1', type='Maybe')", "the spec has no message `Maybe`"),
        ("send('c1', type='Yes')", "`Yes` needs the field `transaction`"),
        ("send('harness', type='set_timer', timer=1, after=-1)", "`after` must be"),
        ("send('harness', type='store')", "the harness takes `store`"),
        ("send('harness', type='sync_ok')", "`in_reply_to`"),
    ],
)
def test_a_program_that_fails_in_a_step_is_a_violation(command, code, complaint, capsys):
    assert main(command("Prepare", code)) == 1
    report = capsys.readouterr().out
    assert complaint in report
    assert "| my last words" in report


@pytest.mark.slow
@pytest.mark.parametrize(
    ("on", "code", "complaint"),
    [
        ("init", "pass", "did not answer `init` with `init_ok` within 2 s"),
        ("sync", "while True: print('.', file=sys.stderr); time.sleep(0.001)", "answer `sync`"),
        ("init", "raise ValueError('no such port')", "ValueError: no such port"),
    ],
)
def test_a_program_that_never_starts_is_invalid_input(command, on, code, complaint, capsys):
    timeout = "2" if "answer" in complaint else "60"
    assert main([*command(on, code), "--play-timeout", timeout]) == 2
    assert complaint in capsys.readouterr().err


@pytest.mark.slow
def test_a_program_that_hangs_in_a_step_is_a_violation(command, capsys):
    assert main([*command("Prepare", "time.sleep(600)"), "--play-timeout", "3"]) == 1
    assert "did not answer `sync` with `sync_ok` within 3 s" in capsys.readouterr().out


def test_output_after_the_end_of_a_step_is_reported(command, capsys):
    ok = {"dest": "harness", "body": {"type": "sync_ok", "in_reply_to": 2}}
    lines = f"{json.dumps(ok)}\r\nlate\n".encode()
    assert main(command("sync", f"os.write(1, {lines!r})")) == 1
    assert "printed 'late' after `sync_ok`" in capsys.readouterr().out


@pytest.mark.slow
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_a_signal_ends_the_program_too(command, number, tmp_path):
    hanging = tmp_path / "hanging"
    arguments = command("Prepare", f"open({str(hanging)!r}, 'w'); time.sleep(600)")
    accordant_ = [sys.executable, "-m", "accordant", *arguments, "--play-timeout", "600"]
    environment = {**os.environ, "TMPDIR": str(tmp_path)}
    with subprocess.Popen(
        accordant_, env=environment, stderr=subprocess.DEVNULL, preexec_fn=hear_interrupts
    ) as process:
        try:
            eventually(hanging.exists)
            process.send_signal(number)
            assert process.wait(60) != 0
        finally:
            process.kill()
    assert not list(tmp_path.glob("accordant-play-*"))


@pytest.mark.parametrize(
    ("arguments", "complaint"),
    [
        (["--play", "Participant=./no-such-program"], "cannot be started: No such file"),
        (["--play", "Participant=missing.py:Node"], "there is no file missing.py"),
        (["--play", f"Participant={Path(__file__)}:Node"], "has no class or function `Node`"),
        (["--play", "Participant=no_such_module:Node"], "cannot import no_such_module"),
        (["--play", "Participant="], "expected a command"),
        (["--play", "Participant=node 'x"], "cannot split the command"),
        (["--play", "Voter=node x.js"], "no role or node is called `Voter`"),
        (["--play", "node x.js"], "is not of the form ROLE=COMMAND"),
        (["--play", "p1=a", "--play", "p1=b"], "given twice"),
        (["--play", "p1=a", "--evaluate", "off"], "cannot be combined"),
        (["--allow-omissions"], "need --play"),
    ],
)
def test_wrong_options_are_refused(arguments, complaint, capsys):
    assert main(["simulate", "two_phase_commit", *arguments]) == 2
    assert complaint in capsys.readouterr().err


@pytest.mark.parametrize("play", ["node x.js", {}, {"p1": 3}, {"p1": [3]}])
def test_wrong_arguments_are_refused(play):
    with pytest.raises(accordant.UsageError):
        accordant.simulate("two_phase_commit", play=play)
