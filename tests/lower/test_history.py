"""`history` declarations, in each engine."""

from pathlib import Path

import accordant
import pytest
from accordant.cache import Cache
from accordant.diagnostics import Diagnostics, Source, SpecError
from accordant.frontend import compile_source
from accordant.inference.printing.formulas import FormulaPrinter
from accordant.model.history import with_history
from accordant.model.term import Apply, Quantified, Var, equal, subterms
from accordant.model.validate import validate
from accordant.pipeline.proof.lemmas.declarations import extended, keep, remembered
from accordant.prove.lemmas.declaration import Declaration
from accordant.syntax.format import formatted

LEADERS = Path(__file__).parent / "temporal" / "leaders.accord"
TEXT = LEADERS.read_text(encoding="utf-8")


def compiled(text: str = TEXT):
    return compile_source(Source("spec.accord", text))


def written(folder: Path, text: str, name: str = "spec.accord") -> Path:
    (folder / name).write_text(text, encoding="utf-8")
    return folder / name


@pytest.mark.slow
def test_the_prover_knows_that_the_body_implies_the_history():
    assert accordant.verify(LEADERS, jobs=1, cache=False, infer=False).status == "proved"


def test_only_steps_that_can_add_a_row_have_an_update_and_it_has_no_quantifier():
    updates = {
        action.handler: update.value
        for action in compiled().model.actions
        for update in action.updates
        if update.symbol.name == "led"
    }
    assert [name.split("_")[-1] for name in updates] == ["elect", "submit"]
    assert not any(isinstance(t, Quantified) for value in updates.values() for t in subterms(value))


@pytest.mark.slow
@pytest.mark.parametrize(
    "claim",
    [
        "forall t: Term: led(t, []) implies (exists s: Server: s.term = t and s is Leader)",
        "forall s: Server, n: int: reached(s, n) implies n <= len(s.log)",  # after a crash
        "elected implies old(elected)",
    ],
)
def test_a_history_outlasts_its_body(tmp_path: Path, claim: str):
    spec = written(tmp_path, f"{TEXT}safety wrong: {claim}\n")
    assert accordant.explore(spec, time=30).status == "refuted"


@pytest.mark.slow
def test_the_code_has_no_histories_and_its_runs_are_checked(tmp_path: Path):
    assert accordant.build(LEADERS, output=tmp_path, jobs=1, cache=False).ok
    module = tmp_path / "leaders.py"
    assert "reached(" not in module.read_text(encoding="utf-8")
    assert accordant.simulate(module, spec=LEADERS, seeds=5, jobs=1).ok
    wrong = "forall s: Server, n: int: reached(s, n) implies n <= len(s.log)"
    spec = written(tmp_path, f"{TEXT}safety wrong: {wrong}\n")
    assert not accordant.simulate(module, spec=spec, jobs=1).ok


def test_the_formatter_keeps_a_history():
    untidy = TEXT.replace("history led(t: Term,", "history  led( t:Term ,")
    assert formatted(Source("spec.accord", untidy), Diagnostics()) == TEXT


def test_history_is_still_a_name():
    text = TEXT.replace("log", "history") + "history empty(s: Server): s.history = []\n"
    assert {"empty", "Server.history"} <= {symbol.name for symbol in compiled(text).model.symbols}


@pytest.mark.parametrize(
    ("more", "message"),
    [
        ("history h(n: int): exists s: Server: n > len(s.log)", "infinitely many values of `n`"),
        ("history h(l: list Command): len(l) = 1", "infinitely many values of `l`"),
        ("history h(v: set Server): v = {}", "can't have a parameter of type set Server"),
        ("history h: h", "defined recursively"),
        ("assume a: elected", "changes while the protocol runs"),
        ("role R:\n    on start when elected: pass", "is a history, and code can't use it"),
        ("safety s: forall s: Server, n: int: reached(s, n)", "ranges over all integers"),
        ("network fifo\nhistory h: pending Copy(_, _)", "can't record `pending Copy(_, _)`"),
    ],
)
def test_errors(more: str, message: str):
    with pytest.raises(SpecError) as raised:
        compiled(f"{TEXT}{more}\n")
    assert message in str(raised.value)


def test_a_history_of_a_finished_model_is_printed_as_a_call():
    model = compiled().model
    term = next(symbol for symbol in model.symbols if symbol.name == "Server.term")
    node, value = Var("s", term.arguments[0]), Var("t", term.result)
    model, symbol = with_history(model, "was_at", (node, value), equal(Apply(term, (node,)), value))
    assert validate(model) == []
    assert (
        FormulaPrinter(model).render(Apply(symbol, (node, value)), {node: "a", value: "b"})
        == "was_at(a, b)"
    )


@pytest.mark.ci
def test_found_histories_and_definitions_extend_a_spec(tmp_path: Path):
    one, cache = compiled(), Cache(tmp_path)
    found = (
        Declaration("was_at", "history was_at(s: Server, t: Term):\n    s.term = t\n"),
        Declaration("began", "definition began(s: Server):\n    was_at(s, zero)\n"),
        Declaration("all_began", "invariant all_began:\n    forall s: Server: began(s)\n"),
    )
    names = [p.name for p in extended(one, found).model.properties]
    assert {"all_began", "history was_at", "history led"} <= {*names}
    keep(one.model, found, cache)
    assert remembered(one, cache) == found


@pytest.mark.parametrize("name", ["len", "led", "entries"])
def test_a_found_name_cannot_change_what_the_spec_says(name: str):
    with pytest.raises(ValueError, match="already uses"):
        extended(compiled(), [Declaration(name, f"definition {name}(n: int):\n    true\n")])


@pytest.mark.slow
def test_an_upgrade_is_proved_with_histories(tmp_path: Path):
    old = written(tmp_path, TEXT, "old.accord")
    new = written(tmp_path, TEXT.replace("    timer elect", "    count: int\n    timer elect"))
    assert accordant.verify(new, previous=[old], jobs=1, cache=False).ok
