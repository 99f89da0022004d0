"""The picture of a counterexample shows its cause, in a wide window and in a narrow one."""

from dataclasses import replace

import pytest
from accordant.report.html.document import Picture
from accordant.report.html.write import html

from tests.command.running import run
from tests.report.browser import browser_tab, needs_browser
from tests.report.causes import CRASH, LASSO, LOST, NOT_INDUCTIVE
from tests.report.documents import document, ping

pytestmark = [needs_browser, pytest.mark.slow]


@pytest.fixture(scope="module")
def tab(tmp_path_factory):
    with browser_tab(tmp_path_factory.mktemp("browser")) as tab:
        yield tab


@pytest.fixture
def report(tab, tmp_path):
    def opened(text, *options, command="verify"):
        spec, page = tmp_path / "spec.accord", tmp_path / "page.html"
        spec.write_text(text)
        run(command, str(spec), "--jobs", "1", "--report", str(page), *options)
        tab.open(page.as_uri(), width=390)

    return opened


def test_a_crash_shows_what_it_erased(tab, report):
    report(CRASH)
    assert tab.texts(".row.crash .effects") == ["erases given: true → false"]
    assert {"c1.holding = true", "c2.holding = true"} < {*tab.texts(".ending .because span")}
    tab.click(".row.crash")
    tab.click(".state label")  # only the changed values
    assert tab.texts(".card .changed") == ["givenfalse"]


def test_a_failed_induction_shows_both_holders(tab, report):
    report(NOT_INDUCTIVE, "--no-infer", "--search", "1")
    assert tab.texts(".names .head") == ["s1", "c1", "c2"]
    tab.click(".state label")
    assert tab.texts(".card")[1:] == ["c1holdingtrue", "c2holdingtrue"]


def test_a_lasso_shows_its_loop_and_its_premise(tab, report):
    report(LASSO)
    assert tab.texts(".label") == [
        "the premise holds here for c = c1",
        "steps 4 to 6 repeat forever",
    ]
    assert tab.texts(".loop .number") == ["4", "5", "6"]
    assert tab.value("document.querySelector('.again').getBBox().height") > 3 * 34


def test_a_lost_message_ends_in_a_cross(tab, report):
    report(LOST)
    assert tab.texts(".loss") == ["Hello to s1 is lost"]
    assert len(tab.texts("svg .lost .cross")) == 1


def test_a_simulation_shows_a_lost_message(tab, report, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    report(LOST.replace("arrives:", "arrives when stable:"), command="simulate")
    assert tab.texts(".loss") == ["Hello to s1 is lost"]
    assert tab.texts(".label") == ["the network is stable from here on"]


@pytest.mark.parametrize("width", [390, 1400])
def test_long_texts_wrap_and_the_lanes_follow(tab, tmp_path, width):
    short = ping()
    steps = tuple(replace(step, event=step.event * 12) for step in short.steps)
    nodes = {**short.nodes, "Storage": tuple(f"storage_server_{n}" for n in range(5))}
    page = tmp_path / "page.html"
    page.write_text(html(document(replace(short, steps=steps, nodes=nodes))), "utf-8")
    tab.open(page.as_uri(), width)
    assert tab.value("""{
      const all = (what) => [...document.querySelectorAll(what)];
      const box = (e) => e.getBoundingClientRect(), chart = box(all(".chart")[0]);
      const texts = all(".names .head, .role, .row .event, .row .effects, .row .number");
      const heads = all(".names .head").map(box);
      const middle = (e) => box(e).top + box(e).height / 2;
      ({
        outside: texts.filter((e) => box(e).width && (box(e).left < chart.left || box(e).right > chart.right)).length,
        clipped: all(".chart *, .code").filter((e) => getComputedStyle(e).overflowX !== "visible" && e.scrollWidth > e.clientWidth).length,
        sideways: texts.filter((e) => getComputedStyle(e).writingMode !== "horizontal-tb").length,
        overlapping: heads.filter((a, n) => heads.slice(0, n).some((b) => a.top === b.top && a.left < b.right)).length,
        misplaced: all("svg .event").filter((e) => Math.abs(middle(e) - middle(all(".row .number")[Number(e.dataset.step) + 1])) > 4).length,
      })
    }""") == dict.fromkeys(("outside", "clipped", "sideways", "overlapping", "misplaced"), 0)  # noqa: E501 - the script has long lines


@pytest.mark.parametrize(
    ("tone", "order"), [("plain", ["pictures", "tabs"]), ("bad", ["tabs", "pictures"])]
)
def test_plots_come_before_the_steps_of_a_passing_run(tab, tmp_path, tone, order):
    whole = document(replace(ping(), tone=tone))
    part = replace(whole.parts[0], pictures=(Picture("plot", "<svg/>"),))
    (page := tmp_path / "page.html").write_text(html(replace(whole, parts=(part,))), "utf-8")
    tab.open(page.as_uri())
    found = "[...document.querySelectorAll('.pictures, .tabs')].map((e) => e.className)"
    assert tab.value(found) == order
