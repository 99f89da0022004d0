"""What a page is made of: one file, in which data is data."""

import dataclasses
import json
import re
from html import unescape
from html.parser import HTMLParser
from importlib.resources import files

import pytest
from accordant.report.html import document as shapes
from accordant.report.html.write import SCRIPTS, html

from tests.report.documents import NASTY, document


class Reader(HTMLParser):
    """Notes every element, and what stands in the scripts."""

    def __init__(self, text: str) -> None:
        super().__init__()
        self.elements: list[tuple[str, dict[str, str | None]]] = []
        self.scripts: list[str] = []
        self.feed(text)
        self.close()

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.elements.append((tag, dict(attrs)))
        if tag == "script":
            self.scripts.append("")

    def handle_data(self, data: str) -> None:
        if self.cdata_elem == "script":
            self.scripts[-1] += data


def test_text_from_data_is_no_markup() -> None:
    page = Reader(html(document()))
    tags = [tag for tag, _ in page.elements]
    assert tags.count("script") == 2
    assert "img" not in tags
    part = json.loads(page.scripts[0])["parts"][0]
    assert part["summary"] == NASTY
    assert part["spec"]["text"].startswith(f"protocol Ping  # {NASTY}")


def test_nothing_is_loaded_from_outside() -> None:
    text = html(document())
    page = Reader(text)
    assert not [a for _, a in page.elements if {"src", "href", "srcset"} & a.keys()]
    assert not re.findall(r"url\(|@import|\bfetch\(|XMLHttpRequest", text)
    policy = next(a["content"] for _, a in page.elements if a.get("http-equiv"))
    assert policy is not None
    assert policy.startswith("default-src 'none';")


def test_there_is_text_where_scripts_do_not_run() -> None:
    text = html(dataclasses.replace(document(), unfinished="It was <interrupted>."))
    plain = text.partition("<pre>")[2].partition("</pre>")[0]
    assert "<" not in plain
    assert unescape(plain) == f"It was <interrupted>.\n\n{NASTY}"


def test_half_a_letter_does_no_harm() -> None:
    found = dataclasses.replace(document(), command="\ud83d")
    assert json.loads(Reader(html(found)).scripts[0])["command"] == "\ud83d"


def test_the_scripts_know_the_shapes_of_the_data() -> None:
    text = files("accordant.report.html").joinpath("assets/types.js").read_text("utf-8")
    told = {
        name: re.findall(r"@property \{.*\} (\w+)$", body, re.M)
        for name, body in re.findall(r"@typedef \{object\} (\w+?)_?\n(.*?)\*/", text, re.S)
    }
    classes = [c for c in vars(shapes).values() if isinstance(c, type)]
    assert told == {
        c.__name__: [f.name for f in dataclasses.fields(c)]
        for c in classes
        if dataclasses.is_dataclass(c)
    }


@pytest.mark.parametrize("name", SCRIPTS)
def test_no_script_ends_its_element(name: str) -> None:
    text = files("accordant.report.html").joinpath("assets", name).read_text("utf-8")
    assert "</script" not in text.lower()
    assert "<!--" not in text
    assert "innerHTML" not in text
