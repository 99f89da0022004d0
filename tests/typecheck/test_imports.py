"""Declarations from other files: what is taken, where errors point, and what notices an edit."""

import asyncio
from pathlib import Path

import accordant
import pytest
from accordant.diagnostics import Code, Diagnostic, SpecError
from accordant.editor import names, verification
from accordant.editor.analysis import analyse
from accordant.editor.documents import View
from accordant.editor.outline import outline
from accordant.editor.text import Text
from accordant.emit import emit
from accordant.emit.identity import spec_hash
from accordant.frontend import compile_file
from accordant.pipeline.proof.lemmas.declarations import extended
from accordant.prove.lemmas.declaration import Declaration
from lsprotocol import types

from tests.compiling import compile_text

TERMS = "protocol Terms\ncounter Term\nopaque Unused\n"
LOGS = """protocol Logs
import terms
enum Kind: Plain, Urgent
record Entry(term: Term, kind: Kind)
function later(a: Term, b: Term): Term = max(a, b)
definition reached(n: Node, t: Term): t <= n.term
message Ignored
"""
BODY = """request Go(entry: Entry)
role Node:
    durable term: Term
    on request Go(entry) when entry.kind = Urgent: term := later(term, entry.term)
safety kept: forall n: Node, e: Entry: requested Go(e) at n implies reached(n, e.term)
"""


def write(
    folder: Path, head: str = "import lib.logs", logs: str = LOGS, terms: str = TERMS
) -> Path:
    (folder / "lib").mkdir(exist_ok=True)
    (folder / "lib" / "terms.accord").write_text(terms)
    (folder / "lib" / "logs.accord").write_text(logs)
    (folder / "main.accord").write_text(f"protocol Main\n{head}\n{BODY}")
    return folder / "main.accord"


def error_of(spec: Path) -> tuple[Code, str, int, Diagnostic]:
    with pytest.raises(SpecError) as raised:
        compile_file(spec)
    (found,) = raised.value.diagnostics
    return found.code, Path(found.span.source.path).name, found.span.line, found


@pytest.mark.parametrize(
    "head",
    [
        "import lib.logs",
        "import lib.logs\nimport lib.terms\nimport lib.logs",
        "from lib.logs import *",
        "from lib.logs import Entry, later, reached",
    ],
)
def test_a_spec_means_what_it_does_in_one_file(tmp_path: Path, head: str) -> None:
    found = compile_file(write(tmp_path, head))
    whole = compile_text(
        "\n".join(["protocol Main", "counter Term", *LOGS.split("\n")[2:-2], BODY])
    )
    assert found.model == whole.model
    assert spec_hash(found.protocol) == spec_hash(whole.protocol)
    assert not found.warnings


def test_from_leaves_other_names_out(tmp_path: Path) -> None:
    spec = write(tmp_path, "from lib.logs import Entry, reached")
    assert error_of(spec)[:3] == (Code.UNKNOWN_NAME, "main.accord", 6)
    spec = write(tmp_path, "from lib.logs import Entry, later, reached, Ignored")
    assert error_of(spec)[:3] == (Code.BAD_IMPORT, "main.accord", 2)


def test_errors_point_into_the_file_that_has_them(tmp_path: Path) -> None:
    spec = write(tmp_path, logs=LOGS.replace("max(a, b)", "a < b"))
    assert error_of(spec)[:3] == (Code.TYPE_MISMATCH, "logs.accord", 5)
    spec = write(tmp_path, terms=TERMS + "record (\n)")
    assert error_of(spec)[:3] == (Code.SYNTAX, "terms.accord", 4)
    *place, twice = error_of(write(tmp_path, "import lib.logs\ncounter Term"))
    assert place == [Code.DUPLICATE_NAME, "main.accord", 3]
    assert Path(twice.labels[0].span.source.path).name == "terms.accord"


def test_local_names_may_shadow_the_names_of_other_files(tmp_path: Path) -> None:
    plain = compile_file(write(tmp_path))
    spec = write(
        tmp_path, "import lib.logs\nconst a = 1", logs=f"{LOGS}const entry = 2\nconst e = 3\n"
    )
    assert compile_file(spec).model == plain.model


def test_a_cycle_is_refused(tmp_path: Path) -> None:
    *place, cycle = error_of(write(tmp_path, terms=TERMS + "import logs\n"))
    assert place == [Code.BAD_IMPORT, "terms.accord", 4]
    assert cycle.message == "import cycle: logs.accord imports terms.accord imports logs.accord"


def test_the_module_names_the_file_and_both_hashes_follow_it(tmp_path: Path) -> None:
    first, second = (
        emit(compile_file(write(tmp_path, logs=logs)).protocol, spec_path="m.accord", proved=False)
        for logs in (LOGS, LOGS.replace("max", "min"))
    )
    assert "# terms.accord:2  counter Term\n" in first
    assert "# logs.accord:5  function later(" in first
    assert not {line for line in first.split("\n") if "_SHA256: " in line} & {*second.split("\n")}


@pytest.mark.slow
def test_the_result_cache_notices_an_edit(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ACCORDANT_CACHE", str(tmp_path / "cache"))
    assert accordant.verify(write(tmp_path), jobs=1).status == "proved"
    spec = write(tmp_path, logs=LOGS.replace("max", "min"))
    assert accordant.verify(spec, jobs=1).status == "refuted"


def test_inferred_invariants_are_added_to_the_files_as_they_were_read(tmp_path: Path) -> None:
    before = compile_file(write(tmp_path))
    write(tmp_path, logs=LOGS.replace("max", "min"))
    more = extended(before, [Declaration("trivial", "invariant trivial: true\n")])
    assert more.model.actions == before.model.actions


def test_the_editor_follows_imported_names(tmp_path: Path) -> None:
    spec = write(tmp_path)
    text = Text(str(spec), spec.read_text())
    analysis = analyse(text)
    view, at = View(text, analysis), types.Position(5, text.lines[5].index("later"))
    found = names.definition(view, spec.as_uri(), at)
    assert found is not None
    assert (found.uri, found.range.start.line) == ((tmp_path / "lib/logs.accord").as_uri(), 4)
    assert "function later(" in str(names.hover(view, at))
    assert len(names.mentions(view, at)) == 1
    assert analysis.declarations is not None
    assert [s.name for s in outline(text, analysis.declarations.protocol)] == ["Go", "Node", "kept"]
    with pytest.raises(names.RefusedError, match="is declared in"):
        names.renamed(analysis, at, "newer")


def test_the_editor_shows_an_imported_error_at_the_import(tmp_path: Path) -> None:
    spec = write(tmp_path, logs=LOGS.replace("max(a, b)", "c"))
    (found,) = analyse(Text(str(spec), spec.read_text())).diagnostics
    assert (found.span.text, found.message) == (
        "import lib.logs",
        "logs.accord:5: `c` is not defined here",
    )


@pytest.mark.ci
def test_the_editor_verifies_with_the_imported_files(tmp_path: Path) -> None:
    content = write(tmp_path).read_bytes()
    imports = {Path("lib/logs.accord"): LOGS, Path("lib/terms.accord"): TERMS}
    work = verification.verified(Path("main.accord"), content, tmp_path / "page.html", imports)
    assert asyncio.run(work)["status"] == "proved"


def test_a_declaration_cannot_replace_a_built_in_in_another_file(tmp_path):
    spec = write(tmp_path, "import lib.logs\nfunction max(a: Term, b: Term): Term = b")
    assert error_of(spec)[:3] == (Code.DUPLICATE_NAME, "main.accord", 3)


DELAYS = """protocol Main
import rules
request Go
role Node:
    done: bool
    timer early after 10 to 20
    timer late after 500 to 600
    on request Go:
        arm early if idle
        arm late if idle
    on timeout late: done := true
    on timeout early:
        assume may_fire(done)
invariant ok: true
"""


@pytest.mark.regression
@pytest.mark.ci
def test_the_check_of_delays_notices_an_edit_of_an_imported_file(tmp_path):
    spec, statuses = tmp_path / "main.accord", []
    spec.write_text(DELAYS)
    for body in ("done or not done", "done"):
        text = f"protocol Rules\nfunction may_fire(done: bool): bool = {body}\n"
        (tmp_path / "rules.accord").write_text(text)
        statuses.append(accordant.verify(spec, jobs=1, cache=tmp_path / "cache").status)
    assert statuses == ["proved", "refuted"]
