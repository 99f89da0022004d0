"""Each step that the code of a random spec takes is a step of its model."""

from collections.abc import Iterator
from itertools import islice
from random import Random
from typing import Any

import pytest
from accordant.conformance import Monitor
from accordant_runtime.constants import draw_cluster
from accordant_runtime.contract import Module, shared_fields
from accordant_runtime.membership import ClusterError, make_cluster
from accordant_runtime.simulation.faults import Faults, Latency
from accordant_runtime.simulation.simulator import simulate
from msgspec.structs import replace

from tests.end_to_end.compiling import Built, build
from tests.end_to_end.declarations import (
    WITH_DATA,
    WITH_INTEGERS,
    WITH_ROUTINES,
    WITH_SHORT_FORMS,
    WITH_SYSTEMS,
)
from tests.end_to_end.specs import specs

FAULTS = Faults(
    latency=Latency(500, 20_000),
    loss=0.03,
    duplication=0.05,
    delay=0.05,
    crash_interval=100,
    down_range=(5, 30),
    torn=0.5,
    skew=0.1,
    pause_interval=100,
)


def drawn(module: Module, cluster: Any, seed: int) -> Any:
    """Return the cluster with random shared constants."""
    free = shared_fields(module)
    return draw_cluster(module, cluster, {}, Random(seed), free)[0] if free else cluster


def mismatches(built: Built, seeds: range) -> Iterator[object]:
    """Yield where code and model differ. Whether random properties hold is of no interest."""
    module, model = built.module(), replace(built.model, properties=())
    quorum = model.quorums[0].of.name
    sizes = {role.name: 2 for role in model.roles if not role.single}
    sizes |= {quorum: 3, "f": 1}
    for seed in seeds:
        monitor = Monitor(model)
        try:
            cluster = drawn(module, make_cluster(module, sizes), seed)
            simulate(module, cluster, seed, steps=120, faults=FAULTS, observer=monitor)
        except ClusterError:  # what is assumed of constants can't be met
            return
        yield from (v for v in monitor.violations if v.kind == "mismatch")


def check(first: int, count: int, seeds: range) -> None:
    for seed, text in islice(specs(first), count):
        built = build(text)
        assert built is not None, f"the checker refuses spec {seed}:\n{text}"
        assert not list(mismatches(built, seeds)), f"spec {seed}:\n{text}"


@pytest.mark.slow
@pytest.mark.parametrize(
    "first",
    [0, 1000, 50_000, WITH_INTEGERS, WITH_ROUTINES, WITH_SHORT_FORMS, WITH_DATA, WITH_SYSTEMS],
)
def test_code_takes_the_steps_of_its_model(first: int) -> None:
    check(first, 12, range(2))


COMPARISONS = """\
protocol Comparisons
parameter f: f < total Node
quorum Majority of Node: 2 * size > total
counter Level
request Try(a: int, b: int, x: Level, y: Level)
output Seen(less: bool, at_most: bool, more: bool, at_least: bool)
role Node:
    on request Try(a, b, x, y):
        output Seen(a < b, a <= b, a > b, a >= b)
        output Seen(x < y, x <= y, x > y, x >= y)
"""


def test_comparisons_agree_for_equal_operands() -> None:
    """Few random specs have a step that tells `<` from `<=`."""
    assert not list(mismatches(build(COMPARISONS), range(2)))


@pytest.mark.soak("test_code_takes_the_steps_of_its_model")
@pytest.mark.parametrize(
    "first", [*range(10_000, 20_000, 1000), 51_000, 52_000, WITH_SYSTEMS + 1000]
)
def test_code_takes_the_steps_of_its_model_often(first: int) -> None:
    check(first, 100, range(3))
