"""The checker's shortcuts, a single pass and shared lists of nodes, change no result."""

from pathlib import Path

import pytest
from accordant.diagnostics import Source, SpecError
from accordant.frontend import compile_file, compile_source
from accordant.typecheck import protocol
from accordant.typecheck.names.symbols import Symbols
from accordant.typecheck.tree import checked
from accordant.typecheck.tree import find_nodes as search

TASK = """protocol Counting
request Add
service Db:
    durable count: int
    operation add():
        count += 1
role Api:
    async on request Add:
        await Db.add()
invariant waits: forall n: Api: n.Add.awaits = Db.add implies Db.count >= 0
"""

MESSAGE = """protocol Pinging
message Ping
role A:
    on start:
        broadcast Ping to B
role B:
    on Ping:
        pass
"""


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (TASK, 1),
        (f"{TASK}definition busy(n: Api): n.Add.awaits = Db.add\n", 2),
        (f"{TASK}definition late(n: Api): delayed(Db.add())\n", 2),
        (MESSAGE, 2),
    ],
    ids=["task", "early awaits", "early delayed", "message"],
)
def test_a_second_pass_is_made_only_where_it_matters(monkeypatch, text, expected):
    passes = []
    gather = protocol.gather

    def counted(*arguments):
        passes.append(arguments)
        return gather(*arguments)

    monkeypatch.setattr(protocol, "gather", counted)
    found = compile_source(Source("spec", text))
    assert len(passes) == expected
    monkeypatch.setattr(Symbols, "is_provisional", True)
    assert compile_source(Source("spec", text)) == found


def test_an_error_in_a_postponed_property_hides_those_about_channels():
    def lines(text):
        with pytest.raises(SpecError) as error:
            compile_source(Source("spec", text))
        return [one.span.line for one in error.value.diagnostics]

    text = f"{MESSAGE}safety way: forall a: A: not sent Ping to a\n"
    assert lines(text) == [9]
    assert lines(f"{text}safety wrong: missing\n") == [10]


@pytest.mark.slow
def test_a_search_finds_the_nodes_of_a_walk_in_its_order():
    spec = compile_file(Path(__file__).parents[1] / "specs/all_constructs.accord").protocol
    whole, *below = checked.walk(spec)
    assert whole is spec
    assert [*dict.fromkeys(map(id, search.nodes(spec)))] == [*dict.fromkeys(map(id, below))]
    reads = {id(node) for node in below if isinstance(node, checked.Read)}
    assert reads
    assert set(map(id, search.find(checked.Read, spec))) == reads
