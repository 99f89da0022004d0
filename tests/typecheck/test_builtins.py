"""The table of built-in functions: the compiler, the interpreter and the editor know each entry."""

import re

import pytest
from accordant.diagnostics import Code, Source, SpecError
from accordant.editor.analysis import analyse
from accordant.editor.completion import complete
from accordant.editor.documents import View
from accordant.editor.names import hover
from accordant.editor.text import Text
from accordant.frontend import compile_source
from accordant.interpreter import Machine, Spec, search
from accordant.prove.options import VerifyOptions
from accordant.typecheck.values.builtins import BUILTINS, NAMES
from lsprotocol import types

from tests.deciding import decide_claims
from tests.editor.client import at

CONTEXT = """protocol Examples
clocks drift 0, messages within 50
message Ping
request Elect
output Elected(term: int)
role Node:
    durable term: int
    timer retry after 10 to 20
    on request Elect:
        term += 1
        output Elected(term)
        arm retry
    on timeout retry: send Ping to self
    on Ping: pass
"""
LEMMAS = """
invariant natural: forall n: Node: n.term >= 0
invariant past: forall n: Node, t: int: output Elected(t) at n implies t <= n.term
"""
KINDS = {name: "invariant" if name == "age" else "safety" for name in BUILTINS}
EXAMPLES = "".join(f"{KINDS[name]} {name}_example: {b.example}\n" for name, b in BUILTINS.items())


def source(claims: str) -> Source:
    return Source("examples.accord", CONTEXT + claims)


@pytest.mark.slow
def test_the_examples_are_proved() -> None:
    report = decide_claims(
        compile_source(source(EXAMPLES + LEMMAS)).model, VerifyOptions(vacuity=False)
    )
    assert {r.name: r.status for r in report.properties if r.status != "proved"} == {}
    assert len(report.properties) >= len(BUILTINS)


@pytest.mark.slow
def test_the_interpreter_finds_the_examples_true() -> None:
    found = search(Machine(Spec(source(EXAMPLES))))
    assert (found.violation, found.undecided) == (None, {})


@pytest.mark.parametrize("name", BUILTINS)
def test_the_interpreter_finds_a_negated_example_false(name: str) -> None:
    negated = source(f"{KINDS[name]} negated: not ({BUILTINS[name].example})\n")
    assert search(Machine(Spec(negated))).violation is not None


def test_hover_shows_each_function_in_its_example() -> None:
    text = Text("examples.accord", CONTEXT + EXAMPLES)
    view = View(text, analyse(text))
    for line, (name, builtin) in enumerate(BUILTINS.items(), CONTEXT.count("\n")):
        found = hover(view, types.Position(line, text.lines[line].index(f"{name}(")))
        assert found is not None, name
        assert isinstance(found.contents, types.MarkupContent)
        assert builtin.description in found.contents.value


def test_completion_offers_the_functions() -> None:
    text, position = at(CONTEXT.replace("term += 1", "term += ¦"))
    items = complete(Text("a.accord", text), analyse(Text("a.accord", CONTEXT)), position)
    details = {item.label: item.detail for item in items}
    assert [details[name] for name in NAMES] == [BUILTINS[name].signatures[0] for name in NAMES]


@pytest.mark.parametrize("name", NAMES)
def test_a_wrong_call_shows_the_usage(name: str) -> None:
    arguments = "" if "…" in BUILTINS[name].signatures[0] else ", ".join("1" * 9)
    with pytest.raises(SpecError) as error:
        compile_source(source(f"safety s: {name}({arguments}) = 1\n"))
    (diagnostic,) = error.value.diagnostics
    assert diagnostic.code == Code.WRONG_ARGUMENT_COUNT
    assert re.fullmatch(rf"write `{name}\([^:]*\)`", diagnostic.help or "")
