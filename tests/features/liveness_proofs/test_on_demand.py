"""A claim `on demand` is checked when it is asked for, and otherwise reported as left out."""

import time

import accordant
import pytest
from accordant.pipeline.proof.liveness import liveness_proof

from .test_rule import FALSE, HANDSHAKE

pytestmark = pytest.mark.ci

SAFETY = "safety asked: forall c: Client: c.joined implies sent Welcome to c\n"


def written(folder, text, words="on demand"):
    assert text.count("eventually joins") == 1
    text = text.replace("eventually joins", f"{SAFETY}eventually joins {words}")
    (path := folder / "spec.accord").write_text(text)
    return path


@pytest.mark.slow
def test_a_false_claim_is_left_out_with_a_note_until_it_is_named(tmp_path):
    spec = written(tmp_path, FALSE["sent once"])
    whole = accordant.verify(spec, jobs=1)
    assert (whole.status, whole.data["eventualities"]) == ("proved", [])
    assert [f["name"] for f in whole.data["findings"] if f["kind"] == "on_demand"] == ["joins"]
    assert "--only joins`" in whole.text
    assert accordant.verify(spec, only="joins", jobs=1).exit_code == 1


@pytest.mark.slow
def test_its_proof_is_checked(tmp_path):
    spec = written(tmp_path, HANDSHAKE, "on  demand when stable")
    result = accordant.verify(spec, only="joins", check=True, jobs=1)
    assert (result.status, result.claim("joins").status) == ("proved", "proved")


@pytest.mark.regression
def test_a_slow_proof_leaves_time_to_show_that_it_is_not_vacuous(tmp_path, monkeypatch):
    clock, reduced, occurs, left = (
        time.monotonic,
        liveness_proof.reduced,
        liveness_proof._occurs,
        [],
    )

    def slowly(*arguments):
        monkeypatch.setattr(time, "monotonic", lambda: clock() + 100)
        return reduced(*arguments)

    monkeypatch.setattr(liveness_proof, "reduced", slowly)
    monkeypatch.setattr(
        liveness_proof, "_occurs", lambda *a: left.append(a[-1].remaining) or occurs(*a)
    )
    spec = written(tmp_path, HANDSHAKE)
    result = accordant.verify(spec, only="joins", search=60, timeout=900, jobs=1)
    assert result.claim("joins").status == "proved"
    assert left[0] > 0


def test_a_certificate_does_not_cover_it(tmp_path):
    spec, file = written(tmp_path, HANDSHAKE), tmp_path / "proof.json"
    accordant.verify(spec, certificate=file, jobs=1)
    assert accordant.check_proof(file, spec=spec, jobs=1).data["uncovered"] == ["eventually joins"]


@pytest.mark.slow
def test_the_simulator_checks_it_when_asked_and_replays_the_stall(tmp_path):
    accordant.build(written(tmp_path, FALSE["sent once"]), output=tmp_path, unproved=True)
    module, saved = tmp_path / "spec.py", tmp_path / "stuck.json"
    assert accordant.simulate(module, seeds=20, jobs=1).exit_code == 0
    assert accordant.simulate(module, seeds=20, jobs=1, on_demand=True, save=saved).exit_code == 1
    assert accordant.simulate(module, replay=saved).exit_code == 1
    with pytest.raises(accordant.UsageError, match="leave out liveness"):
        accordant.simulate(module, on_demand=True, safety_only=True)


@pytest.mark.regression
def test_a_module_with_other_delays_than_its_spec_does_not_pass(tmp_path):
    spec = written(tmp_path, HANDSHAKE)
    accordant.build(spec, output=tmp_path, unproved=True)
    module, options = tmp_path / "spec.py", {"seeds": 20, "jobs": 1}
    assert accordant.simulate(module, on_demand=True, **options).exit_code == 0
    spec.write_text(spec.read_text().replace("timer retry", "timer retry after 5 to 9"))
    result = accordant.simulate(module, on_demand=True, **options)
    assert result.exit_code == 3
    assert "build it again" in result.text
    assert accordant.simulate(module, **options).exit_code == 0


def test_infer_says_that_it_skips_the_claim(tmp_path):
    result = accordant.infer(written(tmp_path, HANDSHAKE), jobs=1)
    assert "joins has no inferred proof: it is `on demand`" in result.text
