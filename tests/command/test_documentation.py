"""The manual matches the command line: its options, its JSON keys and its example commands."""

from __future__ import annotations

import argparse
import io
import itertools
import json
import os
import re
import shlex
import subprocess
import sys
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest
from accordant.command.options import command_line
from accordant.diagnostics import Source, Span
from accordant.errors import UsageError
from accordant.frontend import compile_file
from accordant.report.json.verify import report_data
from accordant.verdict import (
    FactRefuted,
    FactResult,
    Finding,
    Obligation,
    ObligationResult,
    Report,
    Unknown,
)

from tests.command.running import ONCE, ROOT, run
from tests.manual import fenced

COMMANDS = (ROOT / "docs/commands.md").read_text("utf-8")
VERIFY = (ROOT / "docs/verify.md").read_text("utf-8")


def keys(document: str, of: str) -> set[str]:
    """Return the names in the first column of the table of the keys `of` something."""
    table = document.split(f"| key of {of} |", 1)[1].split("\n\n", 1)[0]
    rows = [line for line in table.splitlines()[2:] if line.startswith("|")]
    return {name for row in rows for name in re.findall("`([^`]+)`", row.split("|")[1])}


def test_every_option_is_documented_and_nothing_else() -> None:
    parser = command_line()
    (commands,) = (
        action for action in parser._actions if isinstance(action, argparse._SubParsersAction)
    )
    sections = dict(re.findall(r"^## accordant ([\w-]+)\n(.*?)(?=^## |\Z)", COMMANDS, re.M | re.S))
    assert set(sections) == set(commands.choices)
    for name, command in commands.choices.items():
        written = {
            match.replace("\\|", "|")
            for match in re.findall(r"^\| `(--[^`]+)`", sections[name], re.M)
        }
        assert written == {
            described(action)
            for action in command._actions
            if action.option_strings and action.dest != "help"
        }
        defaults = {
            action.option_strings[-1]: action.default
            for action in command._actions
            if action.default and action.option_strings and action.dest not in ("help", "jobs")
        }
        for option, default in defaults.items():
            line = next(line for line in sections[name].splitlines() if f"| `{option}" in line)
            shown = f"{default:g}" if isinstance(default, float) else str(default)
            assert shown in line, f"{name} {option}: the default {shown} is not in: {line}"


def described(action: argparse.Action) -> str:
    option = action.option_strings[-1]
    if action.nargs == 0:
        return option
    values = "|".join(action.choices) if action.choices else action.metavar
    return f"{option} {values}"


# --- JSON ------------------------------------------------------------------------------------


def reports() -> Iterable[dict[str, Any]]:
    """Yield reports that have all there is between them."""
    files: list[str | Path] = [
        ROOT / "specs/paxos.accord",
        "once.accord",
        "forgetful.accord",
        "weak.accord",
    ]
    yield from json.loads(run("verify", "--json", "--no-infer", *files).out)
    model = compile_file(ROOT / "tests/command/once.accord").model
    span = Span(Source("once.accord", ONCE), 1, 1, 1, 1)
    facts = (
        FactResult("fact", "meet", FactRefuted({"total R": 2}, {("p",): 1}, "no"), span),
        FactResult("fact", "meet", Unknown("late"), None),
    )
    obligation = ObligationResult(Obligation("initial", "one_value", None), Unknown("late"), 0.0)
    finding = Finding("note", "redundant", "x", "x follows", span)
    report = Report(
        model=model,
        axioms=(),
        facts=facts,
        obligations=(obligation,),
        properties=(),
        findings=(finding,),
        selected=(),
        seconds=0.0,
    )
    yield report_data(report, "once.accord")


def union(data: Iterable[dict[str, Any]]) -> set[str]:
    return {key for entry in data for key in entry}


def test_the_keys_of_a_report_are_those_documented() -> None:
    made = list(reports())

    def entries(kind: str) -> list[dict[str, Any]]:
        return [entry for report in made for entry in report[kind]]

    assert all(set(report) == keys(VERIFY, "a report") for report in made)
    assert union(entries("facts")) == keys(VERIFY, "a fact")
    assert union(entries("properties")) == keys(VERIFY, "a property")
    assert union(entries("obligations")) == keys(VERIFY, "an obligation")
    assert union(entries("findings")) == keys(VERIFY, "a finding")
    places = [entry["place"] for entry in entries("facts") if entry["place"] is not None]
    assert union(places) == keys(VERIFY, "a place")

    counterexamples = [e["counterexample"] for e in entries("obligations") if "counterexample" in e]
    assert union(counterexamples) == keys(VERIFY, "a counterexample")
    executions = [e["execution"] for e in entries("properties") if e["execution"] is not None]
    assert union(executions) == keys(VERIFY, "an execution")
    steps = [step for execution in executions for step in execution["steps"]]
    assert union(steps) == keys(VERIFY, "a step")
    states = [c["before"] for c in counterexamples] + [e["final"] for e in executions]
    assert union(states) == union(s["changed"] for s in steps) == keys(VERIFY, "a state")


def test_the_keys_of_what_instances_decide_are_those_documented() -> None:
    source = (ROOT / "compiler/accordant/report/json/verify.py").read_text("utf-8")
    body = source.split("def _in_instances(", 1)[1].split("\ndef ", 1)[0]
    assert set(re.findall(r'^ {8}"(\w+)":', body, re.M)) == keys(
        VERIFY, "a possibility or eventuality"
    )


def test_the_keys_of_a_simulation_are_those_documented() -> None:
    run("build", "--unproved", "forgetful.accord")
    arguments = ("simulate", "generated/forgetful.py", "--json", "--jobs", "1")
    found = json.loads(run(*arguments, "--save", "found.json").out)
    assert set(found) == keys(COMMANDS, "a run")
    row = next(line for line in COMMANDS.splitlines() if line.startswith("| `violation` |"))
    assert set(found["violation"]) <= set(re.findall("`([^`]+)`", row))
    replayed = json.loads(run(*arguments, "--replay", "found.json").out)
    assert set(replayed) == keys(COMMANDS, "a replay")
    assert union(replayed["violations"]) == {"kind", "name", "step", "detail"}


def test_the_keys_of_an_exploration_are_those_documented() -> None:
    found = json.loads(run("explore", "forgetful.accord", "--json").out)
    assert set(found) == keys(read("explore.md"), "explore")


# --- every command in the manual parses ------------------------------------------------------

MANUAL = [ROOT / "README.md", *sorted((ROOT / "docs").glob("*.md"))]
FENCED = re.compile(r"^```(\w*)\n(.*?)^```$", re.M | re.S)
INVOCATION = re.compile(r"(?:\S*/|python -m )?accordant (?=[a-z]|-\S)(.*)")
PLACEHOLDER = re.compile(r"\b[A-Z][A-Z_]*\b")


def read(page: str) -> str:
    return (ROOT / "docs" / page).read_text("utf-8")


def commands_in(text: str) -> Iterator[tuple[list[str], bool]]:
    """Yield the arguments of each `accordant` command in Markdown, and whether it is complete.

    A command in a code block is complete unless it contains `…`. One in a sentence may omit its
    required arguments.
    """
    prose = FENCED.sub("", text)
    blocks = [body for _, body in FENCED.findall(text)] + re.findall(r"(?:^ {4}.*\n)+", prose, re.M)
    lines = [line for block in blocks for line in block.replace("\\\n", " ").splitlines()]
    spans = [" ".join(span.split()).replace("\\|", "|") for span in re.findall("`([^`]+)`", prose)]
    for source, in_block in [*((line, True) for line in lines), *((span, False) for span in spans)]:
        for part in re.split(r" (?:&&|\|\|?) ", source):
            if found := INVOCATION.fullmatch(re.sub(r"^\s*(\$ |(- )?run: )?", "", part)):
                for arguments in expand(found[1]):
                    yield arguments, in_block and " … " not in f"{found[1]} "


def expand(synopsis: str) -> Iterator[list[str]]:
    """Yield one argument list per choice of `a|b`, with the `[optional]` parts included."""
    words = shlex.split(re.sub(r"[\[\]…]", "", synopsis), comments=True)
    words = list(itertools.takewhile(lambda word: not re.match(r"\d?[<>&]", word), words))
    for choice in itertools.product(*(word.split("|") for word in words)):
        yield list(choice)


def relax(parser: argparse.ArgumentParser, complete: bool) -> None:
    """Make the parser accept placeholders as values, and missing arguments unless `complete`."""
    for action in parser._actions:
        action.required = action.required and complete
        if isinstance(action, argparse._SubParsersAction):
            for command in action.choices.values():
                relax(command, complete)
        elif action.nargs != 0:
            action.type = or_placeholder(action)


def or_placeholder(action: argparse.Action) -> Callable[[str], object]:
    convert = action.type if callable(action.type) else str

    def value(text: str) -> object:
        return next(iter(action.choices or [text])) if PLACEHOLDER.search(text) else convert(text)

    return value


def rejected(text: str) -> list[str]:
    """Return the parser's error for each command in the text that it rejects."""
    parsers = {complete: command_line() for complete in (False, True)}
    for complete, parser in parsers.items():
        relax(parser, complete)
    errors = []
    for arguments, complete in commands_in(text):
        try:
            with suppress(SystemExit):  # raised only by --help and --version
                parsers[complete].parse_args(arguments)
        except UsageError as error:
            errors.append(f"accordant {shlex.join(arguments)}: {error}")
    return errors


@pytest.mark.parametrize("page", MANUAL, ids=lambda page: page.name)
def test_every_command_in_the_manual_parses(page: Path) -> None:
    assert rejected(page.read_text("utf-8")) == []


@pytest.mark.parametrize(
    ("text", "errors"),
    [
        ("Run `accordant verify`, or `accordant verify SPEC --jobs N`.", 0),
        ("Run `accordant prove`.", 1),
        ("Run `accordant verify\n--jbos 2`.", 1),
        ("Run `accordant verify --jobs many`.", 1),
        ("Run `accordant simulate --check never`.", 1),
        ("    accordant verify\n", 1),
        ("    accordant cluster heal|mend|status\n", 1),
        ("```console\n$ accordant verify a \\\n  --quick\n```", 1),
        ("```sh\ncd a && bin/accordant verify a --quick  # a comment\n```", 1),
        ("```yaml\n  - run: accordant verify a --quick\n```", 1),
    ],
)
def test_wrong_commands_are_detected(text: str, errors: int) -> None:
    assert len(rejected(text)) == errors


# --- the examples run ------------------------------------------------------------------------


def blocks_of(page: str, *languages: str) -> list[str]:
    return [body for language, body in fenced(f"docs/{page}") if language in languages]


def arguments_of(line: str) -> list[str]:
    """Split a command line as a shell does, and drop the program's name."""
    words = shlex.split(line, comments=True)[1:]
    return [str(one) for word in words for one in (Path().glob(word) if "*" in word else [word])]


@pytest.mark.parametrize("page", ["verifying.md", "model-checking.md", "tools.md#html-reports"])
def test_the_shell_examples_run(page: str) -> None:
    for name in ("specs", "tests"):
        Path(name).symlink_to(ROOT / name)
    lines = "".join(blocks_of(page, "sh")).splitlines()
    assert lines
    for line in lines:
        code = re.search(r"# exit code (\d+)", line)
        assert run(*arguments_of(line)).code == (int(code[1]) if code else 0), line


@pytest.mark.parametrize(
    "session", blocks_of("model-checking.md", "console"), ids=lambda s: s.split()[2]
)
def test_the_console_sessions_are_current(session: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """In a session, `> ` marks a line of input and `…` stands for omitted output."""
    Path("tests").symlink_to(ROOT / "tests")
    command, *lines = session.splitlines(keepends=True)
    typed = "".join(line[2:] for line in lines if line.startswith("> "))
    monkeypatch.setattr("sys.stdin", io.StringIO(typed))
    result = run(*arguments_of(command.removeprefix("$ ")))
    shown = "".join(line for line in lines if not line.startswith("> "))
    assert result.code == 0
    assert re.fullmatch(".*".join(map(re.escape, shown.split("…\n"))), result.out, re.S), result.out


def test_the_inferred_invariant_that_is_shown_holds() -> None:
    invariant, _ = blocks_of("verifying.md", "accord")
    spec = (ROOT / "specs/two_phase_commit.accord").read_text("utf-8")
    Path("extended.accord").write_text(f"{spec}\n{invariant}", "utf-8")
    name = invariant.split()[1].rstrip(":")
    assert run("verify", "extended.accord", "--only", name).code == 0


@pytest.mark.parametrize(("name", "shown"), [("bank", slice(2)), ("quota", slice(2, 3))])
def test_the_numeric_invariants_that_are_shown_hold(name, shown):
    _, block = blocks_of("verifying.md", "accord")
    invariants = block.split("\n\n")[shown]
    spec = (ROOT / f"tests/infer/integers/{name}.accord").read_text("utf-8")
    Path("extended.accord").write_text("\n".join([spec, *invariants, ""]), "utf-8")
    only = [f"--only={invariant.split()[1].rstrip(':')}" for invariant in invariants]
    assert run("verify", "extended.accord", *only).code == 0


def test_the_ci_examples_run() -> None:
    Path("project/specs").mkdir(parents=True)
    os.chdir("project")  # the fixture `work` restores the directory
    Path("specs/once.accord").write_text(ONCE, "utf-8")
    script = "".join(blocks_of("tools.md#continuous-integration", "sh", "yaml"))
    for line in re.findall(r"^(?: *- run: )?(accordant .*)", script, re.M):
        assert run(*arguments_of(line)).code == 0, line
    assert json.loads(Path("accordant.sarif").read_text("utf-8"))["version"] == "2.1.0"
    assert "<testcase" in Path("report.xml").read_text("utf-8")

    def passes(*arguments: str) -> bool:
        command = [sys.executable, "-m", "pytest", *arguments]
        return subprocess.run(command, check=False, timeout=120).returncode == 0

    (line,) = re.findall(r"^pytest .*", script, re.M)
    assert passes(*arguments_of(line))
    (settings,) = blocks_of("tools.md#continuous-integration", "toml")
    Path("pyproject.toml").write_text(settings, "utf-8")
    assert passes()


def test_the_dask_example_runs() -> None:
    from distributed import LocalCluster  # slow to import

    (line,) = blocks_of("tools.md#several-machines", "sh")
    with LocalCluster(
        n_workers=1,
        threads_per_worker=1,
        host="127.0.0.1",
        dashboard_address="127.0.0.1:0",
        silence_logs=50,
    ) as cluster:
        address = cluster.scheduler_address.removeprefix("tcp://")
        assert run(*arguments_of(line.replace("HOST:PORT", address))).code == 0


def help_text(capsys: pytest.CaptureFixture[str], *command: str) -> str:
    with pytest.raises(SystemExit):
        command_line().parse_args([*command, "--help"])
    return " ".join(capsys.readouterr().out.split())


def test_the_help_of_verify_lists_every_exit_code(capsys: pytest.CaptureFixture[str]) -> None:
    text = help_text(capsys, "verify")
    assert re.findall(r"\b(\d): ", text) == ["0", "1", "2", "3", "4"]


@pytest.mark.parametrize(
    ("command", "terms"),
    [
        ((), ("SMT proof", "inductive invariants", "explicit-state model", "trace validation")),
        (("verify",), ("SMT solver", "inductive invariants", "liveness", "counterexample")),
        (("infer",), ("inductive invariants",)),
        (("explore",), ("explicit-state model checking", "symmetry reduction")),
        (("check-trace",), ("trace validation",)),
    ],
)
def test_the_help_uses_the_standard_terms(
    command: tuple[str, ...],
    terms: tuple[str, ...],
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    monkeypatch.setenv("COLUMNS", "1000")
    text = help_text(capsys, *command).lower()
    assert [term for term in terms if term.lower() not in text] == []
