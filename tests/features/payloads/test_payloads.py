"""What a list or `int` needs to replace an opaque type: keys, questions, timers, tasks' locals."""

import asyncio
from pathlib import Path

import pytest
from accordant.diagnostics import Source, SpecError
from accordant.frontend import compile_source
from accordant.modelcheck.explore.breadth_first import EvaluatedVisit
from accordant.pipeline.files.modules import module_of

from benchmarks.sample_instance import instance
from tests.embedding.shops import cluster_file, node
from tests.fuzz.cases import compiled
from tests.fuzz.opinions import Outcome
from tests.fuzz.proofs import Quick
from tests.fuzz.services import Comparison

TALLY, LEDGER = (Path(__file__).with_name(f"{n}.accord").read_text() for n in ("tally", "ledger"))


def proved(report):
    return {one.property.name for one in report.properties if one.status == "proved"}


@pytest.mark.slow
def test_the_model_the_interpreter_and_the_code_agree_on_list_keys():
    spec = compiled(TALLY + "safety wrong: forall p: list int: Counter.counts[p] <= 0\n")
    comparison = Comparison(spec, Outcome(0))
    comparison.code()
    comparison.validator()
    assert comparison.counts["steps of code that the interpreter takes"] > 20
    assert comparison.counts["modules validated"] == 1
    assert proved(Quick(spec.model, None).report()) == {"counted", "natural"}


@pytest.mark.parametrize(("index", "broken"), [(0, []), (1, ["index in range at line 7"])])
def test_a_search_tries_the_condition_of_a_clear_on_stored_list_keys(index, broken):
    model = compiled(
        "protocol P\nrequest Put(p: list bool)\nrequest Wipe\nrole N single:\n"
        "    m: map list bool to option bool\n    on request Put(p): m[p] := some true\n"
        f"    on request Wipe: clear m[p] where p != [] and p[{index}]\n"
    ).model
    _, found = EvaluatedVisit(model, instance(model, {"list bool": 1})).run(100)
    assert [name for name, _ in found] == broken


@pytest.mark.ci
def test_a_node_keeps_list_keys_across_a_restart(tmp_path):
    module = module_of(compiled(TALLY).protocol)
    file = cluster_file(tmp_path, module, {})

    async def add(*paths):
        answers = {"extend": lambda question: [*question.path, 0]}
        async with asyncio.timeout(60), node(file, "c1", module, answers=answers) as one:
            counts = [(await one.call(module.Add(path), module.Counted)).n for path in paths]
            while (1, 2) not in one.host.code.longer:
                await asyncio.sleep(0.005)
            return counts, one.host.code.longer[1, 2]

    assert asyncio.run(add([1, 2], [], (1, 2))) == ([1, 1, 2], (1, 2, 0))
    assert asyncio.run(add([], [1], [1, 2])) == ([2, 1, 3], (1, 2, 0))


@pytest.mark.slow
def test_a_local_with_a_default_is_none_while_it_is_out_of_scope():
    spec = compiled(LEDGER)
    comparison = Comparison(spec, Outcome(0))
    comparison.lockstep(200)
    comparison.code()
    true = {"kept", "absent", "a_default_is_no_answer"}
    assert proved(Quick(spec.model, None).report()) == true
    assert comparison.false.keys() == {one.name for one in spec.model.properties} - true


@pytest.mark.parametrize(
    ("declaration", "message"),
    [
        ("const prices: map list int to int", "a constant's keys can't hold lists"),
        ("ghost seen: map list int to bool = true", "list keys can't begin with `true`"),
        ("ghost seen: map list set int to bool", "key of a map can't be of type list set int"),
    ],
)
def test_what_no_table_can_hold_is_refused(declaration, message):
    with pytest.raises(SpecError) as error:
        compile_source(Source("tally.accord", f"{TALLY}{declaration}\n"))
    assert message in error.value.diagnostics[0].message
