"""Every runnable block of the manual belongs to a test, and every link has a target.

Commands outside fenced blocks run in test_shown_commands.py.
"""

import re
import shlex
import subprocess
from collections import Counter
from importlib import import_module
from pathlib import Path

import pytest
from accordant_runtime import (
    Illegal,
    KeyValue,
    Recorder,
    check_history,
    draw_history,
    load_module,
    load_schedule,
    read_history,
    write_history,
)

from tests.manual import PAGES, ROOT, blocks, fenced, headings, read, shell_in

RUNNABLE = {
    *("sh", "console", "python", "toml", "yaml"),
    *("bash", "shell", "zsh", "py", "pycon", "yml"),  # other names for the same kinds
}
CLAIMS = {
    "tests/test_documents.py": {
        "docs/reference/tools/commands.md": "python",
        "docs/protocols/existing-code.md#client-histories": "python",
        "docs/reference/tools/testing.md#the-simulator": "sh=1",
    },
    "tests/test_readme.py": {
        "README.md": "console",
        "docs/backend/billing.md": "console",
        "docs/reference/runtime/generated-code.md": "console",
        "docs/backend/claims.md": "console",
        "docs/protocols/failed-proof.md": "console",
        "docs/backend/progress.md": "console",
        "docs/protocols/protocol.md": "console",
        "docs/protocols/protocol-progress.md": "console",
        "docs/protocols/protocol-running.md": "python=1 sh=2 toml=1",
        "docs/protocols/protocol-testing.md": "console python=1 sh=3",
        "docs/quick-start.md": "console python=2 sh=1",
        "docs/backend/running.md": "console python=2 sh=1",
        "docs/backend/service-proofs.md": "console",
        "docs/backend/services.md": "console",
        "docs/backend/testing.md": "console python=1 sh=1",
        "docs/backend/isolation.md": "console",
        "docs/backend/from-code.md": "console python=3",
        "docs/operators/members-and-disks.md#moving-a-node-to-a-new-disk": "sh=2",
        "docs/operators/deploy.md": "sh=1 toml=1",
        "docs/reference/specs/upgrades.md": "console",
    },
    "tests/test_shown_commands.py": {
        "README.md": "sh=2",
        "docs/products/kv.md": "console=1",
    },
    "tests/job_queue/test_running.py": {"docs/products/job-queue.md": "python=1"},
    "tests/job_queue/test_command.py": {"docs/products/job-queue.md": "console"},
    "tests/cluster/test_membership_page.py": {
        "docs/operators/members-and-disks.md#changing-the-members": "toml=2"
    },
    "tests/cluster/test_documentation.py": {
        "docs/protocols/embedding.md#applications": "python=1 sh=1",
        "docs/products/kv.md": "sh=1",
        "docs/operators/deploy.md#a-cluster": "sh=3 toml=2",
        "docs/operators/members-and-disks.md": "sh=1",
        "docs/operators/restore.md#backing-up-a-cluster": "sh=7",
        "docs/reference/tools/testing.md": "sh=5 toml=1",
    },
    "tests/command/test_documentation.py": {
        "docs/reference/specs/model-checking.md": "console sh",
        "docs/reference/tools/tools.md#continuous-integration": "sh=2 toml=1 yaml=1",
        "docs/reference/tools/tools.md#html-reports": "sh",
        "docs/reference/tools/tools.md#several-machines": "sh=1",
        "docs/reference/specs/verifying.md": "sh",
    },
    "tests/embedding/test_documentation.py": {
        "docs/protocols/embedding.md": "python=2 sh=2 toml=1"
    },
    "tests/embedding/test_submit.py": {"docs/backend/web-applications.md": "python=3"},
    "tests/embedding/test_servers.py": {"docs/backend/web-applications.md": "python=1"},
    "tests/embedding/test_database_urls.py": {"docs/backend/web-applications.md": "python=1"},
    "tests/examples/test_documentation.py": {"docs/protocols/embedding.md#examples": "console"},
    "tests/examples/test_sharded_store.py": {"docs/products/sharding.md": "console"},
    "tests/sharded/test_copies.py": {"docs/operators/copies.md": "console"},
    "tests/sharded/test_keys.py": {"docs/products/sharding.md": "python=1"},
    "tests/examples/test_mapreduce.py": {"docs/products/mapreduce.md": "console=1 python=1"},
    "tests/mapreduce/test_dask.py": {"docs/products/mapreduce.md": "python=2 sh=1"},
    "tests/atomic/test_documentation.py": {"docs/products/atomic-commit.md": "python=1 sh=1"},
    "tests/atomic/django_program.py": {"docs/products/atomic-commit.md": "python=1"},
    "tests/conformance/test_command.py": {"docs/protocols/existing-code.md#logs": "console"},
    "tests/history/test_command.py": {
        "docs/protocols/existing-code.md#client-histories": "console"
    },
    "tests/conformance/test_etcd.py": {"docs/protocols/etcd.md": "console sh=1"},
    "tests/testing/test_javascript.py": {
        "docs/protocols/existing-code.md#model-based-testing": "sh=1"
    },
    "tests/services/test_mapping_pages.py": {
        "README.md": "python=1",
        "docs/backend/own-tables.md": "console python=6",
    },
    "tests/services/mapped/dumps.py": {"docs/reference/runtime/mapped-tables.md": "python=1"},
    "tests/services/test_mapping_functions.py": {
        "docs/reference/runtime/mapped-tables.md": "python=1"
    },
    "tests/services/test_mapping_triggers.py": {
        "docs/reference/runtime/mapped-tables.md": "python=1"
    },
    "tests/services/test_operations.py": {"docs/reference/runtime/operations.md": "python=1"},
    "tests/services/test_restore_page.py": {"docs/operators/restore.md#postgresql": "sh=3"},
    "tests/services/test_raft.py": {
        "docs/reference/runtime/raft-services.md": "python=1 sh=1",
        "docs/operators/restore.md#services-on-raft": "sh=1",
    },
    "tests/replicated/test_documentation.py": {
        "docs/protocols/embedding.md#replicated-classes": "python=2"
    },
    "tests/services/test_adapter_tables.py": {"docs/backend/keep-your-code.md": "console python"},
    "tests/services/test_check_adapter.py": {"docs/backend/adapters.md": "python=2"},
}
"""For each test file: the pages or sections that it reads, and the kinds of block that it tests.

`sh` means that the test runs every such block that it finds. `sh=2` means that it has code for two
particular blocks, so a third would not run.
"""


@pytest.mark.parametrize("page", PAGES)
def test_a_test_claims_each_runnable_block(page: str) -> None:
    claimed: Counter[str] = Counter()
    for places in CLAIMS.values():
        for place in (place for place in places if place.partition("#")[0] == page):
            for kind, _, count in (claim.partition("=") for claim in places[place].split()):
                claimed[kind] += int(count or len(blocks(place, kind)) or 1)
    shown = Counter(kind for kind, _ in fenced(page) if kind in RUNNABLE)
    assert shown == claimed, "run each new block in a test, then update CLAIMS"


@pytest.mark.parametrize("test", CLAIMS)
def test_a_test_names_the_pages_that_it_claims(test: str) -> None:
    source = (ROOT / test).read_text("utf-8")
    for page in CLAIMS[test]:
        assert read(page)
        assert Path(page).name in source


@pytest.mark.slow
@pytest.mark.parametrize(
    "page", [page for page, kinds in CLAIMS["tests/test_documents.py"].items() if "python" in kinds]
)
def test_the_programs_of_a_page_run(page: str, tmp_path: Path) -> None:
    """The Python blocks of a page or section form one program."""
    program = "\n".join(blocks(page, "python"))
    with shell_in(tmp_path) as shell:
        printed = shell.run(shlex.join(["python", "-c", program]))
    assert printed or read_history(tmp_path / "history.jsonl")


@pytest.mark.slow
def test_the_simulator_example_runs(tmp_path: Path) -> None:
    (command,) = blocks("docs/reference/tools/testing.md#the-simulator", "sh")
    with shell_in(tmp_path) as shell:
        assert shell.run(f"{command.strip()} --seeds 3 --jobs 1")


def test_a_recorded_history_is_checked_and_drawn(tmp_path: Path) -> None:
    recorder = Recorder()
    with recorder.operation("c1", "set", "k", "v") as operation:
        operation.returned(True)
    with recorder.operation("c1", "get", "k") as operation:
        operation.returned("other")
    write_history(tmp_path / "history.jsonl", recorder.operations())
    verdict = check_history(KeyValue(), read_history(tmp_path / "history.jsonl"))
    assert isinstance(verdict, Illegal)
    assert "<svg" in draw_history(verdict.window, verdict.part)


def example_in(module: str) -> str:
    """Return the indented lines of a module's docstring."""
    return "".join(re.findall(r"(?m)^ {4}(.*\n)", import_module(module).__doc__ or ""))


def test_the_examples_of_formats_can_be_read(tmp_path: Path) -> None:
    history = tmp_path / "history.jsonl"
    history.write_text(example_in("accordant_runtime.history.operation"), "utf-8")
    assert [operation.name for operation in read_history(history)] == ["get"]
    schedule = example_in("accordant_runtime.schedule")
    assert len(load_schedule(load_module(ROOT / "generated/paxos.py"), schedule).steps) == 6


LINK = re.compile(r"\]\(([^)\s]+)\)")
CODE = re.compile(r"^```.*?^```$|`[^`\n]+`", re.MULTILINE | re.DOTALL)


def exists(page: Path, anchor: str) -> bool:
    if not anchor:
        return page.exists()
    return page.is_file() and anchor in {name for name, _, _ in headings(page.read_text("utf-8"))}


@pytest.mark.parametrize("page", [ROOT / page for page in PAGES], ids=PAGES)
def test_every_link_leads_somewhere(page: Path) -> None:
    broken = []
    for link in LINK.findall(CODE.sub("", page.read_text("utf-8"))):
        name, _, anchor = link.partition("#")
        if "://" not in link and not exists(page.parent / name if name else page, anchor):
            broken.append(link)
    assert broken == []


@pytest.mark.ci
def test_every_page_and_section_that_a_tracked_file_names_exists() -> None:
    """Docstrings, messages and specs name pages by their path in the repository."""
    search = ["git", "grep", "-I", "-o", "-E", r"docs/[A-Za-z0-9_/-]+\.md(#[A-Za-z0-9_-]+)?"]
    found = subprocess.run(search, cwd=ROOT, capture_output=True, text=True, check=True)
    broken = []
    for line in sorted(set(found.stdout.splitlines())):
        page, _, anchor = line.rpartition(":")[2].partition("#")
        if not exists(ROOT / page, anchor):
            broken.append(line)
    assert broken == []


def test_every_page_is_in_the_table_of_contents() -> None:
    pages = {page.relative_to(ROOT / "docs").as_posix() for page in (ROOT / "docs").rglob("*.md")}
    assert pages - set(LINK.findall(read("docs/contents.md"))) == {"index.md"}
