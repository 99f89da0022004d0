"""What `editors/` has for editors fits the language."""

import json
import re
import runpy
from pathlib import Path
from typing import Any

import pytest
from accordant.diagnostics import Diagnostics, Source
from accordant.syntax import parse, words

EDITORS = Path(__file__).parents[2] / "editors"
VSCODE = EDITORS / "vscode"


def read(name: str) -> Any:
    return json.loads((VSCODE / name).read_text("utf-8"))


def test_the_extension_names_files_that_are_there() -> None:
    package = read("package.json")
    parts = package["contributes"]
    named = [package["main"], *(language["configuration"] for language in parts["languages"])]
    named += [part["path"] for kind in ("grammars", "snippets") for part in parts[kind]]
    assert [name for name in named if not (VSCODE / name).is_file()] == []


def test_the_generated_lists_are_current() -> None:
    generated = runpy.run_path(str(EDITORS / "generate.py"))["generated"]()
    stale = [path.name for path, text in generated.items() if path.read_text("utf-8") != text]
    assert stale == [], "run `python editors/generate.py`"


def test_every_keyword_has_a_colour() -> None:
    repository = read("syntaxes/accord.tmLanguage.json")["repository"]
    patterns = [part["match"] for part in repository["code"]["patterns"]]
    patterns += [repository[name]["match"] for name in ("declaration", "part")]
    known = set(re.findall(r"[a-z]+", " ".join(patterns)))
    assert {word.lower() for word in words.WORD_TYPES} - known == set()


def written(snippet: dict[str, Any]) -> str:
    """Return what a snippet writes if nobody changes anything."""
    text = "\n".join(snippet["body"])
    given: dict[str, str] = {}
    for number, default in re.findall(r"\$\{(\d):([^}]*)\}", text):
        given.setdefault(number, default)
    return re.sub(r"\$\{(\d):[^}]*\}|\$(\d)", lambda m: given.get(m[1] or m[2], ""), text)


@pytest.mark.parametrize(("name", "snippet"), read("snippets/accord.json").items())
def test_snippets_are_well_formed(name: str, snippet: dict[str, Any]) -> None:
    text = written(snippet)
    if name.endswith("handler"):
        text += "send M to n"
    if text.startswith(("on ", "timer ")):
        text = "role R:\n    " + text.replace("\n", "\n    ")
    if not text.startswith("protocol"):
        text = f"protocol P\n\n{text}"
    diagnostics = Diagnostics()
    parse(Source(name, f"{text}\n"), diagnostics)
    assert list(diagnostics) == []
