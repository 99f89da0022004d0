"""The site's front page agrees with the other places that introduce Accordant."""

import re
import tomllib

from accordant.command.options import command_line

from tests.manual import read


def test_one_sentence_describes_the_product() -> None:
    sentence = tomllib.loads(read("pyproject.toml"))["project"]["description"]
    for page in ("README.md", "compiler/README.md", "docs/index.md"):
        assert read(page).split("\n\n")[1] == sentence
    assert sentence in " ".join(command_line(with_products=False).format_help().split())


def test_the_paths_are_those_of_the_contents() -> None:
    numbered = re.compile(r"(?m)^\d+\. \[.*")
    paths = numbered.findall(read("docs/index.md"))
    assert paths
    assert paths == numbered.findall(read("docs/contents.md"))


def test_the_evidence_repeats_only_figures_that_are_measured() -> None:
    evidence = read("README.md#evidence")
    figure = re.compile(r"\b\d+(?:[.,]\d+)*\b")
    measured = read("docs/measurements.md#beside-tlc") + read("docs/measurements.md#real-bugs")
    assert set(figure.findall(evidence)) <= set(figure.findall(measured))
