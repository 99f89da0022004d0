"""Code that no small instance runs gets the sizes that it needs, or else the claim is unknown."""

import re
import shlex

import pytest
from accordant.native.build import compiler
from accordant.pipeline.proof.liveness.unrun_code import UnrunCode

from tests.command.running import run
from tests.command.test_exercised import claim_of
from tests.compiling import model_of
from tests.modelcheck.test_lacking_values import edited

pytestmark = [pytest.mark.ci, pytest.mark.skipif(compiler() is None, reason="needs a C compiler")]

FORUM = """protocol Moderation
opaque User
request Submit
request Report(user: User)
request Hide
role Forum single never crashes:
    submitted: bool
    published: bool
    noted: bool
    reports: set User
    timer publish
    on request Submit when not submitted:
        submitted := true
        arm publish
    on request Report(user): reports += user
    on request Hide when size(reports) >= 5: disarm publish
    on timeout publish: published := true
eventually appears: Forum.submitted leads to Forum.published
"""
HIDE = " when size(reports) >= 5: disarm publish"
NO_HIDE = (HIDE, ": pass")
AS_BRANCH = (HIDE, ":\n        if size(reports) >= 5: disarm publish")
COUNTED = (
    ("reports: set User", "reports: int"),
    ("reports += user", "reports += 1"),
    ("size(reports)", "reports"),
)
WITH_CENTS = (
    ("request Hide\n", "request Hide(cents: int)\n"),
    ("on request Hide", "on request Hide(cents)"),
)
WITH_USERS = (
    ("request Hide\n", "request Hide(users: list User)\n"),
    ("on request Hide", "on request Hide(users)"),
)
FAILING = """        try:
            await Log.note()
        except Unknown:
            if size(reports) >= 5: disarm publish"""
FALSE_CLAIMS = {
    "set": (),
    "list": (*WITH_USERS, ("size(reports) >= 5", "len(users) > 5")),
    "integer": (*WITH_CENTS, ("size(reports) >= 5", "cents // 100 = 25")),
    "branch": (AS_BRANCH,),
    "else": (NO_HIDE, ("publish: published", "publish:\n        if size(reports) < 5: published")),
    "limit": (NO_HIDE, ("publish: published", "publish when size(reports) < 5: published")),
    "branch on a list": (AS_BRANCH, *WITH_USERS, ("size(reports) >= 5", "len(users) > 5")),
    "branch on an integer": (AS_BRANCH, *WITH_CENTS, ("size(reports) >= 5", "cents * 7 = 7000")),
    "branch beyond the budget": (AS_BRANCH, *COUNTED),
    "stable": (AS_BRANCH, ("appears:", "appears when stable:")),
    "message from a branch": (
        ("request Submit\n", "request Submit\nmessage Ban\n"),
        (HIDE, ":\n        if size(reports) >= 5: send Ban to self\n    on Ban: disarm publish"),
    ),
    "after a failed call": (
        ("role Forum", "service Log:\n    operation note(): pass\nrole Forum"),
        (f"on request Hide{HIDE}", f"async on request Hide:\n{FAILING}"),
    ),
    "limit that is a setting": (
        NO_HIDE,
        ("opaque User", "opaque User\nsetting most: 5 to 10 default 5"),
        ("publish: published", "publish when size(reports) < most: published"),
    ),
    "unequal": (NO_HIDE, ("publish: published", "publish when size(reports) != 5: published")),
    "shared procedure": (
        (
            HIDE,
            ": stop(size(reports) >= 5)\n    procedure stop(is_due: bool):\n"
            "        if is_due: disarm publish",
        ),
        ("publish: published := true", "publish:\n        published := true\n        stop(true)"),
    ),
    "possible": (
        (HIDE, ":\n        if size(reports) >= 5: noted := true"),
        ("publish: published", "publish when not noted: published"),
        ("eventually appears: Forum.submitted leads to", "possible appears:"),
    ),
}


@pytest.mark.slow
@pytest.mark.parametrize("edits", FALSE_CLAIMS.values(), ids=FALSE_CLAIMS)
def test_a_claim_is_refuted_where_its_rare_code_runs(edits):
    code, verdict = claim_of(edited(FORUM, *edits))
    assert (code, verdict["status"]) == (1, "refuted")


@pytest.mark.slow
def test_a_false_claim_whose_rare_code_reads_a_clock_does_not_pass():
    text = edited(
        FORUM,
        NO_HIDE,
        ("opaque User", "opaque User\nclocks drift 0"),
        ("    timer publish", "    due: int\n    timer publish after 10"),
        ("        arm publish", "        due := now + 5\n        arm publish"),
        ("publish: published", "publish:\n        if size(reports) < 5 or now < due: published"),
    )
    assert claim_of(text)[1]["status"] in ("unknown", "refuted")


HUGE = (*WITH_USERS, ("size(reports) >= 5", "len(users) > 500"))


def test_a_handler_that_nothing_reaches_leaves_the_claim_unknown():
    code, verdict = claim_of(edited(FORUM, *HUGE))
    assert (code, verdict["cause"]) == (3, "handler_not_run")
    assert "Forum.on_request_hide (line 16) never ran" in verdict["reason"]
    assert "is not proved unreachable" in verdict["reason"]
    told = run(*shlex.split(verdict["next"])[1:])
    assert (told.code, "warning: Forum.on_request_hide" in told.out) == (0, True)


@pytest.mark.slow
def test_a_branch_that_nothing_reaches_leaves_the_claim_unknown():
    code, verdict = claim_of(edited(FORUM, AS_BRANCH, *HUGE))
    assert code == 3
    assert "`len(users) > 500` (line 17) was never true" in verdict["reason"]
    assert "is not proved constant" in verdict["reason"]


@pytest.mark.slow
def test_explicit_sizes_pass_and_name_the_size_that_is_needed():
    for count, words in (5, "that needs"), (45, "it may need"):  # only the first is reached
        code, verdict = claim_of(edited(FORUM, (">= 5", f">= {count}")), "--size", "User=2")
        assert code == 0
        (size,) = re.findall(rf"{words} `--size User=(\d+)`", verdict["cautions"][0])
        assert count <= int(size) <= count * 1.1


HARMLESS = {
    "changes nothing that matters": (*HUGE, ("disarm publish", "noted := true")),
    "only its own guard": (*HUGE, ("500: disarm publish", "500 and not noted: noted := true")),
    "never enabled": ((HIDE, " when noted: disarm publish"),),
    "dead branch": ((HIDE, ":\n        if noted: disarm publish"),),
    "dead message": (
        ("request Submit\n", "request Submit\nmessage Ban\n"),
        (HIDE, " when noted: send Ban to self\n    on Ban: disarm publish"),
    ),
    "by an invariant": (
        (HIDE, ":\n        if published and not submitted: disarm publish"),
        ("publish: published", "publish when submitted: published"),
        ("eventually", "invariant first: Forum.published implies Forum.submitted\neventually"),
    ),
    "by an assertion": (
        (HIDE, ":\n        if published and not submitted:\n            disarm publish"),
        ("disarm publish", "disarm publish\n            unreachable"),
        ("publish: published", "publish when submitted: published"),
    ),
    "runs and does no harm": (("5: disarm publish", "5: arm publish if idle"),),
}


@pytest.mark.slow(but=["by an invariant", "dead branch"])
@pytest.mark.parametrize("edits", HARMLESS.values(), ids=HARMLESS)
def test_code_that_cannot_break_the_claim_causes_no_warning(edits):
    code, verdict = claim_of(edited(FORUM, *edits))
    assert (code, verdict["status"], verdict.get("cautions")) == (0, "holds", None)


FIRST = "    on request Submit when noted: pass\n"


def test_a_handler_that_takes_the_event_of_another_matters():
    model = model_of(
        edited(FORUM, ("    on request Submit when", f"{FIRST}    on request Submit when"))
    )
    code = UnrunCode(model, model.eventualities[0])
    assert len([name for name in code.handlers if "submit" in name]) == 2
