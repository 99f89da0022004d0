"""Public specifications, written again in Accordant. Each spec's docstring names its source.

Every spec is refuted once one line is changed, and simulated with conformance checking. All are
proved except CCF's Raft, which is only model checked in the instances named here.
"""

import json
from pathlib import Path

import accordant
import pytest

from tests.survey.cases import ALL, CASES, CCF, ETCD, PROVED, TWO_LEADERS, Case
from tests.thorough import examples

QUICK = {"lock_service", "suzuki_kasami", "counted_commit"}
CCF_INSTANCES = [
    {"Server": 3, "Term": 3, "int": 2, "list": 2},
    {"Server": 2, "Term": 3, "int": 3, "list": 3},
]


def each(cases: list[Case]) -> pytest.MarkDecorator:
    return pytest.mark.parametrize(
        "case",
        [
            pytest.param(case, id=case.name, marks=() if case.name in QUICK else pytest.mark.slow)
            for case in cases
        ],
    )


def test_every_spec_has_a_case() -> None:
    assert {case.path for case in ALL} == set(Path(__file__).parent.glob("*.accord"))


@pytest.mark.slow
@each(PROVED)
def test_the_spec_is_proved(case: Case, proofs: Path) -> None:
    result = accordant.verify(case.path, infer=False, timeout=1800, jobs=1, cache=proofs)
    assert result.status == "proved", result.text
    assert result.claim(case.claim).status == "proved"


@pytest.mark.slow
@each(CASES)
def test_one_wrong_line_is_refuted(case: Case, tmp_path: Path, proofs: Path) -> None:
    path = tmp_path / case.path.name
    path.write_text(case.wrong_variant() + case.scenario(), encoding="utf-8")
    result = accordant.verify(path, only=["exposed", case.claim], infer=False, jobs=1, cache=proofs)
    assert result.status == "refuted", result.text
    assert result.claim(case.claim).status == "refuted"


@pytest.mark.slow
@pytest.mark.parametrize("size", CCF_INSTANCES, ids=["three servers", "longer logs"])
def test_ccf_has_no_violation_in_a_completely_explored_instance(size: dict[str, int]) -> None:
    result = accordant.explore(CCF.path, size=size)
    assert result.status == "holds", result.text
    assert [instance.complete for instance in result.instances] == [True]


@pytest.mark.slow
def test_one_wrong_line_of_ccf_is_refuted_in_the_same_instance(tmp_path: Path) -> None:
    path = tmp_path / CCF.path.name
    path.write_text(CCF.wrong_variant(), encoding="utf-8")
    result = accordant.explore(path, size=CCF_INSTANCES[0])
    assert (result.status, result.violated) == ("refuted", CCF.claim), result.text


@each([ETCD])
def test_one_wrong_line_elects_two_leaders(case: Case, tmp_path: Path) -> None:
    path = tmp_path / case.path.name
    path.write_text(case.wrong_variant(), encoding="utf-8")
    module = accordant.build(path, output=tmp_path, unproved=True)
    replay = tmp_path / "schedule.json"
    header = {"spec_sha256": accordant.load(module).SPEC_SHA256, "parameters": {}, "constants": {}}
    replay.write_text(json.dumps(header | TWO_LEADERS), encoding="utf-8")
    run = accordant.simulate(module, replay=replay, spec=path)
    assert run.status == "violation", run.text
    assert case.claim in str(run.violation)


@pytest.mark.ci
@pytest.mark.slow(but=["suzuki_kasami"])
@pytest.mark.parametrize("case", ALL, ids=lambda case: case.name)
def test_the_generated_code_conforms(case: Case, tmp_path: Path) -> None:
    module = accordant.build(case.path, output=tmp_path, unproved=True)
    run = accordant.simulate(module, nodes=case.nodes, seeds=examples(3), spec=case.path, jobs=1)
    assert run.status == "no violation", run.text
