"""What a user sees in a terminal: short counterexamples, colour, progress and Ctrl-C."""

import json
import os
import pty
import re
import select
import subprocess
import time
from contextlib import contextmanager, suppress
from pathlib import Path

import accordant
import pytest
from accordant.api.results import part_of
from accordant.command.console import Bar, with_colours
from accordant.command.options import command_line
from accordant.document.proofs import Explored, Finding, Skipped
from accordant.document.schema import decode
from accordant.report import render
from msgspec.structs import replace

from docs.tooling.reference.options import subcommands
from tests.command.running import COMMAND, ONCE, ROOT, environment, hear_interrupts, run
from tests.manual import block

ELECTION = block("README.md", "accord", "protocol Election").replace("durable voted", "voted")

REFUSAL = """protocol Refusal
message Ask
message No

role Server single never crashes:
    on Ask: reply No

role Client never crashes:
    done: bool
    timer retry
    on start: arm retry
    on timeout retry:
        send Ask to Server
        arm retry
    on No: done := false

eventually finishes:
    forall c: Client: true leads to c.done
"""

LAMPS = """protocol Lamps
request Flip(i: Wire)
enum Wire: A, B, C, D, E, F, G, H
role Lamp never crashes:
    lit: set Wire
    broken: bool
    on request Flip(i):
        if i in lit: lit -= i
        else: lit += i
safety whole: forall n: Lamp: not n.broken
possible dark: forall n: Lamp, i: Wire: i not in n.lit
"""


def spec(text):
    Path("spec.accord").write_text(text)
    return "spec.accord"


@pytest.mark.slow
def test_a_counterexample_has_source_lines_changes_and_the_values_of_the_claim():
    result = run("verify", spec(ELECTION), "--jobs", "1")
    lines = result.out.splitlines()
    assert (result.code, lines[-1].split()[0]) == (1, "refuted:")
    assert len(lines) <= 32
    (number,) = {int(n) for n in re.findall(r"on Ask from c\d  \(line (\d+)\)", result.out)}
    assert "on Ask" in ELECTION.splitlines()[number - 1]
    assert re.search(r"v1: crash\n +v1.voted = none \(was some c\d\)\n", result.out)
    assert "  false for   a = c1, b = c2" in lines
    assert "  at the end  output Elected at c1; output Elected at c2" in lines
    assert "X crash" not in result.out
    assert "does not preserve" not in result.out
    assert "\x1b" not in result.out

    details = run("verify", "spec.accord", "--jobs", "1", "--details").out
    assert "X crash" in details


@pytest.mark.slow
def test_values_that_the_asserting_step_changes_are_not_given_as_final():
    text = (
        "protocol Count\nrequest Bump\nrole Counter single never crashes:\n"
        "    n: int\n    limit: int = 2\n"
        "    on request Bump:\n        n := n + 1\n        assert n < limit\n"
    )
    out = run("verify", spec(text), "--jobs", "1").out
    assert "  at the end  c1.n = 1 (before the last step); c1.limit = 2\n" in out


@pytest.mark.slow
@pytest.mark.parametrize("options", [[], ["--details"]])
def test_a_lasso_is_marked_among_its_steps(options):
    out = run("verify", spec(REFUSAL), "--jobs", "1", *options).out
    first = re.search(r"steps (\d+) to \d+ repeat forever", out)[1]
    assert re.search(r"-- the premise holds here\n +1\b", out)
    assert re.search(rf"-- the steps from here on repeat forever\n +{first}\b", out)
    assert options or "  at the end  c1.done = false\n" in out


def test_folded_lists_keep_what_is_not_proved():
    (data,) = json.loads(run("verify", spec(REFUSAL), "--json").out)
    (once,) = json.loads(run("verify", "once.accord", "--json").out)
    document, claim = decode(once), decode(data).eventualities[0]
    invariant = next(one for one in document.properties if one.kind == "invariant")
    many = [replace(invariant, name=f"lemma_{n}") for n in range(12)]
    many[5] = replace(many[5], status="unknown", fails=True)
    instances = [Explored(f"{n} Client", 10**n, [], True) for n in range(1, 6)]
    instances.append(Explored("6 Client", 7, ["Term"], False))
    skipped = [Skipped(f"{n} Client", 0, "too large") for n in range(7, 11)]
    claim = replace(claim, status="holds", execution=None, instances=instances, skipped=skipped)
    message = " was never enabled (searched " + "an instance, " * 60 + ")"
    notes = [Finding("note", "unseen_action", n, n + message, None, False) for n in "abc"]
    document = replace(document, properties=many, eventualities=[claim], findings=notes)

    short, long = render.text(document), render.text(document, details=True)
    assert re.search(r"lemma_5 +not proved\n    11 others .* proved\n", short)
    assert "100,000 reachable states with 5 Client" in short
    assert "undecided for executions that need another Term" in short
    assert "and 3 instances with fewer states" in short
    assert "skipped 3 more instances" in short
    assert "a, b and c were never enabled" in short
    assert short.count("an instance") < 12
    assert short.splitlines()[-1] == long.splitlines()[-1]
    assert all(one.name in long for one in many)
    assert long.count(message) == 3


def test_only_a_pass_is_green():
    lines = [
        f"    {name:<42} {words}" for name, words in (("proved" * 9, "not proved"), ("a", "holds"))
    ]
    assert re.findall(r"\[1;(\d+)m([\w ]+)", with_colours("\n".join([*lines, "proved: P"]))) == [
        ("33", "not proved"),
        ("33", "holds"),
        ("32", "proved"),
    ]


def test_the_bar_forgets_the_total_of_an_earlier_phase_and_its_clock_runs(monkeypatch):
    bar = Bar("Lock")
    bar(1, 1, "checking for vacuity")
    bar(12, None, "validating [bold]x")
    later = time.monotonic() + 3600
    monkeypatch.setattr("accordant.command.console.time.monotonic", lambda: later)
    assert re.fullmatch(r"Lock 1:00:\d\d 12 validating \[bold\]x", bar.live.get_renderable().plain)


def test_check_only_compiles():
    result = run("check", "forgetful.accord")
    assert (result.code, result.err) == (0, "")
    assert result.out == "forgetful.accord: no errors; its claims were not checked\n"
    wrong = run("check", spec(ONCE.replace("kept := ", "kpet := ")))
    assert (wrong.code, wrong.out) == (2, "")
    assert "kpet" in wrong.err


@pytest.mark.slow
def test_simulate_takes_a_spec_and_its_violation_replays():
    result = run("simulate", "forgetful.accord", "--jobs", "1")
    assert result.code == 1
    assert "crashes within a step" in " ".join(result.out.split())
    replay = run(*result.out.splitlines()[-1].removeprefix("to replay: accordant ").split())
    assert replay.code == 1
    assert "\nviolation: " in replay.out
    assert not [*Path().rglob("*.py")]
    assert run("simulate", "forgetful.accord", "--spec", "once.accord").code == 2


@pytest.mark.slow
def test_the_page_of_a_simulated_spec_has_a_run_after_its_module_is_removed():
    result = accordant.simulate("once.accord", seeds=2, jobs=1)
    assert [one.title for one in part_of(result).executions] == ["Seed 0"]


def test_without_a_command_all_are_listed_in_groups():
    result = run()
    listed = re.findall(r"(?m)^  ([\w-]+)  ", result.err)
    assert result.code == 2
    assert listed[:5] == ["init", "verify", "simulate", "build", "node"]
    assert sorted(listed) == sorted(subcommands(command_line()))


def test_the_library_has_a_column_of_whole_sentences():
    rows = [line.split("  ", 1) for line in run("library").out.splitlines()]
    assert [name for name, _ in rows] == sorted(p.stem for p in ROOT.glob("specs/*.accord"))
    assert all(title.strip() and title.count("(") == title.count(")") for _, title in rows)


# --- in a pseudo-terminal --------------------------------------------------------------------


@contextmanager
def terminal(cache, *arguments, **variables):
    """Yield a process on a terminal, that terminal, and a function that reads up to a pattern."""
    ours, theirs = pty.openpty()
    given = {k: v for k, v in environment(cache).items() if k != "NO_COLOR"}

    def attach():
        hear_interrupts()
        os.login_tty(theirs)

    env = given | {"TERM": "xterm", "COLUMNS": "120"} | variables
    process = subprocess.Popen([*COMMAND, *arguments], env=env, preexec_fn=attach)
    os.close(theirs)
    seen = bytearray()

    def until(pattern=None):
        while not (pattern and re.search(pattern, seen.decode(errors="replace"))):
            assert select.select([ours], [], [], 120)[0], seen
            data = b""
            with suppress(OSError):
                data = os.read(ours, 1 << 16)
            if not data:
                assert pattern is None, seen
                break
            seen.extend(data)
        return seen.decode(errors="replace")

    try:
        yield process, ours, until
    finally:
        process.kill()
        process.wait()
        os.close(ours)


@pytest.mark.ci
@pytest.mark.parametrize("variables", [{}, {"NO_COLOR": "1"}], ids=["colour", "NO_COLOR"])
def test_verdicts_have_colour_on_a_terminal(proofs, variables):
    with terminal(proofs, "verify", "once.accord", "--jobs", "1", **variables) as (_, _, until):
        shown = until()
    assert ("\x1b[1;32mproved\x1b[0m: Once" in shown) == (not variables)
    assert bool(re.search(r"\x1b\[[\d;]*m", shown)) == (not variables)


@pytest.mark.slow
def test_progress_shows_the_states_and_ctrl_c_prints_the_verdicts(proofs):
    options = "--jobs", "1", "--size", "Lamp=4", "--liveness-states", "100000000"
    with terminal(proofs, "verify", spec(LAMPS), *options) as (process, keyboard, until):
        until(r"0:00:0[2-9].* dark stays reachable: .*4 Lamp|0:0\d:[1-5]\d.* dark .*4 Lamp")
        os.write(keyboard, b"\x03")
        shown = re.sub(r"\x1b\[[\d;?]*\w", "", until())
        assert process.wait() == 130
    assert re.search(r"whole +proved\s+.*not decided dark\s", shown)
    assert "unknown: the check of Lamps was interrupted; 1 claim not decided" in shown
    assert shown.split()[-1] == "interrupted"


@pytest.mark.slow
def test_the_verdicts_are_printed_even_if_a_solver_does_not_stop(proofs):
    script = (
        "import signal, sys, time, accordant.modelcheck.liveness.possible as possible\n"
        "from accordant.command.main import main\n"
        "def stuck(*_, **__):\n"
        "    signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGURG})\n"
        "    print('stuck', file=sys.stderr, flush=True)\n"
        "    time.sleep(600)\n"
        "possible.decide_possible = stuck\n"
        "main()\n"
    )
    pipe, command = subprocess.PIPE, [COMMAND[0], "-c", script, "verify", spec(LAMPS)]
    with subprocess.Popen(
        command, env=environment(proofs), stdout=pipe, stderr=pipe, preexec_fn=hear_interrupts
    ) as process:
        assert process.stderr.readline() == b"stuck\n"
        process.send_signal(2)
        out = process.communicate(timeout=60)[0].decode()
    assert process.returncode == 130
    assert re.search(r"whole +proved\n  not decided dark\n\nunknown: .*\n\Z", out)


@pytest.mark.ci
def test_a_crash_in_a_lasso_shows_the_timer_that_it_disarms():
    text = (
        "protocol Alarm\nrequest Set\nrole Clock:\n"
        "    durable wanted: bool\n    durable rang: bool\n    timer bell\n    timer unused\n"
        "    on request Set when not wanted:\n        wanted := true\n        arm bell\n"
        "    on timeout bell: rang := true\n    on timeout unused: rang := false\n"
        "eventually rings:\n    forall c: Clock: c.wanted leads to c.rang\n"
    )
    out = run("verify", spec(text), "--jobs", "1").out
    assert "c1: crash\n       c1.bell = disarmed (was armed)\n" in out
