"""Every statement can stand in every block, and a `try` passes its names on."""

import re
from importlib.resources import files

import pytest
from accordant.emit.identity import spec_hash

from tests.compiling import compile_text
from tests.features.data.tools import error_of, validation
from tests.fuzz.nested_specs import BLOCKS, SIMPLE, Nesting, examine, main, nestings


def test_each_statement_of_the_grammar_has_a_form():
    grammar = files("accordant.syntax").joinpath("grammar.lark").read_text("utf-8")
    rules = re.findall(r"(?m)^(?:\?|_line_)statement:(.*(?:\n +\|.*)*)", grammar)
    statements = {*re.findall(r"\b[a-z]\w*", " ".join(rules))} - {"mistake"}
    assert statements == {form.rule for form in (*SIMPLE, *BLOCKS)}
    assert {name for name in statements if re.search(rf"(?m)^{name}:.* block", grammar)} <= {
        form.rule for form in BLOCKS
    }


def assert_no_finding(nesting, steps):
    outcome = examine(nesting, 0, steps)
    assert not outcome.findings, "\n".join([outcome.text, *outcome.findings])


@pytest.mark.slow
@pytest.mark.parametrize("number", range(len(BLOCKS)))
def test_every_statement_is_nested(number):
    block = BLOCKS[number]
    for nesting in nestings(0):
        if nesting.forms[0] is block:
            assert_no_finding(nesting, steps=12 if block.has("keeps") else 0)


@pytest.mark.soak("test_every_statement_is_nested")
@pytest.mark.parametrize("seed", range(1, 21))
def test_more_statements_are_nested(seed):
    assert main(seed, 1) == 0


TRY = next(form for form in BLOCKS if form.has("keeps"))
BINDING = [form for form in (*SIMPLE, *BLOCKS) if form.binds and form.rule != "let"]


@pytest.mark.ci
@pytest.mark.slow(but=["try_statement"])
@pytest.mark.parametrize("form", BINDING, ids=lambda form: form.rule)
def test_a_name_is_known_after_its_try(form):
    assert_no_finding(Nesting("task", (TRY, form)), steps=12)


@pytest.mark.slow
@pytest.mark.parametrize("form", BINDING, ids=lambda form: form.rule)
def test_the_code_that_keeps_a_name_is_validated(form):
    assert validation(Nesting("task", (TRY, form)).text) == "validated"


PICKING = """\
protocol Picking
request Go
output Out(x: int)
service Db:
    operation echo(n: int): int = n
role W:
    async on request Go:
        try:
            pick z in {1, 2}
            try: let inner = await Db.echo(z)
            except Unknown: return
            await Db.echo(inner)
        except Unknown:
            return
        let z = await Db.echo(0)
        await Db.echo(z)
"""


def test_a_name_that_nothing_uses_after_its_try_leaves_the_hash_as_it_was():
    assert spec_hash(compile_text(PICKING).protocol).startswith("5f90bd47166f1155")


def test_a_name_ends_with_its_try_if_the_except_goes_on():
    text = PICKING.replace("    return\n        let z =", "    pass\n       ")
    assert "`z` is not defined" in error_of(text)
