"""The step page and the report, used with a mouse and a keyboard on small screens."""

from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path

import pytest
from accordant.report.html.document import Change, NextStep, Region, Spec
from accordant.report.html.write import html

from tests.command.running import run
from tests.command.test_saved_scenarios import GATE
from tests.report.browser import browser_tab, needs_browser
from tests.report.causes import CRASH, LOST
from tests.report.documents import SPEC, document, ping
from tests.report.test_explorer import served
from tests.report.test_graph import COUNT, node

pytestmark = [needs_browser, pytest.mark.ci]

FOCUSED = "document.activeElement"


@pytest.fixture(scope="module")
def tab(tmp_path_factory):
    with browser_tab(tmp_path_factory.mktemp("browser")) as tab:
        yield tab


@pytest.fixture
def page(tab, tmp_path, monkeypatch):
    """Return a function that serves a spec, opens its page and returns the address."""
    monkeypatch.chdir(tmp_path)
    with ExitStack() as servers:

        def opened(text, *options, width=1280):
            Path("spec.accord").write_text(text)
            address = servers.enter_context(served("spec.accord", *options))
            tab.open(address, width, 800)
            tab.wait(first(".offer"))
            return address

        yield opened


@pytest.fixture
def report(tab, tmp_path):
    """Return a function that opens a report, whose only part has some fields replaced."""

    def opened(width=1280, **fields):
        whole, file = document(), tmp_path / f"{width}.html"
        file.write_text(html(replace(whole, parts=(replace(whole.parts[0], **fields),))))
        tab.open(file.as_uri(), width, 600)

    return opened


def first(selector):
    return f"document.querySelector({selector!r})"


def has_focus(tab, selector):
    return tab.value(f"{FOCUSED}.matches({selector!r})")


def middle(tab, selector, text=""):
    """Return the middle of the first element with a text."""
    every = f"[...document.querySelectorAll({selector!r})]"
    box = tab.box(f"{every}.find((e) => e.textContent.includes({text!r}))")
    return box["x"] + box["width"] / 2, box["y"] + box["height"] / 2


def is_in_sight(tab, selector):
    """Whether the middle of an element is in the window, with nothing in front of it."""
    x, y = middle(tab, selector)
    return tab.value(f"{first(selector)}.contains(document.elementFromPoint({x}, {y}))")


def assert_the_arrows_stay(tab, steps):
    """Click the arrows at the top of the page, and then all the way back from the path's end."""
    tab.value("scrollTo(0, 0)")
    for arrow, numbers in (("←", (steps - 1, steps - 2)), ("→", (steps - 1, steps))):
        point = middle(tab, ".tools button", arrow)
        for number in numbers:
            tab.click_at(*point)
            assert tab.texts(".count") == [f"{number} of {steps}"]
    tab.value(f"{first('.row.now')}.scrollIntoView({{block: 'center'}})")
    point = middle(tab, ".tools button", "←")
    for number in reversed(range(steps)):
        tab.click_at(*point)
        assert tab.texts(".count") == [f"{number or 'start'} of {steps}"]
        assert is_in_sight(tab, ".row.now")


def test_clicks_on_an_arrow_take_no_step_and_notices_are_in_sight(tab, page):
    address = page(GATE)
    for _ in range(10):
        tab.click(".offer", "Red")
    for width in (1280, 390):
        tab.open(address, width, 600)
        tab.wait(first(".offer"))
        tab.click(".save button", "schedule")  # the first click removes its notice
        assert_the_arrows_stay(tab, 10)
        Path("spec.accord").write_text(f"{GATE}# edited")
        tab.click(".row", "10")
        assert "was edited" in tab.texts(".answer")[0]
        assert is_in_sight(tab, ".answer")
        Path("spec.accord").write_text(GATE)


@pytest.mark.parametrize("width", [1280, 390])
def test_the_arrows_of_a_report_stay_under_the_pointer(tab, report, width):
    report(width, executions=(replace(ping(14), title="long"),), title="Ping", summary="")
    assert_the_arrows_stay(tab, 14)


def test_the_advice_and_long_values_can_be_read_on_a_phone(tab, report):
    place, value = "w1.RefundPayment.amount_to_pay_back", "some Refund(o0, 2651, Created)"
    lines = {"undecided, not known to fail": (f"{place} = {value}",) * 9}
    step = replace(ping().steps[0], changes=(Change(place, "none", value),))
    advice = NextStep("", lines, "Add an invariant.", "accordant verify spec.accord")
    report(390, next=advice, executions=(replace(ping(), steps=(step,)),), title="Ping")
    assert is_in_sight(tab, ".next p")
    assert is_in_sight(tab, ".next pre")
    for cell in (".next td", ".changes td", ".card .changed td"):
        assert tab.box(first(cell))["width"] > 180
    assert tab.value("document.documentElement.scrollWidth") <= 390


def test_the_graph_and_the_claims_keep_the_focus_in_sight(tab, report):
    report(graph=tuple(map(node, range(COUNT))))
    tab.value(f"{first('.lemma')}.focus()")
    tab.press(" ")
    assert has_focus(tab, ".lemma[aria-pressed=true]")
    for _ in range(30):
        tab.press("Tab")
        assert is_in_sight(tab, ".lemma:focus")
    tab.value(f"{first('.about .link')}.focus()")
    tab.press("Enter")
    assert is_in_sight(tab, ".lemma[aria-pressed=true]:focus")

    tab.click(".claim summary", "heard")
    tab.wait(first(".reasons"))
    tab.value(f"{first('.reasons .link')}.focus()")  # Show the execution
    tab.press("Enter")
    assert is_in_sight(tab, ".tab:focus")


def test_regions_that_share_a_line_share_its_mark(tab, report):
    users = {"a": ("heard",), "b": ("heard", "asked"), "c": ("asked",)}
    regions = tuple(Region("declaration", name, (2, 2), claims) for name, claims in users.items())
    report(spec=Spec("spec.accord", SPEC, regions), executions=(), claims=())
    tab.wait(first(".spec .line b"))  # tinting replaces the line's children
    assert tab.texts(".mark") == ["2"]
    tab.click_at(*middle(tab, ".mark"))
    assert tab.texts(".note strong") == ["a", "b", "c"]
    assert tab.texts(".note .link") == ["heard", "heard", "asked", "asked"]


@pytest.mark.slow
def test_a_double_click_takes_one_step_and_its_output_is_shown(tab, page):
    page(GATE)
    point = middle(tab, ".offer", "Red")
    for count in (1, 2):
        tab.click_at(*point, count)
    assert tab.texts(".row .event")[1:] == ["d1 request Leave"]
    assert "output Painted(Red)" in tab.texts(".row.now")[0]
    assert "d1: on request Leave, pick colour = Red" in tab.texts(".offer")  # it outputs again


def test_the_state_stays_in_sight_with_its_filters_and_the_violation_keeps_its_mark(tab, page):
    page(CRASH, "--counterexample")
    assert tab.box(first(".cards"))["bottom"] < 800
    tab.click(".filter label", "Take")
    tab.click(".state label")
    low = {"width": 1280, "height": 300, "deviceScaleFactor": 1, "mobile": False}
    tab.call("Emulation.setDeviceMetricsOverride", **low)
    tab.value(f"{first('.moment')}.scrollTop = 40; {first('.choose input')}.value = 's1'")
    tab.click(".offer", "s1: crash")
    assert tab.value(f"{first('.moment')}.scrollTop") == 40
    assert tab.value(f"{first('.choose input')}.value") == "s1"
    assert not tab.value(f"{first('.state input')}.checked")
    assert not any("Take" in row for row in tab.texts(".row"))
    assert tab.texts(".label.bad") == ["✗ violated here: exclusive"]
    assert "Granted" in tab.value(f"{first('.label.bad')}.previousSibling.textContent")


@pytest.mark.slow
def test_an_edited_spec_is_read_again(tab, page):
    address = page(CRASH, "--counterexample")
    file = Path("spec.accord")
    file.write_text(CRASH.replace("    given", "    durable given", 1).replace("Take", "Want"))
    tab.click(".save button", "scenario")
    assert "was edited" in tab.texts(".answer")[0]
    assert "scenario" not in file.read_text()
    tab.click(".save button", "Reset")
    assert "Want" in tab.texts(".offer")[0]
    assert "on request Want" in tab.texts(".spec")[0]

    file.write_text(CRASH.replace("given := true", "gone := true"))
    tab.open(address)
    tab.wait(first(".offer"))
    assert "spec.accord:9:" in tab.texts(".answer")[0]
    file.write_text(CRASH)
    tab.open(address)
    tab.wait(first(".offer"))
    assert tab.texts(".ending p")[0] == "exclusive is false here"


def test_a_reset_can_be_undone_and_a_page_follows_the_spec_of_another_window(tab, page):
    page(GATE)
    file = Path("spec.accord")

    def after(button):
        tab.value("scrollTo(0, 0)")
        tab.click_at(*middle(tab, ".save button", button))
        return tab.texts(".row .event")[1:]

    tab.click(".offer", "Leave")
    assert after("Reset") == []
    assert after("Undo") == ["d1 request Leave"]
    file.write_text(f"{GATE}nonsense")
    assert after("Reset") == ["d1 request Leave"]
    assert "as it was before the edit" in tab.texts(".answer")[0]

    file.write_text("\n" * 3 + GATE.replace("left", "gone"))
    tab.value("fetch('', {method: 'POST', body: JSON.stringify({do: 'open'})})")  # another window
    tab.click(".offer", "Leave")
    assert tab.texts(".answer") == ["The path was changed in another window."]
    tab.click(".offer", "Leave")
    assert tab.texts(".excerpt .line")[-1].strip() == "gone := true"
    assert "gone := true" in tab.texts(".spec")[0]
    assert after("Undo") == []
    assert after("Undo") == ["d1 request Leave"]
    assert tab.texts(".excerpt .line")[-1].strip() == "left := true"


def test_the_keyboard_keeps_its_place_and_works_in_the_fields(tab, page):
    page(GATE)
    tab.value(f"{first('.choose input')}.focus()")
    tab.call("Input.insertText", text="knock true")
    tab.press("Enter")
    assert tab.texts(".row .event")[1:] == ["d1 request Knock"]
    tab.press("Escape")
    assert len(tab.texts(".offer")) > 3
    tab.press("ArrowDown")
    for key in (" ", "ArrowLeft"):
        tab.press(key)
        assert has_focus(tab, ".offer")
    assert tab.value(f"{first('.count')}.value") == "1 of 2"
    tab.value(f"{first('.state input')}.focus()")
    for key in (" ", "ArrowLeft"):
        tab.press(key)
        assert has_focus(tab, ".state input")

    tab.click(".row", "Knock")
    tab.value(f"{first('.save input')}.focus(); {FOCUSED}.select()")
    tab.call("Input.insertText", text="My path")
    tab.press("Enter")
    assert "a lower-case letter, and then up to 99" in tab.texts(".answer")[0]
    tab.press("Escape")
    tab.press("Enter")
    assert Path("spec.accord").read_text().endswith("Knock\n    expect Door.open\n")


def test_the_bottom_sheet_does_not_hide_the_focus(tab, page):
    page(CRASH, "--counterexample", width=390)
    tab.value(f"scrollTo(0, 0); {first('.row')}.focus({{preventScroll: true}})")
    for _ in tab.texts(".row"):
        tab.press("Tab")
        assert has_focus(tab, ".row, .moment *")
        assert 0 < tab.box(FOCUSED)["top"] < tab.box(first(".choose"))["top"] - 10
    assert tab.value("document.documentElement.scrollWidth") <= 390


def test_a_report_has_its_limits_and_line_numbers(tab, tmp_path):
    (file := tmp_path / "spec.accord").write_text(
        LOST.replace("arrives:", "arrives when stable:").replace("on start:", "every 100 to 200:")
    )
    report = tmp_path / "report.html"
    assert run("verify", file, "--only", "arrives", "--jobs", "1", "--report", report).code == 0
    tab.open(report.as_uri(), 390, 800)
    assert tab.value("document.title").endswith(", only arrives")
    assert any(
        t.startswith("Assumed by arrives, not proved: fairness") for t in tab.texts(".remark")
    )
    number = f"getComputedStyle({first('.spec .line')}, '::before')"
    assert tab.value(f"[{number}.display, {number}.content]") == ["block", '"1"']
