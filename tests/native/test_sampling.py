"""A compiled search notices that its steps are wrong, also if it finds no violation."""

import dataclasses
from pathlib import Path

import pytest
from accordant.heuristics import ReplayError
from accordant.model.formulas.forms import replace as replaced
from accordant.model.system import Update
from accordant.model.term import Equal, Quantified, conjunction, subterms
from accordant.modelcheck.explore.exhaustive import begin
from accordant.modelcheck.liveness import eventually
from accordant.modelcheck.sizes.scope import Scope
from accordant.native import actions
from accordant.native.build import compiler
from accordant.native.engine import Engine
from accordant.native.source import write
from msgspec.structs import replace

from tests.compiling import model_of

pytestmark = [pytest.mark.ci, pytest.mark.skipif(compiler() is None, reason="needs a C compiler")]

PARKED = (Path(__file__).parents[1] / "verdicts/bounded/parked_jobs.accord").read_text("utf-8")

SEEN = """protocol Seen
opaque Key
request Link(source: Key, target: Key)
request Check(key: Key)
role Node single never crashes:
    links: set (Key, Key)
    ghost rooted: bool
    on request Link(source, target): links += (source, target)
    on request Check(key): rooted := exists root: Key: forall other: Key: (root, other) in links
"""


def seen():
    model = model_of(SEEN)
    (start, *_), _ = begin(model, Scope((("Node", 1), ("Key", 2))))
    return model, start


@pytest.fixture(params=["lost update", "lost step"])
def miscompiled(request, monkeypatch):
    if request.param == "lost update":
        monkeypatch.setattr(actions.Actions, "_update", lambda *_: "")
    else:
        monkeypatch.setattr(actions.Actions, "_steps", lambda *_: "")


def test_breadth_first_search_notices(miscompiled):
    with pytest.raises(ReplayError, match="differ on Node"):
        Engine(write(*seen()))


def test_a_graph_notices_a_step_that_is_wrong_only_in_its_later_states(monkeypatch):
    right = actions.Actions._update

    def without_backlog(self, update, known):
        return "" if update.symbol.declared == "backlog" else right(self, update, known)

    monkeypatch.setattr(actions.Actions, "_update", without_backlog)
    model = model_of(PARKED)
    with pytest.raises(ReplayError, match="the compiled search and the evaluator differ"):
        eventually.decide_eventually(model, model.eventualities[0], 60.0)


@pytest.mark.regression
def test_a_quantifier_may_have_the_name_of_a_parameter():
    model, start = seen()
    *others, check = model.actions
    (update,) = check.updates
    outer = next(part for part in subterms(update.value) if isinstance(part, Quantified))
    key = check.parameters[-1]
    node = dict.fromkeys(update.formals, check.node)
    # The formal keeps the outer quantifier in its place. The inner one seems to be over parameters.
    inner = replaced(outer.body, {outer.variables[0]: key} | node)
    is_own = Equal(update.formals[0], check.node)
    hiding = Quantified("exists", (key,), conjunction((is_own, inner)))
    check = replace(check, updates=(Update(update.symbol, update.formals, hiding),))
    model = replace(model, actions=(*others, check))

    with Engine(write(model, start)) as engine:
        layout = engine.program.layout
        (links,) = others[0].changed
        (own,), keys = start.carriers[check.node.sort], start.carriers[key.sort]
        rows = frozenset((own, keys[0], other) for other in keys)
        state = dataclasses.replace(start, relations={**start.relations, links: rows})
        after = [bits for number, bits in engine.successors(layout.pack(state)) if number == 1]
    assert after
    assert all(layout.unpack(bits).relations[update.symbol] for bits in after)
