"""The README's picture and its counts of trusted lines are current.

With ACCORDANT_UPDATE_GOLDENS=1 they are rewritten.
"""

import re

import accordant
import pytest

from tests.command.running import assert_current
from tests.manual import ROOT, block, read
from tests.readme_picture import draw

COMPILER = "compiler/accordant"
SERVICES = "runtime/accordant_runtime/services"
TRUSTED = {
    "the translation of the spec": [
        f"{COMPILER}/frontend.py",
        f"{COMPILER}/syntax/**/*.py",
        f"{COMPILER}/syntax/*.lark",
        f"{COMPILER}/typecheck/**/*.py",
        f"{COMPILER}/lower/**/*.py",
        f"{COMPILER}/model/**/*.py",
    ],
    "the model of mixed versions": [f"{COMPILER}/upgrade/**/*.py"],
    "[prover]": [f"{COMPILER}/prove/**/*.py", f"{COMPILER}/cache/**/*.py"],
    "[proof checker]": [f"{COMPILER}/proofcheck/**/*.py"],
    "[validator]": [f"{COMPILER}/validation/**/*.py"],
    "[indexes]": [
        f"{SERVICES}/indexing/index*.py",
        f"{SERVICES}/engines/overlaps.py",
    ],
    "[mapping]": [f"{SERVICES}/mapping/**/*.py"],
}
"""For each row of the table of what is trusted: some of its words, and its source files."""


def lines_in(patterns):
    total = 0
    for pattern in patterns:
        paths = list(ROOT.glob(pattern))
        assert paths, pattern
        total += sum(len(path.read_text("utf-8").splitlines()) for path in paths)
    return total


def test_the_trusted_lines_are_counted():
    """A figure may be off by up to a tenth, so that not every commit has to change the README."""
    text = read("README.md")
    assert len(re.findall(r"(?m)\| [\d,]+ \|$", text)) == len(TRUSTED)
    for words, patterns in TRUSTED.items():
        (row,) = re.finditer(rf"(?m)^\|.*{re.escape(words)}.*\| ([\d,]+) \|$", text)
        counted = lines_in(patterns)
        if abs(int(row[1].replace(",", "")) - counted) > counted / 10:
            rounded = round(counted, 2 - len(str(counted)))
            text = f"{text[: row.start(1)]}{rounded:,}{text[row.end(1) :]}"
    assert_current(ROOT / "README.md", text)


@pytest.mark.ci
def test_the_picture_shows_the_counterexample(tmp_path):
    spec = tmp_path / "election.accord"
    election = block("README.md", "accord", "protocol Election")
    spec.write_text(election.replace("durable ", ""), "utf-8")
    (claim,) = accordant.verify(spec, jobs=1).data["properties"]
    assert claim["status"] == "refuted"
    assert_current(ROOT / "docs/images/counterexample.svg", draw(claim))
