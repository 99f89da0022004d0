"""Sums in loops, guards and subsets compute what Python does, in the code and in the model."""

from textwrap import indent

import pytest
from accordant.conformance import Monitor
from accordant_runtime.codec import Codec, CodecError
from accordant_runtime.membership import make_cluster
from accordant_runtime.simulation.simulator import simulate

from tests.compiling import compile_text
from tests.end_to_end.compiling import build

HEAD = """protocol P
record Line(key: int, qty: int)
union Op: Put(n: int), Stop
request Go(lines: list Line, ops: list Op, extra: option list int)
output Out(n: int)
role R single:
    durable n: int = 2
    durable m: map int to int
    durable mm: map int to map bool to int
    durable s: set int
    ghost g: int
    on request Go(lines, ops, extra):
"""
GO = {
    "lines": [{"qty": 5, "key": 1}, [2, -3], {"key": 1, "qty": 5}],
    "ops": [{"Put": {"n": 0}}, {"Put": [7]}, "Stop", {"Put": [-4]}],
    "extra": [1, 1],
}


@pytest.mark.ci
@pytest.mark.parametrize(
    ("code", "result", "expected"),
    [
        ("for l in lines: m[l.key] -= l.qty", "100 * m[1] + m[2]", -997),
        ("for (key, qty) in lines: mm[key][qty > 0] += qty", "mm[1][true] + mm[2][false]", 7),
        ("for l in lines:\n    m[l.key] += 1\n    m[l.key + 1] -= 10\n    s += l.key", "m[2]", -19),
        ("for i in range(n):\n    n += 1\n    m[0] += 1\n    g += i", "10 * n + m[0]", 42),
        ("for i in range(max({1, 3})): m[i % 2] += 1", "m[0]", 2),
        ("for i, l in enumerate(lines):\n    let d = i + l.qty\n    if d > 0: n += d", "n", 14),
        (
            "for l in lines:\n    if extra is some xs and l.qty > 0:\n"
            "        for x in xs: m[x] += l.qty\n    else: n -= 1",
            "m[1] + n",
            21,
        ),
        (
            "for l in lines:\n    if ops != []:\n        if ops[0] is Put(k):\n"
            "            for j in range(k % 2 + 1): n += 1",
            "n",
            5,
        ),
        (
            "for op in ops:\n    match op:\n        case Put(0): n += 1000\n"
            "        case Put(k) if k > 0: n += k\n        case _ if lines = []: pass\n"
            "        case _: n += 100",
            "n",
            1209,
        ),
        (
            "n := sum(x for l in lines for x in ([1, 2] if l.qty > 0 else [n, n, n, n, n])\n"
            "    where (x > 1 if l.key = 1 else false))",
            "n",
            4,
        ),
        ("s := {l.key for l in lines}", "1 if {1} < s and s <= {1, 2} and not s > s else 0", 1),
    ],
)
def test_code_and_model_agree_with_python(code: str, result: str, expected: int) -> None:
    body = indent(f"{code}\noutput Out({result})\n", " " * 8)
    built = build(HEAD + body)
    assert built is not None
    module = built.module()
    cluster = make_cluster(module, {})
    request = Codec(module).decode_message(module.REQUESTS, {"Go": GO})
    effects = module.R("r1", cluster).request(request)
    assert [e.output.n for e in effects if isinstance(e, module.Tell)] == [expected]
    monitor = Monitor(built.model)
    simulate(module, cluster, 0, steps=4, observer=monitor)
    assert not monitor.violations


def test_an_object_for_a_record_names_each_field_once() -> None:
    built = build(
        "protocol P\nrecord A(from: int, to: int)\nrequest Go(a: A)\n"
        "role R:\n    on request Go(_): pass\n"
    )
    assert built is not None
    module = built.module()

    def decoded(record: object) -> object:
        return Codec(module).decode_message(module.REQUESTS, {"Go": [record]})

    assert decoded({"to": 2, "from": 1}) == decoded([1, 2])
    with pytest.raises(CodecError, match="also needs: to"):
        decoded({"from": 1})
    with pytest.raises(CodecError, match="has no field 'too'"):
        decoded({"from": 1, "too": 2})
    with pytest.raises(CodecError, match="twice"):
        decoded({"from": 1, "from_": 1, "to": 2})


def test_an_index_in_a_function_is_named_with_its_line() -> None:
    model = compile_text(
        """protocol P
request Go(xs: list int)
function top(xs: list int, i: int): int =
    xs[-2] + i + sum(xs[j + 1] for j in xs)
function outer(xs: list int, i: int): int = top(xs, i)
role R:
    n: int
    on request Go(xs): n := outer(xs, xs[7])
"""
    ).model
    assert {one.name for action in model.actions for one in action.assertions} == {
        "index in range at line 8",
        "index in range for xs[-2] at line 4, called at line 8",
        "index in range for xs[j + 1] at line 4, called at line 8",
    }
