"""What a Python programmer writes is accepted with Python's meaning, or gets advice that works."""

from textwrap import indent

import pytest
from accordant.diagnostics import Diagnostic, Diagnostics, Source, SpecError
from accordant.emit.identity import spec_hash
from accordant.syntax import tree
from accordant.syntax.format import formatted
from accordant.typecheck.protocol import _ProtocolCheck
from accordant.typecheck.tree.types import INT, OptionType

from tests.compiling import compile_text
from tests.syntax.sketch import parsed

HEAD = """protocol P
const LIMIT = 3
counter Round
record Flag(on: bool)
record Job(id: int, ok: bool)
union Outcome: Success(code: int), Failure(retry: bool)
request Go(on: bool, o: Outcome, p: option int, xs: list int)
message Note(id: int, ok: bool)
output Told(id: int, ok: bool)
role R single:
    n: int
    b: bool
    r: Round
    s: set int
    t: set int
    m: map int to int
    jobs: map int to Job
    ghost g: map int to int
    f: Flag
    job: Job
    last: Outcome = Success(0)
    on Note(_, _): output Told(0, true)
    on request Go(on, o, p, xs):
        send Note(LIMIT, on) to self
"""


def spec(code: str) -> str:
    return f"{HEAD}{indent(code, ' ' * 8)}\n"


def said(text: str) -> list[Diagnostic]:
    try:
        return list(compile_text(text).warnings)
    except SpecError as error:
        return list(error.diagnostics)


def meaning(code: str) -> str:
    return spec_hash(compile_text(spec(code)).protocol)


@pytest.mark.parametrize(
    ("short", "long"),
    [
        ("job := Job(id=1, ok=b)", "job := Job(1, b)"),
        ("job := Job(ok=b, id=n + 1)", "job := Job(n + 1, b)"),
        ("job := Job(1, ok=b and on or b)", "job := Job(1, b and on or b)"),
        ("job := Job(id=1 if b else 2, ok=not b)", "job := Job(1 if b else 2, not b)"),
        ("job := Job(1, ok=n < 2 and b)", "job := Job(1, n < 2 and b)"),
        ("job := Job(1, ok=n = 2)", "job := Job(1, (n = 2))"),
        ("job := Job(1, ok=p is none)", "job := Job(1, p is none)"),
        ("job := Job(1, ok=n not in s)", "job := Job(1, n not in s)"),
        ("job := Job(id=1, ok=(b or on) and b)", "job := Job(1, (b or on) and b)"),
        ("let ok = b\njob := Job(id=n, ok=ok)", "let ok = b\njob := Job(n, ok)"),
        ("last := Failure(retry=b)", "last := Failure(b)"),
        ("let retry = b\nlast := Failure(retry=retry)", "let retry = b\nlast := Failure(retry)"),
        ("send Note(ok=b, id=1) to self", "send Note(1, b) to self"),
        ("output Told(id=1, ok=false)", "output Told(1, false)"),
        ("f := Flag((on = false))", "f := Flag(((on) = false))"),
        ("f := Flag((on = b) and b)", "f := Flag((on) = b and b)"),
        ("f := Flag(b = on)", "f := Flag((b = on))"),
        ("b := n is -1", "b := n = -1"),
        ("b := r is 2", "b := r = 2"),
        ("b := job is Job(0, true)", "b := job.id = 0 and job.ok = true"),
        ("b := s >= t", "b := t <= s"),
        ("b := s < t", "b := s <= t and not t <= s"),
    ],
)
def test_two_spellings_mean_the_same(short: str, long: str) -> None:
    assert not said(spec(short))
    assert meaning(short) == meaning(long)


@pytest.mark.parametrize(
    ("wrong", "advice", "right"),
    [
        ("f := Flag(on=false)", "by position", "f := Flag(false)"),
        ("f := Flag(on=b and b)", "`(on=b and b)`", "f := Flag((on=b and b))"),
        ("job := Job(id=1)", "add `ok=…`", "job := Job(id=1, ok=b)"),
        ("job := Job(idd=1, ok=b)", "`id`", "job := Job(id=1, ok=b)"),
        ("job := Job(id=1, b)", "name it too", "job := Job(id=1, ok=b)"),
        ("job := Job(1, id=1, ok=b)", "remove one", "job := Job(1, ok=b)"),
        ("job := job._replace(id=n + 1)", "`Job(n + 1, job.ok)`", "job := Job(n + 1, job.ok)"),
        ("b := o is Failure(True)", "`true`", "b := o is Failure(true)"),
        ("b := o is Success(LIMIT)", "lower case", "b := o is Success(c) and c = LIMIT"),
        ("b := p is None", "`none` instead", "b := p is none"),
        ("b := p is not None", "`none` instead", "b := p is not none"),
        ("b := p is Some", "`some` instead", "b := p is some"),
        ("b := p is n", "`= some n`", "b := p = some n"),
        ("b := on is False", "`false` instead", "b := on is false"),
        ("if p is some None: pass", "`is none`", "if p is none: pass"),
        ("if s: pass", "`s != {}`", "if s != {}: pass"),
        ("if not m: pass", "`m != {}`", "if not m != {}: pass"),
        ("if p: pass", "`p is some`", "if p is some: pass"),
        ("if n: pass", "`n != 0`", "if n != 0: pass"),
        ("b := s.issubset(t)", "`s <= t`", "b := s <= t"),
        ("s := s | t", "`s + t`", "s := s + t"),
        ("s := s & t", "`{x in s where x in t}`", "s := {x in s where x in t}"),
        (
            "for x in xs:\n    if m[x] > 0: m[x + 1] -= 1",
            "read it there with `let`",
            "let previous = m\nfor x in xs:\n    if previous[x] > 0: m[x + 1] -= 1",
        ),
        (
            "for x in xs:\n    n += x\n    s += n",
            "`let previous = n`",
            "let previous = n\nfor x in xs:\n    n += x\n    s += previous",
        ),
        (
            "for x in xs: jobs[x % 2].id := x",
            "`for k in {KEY for x in s}:`",
            "for k in {x % 2 for x in xs}: jobs[k].id += sum(x for x in xs where x % 2 = k)",
        ),
        (
            "for x in xs: g[xs[0]] += x",
            "`for k in {KEY for x in s}:`",
            "for k in {xs[0] for x in xs}: g[k] += sum(x for x in xs where xs[0] = k)",
        ),
        (
            "match o:\n    case Failure(true): pass\n    case Success(0): pass",
            "add `case Success(_):`",
            "match o:\n    case Failure(true): pass\n    case Success(0): pass\n"
            "    case Success(_): pass\n    case Failure(false): pass",
        ),
        (
            "match o:\n    case Failure: pass\n    case Success(c) if c > 0: pass",
            "add `case Success(_):`",
            "match o:\n    case Failure: pass\n    case Success(c) if c > 0: pass\n"
            "    case Success(_): pass",
        ),
        (
            "match n:\n    case 0: pass\n    case 0: pass\n    case _: pass",
            "remove it",
            "match n:\n    case 0: pass\n    case _: pass",
        ),
    ],
)
def test_advice_in_code_compiles(wrong: str, advice: str, right: str) -> None:
    assert advice in (said(spec(wrong))[0].help or "")
    assert not said(spec(right))


@pytest.mark.parametrize(
    ("wrong", "advice", "right"),
    [
        ("record A(j: Job | None)", "`option Job`", "record A(j: option Job)"),
        ("record A(j: None | Job)", "`option Job`", "record A(j: option Job)"),
        ("union A: B(j: int | None)", "`option int`", "union A: B(j: option int)"),
        ("record A:\n    j: int", "`record A(name: T", "record A(j: int)"),
        (
            "function a(o: Outcome): int =\n    match o:\n        case Success(c): c",
            "`a if e is",
            "function a(o: Outcome): int =\n    c if o is Success(c) else 0",
        ),
        (
            "role A:\n    on request Go(True, _, _, _): pass",
            "`true`",
            "role A:\n    on request Go(true, Success(0), some -1, _): pass",
        ),
        (
            "role A:\n    on request Go(_, _, None, _): pass",
            "`none`",
            "role A:\n    on request Go(_, _, none, _): pass",
        ),
        (
            "safety a: sent Note(ok=true)",
            "add `id=…`",
            "safety a: sent Note(ok=true, id=_)\nscenario c:\n    with x: R\n"
            "    x: request Go(o=Failure(retry=true), on=true, p=_, xs=_)\n    expect true",
        ),
    ],
)
def test_advice_in_declarations_compiles(wrong: str, advice: str, right: str) -> None:
    assert advice in (said(f"{HEAD}{wrong}\n")[0].help or "")
    assert {one.code.value for one in said(f"{HEAD}{right}\n")} <= {"W103"}


def test_an_ambiguous_argument_stays_a_comparison() -> None:
    assert meaning("f := Flag(on=false)") == meaning("f := Flag((on = false))")


def test_a_warning_does_not_make_a_function_a_formula() -> None:
    text = spec("f := flag(b)") + "function flag(on: bool): Flag = Flag(on=false)\n"
    assert [one.code.value for one in said(text)] == ["W106"]


def test_the_formatter_keeps_keyword_arguments_and_literal_patterns() -> None:
    text = spec("job := Job(id=-1, ok=not b)\nf := Flag(b = on)\nb := o is Success(-1)")
    assert formatted(Source("p.accord", text), Diagnostics()) == text.replace(
        "id=", "id = "
    ).replace("ok=", "ok = ")


def test_the_checker_still_resolves_flat_types() -> None:
    protocol = parsed("protocol P\nrecord A(a: option int)\n")
    (record,) = protocol.declarations
    assert isinstance(record, tree.RecordDeclaration)
    types = _ProtocolCheck(protocol, protocol.span.source, None).symbols.types
    written = record.fields[0].type
    assert types.flat(written, "a field", option=True, quorum=False) == OptionType(INT)
    assert not types.diagnostics.has_errors
    types.flat(written, "a field", option=False, quorum=False, sets=True)
    assert types.diagnostics.has_errors
