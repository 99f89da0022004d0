"""Checking specs in tests."""

from textwrap import dedent

from accordant.diagnostics import Code, Diagnostics, Source
from accordant.diagnostics.render import render
from accordant.syntax import parse
from accordant.typecheck import check
from accordant.typecheck.tree import checked

from tests.compiling import compile_spec, compile_text


def checked_file(name: str) -> checked.Protocol:
    """Return the spec in a file of the checkout, about which there is nothing to say."""
    found = compile_spec(name)
    assert not found.warnings, render(found.warnings, color=False)
    return found.protocol


def checked_text(text: str) -> checked.Protocol:
    """Return the spec in a text; the first line, `protocol P`, is added."""
    found = compile_text("protocol P\n" + dedent(text))
    assert not found.warnings, render(found.warnings, color=False)
    return found.protocol


def codes_of(text: str) -> list[Code]:
    """Return what is said about a spec, in source order."""
    source = Source("test.accord", "protocol P\n" + dedent(text))
    diagnostics = Diagnostics()
    tree = parse(source, diagnostics)
    assert tree is not None
    assert not diagnostics.has_errors, render(diagnostics.sorted(), color=False)
    check(tree, source, diagnostics)
    return [diagnostic.code for diagnostic in diagnostics.sorted()]
