"""Edited modules: harmless edits pass, bugs are found, and other code is not validated."""

import pytest
from accordant.emit import emit
from accordant.validation.validator import validate

from tests.compiling import compile_spec, compile_text
from tests.emit.building import emitted, loaded_text

PAXOS = "specs/paxos.accord"
GUARD = "if not ballot > self.promised:"
ADD = "self.promises.add(acceptor)"
VOTE = "self.votes.setdefault((ballot, value), set()).add(acceptor)"
BROADCAST = "return broadcast(self.cluster.acceptor, Accept(self.ballot, chosen))"
NEXT = "self.ballot.number + 1"


def edited(edits, path=PAXOS):
    """Replace the first occurrence of each text. Further lines are indented like the first."""
    text = emitted(path)
    for old, new in edits:
        line = text[: text.index(old)].rpartition("\n")[2]
        indent = "\n" + " " * (len(line) - len(line.lstrip()))
        text = text.replace(old, new.replace("\n", indent), 1)
    return text


def verdict(text, path=PAXOS):
    compiled = compile_spec(path)
    return validate(text, compiled.protocol, compiled.model)


def before(old, new):
    return old, f"{new}\n{old}"


def defining(text):
    return before("def _check_opaque(", text)


def each(cases, cheap=0):
    """Parametrize a test; only `.ci/run` runs the cases after the first few."""
    rows = [
        pytest.param(edits, id=name, marks=() if number < cheap else pytest.mark.ci)
        for number, (name, edits) in enumerate(cases.items())
    ]
    return pytest.mark.parametrize("edits", rows)


HARMLESS = {
    "extracted function": [
        defining("def is_majority(nodes, of):\n    return len(nodes) > len(of) // 2"),
        (
            "2 * len(self.promises) > len(self.cluster.acceptor)",
            "is_majority(self.promises, self.cluster.acceptor)",
        ),
    ],
    "broadcast as a loop": [
        (
            BROADCAST,
            "sends = []\nfor node in self.cluster.acceptor:\n"
            "    sends.append(Send(node, Accept(self.ballot, chosen)))\nreturn sends",
        )
    ],
    "renamed local": [
        ("number = message.ballot", "n = message.ballot"),
        ("if number !=", "if n !="),
    ],
    "reordered statements": [
        ("self.highest = BALLOT_ZERO", "pass"),
        before("fresh = Ballot(", "self.highest = BALLOT_ZERO"),
    ],
    "rewritten condition": [(GUARD, "if ballot < self.promised or ballot == self.promised:")],
    "extracted method": [
        before("def on_promise(", "def count(self, node):\n    self.promises |= {node}"),
        (ADD, "self.count(acceptor)"),
    ],
    "local alias": [(ADD, "nodes = self.promises\nnodes.add(acceptor)")],
    "copy in place of a change": [(ADD, "self.promises = self.promises | {acceptor}")],
    "cleared in place": [("self.promises = set()", "self.promises.clear()")],
    "explicit default": [
        (
            VOTE,
            "key = ballot, value\nif key not in self.votes:\n    self.votes[key] = set()\n"
            "self.votes[key].add(acceptor)",
        )
    ],
}


@pytest.mark.slow
@each(HARMLESS, cheap=10)
def test_a_harmless_edit_passes(edits):
    assert [c for c in verdict(edited(edits)).checks if c.status != "validated"] == []


BUGS = {
    "weaker guard": ("Acceptor.on_prepare", GUARD, "if not ballot >= self.promised:"),
    "lost write": ("Acceptor.on_prepare", 'persist(Write("promised", (), self.promised)),', ""),
    "lost in recovery": ("Acceptor.recovery", "self.promised = cast(Ballot, write.value)", "pass"),
    "initial value": ("Proposer.initial state", "State = ProposerState.IDLE", "State = None"),
    "wrong method": ("Acceptor.on_prepare", "self.on_prepare(", "self.on_accept("),
    "timer": ("Proposer.on_request_propose", "150, 300", "150, 301"),
    "tuple for a ballot": ("Proposer.on_request_propose", "fresh = Ballot(", "fresh = ("),
    "effect that holds its list": (
        "Proposer.on_promise",
        BROADCAST,
        "sends = []\nsends.append(Send(acceptor, Accept(self.ballot, sends)))\nreturn sends",
    ),
    "change of a copy": ("Proposer.on_promise", ADD, "set(self.promises).add(acceptor)"),
    "change of a default": ("Learner.on_accepted", "votes.setdefault(", "votes.get("),
    "change through an alias": (
        "Proposer.on_promise",
        *before(ADD, "others = self.promises\nothers -= {acceptor}\nothers.clear()"),
    ),
}


@pytest.mark.regression(only=["effect that holds its list"])
@pytest.mark.slow(but=["effect that holds its list", "lost write", "timer"])
@pytest.mark.ci
@pytest.mark.parametrize(("part", "old", "new"), BUGS.values(), ids=BUGS)
def test_a_bug_is_found_and_confirmed(part, old, new):
    found = {c.title: c for c in verdict(edited([(old, new)])).checks if c.status == "differs"}
    assert found[part].difference.code != found[part].difference.model


@pytest.mark.slow
def test_a_dropped_copy_is_found():
    path = "specs/fast_paxos.accord"
    found = verdict(edited([("= set(self.promises)", "= self.promises")], path), path)
    lines = [line for check in found.checks if check.difference for line in check.difference.code]
    assert any("holds the mutable" in line for line in lines), found


@pytest.mark.regression
@pytest.mark.ci
def test_a_set_that_is_recovered_as_a_frozenset_is_found():
    path, stored = "specs/two_phase_commit.accord", "cast(frozenset[Transaction], write.value)"
    found = verdict(edited([(f"set({stored})", stored)], path), path)
    assert [c.title for c in found.checks if c.status == "differs"] == ["Coordinator.recovery"]


ORDERED = """
protocol Ordered
request Go(peer: Node)
message First fifo
message Second fifo
role Node:
    on request Go(peer):
        send First to peer
        send Second to peer
    on First: pass
    on Second: pass
"""


@pytest.mark.ci
def test_messages_of_two_types_must_keep_their_order_on_a_fifo_link():
    spec = compile_text(ORDERED)
    text = emit(spec.protocol, spec_path="ordered.accord", proved=False)
    first, second = "Send(peer, First())", "Send(peer, Second())"
    swapped = second.join(part.replace(second, first) for part in text.split(first))
    assert swapped.index(second) < swapped.index(first)
    checks = validate(swapped, spec.protocol, spec.model).checks
    failed = [(check.title, check.status) for check in checks if check.status != "validated"]
    assert failed == [("Node.on_request_go", "differs")]


OUTSIDE = {
    "while": [before(GUARD, "while False:\n    pass")],
    "import": [defining("import os")],
    "try": [(ADD, f"try:\n    {ADD}\nfinally:\n    pass")],
    "print": [before(GUARD, "print(ballot)")],
    "getattr": [(GUARD, "if not ballot > getattr(self, 'promised'):")],
    "global": [before(GUARD, "global BALLOT_ZERO")],
    "float": [(NEXT, f"{NEXT}.0")],
    "return in a loop": [before(GUARD, "for node in self.cluster.learner:\n    return None")],
    "patched class": [defining("Acceptor.on_prepare = Acceptor.on_accept")],
    "second definition": [defining("def broadcast(receivers, message):\n    return []")],
    "special method": [before("def on_prepare(", "def __setattr__(self, name, value):\n    pass")],
    "edited library routine": [("type(value) is bytes", "type(value) is list")],
}


@pytest.mark.slow(but=["edited library routine", "return in a loop"])
@each(OUTSIDE, cheap=2)
def test_code_outside_the_subset_is_not_validated(edits):
    assert verdict(edited(edits)).status == "unsupported"


STALE = (
    "was = acceptor in self.promises\n{}\n"
    + ADD
    + "\nif (acceptor in t[0]) != was:\n    return None"
)
SUBTLE = {
    "default of the stored writes": [
        ("Iterable[Write] = ()", "Iterable[Write] = (Write('ballot', (), Ballot(5, '')),)")
    ],
    "default of the answers": [("answers: Answers = NO_ANSWERS", "answers: Answers")],
    "default of another parameter": [("Answers = NO_ANSWERS", "Answers, other=NO_ANSWERS")],
    "slot that is named like a cache": [
        defining(
            "class Box:\n    __slots__ = ('a_whole',)\n"
            "    def __init__(self):\n        self.a_whole = []"
        ),
        before(
            GUARD,
            "box = Box()\nany(box.a_whole.append(1) is None for _ in (1, 2))\n"
            "if len(box.a_whole) == 1:\n    return None",
        ),
    ],
    "generator that stops early": [
        (
            "*broadcast(self.cluster.learner, Accepted(ballot, value)),",
            "*out,",
        ),
        before(
            "self.accepted = (ballot, value)",
            "out, sent = [], Accepted(ballot, value)\n"
            "any(out.append(Send(n, sent)) is None for n in self.cluster.learner)",
        ),
    ],
    "unrolled generator that stops early": [
        before(
            GUARD,
            "seen = []\nany(seen.append(1) is None for _ in (1, 2))\n"
            "if len(seen) == 1:\n    return None",
        )
    ],
    "alias in a concatenation": [(ADD, STALE.format("t = (self.promises,) + ()"))],
    "alias in a slice": [(ADD, STALE.format("t = (self.promises,)[:1]"))],
    "alias in a default": [(ADD, STALE.format("t = {0: 0}.pop(1, (self.promises,))"))],
    "replaced before its owner moved": [
        (
            ADD,
            "d = {0: set()}\ns = d[0]\nd[0] = set()\ne = {0: d}\n"
            "s.add(acceptor)\nself.promises.update(e[0][0])",
        )
    ],
    "scope of a lambda": [
        before(
            GUARD,
            "f = lambda y: ballot\nold, ballot = ballot, BALLOT_ZERO\n"
            "ballot = [f(0) for ballot in (old,)][0]",
        )
    ],
    "private name": [before(GUARD, "__b = ballot\n_Acceptor__b = BALLOT_ZERO\nballot = __b")],
    "target of an annotation": [(ADD, f"{ADD}\nself.promises.clear().x: int")],
    "scope of a field's default": [
        defining("ONE = 1\nclass Box(NamedTuple):\n    ONE: int = 0\n    step: int = ONE"),
        (NEXT, "self.ballot.number + Box().step"),
    ],
    "scope of a method's default": [
        before(GUARD, "ballot = self.pick(ballot)"),
        before(
            "def on_prepare(",
            "def BALLOT_ZERO(self):\n    pass\n"
            "def pick(self, b, z=BALLOT_ZERO):\n    return max(b, z)",
        ),
    ],
    "built-in that is redefined later": [
        defining("def one(n=abs(0)):\n    return n\ndef abs(x):\n    return 1"),
        (NEXT, "self.ballot.number + one()"),
    ],
    "keyword before a generator": [
        before(GUARD, "n = 0\nif max((n for _ in (1,)), default=(n := 1)) == 1:\n    return None")
    ],
    "key with a side effect": [
        before(
            GUARD,
            "seen = []\nmax((1, 1), key=lambda x: seen.append(x) or 0)\n"
            "if len(seen) == 2:\n    return None",
        )
    ],
    "default that raises": [defining("def unused(n=1 // 0):\n    return n")],
    "class that raises": [defining("class Box(NamedTuple):\n    a: int = 0\n    b: int")],
    "keyword-only field": [
        ("import dataclass", "import KW_ONLY, dataclass"),
        defining("@dataclass(frozen=True)\nclass Box:\n    a: KW_ONLY\n    b: int"),
        before(GUARD, "Box(1, 2)"),
    ],
    "cast that raises": [before(GUARD, "ballot = cast(int[0], ballot)")],
    "union that raises": [before(GUARD, "None | None")],
    "unhashable constant": [before(GUARD, "_check_opaque(NO_ANSWERS, 'answers')")],
}


def behaviour(text):
    """Return what a module does in one ballot."""
    try:
        module = loaded_text(text, "edited_paxos")
        cluster, ballot = module.Cluster(("p",), ("a",), ("k", "l")), module.Ballot(1, "p")
        proposer, acceptor = module.Proposer("p", cluster), module.Acceptor("a", cluster)
        steps = [
            proposer.step(module.Requested(module.Propose("v"))),
            acceptor.step(module.Delivered(module.Prepare(ballot), "p")),
            proposer.step(module.Delivered(module.Promise(ballot, None), "a")),
            acceptor.step(module.Delivered(module.Accept(ballot, "v"), "p")),
        ]
    except (TypeError, ZeroDivisionError) as error:
        return repr(error)
    return repr(steps)


@pytest.mark.regression
@each(SUBTLE)
def test_a_change_that_rests_on_a_detail_of_python_is_not_validated(edits):
    text = edited(edits)
    assert behaviour(text) != behaviour(emitted(PAXOS))
    assert verdict(text).status != "validated"
