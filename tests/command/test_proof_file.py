"""The proof file makes a proof quick on any machine, and never changes a verdict."""

import json
import shutil
from difflib import unified_diff
from pathlib import Path

import accordant
import pytest
from accordant.certify.evidence import Finder
from accordant.command.main import main
from accordant.errors import UsageError
from accordant.modelcheck.scenarios import check as scenarios
from accordant.pipeline.proof.stages import searches, written
from accordant.proofcheck.solvers import Solver
from accordant.prove.light import attempt as light
from accordant.prove.light.light_solver import LightSolver
from accordant.prove.solvers.prover import Prover

from tests.compiling import ROOT

SHOP = """protocol Shop
request Buy(n: int)
request Sell(n: int)
message Restock(n: int)
role Store single never crashes:
    stock: int = 0
    sold: int = 0
    on request Buy(n) when n > 0: send Restock(n) to Store
    on Restock(n):
        assert stock >= 0
        stock += 2 * n
    on request Sell(n) when n > 0 and n <= stock:
        stock -= n
        sold += n
safety in_stock: Store.stock >= 0
safety sales: Store.sold >= 0
scenario a_sale:
    Store: request Buy(1)
    ...
    expect Store.sold > 0
"""

OVERSOLD = SHOP.replace(" and n <= stock", "")


def verified(folder: Path, text: str, **options):
    (spec := folder / "shop.accord").write_text(text)
    return accordant.verify(spec, **{"jobs": 1, "cache": False, **options})


@pytest.fixture(scope="module")
def saved(tmp_path_factory):
    folder = tmp_path_factory.mktemp("saved")
    assert verified(folder, SHOP, save_proof=True).status == "proved"
    return (folder / "shop.accord.proof").read_text()


@pytest.fixture
def file(tmp_path, saved):
    (path := tmp_path / "shop.accord.proof").write_text(saved)
    return path


def forbid(monkeypatch, *places):
    for owner, name in places:
        monkeypatch.setattr(owner, name, lambda *_, name=name, **__: pytest.fail(f"{name} has run"))


def forbid_searching(monkeypatch):
    forbid(monkeypatch, (written, "select"), (scenarios, "_searched"), (searches, "_search"))


def lines_of(text):
    return [json.loads(line) for line in text.splitlines() if not line.startswith("#")]


def test_the_file_is_sorted_and_has_lemmas_obligations_and_scenarios(saved):
    lines = lines_of(saved)
    assert [line[:-1] for line in lines] == sorted(line[:-1] for line in lines)
    assert {"lemma", "scenario", "initially", "Store.on_restock"} <= {line[1] for line in lines}


@pytest.mark.parametrize("text", [SHOP, f"# A comment.\n{SHOP}"], ids=["same", "comment"])
def test_a_replay_searches_for_nothing(tmp_path, file, saved, text, monkeypatch):
    forbid_searching(monkeypatch)
    result = verified(tmp_path, text, save_proof=True, seed=7)
    assert result.status == "proved"
    assert {one["by"] for one in result.data["obligations"]} <= {"solver", "untouched"}
    assert file.read_text() == saved


def test_an_edit_changes_only_its_handlers_lines(tmp_path, file, saved):
    edited = SHOP.replace("        stock -= n\n", "        assert n > 0\n        stock -= n\n")
    assert verified(tmp_path, edited, save_proof=True).status == "proved"
    changes = unified_diff(saved.splitlines(), file.read_text().splitlines(), n=0)
    assert {json.loads(one[1:])[1] for one in changes if one[1] == "["} == {"Store.on_request_sell"}


def test_a_query_does_not_depend_on_other_declarations(tmp_path, file, monkeypatch):
    queries = []

    class Watched(LightSolver):
        def check(self, facts, hypotheses, *more, **options):
            queries.append((*self._declarations, *facts, *hypotheses))
            return super().check(facts, hypotheses, *more, **options)

    monkeypatch.setattr(light, "LightSolver", Watched)
    alone = light.Light.alone

    def replayed(text):
        found = set()

        def watched(*arguments):
            result = alone(*arguments)
            found.add(queries[-1])
            return result

        monkeypatch.setattr(light.Light, "alone", watched)
        assert verified(tmp_path, text).status == "proved"
        return found

    other = "enum Mood: Good, Bad\nrole Clerk single:\n    m: Mood = Good\n    on start: m := Bad\n"
    assert replayed(SHOP) == replayed(SHOP.replace("role Store", f"{other}role Store")) != set()


def test_the_file_of_a_right_spec_does_not_hide_a_bug(tmp_path, file, saved):
    assert verified(tmp_path, OVERSOLD, save_proof=True).status == "refuted"
    assert file.read_text() == saved


def with_lemma(name, **lemma):
    return lambda lines: [
        *(line for line in lines if line[1] != "lemmas"),
        ["spec", "lemmas", [name]],
        ["spec", "lemma", name, lemma],
    ]


def with_values(value):
    return lambda lines: [[*line[:-1], value] if len(line) == 4 else line for line in lines]


WRONG = {
    "false term": with_lemma("derived_wrong", term=False),
    "false text": with_lemma("wrong", text="invariant wrong: Store.stock = 0\n", inferred=True),
    "name of a claim": with_lemma("in_stock", term=True),
    "assumption": with_lemma("wrong", text="invariant wrong: true\nassume false\n", inferred=True),
    "no term": with_lemma("derived_wrong", term=["apply", "nothing"]),
    "no attempt": with_values({"by": "magic", "uses": ["nothing"]}),
    "other types": with_values([1, {}]),
    "in parts": with_values({"by": "parts"}),
    "itself at the start": with_values({"by": "light", "uses": ["in_stock", "assert 1"]}),
    "circular corollaries": lambda lines: [
        *lines,
        ["spec", "in any state", "in_stock", {"by": "light", "uses": ["in_stock", "sales"]}],
        ["spec", "in any state", "sales", {"by": "light", "uses": ["in_stock", "sales"]}],
    ],
}


@pytest.mark.ci
@pytest.mark.parametrize("wrong", WRONG)
def test_a_wrong_file_changes_no_verdict(tmp_path, file, saved, wrong):
    file.write_text("\n".join(map(json.dumps, WRONG[wrong](lines_of(saved)))))
    assert verified(tmp_path, SHOP).status == "proved"
    assert verified(tmp_path, OVERSOLD).status == "refuted"
    assert verified(tmp_path, SHOP.replace("stock: int = 0", "stock: int = -1")).status == "refuted"


DAMAGE = {"binary": b"\xff\0", "merge": b"<<<< a\n[1]\n[]\n{", "deep": b"[" * 99_999}


@pytest.mark.parametrize("damage", DAMAGE)
def test_a_damaged_file_is_replaced(tmp_path, file, saved, damage):
    file.write_bytes(saved[:300].encode() + DAMAGE[damage])
    assert verified(tmp_path, SHOP, save_proof=True).status == "proved"
    assert file.read_text() == saved


def test_another_kind_of_file_stays(tmp_path, file):
    file.write_text("My notes on the proof.")
    assert verified(tmp_path, SHOP, save_proof=True).status == "proved"
    assert file.read_text() == "My notes on the proof."


@pytest.mark.regression
def test_a_selected_action_does_not_assume_a_stale_lemma(tmp_path, file):
    negative = SHOP.replace("Buy(n) when n > 0", "Buy(n)")
    assert verified(tmp_path, negative, only="Store.on_restock").status == "not inductive"


@pytest.mark.regression
def test_a_quorum_of_the_file_refutes_nothing(tmp_path, file):
    wrong = with_lemma("Big", text="quorum Big of Client: size >= 2\n", inferred=True)
    file.write_text("\n".join(map(json.dumps, wrong([]))))
    text = "protocol P\nrole Client:\n    up: bool\n    on start: up := true\n"
    text += "scenario starts:\n    with c: Client\n    ...\n    expect c.up\n"
    assert verified(tmp_path, text).ok


@pytest.mark.ci
def test_a_lemma_with_a_name_that_the_checker_refuses_is_not_used(tmp_path, file):
    file.write_text("\n".join(map(json.dumps, with_lemma("if", term=True)([]))))
    text = SHOP.replace("stock += 2 * n", "stock += 2")
    assert verified(tmp_path, text, check=True).status == "proved"


def test_saved_steps_do_not_make_a_scenario_happen(tmp_path, file):
    result = verified(tmp_path, SHOP.replace("    ...\n", ""))
    assert result.data["scenarios"][0]["status"] == "does not happen"


def test_a_file_that_cannot_be_written_is_a_note(tmp_path):
    (tmp_path / "shop.accord.proof").mkdir()
    notes = []
    result = verified(tmp_path, SHOP, save_proof=True, progress=lambda p: notes.append(p.warning))
    assert result.status == "proved"
    assert "cannot write the proof file" in "".join(notes)


def test_a_selection_is_not_saved(tmp_path):
    with pytest.raises(UsageError, match="--only"):
        verified(tmp_path, SHOP, save_proof=True, only="sales")


@pytest.mark.parametrize("has_file", [False, True])
def test_a_comment_and_a_time_limit_repeat_nothing(tmp_path, has_file, monkeypatch):
    options = {"cache": tmp_path / "cache"}
    assert verified(tmp_path, SHOP, save_proof=has_file, **options).status == "proved"
    forbid_searching(monkeypatch)
    forbid(monkeypatch, (LightSolver, "check"), (Prover, "prove"))
    assert verified(tmp_path, f"# A comment.\n{SHOP}", **options).status == "proved"
    assert verified(tmp_path, f"# A comment.\n{SHOP}", timeout=77, **options).data["cached"]


def test_only_a_printed_report_lacks_the_executions_of_scenarios(tmp_path, capsys):
    (spec := tmp_path / "shop.accord").write_text(SHOP)
    arguments = ["verify", str(spec), "--jobs", "1", "--cache", str(tmp_path / "cache")]
    assert main(arguments) == 0
    assert "happens (3 steps)" in capsys.readouterr().out
    assert main([*arguments, "--json"]) == 0
    assert len(json.loads(capsys.readouterr().out)[0]["scenarios"][0]["execution"]["steps"]) == 3
    spec.write_text(OVERSOLD)
    assert main(arguments) == 1
    assert "has failed" not in "".join(capsys.readouterr())


@pytest.mark.ci
def test_build_writes_the_file_and_a_dry_run_does_not(tmp_path):
    (spec := tmp_path / "shop.accord").write_text(SHOP)
    options = {"output": tmp_path / "generated", "jobs": 1, "cache": tmp_path / "cache"}
    assert accordant.build(spec, check=True, **options).status == "stale"
    assert not (tmp_path / "shop.accord.proof").exists()
    assert accordant.build(spec, **options).status == "written"
    assert (tmp_path / "shop.accord.proof").exists()


@pytest.mark.ci
def test_an_undecided_recheck_is_repeated_only_with_more_time(tmp_path, monkeypatch):
    asked = []
    monkeypatch.setattr(Solver, "answer", lambda *a, **_: asked.append(a) or "unknown")
    monkeypatch.setattr(Finder, "_searched", lambda *_: None)

    def attempts(timeout):
        asked.clear()
        result = verified(tmp_path, SHOP, check=True, cache=tmp_path / "cache", timeout=timeout)
        assert result.data["check"]["checker"]["confirmed"] == 0
        return len(asked)

    first = attempts(100)
    assert first > 0
    assert [attempts(100), attempts(50), attempts(200)] == [0, 0, first]


def test_a_copy_of_a_bundled_spec_has_all_that_it_needs(tmp_path):
    names, folder = ["job_queue", "sharded_store", "multi_paxos"], tmp_path / "mine"
    assert main(["library", "--copy", *names, "--to", str(folder)]) == 0
    copied = {path.relative_to(folder).as_posix() for path in folder.rglob("*.*")}
    own = {f"{name}.accord{end}" for name in names for end in ("", ".proof")}
    earlier = {f"previous/{n}.accord" for n in ("job_queue_1", "job_queue_2", "multi_paxos_1")}
    assert copied == own | earlier


def test_a_copy_replaces_no_file(tmp_path):
    (folder := tmp_path / "mine" / "previous").mkdir(parents=True)
    (folder / "raft_1.accord").write_text("mine")
    assert main(["library", "--copy", "raft", "--to", str(folder.parent)]) == 2
    assert [path.name for path in folder.parent.rglob("*.*")] == ["raft_1.accord"]


@pytest.mark.ci
@pytest.mark.parametrize("name", ["paxos", "three_phase_commit"])
def test_a_bundled_proof_needs_no_search_for_hypotheses(name, tmp_path, monkeypatch):
    specs = shutil.copytree(ROOT / "specs", tmp_path / "specs")
    forbid_searching(monkeypatch)
    prove = Prover.prove

    def only_checks(prover, task, *more):
        assert task.obligation.kind == "assertion", "an obligation has no hint that works"
        return prove(prover, task, *more)

    monkeypatch.setattr(Prover, "prove", only_checks)
    assert accordant.verify(specs / f"{name}.accord", jobs=1, cache=False).ok
