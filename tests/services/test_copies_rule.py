"""The rule for copies is proved as a spec, and the runtime decides as that spec does."""

import re
from itertools import product

import accordant
import pytest
from accordant.pipeline.files.modules import module_of
from accordant_runtime.services.copies import rule
from accordant_runtime.services.copies.records import parse_record

from tests.compiling import ROOT, compile_spec

PATH = "specs/rules/copies.accord"
TEXT = (ROOT / PATH).read_text("utf-8")
ASSUMPTIONS = re.findall(r"(?m)^ +assume .*\n(?: +implies .*\n)?", TEXT)
CLAIMS = re.findall(r"(?m)^ +assert .*\n", TEXT)

BY_ABSENCE = """function standing(kin: Kin, found: Found, is_listed: bool, mark: Mark): Standing = (
    Original if kin = Same
    else Copy if found = Writable or (found = Locked and kin != Later)
    else Successor if found = Standby or found = ReadOnly or found = Absent
    else Successor if kin = Later and (is_listed or found = Down)
    else Unclear)

function marked(kin: Kin, found: Found, is_listed: bool, mark: Mark): Mark = mark

"""
"""The rule of version 0.7.0, in which any database succeeds an original that has made way."""


def verify(text, folder):
    (folder / "copies.accord").write_text(text)
    return accordant.verify(folder / "copies.accord", jobs=1, cache=False, timeout=300)


def without(text, *parts):
    for part in parts:
        text = text.replace(part, "")
    return text


def only_assertions(text):
    return text[: text.index("\nsafety ")]


def is_refuted(text, folder):
    return verify(only_assertions(text), folder).data["status"] == "refuted"


@pytest.mark.regression
@pytest.mark.ci
def test_the_rule_is_proved(tmp_path):
    result = verify(TEXT, tmp_path)
    assert result.ok, result.text
    assert (len(ASSUMPTIONS), len(CLAIMS)) == (5, 3)


@pytest.mark.slow
@pytest.mark.parametrize("claim", range(3))
def test_a_rule_that_acts_on_absence_breaks_each_claim(claim, tmp_path):
    text = (
        TEXT[: TEXT.index("function standing")] + BY_ABSENCE + TEXT[TEXT.index("function look") :]
    )
    assert is_refuted(without(text, *CLAIMS[:claim], *CLAIMS[claim + 1 :]), tmp_path)


@pytest.mark.slow
@pytest.mark.parametrize("assumption", range(5))
def test_each_assumption_is_needed(assumption, tmp_path):
    assert is_refuted(without(TEXT, ASSUMPTIONS[assumption]), tmp_path)


@pytest.mark.regression
@pytest.mark.ci
def test_the_runtime_decides_as_the_spec_does():
    spec = module_of(compile_spec(PATH).protocol)
    world = spec.ROLES["World"]("World", spec.Cluster(world=("World",)))
    for name in "Kin", "Found", "Mark":
        assert getattr(spec, name).__members__.keys() == getattr(rule, name).__members__.keys()
    for kin, found, is_listed, mark in product(rule.Kin, rule.Found, (False, True), rule.Mark):
        request = spec.Compare(
            spec.Kin[kin.name], spec.Found[found.name], is_listed, spec.Mark[mark.name]
        )
        [effect] = world.request(request)
        assert (effect.output.standing.name, effect.output.mark.name) == (
            rule.standing(kin, found, mark, is_listed=is_listed).name,
            rule.marked(kin, found, mark, is_listed=is_listed).name,
        ), request


def test_a_record_that_0_9_0_stored_keeps_its_marks_and_former_originals():
    """A record that does not parse counts as none, so a changed field would go unnoticed."""
    text = (ROOT / "tests/released/b2039fe8-recovery/record_of_copies.json").read_text().strip()
    record = parse_record(text)
    entry = record.entry("log", "i")
    [(copy, _)] = entry.marked
    assert (entry.former, entry.original.timeline) == (("first",), 3)
    assert entry.mark_of(entry.original) is rule.Mark.DOUBTED
    assert entry.mark_of(copy) is rule.Mark.COPIED
    assert record.text == text
