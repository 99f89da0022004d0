"""The project that `init` writes says where Accordant comes from."""

import re
from pathlib import Path

import pytest
from accordant.command.origin import requirement

from tests.command.running import run

GIT = {"vcs_info": {"vcs": "git", "commit_id": "abc"}}
ARCHIVE = {"archive_info": {"hashes": {"sha256": "12"}}}


@pytest.mark.parametrize(
    ("url", "more", "source", "caveat"),
    [
        ("https://h.test/a", GIT, "git+https://h.test/a@abc", False),
        ("ssh://git@h.test/a", GIT, "git+ssh://git@h.test/a@abc", False),
        ("https://${T}@h.test/a", GIT, "git+https://${T}@h.test/a@abc", False),
        ("https://secret@h.test/a", GIT, "git+https://h.test/a@abc", True),
        ("https://git:p@secret@h.test:81/a", GIT, "git+https://h.test:81/a@abc", True),
        ("https://h.test/a.whl?token=secret", ARCHIVE, "https://h.test/a.whl#sha256=12", True),
        ("ssh://h/a", GIT | {"subdirectory": "b"}, "git+ssh://h/a@abc#subdirectory=b", False),
        ("file:///a%20b", {"dir_info": {"editable": True}}, "file:///a%20b", True),
    ],
)
def test_each_kind_of_source(url, more, source, caveat):
    found = requirement({"url": url, **more})
    assert (found.line, bool(found.caveat)) == (f"accordant @ {source}", caveat)
    assert "secret" not in found.text + found.caveat


def test_a_local_repository_is_written_as_older_pips_accept_it():
    assert requirement({"url": "file:///a", **GIT}).line == "git+file:///a@abc"


def test_an_unknown_source_is_never_looked_up_by_name():
    found = requirement({})
    assert found.line.startswith("./vendor/")
    assert "unknown" in found.caveat


@pytest.mark.ci
def test_init_writes_the_source_and_the_permissions():
    assert run("init").code == 0
    assert re.search(r"^accordant @ \S+$", Path("requirements.txt").read_text(), re.MULTILINE)
    assert "contents: read\n      actions: read" in Path(".github/workflows/lock.yml").read_text()


@pytest.mark.slow
def test_existing_requirements_stay_and_init_says_what_to_add():
    Path("requirements.txt").write_text("flask\n")
    assert "\naccordant @ " in run("init").out
    assert Path("requirements.txt").read_text() == "flask\n"
