"""The README, the tutorial and other pages with specs show what really happens.

Every `console` block is run, in order, in a copy of the repository's specs and generated
modules, and must print what the block shows, times apart. A line `…` stands for lines that the
block leaves out. A comment `file NAME` or `add to NAME` before a block says that the reader
writes it to that file, `edit NAME: A => B` that the reader changes a line there; tests that were
written are run in the end. With ACCORDANT_UPDATE_GOLDENS=1 the console blocks are rewritten.
"""

import json
import os
import re
import shlex
import shutil
import signal
import sqlite3
import subprocess
import sys
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from accordant.command.main import main
from accordant_runtime.host.config import read_config

from tests.examples.test_web import until
from tests.manual import Shell, block, blocks, shell_in
from tests.processes import started

ROOT = Path(__file__).parents[1]
ITEM = re.compile(
    r"<!-- (?P<how>file|add to) (?P<name>\S+) -->\n```\w*\n(?P<content>.*?)```\n"
    r"|<!-- edit (?P<edited>\S+): `(?P<old>[^`]*)` => `(?P<new>[^`]*)` -->\n"
    r"|```console\n(?P<console>.*?)```\n",
    re.DOTALL,
)
TIMES = re.compile(
    r"\(?(?:cached; took )?\d[\d,.]* (s\b|per second per process|inferred invariants\b)\)?"
    r"|no execution has fewer steps|no single step can be removed"
)
"""What depends on the speed of the machine."""
MORE = "…\n"


def run_block(text: str, capsys: pytest.CaptureFixture[str]) -> str:
    """Return the block as it should be: each command followed by what it prints."""
    shown: list[str] = []
    for line in text.splitlines():
        if line.startswith("$ "):
            shown.append(line)
            words = shlex.split(line[2:])
            if words[0] == "accordant":
                main(words[1:])
                printed = capsys.readouterr().out
            else:
                printed = subprocess.run(words, capture_output=True, text=True, check=True).stdout
            shown += [line.rstrip() for line in printed.splitlines()]
    whole = "\n".join(shown) + "\n"
    if MORE not in text:
        return whole
    rest = TIMES.sub("(time)", whole)
    for part in TIMES.sub("(time)", text).split(MORE):
        place = rest.find(part)
        if place < 0:
            return whole
        rest = rest[place + len(part) :]
    return text


def finish_the_tutorial(shell: Shell) -> None:
    """Run the tutorial's other commands and its program, on the files that it has written."""
    page = "docs/tutorial.md"
    up, request, test = blocks(page, "sh")
    assert shell.run("accordant infer lock.accord")
    program = block(page, "python", "server.step")
    effects = shell.run(shlex.join(["python", "-c", f"{program}print(effects)"]))
    shown = program.splitlines()[-1].removeprefix("# ")
    assert re.fullmatch(".*".join(map(re.escape, shown.split("..."))), effects.strip())
    cluster = shell.start(up, "up: ")
    shell.run(request)
    cluster.expect("c1 output Taken()")
    cluster.stop()
    assert "passed" in shell.run(test)


def run_the_job_queue(shell: Shell) -> None:
    """Enqueue a job as the tutorial on services does, and see a worker finish it."""
    page = "docs/services.md"
    enqueue, work = blocks(page, "sh")
    assert "invariant" in shell.run("accordant infer jobs.accord")
    Path("run.py").write_text(block(page, "python", "jobs.Enqueue"))
    assert "Queued(job='order 17')" in shell.run(enqueue)
    worker = shell.start(work, '"started"')
    until(lambda: "order 17" in dump("Jobs.Payments.db"))
    worker.stop()
    shutil.rmtree("w1")
    page = "docs/running-services.md"
    program = block(page, "python", "commit.Publish")
    assert "Committed(version=0" in shell.run(shlex.join(["python", "-c", program]))
    shell.start(block(page, "sh", "--service").replace("w1", "w2"), '"started"').stop()
    node = '[nodes.w1]\nrole = "Worker"\naddress = "127.0.0.1:0"\n'
    shell.write("cluster.toml", f'protocol = "JobQueue"\n{node}{block(page, "toml", "[services]")}')
    assert [*read_config(Path("cluster.toml")).services] == ["Database", "Payments"]


def dump(database: str) -> str:
    with closing(sqlite3.connect(database)) as connection:
        return "".join(connection.iterdump())


AFTERWARDS: dict[str, Callable[[Shell], None] | None] = {
    "README.md": None,
    "docs/tutorial.md": finish_the_tutorial,
    "docs/services.md": run_the_job_queue,
    "docs/proofs.md": None,
    "docs/isolation.md": None,
    "docs/sagas.md": None,
    "docs/coming-from.md": None,
    "docs/upgrades.md": None,
    "docs/generated-code.md": None,
}


@pytest.mark.slow
@pytest.mark.parametrize("document", AFTERWARDS)
def test_console_blocks(
    document: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    path = ROOT / document
    text = path.read_text()
    shutil.copytree(ROOT / "specs", tmp_path / "specs")
    shutil.copytree(ROOT / "generated", tmp_path / "generated")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("ACCORDANT_CACHE", str(tmp_path / "proofs"))

    def follow(item: re.Match[str]) -> str:
        """Do what the document says here, and return it as it should be."""
        if item["how"] is not None:
            with (tmp_path / item["name"]).open("w" if item["how"] == "file" else "a") as file:
                file.write(item["content"])
        elif item["edited"] is not None:
            edited = tmp_path / item["edited"]
            before = edited.read_text()
            assert before.count(item["old"]) == 1
            edited.write_text(before.replace(item["old"], item["new"]))
        else:
            return f"```console\n{run_block(item['console'], capsys)}```\n"
        return item[0]

    expected = ITEM.sub(follow, text)
    if os.environ.get("ACCORDANT_UPDATE_GOLDENS"):
        path.write_text(expected)
    assert TIMES.sub("(time)", path.read_text()) == TIMES.sub("(time)", expected)
    if finish := AFTERWARDS[document]:
        with shell_in(tmp_path) as shell:
            finish(shell)


def test_the_readme_names_the_test_command() -> None:
    """What `.ci/run` runs is what the README says."""
    text = (ROOT / "README.md").read_text()
    found = re.search(r"<!-- tests -->\n```sh\n(.*?)```", text, re.DOTALL)
    assert found is not None
    assert ".venv/bin/pytest" in found.group(1)


@pytest.mark.slow
def test_a_node_moves_to_a_new_disk(tmp_path: Path) -> None:
    """The shell's blocks: one terminal runs the cluster, the other moves a node's disk."""
    up, move = blocks("docs/operating.md#moving-a-node-to-a-new-disk", "sh")
    (tmp_path / "new").mkdir()
    programs = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    place: dict[str, Any] = {"cwd": tmp_path, "env": {**os.environ, "PATH": programs}, "text": True}
    with started(shlex.split(up), stdout=subprocess.PIPE, **place) as cluster:
        assert cluster.stdout is not None
        try:
            assert any(line.startswith("up: ") for line in cluster.stdout)
            script = move.replace("/mnt/new", str(tmp_path / "new"))
            subprocess.run(["sh", "-e", "-c", script], check=True, **place)
            status = ["accordant", "cluster", "status", "--json"]
            shown = subprocess.run(status, check=True, capture_output=True, **place)
        finally:
            cluster.send_signal(signal.SIGINT)
            cluster.stdout.read()
    assert cluster.returncode == 0
    moved = next(node for node in json.loads(shown.stdout) if node["id"] == "s2")
    assert (moved["process"], moved["starts"]) == ("up", 2)
    assert (tmp_path / "new" / "s2").is_dir()
