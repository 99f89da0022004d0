"""Diagrams set the steps apart that cause bugs with services: lost answers and late calls."""

import accordant
import pytest
from accordant.api.results import part_of
from accordant.report.html.document import Document
from accordant.report.html.write import html
from accordant.report.text.sequence_diagram import Event, diagram

from tests.report.browser import needs_browser, see

PAYS_TWICE = """protocol PaysTwice
opaque Id
request Pay(id: Id)
service Bank:
    paid: map Id to int
    operation pay(id: Id): paid[id] += 1
role Web single:
    durable seen: set Id
    async on request Pay(id) by id when id not in seen:
        seen += id
        await Bank.pay(id) until answered
safety once: forall i: Id: Bank.paid[i] <= 1
"""
WEAK = """protocol Weak
request Go
role Node single never crashes:
    a: int
    b: int
    on request Go:
        a += 2
        b += 2
safety together: Node.a = 4 implies Node.b = 4
"""


def verified(tmp_path, text, **options):
    (tmp_path / "spec.accord").write_text(text)
    return accordant.verify(tmp_path / "spec.accord", jobs=1, **options)


def test_a_text_diagram_has_a_mark_for_each_fate_of_a_call():
    events = [
        Event("event", "Bank", "a", "w1"),
        Event("unanswered", "Bank", "b", "w1"),
        Event("unanswered", "w1", "c"),
        Event("late", "Bank", "d", "w1"),
    ]
    assert diagram(["w1", "Bank"], events).splitlines()[1:] == [
        " 1  | a               |",
        "    |---------------->|",
        " 2  | b               |",
        "    |---------------->|",
        "    |        x--------|",
        " 3  ? c               |",
        " 4  | d               |",
        "    |................>|",
    ]


@pytest.mark.ci
def test_the_step_that_loses_an_answer_is_of_its_own_kind(tmp_path):
    result = verified(tmp_path, PAYS_TWICE, details=True)
    assert "x--------|" in result.text
    steps = part_of(result).executions[0].steps
    assert [step.kind for step in steps] == ["request", "unanswered", "call"]


@pytest.mark.slow
@needs_browser
def test_the_page_draws_the_lost_answer_before_any_remark(tmp_path):
    page = html(Document("verify", "0", (part_of(verified(tmp_path, PAYS_TWICE)),)))
    script = """
      const count = (what) => document.querySelectorAll(what).length;
      const first = document.querySelector(".remark, .execution").classList[0];
      return [count("svg .lost"), count("svg .unanswered rect"), count(".remark") > 0, first];
    """
    assert see(page, script, tmp_path) == [1, 1, True, "execution"]


@pytest.mark.ci
def test_a_failed_induction_does_not_have_the_colour_of_a_bug(tmp_path):
    part = part_of(verified(tmp_path, WEAK, infer=False, search=0.2))
    assert part.verdict == "not inductive"
    assert {part.tone, part.executions[0].tone} == {"open"}
    assert part.summary.endswith("No execution that reaches this state was found.")
