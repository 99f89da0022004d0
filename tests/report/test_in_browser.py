"""The page in a browser: what it shows, and what keys and clicks do."""

from dataclasses import replace
from pathlib import Path

import pytest
from accordant.report.html.document import Send
from accordant.report.html.write import html

from tests.report.browser import dump, needs_browser, see
from tests.report.documents import SPEC, document, ping

pytestmark = [pytest.mark.slow, needs_browser]

LOOK = """
const all = (what) => [...document.querySelectorAll(what)];
const texts = (what) => all(what).map((e) => e.textContent);
const press = (key) =>
  document.body.dispatchEvent(new KeyboardEvent("keydown", { key, bubbles: true }));
const click = (text, what) => all(what).find((e) => e.textContent.includes(text)).click();
const now = () => document.querySelector(".count").value;
const turn = () => new Promise((done) => setTimeout(done, 50));
"""


def test_its_own_policy_lets_the_page_work_and_data_stays_text(tmp_path: Path) -> None:
    seen = dump(html(document()), tmp_path)
    assert "<title>Ping&lt;/script&gt;" in seen
    assert "heard is false here" in seen.partition('<script type="application/json"')[0]
    assert "<img" not in seen
    assert "⟨U+202E⟩evil" in seen  # what would turn the line round is shown


def test_keys_and_filters_move_through_an_execution(tmp_path: Path) -> None:
    script = """
      const told = [now()];
      press("ArrowLeft"); told.push(now(), texts(".changes ins"));
      for (let i = 0; i < 4; i++) press("ArrowLeft");
      told.push(now());
      press("ArrowRight"); told.push(now());
      click("a1", ".filter label"); told.push(texts(".row .node"), texts(".head"));
      press("ArrowRight"); told.push(now());
      press("ArrowRight"); told.push(now(), texts(".card .changed td"), location.hash);
      return told;
    """
    assert see(html(document()), LOOK + script, tmp_path) == [
        "4 of 4",
        "3 of 4",
        ["2"],
        "start of 4",
        "1 of 4",
        ["b1", "b1"],
        ["b1"],
        "2 of 4",
        "4 of 4",
        ["2"],
        "#step-0.0.4",
    ]


def test_a_claim_shows_its_lines_and_a_line_what_leans_on_it(tmp_path: Path) -> None:
    script = """
      click("heard", ".claim summary"); await turn();
      const lines = (name) => all(".spec ." + name).map((e) => e.dataset.line);
      const told = [lines("chosen"), lines("used"), texts(".mark")];
      for (const mark of all(".mark")) mark.click();
      told.push(texts(".note"));
      click("asked", ".note .link"); await turn();
      told.push(lines("chosen"));
      return told;
    """
    assert see(html(document()), LOOK + script, tmp_path) == [
        ["5", "6"],
        ["2"],
        ["1", "1!"],
        ["Used by the proof ofheard", "Does not preserveheardAffects and preservesasked"],
        ["2"],
    ]


def test_paper_has_all_executions(tmp_path: Path) -> None:
    whole = document()
    second = replace(ping(2), title="another")
    part = replace(whole.parts[0], executions=(ping(), second))
    script = """
      const seen = () => [".chart", ".listing li", ".printed h3"].map((what) => all(what).length);
      press("ArrowLeft");
      const told = [seen()];
      dispatchEvent(new Event("beforeprint")); told.push(seen(), texts(".printed h3").at(-1));
      dispatchEvent(new Event("afterprint")); told.push(seen(), now());
      return told;
    """
    assert see(html(replace(whole, parts=(part,))), LOOK + script, tmp_path) == [
        [1, 0, 0],
        [2, 6, 2],
        "✗another",
        [1, 0, 0],
        "3 of 4",
    ]


def test_a_long_execution_and_a_spec_of_a_megabyte_open(tmp_path: Path) -> None:
    spec = SPEC + "# a line of the long story of this protocol\n" * 25_000
    page = html(document(ping(600), spec))
    assert len(page) > 1_000_000
    script = """
      press("ArrowLeft");
      const wide = document.documentElement.scrollWidth > innerWidth;
      return [all(".row").length, all(".spec .line").length, now(), wide];
    """
    told = see(page, LOOK + script, tmp_path, width=390)
    assert told == [601, 25_006, "599 of 600", False]


def test_backticks_in_a_sentence_become_code(tmp_path: Path) -> None:
    execution = replace(ping(), remarks=("`network fifo` or `<b>` but not ` alone",))
    script = 'return [texts(".execution > .hint"), texts(".hint code")];'
    assert see(html(document(execution)), LOOK + script, tmp_path) == [
        ["network fifo or <b> but not ` alone"],
        ["network fifo", "<b>"],
    ]


def test_an_undelivered_message_to_the_sender_is_clear_of_its_other_arrows(tmp_path: Path) -> None:
    first, second = ping(2).steps
    steps = (replace(first, sends=(Send("Ask(1)", "a1"), Send("Ask(1)", "b1"))), second)
    script = """
      const ring = document.querySelector(".undelivered circle");
      const [x, y] = [ring.cx.baseVal.value, ring.cy.baseVal.value];
      return all("svg .message path:not(.head)").every((path) =>
        Array.from({ length: path.getTotalLength() }, (_, at) => path.getPointAtLength(at))
          .every((point) => Math.hypot(point.x - x, point.y - y) > 5));
    """
    assert see(html(document(replace(ping(), steps=steps))), LOOK + script, tmp_path) is True
