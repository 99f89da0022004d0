"""Every runnable block of the manual belongs to a test, and every link has a target.

Commands outside fenced blocks run in test_shown_commands.py.
"""

from __future__ import annotations

import re
import shlex
from collections import Counter
from pathlib import Path

import pytest
from accordant_runtime import load_module, load_schedule, read_history

from tests.manual import PAGES, ROOT, block, blocks, fenced, shell_in

RUNNABLE = {
    *("sh", "console", "python", "toml", "yaml"),
    *("bash", "shell", "zsh", "py", "pycon", "yml"),  # other names for the same kinds
}
CLAIMS = {
    "tests/test_documents.py": {
        "docs/commands.md": "python",
        "docs/histories.md": "python",
        "docs/simulator.md": "python sh=1",
    },
    "tests/test_readme.py": {
        "docs/upgrades.md": "console",
        "docs/validation.md": "console",
        "README.md": "console",
        "docs/coming-from.md": "console",
        "docs/tasks.md": "console python=2 sh=2",
        "docs/tutorial.md": "console python=2 sh=3",
    },
    "tests/test_shown_commands.py": {
        "README.md": "sh=4",
        "docs/kv.md": "console=1",
        "docs/mutations.md": "sh",
    },
    "tests/test_protocols.py": {"docs/protocols.md": "python"},
    "tests/cluster/test_membership_page.py": {"docs/membership.md": "toml=2"},
    "tests/cluster/test_documentation.py": {
        "docs/cluster.md": "python=2 sh=12 toml=2",
        "docs/histories.md": "sh=1",
        "docs/kv.md": "sh=1",
        "docs/local-clusters.md": "python=2 sh=4 toml=1",
    },
    "tests/command/test_documentation.py": {
        "docs/ci.md": "sh=2 toml=1 yaml=1",
        "docs/explore.md": "console sh",
        "docs/infer.md": "sh",
        "docs/machines.md": "sh=1",
        "docs/reports.md": "sh",
        "docs/verify.md": "sh",
    },
    "tests/embedding/test_documentation.py": {"docs/embedding.md": "python=2 sh=2 toml=1"},
    "tests/emit/test_documentation.py": {"docs/generated-code.md": "python=2"},
    "tests/examples/test_documentation.py": {"docs/examples.md": "console"},
    "tests/logs/test_command.py": {"docs/logs.md": "console python=2"},
    "tests/kv/test_moving.py": {"docs/kv.md": "python=1"},
    "tests/playing/test_javascript.py": {"docs/model-based-testing.md": "sh=1"},
    "tests/playing/test_objects.py": {"docs/model-based-testing.md": "python=1"},
    "tests/replicated/test_documentation.py": {"docs/replicated.md": "python=3"},
}
"""For each test file: the pages that it reads, and the kinds of block that it tests there.

`sh` means that the test runs every such block that it finds. `sh=2` means that it has code for two
particular blocks, so a third would not run.
"""


@pytest.mark.parametrize("page", PAGES)
def test_a_test_claims_each_runnable_block(page: str) -> None:
    shown = Counter(kind for kind, _ in fenced(page) if kind in RUNNABLE)
    claims = [claim for pages in CLAIMS.values() for claim in pages.get(page, "").split()]
    claimed = {
        kind: int(count or shown[kind] or 1)
        for kind, _, count in (claim.partition("=") for claim in claims)
    }
    assert dict(shown) == claimed, "run each new block in a test, then update CLAIMS"


@pytest.mark.parametrize("test", CLAIMS)
def test_a_test_names_the_pages_that_it_claims(test: str) -> None:
    source = (ROOT / test).read_text("utf-8")
    for page in CLAIMS[test]:
        assert (ROOT / page).exists()
        assert Path(page).name in source


@pytest.mark.parametrize(
    "page", [page for page, kinds in CLAIMS["tests/test_documents.py"].items() if "python" in kinds]
)
def test_the_programs_of_a_page_run(page: str, tmp_path: Path) -> None:
    """The Python blocks of a page form one program."""
    program = "\n".join(blocks(page, "python"))
    with shell_in(tmp_path) as shell:
        assert shell.run(shlex.join(["python", "-c", program]))


def test_the_simulator_example_runs(tmp_path: Path) -> None:
    (command,) = blocks("docs/simulator.md", "sh")
    with shell_in(tmp_path) as shell:
        assert shell.run(f"{command.strip()} --seeds 3 --jobs 1")


def test_the_examples_of_formats_can_be_read(tmp_path: Path) -> None:
    history = tmp_path / "history.jsonl"
    history.write_text(block("docs/histories.md", "json", "accordant history"), "utf-8")
    assert [operation.name for operation in read_history(history)] == ["set", "get"]
    schedule = block("docs/simulator.md", "json", '"steps"')
    assert len(load_schedule(load_module(ROOT / "generated/paxos.py"), schedule).steps) == 5


LINK = re.compile(r"\]\(([^)\s]+)\)")
CODE = re.compile(r"^```.*?^```$|`[^`\n]+`", re.MULTILINE | re.DOTALL)


def anchors(page: Path) -> set[str]:
    """Return what links can name in a page: its headings, as GitHub writes them."""
    text = re.sub(r"^```.*?^```$", "", page.read_text("utf-8"), flags=re.MULTILINE | re.DOTALL)
    headings = re.findall(r"^#+ (.*)$", text, re.MULTILINE)
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings}


@pytest.mark.parametrize("page", [ROOT / page for page in PAGES], ids=PAGES)
def test_every_link_leads_somewhere(page: Path) -> None:
    broken = []
    for link in LINK.findall(CODE.sub("", page.read_text("utf-8"))):
        name, _, anchor = link.partition("#")
        target = page.parent / name if name else page
        if "://" in link:
            continue
        if not target.exists() or (anchor and anchor not in anchors(target)):
            broken.append(link)
    assert broken == []


def test_every_page_is_in_the_readme() -> None:
    links = set(LINK.findall((ROOT / "README.md").read_text("utf-8")))
    assert {f"docs/{page.name}" for page in (ROOT / "docs").glob("*.md")} <= links
