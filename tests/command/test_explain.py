"""`accordant explain`, and that what it says of each diagnostic is so."""

import re
from pathlib import Path

import accordant
import pytest
from accordant.diagnostics import Code, Source, SpecError
from accordant.frontend import compile_source
from accordant.library.explanations import explanations
from accordant.upgrade import compose

from tests.command.running import run

EXPLAINED = explanations()
NEVER_GIVEN = {"E502", "E505"}
"""Codes that are kept for scripts that know them."""


def examples(code: str) -> list[str]:
    return re.findall(r"^```accord\n(.*?)^```", EXPLAINED[code].text, re.MULTILINE | re.DOTALL)


def given(text: str, *previous: str) -> set[str]:
    """Return the codes of all diagnostics that a spec gets, or else its upgrade."""
    try:
        *old, new = (compile_source(Source("example.accord", one)) for one in (*previous, text))
        return {d.code.value for d in (compose(old, new, "rolling") if old else new).warnings}
    except SpecError as error:
        return {d.code.value for d in error.diagnostics}


def test_every_diagnostic_is_explained() -> None:
    assert list(EXPLAINED) == [code.value for code in Code]


@pytest.mark.parametrize("code", [code for code in EXPLAINED if code[:2] != "E5" or code == "E506"])
def test_the_examples_show_it(code: str) -> None:
    *previous, wrong, mended = examples(code)
    assert given(wrong, *previous) == {code}
    assert given(mended, *previous) == set()


@pytest.mark.ci
@pytest.mark.parametrize("code", sorted({"E501", "E503", "E504"}))
def test_the_commands_give_it(work: Path, code: str) -> None:
    ((command, *arguments),) = (
        line.split()[1:]
        for line in EXPLAINED[code].text.splitlines()
        if line.startswith("    accordant ")
    )
    for example in examples(code):
        for path in (work / name for name in arguments if name.endswith(".accord")):
            path.parent.mkdir(exist_ok=True)
            path.write_text(example)
    result = run(command, *arguments)
    assert (result.code, re.findall(r"error\[(\w+)\]", result.err)) == (2, [code])


@pytest.mark.slow
def test_reserved_codes_are_never_reported() -> None:
    sources = [path.read_text("utf-8") for path in Path(accordant.__file__).parent.rglob("*.py")]
    unused = {code.value for code in Code if not any(f".{code.name}" in text for text in sources)}
    assert unused == NEVER_GIVEN


def test_an_explanation_is_printed_for_a_terminal() -> None:
    result = run("explain", "e005", "W101")
    assert result.code == 0
    assert result.out.startswith(f"E005: {EXPLAINED['E005'].title}\n\n")
    assert "\n    protocol Lamp\n" in result.out
    assert "W101: " in result.out
    assert "```" not in result.out
    listed = run("explain").out.splitlines()
    assert [line.split()[0] for line in listed] == [code.value for code in Code]
    unknown = run("explain", "E999")
    assert (unknown.code, "no diagnostic `E999`" in unknown.err) == (2, True)
