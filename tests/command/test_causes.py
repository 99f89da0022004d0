"""An unknown verdict has an enumerated cause, and nothing is decided by its wording."""

import ast
from pathlib import Path
from typing import get_args

import accordant
import pytest
from accordant.describe.proofs.verify import verification
from accordant.document import proofs
from accordant.document.schema import encode
from accordant.frontend import compile_file
from accordant.modelcheck.scenarios.check import is_late
from accordant.prove.stopped_checks import cut_short
from accordant.report.text.obligations import undecided
from accordant.verdict import (
    Cause,
    Obligation,
    ObligationResult,
    Report,
    ScenarioResult,
    Unknown,
)

SOURCE = Path(accordant.__file__).parent

LAMP = """protocol Lamp
request Press
role Bulb never crashes:
    lit: bool
    seen: bool
    timer tick
    on request Press:
        lit := true
        arm tick
    on timeout tick: seen := true
safety in_order: forall b: Bulb: b.seen implies b.lit
eventually noticed: forall b: Bulb: b.lit leads to b.seen
scenario pressed:
    with b: Bulb
    expect b.lit
"""

MISLEADING = "out of time in the solver with a full link; raise --liveness-states"


def _calls_without_cause(path: Path) -> list[str]:
    tree = ast.parse(path.read_text("utf-8"))
    modules = {"accordant.verdict", "accordant.modelcheck.liveness.fairness.reductions"}
    imports = (one for one in ast.walk(tree) if isinstance(one, ast.ImportFrom))
    imported = {name.name for one in imports if one.module in modules for name in one.names}
    return [
        f"{path.relative_to(SOURCE)}:{call.lineno}"
        for call in ast.walk(tree)
        if isinstance(call, ast.Call)
        and isinstance(call.func, ast.Name)
        and call.func.id in imported & {"Unknown", "Omission"}
        and all(keyword.arg != "cause" for keyword in call.keywords)
    ]


@pytest.mark.ci
def test_every_unknown_in_the_source_gives_a_cause() -> None:
    texts = {path: path.read_text("utf-8") for path in SOURCE.rglob("*.py")}
    paths = [path for path, text in texts.items() if "Unknown(" in text or "Omission(" in text]
    assert len(paths) > 20
    assert [call for path in paths for call in _calls_without_cause(path)] == []


def test_documents_have_the_same_causes() -> None:
    assert set(get_args(proofs.Cause)) == {cause.value for cause in Cause}


@pytest.fixture
def lamp(tmp_path: Path) -> Path:
    (tmp_path / "lamp.accord").write_text(LAMP)
    return tmp_path / "lamp.accord"


@pytest.mark.ci
def test_the_wording_of_a_reason_decides_nothing(lamp: Path) -> None:
    model = compile_file(lamp).model
    obligation = Obligation("preserved", "in_order", model.actions[0])

    def decisions(verdict: Unknown) -> tuple[object, ...]:
        results = (ObligationResult(obligation, verdict, 0.0),)
        document = verification(Report(model, (), (), results, (), (), (), 0.0), str(lamp))
        assert encode(document)["obligations"][0]["cause"] == verdict.cause.value
        return (
            verdict.is_at_limit,
            is_late(ScenarioResult(model.scenarios[0], verdict)),
            cut_short(verdict, "noticed", "stopped").cause,
            document.status,
            [line.replace(verdict.reason, "") for line in undecided(document)],
        )

    for cause in Cause:
        plain = Unknown("some other words", cause=cause)
        assert decisions(plain) == decisions(Unknown(MISLEADING, cause=cause))


@pytest.mark.parametrize("cause", [Cause.TIME, Cause.MEMORY, Cause.STATES, Cause.STOPPED_EARLY])
def test_a_check_at_its_limit_is_known_as_such_in_any_words(cause: Cause) -> None:
    assert Unknown("some other words", cause=cause).is_at_limit
    assert not Unknown(MISLEADING, cause=Cause.UNTESTED).is_at_limit


@pytest.mark.ci
def test_the_report_gives_the_cause_of_an_unknown_liveness_claim(lamp: Path) -> None:
    result = accordant.verify(lamp, only=["noticed"], liveness_states=1, jobs=1, cache=False)
    (claim,) = result.data["eventualities"]
    assert (claim["status"], claim["cause"]) == ("unknown", "too_many_states")
