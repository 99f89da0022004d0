"""A false claim does not pass just because the checked instances are small."""

from pathlib import Path

import accordant
import pytest
from accordant.modelcheck.exercise.code_parts import branches
from accordant.modelcheck.exercise.influence import influence_on, variables_in
from accordant.modelcheck.instances.enumeration import small_instances
from accordant.modelcheck.sizes.thresholds import beyond_thresholds
from accordant.pipeline.proof.liveness import exercised

from tests.compiling import model_of

pytestmark = pytest.mark.ci

BOUNDED = Path(__file__).with_name("bounded")

BATCH = """protocol Batch
opaque Job
request Submit(job: Job, amount: int)
role Worker single never crashes:
    open: set Job
    done: set Job
    amount: map Job to int
    timer work
    on start: arm work
    on request Submit(job, n) when job not in open and job not in done:
        open += job
        amount[job] := n
    on timeout work:
{body}
        open -= ready
        done += ready
        arm work
"""
SETTLED = "eventually settled when stable: forall j: Job: j in Worker.open leads to {goal}\n"
EMPTY = "possible settled: Worker.open = {}\n"


def batch(ready, claim=None, goal="j in Worker.done"):
    return BATCH.format(body=f"        let ready = {ready}") + (claim or SETTLED.format(goal=goal))


def without_amounts(text):
    text = text.replace(", amount: int)", ")").replace("(job, n)", "(job)")
    return "".join(line for line in text.splitlines(keepends=True) if "amount" not in line)


def verified(tmp_path, text, **options):
    spec = tmp_path / "spec.accord"
    spec.write_text(text, "utf-8")
    return accordant.verify(spec, cache=False, jobs=1, **options)


def claim_of(result):
    data = result.data
    (claim,) = (*data["eventualities"], *data["possibilities"], *data["linearizabilities"])
    return claim


def watched(text):
    model = model_of(text)
    (claim,) = (*model.eventualities, *model.possibilities)
    found = branches(model, influence_on(model, claim), claim).values()
    return sorted((one.span.text, one.part, one.outcome.name) for one in found if one.tests)


@pytest.mark.parametrize(
    ("ready", "comparison"),
    [
        ("{j in open where amount[j] // 100 <= 500}", "amount[j] // 100 <= 500"),
        ("{j in open where not (amount[j] - 20000 > 30000)}", "amount[j] - 20000 > 30000"),
        ("open if size(open) <= 3 else {}", "size(open) <= 3"),
        ("{j in open where size(open) < 4}", "size(open) < 4"),
        ("{j in open where amount[j] != 77}", "amount[j] != 77"),
        ("open if forall j in open: amount[j] < 9 else {}", "amount[j] < 9"),
    ],
)
def test_both_outcomes_of_a_comparison_are_watched(ready, comparison):
    found = [one for one in watched(batch(ready)) if one != ("amount[j] // 100", 0, "CUTS")]
    assert found == [(comparison, 0, "FALSE"), (comparison, 0, "TRUE")]


def test_a_quotient_of_literals_is_no_condition():
    assert watched(batch("open").replace("amount[job] := n", "amount[job] := 600 // 100")) == []
    found = watched(batch("{j in open where amount[j] < 600 // 100}"))
    assert [outcome for *_, outcome in found] == ["FALSE", "TRUE"]


def test_a_membership_is_not_confused_with_other_symbols():
    model = model_of((BOUNDED.parents[2] / "specs/timed_lease.accord").read_text("utf-8"))
    for claim in ("safety", *model.eventualities):
        found = branches(model, influence_on(model, claim), claim).values()
        assert "CUTS" not in {one.outcome.name for one in found}


def test_each_comparison_of_a_membership_is_watched():
    found = watched(batch("{j in open where amount[j] not in {70, 80}}"))
    assert [(part, outcome) for _, part, outcome in found] == [
        (part, outcome) for part in (1, 2) for outcome in ("FALSE", "TRUE")
    ]


def test_a_comparison_that_cannot_affect_the_claim_is_not_watched():
    text = batch("open").replace("    timer", "    large: set Job\n    timer")
    text = text.replace(
        "        open -=", "        large := {j in open where amount[j] > 9}\n        open -="
    )
    assert watched(text) == []


@pytest.mark.regression(only=["filter"])
@pytest.mark.slow(but=["filter"])
@pytest.mark.parametrize(
    "text",
    [
        pytest.param(batch("{j in open where amount[j] // 100 <= 500}"), id="filter"),
        pytest.param(batch("{j in open where amount[j] - 20000 <= 30000}"), id="difference"),
        pytest.param(
            batch("open", goal="j in Worker.done and Worker.amount[j] // 100 <= 500"), id="goal"
        ),
        pytest.param((BOUNDED / "computed_threshold.accord").read_text("utf-8"), id="service"),
        pytest.param((BOUNDED / "threshold_in_value.accord").read_text("utf-8"), id="stored"),
    ],
)
def test_a_threshold_outside_an_if_is_reached(tmp_path, text):
    assert claim_of(verified(tmp_path, text))["status"] == "refuted"


@pytest.mark.slow(but=["possible"])
@pytest.mark.parametrize("claim", [None, EMPTY], ids=["eventually", "possible"])
def test_the_deep_search_goes_beyond_a_threshold_on_a_size(tmp_path, monkeypatch, claim):
    monkeypatch.setattr(exercised, "_run_all", lambda *_: None)
    text = without_amounts(batch("open if size(open) <= 6 else {}", claim))
    found = claim_of(verified(tmp_path, text))
    assert found["status"] == "refuted"
    assert found["searched"].startswith("from a deep state with")
    assert "1 Worker, 7 Job" in found["searched"]


@pytest.mark.regression
def test_a_register_without_the_write_back_is_refuted(tmp_path):
    text = (BOUNDED / "unmarked_abd.accord").read_text("utf-8")
    # This limit leaves three nodes to the deep search, as the usual one does.
    result = verified(tmp_path, text, liveness_states=200_000)
    assert (claim_of(result)["status"], result.exit_code) == ("refuted", 1)


@pytest.mark.parametrize(
    ("threshold", "voters"),
    [("2 * size > total", 3), ("3 * size > 2 * total", 4), ("size = total", 1)],
)
def test_the_deep_search_has_two_different_quorums(threshold, voters):
    text = f"protocol P\nquorum Enough of Node: {threshold}\nrole Node:\n    up: bool\n"
    assert beyond_thresholds(model_of(text)) == {"Node": voters}


@pytest.mark.regression
@pytest.mark.parametrize(
    ("ready", "stored", "jobs"),
    [
        ("open if count < 6 else {}", "count := size(open)", 7),
        ("open if size(open) <= count else {}", "count := 4", 5),
        ("open if count > 0 else {}", "count := 5 - size(open)", 6),
        ("open if count % 5 != 0 else {}", "count += 1", 6),
        ("open if size(open) // 4 not in paused else {}", "paused += 1", 5),
    ],
)
def test_a_threshold_may_reach_a_size_through_variables(ready, stored, jobs):
    text = batch(ready).replace("    timer", "    count: int\n    paused: set int\n    timer")
    text = text.replace("amount[job] := n", stored)
    assert beyond_thresholds(model_of(text))["Job"] == jobs


def test_a_count_for_each_job_needs_no_further_jobs():
    text = batch("{j in open where amount[j] < 9}").replace("amount[job] := n", "amount[job] += 1")
    assert beyond_thresholds(model_of(text)) == {}


@pytest.mark.slow(but=["counted_load", "last_three"])
@pytest.mark.parametrize("name", ["counted_load", "few_slots", "third_key_dropped", "last_three"])
def test_a_bug_beyond_an_indirect_threshold_is_found(tmp_path, name):
    text = (BOUNDED / f"{name}.accord").read_text("utf-8")
    assert claim_of(verified(tmp_path, text))["status"] == "refuted"


@pytest.mark.regression
def test_an_outcome_that_needs_too_large_an_instance_leaves_the_claim_unknown(tmp_path):
    text = without_amounts(batch("open if size(open) <= 14 else open - done", EMPTY))
    claim = claim_of(verified(tmp_path, text, liveness_states=2_000))
    assert claim["status"] == "unknown"
    assert "`size(open) <= 14` (line 12) was never false" in claim["reason"]
    assert "`--size Job=15`" in claim["reason"]
    sized = verified(tmp_path, text, size={"Job": 2})
    assert sized.exit_code == 0
    assert "that holds for the given sizes only" in sized.text.splitlines()[-1]


@pytest.mark.regression
def test_no_claim_passes_if_the_time_ends_before_an_outcome_is_seen(tmp_path, monkeypatch):
    def late(*_):
        raise accordant.OutOfTime

    monkeypatch.setattr(exercised, "_run_all", late)
    result = verified(tmp_path, without_amounts(batch("open if size(open) <= 40 else {}")))
    assert (result.exit_code, claim_of(result)["cause"]) == (3, "out_of_time")


@pytest.mark.regression
@pytest.mark.parametrize(
    ("name", "status"),
    [
        ("liveness_capacity", "refuted"),
        ("empty_quorum", "refuted"),
        ("possible_quorum", "holds"),
        ("possible_cutoff", "unknown"),
    ],
)
def test_the_end_of_an_instance_decides_nothing(name, status):
    result = accordant.verify(BOUNDED / f"{name}.accord", cache=False, jobs=1)
    assert claim_of(result)["status"] == status


SEATS = (BOUNDED / "explore_capacity.accord").read_text("utf-8")


def explored(tmp_path, text, **options):
    spec = tmp_path / "spec.accord"
    spec.write_text(text, "utf-8")
    return accordant.explore(spec, time=300, **options)


@pytest.mark.regression
@pytest.mark.parametrize("name", ["explore_capacity", "counter_runs"])
def test_explore_passes_nothing_that_the_search_refutes(tmp_path, name):
    assert explored(tmp_path, (BOUNDED / f"{name}.accord").read_text("utf-8")).status == "refuted"


@pytest.mark.regression
def test_explore_checks_the_sizes_at_which_a_limit_is_reached(tmp_path):
    result = explored(tmp_path, SEATS.replace("when size(seated) <= 4", "when size(seated) < 4"))
    assert result.status == "holds"
    assert max(one["sizes"]["Guest"] for one in result.data["instances"]) >= 4


@pytest.mark.regression(only=["guard"])
@pytest.mark.slow(but=["guard"])
@pytest.mark.parametrize(
    "text",
    [
        pytest.param(SEATS.replace("<= 4", "<= 70"), id="guard"),
        pytest.param(SEATS.replace(" when size(seated) <= 4", "").replace("4", "70"), id="claim"),
        pytest.param(
            SEATS.replace(" when size(seated) <= 4", "").replace("<= 4", "> 70 implies false"),
            id="premise",
        ),
    ],
)
def test_explore_does_not_pass_a_limit_that_no_instance_reaches(tmp_path, text):
    result = explored(tmp_path, text)
    assert result.status == "unknown"
    assert "70` (line" in result.data["reason"]
    sized = explored(tmp_path, text, size={"Guest": 3})
    assert sized.exit_code == 0
    assert "that holds for the given sizes only" in sized.text.splitlines()[-1]


@pytest.mark.regression
@pytest.mark.parametrize(
    "counting",
    [
        "quorum Enough of Voter: size >= k\nrole Node:\n    up: bool",
        "quorum Enough of Node: size >= k\nrole Node:\n    up: bool",
        "role Node:\n    left: int = k",
    ],
    ids=["values", "nodes", "integer"],
)
def test_every_value_of_a_small_parameter_is_tried(counting):
    model = model_of(f"protocol P\nopaque Voter\nparameter k: k <= 5\n{counting}\n")
    tried = {dict(scope.parameters)["k"] for needed, scope in small_instances(model) if needed}
    assert tried >= {0, 1, 2, 4, 5}
    assert {dict(scope.parameters)["k"] for _, scope in small_instances(model)} == {*range(6)}


def test_a_pass_says_that_it_is_no_proof(tmp_path):
    result = verified(tmp_path, without_amounts(batch("open")))
    assert result.exit_code == 0
    assert result.text.splitlines()[-1].startswith(
        "as expected: Batch; settled is not proved, only model checked "
        "(largest complete instance: 1 Worker, 2 Job)"
    )
    built = accordant.build(tmp_path / "spec.accord", output=tmp_path, cache=False, jobs=1)
    assert built.data["model_checked"] == ["settled"]
    assert "  not proved, only model checked: settled\n" in built.text


@pytest.mark.regression
def test_an_undecided_assertion_leaves_a_selected_claim_unknown(tmp_path):
    text = without_amounts(batch("open")).replace(
        "        open -=", "        assert size(open) <= 200\n        open -="
    )
    result = verified(tmp_path, text, only=["settled"])
    claim = claim_of(result)
    assert (claim["status"], claim["cause"], result.exit_code) == ("unknown", "may_raise", 3)
    assert claim["next"].endswith("--only settled --only 'assert at line 13'")


@pytest.mark.regression
def test_an_assertion_in_another_handler_of_the_node_counts_too(tmp_path):
    text = without_amounts(batch("open")).replace("role Worker", "request Count\nrole Worker")
    text = text.replace("eventually", "    on request Count: assert size(open) <= 200\neventually")
    assert claim_of(verified(tmp_path, text, only=["settled"]))["cause"] == "may_raise"


HALL = """protocol Hall
opaque Guest
enum Plan: Trial, Paid
function most(plan: Plan): int = 1 if plan = Trial else 40
service Hall:
    seated: set Guest
    queue: list Guest
    plan: Plan = Trial
    owed: int
    marks: set int = {{40}}
    limit: option int = some 40
    function has(n: int): bool = size(seated) >= n
    public operation upgrade(): plan := Paid
    public operation book(guest: Guest):
        if not has(1) or plan = Paid: seated += guest
    public operation leave(guest: Guest):
        {code}
possible p: Hall.seated = {{}} and Hall.owed = 0 and Hall.queue = []
"""


@pytest.mark.regression
@pytest.mark.parametrize(
    ("code", "condition", "limit"),
    [
        ("queue := (queue + [guest])[:40]", "(queue + [guest])[:40]", 40),
        ("owed := min(owed + 1, 40)", "min(owed + 1, 40)", 40),
        ("owed := 1 if size(seated) in marks else 0", "size(seated) in marks", None),
        ("owed := 1 if limit = some size(seated) else 0", "limit = some size(seated)", None),
        ("if not has(40): seated -= guest", "size(seated) >= n", 40),
        ("if size(seated) <= most(plan): seated -= guest", "size(seated) <= most(plan)", 40),
        ("queue := (queue + [guest])[:owed]", "(queue + [guest])[:owed]", None),
        ("owed := size(seated) % 40", "size(seated) % 40", 40),
        ("owed := sum(1 for i in range(40) where i < len(queue))", "range(40)", 40),
    ],
    ids=["slice", "min", "set", "option", "function", "conditional", "bound", "remainder", "range"],
)
def test_a_limit_is_watched_however_it_is_spelled(code, condition, limit):
    model = model_of(HALL.format(code=code))
    (claim,) = model.possibilities
    found = branches(model, influence_on(model, claim), claim).values()
    own = [one for one in found if one.span.text == condition and one.tests]
    assert [one for one in own if limit is None or limit in one.limits]


@pytest.mark.regression
@pytest.mark.parametrize(
    "claim",
    [
        "size(Desk.seated) <= Desk.most",
        "forall n: int: output Seat(n) implies n != 70",
        "Desk.left >= 0",
    ],
)
def test_a_conclusion_with_a_limit_must_be_seen_to_fail_or_be_proved(claim):
    text = SEATS.replace("role", "output Seat(n: int)\nrole").partition("    on request")[0]
    model = model_of(
        f"{text}    most: int = 70\n    left: int = 70\n    on request Book(guest):\n"
        "        seated += guest\n        left -= 1\n"
        f"        output Seat(size(seated))\nsafety fits: {claim}\n"
    )
    (branch,) = branches(model, influence_on(model, "safety"), "safety").values()
    assert variables_in(test.formula for test in branch.tests)


def test_small_parameters_are_tried_together():
    model = model_of(
        "protocol P\nparameter a: a <= 3\nparameter b: b <= 3\nrole N:\n    x: int = a + b\n"
    )
    assert len({scope.parameters for needed, scope in small_instances(model) if needed}) == 16


@pytest.mark.slow
def test_a_row_that_a_task_has_found_is_proved_to_exist():
    result = accordant.verify(BOUNDED / "row_exists.accord", cache=False, jobs=1)
    assert (claim_of(result)["status"], result.exit_code) == ("holds", 0)


def cases_of(name):
    model = model_of((BOUNDED / f"{name}.accord").read_text("utf-8"))
    (claim,) = model.possibilities
    found = branches(model, influence_on(model, claim), claim).values()
    return [(one.span.text, one.outcome.name) for one in found]


@pytest.mark.regression
def test_a_range_that_a_pick_can_use_up_is_watched():
    assert ("port not in used", "REFUSES") in cases_of("ports")


@pytest.mark.regression
def test_a_function_is_watched_for_each_variable_that_it_is_called_with():
    assert cases_of("one_limit_twice").count(("n <= 50", "FALSE")) == 2


@pytest.mark.regression
def test_a_quorum_of_unused_values_is_not_overlooked():
    result = accordant.explore(BOUNDED / "quorum_of_unused_values.accord", size={"Signer": 3})
    assert (result.status, bool(result.data["unsure"])) == ("unknown", True)
