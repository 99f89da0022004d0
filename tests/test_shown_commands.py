"""The commands in the manual's sentences and indented blocks run, and so do its installations.

Each command runs by itself in a copy of the repository and must succeed. That includes any command
that is added to a page. The tables below list the commands that need something more. A synopsis or
a mention of `accordant` that lacks its arguments is only parsed, in command/test_documentation.py.

Benchmarks and installations are marked `slow`, and run at their smallest size.
"""

import os
import re
import shlex
import shutil
import sys
import tomllib
from collections.abc import Iterator
from pathlib import Path

import pytest
from accordant.command.options import command_line
from accordant.errors import UsageError

from tests.manual import (
    DIAGNOSTICS,
    FENCE,
    PAGES,
    ROOT,
    Shell,
    block,
    read,
    session,
    shell_in,
)

COMMAND = re.compile(
    r"([A-Z_]+=\S+ )*"
    r"(accordant (?!@)|(python3?|pip3?|npm|npx|code|nice|cd|git|java|sh|bash) |"
    r"pytest |(?<= )pytest$|\.venv/bin/)"
)
SYNOPSIS = re.compile(r"\b[A-Z][A-Z_]+\b|[…|\[]")

ARGUMENTS = {
    "python -m benchmarks.certificates": "specs/causal_broadcast.accord",
    "python -m benchmarks.certificates --liveness": "specs/money_transfer.accord",
    "python -m benchmarks.soundness": "pattern_inside_some",
    "python -m benchmarks.rewrites": "consensus --set all --rewrites unused_int",
    "python -m benchmarks.rewrites --payloads": "causal_broadcast --rewrites int",
    "python -m benchmarks.job_queue --rounds 1 --backlog 1000": "--seconds 0.1 --processes 1",
    "python -m benchmarks.job_queue.endurance": "--seconds 1 --rate 10",
    "python -m benchmarks.atomic_commit --transfers 150": "--rounds 1 --transfers 5",
    "python -m benchmarks.adapters": "--baseline . --rounds 1 UnseenEffect",
    "python -m benchmarks.mapreduce --megabytes 20": "--megabytes 1",
    "python -m benchmarks.calls": "--rows 5 --rounds 1",
    "python -m benchmarks.audit": "--rows 100",
    "python -m benchmarks.ledger": "--size 100 --rounds 1",
    "python -m benchmarks.submit": "--rows 5 --rounds 1",
    "python -m benchmarks.kv --profile": "--seconds 0.5",
    "nice -n -5 python -m benchmarks.kv.large": "20000 100",
    "python -m benchmarks.kv.image": "100000",
    "python -m benchmarks.kv.ratios": "--seconds 0.2 --rounds 1",
    "python -m benchmarks.kv.ratios --only store --seconds 0.8 --rounds 5": "--rounds 1",
    "python -m benchmarks.checking": "--baseline . --rounds 1 --seeds 8",
    "python -m benchmarks.long_runs": "--steps 200 --seeds 1 specs/paxos.accord",
    "python -m benchmarks.streams": "raft multi_paxos",
    "python -m benchmarks.simulator": "generated/two_phase_commit.py",
    "python -m benchmarks.logs": "8",
    "python -m benchmarks.raft_service": "--keys 10 --seconds 0.02 --rounds 1",
    "python -m benchmarks.history": "20",
    "python -m benchmarks.commuting": "two_phase_commit",
    "python -m benchmarks.links --in-flight 1,50,500,2000": "--rounds 2 --seconds 0.1",
    "python -m benchmarks.logs --memory": "30",
    "python -m tests.conformance.syncobj": "1 5",
    "python -m benchmarks.validation": "pn_counter",
    "python -m benchmarks.validation_mutants --quick": "--count 10 pn_counter",
    "python -m benchmarks.edits": "election",
    "python -m benchmarks.sharding": "--keys 100",
    "python -m benchmarks.sharded_rates --rounds 3 --seconds 1 --keys 1000": (
        "--rounds 1 --seconds 0.1 --callers 2 --keys 16"
    ),
    "python -m benchmarks.editor": "--names 2",
    "python -m benchmarks.ablation": "livelocks",
    "python -m benchmarks.ablation.rows": "tests/prove/integers/ledger.accord",
    "python -m benchmarks.refute": "limiter_broken",
    "python -m benchmarks.refute --flawed": "pn_counter_one_total",
    "python -m benchmarks.refute --reported --jobs 1 --seeds 1 --timeout 60": (
        "pulsar_geo_replication"
    ),
    "python -m benchmarks.operations": "variables --sizes 2",
    "python -m benchmarks.service_changes": "orders-operation",
    "python -m benchmarks.outlines": "elector",
    "python -m benchmarks.rounds": "billing",
    "python -m benchmarks.scaling": "--sizes 3",
    "python -m benchmarks.compiling": "--kinds variables fields --factor 2",
    "python -m benchmarks.search": "benchmarks/broken/limiter_broken.accord --seeds 1",
    "python -m accordant": "--version",
    "ACCORDANT_UPDATE_GOLDENS=1 pytest": "tests/test_readme.py -k README.md -m ci",
}
"""The arguments that are added to a command, mostly to make it shorter."""

VALUES = {
    "specs/paxos.accord specs/tutorial/textbook_raft.accord": (
        "tests/inference/protocols/election.accord"
    ),
    "PART --spec FILE": "mined --spec tests/inference/integers/limiter.accord",
    "raft_election paxos raft --no-cache": "raft_election --no-cache",
    "build paxos --no-cache": "build two_phase_commit --no-cache",
    "benchmarks/rounds/billing.accord": "compiler/accordant/library/starters/lock.accord",
    "middle --tlc tla2tools.jar": "small ${TLA2TOOLS:+--tlc $TLA2TOOLS}",
    " --spin": "",  # CI does not install it
    "fuzz.run 2000 20000": "fuzz.run 2000 2",
    "fuzz.constructs 0 5000": "fuzz.constructs 0 2",
    "fuzz.services 1000 5000": "fuzz.services 1000 2",
    "fuzz.migrations 0 100": "fuzz.migrations 0 2",
    "accordant certs renew": (
        "accordant certs init certs && accordant certs node certs a1 a2 && "
        "accordant certs client certs alice && accordant certs renew"
    ),
    "accordant store confirm": "accordant store put alice 1 && accordant store confirm",
    "mutations.py specs/paxos.accord": "mutations.py specs/two_phase_commit.accord",
}
"""What replaces a placeholder, a long list of files, or a command that needs others first."""

ELSEWHERE = {
    "accordant cluster replace raft s3 --data repair": "tests/cluster/test_documentation.py",
    "python -m benchmarks.kv": "tests/kv/test_benchmark.py",
    "python -m docs.tooling.site": ".ci/run",
    "python -m tests.faults": "tests/faults/test_faults.py",
    "pytest --changed": "tests/test_changed.py",
    "python -m benchmarks.export tla2tools.jar": "tests/export/test_tla.py",
}
"""Commands that another file runs, for example because they need a running cluster."""

PROJECT = """\
actionlint .github/workflows/*.yml
accordant library --copy paxos --to .
accordant verify lock.accord paxos.accord
accordant build --output built paxos.accord
accordant simulate built/paxos.py --seeds 20
pytest -q
"""
"""The main commands in a new project. Its tests include a cluster of processes."""


def commands_in(text: str, *, indented: bool = True) -> list[str]:
    """Return the commands outside the fenced blocks of a page. An indented block is one script."""
    prose = FENCE.sub("", text)
    scripts = re.findall(r"(?m)(?<=\n\n)(?: {4}.*\n)+", prose) if indented else []
    found = [re.sub(r"(?m)^ +", "", script).strip() for script in scripts]
    found += [" ".join(span.split()) for span in re.findall("`([^`]+)`", prose)]
    return [command for command in found if COMMAND.match(command) and is_complete(command)]


def is_complete(command: str) -> bool:
    """Return False for an `accordant` command with placeholders or without its arguments."""
    if not command.startswith("accordant "):
        return True
    if SYNOPSIS.search(command):
        return False
    try:
        if not {"--help", "--version"} & set(command.split()):  # these would print and exit
            for line in command.splitlines():
                command_line().parse_args(shlex.split(line)[1:])
    except UsageError:
        return False
    return True


# The indented commands of the diagnostics show errors, which command/test_explain.py checks.
SHOWN = {page: commands_in(read(page), indented=page != DIAGNOSTICS) for page in PAGES}
COMMANDS = {command for commands in SHOWN.values() for command in commands}
PIP = {command for command in COMMANDS if command.startswith("pip")}
EXTENSION = {command for command in COMMANDS if re.search(r"\bnp[mx] |^code ", command)}
OTHERS = COMMANDS - PIP - EXTENSION - set(ELSEWHERE)


def as_run(command: str) -> str:
    script = f"{command} {ARGUMENTS.get(command, '')}"
    for placeholder, value in VALUES.items():
        script = script.replace(placeholder, value)
    return script


def clone(directory: Path) -> Path:
    """Copy the repository without the files that git ignores."""
    ignored = [line.rstrip("/") for line in (ROOT / ".gitignore").read_text("utf-8").split()]
    copy = directory / "accordant"
    shutil.copytree(ROOT, copy, ignore=shutil.ignore_patterns(".git", *ignored))
    return copy


@pytest.fixture
def shell(tmp_path: Path, proofs: Path) -> Iterator[Shell]:
    """A shell in a copy of the repository, with the tests' own Python and their shared cache."""
    with shell_in(clone(tmp_path)) as opened:
        opened.environment["ACCORDANT_CACHE"] = str(proofs)
        yield opened


def client_ports(shell: Shell) -> Iterator[str]:
    config = tomllib.loads((shell.directory / ".accordant/cluster/cluster.toml").read_text("utf-8"))
    return (node["clients"].rpartition(":")[2] for node in config["nodes"].values())


def store_example(shell: Shell) -> str:
    """Return commands that write to the store, and read while the first node is down."""
    first, second, _ = client_ports(shell)
    return (
        f"redis-cli -p {first} set greeting hello\n"
        "accordant cluster kill s1\n"
        f"redis-cli -p {second} get greeting\n"
        "accordant cluster restart s1"
    )


def needs(*programs: str) -> pytest.MarkDecorator:
    missing = [program for program in programs if shutil.which(program) is None]
    return pytest.mark.skipif(bool(missing), reason=f"not on the PATH: {', '.join(missing)}")


def test_commands_are_found_wherever_a_page_shows_them() -> None:
    text = (
        "Run `python -m\nnew`, `A=1 pytest` or `accordant library`. `accordant verify` and\n"
        "`accordant verify SPEC` are incomplete, and `x := 1` is no command.\n\n"
        "    cd there\n    npm install\n\n```sh\npip install fenced\n```\n"
    )
    expected = ["cd there\nnpm install", "python -m new", "A=1 pytest", "accordant library"]
    assert commands_in(text) == expected


@pytest.mark.ci
def test_the_tables_are_current() -> None:
    assert {*ARGUMENTS, *ELSEWHERE} <= COMMANDS
    assert [name for name in VALUES if not any(name in command for command in COMMANDS)] == []
    for command, path in ELSEWHERE.items():
        assert command in (ROOT / path).read_text("utf-8")


@pytest.mark.slow
@pytest.mark.parametrize("command", sorted(OTHERS))
def test_a_command_succeeds(command: str, shell: Shell, tmp_path: Path) -> None:
    if command.startswith("accordant cache"):
        shell.environment["ACCORDANT_CACHE"] = str(tmp_path / "cache")
    shell.run(as_run(command))


@pytest.mark.slow
def test_the_snapshot_benchmark_reads_a_snapshot_that_is_one_value(shell: Shell) -> None:
    assert "read back" in shell.run("python -m benchmarks.kv.image 100")


@pytest.mark.slow
@needs("actionlint", "redis-cli")
def test_a_new_user_follows_the_manual(shell: Shell, tmp_path: Path) -> None:
    """One installation, by the README's first command, serves all that the manual says of one."""
    python = Path(sys.executable).resolve()
    programs = (shell.directory / ".venv/bin", python.parent, os.environ["PATH"])
    shell.environment["PATH"] = os.pathsep.join(map(str, programs))
    shell.environment["ACCORDANT_CACHE"] = str(tmp_path / "cache")
    del shell.environment["PYTHONPATH"]
    printed = shell.run(block("README.md", "sh", "bin/pip install -q . "))
    assert "proved: Payment" in printed
    assert "no violation" in printed
    assert shell.run("python --version") == shell.run(f"{shlex.quote(str(python))} --version")

    cluster = shell.start(block("docs/products/kv.md", "sh", "cluster up"), "up: ")
    assert shell.run(store_example(shell)).splitlines().count("hello") == 1
    assert shell.run("accordant cluster status --json").count('"process": "up"') == 3
    cluster.stop()

    (workflow,) = re.findall(
        r"run: (pip .*)", block("docs/reference/tools/tools.md", "yaml", "run: pip")
    )
    shell.run(f"mkdir ../project\ncd ../project\naccordant init\n{workflow}\n{PROJECT}")
    for command in sorted(PIP):
        shell.run(f"{as_run(command)}\npip check")


@pytest.mark.slow
def test_the_builds_of_a_release(shell: Shell) -> None:
    shell.run("python -m pip install -q --target ../uv uv")
    shell.environment["PATH"] += f"{os.pathsep}{shell.directory.parent / 'uv/bin'}"
    shell.environment["UV_PYTHON_DOWNLOADS"] = "never"
    del shell.environment["PYTHONPATH"]
    shell.run("\n".join(re.findall("`(uv build .*?)`", read("CONTRIBUTING.md"))))
    assert len([*shell.directory.glob("dist/accordant*")]) == 4


@pytest.mark.slow
@needs("redis-cli")
def test_redis_cli_prints_what_is_shown(shell: Shell) -> None:
    cluster = shell.start(block("docs/products/kv.md", "sh", "cluster up"), "up: ")
    ports = client_ports(shell)
    for command, shown in session(block("docs/products/kv.md", "console", "redis-cli")):
        # --no-raw selects the format that a terminal gets.
        printed = shell.run(re.sub(r"-p \d+", f"--no-raw -p {next(ports)}", command))
        assert printed.splitlines() == shown
    cluster.stop()


@pytest.mark.slow
@needs("npm", "npx", "code")
@pytest.mark.parametrize(
    "page", [page for page, commands in SHOWN.items() if EXTENSION.intersection(commands)]
)
def test_the_extension_is_packaged_and_installed(page: str, shell: Shell, tmp_path: Path) -> None:
    """A page's commands run in order, in the page's directory if it is the extension's own."""
    start = Path(page).parent if page.startswith("editors/") else "."
    shell.environment["VSCODE_EXTENSIONS"] = str(tmp_path / "extensions")  # not the user's own
    shell.run("\n".join([f"cd {start}", *(one for one in SHOWN[page] if one in EXTENSION)]))
    (extension,) = (tmp_path / "extensions").glob("accordant.accordant-*")
    assert (extension / "extension.js").exists()
    assert (extension / "node_modules" / "vscode-languageclient").is_dir()
