"""A cluster that breaks what its spec assumes is refused, in the words of the spec."""

import re
from typing import Any

import pytest
from accordant.emit import emit

from tests.emit.building import compiled_text, loaded_text

SPEC = """\
protocol Assuming
role Node
parameter f:
    (3 * f < total Node      # most are right
        or f = 7) and f != 8
    \"\"\"How many may lie.\"\"\"
parameter spare: not spare = f
byzantine at most f - 1 of Node
"""
assuming = loaded_text(
    emit(compiled_text(SPEC), spec_path="assuming.accord", proved=True), "emitted_assuming"
)
BROKEN = "the cluster breaks an assumption of the spec: "


def cluster(nodes: int, f: int, spare: int = 0) -> Any:
    return assuming.Cluster(node=tuple(f"n{number}" for number in range(nodes)), f=f, spare=spare)


@pytest.mark.parametrize(("nodes", "f"), [(4, 1), (7, 2), (1, 7)])
def test_what_is_assumed_may_be(nodes: int, f: int) -> None:
    assert cluster(nodes, f).f == f


@pytest.mark.parametrize(
    ("numbers", "message"),
    [
        ((3, 1), f"{BROKEN}`parameter f: (3 * f < total Node or f = 7) and f != 8`"),
        ((25, 8), f"{BROKEN}`parameter f: (3 * f < total Node or f = 7) and f != 8`"),
        ((4, 1, 1), f"{BROKEN}`parameter spare: not spare = f`"),
        ((4, -1), "the parameter f is 0 or more"),
        ((4, 1, -1), "the parameter spare is 0 or more"),
        ((4, 0, 1), f"{BROKEN}`byzantine at most f - 1 of Node`, which is less than 0"),
    ],
)
def test_what_is_not_assumed_is_refused(numbers: tuple[int, ...], message: str) -> None:
    with pytest.raises(ValueError, match=f"^{re.escape(message)}$"):
        cluster(*numbers)


def test_there_are_the_nodes_that_the_spec_speaks_of() -> None:
    source = compiled_text("protocol Free\nrole Master single\nrole Worker\n")
    free = loaded_text(emit(source, spec_path="free.accord", proved=True), "emitted_free")
    assert free.Cluster(master=("m",), worker=("w",))
    for masters, workers, message in (
        (("m", "n"), ("w",), "the role `Master` has exactly one node"),
        ((), ("w",), "the role `Master` has exactly one node"),
        (("m",), (), "the role `Worker` needs at least one node"),
        (("m",), ("w", "w"), "two nodes have the same name"),
        (("m",), ("m",), "two nodes have the same name"),
    ):
        with pytest.raises(ValueError, match=message):
            free.Cluster(master=masters, worker=workers)
