"""docs/stability.md agrees with the code."""

import re
from importlib import import_module
from pathlib import Path

import pytest
from accordant.command import main
from accordant.document.common import SCHEMA_VERSION
from accordant.document.status import EXIT_CODES
from accordant.pytest_plugin import fixtures

from docs.tooling.reference.api import PAGES
from tests.manual import ROOT, read
from tests.packages import NAMES

PAGE = "docs/stability.md"
CODE = re.compile(r"`([^`]+)`")
LINK = re.compile(r"\]\(([^)]+)\)")

FORMAT_CONSTANT = re.compile(
    r"""(?mx)
    ^ [A-Z_]* (?:FORMAT|VERSION|MAGIC) (?:_OF_\w+)? (?::\ Final)? \ =\ # the name
      (?: b?"[a-z ]* (?:\\x0)? )? (\d+) "? $   # 3, "1", b"service 3" or b"accordant object \x02"
    | "format":\ (\d+)
    """
)


def rows(section, page=PAGE):
    """Return the cells of the table in a section of a page, without its header."""
    lines = [line for line in read(f"{page}#{section}").splitlines() if line.startswith("|")]
    return [[cell.strip() for cell in line.strip("|").split("|")] for line in lines[2:]]


def listed_names():
    """Return the names that the page lists for each module, itself or by a link."""
    found = {}
    for first, names in rows("python-names"):
        module = first.strip("`")
        if link := LINK.search(names):
            heading = rf"(?m)^## {re.escape(module)}\.(\w+)$"
            found[module] = re.findall(heading, read(f"docs/{link[1]}"))
        else:
            found[module] = CODE.findall(names)
    return found


@pytest.mark.ci
def test_a_listed_module_exports_exactly_the_listed_names():
    listed = listed_names()
    assert PAGES.keys() <= listed.keys()
    for name, names in listed.items():
        module = import_module(name)
        assert [one for one in names if not hasattr(module, one)] == [], name
        assert set(getattr(module, "__all__", names)) == set(names), name


def test_the_fixtures_are_listed():
    (sentence,) = re.findall(r"pytest fixtures .*", read(PAGE))
    present = [name for name in vars(fixtures) if name.startswith("accordant")]
    assert sorted(CODE.findall(sentence)) == sorted(present)


def test_the_programs_are_listed():
    projects = read("pyproject.toml") + read("runtime/pyproject.toml")
    present = re.findall(r'(?m)^([\w-]+) = "[\w.]+:main"$', projects)
    assert sorted(CODE.findall(read(f"{PAGE}#commands"))) == sorted(present)


def test_the_exit_codes_are_listed():
    others = main.INPUT_ERROR, main.INTERNAL, main.INTERRUPTED, main.PIPE_CLOSED
    listed = re.findall(r"\d+", read(f"{PAGE}#exit-codes"))
    assert list(map(int, listed)) == sorted({*EXIT_CODES.values(), *others})


def test_the_version_of_the_schema_is_listed():
    assert f"`schema_version` is {SCHEMA_VERSION}." in read(f"{PAGE}#json-fields")


@pytest.mark.ci
def test_each_stored_format_is_listed_with_its_newest_version():
    newest = {}
    for path in NAMES.values():
        text = (ROOT / path).read_text("utf-8")
        if any(word in text for word in ("FORMAT", "VERSION", "MAGIC", '"format"')):
            for constant, key in FORMAT_CONSTANT.findall(text):
                newest[path] = max(int(constant or key), newest.get(path, 0))
    del newest[NAMES["accordant.document.common"]]  # the schema of reports
    bundled = {newest.pop(path) for path in list(newest) if path.parts[0] == "generated"}
    assert max(bundled) <= newest[NAMES["accordant_runtime.contract"]]
    for name, version, places in rows("stored-formats", "ARCHITECTURE.md"):
        paths = [Path(link) for link in LINK.findall(places)]
        assert max(newest.pop(path) for path in paths) == int(version), name
    assert newest == {}, "list these formats in ARCHITECTURE.md"
