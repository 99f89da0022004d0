"""The manual matches the command line: its options and its example commands."""

import argparse
import io
import itertools
import json
import os
import re
import shlex
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

import pytest
from accordant.command.options import command_line
from accordant.errors import UsageError

from docs.tooling.reference.options import options, subcommands
from tests.command.running import ONCE, ROOT, run
from tests.manual import PAGES, fenced


def test_the_help_leads_with_the_five_commands_that_everyone_needs():
    first_group = command_line().format_help().split("\n\n")[2]
    names = re.findall(r"(?m)^  (\S+)", first_group)
    assert names == ["init", "verify", "simulate", "build", "node"]


def test_every_command_that_gives_a_verdict_has_a_time_limit() -> None:
    commands = subcommands(command_line())
    flags = {n: {f for a in options(p) for f in a.option_strings} for n, p in commands.items()}
    assert [
        name for name, own in flags.items() if "--junit" in own and "--timeout" not in own
    ] == []


# --- every command in the manual parses ------------------------------------------------------

MANUAL = [ROOT / page for page in PAGES if page == "README.md" or page.startswith("docs/")]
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
    parsers = {complete: command_line.__wrapped__() for complete in (False, True)}  # not shared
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


@pytest.mark.ci
@pytest.mark.slow(but=["contents.md", "deploy.md"])
@pytest.mark.parametrize("page", MANUAL, ids=lambda page: page.name)
def test_every_command_in_the_manual_parses(page: Path) -> None:
    assert rejected(page.read_text("utf-8")) == []


@pytest.mark.ci(only=["    accordant verify\\n-1"])
@pytest.mark.parametrize(
    ("text", "errors"),
    [
        ("Run `accordant verify`, or `accordant verify SPEC --jobs N`.", 0),
        ("Run `accordant prove`.", 1),
        ("Run `accordant verify\n--jbos 2`.", 1),
        ("Run `accordant verify --jobs many`.", 1),
        ("Run `accordant simulate --evaluate never`.", 1),
        ("    accordant verify\n", 1),
        ("    accordant cluster heal|mend|status\n", 1),
        ("```console\n$ accordant verify a \\\n  --hasty\n```", 1),
        ("```sh\ncd a && bin/accordant verify a --hasty  # a comment\n```", 1),
        ("```yaml\n  - run: accordant verify a --hasty\n```", 1),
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


@pytest.mark.ci
@pytest.mark.slow(but=["reference/specs/model-checking.md"])
@pytest.mark.parametrize(
    "page",
    [
        "reference/specs/verifying.md",
        "reference/specs/model-checking.md",
        "reference/tools/tools.md#html-reports",
    ],
)
def test_the_shell_examples_run(page: str) -> None:
    for name in ("specs", "tests"):
        Path(name).symlink_to(ROOT / name)
    lines = "".join(blocks_of(page, "sh")).splitlines()
    assert lines
    for line in lines:
        code = re.search(r"# exit code (\d+)", line)
        assert run(*arguments_of(line)).code == (int(code[1]) if code else 0), line


@pytest.mark.ci
@pytest.mark.parametrize(
    "session", blocks_of("reference/specs/model-checking.md", "console"), ids=lambda s: s.split()[2]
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


@pytest.mark.slow
def test_the_ci_examples_run() -> None:
    Path("project/specs").mkdir(parents=True)
    os.chdir("project")  # the fixture `work` restores the directory
    Path("specs/once.accord").write_text(ONCE, "utf-8")
    script = "".join(blocks_of("reference/tools/tools.md#continuous-integration", "sh", "yaml"))
    for line in re.findall(r"^(?: *- run: )?(accordant .*)", script, re.M):
        assert run(*arguments_of(line)).code == 0, line
    assert json.loads(Path("accordant.sarif").read_text("utf-8"))["version"] == "2.1.0"
    assert "<testcase" in Path("report.xml").read_text("utf-8")

    def passes(*arguments: str) -> bool:
        command = [sys.executable, "-m", "pytest", *arguments]
        return subprocess.run(command, check=False, timeout=120).returncode == 0

    (line,) = re.findall(r"^pytest .*", script, re.M)
    assert passes(*arguments_of(line))
    (settings,) = blocks_of("reference/tools/tools.md#continuous-integration", "toml")
    Path("pyproject.toml").write_text(settings, "utf-8")
    assert passes()


@pytest.mark.slow
def test_the_dask_example_runs() -> None:
    from distributed import LocalCluster  # slow to import

    (line,) = blocks_of("reference/tools/tools.md#several-machines", "sh")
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
        ((), ("async handlers", "services", "inductive invariants", "trace validation")),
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
