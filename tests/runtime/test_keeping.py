"""A node that comes back is what it was: the last writes are enough, without the initial ones."""

from random import Random
from typing import Any

from accordant_runtime.node import Node, keep

from tests.emit.building import loaded

forms = loaded("tests/emit/specs/forms.accord")
CLUSTER = forms.Cluster(worker=("w1",))
DURABLE = ("kept", "place", "nest", "rank", "turn", "pair")


def some_request(random: Random) -> Any:
    item, rank = random.choice("abcde"), forms.Rank(random.randrange(1, 30))
    kinds = (forms.Keep(item), forms.Drop(item), forms.Twice(item, random.choice("abcde")))
    return random.choice((*kinds, *kinds, forms.Sweep(), forms.Rise(rank), forms.Forget(rank)))


def test_what_is_kept_is_what_the_node_has() -> None:
    random = Random(7)
    node = Node(forms, CLUSTER, "w1", "Worker", {})
    everything: list[Any] = []
    forgotten = 0
    for _ in range(2000):
        for effect in node.request(some_request(random)) or ():
            if isinstance(effect, forms.Persist):
                before = len(node.store)
                keep(node.store, effect.writes)
                everything += effect.writes
                forgotten += len(node.store) < before
        was = [getattr(node.code, name) for name in DURABLE]
        node.boot()
        assert [getattr(node.code, name) for name in DURABLE] == was
        assert sum(variable == "place" for variable, _ in node.store) == len(was[1])
    assert forgotten > 20
    # Who keeps every write, initial or not, has the same values.
    naive = forms.Worker("w1", CLUSTER, everything)
    assert {k: v for k, v in naive.place.items() if v != forms.RANK_ZERO} == was[1]
