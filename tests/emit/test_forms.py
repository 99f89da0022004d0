"""Each form of statement does in Python what it means in the language."""

import os
import subprocess
import sys
from itertools import product
from typing import Any

import pytest
from accordant.emit import emit
from accordant.finite.domains.quorums import evaluate_condition
from accordant.lower.protocol import lower

from tests.compiling import ROOT
from tests.emit.building import compiled_text, emitted, loaded, loaded_text

forms = loaded("tests/emit/specs/forms.accord")
SOURCE = emitted("tests/emit/specs/forms.accord")
CLUSTER = forms.Cluster(worker=("w1", "w2"))


def worker(*durable: Any) -> Any:
    return forms.Worker("w1", CLUSTER, durable)


def kept(*items: str) -> Any:
    return forms.Write("kept", (), frozenset(items))


def told(effects: list[Any]) -> list[Any]:
    return [effect.output for effect in effects if isinstance(effect, forms.Tell)]


def writes(effects: list[Any]) -> list[tuple[str, tuple[object, ...], object]]:
    assert not any(isinstance(effect, forms.Persist) for effect in effects[1:])
    if not effects or not isinstance(effects[0], forms.Persist):
        return []
    return [(write.variable, write.keys, write.value) for write in effects[0].writes]


def test_two_writes_to_one_place_are_one_with_the_last_value() -> None:
    node = worker(forms.Write("rank", (), forms.Rank(3)))
    assert writes(node.request(forms.Twice("x", "x"))) == [("place", ("x",), forms.RANK_ZERO)]
    assert writes(node.request(forms.Twice("x", "y"))) == [
        ("place", ("x",), forms.Rank(3)),
        ("place", ("y",), forms.RANK_ZERO),
    ]


def test_a_pick_takes_the_first_that_will_do() -> None:
    node = worker(kept("b", "a", "c"), forms.Write("place", ("a",), forms.Rank(5)))
    assert node.request(forms.Take()) is None  # nothing is below the rank
    node = worker(
        kept("b", "a", "c"),
        forms.Write("place", ("a",), forms.Rank(5)),
        forms.Write("rank", (), forms.Rank(2)),
    )
    assert told(node.request(forms.Take())) == [forms.Took("b")]
    assert node.kept == {"a", "c"}


def test_a_new_value_is_above_every_bound_and_ones_own() -> None:
    node = worker(forms.Write("turn", (), forms.Turn(4, "w2")))
    effects = node.request(forms.Rise(forms.Rank(7)))
    assert writes(effects) == [("rank", (), forms.Rank(8)), ("turn", (), forms.Turn(5, "w1"))]


def test_zero_belongs_to_the_first_node() -> None:
    node = worker()
    assert node.deliver(forms.Counted(forms.Turn(1, "w2"), "w2"), "w1") is None
    assert node.deliver(forms.Counted(forms.Turn(1, "w2"), "w2"), "w2") is not None
    assert node.deliver(forms.Counted(forms.TURN_ZERO, "w1"), "w1") is None  # not above
    assert "number.owner or self.cluster.worker[0]" in SOURCE


def test_a_loop_runs_over_what_was_there() -> None:
    node = worker(kept("b", "a"), forms.Write("rank", (), forms.Rank(1)))
    effects = node.request(forms.Sweep())
    assert writes(effects) == [
        ("place", ("a",), forms.Rank(1)),
        ("place", ("b",), forms.Rank(1)),
        ("kept", ("a",), False),
        ("kept", ("b",), False),
    ]
    assert told(effects) == [forms.Took("a"), forms.Took("b")]


def test_matches_bind_and_later_branches_follow() -> None:
    pair = forms.Pair("x", "y")
    node = worker(kept("x"))
    assert node.request(forms.Match(None)) is None
    assert node.request(forms.Match(forms.Pair("x", "x"))) is None
    assert told(node.request(forms.Match(pair))) == [forms.Saw("x", "y")]
    assert told(worker().request(forms.Match(pair))) == [forms.Saw("x", "x")]
    node = worker()
    node.deliver(forms.Pinged("x"), "w2")
    assert told(node.request(forms.Match(pair))) == [forms.Saw("x", "y")]


def test_a_let_keeps_a_set_as_it_was() -> None:
    node = worker()
    assert told(node.request(forms.Snapshot("x"))) == []
    assert told(node.request(forms.Snapshot("x"))) == [forms.Took("x")]


def test_nested_maps() -> None:
    node = worker(kept("k"))
    effects = node.request(forms.Nest("a", "b"))
    assert writes(effects) == [
        ("nest", ("a", "b", "a"), True),
        ("nest", ("a", "b", "b"), True),
        ("nest", ("b", "a", "k"), True),
    ]
    again = worker(*effects[0].writes)
    assert again.nest == node.nest
    node.request(forms.Keep("later"))
    assert node.nest["b"]["a"] == {"k"}  # not the same set as `kept`


def test_what_is_cleared_is_as_it_was_at_first() -> None:
    places = [forms.Write("place", (item,), forms.Rank(n)) for n, item in enumerate("dcba")]
    node = worker(kept("c"), *places)
    node.request(forms.Keep("x"))
    node.seen["x", forms.Rank(2)] = {"w2"}
    effects = node.request(forms.Forget(forms.Rank(2)))  # which is the new rank, before it looks
    assert node.place == {"c": forms.Rank(1), "b": forms.Rank(2), "a": forms.Rank(3)}
    assert writes(effects) == [("place", ("d",), forms.RANK_ZERO), ("rank", (), forms.Rank(2))]
    assert node.seen == {("x", forms.Rank(2)): {"w2"}}
    node.request(forms.Drop("c"))
    effects = node.request(forms.Forget(forms.Rank(9)))
    assert node.place == node.seen == {}
    assert writes(effects)[:-1] == [("place", (item,), forms.RANK_ZERO) for item in "ab"]
    assert [write.initial for write in effects[0].writes] == [True, True, False]


def test_of_two_writes_to_one_place_the_last_says_whether_to_keep_it() -> None:
    node = worker(forms.Write("rank", (), forms.Rank(3)))
    (persist,) = node.request(forms.Twice("x", "x"))
    assert persist.writes == (forms.Write("place", ("x",), forms.RANK_ZERO, initial=True),)
    assert node.place == {}


def test_questions_are_asked_only_where_they_matter() -> None:
    node = worker()
    confirm = forms.Confirm("x")
    assert node.request(confirm) == [forms.Ask(forms.MoodQuestion())]
    calm = {"mood": forms.Mood.CALM}
    assert node.request(confirm, calm) == [forms.Tell(forms.Felt(forms.Mood.CALM))]
    tense = {"mood": forms.Mood.TENSE}
    assert node.request(confirm, tense) == [forms.Ask(forms.Sure("x"))]
    assert node.kept == set()
    effects = node.request(confirm, {**tense, "sure": True})
    assert writes(effects) == [("kept", ("x",), True)]
    assert node.request(confirm) is None  # now it is kept, and nothing is asked


def test_effects_have_the_value_at_their_statement() -> None:
    node = worker()
    node.request(forms.Late("x"))
    effects = node.request(forms.Late("y"))
    assert effects is not None
    assert effects[1:] == [
        forms.Send("w1", forms.Pinged("y")),
        forms.Send("w2", forms.Pinged("y")),
        forms.Send("w1", forms.Pinged("x")),
    ]


def test_an_output_does_not_see_a_later_assignment() -> None:
    spec = compiled_text(
        "protocol Tickets\nrequest Take\noutput Ticket(n: int)\nrole Desk:\n    count: int\n"
        "    on request Take:\n        output Ticket(count)\n        count += 1\n"
    )
    module = loaded_text(emit(spec, spec_path="tickets.accord", proved=False), "tickets")
    desk = module.Desk("d", module.Cluster(desk=("d",)))
    assert desk.request(module.Take()) == [module.Tell(module.Ticket(0))]


def test_a_durable_state_survives_a_restart() -> None:
    spec = compiled_text(
        "protocol Vote\nrequest Cast\nrole Voter:\n    durable state\n"
        "    state Fresh (initial):\n        on request Cast: become Voted\n    state Voted\n"
    )
    module = loaded_text(emit(spec, spec_path="vote.accord", proved=False), "vote")
    cluster = module.Cluster(voter=("v",))
    effects = module.Voter("v", cluster).request(module.Cast())
    writes = [write for persist in effects for write in persist.writes]
    assert module.Voter("v", cluster, writes).request(module.Cast()) is None


def test_what_was_assigned_is_read_after() -> None:
    node = worker()
    assert told(node.request(forms.Cheer())) == [forms.Felt(forms.Mood.TENSE)]
    assert node.request(forms.Cheer()) is None


def test_assertions_are_checked() -> None:
    node = worker(kept("x", "y"))
    assert node.request(forms.Check("x")) is not None
    node = worker(kept("x", "y"), forms.Write("place", ("y",), forms.Rank(1)))
    with pytest.raises(AssertionError):
        node.request(forms.Check("x"))


def test_ghosts_leave_no_trace() -> None:
    assert "all_kept" not in forms.Worker.VARIABLES
    assert "all_kept" not in SOURCE


def test_a_whole_map_is_copied() -> None:
    text = """\
protocol P
opaque Item
request Copy
role Worker:
    one: map Item to bool
    other: map Item to bool
    on request Copy: one := other
"""
    module = loaded_text(emit(compiled_text(text), spec_path="p.accord", proved=False), "copying")
    node = module.Worker("w", module.Cluster(("w",)))
    node.other |= {"x": True, "y": False}
    node.request(module.Copy())
    node.other.clear()
    assert node.one == {"x": True}


@pytest.mark.slow
def test_the_order_of_effects_does_not_depend_on_hashes() -> None:
    program = (
        "from tests.emit.test_forms import forms, kept, worker\n"
        "node = worker(kept(*(f'item {i}' for i in range(50))))\n"
        "print(node.request(forms.Sweep()))\n"
    )
    outputs = {
        subprocess.run(
            [sys.executable, "-c", program],
            cwd=ROOT,
            env={**os.environ, "PYTHONHASHSEED": seed},
            capture_output=True,
            text=True,
            check=True,
        ).stdout.replace("frozenset()", "")
        for seed in ("1", "2", "3")
    }
    assert len(outputs) == 1


def test_an_entry_that_is_given_the_default_takes_no_memory() -> None:
    text = """protocol Forgetful

opaque Key
request Note(key: Key)
request Forget(key: Key)
output Known(key: Key, volatile: option Key, durable: option Key)

role Worker:
    durable kept: map Key to option Key
    waiting: map Key to option Key
    answers: map Key to set Key
    on request Note(key):
        kept[key] := some key
        waiting[key] := some key
        answers[key] += key
    on request Forget(key):
        kept[key] := none
        waiting[key] := none
        answers[key] := {}
        output Known(key, waiting[key], kept[key])

safety true_enough: forall w: Worker, k: Key: k not in w.answers[k] or requested Note(k)
"""
    spec = compiled_text(text)
    module = loaded_text(emit(spec, spec_path="forgetful.accord", proved=False), "forgetful")
    node = module.Worker("w1", module.Cluster(worker=("w1",)))
    node.request(module.Note("a"))
    effects = node.request(module.Forget("a"))
    assert (node.kept, node.waiting, node.answers) == ({}, {}, {})
    assert effects[0].writes == (module.Write("kept", ("a",), None, initial=True),)
    (output,) = [e.output for e in effects if isinstance(e, module.Tell)]
    assert output == module.Known("a", None, None)


def test_each_operand_of_an_assignment_reads_the_set_as_it_was() -> None:
    protocol = compiled_text("""protocol Newest
opaque Key
request Add(key: Key)
output Has(keys: set Key)
role Node:
    keys: set Key
    on request Add(key):
        keys := keys + key - keys
        output Has(keys)
""")
    module = loaded_text(emit(protocol, spec_path="newest.accord", proved=False), "newest")
    node = module.Node("n", module.Cluster(("n",)))
    for key in "ab":
        assert node.request(module.Add(key)) == [module.Tell(module.Has(frozenset({key})))]


def test_an_if_that_is_alone_in_another_keeps_its_else() -> None:
    protocol = compiled_text("""protocol Nested
request Go(outer: bool, inner: bool)
output Took(branch: int)
role Node:
    on request Go(outer, inner):
        if outer:
            if inner: output Took(1)
            else: output Took(2)
""")
    module = loaded_text(emit(protocol, spec_path="nested.accord", proved=False), "nested_else")
    node = module.Node("n", module.Cluster(("n",)))
    steps = [node.request(module.Go(*both)) for both in product((True, False), repeat=2)]
    assert [[effect.output.branch for effect in step] for step in steps] == [[1], [2], [], []]


def test_a_set_with_something_added_is_another_set() -> None:
    protocol = compiled_text("""protocol Changed
quorum Pair of Node: size >= 2
request Add(node: Node)
output Enough(nodes: set Node)
role Node:
    nodes: set Node
    last: set Node
    on request Add(node) when nodes + node includes Pair:
        output Enough(nodes + node)
        last := nodes - node
        last += node
    on request Add(node): nodes := nodes + {node} - last
""")
    module = loaded_text(emit(protocol, spec_path="changed.accord", proved=False), "changed")
    node = module.Node("a", module.Cluster(node=("a", "b")), ())
    assert node.request(module.Add("a")) == []
    assert node.nodes == {"a"}
    assert node.request(module.Add("a")) == []
    assert node.request(module.Add("b")) == [module.Tell(module.Enough(frozenset("ab")))]
    assert (node.nodes, node.last) == ({"a"}, {"a", "b"})


@pytest.mark.parametrize(
    "threshold",
    [
        "total > 2 implies size > f",
        "not (total > 2 implies size > f) or size = 1",
        "size > f iff size > 1",
        "(size > f iff size > 1) implies (f > 1 implies size > 2)",
    ],
)
def test_a_threshold_means_in_code_what_it_means_in_the_model(threshold: str) -> None:
    protocol = compiled_text(
        f"""protocol Sized
parameter f: f > 0 iff f != 0
quorum Enough of Node: {threshold}
request Count
output Told
role Node:
    nodes: set Node
    on request Count when nodes includes Enough: output Told
    on request Count:
        for node in nodes: nodes += node
"""
    )
    (quorum,) = lower(protocol).quorums
    module = loaded_text(emit(protocol, spec_path="sized.accord", proved=False), "sized")
    for total, f in product(range(1, 5), range(4)):
        names = tuple(f"n{number}" for number in range(total))
        for size in range(total + 1):
            node = module.Node("n0", module.Cluster(node=names, f=f), ())
            node.nodes = set(names[:size])
            enough = evaluate_condition(quorum.threshold, size, {"Node": total}, {"f": f})
            assert (node.request(module.Count()) == [module.Tell(module.Told())]) == enough
