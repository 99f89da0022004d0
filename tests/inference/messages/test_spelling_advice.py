"""A failed inference names the lines whose spelling hinders it, and the advice works."""

from pathlib import Path

import pytest
from accordant.describe.proofs.failure import failure_of
from accordant.describe.proofs.infer import explained
from accordant.describe.spellings.advice import spelling_advice
from accordant.inference.find import Found
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.pipeline.proof.lemmas.declarations import extended
from accordant.pipeline.proof.lemmas.unfinished_report import unfinished
from msgspec.structs import replace

from tests.compiling import compile_text
from tests.deciding import decide_claims
from tests.inference.patiently import CHECK, infer
from tests.upgrade.verified import edited

INTEGERS = (Path(__file__).parent / "ricart_agrawala_integers.accord").read_text()

COUNTED = edited(
    INTEGERS,
    ("replies: set Node", "replies: int"),
    ("replies := {}", "replies := 0"),
    ("replies += peer", "replies += 1"),
    ("size(replies)", "replies"),
)
TWO_SIZES = edited(
    INTEGERS,
    ("    replies: set Node\n", "    replies: set Node\n    asked: set Node\n"),
    ("replies := {}", "replies := {}\n        asked := Node - self"),
    ("size(Node) - 1", "size(asked)"),
)
PACKED = edited(INTEGERS, ("(my_ts, id) < (ts, pid)", "my_ts * 100 + id < ts * 100 + pid"))


def line_of(text, part):
    return text[: text.index(part)].count("\n") + 1


def advice_on(text):
    return spelling_advice(compile_text(text).protocol)


def test_a_count_of_messages_is_named_with_its_comparison():
    (advice,) = advice_on(COUNTED)
    lines = line_of(COUNTED, "replies += 1"), line_of(COUNTED, "if replies =")
    assert advice.startswith("In lines {} and {}, `replies` counts messages".format(*lines))
    assert "`set Node`" in advice


@pytest.mark.parametrize(
    ("text", "part", "words"),
    [(TWO_SIZES, "size(asked)", "compare the sets"), (PACKED, "* 100", "compare pairs")],
    ids=["two sizes", "a packed pair"],
)
def test_the_line_and_the_better_spelling_are_named(text, part, words):
    (advice,) = advice_on(text)
    assert advice.startswith(f"In line {line_of(text, part)}, ")
    assert words in advice


def test_spellings_that_inference_reads_get_no_advice():
    assert advice_on(INTEGERS) == ()


@pytest.mark.ci
def test_the_advice_is_reported_only_when_inference_has_failed():
    one = compile_text(COUNTED)
    options = VerifyOptions(timeout=3000, search=False, instances=False, vacuity=False)
    report = decide_claims(one.model, options)
    assert "counts messages" not in failure_of(report, "a.accord").advice
    inferred = unfinished(
        one, Found((), False, "time ran out", out_of_time=True), report, options, lambda *told: None
    )
    advice = failure_of(explained(one, replace(report, inferred=inferred)), "a.accord").advice
    assert advice.index("write an `invariant`") < advice.index("counts messages")


@pytest.mark.slow
def test_a_comparison_of_the_sets_themselves_is_inferred():
    """The other two pieces of advice lead to `INTEGERS`; see test_spellings.py."""
    one = compile_text(edited(TWO_SIZES, ("size(replies) = size(asked)", "replies = asked")))
    found = infer(one.model)
    assert found.complete
    report = decide_claims(extended(one, found.invariants).model, CHECK)
    assert all(result.status == "proved" for result in report.properties)


def test_a_type_alone_gets_no_advice():
    assert (
        advice_on(edited(INTEGERS, ("    clock: int", "    held: option set Node\n    clock: int")))
        == ()
    )
