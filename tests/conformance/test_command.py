"""`accordant check-trace` on logs: files, options, messages, and the manual's examples."""

import gzip
import json
import re
import shlex
import shutil
from itertools import islice
from pathlib import Path

import accordant
import pytest

from benchmarks.logs import ORDERS, orders
from tests.command.running import run
from tests.command.test_json import assert_valid
from tests.manual import block, blocks, session
from tests.report.reading import sarif_results

EVENTS = list(islice(orders(), 14))


def lines(events=EVENTS) -> str:
    return "".join(json.dumps(event) + "\n" for event in events)


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    shutil.copy(ORDERS, "orders.accord")


def check(content: str | bytes, *options: str):
    Path("a.log").write_bytes(content.encode() if isinstance(content, str) else content)
    return run("check-trace", "a.log", "--spec", "orders.accord", *options)


FORMS = {
    "CRLF": lines().replace("\n", "\r\n"),
    "BOM": lines().encode("utf-8-sig"),
    "gzip members": gzip.compress(lines(EVENTS[:3]).encode())
    + gzip.compress(lines(EVENTS[3:]).encode()),
    "cut gzip": gzip.compress(lines().encode())[:-6],
    "cut line": lines() + '{"node": "shop", "event": "Pla',
    "no last line break": lines().rstrip(),
    "prefixes": lines().replace("{", "12:00:01 INFO [{main}] {"),
    "other lines": b'caf\xe9\n[1]\n{"event": "gc"}\n{"event": 3}\n\n' + lines().encode(),
    "cut line of another event": '{"event": "gc", "fre\n' + lines(),
    "other spellings": lines().replace('"Ship"', '"ship"').replace('"order"', '"Order"'),
}


@pytest.mark.parametrize("form", FORMS)
def test_forms_of_a_file(form: str) -> None:
    result = check(FORMS[form], "--json")
    data = json.loads(result.out)
    assert (result.code, data["status"], data["steps"]) == (0, "conforms", 14)
    assert data["absent_fields"] == []


@pytest.mark.parametrize("encoding", ["utf-16", "utf-16-be", "utf-32"])
def test_a_file_in_a_wide_encoding_is_refused(encoding: str) -> None:
    result = check(lines().encode(encoding))
    assert result.code == 2
    assert "cannot read a.log: it is not UTF-8 text (line 1" in result.err


def test_a_directory_with_a_file_per_node_and_rotation() -> None:
    shop, depot = ([e for e in EVENTS if e["node"] == node] for node in ("shop", "depot"))
    Path("logs").mkdir()
    Path("logs/trace.jsonl").write_text(lines(depot))
    Path("logs/shop.log.10.gz").write_bytes(gzip.compress(lines(shop[:1]).encode()))
    Path("logs/shop.log.2").write_text(lines(shop[1:3]))
    Path("logs/shop.log").write_text(lines(shop[3:]))
    result = run("check-trace", "logs", "--spec", "orders.accord")
    assert result.code == 0
    assert "explains 14 logged events" in result.out


def test_a_node_whose_file_is_cut_may_have_gone_on() -> None:
    shop, depot = (lines(e for e in EVENTS if e["node"] == node) for node in ("shop", "depot"))
    Path("shop.log").write_text(shop)
    early = "".join(depot.splitlines(keepends=True)[:3])
    for end, code in (('{"node": "dep', 0), ("", 1)):
        Path("depot.log").write_text(early + end)
        assert run("check-trace", "shop.log", "depot.log", "--spec", "orders.accord").code == code


@pytest.mark.slow
def test_a_deviation_is_located_in_each_format() -> None:
    result = check("\nnoise\n" + lines([*EVENTS, *EVENTS[2:4]]), "--json", "--sarif", "a.sarif")
    assert_valid(json.loads(result.out))
    assert (result.code, json.loads(result.out)["place"]["line"]) == (1, 18)
    assert len(sarif_results(Path("a.sarif").read_text())) == 1
    assert check(lines([*EVENTS, *EVENTS[2:4]]), "--report", "a.html").code == 1
    assert "a.log:16" in Path("a.html").read_text()


@pytest.mark.regression
@pytest.mark.ci
def test_all_objects_of_a_line_are_read() -> None:
    assert check(json.dumps(EVENTS)).code == 0
    assert check(json.dumps([*EVENTS, *EVENTS[2:4]])).code == 1


def test_typos_get_advice() -> None:
    result = check(lines().replace('"Done"', '"Donee"').replace('"order"', '"ordr"', 1))
    assert (
        "a.log:1: `Place` has no field `ordr`, so it is ignored; did you mean `order`?"
        in result.out
    )
    assert "no event `Donee`, so such lines are skipped; did you mean `Done`?" in result.out


@pytest.mark.parametrize(
    ("content", "options", "message"),
    [
        ("", "", "none of the log's 0 lines"),
        ("text\n", "", "use --map"),
        ('{"node": "s", "event": "restart"}\n', "", "none of the log's 1 lines"),
        ('{"node": "s", "event": "Plaec"}\n', "", "did you mean `Place`?"),
        ('{"event": "Place"}\n', "", "a.log:1: this `Place` event has no `node`"),
        ('{"node": "s", "event": "Place", "order": null}\n', "", "a.log:1: the field `order`"),
        ('{"node": "s", "event": "Ship", "to": ["w"]}\n', "", "a line per receiver"),
        ('{"node": "s", "event": "Ship", "from": "a", "to": "b"}\n', "", "node is `s`"),
        ('{"node": "s", "event": "Ship"}\n', "", "could be a Shop or a Warehouse"),
        ('{"node": "s", "event": "Place",}\n' + lines(), "", "a.log:1: this `Place` event is not"),
        (b"\x1f\x8bnot gzip at all", "", "damaged gzip"),
        (lines(), "--nodes Shop=a,b", "`shop` is not among the nodes"),
        (lines(), "--nodes Shops=2", "no role or parameter is called `Shops`"),
        (lines(), "--nodes a", "expected ROLE=NAME"),
        (lines(), "--logged Shiped", "did you mean `Shipped`?"),
        (lines(), "--map m.py", "expected FILE.py:FUNCTION"),
        (lines(), "--map none.py:f", "cannot load none.py"),
        (lines(), "--map m.py:g", "has no function `g`; it has: f"),
        (lines(), "--map m.py:f", "a.log:1: the map function raised ValueError"),
        (lines(), "--properties end", "--properties is for traces of Accordant nodes"),
    ],
    ids=lambda value: str(value)[:20],
)
def test_bad_input(content: str | bytes, options: str, message: str) -> None:
    Path("m.py").write_text("def f(line): return int(line)")
    result = check(content, *options.split())
    assert result.code == 2
    assert message in result.err


@pytest.mark.slow
def test_a_mapped_last_line_that_may_be_cut_is_not_rejected() -> None:
    Path("m.py").write_text(
        "def f(line, path):\n"
        "    return [dict(node=path.stem, event=e, order=line) for e in ('Place', 'send Ship')]\n"
        "def g(line):\n"
        "    return dict(node='w', event='Shipped', order=line)\n"
    )
    assert "Shop: a\n" in check("o1\no12\n", "--map", "m.py:f").out
    assert check("o1\no1\n", "--map", "m.py:g").code == 1
    assert check("o1\no1", "--map", "m.py:g").code == 3


def test_the_page() -> None:
    page = "docs/protocols/existing-code.md#logs"
    Path("orders.log").write_text(block(page, "jsonl", "Shipped"))
    for text in blocks(page, "console"):
        for command, shown in session(text):
            printed = run(*shlex.split(command)[1:]).out
            untimed = [re.sub(r" \([\d.]+ s\)", "", x) for x in (printed, "\n".join(shown))]
            assert untimed[0].strip() == untimed[1].strip()


def test_a_map_function_can_take_the_path() -> None:
    Path("depot.log").write_text("a\nb\n")
    Path("formats.py").write_text(
        "def event(line, path):\n"
        "    return {'node': path.stem, 'event': 'Shipped', 'order': line.strip()}\n"
    )
    result = run("check-trace", "depot.log", "--spec", "orders.accord", "--map", "formats.py:event")
    assert result.code == 0
    assert "Warehouse: depot" in result.out


@pytest.mark.slow
def test_events_can_be_given_in_python() -> None:
    events = [{"node": "depot", "event": "Shipped", "order": "a"}] * 2
    result = accordant.check_log(events, spec="orders.accord", nodes={"Shop": ["shop"]})
    assert result.status == "deviates"
    assert result.line == ("<events>", 2)
