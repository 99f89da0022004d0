"""Instances of one model share their compiled actions, and still take their own steps."""

import random

import pytest
from accordant.finite.steps.successors import initial_structure, machine
from accordant.inference.sampling import sizes
from accordant.inference.sampling.samples import _rigid
from accordant.native import templates
from accordant.native.roam import Roamer

from tests.compiling import compile_spec


def test_numbers_and_tables_become_constants():
    text, constants = templates.template("{int v7=0;if(T3[v7*12]&0x7ull)END(5);}", {"T3": [8, 9]})
    assert text == "{int v0=0;if((k+k[0])[v0*((int)k[1])]&((u64)k[2]))END(0);}"
    assert list(constants) == [3, 12, 7, 8, 9]


@pytest.mark.ci
@pytest.mark.slow(but=["raft_election"])
@pytest.mark.parametrize("name", ["lineage", "raft_election", "shard_transfer"])
def test_shared_actions_take_only_the_steps_of_each_instance(name, monkeypatch):
    model = compile_spec(f"specs/{name}.accord").model
    compile_, compiled = templates._compile, []
    monkeypatch.setattr(templates, "_compiled", {})
    monkeypatch.setattr(templates, "_compile", lambda *a: compiled.extend(a[1]) or compile_(*a))
    scopes = sizes.samples(model, sizes.first(model))
    for scope in scopes:
        state = initial_structure(model, next(_rigid(model, scope, 1, random.Random(0))))
        roamer = Roamer(model, state)
        for seed in range(12):
            steps = {roamer.pack([after]): after for *_, after in machine(model).successors(state)}
            taken = roamer.roam(seed, roamer.pack([state]), 1, 1, 1)
            state = steps[taken] if taken else state
    assert len(scopes) > 2
    assert len(compiled) < 2 * len(roamer._loaded)
