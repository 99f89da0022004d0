"""Services and tasks in certificates, the export, the formatter, the editor and `check-history`."""

import json
import re
from pathlib import Path

import accordant
import pytest
from accordant.diagnostics import Diagnostics, Source
from accordant.editor.analysis import analyse
from accordant.editor.completion import complete
from accordant.editor.documents import View
from accordant.editor.highlighting import highlighted
from accordant.editor.names import RefusedError, definition, hover, mentions, renamed
from accordant.editor.outline import outline
from accordant.editor.text import Text
from accordant.syntax.format import formatted
from lsprotocol import types

from tests.command.running import run
from tests.editor import test_names
from tests.editor.client import at
from tests.history.test_command import as_json, events
from tests.services.test_upgrades import FILES

SPEC = Path(__file__).with_name("specs").joinpath("every_form.accord").read_text("utf-8")
SPEC += """
invariant waiting: forall c: Client, call: Call, n: Name:
    c.Mint.awaits = Registry.mint and c.Sweep.all_names_answer = {} and c.Submit.other[n] = some n
        implies not delayed(Registry.remove(n), call) and c.Submit.awaits[n] != Registry.remove
"""
ANALYSIS = analyse(Text("spec.accord", SPEC))
VIEW = View(ANALYSIS.text, ANALYSIS)


@pytest.fixture(autouse=True)
def in_a_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def place(marked: str) -> types.Position:
    assert marked.replace("¦", "") in SPEC
    return at(SPEC.replace(marked.replace("¦", ""), marked, 1))[1]


@pytest.mark.slow
def test_a_certificate_with_inferred_lemmas_about_tasks() -> None:
    Path("files.accord").write_text(FILES.partition("invariant")[0])
    assert run("verify", "files.accord", "--jobs", "1", "--certificate", "proof.json").code == 0
    check = "check-proof", "proof.json", "--spec", "files.accord", "--jobs", "1"
    assert run(*check).code == 0
    proof = json.loads(Path("proof.json").read_text())
    lemmas = proof["spec"]["declarations"]
    proof["spec"]["declarations"] = lemmas.replace("delayed(Table.commit(", "delayed(Table.put(")
    assert proof["spec"]["declarations"] != lemmas
    Path("proof.json").write_text(json.dumps(proof))
    assert run(*check).code != 0


@pytest.mark.ci
def test_the_export_has_valid_identifiers() -> None:
    """`tests/export` compares the states with those of TLC."""
    Path("files.accord").write_text(FILES)
    assert run("export", "files.accord", "--tla").code == 0
    code = re.sub(r'\\\*.*|"[^"]*"', "", Path("Files.tla").read_text())
    assert "Writer_Publish_awaits" in code
    assert not re.findall(r"\w\.[A-Za-z]", code)


def test_the_formatter_knows_every_form() -> None:
    spaced = re.sub(r"(?<=\S)([:.(),]|(?<=\S) )(?!=)", r" \1 ", SPEC.replace('."""', '"""'))
    expected = SPEC.replace('."""', '"""')
    spaced = re.sub(r'""".*"""', lambda _: re.findall(r'""".*"""', expected)[0], spaced)
    assert formatted(Source("spec.accord", spaced), Diagnostics()) == expected


@pytest.mark.parametrize(
    ("marked", "shown"),
    [
        ("await Regi¦stry.mint", "service Registry"),
        ("Registry.a¦dd(other)", "operation add(name: Name): bool"),
        ("await app¦end(", "async procedure append(name: Name): bool"),
        ("await L¦og.get", "service Log: Bucket of Seq to Name"),
        ("Log.g¦et(", "operation get(key: Key): option Value"),
        ("by na¦me", "name: Name"),
        ("fresh I¦d", "opaque Id"),
        ("c.Mi¦nt.awaits", "request Mint"),
        ("c.Submit.ot¦her", "other: Name"),
        ("= Registry.mi¦nt", "operation mint(): Id"),
        ("delayed(Registry.a¦dd", "operation add"),
        ("c: Registry.a¦dd(n) runs", "operation add"),
    ],
)
def test_hover(marked: str, shown: str) -> None:
    found = hover(VIEW, place(marked))
    assert found is not None
    assert isinstance(found.contents, types.MarkupContent)
    assert shown in found.contents.value


def test_a_bucket_is_declared_in_the_library() -> None:
    found = definition(VIEW, "file:///spec.accord", place("Log.p¦ut_if_absent(cursor"))
    assert found is not None
    assert found.uri.endswith("accordant/syntax/bucket.accord")
    assert len(mentions(VIEW, place("Log.p¦ut_if_absent(cursor"))) == 2
    with pytest.raises(RefusedError, match="declared in"):
        renamed(ANALYSIS, place("Log.g¦et("), "read")
    wrong = analyse(Text("spec.accord", SPEC.replace("of Seq to", "of Id to")))
    assert wrong.diagnostics
    assert {one.span.source.path for one in wrong.diagnostics} == {"spec.accord"}


@pytest.mark.slow
def test_every_name_can_be_changed() -> None:
    Path("spec.accord").write_text(SPEC)
    test_names.test_a_spec_means_the_same_with_all_its_names_changed(str(Path.cwd() / "spec"))


@pytest.mark.parametrize(
    ("line", "written", "offered"),
    [
        ("await Registry.mint()", "await Registry.¦", {"mint", "add"}),
        ("await Registry.mint()", "await ¦", {"Registry", "Log", "append", "sleep"}),
        ("await Log.get(seq)", "await Log.¦(seq)", {"get", "delete"}),
        ("names -= name", "names -= ¦", {"name", "last"}),
        ("c.Mint.awaits =", "c.¦ =", {"cursor", "Mint"}),
        ("c.Submit.other[n]", "c.Submit.¦[n]", {"awaits", "other", "answered"}),
        ("= Registry.mint and", "= Registry.¦ and", {"mint"}),
        ("c.Mint.awaits = Registry.mint", "¦", {"n", "call"}),
    ],
)
def test_completion(line: str, written: str, offered: set[str]) -> None:
    text, position = at(SPEC.replace(line, written, 1))
    labels = {item.label for item in complete(Text("spec.accord", text), ANALYSIS, position)}
    assert offered <= labels
    assert all(label.replace(" ", "").isidentifier() for label in labels)


def test_outline_and_tokens() -> None:
    assert ANALYSIS.declarations is not None
    symbols = {one.name: one for one in outline(ANALYSIS.text, ANALYSIS.declarations.protocol)}
    assert "Call" not in symbols
    assert (symbols["Log"].detail, symbols["Log"].children) == ("service", [])
    parts = [one.name for name in ("Registry", "Client") for one in symbols[name].children or ()]
    assert {"mint", "append", "async on request Mint", "every 50 to 100"} <= set(parts)
    assert hover(VIEW, place("ser¦vice Log")) is None
    assert highlighted(ANALYSIS)


STORE = """\
protocol Store
opaque Name
output Added(name: Name)
service Objects: Bucket of Name to int
service Names:
    names: set Name
    procedure note(name: Name):
        names += name
        output Added(name)
    operation add(name: Name): bool:
        if name in names: return false
        note(name)
        return true
    operation remove(name: Name): names -= name
    operation count(): (int, bool) = (size(names), names = {})
"""


def verdict(service: str, history: str, spec: str = STORE) -> str:
    Path("store.accord").write_text(spec)
    Path("history.jsonl").write_text(as_json(events(history)))
    found = accordant.check_history("history.jsonl", spec="store.accord", object=service)
    return found.status


@pytest.mark.parametrize(
    ("service", "history", "status"),
    [
        (
            "Names",
            '0 add "a" -> true; 1 add "a" -> false; 0 count null -> [1,false]',
            "linearizable",
        ),
        ("Names", '0 add "a" -> true; 1 add "a" -> true', "violation"),
        (
            "Names",
            '0 add "a" -> true; 1 invoke remove "a"; 0 add "a" -> false; 0 add "a" -> true',
            "linearizable",
        ),
        ("Objects", '0 get "a" -> null; 0 put ["a",1] -> null; 1 get "a" -> 1', "linearizable"),
        ("Objects", '0 put_if_absent ["a",1] -> true; 1 get "a" -> null', "violation"),
    ],
)
def test_a_service_is_the_model_of_a_history(service: str, history: str, status: str) -> None:
    assert verdict(service, history) == status


@pytest.mark.parametrize(
    ("word", "code"), [("pick", "pick n in names"), ("fresh", "let n = fresh Name")]
)
def test_the_model_of_a_history_is_deterministic(word: str, code: str) -> None:
    spec = f"{STORE}    operation some_name(): Name:\n        {code}\n        return n\n"
    with pytest.raises(accordant.UsageError, match=f"`some_name` uses `{word}`"):
        verdict("Names", '0 add "a" -> true', spec)
