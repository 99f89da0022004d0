"""`accordant init` and `accordant fmt`: from an empty folder to a green test."""

import re
import subprocess
import sys
from pathlib import Path

import pytest
from accordant import library

from tests.command.running import ONCE, run
from tests.command.test_documentation import rejected


@pytest.mark.slow
@pytest.mark.parametrize("kind", library.STARTERS)
def test_what_it_writes_is_proved_and_its_test_passes(work: Path, kind: str) -> None:
    result = run("init", "my_start", "--from", kind)
    assert result.code == 0, result.err
    assert run("fmt", "--dry-run", "my_start.accord").code == 0
    assert run("build", "--dry-run", "my_start.accord").code == 0
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "-q", "-k", "simulator", "test_my_start.py"],
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout
    assert "1 passed" in done.stdout


@pytest.mark.ci
@pytest.mark.slow(but=["outbox"])
@pytest.mark.parametrize("kind", library.STARTERS)
def test_a_starter_passes_the_coverage_check_of_its_workflow(work: Path, kind: str) -> None:
    spec = library.ROOT_OF_STARTERS / f"{kind}.accord"
    result = run("coverage", "--strict", "--jobs", "1", spec)
    assert result.code == 0, result.out + result.err
    assert spec.read_text("utf-8").count("# unclaimed:") <= 2, "add a claim, and not a mark"


@pytest.mark.slow
def test_the_outbox_test_fails_if_a_duplicate_is_shipped(work: Path) -> None:
    assert run("init", "--from", "outbox").code == 0
    module = work / "generated" / "outbox.py"
    # Move the output out of `if order not in handled`.
    text, count = re.subn(r"    ( +effects.append\(Tell\(Shipped)", r"\1", module.read_text())
    assert count == 1
    module.write_text(text)
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "-q", "test_outbox.py"],
        capture_output=True,
        text=True,
        check=False,
    )
    assert "2 failed" in done.stdout
    assert "once in the code, not in the model" in done.stdout


@pytest.mark.slow
def test_agents_get_instructions_unless_the_project_has_its_own(work: Path) -> None:
    assert run("init", "first").code == 0
    text = (work / "AGENTS.md").read_text()
    assert "`accordant verify first.accord`" in text
    assert "`generated/first.py`" in text
    assert rejected(text) == []
    (work / "AGENTS.md").write_text("mine")
    result = run("init", "second")
    assert (result.code, (work / "AGENTS.md").read_text()) == (0, "mine")
    assert "AGENTS.md: left unchanged" in result.out


def test_the_skill_has_its_header_and_its_commands_exist() -> None:
    text = library.SKILL.read_text("utf-8")
    assert re.match(rf"---\nname: {library.SKILL.parent.name}\ndescription: [^:\n]+\n---\n", text)
    assert rejected(text) == []


def test_the_topics_that_the_skill_names_exist() -> None:
    named = re.findall(r"`accordant guide ([\w-]+)`", library.SKILL.read_text("utf-8"))
    assert "from-code-to-a-proof" in named
    assert [topic for topic in named if run("guide", topic).code] == []


@pytest.mark.slow
def test_the_skills_counter_loses_an_update_until_it_has_a_lock(work: Path) -> None:
    text = library.SKILL.read_text("utf-8")
    (spec,) = re.findall(r"(?s)```accord\n(.*?)```", text)
    (work / "counter.accord").write_text(spec)
    assert "none_lost is violated" in run("verify", "counter.accord", "--quick").out
    for old, new in (
        ("    value: int\n", "    value: int\n    owner: option Thread\n"),
        ("= Idle:\n", "= Idle and owner = none:\n        owner := some t\n"),
        ("calls += 1\n", "calls += 1\n        owner := none\n"),
    ):
        spec = spec.replace(old, new)
    (work / "counter.accord").write_text(spec)
    (shape,) = re.findall(r"(?m)^\| a lock .*`(.*)`", text)
    assert run("try-lemmas", "counter.accord", f"forall t: Thread: {shape}").code == 0


@pytest.mark.ci
def test_the_skill_is_installed_where_there_is_room_for_it(work: Path) -> None:
    shared = work / ".agents/skills/accordant/SKILL.md"
    (work / ".claude").write_text("a file in the folder's place")
    result = run("init", "first")
    assert result.code == 0
    assert "note: cannot write .claude/skills/accordant/SKILL.md" in result.out
    assert shared.read_bytes() == library.SKILL.read_bytes()

    (work / ".claude").unlink()
    shared.write_text("mine")
    assert run("init", "second").code == 0
    assert shared.read_text() == "mine"
    assert (work / ".claude/skills/accordant/SKILL.md").read_bytes() == library.SKILL.read_bytes()


def test_nothing_is_written_over(work: Path) -> None:
    (work / "test_lock.py").write_text("mine")
    result = run("init")
    assert result.code == 2
    assert "test_lock.py already exists; nothing was written" in result.err
    assert not (work / "lock.accord").exists()
    assert (work / "test_lock.py").read_text() == "mine"


@pytest.mark.parametrize("name", ["My", "a b", "../up", "9"])
def test_names_that_make_no_file(work: Path, name: str) -> None:
    result = run("init", name)
    assert result.code == 2
    assert "is not a valid name" in result.err


def test_formatting_in_place(work: Path) -> None:
    path = work / "untidy.accord"
    path.write_bytes(ONCE.replace("    ", "  ").replace("\n", "\r\n").encode())
    assert run("fmt", "--dry-run", path.name).code == 1
    assert run("fmt", path.name).out == "untidy.accord: formatted\n"
    assert path.read_bytes().decode().replace("\r\n", "\n") == ONCE
    assert run("fmt", path.name).out == ""


def test_all_specs_of_a_folder_are_formatted(work: Path) -> None:
    untidy = ONCE.replace("    ", "  ")
    for name in ("specs/b.accord", "specs/deep/a.accord", "specs/.hidden/c.accord", "specs/d.txt"):
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_text(untidy)
    result = run("fmt", "specs")
    assert result.out == "specs/b.accord: formatted\nspecs/deep/a.accord: formatted\n"
    assert Path("specs/.hidden/c.accord").read_text() == untidy
    assert run("fmt", "--dry-run", "specs").code == 0
    Path("empty").mkdir()
    assert "there is no spec in empty" in run("fmt", "empty").err


def test_a_spec_with_mistakes_stays_as_it_is(work: Path) -> None:
    path = work / "broken.accord"
    path.write_text("protocol P\n  role :\n")
    result = run("fmt", path.name)
    assert result.code == 2
    assert "broken.accord:2" in result.err
    assert path.read_text() == "protocol P\n  role :\n"
