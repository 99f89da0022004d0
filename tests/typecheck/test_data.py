"""Lists, nested types, unions and patterns: what they check to, and what is accepted."""

import re
from textwrap import indent

import pytest
from accordant.diagnostics import Diagnostic, Diagnostics, Source
from accordant.syntax import parse
from accordant.typecheck import check
from accordant.typecheck.tree import checked

HEAD = """protocol P
opaque Key
union Op: Put(key: Key, value: int), Get(key: Key), Noop
record Entry(term: int, op: Op)
record Box(hits: map Key to int, tags: set Key)
request Go(k: Key, op: Op, ys: list int, vc: map R to int)
ask number: int
ghost seen: list Op
function bump(s: set int): set int = {x + 1 for x in s}
role R single:
    xs: list int
    xss: list list int
    log: list Entry
    s: set int
    ss: set set int
    m: map Key to int
    clock: map R to int
    box: Box
    last: Op = Noop
    n: int
    on request Go(k, op, ys, vc):
"""


def checking(text: str) -> tuple[checked.Protocol | None, list[Diagnostic]]:
    source, diagnostics = Source("test.accord", text), Diagnostics()
    tree = parse(source, diagnostics)
    assert tree is not None
    found = None if diagnostics.has_errors else check(tree, source, diagnostics)
    return found, [d for d in diagnostics.sorted() if d.code.value.startswith("E")]


def spec(code: str, formula: str = "true") -> str:
    return f"{HEAD}{indent(code, ' ' * 8)}\nsafety p: {formula}\n"


def accepted(text: str) -> checked.Protocol:
    found, errors = checking(text)
    assert found is not None, [error.message for error in errors]
    return found


def body(code: str) -> tuple[checked.Statement, ...]:
    return accepted(spec(code)).roles[0].handlers[0].body


@pytest.mark.parametrize(
    ("short", "long"),
    [
        ("xs.append(n)", "xs := xs + [n]"),
        ("xs.extend(ys)", "xs := xs + ys"),
        ("xs += n", "xs := xs + [n]"),
        ("xss += ys", "xss := xss + [ys]"),
        ("xss += [n]", "xss := xss + [[n]]"),
        ("xss += [ys]", "xss := xss + [ys]"),
        ("seen.append(op)", "seen := seen + [op]"),
        ("log[n].term := 1", "log[n] := Entry(1, log[n].op)"),
        ("require 0 <= n < 3 <= len(xs)", "require 0 <= n and n < 3 and 3 <= len(xs)"),
        ("require xs = ys[:len(xs)]", "require is_prefix(xs, ys)"),
        ("require ys[0:len(xs)] != xs", "require not is_prefix(xs, ys)"),
        ("require n in range(3)", "require n in range(0, 3)"),
        ("require op is not Noop", "require not op is Noop"),
        ("require op is Put", "require op is Put(_, _)"),
        (
            "match op:\n    case Noop: n := 0\n    case _: n := 1",
            "if op is Noop: n := 0\nelse: n := 1",
        ),
    ],
)
def test_short_forms(short: str, long: str) -> None:
    assert body(short) == body(long)


def test_a_negative_literal_counts_from_the_end() -> None:
    (short,), (long,) = body("n := xs[-2]"), body("n := xs[len(xs) - 2]")
    assert isinstance(short, checked.Assign)
    assert isinstance(short.value, checked.Element)
    assert isinstance(long, checked.Assign)
    assert isinstance(long.value, checked.Element)
    assert short.value.index == long.value.index
    assert (short.value.from_end, long.value.from_end) == (2, 0)


def test_a_set_is_added_to_a_set_of_sets_as_one_element() -> None:
    statements = body("ss += {n}\nss += {{n}}\nss += s")
    operators = [s.operator for s in statements if isinstance(s, checked.Assign)]
    assert operators == ["add", "union", "add"]


def test_a_matched_field_keeps_its_value_when_the_variable_changes() -> None:
    (statement,) = body("if last is Put(key, v) and v > 0:\n    last := Noop\n    n := v")
    assert isinstance(statement, checked.If)
    let, _, use = statement.branches[0].body  # the unused `key` has no `let`
    assert isinstance(let, checked.Let)
    assert isinstance(let.pattern, checked.BindPattern)
    assert isinstance(use, checked.Assign)
    assert use.value == checked.Local(let.pattern.binding, use.span)


@pytest.mark.parametrize(
    "code",
    [
        "clock := vc",
        "for r in R: clock[r] := max(clock[r], vc[r])",
        "clock := {r: max(clock[r], vc[r]) for r: R}",
        "require clock != vc and forall r in R: vc[r] <= clock[r]",
        "m := {k: 1}",
        "box.hits[k] += 1",
        "box.hits := {}",
        "box.tags += k",
        "xss[0][-1] := n",
        "n := sum(i * 2 + x for i, x in enumerate(xs))",
        "n := sum([x for x in s]) + max([x for x in s], default=0)",
        "let a = abs(ask number)",
        "require max(s) > 0",
        "require [n] = ys",
        "s := bump(bump(s))",
        "n := v if op is Put(_, v) else 0",
        "xs := [v for e in log where e.op is Put(_, v)]",
        "pick e in log where e is Entry(_, Put(_, v))\nn := v",
        "for i, x in enumerate(ys): s += i + x",
        "match seen[0]:\n    case Noop: seen += op\n    case _: pass",
    ],
)
def test_accepted_code(code: str) -> None:
    assert body(code)


@pytest.mark.parametrize(
    ("wrong", "around"),
    [
        ("xs.pop()", "{}"),
        ("xs.pop(0)", "{}"),
        ("xs.pop(n)", "{}"),
        ("xs.insert(n, 1)", "{}"),
        ("xs.remove(n)", "{}"),
        ("xs.reverse()", "{}"),
        ("xs.clear()", "{}"),
        ("m.pop(k)", "{}"),
        ("s.append(n)", "{}"),
        ("n := xs.count(1)", "n := {}"),
        ("n := xs.index(1)", "n := {}"),
        ("n := xs.length", "n := {}"),
        ("require xs.startswith(ys)", "require {}"),
        ("require xs", "require {}"),
        ("xs -= n", "xs := {}"),
        ("xs := xs + n", "xs := xs + {}"),
        ("xs := {}", "xs := {}"),
        ("xs := [0] * n", "xs := {}"),
        ("xs := range(n)", "xs := {}"),
        ("xs := reversed(xs)", "xs := {}"),
        ("xs := xs[::2]", "xs := {}"),
        ("s := xs", "s := {}"),
        ("s := s.intersection(s)", "s := {}"),
        ("n := op.value", "{} n := value"),
    ],
)
def test_advice_compiles(wrong: str, around: str) -> None:
    """The last piece of code in the help text, put into `around`, is accepted."""
    _, (error,) = checking(spec(wrong))
    assert body(around.format(re.findall("`([^`]+)`", error.help or "")[-1]))


@pytest.mark.parametrize(
    ("formula", "guarded"),
    [
        ("forall i: int: 0 <= i < len(R.xs) implies R.xs[i] > 0", True),
        ("forall i: int: i < 0 or i + 1 >= len(R.xs) or R.xs[i] < R.xs[i + 1]", True),
        ("forall i, j: int: 0 <= i < j < len(R.xs) implies R.xs[i] < R.xs[j]", True),
        ("forall i: int: i in range(R.n) implies i in R.s", True),
        ("forall i: int: R.log[i].op is Noop implies i = 0", True),
        ("forall x: int: x in R.xs implies x > 0", True),
        ("forall l: list int: is_prefix(l, R.xs) implies sum(l) >= 0", True),
        ("forall l: list int: l in R.xss implies l != []", True),
        ("forall o: Op: requested Go(_, o, _, _) implies o != Noop", True),
        ("forall k: Key: requested Go(_, Put(k, _), _, _) implies R.m[k] > 0", True),
        ("forall k: Key, v: int: R.last = Put(k, v) implies v > 0", True),
        ("forall t: set int: t = R.s implies 0 in t", True),
        ("sum(R.box.hits[k] for k: Key) >= 0", True),
        ("bump(bump(R.s)) != {}", True),
        ("forall i: int: i < len(R.xs) implies R.xs[i] > 0", False),
        ("forall i: int: 0 <= i or i < len(R.xs) implies R.n > 0", False),
        ("forall i, j: int: 0 <= i < j implies R.xs[i] < R.xs[j]", False),
        ("forall i: int: 0 <= i < i + 1 implies R.n > 0", False),
        # A comparison is also false where an index is out of range, whatever `i` is.
        ("forall i: int: i != R.xs[0]", False),
        ("forall i: int: i < R.xs[0] or i > R.xs[1]", False),
        ("forall i: int: R.xs[i] > 0", False),
        ("forall l: list int: is_prefix(R.xs, l) implies len(l) > 0", False),
        ("forall c: map R to int, i: int: c[R] = i implies i > 0", False),
        ("forall o: Op: o != R.last or o is Noop", True),
        ("forall o: Op: o is Noop", False),
    ],
)
def test_guards(formula: str, guarded: bool) -> None:
    _, errors = checking(spec("pass", formula))
    assert {error.code.value for error in errors} == (set() if guarded else {"E326"})


def test_an_infinite_set_is_no_part_of_a_value() -> None:
    _, (error,) = checking(spec("pass", "[{k: Key where true}] != []"))
    assert "may be infinite" in error.message


def test_a_match_on_a_type_with_an_error_reports_nothing_more() -> None:
    text = spec("match op:\n    case some x: pass").replace("Get(key: Key)", "Get(key: Missing)")
    assert [error.code.value for error in checking(text)[1]] == ["E104"]


def test_the_new_words_are_still_names() -> None:
    found = accepted(
        """protocol P
opaque list
request Go(union: list, case: map list to bool)
role R:
    match: map list to option list
    pass: bool
    procedure case_of(case: bool): pass := case
    on request Go(union, case):
        match[union] := some union
        case_of(case[union])
        match match[union]:
            case some _: pass
            case none: pass := true
"""
    )
    assert [variable.name for variable in found.roles[0].variables] == ["match", "pass"]
    assert not found.integers
