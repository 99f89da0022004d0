"""The engines agree on random specs with services, and a faulty rewrite makes them disagree."""

import inspect
import textwrap

import pytest
from accordant.emit import emit
from accordant.typecheck.tasks import services
from accordant.typecheck.tasks.outlines import covering
from accordant.typecheck.tasks.rewrite import TaskRewrite
from accordant.typecheck.tasks.segments import Segments
from accordant.validation.validator import validate

from tests.fuzz.cases import compiled
from tests.fuzz.services import SHARES, examine

MUTANTS = {
    "late effects are forgotten": (services.body_of, "writes = any(", "writes = False and any("),
    "a late call can run twice": (services.Services.delayed, "*early, gone,", "*early,"),
    "a delayed call can also be answered": (
        TaskRewrite._serve,
        "for flag in self._flags(site))",
        "for flag in (ANSWERED,))",
    ),
    "an answer reaches a later task": (
        TaskRewrite._received,
        "    flags = (",
        "    if one.outcome == 'unknown':\n        return\n    flags = (",
    ),
    "a crash leaves the mailbox": (TaskRewrite.on_crash, 'v.kind == "ghost"', "False"),
    "a local is not saved": (
        TaskRewrite._stopped,
        "if stop.locals[number] is not restored.get(number):",
        "if origin is None:",
    ),
    "an argument is read again": (Segments._wait, "not of_locals or", "False or"),
    "a call is not repeated until answered": (Segments.unknown, "node.repeated", "False"),
    "the except block is skipped": (Segments.unknown, "(block, *rest)", "rest"),
    "keys share a mailbox": (TaskRewrite._received, "(ghost, own, keys)", "(ghost, own, ())"),
    "fresh values can repeat": (
        Segments._fresh,
        "checked.Assume(unused,",
        "checked.Assume(checked.BoolValue(True, span),",
    ),
    "continue leaves the loop": (Segments._run, 'word == "continue"', "False"),
    "a running task starts again": (
        TaskRewrite.handlers,
        "[handler.guard]), idle]",
        "[handler.guard]), checked.BoolValue(True, own.span)]",
    ),
}
"""A function of the rewrite, a part of its source, and what replaces that."""

OUTLINE_MUTANTS = {
    "an outline ends at an inner block": (
        covering,
        "covering(inner, outlines,",
        "covering(inner, (),",
    ),
    "an outline covers only its task's first await": (
        TaskRewrite._outline,
        "site.arguments) for site in sites)",
        "site.arguments) for site in sites[:1])",
    ),
    "a local of an outline is kept in the node": (TaskRewrite._locals, '"ghost")', '"volatile")'),
}
OUTLINE_SEEDS = (35, 9, 112)

SEEDS = (1, 6, 7, 32, 85)


def mutate(monkeypatch, function, before, after):
    source = textwrap.dedent(inspect.getsource(function))
    assert source.count(before) == 1
    names = dict(function.__globals__)
    exec("from __future__ import annotations\n" + source.replace(before, after), names)
    monkeypatch.setattr(function, "__code__", names[function.__name__].__code__)


@pytest.mark.ci
def test_the_engines_agree():
    outcomes = [examine(seed, ["code"] * (seed == 0)) for seed in range(3)]
    assert [outcome.findings for outcome in outcomes] == [[], [], []]
    assert sum(outcome.counts["steps compared: answered"] for outcome in outcomes) > 5


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
def test_all_checks_pass_on_the_seeds_that_catch_mutants(seed):
    outcome = examine(seed, SHARES)
    assert not outcome.findings, "\n".join([outcome.text, *outcome.findings])


@pytest.mark.ci
@pytest.mark.slow(but=["a local is not saved", "late effects are forgotten"])
@pytest.mark.parametrize("name", MUTANTS)
def test_a_mutant_of_the_rewrite_is_caught(name, monkeypatch):
    mutate(monkeypatch, *MUTANTS[name])
    findings = (finding for seed in SEEDS for finding in examine(seed, ()).findings)
    assert next(findings, "none").startswith(("the model lacks", "the interpreter lacks"))


@pytest.mark.slow
@pytest.mark.parametrize("seed", OUTLINE_SEEDS)
def test_the_engines_agree_on_true_and_false_outlines(seed):
    outcome = examine(seed, ("prover", "unchanged"), outlines=True)
    assert not outcome.findings, "\n".join([outcome.text, *outcome.findings])
    assert outcome.counts["outlines false while waiting"]


@pytest.mark.ci
@pytest.mark.slow(but=["an outline ends at an inner block"])
@pytest.mark.parametrize("name", OUTLINE_MUTANTS)
def test_a_mutant_of_outlines_is_caught(name, monkeypatch):
    mutate(monkeypatch, *OUTLINE_MUTANTS[name])
    outcomes = (examine(seed, ["unchanged"], outlines=True) for seed in OUTLINE_SEEDS)
    finding = next((finding for outcome in outcomes for finding in outcome.findings), "none")
    assert finding.startswith(("invariant at line", "outlines change the code"))


@pytest.mark.regression
@pytest.mark.ci
def test_an_output_keeps_the_value_of_a_local_that_the_next_pass_binds_again():
    text = """protocol P
request Go
output Done(n: int)
service S:
    operation get(): int = 0
role N:
    async on request Go:
        for i in range(3):
            await S.get()
            output Done(i)
"""
    spec = compiled(text)
    module = emit(spec.protocol, spec_path="p.accord", proved=False)
    assert validate(module, spec.protocol, spec.model).status == "validated"


def test_the_variable_of_a_parallel_loop_does_not_outlive_its_try():
    compiled("""protocol P
request Go
output Done(n: int)
service S:
    operation get(): set int = {1}
role N:
    async on request Go:
        try:
            let numbers = await S.get()
            for n in numbers: output Done(n)
        except Unknown: return
""")
