"""Each verdict in the table of published protocols holds."""

import re

import accordant
import pytest
from accordant.syntax import load

from benchmarks.infer import bare, verdict
from benchmarks.proofless import without_proof
from tests.compiling import ROOT
from tests.inference.patiently import infer

PAGE = (ROOT / "benchmarks/papers.md").read_text()
ROWS = re.findall(r"^\|(.*)\|(.*)\| \[\w+\]\(\.\./(.+)\.accord\) \| (.+) \|$", PAGE, re.MULTILINE)
RESULTS = {spec: result for _, _, spec, result in ROWS}

TESTED_ELSEWHERE = (
    "tests/inference/",
    "specs/previous/multi_paxos_1",
    "specs/previous/three_phase_commit_1",
    "specs/shard_transfer",
    "specs/paxos",
)
"""The tests in tests/inference/ prove these from their safety claims alone."""

INFERRED = [
    spec
    for spec, result in RESULTS.items()
    if result == "inferred" and not spec.startswith(TESTED_ELSEWHERE)
]
WRITTEN = [spec for spec, result in RESULTS.items() if result != "inferred"]

ASSERTION = re.compile(r"^( +)assert .*\n(?:\1 .*\n)*", re.MULTILINE)
DEFINITION = re.compile(r"^definition (\w+).*\n(?: .*\n)*", re.MULTILINE)


def lines_of_code(text):
    return sum(1 for line in text.splitlines() if line.split("#")[0].strip())


def lines_of_proof(path):
    source = load(path)
    left = ASSERTION.sub("", without_proof(source).text)
    for definition in reversed([*DEFINITION.finditer(left)]):
        others = left.replace(definition[0], "")
        if f"{definition[1]}(" not in others:
            left = others
    return lines_of_code(source.text) - lines_of_code(left)


def test_the_table_has_both_lists():
    assert sum(len(re.findall("`.+?`", row[0])) for row in ROWS) == 27
    assert sum(len(re.findall("`.+?`", row[1])) for row in ROWS) == 16


def test_each_spec_of_the_folder_has_a_row():
    for path in (ROOT / "benchmarks/papers").glob("*.accord"):
        assert f"benchmarks/papers/{path.stem}" in RESULTS


@pytest.mark.parametrize("spec", WRITTEN)
def test_a_written_proof_has_the_stated_length(spec):
    assert RESULTS[spec] == f"proved with {lines_of_proof(ROOT / f'{spec}.accord')} lines"


@pytest.mark.ci
@pytest.mark.slow(but=["benchmarks/papers/reduce"])
@pytest.mark.parametrize("spec", WRITTEN)
def test_a_written_proof_needs_no_inference(spec):
    path = ROOT / f"{spec}.accord"
    result = accordant.verify(path, infer=False, timeout=3000, jobs=1, cache=False)
    assert result.status == "proved", result.text


@pytest.mark.ci
@pytest.mark.slow(but=["benchmarks/papers/echo_server"])
@pytest.mark.parametrize("spec", INFERRED)
def test_a_proof_is_inferred(spec):
    one = bare(ROOT / f"{spec}.accord")
    assert verdict(one, infer(one.model)) == "proved"
