"""Small specs with a known verdict, on which the interpreter and the compiler must agree."""

import pytest
from accordant.diagnostics import Source
from accordant.frontend import compile_source
from accordant.interpreter import Machine, Spec, search
from accordant.pipeline.checks.interpreted import interpret, replay, spec_of
from accordant.prove.options import VerifyOptions
from msgspec.structs import replace

from tests.deciding import decide_claims

ONE = "request Go(x: int)\nrole N single:\n"
TWO = "request Go\nrole N:\n"
LINK = """request Go
message M(k: int) {}
role N single never crashes:
    sent_: int
    got: int
    bad: bool
    on request Go:
        sent_ += 1
        send M(sent_) to self
    on M(k):
        bad := bad or k != got + 1
        got := k
safety s: not N.bad
"""
LEASE = """clocks drift 1 percent
request Go
message Ask(at: int)
message Grant(at: int)
role S single never crashes:
    free: int
    on Ask(t) from c when now >= free:
        free := now + 100
        reply Grant(t)
role C never crashes:
    until: int
    on request Go: send Ask(now) to S
    on Grant(t): until := t + {}
safety s: forall a, b: C: a.now < a.until and b.now < b.until implies a = b
"""
HOLDS = {
    "fifo": LINK.format("fifo"),
    "lease": LEASE.format(97),
    "rounded argument": "clocks drift 0\nfunction odd(t: int): int = 2 * t % 2\n"
    + TWO
    + "    on request Go: pass\nsafety s: forall a, b: N: odd(a.now) + odd(b.now) <= 0",
    "undefined": ONE + "    xs: list int\n    on request Go(x): xs += x\n"
    "safety s: forall i: int: N.xs[i] != 0 implies 0 <= i < len(N.xs)",
    "counter": "counter I\n" + ONE + "    i: I\n    on request Go(x): i := i - 1\n"
    "safety s: N.i = zero",
    "set of zero": "ordered B\n" + ONE + "    u: set set B\n    on request Go(x): u += {zero}\n"
    "safety s: N.u = {} or N.u = {{zero}}",
    "own request": ONE + "    on request Go(x): assert requested Go(x)\n",
    "down in recover": ONE + "    on recover: assert self is down\n    on request Go(x): pass\n",
    "constant index": "const L = 0 - 1\n" + ONE + "    xs: list int = [1]\n"
    "    on request Go(x): pass\nsafety s: N.xs[L] = 1",
    "sum": ONE + "    m: map int to int\n    durable t: int\n"
    "    on request Go(x):\n        m[x] += 1\n        t += 1\n"
    "safety s: sum(N.m[k] for k: int) <= N.t",
}
FAILS = {
    "reordered": LINK.format("at most once"),
    "duplicated": LINK.format(""),
    "lease": LEASE.format(300),
    "index": ONE + "    xs: list int = [1]\n    y: int\n    on request Go(x): y := xs[x]\n",
    "index in a guard": ONE + "    xs: list int\n    on request Go(x) when xs[x] > 0: xs := []\n",
    "assertion": ONE + "    on request Go(x): assert x != 17\n",
    "crash": ONE + "    v: int\n    on request Go(x): v += 1\nsafety s: old(N.v) <= N.v",
    "repeated": "output O\n" + TWO + "    on request Go: output O\n"
    "safety s: not repeated(output O)",
    "receiver listed twice": "message M\nrequest Go\nrole N single:\n    durable b: bool\n"
    "    on request Go when not b:\n        b := true\n        send M to [self, self]\n"
    "        send M to self\n    on M: pass\nsafety s: not repeated(sent M to N)",
    "history": ONE + "    v: int\n    on request Go(x): v := x\nhistory was(k: int): N.v = k\n"
    "safety s: was(3) implies N.v = 3",
    "pick and ask": "ordered B owned by N\nask q: int\n" + TWO + "    b: B\n    v: int\n"
    "    on request Go:\n        let a = ask q\n        pick c in B where c > b"
    " and c.owner = self\n"
    "        b := c\n        v := a\nsafety s: forall n: N: n.v != 5",
    "collections": "opaque V\nunion U: A(v: V), B\n"
    "request Go(xs: list U, m: map V to int, s: set V, o: option (V, int))\nrole N single:\n"
    "    b: bool\n    on request Go(xs, m, s, o):\n"
    "        b := xs != [] and s != {} and m != {} and o is some\nsafety s: not N.b",
    "constants": "const lead(k: int): N\nconst few: set N\nparameter p\n"
    + TWO
    + "    const c: int\n"
    "    b: bool\n    on request Go: b := lead(c) = self and self in few and p > 0\n"
    "safety s: forall n: N: not n.b",
    "byzantine": "byzantine at most 1 of N\nmessage M(k: int)\n" + TWO + "    v: int\n"
    "    on request Go: broadcast M(0) to N\n    on M(k): v := k\n"
    "safety s: forall n: N: n is correct implies n.v = 0",
}


def source(text):
    return Source("spec.accord", f"protocol P\n{text}\n")


def verified(text):
    compiled = compile_source(source(text))
    return compiled, decide_claims(compiled.model, VerifyOptions(search_seconds=120, vacuity=False))


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("name", HOLDS)
def test_a_true_claim_is_decided(name):
    found = search(Machine(Spec(source(HOLDS[name]))))
    assert (found.violation, found.undecided) == (None, {})
    assert found.steps > 100


@pytest.mark.parametrize("name", FAILS)
def test_a_false_claim_is_violated(name):
    assert search(Machine(Spec(source(FAILS[name])))).violation is not None


@pytest.mark.parametrize("name", sorted(HOLDS.keys() - {"fifo", "lease", "sum"}))
def test_the_prover_agrees_on_a_true_claim(name):
    assert verified(HOLDS[name])[1].status == "proved"


@pytest.mark.ci
@pytest.mark.slow(but=["collections", "index in a guard", "pick and ask"])
@pytest.mark.parametrize("name", FAILS)
def test_a_counterexample_is_confirmed(name):
    result = interpret(*verified(FAILS[name]))
    assert (result.disagreement, result.undecided) == (None, ())
    assert result.replayed > 0


@pytest.mark.ci
def test_a_false_proof_is_a_disagreement():
    compiled, report = verified(FAILS["crash"])
    claimed = tuple(replace(r, status="proved", execution=None) for r in report.properties)
    text = interpret(compiled, replace(report, properties=claimed)).disagreement
    assert "s is proved, but fails" in text
    assert "2. N#0: crash" in text


@pytest.mark.ci
def test_a_false_counterexample_is_contradicted():
    _, report = verified(FAILS["crash"])
    durable = compile_source(source(FAILS["crash"].replace("v: int", "durable v: int")))
    answer = replay(Machine(spec_of(durable)), report.model, report.executions[0])
    assert answer.status == "contradicted"


@pytest.mark.regression
@pytest.mark.ci
def test_an_index_in_an_assertion_is_no_disagreement():
    text = ONE + "    xs: list int\n    on request Go(x): assert not (xs[x] = 3) or xs != []"
    assert interpret(*verified(text)).disagreement is None


@pytest.mark.ci
def test_an_infinite_quantifier_is_undecided_and_no_violation():
    text = (
        "ordered T\n" + TWO + "    on request Go: pass\nsafety s: forall a: T: exists b: T: a < b"
    )
    found = search(Machine(Spec(source(text))))
    assert (found.violation, list(found.undecided)) == (None, ["s"])


def test_pending_messages_are_in_the_order_of_their_sends():
    text = (
        "network fifo\nmessage A\nmessage B\nrequest Go\nrole N single:\n    durable gone: bool\n"
        "    on request Go when not gone:\n        gone := true\n"
        "        send A to self\n        send B to self\n    on A: pass\n    on B: pass\n"
        "safety s: not pending A before pending B"
    )
    assert search(Machine(Spec(source(text)))).violation is not None


@pytest.mark.ci
def test_a_counterexample_may_need_any_order_of_a_loop_over_a_set():
    text = (
        "network fifo\nenum Key: x, y\nmessage A(key: Key)\nrequest Go\nrole N single:\n"
        "    durable gone: bool\n    on request Go when not gone:\n        gone := true\n"
        "        for key in Key: send A(key) to self\n    on A(_): pass\n"
    )
    for first, second in ("xy", "yx"):
        claim = f"safety s: not pending A({first}) before pending A({second})"
        compiled, report = verified(text + claim)
        assert report.status == "refuted"
        assert interpret(compiled, report).disagreement is None


@pytest.mark.regression
@pytest.mark.ci
def test_a_message_to_nobody_is_not_evaluated():
    text = """request Go
message M(x: int)
role N:
    xs: list int
    peers: set N
    on request Go: send M(xs[1]) to peers
    on M(x): pass
invariant alone: forall n: N: n.peers = {}"""
    compiled, report = verified(text)
    assert [result.status for result in report.properties] == ["proved", "proved"]
    assert interpret(compiled, report).disagreement is None
