"""A list variable is appended to in place, and is still an immutable tuple to its readers."""

import tracemalloc
from pathlib import Path
from typing import Any

import accordant
import pytest
from accordant_runtime.load import load

SPEC = """\
protocol Journal
request Add(item: int)
request Drop
output Seen(before: list int, after: list int, tail: list int)
request Show(item: int)
output Last(item: int)
role Node single:
    durable {name}: list int = [7]
    on request Add(item):
        {name} += item
        output Last({name}[len({name}) - 1])
    on request Show(item):
        let earlier = {name}
        {name}.append(item)
        output Seen(earlier, {name}, {name}[1:])
    on request Drop: {name} := {name}[1:]
"""


def built(folder: Path, name: str = "log") -> tuple[Any, Any]:
    (folder / "journal.accord").write_text(SPEC.format(name=name))
    module: Any = load(
        accordant.build(folder / "journal.accord", output=folder, unproved=True).path
    )
    return module, module.Node("n", module.Cluster(node=("n",)))


@pytest.mark.parametrize("name", ["log", "property", "tuple"])
def test_values_that_were_read_do_not_change(tmp_path: Path, name: str) -> None:
    module, node = built(tmp_path, name)
    attribute, writes = node.VARIABLES[name], []
    first = getattr(node, attribute)
    for request in (module.Add(1), module.Drop(), module.Add(2), module.Show(3)):
        persist, *rest = node.request(request)
        writes += persist.writes
    assert rest == [module.Tell(module.Seen((1, 2), (1, 2, 3), (2, 3)))]
    assert (first, getattr(node, attribute)) == ((7,), (1, 2, 3))
    assert getattr(module.Node("n", node.cluster, writes), attribute) == (1, 2, 3)


@pytest.mark.ci
def test_an_append_does_not_copy_the_list(tmp_path: Path) -> None:
    module, node = built(tmp_path)
    node.log = tuple(range(100_000))
    node.request(module.Add(1))  # makes room for more
    tracemalloc.start()
    try:
        node.request(module.Add(2))
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak < 80_000  # a copy takes 800,000 bytes
    assert node.log[-2:] == (1, 2)
