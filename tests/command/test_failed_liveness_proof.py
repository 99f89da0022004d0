"""A liveness proof that fails is reported, however the model check after it ends."""

import re

import accordant
import pytest

from tests.command.running import run
from tests.command.test_time_limit import hang_in
from tests.modelcheck.test_unfinished_liveness import ECHO, WRONG_PROOF

pytestmark = pytest.mark.ci

MODEL_CHECK = "modelcheck.liveness.eventually.decide_eventually"
FAILURE = "fails: `always` in line 15 does not follow"


@pytest.fixture(params=["", "safety fine: forall n: Node: n.asked implies requested Go at n\n"])
def spec(request, tmp_path):
    path = tmp_path / "echo.accord"
    path.write_text(ECHO + WRONG_PROOF + request.param)
    return path


def test_it_is_shown_at_once_and_at_an_interrupt(spec, monkeypatch):
    previews = []

    def watch(event):
        if event.provisional is not None:
            previews.append(event.provisional())

    def interrupt(*given, **named):
        raise KeyboardInterrupt

    monkeypatch.setattr(f"accordant.{MODEL_CHECK}", interrupt)
    with pytest.raises(KeyboardInterrupt):
        accordant.verify(spec, jobs=1, cache=False, progress=watch)
    assert any(f"The proof of live {FAILURE}" in text and "  state " in text for text in previews)
    result = run("verify", spec, "--jobs", "1", "--no-cache")
    assert result.code == 130
    assert f"its proof {FAILURE}" in result.out


def test_it_survives_the_time_limit_which_names_the_model_check(spec, monkeypatch):
    hang_in(monkeypatch, MODEL_CHECK)
    result = run("verify", spec, "--jobs", "1", "--no-cache")
    assert result.code == 3
    assert re.search(rf"live +unknown: out of time\n +its proof {FAILURE}", result.out)
    assert result.out.count("its proof") == 1
    assert "the time limit was reached (checking liveness of live)" in result.out


@pytest.mark.slow
def test_progress_names_only_what_is_running(tmp_path):
    path = tmp_path / "echo.accord"
    path.write_text(ECHO + WRONG_PROOF)
    events = []
    accordant.verify(path, jobs=1, cache=False, progress=events.append)
    messages = [event.message for event in events]
    phases = {text.partition(":")[0] for text in messages if " states with " in text}
    assert phases == {"checking liveness of live"}
    assert not any("delays" in text for text in messages)


def test_a_refuted_claim_is_quoted_without_its_proof(tmp_path):
    path = tmp_path / "echo.accord"
    path.write_text(ECHO.replace("heard := true", "heard := false") + WRONG_PROOF)
    (claim,) = accordant.verify(path, jobs=1, cache=False).data["eventualities"]
    assert "eventually live: forall n: Node: n.asked leads to n.heard" in claim["witness"].values()
