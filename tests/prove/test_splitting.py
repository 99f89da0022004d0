"""An obligation on which the solver gives up is proved in parts, which must cover all of it."""

import accordant
import pytest
from accordant.cache import Cache
from accordant.describe.proofs.failure import failure_of
from accordant.describe.proofs.news import in_words
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.pipeline.proof.obligations import induction
from accordant.prove.hypotheses.used_assumptions import work_of
from accordant.prove.obligations.observer import Observer
from accordant.prove.obligations.request import Resources
from accordant.prove.solving.scheduling import Answer, solve
from accordant.prove.splitting import Splitter
from accordant.verdict import Cause, OpenPart, Proved, Unknown

from tests.compiling import compile_text
from tests.deciding import decide_claims
from tests.upgrade.verified import edited

LAMPS = """protocol Lamps
request Set(high: bool, low: bool)
role Node never crashes:
    a: bool
    b: bool
    c: bool
    spare: bool
    on request Set(high, low):
        if high:
            a := true
            if low: b := true
            else: b := not spare
            c := true
        elif low: a := false
        else: c := a
invariant unused: forall n: Node: not n.spare
safety lit: forall n: Node: n.a implies n.b and n.c
"""
GAVE_UP = Unknown("the solver gave up", cause=Cause.SOLVER_GAVE_UP)
PROOF_ONLY = VerifyOptions(timeout=3000, search=False, instances=False, vacuity=False)


def split(text, cache=None):
    model = compile_text(text).model
    work = work_of(model, ())
    (goal,) = (one for one in work.goals if one.obligation.name == "lit" and one.inductive)
    splitter = Splitter(
        model, (), work, lambda parts: solve(parts, resources=Resources(cache=cache))
    )
    return splitter(Answer(goal, GAVE_UP, (), 0.0))


def test_a_proof_in_parts_depends_on_all_that_any_part_needs():
    answer = split(LAMPS)
    assert isinstance(answer.outcome, Proved)
    assert answer.core == ("lit", "unused")


@pytest.mark.ci
@pytest.mark.parametrize(
    ("edit", "path", "conjunct"),
    [
        (("b := true", "b := false"), [(9, True), (11, True)], "b"),
        (("b := not spare", "b := spare"), [(9, True), (11, False)], "b"),
        (("a := false", "c := false"), [(9, False), (14, True)], "c"),
        (("c := a", "c := not a"), [(9, False), (14, False)], "c"),
    ],
)
def test_a_bug_in_any_branch_and_conjunct_leaves_that_part_open(edit, path, conjunct, tmp_path):
    cache = Cache(tmp_path)
    assert isinstance(split(LAMPS, cache), Answer)
    part = split(edited(LAMPS, edit), cache)
    assert isinstance(part, OpenPart)
    assert [(branch.span.line, branch.outcome) for branch in part.branches] == path
    assert f"Node.{conjunct}'" in repr(part.conjunct)


def test_a_part_does_not_assume_another_part():
    """Its hypotheses are those of the whole, here without the one that it needs."""
    model = compile_text(LAMPS).model
    work = work_of(model, ()).assuming({"unused"})
    (goal,) = (one for one in work.goals if one.obligation.name == "lit" and one.inductive)
    assert isinstance(Splitter(model, (), work, solve)(Answer(goal, GAVE_UP, (), 0.0)), OpenPart)


@pytest.fixture
def giving_up(monkeypatch):
    """Let the solver give up on the goals whose claim and step end with some words."""

    def on(*hard):
        def weak(work, **request):
            def is_hard(goal):
                _, claim, action = goal.obligation.key
                return any(claim.endswith(c) and (action or "").endswith(a) for c, a in hard)

            answers = solve(work, **request)
            return [Answer(a.goal, GAVE_UP, (), 0.0) if is_hard(a.goal) else a for a in answers]

        monkeypatch.setattr(induction, "solve", weak)

    return on


@pytest.mark.slow
def test_the_independent_checker_confirms_a_proof_in_parts(giving_up, tmp_path):
    giving_up(("lit", "on_request_set"))
    path = tmp_path / "lamps.accord"
    path.write_text(LAMPS)
    result = accordant.verify(path, jobs=1, cache=False, infer=False, check=True)
    assert result.status == "proved"


def test_the_report_names_the_open_part_and_where_an_assertion_goes(giving_up):
    giving_up(("lit", "on_request_set"), ("conjunct 2", "case 3"))
    notes = []
    report = decide_claims(
        compile_text(LAMPS).model, PROOF_ONLY, Observer(announce=in_words(notes.append))
    )
    (note,) = notes
    assert "At the start of the branch of line 14" in note
    assert report.status == "unknown"
    assert failure_of(report, "lamps.accord").advice.startswith(
        "The proof of `lit` is undecided in Node.on_request_set (line 8). The solver gives up on "
        "the conjunct `n.c`, where `high` (line 9) is false and `low` (line 14) is true. At the "
        "start of the branch of line 14, write an `assert` with the reason why"
    )
