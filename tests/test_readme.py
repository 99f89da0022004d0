"""The README, the guide and other pages with specs show what really happens.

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
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import accordant
import pytest
from accordant import library
from accordant.command.main import main
from accordant_runtime.host.config import read_config

from tests.manual import Shell, block, blocks, read, shell_in, with_free_ports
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
                if words[0] == "python":
                    words[0] = sys.executable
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


def try_the_lock(shell: Shell) -> None:
    """Run the other commands of the page on testing a protocol."""
    page = "docs/protocols/protocol-testing.md"
    up, control, test = blocks(page, "sh")
    cluster = shell.start(up, "up: ")
    request, _, faults = control.partition("\n")
    shell.run(request)
    cluster.expect("c1 output Taken()")
    shell.run(faults)
    cluster.stop()
    assert "2 passed" in shell.run(test)


def try_the_shop(shell: Shell) -> None:
    assert "2 passed" in shell.run(block("docs/backend/testing.md", "sh", "pytest"))


def run_the_worker(shell: Shell) -> None:
    """The quick start's worker prints what is shown, and then waits for more jobs."""
    worker = shell.start(block(QUICK_START, "sh", "worker.py"), "finished order-2")
    printed = [line for line in worker.log.read_text().splitlines() if not line.startswith("{")]
    assert sorted(printed) == sorted(block(QUICK_START, "text", "charged").splitlines())
    shell.run("python enqueue.py order-1 order-3")
    worker.expect("finished order-3")
    assert worker.log.read_text().count("finished order-1") == 1


PUT_AN_ORDER = """
from app import app

client = app.test_client()
assert client.put("/orders/17/100").json == {"reserved": False}
assert client.put("/orders/18/1").json == {"reserved": True}
"""


def run_the_lock(shell: Shell) -> None:
    page = "docs/protocols/protocol-running.md"
    server, client = blocks(page, "sh")
    shell.write("cluster.toml", with_free_ports(block(page, "toml", "[nodes")))
    node = shell.start(server, '"started"')
    assert "I have the lock" in shell.run(client)
    node.stop()


def run_the_shop(shell: Shell) -> None:
    (sweeper,) = blocks("docs/backend/running.md", "sh")
    shell.start(sweeper, '"started"').stop()
    shell.run(shlex.join(["python", "-c", PUT_AN_ORDER]))


def run_on_real_services(shell: Shell) -> None:
    page = "docs/operators/deploy.md"
    adapter = "class Payments:\n    async def charge(self, job): ...\n"
    Path("shop").mkdir()
    shell.write("shop/payments.py", f"{adapter}def adapter(node): return Payments()\n")
    shell.start(block(page, "sh", "--service"), '"started"').stop()
    node = '[nodes.w1]\nrole = "Worker"\naddress = "127.0.0.1:0"\n'
    shell.write("cluster.toml", f'protocol = "JobQueue"\n{node}{block(page, "toml", "[services]")}')
    assert [*read_config(Path("cluster.toml")).services] == ["Database", "Payments"]


def run_the_regression_test(shell: Shell) -> None:
    """It passes on the fixed pool, and fails on the first one."""
    command = "python -B -m pytest -q -p no:cacheprovider test_pool.py"
    assert "1 passed" in shell.run(command)
    shell.write("pool.py", block(FROM_CODE, "python", "class Pool"))
    assert "assert 3 == 2" in shell.run(f"! {command}")


FROM_CODE = "docs/backend/from-code.md"
QUICK_START = "docs/quick-start.md"
BACK_ENDS = [
    "docs/backend/services.md",
    "docs/backend/claims.md",
    "docs/backend/testing.md",
    "docs/backend/running.md",
    "docs/backend/service-proofs.md",
    "docs/backend/progress.md",
]
PROTOCOLS = [
    "docs/protocols/protocol.md",
    "docs/protocols/failed-proof.md",
    "docs/protocols/protocol-testing.md",
    "docs/protocols/protocol-running.md",
    "docs/protocols/protocol-progress.md",
]
TRACKS = [[QUICK_START], BACK_ENDS, PROTOCOLS]
"""In the order of reading. A page starts with only the files that its own track has written."""

GUIDE = [page for track in TRACKS for page in track]
BUILT_EARLIER = {
    "docs/backend/running.md": ["shop.accord"],
    "docs/protocols/protocol-running.md": ["lock.accord"],
}
AFTERWARDS: dict[str, Callable[[Shell], None]] = {
    QUICK_START: run_the_worker,
    FROM_CODE: run_the_regression_test,
    "docs/backend/testing.md": try_the_shop,
    "docs/backend/running.md": run_the_shop,
    "docs/protocols/protocol-testing.md": try_the_lock,
    "docs/protocols/protocol-running.md": run_the_lock,
    "docs/operators/deploy.md": run_on_real_services,
}
OTHER_PAGES = [
    "README.md",
    "docs/operators/deploy.md",
    "docs/backend/isolation.md",
    FROM_CODE,
    "docs/backend/billing.md",
    "docs/reference/specs/upgrades.md",
    "docs/reference/runtime/generated-code.md",
]


def change_a_file(item: re.Match[str]) -> None:
    """Write or edit a file in the current directory, if the item says so."""
    if item["how"] is not None:
        with Path(item["name"]).open("w" if item["how"] == "file" else "a") as file:
            file.write(item["content"])
    elif item["edited"] is not None:
        edited = Path(item["edited"])
        before = edited.read_text()
        assert before.count(item["old"]) == 1
        edited.write_text(before.replace(item["old"], item["new"]))


def follow_the_earlier_pages(document: str) -> None:
    (track,) = (track for track in TRACKS if document in track)
    for page in track[: track.index(document)]:
        for item in ITEM.finditer(read(page)):
            change_a_file(item)
    for spec in BUILT_EARLIER.get(document, []):
        assert main(["build", spec, "--unproved"]) == 0  # the earlier page's test proves it


def test_the_contents_list_the_guide_in_the_order_that_is_tested() -> None:
    listed = [f"docs/{page}" for page in re.findall(r"\]\((.*?)\)", read("docs/contents.md"))]
    assert [page for page in listed if page in GUIDE] == GUIDE


def test_the_quick_start_shows_all_code_of_its_starter() -> None:
    starter = (library.ROOT_OF_STARTERS / "jobs.accord").read_text("utf-8")
    shown = "\n".join(blocks(f"{QUICK_START}#start-a-project", "accord"))
    assert shown == starter.partition("\ndefinition ")[0]


@pytest.mark.ci
@pytest.mark.slow(but=["README.md", "docs/protocols/failed-proof.md"])
@pytest.mark.parametrize("document", [*GUIDE, *OTHER_PAGES])
def test_console_blocks(
    document: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    path = ROOT / document
    text = path.read_text()
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("ACCORDANT_CACHE", str(tmp_path / "proofs"))
    if document in GUIDE:
        Path("generated").mkdir()  # or the shell would link to the repository's, and write there
        follow_the_earlier_pages(document)
        capsys.readouterr()
    else:
        for folder in ("specs", "generated", "examples"):
            shutil.copytree(ROOT / folder, tmp_path / folder)

    def follow(item: re.Match[str]) -> str:
        """Do what the document says here, and return it as it should be."""
        if item["console"] is not None:
            return f"```console\n{run_block(item['console'], capsys)}```\n"
        change_a_file(item)
        return item[0]

    expected = ITEM.sub(follow, text)
    if os.environ.get("ACCORDANT_UPDATE_GOLDENS"):
        path.write_text(expected)
    assert TIMES.sub("(time)", path.read_text()) == TIMES.sub("(time)", expected)
    if finish := AFTERWARDS.get(document):
        with shell_in(tmp_path) as shell:
            shell.environment["PYTHONPATH"] = "."  # or the repository's `generated` would be found
            finish(shell)


@pytest.mark.slow
def test_the_billing_service_is_proved_and_passes_its_tests(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The page's own commands also refute its first version, and recheck the proof."""
    monkeypatch.chdir(tmp_path)
    spec = Path(shutil.copy(ROOT / "examples/billing.accord", tmp_path)).read_text()
    assert all(excerpt in spec for excerpt in blocks("docs/backend/billing.md", "accord"))
    shutil.copy(ROOT / "tests/examples/billing_cases.py", "test_billing.py")
    result = accordant.verify("billing.accord", quick=True, jobs=1, timeout=600)
    assert result.claim("ledger_adds_up").status == "proved"
    assert result.ok
    assert main(["build", "billing.accord", "--unproved"]) == 0
    with shell_in(tmp_path) as shell:
        shell.environment["PYTHONPATH"] = "."  # or the repository's `generated` would be found
        assert "2 passed" in shell.run("pytest")


FINISHED = {
    **dict.fromkeys(("lock", "leader", "commit", "handshake"), PROTOCOLS),
    **dict.fromkeys(("jobs", "shop", "archiver", "cleaner"), BACK_ENDS),
}
"""The specs that end up correct, and the pages that write them."""

LINKED = ("billing", "log", "ring")
"""The specs in examples/ to which the guide links."""


def test_every_spec_of_the_guide_is_finished() -> None:
    """`leases` only shows a proof of progress. It has no safety claim for `coverage` to measure."""
    names = {Path(item["name"] or "") for page in GUIDE for item in ITEM.finditer(read(page))}
    assert {name.stem for name in names if name.suffix == ".accord"} == {
        *FINISHED,
        "leases",
    }


@pytest.mark.ci
@pytest.mark.slow(but=["ring"])
@pytest.mark.parametrize("name", [*FINISHED, *LINKED])
def test_a_finished_spec_claims_enough(
    name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, proofs: Path
) -> None:
    monkeypatch.chdir(tmp_path)
    if name in LINKED:
        shutil.copy(ROOT / f"examples/{name}.accord", tmp_path)
    for page in FINISHED.get(name, []):
        for item in ITEM.finditer(read(page)):
            change_a_file(item)
    spec = Path(f"{name}.accord")
    result = accordant.coverage(spec, strict=True, jobs=1, cache=proofs)
    assert result.ok, result.text
    assert spec.read_text().count("# unclaimed:") <= 1
    assert "hidden by a mark" not in result.text
    if name == "shop":  # its sum over optional records has a variable for each field
        assert accordant.verify(spec, check=True, jobs=1, cache=proofs).ok


@pytest.mark.slow
def test_a_node_moves_to_a_new_disk(tmp_path: Path) -> None:
    """The shell's blocks: one terminal runs the cluster, the other moves a node's disk."""
    up, move = blocks("docs/operators/members-and-disks.md#moving-a-node-to-a-new-disk", "sh")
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
