"""The monitor finds with incremental evaluation what it finds with full evaluation."""

import math
from contextlib import suppress
from itertools import islice

import pytest
from accordant.conformance import CheckingError, Monitor
from accordant.finite.runs.incremental import Properties
from accordant_runtime.membership import ClusterError, make_cluster
from accordant_runtime.simulation.simulator import simulate

from tests.end_to_end import declarations
from tests.end_to_end.compiling import build
from tests.end_to_end.specs import specs
from tests.end_to_end.test_code_is_model import FAULTS, drawn
from tests.flawed import cases
from tests.runtime.building import PAXOS, PAXOS_SIZES, model_of, module_of
from tests.runtime.test_checking import GATE, MUTANTS

pytestmark = pytest.mark.ci


class Continuing(Monitor):
    """Notes each false property with its step and goes on, so that a run shows many."""

    def __init__(self, model, patience):
        super().__init__(model)
        self.properties = Properties(self._machine, self._checked, patience)
        self.false = []

    def _report(self, kind, name, detail):
        if kind == "property":
            self.false.append((self.step, name))
        else:
            super()._report(kind, name, detail)


def compared(module, model, sizes, seeds, **options):
    """Return the violations of some runs, which both ways of evaluation must agree on."""
    found, monitors = [], (Continuing(model, math.inf), Continuing(model, 0))
    for seed in seeds:
        cluster, results = drawn(module, make_cluster(module, sizes), seed), []
        for monitor in monitors:
            monitor.false.clear()
            run = simulate(module, cluster, seed, observer=monitor, record=True, **options)
            results.append(([*monitor.false, *monitor.violations], run.schedule))
        assert results[0] == results[1], f"seed {seed}"
        found += results[0][0]
    return found


def flawed(case, seeds):
    module, model = cases.module(case.path), cases.compiled(case.path).model
    sizes = {"f": 1, **case.sizes} if "f" in module.CLUSTER_FIELDS else case.sizes
    return compared(module, model, sizes, seeds, steps=200)


QUICK = ("paxos_deaf_proposer", "paxos_half_quorum", "two_phase_commit_majority")


@pytest.mark.slow
@pytest.mark.parametrize("case", [c for c in cases.CASES if c.name in QUICK], ids=lambda c: c.name)
def test_flawed_specs(case):
    assert flawed(case, range(6))


@pytest.mark.slow(but=["one_phase_paxos"])
@pytest.mark.parametrize("case", cases.CASES, ids=lambda case: case.name)
def test_all_flawed_specs(case):
    flawed(case, range(10, 16))


@pytest.mark.slow(but=["spec3-self.in_doubt.add(transaction)-pass"])
@pytest.mark.parametrize(("spec", "old", "new"), MUTANTS[::2])
def test_mutated_modules(spec, old, new):
    module, model = module_of(spec, ((old, new),)), model_of(spec)
    sizes = PAXOS_SIZES if spec == PAXOS else {}
    assert any(compared(module, model, sizes, range(n, n + 5), steps=200) for n in range(0, 60, 5))


def test_steps_that_are_taken_again_for_a_new_value():
    built = build(GATE.replace("v in welcome", "v not in welcome"))
    assert compared(built.module(), built.model, {"Gate": 1}, range(5), steps=30)


def random_specs(first, count):
    found = 0
    for seed, text in islice(specs(first, properties=8), count):
        built = build(text)
        sizes = {role.name: 2 for role in built.model.roles if not role.single}
        sizes |= {built.model.quorums[0].of.name: 3, "f": 1}
        print("spec", seed)
        with suppress(ClusterError, CheckingError):  # unsatisfiable assumptions; too many sets
            module = built.module()
            found += len(compared(module, built.model, sizes, range(2), steps=80, faults=FAULTS))
    return found


FIRSTS = [0, *(value for name, value in vars(declarations).items() if name.startswith("WITH_"))]


@pytest.mark.slow
@pytest.mark.parametrize("first", [0, declarations.WITH_DATA, declarations.WITH_SYSTEMS])
def test_random_specs(first):
    assert random_specs(first, 4)


@pytest.mark.soak("test_random_specs")
@pytest.mark.parametrize("first", FIRSTS)
def test_many_random_specs(first):
    assert random_specs(first + 100, 40)


@pytest.mark.slow
def test_a_step_does_not_evaluate_everything_again():
    module, monitor = module_of(PAXOS), Continuing(model_of(PAXOS), 0)
    cluster = make_cluster(module, PAXOS_SIZES)
    simulate(module, cluster, 0, steps=1, observer=monitor)
    calls = []
    for one in monitor.properties._properties:
        one.holds = lambda state, holds=one.holds: calls.append(monitor.step) or holds(state)
    simulate(module, cluster, 1, steps=200, observer=monitor)
    assert set(calls) == {0, monitor.step}
