"""Reports speak of outlines and of waiting tasks, and not of the variables that model them."""

import re
from pathlib import Path

import accordant
import pytest
from accordant.describe.counterexamples.task_states import in_words

from tests.compiling import compile_text
from tests.features.outlines.test_verdicts import ANSWERS, BUSY, FALSE
from tests.upgrade.verified import edited

READER = """protocol Reader
opaque Key
request Get(key: Key)
service Db:
    keys: set Key
    operation has(key: Key): bool = key in keys
    operation add(key: Key): keys += key
role Node:
    async on request Get(key) by key:
        let first = await Db.has(key)
        let second = await Db.has(key)
        if first = second: await Db.add(key)
"""

STATES = {
    "a call that has run": (
        "n.Get.awaits[k] = Db.has_2; Db.keys = {k}; n.Get.first[k] = true; "
        "n.Get.answered[k] = true; n.Get.has_2_answer[k] = false",
        "n.Get[k] (first = true) awaits Db.has in line 11, which has run and returns false; "
        "Db.keys = {k}",
    ),
    "two keys": (
        "n.Get.awaits[k] = Db.add; n.Get.awaits[j] = none; n.Get.delayed[k] = true",
        "n.Get[k] awaits Db.add in line 12, which is delayed; n.Get[j] is not running",
    ),
    "a local out of its scope": (
        "n.Get.awaits[k] = Db.has; n.Get.first[k] = true",
        "n.Get[k] awaits Db.has in line 10; n.Get.first[k] = true",
    ),
    "no place": ("n.Get.answered[k] = false", "the call of n.Get[k] has not run"),
    "no task": ("Db.Get.answered[k] = true", "Db.Get.answered[k] = true"),
}


@pytest.mark.parametrize("name", STATES)
def test_a_task_is_described_in_one_phrase(name):
    formulas, expected = STATES[name]
    phrases = in_words(compile_text(READER).model, {"n": "Node"}, formulas.split("; "))
    assert "; ".join(phrases) == expected


@pytest.fixture
def report(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def verify(text, search=3, **options):
        Path("p.accord").write_text(text)
        return accordant.verify("p.accord", jobs=1, infer=False, search=search, **options).text

    return verify


def rows(text):
    return re.findall(r"(?m)^    (invariant at line .*?)  +(\w+)$", text)


@pytest.mark.slow
def test_an_outline_has_one_row_unless_details_are_asked_for(report):
    assert rows(report(BUSY)) == [("invariant at line 11", "proved")]
    assert len(rows(report(BUSY, details=True))) == 2


@pytest.mark.slow
def test_an_outline_that_is_false_only_later_is_refuted_in_its_row(report):
    text = report(edited(BUSY, *FALSE["after a task of another key"][0]))
    assert rows(text) == [("invariant at line 11", "refuted")]
    assert "must stay true while its task waits" in text
    assert "awaits sleep" in text.partition("at the end")[2]


@pytest.mark.regression
@pytest.mark.ci
def test_selecting_an_outline_by_the_name_of_its_row_selects_both_claims(report):
    text = edited(BUSY, *FALSE["after a task of another key"][0])
    assert rows(report(text, only=["invariant at line 11"])) == [
        ("invariant at line 11", "refuted")
    ]


CALLED = """protocol Called
request Go
request Stop
role Node:
    ready: bool
    procedure note(value: bool):
        invariant value
        ready := value
    async procedure pause(value: bool):
        invariant value or ready
        await sleep(1)
    async on request Go:
        note(true)
        await pause(true)
        await pause(false)
    on request Stop: note(false)
"""


@pytest.mark.ci
def test_an_outline_of_a_procedure_has_one_row_for_all_calls(report):
    inner, outer = ("invariant at line 7", "refuted"), ("invariant at line 10", "refuted")
    assert len(re.findall("(?m)^    invariant at line ", report(CALLED))) == 2
    assert rows(report(CALLED, only=[inner[0]])) == [inner]
    assert f"\n{outer[0]} is violated by" in report(CALLED, only=[outer[0]])


@pytest.mark.slow
def test_whole_states_do_not_name_the_mailbox(report):
    text = report(ANSWERS, search=0.2, details=True)
    assert "n1.Go awaits Db.prepare in line 16, which has run" in text
    assert "n1.Go.answered" not in text
