"""The front end of services and tasks. Its errors have goldens in tests/typecheck/errors."""

import textwrap
from pathlib import Path

import pytest
from accordant.diagnostics import Source, SpecError
from accordant.emit.identity import spec_hash
from accordant.frontend import compile_file, compile_source
from accordant.typecheck.tree import checked

SPECS = Path(__file__).with_name("specs")
WORDS = "service await every fresh async operation until answered return while try except break"

STORE = """protocol P
counter N
request Go(n: N)
output Got(n: N)
service S:
    last: N
    operation get(): N = last
    operation put(n: N): last := n
role R:
    mine: N
"""


def compiled(text):
    return compile_source(Source("p.accord", text))


def variables(body):
    (task,) = compiled(f"{STORE}    async on request Go(n):\n{body}").protocol.tasks
    return [name.removeprefix("Go.") for name in task.variables]


@pytest.mark.parametrize(
    "word", [*WORDS.split(), "continue", "sleep", "delayed", "Call", "invariant"]
)
def test_no_word_is_reserved(word):
    variable = """protocol P
request Go(n: int)
message M(n: int)
role R:
    WORD: int
    other: map int to int
    on request Go(n) when WORD < n and (0 <= WORD
            or WORD in {n}):
        WORD := WORD + other[WORD]
        WORD += 1
        send M(WORD) to self
    on M(n): other[n] := sum(WORD for x in range(2) where WORD > x)
safety s: forall r: R: r.WORD >= 0
"""
    procedure = """protocol P
request Go(n: int)
role R:
    x: int
    procedure WORD(a: int, b: int): x := a + b
    on request Go(n): WORD (n, 1)
"""
    for text in (variable, procedure):
        own, plain = (compiled(text.replace("WORD", name)) for name in (word, "word"))
        assert [len(a.updates) for a in own.model.actions] == [
            len(a.updates) for a in plain.model.actions
        ]
    assert spec_hash(own.protocol) == spec_hash(plain.protocol)  # calls count as their expansions


@pytest.mark.slow
def test_no_control_statement_leaves_the_checker():
    protocol = compile_file(SPECS / "every_form.accord").protocol
    assert not [node for node in checked.walk(protocol) if isinstance(node, checked.Control)]
    assert len(protocol.tasks) == 6


def test_only_locals_that_are_read_after_an_await_are_kept():
    body = (
        "        let a = n\n        let b = n\n        output Got(a)\n        await S.put(zero)\n"
    )
    assert variables(f"{body}        output Got(b)\n") == ["awaits", "b"]


def test_an_argument_that_reads_a_variable_is_kept():
    assert variables("        await S.put(mine)\n") == ["awaits", "put_n"]


def test_a_name_of_a_try_outlives_it_only_if_the_except_block_exits():
    body = "        try: let v = await S.get()\n        except Unknown: {}\n        output Got(v)\n"
    assert variables(body.format("return")) == ["awaits"]
    with pytest.raises(SpecError, match="`v` is not defined"):
        variables(body.format("pass"))


def test_a_bucket_has_an_index_of_keys_only_if_it_is_listed():
    text = STORE.replace("role R", "service B: Bucket of N to N\nrole R")
    for call, names in (("get(n)", ["objects"]), ("next_key(some n)", ["objects", "keys"])):
        roles = compiled(f"{text}    async on request Go(n): await B.{call}\n").protocol.roles
        assert [v.name for v in roles[1].variables] == names


@pytest.mark.ci
def test_too_many_paths_are_refused():
    body = "        if mine > n:\n            if n > zero: return\n" * 14
    with pytest.raises(SpecError, match="too many paths"):
        variables(body)


@pytest.mark.parametrize(
    ("short", "long"),
    [
        (
            "if not await S.get() > n: output Got(n)",
            "let a = await S.get()\nif not a > n: output Got(n)",
        ),
        (
            "if n > mine: return\nelif await S.get() > n: output Got(n)\nelse: mine := n",
            "if n > mine: return\nelse:\n    let a = await S.get()\n    if a > n: output Got(n)\n"
            "    else: mine := n",
        ),
        (
            "while await S.get() < n: await S.put(n)",
            "while true:\n    let a = await S.get()\n    if a < n: await S.put(n)\n    else: break",
        ),
        ("mine := await S.get() + 1", "let a = await S.get()\nmine := a + 1"),
    ],
    ids=["if", "elif", "while", "assignment"],
)
def test_an_await_that_comes_first_means_a_let(short, long):
    bodies = (
        textwrap.indent(f"async on request Go(n):\n{textwrap.indent(b, '    ')}\n", "    ")
        for b in (short, long)
    )
    first, second = (spec_hash(compiled(STORE + body).protocol) for body in bodies)
    assert first == second
