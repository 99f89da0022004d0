"""`pytest --changed` selects the test files that a change can affect."""

import subprocess
from pathlib import Path

import pytest

from tests.changed import ALSO_TESTED, affects, changed_files, touches
from tests.packages import MAY_IMPORT, NAMES, ROOT

PARSER = "tests/syntax/test_declarations.py"
WIRE = "tests/wire/test_messages.py"
COMMANDS = "tests/test_readme.py"


@pytest.mark.parametrize(
    ("changed", "expected"),
    [
        ("compiler/accordant/syntax/grammar.lark", {PARSER, COMMANDS}),
        ("compiler/accordant/diagnostics/codes.py", {PARSER, COMMANDS}),
        ("compiler/accordant/inference/new_file.py", {COMMANDS}),
        ("runtime/accordant_runtime/wire/frames.py", {WIRE, COMMANDS}),
        ("runtime/accordant_common/files.py", {PARSER, WIRE, COMMANDS}),
        ("pyproject.toml", {PARSER, WIRE, COMMANDS}),
        ("tests/conftest.py", {PARSER, WIRE, COMMANDS}),
        ("tests/manual.py", {COMMANDS}),
        (WIRE, {WIRE}),
        ("docs/protocols/protocol.md", {COMMANDS}),
        ("LICENSE", set()),
    ],
)
def test_a_change_selects_the_files_that_depend_on_it(changed, expected):
    tests = (PARSER, WIRE, COMMANDS)
    assert {test for test in tests if affects([Path(changed)], Path(test))} == expected


@pytest.mark.parametrize(
    ("changed", "expected"),
    [
        ("compiler/accordant/syntax/grammar.lark", {PARSER}),
        ("runtime/accordant_runtime/wire/frames.py", {WIRE}),
        ("runtime/accordant_runtime/host/config.py", {COMMANDS}),
        ("compiler/accordant/inference/new_file.py", set()),
        ("docs/protocols/protocol.md", {COMMANDS}),
        (WIRE, {WIRE}),
    ],
)
def test_a_package_has_the_tests_of_its_folder_and_those_that_import_it(changed, expected):
    tests = (PARSER, WIRE, COMMANDS)
    assert {test for test in tests if touches([Path(changed)], Path(test))} == expected


@pytest.mark.ci
def test_every_package_has_tests_of_its_own():
    tests = [path.relative_to(ROOT) for path in (ROOT / "tests").rglob("test_*.py")]
    for package in MAY_IMPORT.keys() & NAMES.keys():
        assert any(touches([NAMES[package]], test) for test in tests), package
    assert ALSO_TESTED.keys() <= {test.parts[1] for test in tests}
    assert set().union(*ALSO_TESTED.values()) <= {name.split(".")[-1] for name in MAY_IMPORT}


def test_a_new_spec_affects_the_tests_of_all_specs():
    assert affects([Path("specs/new.accord")], Path(PARSER))


def test_changes_include_new_and_deleted_files_and_later_commits(tmp_path):
    def git(*arguments):
        author = ["-c", "user.name=test", "-c", "user.email=test@example.org"]
        subprocess.run(["git", *author, *arguments], cwd=tmp_path, check=True, capture_output=True)

    def changed(since):
        return {path.name for path in changed_files(since, tmp_path)}

    git("init")
    for names in (("kept", "edited", "deleted"), ("committed",)):
        for name in names:
            (tmp_path / name).write_text(name)
        git("add", ".")
        git("commit", "-m", "Add files")
    (tmp_path / "edited").write_text("other")
    (tmp_path / "deleted").unlink()
    (tmp_path / "new file").touch()
    assert changed("HEAD") == {"edited", "deleted", "new file"}
    assert changed("HEAD~") == {"edited", "deleted", "new file", "committed"}
    with pytest.raises(pytest.UsageError, match="cannot compare with nowhere"):
        changed("nowhere")
