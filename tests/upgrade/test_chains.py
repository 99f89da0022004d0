"""Three versions in a row: what one of them drops is new when the next declares it again."""

import pytest
from accordant.diagnostics import SpecError
from accordant.model.text import show_term

from tests.command.running import run
from tests.upgrade.test_composition import is_proved, violation
from tests.upgrade.versions import composed, edited

QUOTA = """\
protocol Quota
parameter cap: cap >= 1
request Take
role Pool:
    durable used: int
    on request Take when used < cap: used += 1
safety within_cap: forall p: Pool: p.used <= cap
"""
UNLIMITED = """\
protocol Quota
request Take
role Pool:
    durable used: int
    on request Take when used < 0: used += 1
"""
SERVICE_QUOTA = """\
protocol Quota
parameter cap: cap >= 1
request Take
service Pool:
    used: int
    operation take():
        if used < cap: used += 1
role Front:
    async on request Take: await Pool.take()
safety within_cap: Pool.used <= cap
"""
SERVICE_UNLIMITED = edited(
    SERVICE_QUOTA,
    *("parameter cap: cap >= 1\n", ""),
    *("used < cap", "used < 0"),
    *("safety within_cap: Pool.used <= cap\n", ""),
)
CONSTANT = edited(QUOTA, "parameter cap: cap >= 1", "const cap: int\nassume positive: cap >= 1")


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize(
    ("limited", "unlimited"),
    [(QUOTA, UNLIMITED), (SERVICE_QUOTA, SERVICE_UNLIMITED), (CONSTANT, UNLIMITED)],
    ids=["role", "service", "constant"],
)
def test_a_limit_that_comes_back_may_be_lower(limited, unlimited):
    assert violation(composed("rolling", limited, unlimited, limited))


def test_a_parameter_that_every_version_has_keeps_its_value():
    second = edited(UNLIMITED, "request Take\n", "parameter cap\nrequest Take\n")
    assert is_proved(composed("rolling", QUOTA, second, QUOTA))


def test_quorums_over_a_parameter_that_comes_back_stay_apart():
    voting = """\
protocol Quota
parameter cap: cap >= 1
quorum Enough of Pool: size >= cap
request Take
role Pool:
    durable used: int
    durable seen: set Pool
    on request Take when seen includes Enough: used += 1
"""
    system = composed("rolling", voting, UNLIMITED, voting)
    assert {quorum.name for quorum in system.model.quorums} == {"Enough", "Enough_old"}


def test_a_rollback_reads_the_parameter_of_the_version_that_it_leaves():
    third = edited(QUOTA, "    on request", "    on rollback: used := old(cap)\n    on request")
    system = composed("rollback", QUOTA, UNLIMITED, third)
    (rollback,) = (a for a in system.model.actions if a.handler == "rollback")
    (used,) = (show_term(u.value) for u in rollback.updates if u.symbol.name == "Pool.used_old")
    assert ("cap" in used, "cap_old" in used) == (True, False)


LEVELS = """\
protocol Levels
request Go
message Note(level: int = 1)
role Node:
    durable level: int
    on request Go: broadcast Note(1) to Node
    on Note(given): level := given
safety low: forall n: Node: n.level <= 1
"""
NO_LEVELS = edited(
    LEVELS,
    "Note(level: int = 1)",
    "Note",
    "Note(1)",
    "Note",
    "(given): level := given",
    ": level := 0",
)
SPARE = ("    durable level: int\n", "    durable level: int\n    durable spare: bool\n")
"""The edit that makes a version differ from the first one."""


@pytest.mark.parametrize(
    "second",
    [NO_LEVELS, "protocol Levels\nrequest Go\nrole Node:\n    n: int\n    on request Go: n := 0\n"],
    ids=["field", "message"],
)
def test_a_revert_cannot_roll_if_the_first_version_sends_what_the_second_lacks(second):
    with pytest.raises(SpecError, match="has the code of an earlier one"):
        composed("rolling", LEVELS, second, LEVELS)
    composed("stop", LEVELS, second, LEVELS)


def test_a_revert_can_roll_if_the_second_version_only_adds():
    composed("rolling", NO_LEVELS, LEVELS, NO_LEVELS)


@pytest.mark.regression
@pytest.mark.ci
def test_a_field_that_comes_back_gets_its_new_default():
    third = edited(LEVELS, "int = 1", "int = 2", *SPARE)
    assert "on_note" in violation(composed("rolling", LEVELS, NO_LEVELS, third))
    lemma = "upgrade invariant notes: forall k: int: sent Note(k, _) implies k = 1"
    lemma += "\nupgrade invariant first: forall k: int: sent Note(_, k) implies k = 1"
    assert is_proved(composed("rolling", LEVELS, NO_LEVELS, edited(LEVELS, *SPARE)), lemma)


def test_a_message_and_a_timer_that_come_back_are_new():
    first = edited(
        LEVELS,
        *(
            "    on request Go: ",
            "    timer later\n    on request Go: arm later\n    on timeout later: ",
        ),
    )
    second = "protocol Levels\nrequest Go\nrole Node:\n    durable level: int\n"
    second += "    on request Go: level := 0\n"
    system = composed("rolling", first, second, edited(first, *SPARE))
    names = (
        system.versions[0].name("message", "Note"),
        system.versions[0].name("timer", "later", "Node"),
    )
    assert names == ("Note_old", "later_old")


@pytest.mark.regression
@pytest.mark.ci
def test_a_late_call_keeps_its_code_if_a_version_between_does_not_call_it():
    second = edited(
        SERVICE_QUOTA,
        *("if used < cap: used += 1", "used := 0\n    operation rest(): used := 0"),
        *("await Pool.take()", "await Pool.rest()"),
    )
    third = edited(second, "await Pool.rest()", "await Pool.take()")
    system = composed("rolling", SERVICE_QUOTA, second, third)
    lands = {version.name("request", "Pool.take.lands") for version in system.versions[::2]}
    assert len(lands) == 2


ROWS = """\
protocol Rows
record Row(n: int)
request Go
service S:
    row: option Row
    operation put(): row := some Row(1)
role N:
    async on request Go: await S.put()
"""
ROWS_2 = edited(ROWS, "n: int)", "n: int, v: int = 1)")
ROWS_3 = edited(ROWS, "n: int)", "n: int, v: int = 2)")


@pytest.mark.slow
def test_a_default_changes_and_the_first_rows_keep_the_earlier_one():
    claim = "safety known: S.row is some r implies r.v {}\n"
    assert is_proved(composed("rolling", ROWS, ROWS_2, ROWS_3 + claim.format(">= 1")))
    unused = edited(ROWS_2, "Row(1)", "Row(1, 2)")
    assert violation(composed("stop", ROWS, unused, ROWS_3 + claim.format("= 2")))


@pytest.mark.slow
def test_only_the_previous_version_must_not_meet_a_new_value():
    """The second version adds a member, and the third stores it."""
    first = edited(ROWS, "record Row(n: int)", "enum Row: Red, Green", "Row(1)", "Red")
    second = edited(first, "Green", "Green, Blue")
    assert is_proved(composed("rolling", first, second, edited(second, "some Red", "some Blue")))
    second = edited(first, "some Red", "some Green")
    third = edited(second, "Red, Green", "Red, Green, Blue", "some Green", "some Blue")
    assert violation(composed("rolling", first, second, third))


def simulated(folder, *texts, options=()):
    paths = [folder / f"v{number}.accord" for number in range(len(texts))]
    for path, text in zip(paths, texts, strict=True):
        path.write_text(text)
    earlier = (part for path in paths[:-1] for part in ("--from", path))
    return run("simulate", paths[-1], *earlier, "--seeds", "3", "--jobs", "1", *options)


@pytest.mark.slow
def test_each_simulated_version_has_its_own_parameter(tmp_path):
    third = QUOTA.partition("safety")[0]
    result = simulated(tmp_path, third, UNLIMITED, third, options=("--nodes", "cap=1,cap_old=3"))
    assert result.code == 0, result.out + result.err


@pytest.mark.ci
@pytest.mark.parametrize(
    ("texts", "change"),
    [((ROWS, ROWS_2, ROWS_3), "changes its default"), ((LEVELS, NO_LEVELS, LEVELS), "comes back")],
    ids=["default", "field"],
)
def test_the_simulator_refuses_values_that_it_would_convert_otherwise(tmp_path, texts, change):
    result = simulated(tmp_path, *texts)
    assert (result.code, change in result.err) == (2, True)


BUCKET = """\
protocol Files
request Put(key: int)
request List
service Store: Bucket of int to bool
role Web:
    async on request Put(key): await Store.put(key, true)
    async on request List: await Store.next_key(none)
"""
ORDINARY = """\
protocol Files
request Put(key: int)
service Store:
    objects: map int to option bool
    keys: set int
    operation put(key: int, value: bool):
        objects[key] := some value
        keys += key
role Web:
    async on request Put(key): await Store.put(key, true)
"""
RENAMED = ORDINARY.replace("keys", "names")
FILLED = edited(
    RENAMED,
    "    operation",
    "    on upgrade:\n        for key in old(objects): names += key\n    operation",
)


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize(
    ("old", "new", "mode", "message"),
    [
        (BUCKET, ORDINARY, "stop", "does not store its `keys`"),
        (BUCKET, edited(FILLED, "old(objects)", "old(keys)"), "stop", "does not store its `keys`"),
        (BUCKET, RENAMED, "rolling", "would disagree on its `keys`"),
        (RENAMED, BUCKET, "stop", "which keys it lists"),
    ],
    ids=["kept", "read", "rolling", "reverse"],
)
def test_the_keys_of_a_bucket_are_not_stored(old, new, mode, message):
    with pytest.raises(SpecError, match=message):
        composed(mode, old, new)


@pytest.mark.ci
def test_the_keys_of_a_bucket_can_be_computed_from_its_objects():
    assert is_proved(composed("stop", BUCKET, FILLED))
