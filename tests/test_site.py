"""The site's generator, on a small repository. `.ci/run site` builds the real manual."""

import re

import pytest

from tests.report.browser import browser_tab, needs_browser

pytestmark = [pytest.mark.ci, pytest.mark.filterwarnings("ignore::PendingDeprecationWarning")]

PAGE = "docs/" + "guide/first.md"  # in two parts, or it would count as a link to the real manual
FILES = {
    "docs/index.md": "# Manual\n",
    "docs/contents.md": (
        "# Contents\n\n## Guide\n\n1. [First page](guide/first.md): start\n\n- [All](contents.md)\n"
    ),
    PAGE: "# First\n\n## A `name`, and more\n\nSee [notes](../../NOTES.md#why).\n",
    "NOTES.md": f"# Notes\n\n## Why\n\n[Spec](a.accord) [back]({PAGE}#a-name-and-more)",
    "a.accord": "protocol Lamp\n",
}


def build(root, files):
    from docs.tooling import site  # slow to import

    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text, "utf-8")
    return site.build(root, root / "site")


@pytest.mark.slow
def test_links_lead_out_of_the_manual_and_back(tmp_path):
    assert build(tmp_path, FILES) == 0
    first = (tmp_path / "site/guide/first.html").read_text("utf-8")
    notes = (tmp_path / "site/repository/NOTES.html").read_text("utf-8")
    spec = (tmp_path / "site/repository/a.accord.html").read_text("utf-8")
    assert 'href="../repository/NOTES.html#why"' in first
    assert 'href="../guide/first.html#a-name-and-more"' in notes
    assert 'href="a.accord.html"' in notes
    assert ">1. First page</a>" in notes  # the navigation
    assert ">All</a>" in notes
    assert '<span class="k">protocol</span>' in spec
    assert not re.search(r'<(link|script|img)\b[^>]*"(https?:)?//', first)


@pytest.mark.slow
@needs_browser
def test_a_search_shows_excerpts_in_a_site_that_is_opened_from_disk(tmp_path):
    assert build(tmp_path, FILES | {PAGE: FILES[PAGE] + "\nAny two majorities overlap.\n"}) == 0
    with browser_tab(tmp_path) as tab:
        tab.open(f"{(tmp_path / 'site/search.html').as_uri()}?q=overlap")
        tab.wait("document.querySelector('p.context')")
        (excerpt,) = tab.texts("p.context")
    assert "Any two majorities overlap." in excerpt


def test_each_broken_link_fails_the_build(tmp_path, capsys):
    links = ["no-page.md", "#no-section", "../../no.accord", "../../NOTES.md#no-anchor"]
    page = FILES[PAGE] + "".join(f"\n[broken]({link})\n" for link in links)
    assert build(tmp_path, FILES | {PAGE: page}) != 0
    errors = capsys.readouterr().err
    for name in ("no-page", "no-section", "no.accord", "no-anchor"):
        assert re.search(rf"WARNING.*{name}", errors)
