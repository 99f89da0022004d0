"""Logs with lost steps, optional events, variables or a late start: what passes, and what not."""

import gc
import json
import re
from functools import partial
from itertools import islice
from pathlib import Path

import accordant
import pytest
from accordant.conformance.logs import decide
from accordant.conformance.logs.moves import State

from benchmarks.logs import ORDERS, orders, outputs
from tests.command.running import run
from tests.command.test_json import assert_valid

TERMS = """\
protocol Terms
counter Term
message Vote(term: Term)
message Beat(term: Term)
message Stale(term: Term)
output Voted(term: Term)
role Node:
    durable term: Term
    durable voted: option Node
    timer election
    on timeout election:
        term += 1
        voted := some self
        send Vote(term) to Node - self
        send Beat(term) to Node - self
    on Vote(number) from candidate when number > term:
        term := number
        voted := some candidate
        output Voted(term)
    on Beat(number) when number > term:
        term := number
        voted := none
    on Beat(number) when number < term: reply Stale(term)
    on Stale(number) when number > term: term := number
"""

LEAD = """\
protocol Lead
message Ask
message Grant
message Beat
output Leading
role Node:
    timer election
    on start: arm election
    on timeout election: send Ask to Node - self
    on Ask: reply Grant
    on Grant:
        output Leading
        send Beat to Node - self
    on Beat: arm election
"""

RISE = """\
protocol Rise
counter Term
request Rise
request Fall
role R single never crashes:
    term: Term
    risen: bool
    on request Rise:
        term += 1
        risen := true
"""

LINK = """\
protocol Link
network fifo
request Go(n: int)
message Item(n: int)
output Got(n: int)
role Source single:
    on request Go(n): send Item(n) to Sink
role Sink single:
    durable total: int
    durable seen: map int to int
    on Item(n):
        total += n
        seen[n] += 1
        output Got(total)
"""


def line(text: str) -> dict:
    """Return `a Vote to=b term=1 .term=1` as a record; a dot marks a variable."""
    node, *words = text.split()
    record: dict = {"node": node}
    for word in words:
        key, equals, value = word.partition("=")
        if not equals:
            record["event"] = word
            continue
        place = record.setdefault("variables", {}) if key.startswith(".") else record
        place[key.lstrip(".")] = value if re.fullmatch("[a-z]", value) else json.loads(value)
    return record


@pytest.fixture
def check(tmp_path: Path):
    def checked(log: str, spec: str = TERMS, **options):
        (path := tmp_path / "spec.accord").write_text(spec)
        events = [line(text) for text in log.split(";")]
        return accordant.check_log(events, spec=path, **{"search": 5000, **options})

    return checked


def verdict(result):
    return result.status, result.line and result.line[1]


PASSES = ("conforms", None)

AGAIN = "a election; a Vote to=b term=1; a restart; a election; a Vote to=b term=1"


@pytest.mark.slow
def test_a_step_is_lost_only_if_that_is_declared(check) -> None:
    found = check(AGAIN, logged="receive")
    assert verdict(found) == ("deviates", 5)
    assert any("--unsynced" in text for text in found.data["advice"])
    found = check(AGAIN, unsynced="all")
    assert (verdict(found), found.data["lost"]) == (PASSES, ["a: <events>:1 to 2"])
    assert verdict(check(AGAIN, unsynced="timeout,Vote")) == PASSES
    assert verdict(check(AGAIN, unsynced="timeout", logged="receive")) == ("deviates", 5)


@pytest.mark.ci
def test_no_step_is_lost_without_need(check) -> None:
    assert "lost" not in check(AGAIN.removesuffix("1") + "2", unsynced="all").data


@pytest.mark.slow
def test_several_steps_are_lost_but_only_the_last_ones(check) -> None:
    log = "a election .term=1; a election .term=2; a election .term=3; a restart .term={}"
    assert check(log.format(1), unsynced="all").data["lost"] == ["a: <events>:2 to 3"]
    log = (
        "b election; a Vote from=b term=1; a Voted term=1; a election; a restart .term=1 .voted={}"
    )
    assert verdict(check(log.format("b"), unsynced="all", logged="receive")) == PASSES
    for mixed in ("a", "null"):
        assert verdict(check(log.format(mixed), unsynced="all", logged="receive")) == (
            "deviates",
            5,
        )


@pytest.mark.slow
@pytest.mark.parametrize("send", ["a Vote to=b term=1", "a .term=1"])
def test_a_step_that_another_node_heard_of_is_not_lost(check, send: str) -> None:
    log = f"a election; {send}; a restart .term=0"
    assert verdict(check(log, unsynced="all", nodes="Node=a,b")) == PASSES
    found = check(f"{log}; b Vote from=a term=1", unsynced="all", logged="timeout,receive")
    assert found.status == "deviates"


def test_the_lines_of_a_lost_step_are_checked(check) -> None:
    log = "a election; a Vote to=b term=1; a election; a Vote to=b term=7; a restart .term=0"
    assert verdict(check(log, unsynced="all", logged="receive")) == ("deviates", 4)


@pytest.mark.slow
def test_a_step_is_lost_only_in_the_next_crash(check) -> None:
    log = "a election; a restart .term=1; a restart .term=0"
    assert verdict(check(log, unsynced="all")) == ("deviates", 3)
    assert verdict(check("a election; a .term=0", unsynced="all")) == ("deviates", 2)


@pytest.mark.ci
def test_a_lost_step_leaves_its_message_on_a_reliable_link(check) -> None:
    log = "s Go n=2; s Go n=3; t Item n=2; t Got n=2; t restart; t Item n={}; t Got n={} .seen={}"
    assert verdict(check(log.format(2, 2, '{"2":1}'), LINK, unsynced="all")) == PASSES
    assert verdict(check(log.format(3, 5, '{"2":1,"3":1}'), LINK, unsynced="all")) == PASSES
    for wrong in ((2, 4, '{"2":2}'), (3, 3, '{"3":1}'), (2, 2, '{"2":2}')):
        assert check(log.format(*wrong), LINK, unsynced="all").status == "deviates"
    assert check(log.format(2, 2, '{"2":1}'), LINK, unsynced="receive").status == "deviates"


OLD_BEAT = (
    "a election; b election; b election; a Beat from=b term=2; b election; a Stale from=b term=3"
)


@pytest.mark.slow
def test_an_optional_event_needs_no_line(check) -> None:
    found = check(OLD_BEAT)
    assert verdict(found) == ("deviates", 6)
    assert found.data["advice"][0].endswith('--optional "receive Beat"')
    found = check(OLD_BEAT, optional="receive Beat")
    assert (verdict(found), found.data["inferred"]["receive Beat"]) == (PASSES, 1)
    assert "receive Beat (optional)" in found.data["hidden"]["Node"]


@pytest.mark.slow
def test_an_optional_event_must_still_be_possible(check) -> None:
    options = {"optional": "Beat", "logged": "receive"}
    assert verdict(check(f"{OLD_BEAT}; a Beat from=b term=5", **options)) == ("deviates", 7)
    assert verdict(check(f"{OLD_BEAT}; a .term=5", **options)) == ("deviates", 7)
    no_old_beat = OLD_BEAT.removeprefix("a election; ")
    assert verdict(check(no_old_beat, **options)) == ("deviates", 5)


@pytest.mark.slow
def test_an_optional_effect_is_checked_where_it_has_a_line(check) -> None:
    log = "b election; b election; a Vote from=b term=1; a Vote from=b term=2; a Voted term={}"
    check = partial(check, logged="receive")
    assert verdict(check(log.format(2))) == ("deviates", 4)
    assert verdict(check(log.format(2), optional="Voted")) == PASSES
    assert verdict(check(log.format(1), optional="Voted")) == ("deviates", 5)
    assert verdict(check(log.format(2) + "; a Voted term=2", optional="Voted")) == ("deviates", 6)


@pytest.mark.slow
def test_variables_are_those_after_the_step_of_their_line(check) -> None:
    assert verdict(check("a .term=0 .voted=null; a election .term=1 .voted=a; a .term=1")) == PASSES
    found = check("a election; a Vote to=b term=1 .term=1 .voted=b")
    assert verdict(found) == ("deviates", 2)
    assert found.detail == "`voted` is some b, but the spec allows some a"


@pytest.mark.slow
def test_only_a_line_without_an_event_lets_hidden_steps_come_first(check) -> None:
    assert verdict(check("b election; b election; a election; a .term=2")) == PASSES
    log = "b election; b election; a .term=0; a Vote from=b term=1 .term=2 .voted=b"
    assert verdict(check(log, logged="Stale")) == ("deviates", 4)


def test_a_hidden_step_that_only_a_variable_shows_is_found(check) -> None:
    assert check("r .risen=true", RISE).data["inferred"]["request Rise"] == 1
    assert verdict(check("r .risen=true; r .risen=false .term=1", RISE)) == ("deviates", 2)


@pytest.mark.ci
def test_only_a_counter_that_can_fall_may_pass_a_stated_value(check) -> None:
    log = "r .term=0 .risen=true"
    assert verdict(check(log, RISE)) == ("deviates", 1)
    assert verdict(check(log, f"{RISE}    on request Fall: term := 0\n")) == PASSES


@pytest.mark.ci
def test_bad_variables(check) -> None:
    assert "no variable `trem`, so it is not checked" in check("a election .trem=5").warnings
    with pytest.raises(accordant.UsageError, match="<events>:1: the variable `term`"):
        check("a election .term=x")
    with pytest.raises(accordant.UsageError, match="s is a Source, which has no `total`"):
        check("s Go n=1 .total=0", LINK)


LATE = "a .term=40; a Vote from=b term=41; a Voted term=41; "
LATE += "b .term=41; b election; b Vote to=a term=42"


@pytest.mark.ci
def test_a_log_may_begin_in_mid_run_if_that_is_declared(check) -> None:
    found = check(LATE, logged="receive")
    assert verdict(found) == ("deviates", 1)
    assert found.data["advice"][-1].endswith("--mid-run 10")
    found = check(LATE, logged="receive", mid_run=1)
    assert verdict(found) == PASSES
    assert found.data["assumed"] == [
        "a began with term = 40",
        "<events>:2 receives a message from before the log",
        "b began with term = 41",
    ]


@pytest.mark.ci
@pytest.mark.parametrize(
    "wrong",
    [
        "a Vote from=b term=41; a Voted term=41",
        "a Vote from=b term=50",
        "b election; b Vote to=a term=42",
        "a restart .term=40",
        "a .voted=a",
    ],
)
def test_what_follows_the_start_is_checked(check, wrong: str) -> None:
    log = f"{LATE}; {wrong}"
    assert verdict(check(log, logged="receive", mid_run=1)) == ("deviates", log.count(";") + 1)


@pytest.mark.slow
def test_an_unknown_variable_has_one_value(check) -> None:
    spec = ORDERS.read_text()
    known, new = "w Ship from=s order=x; w Confirm to=s order=x", "w Shipped order=x"
    found = check(f"{known}; w Ship from=s order=x", spec, logged="all", mid_run=1)
    assert "w began with handled = {'x'}" in found.data["assumed"]
    log = f"{known}; w Ship from=s order=x; {new}; s Place order=y; s Ship to=w order=y"
    found = check(log, spec, logged="all", mid_run=1, search=200)
    assert verdict(found) == ("unknown", 4)
    assert "state it in the first line of w" in found.detail
    assert (
        verdict(check(f'w .handled=["x"]; {log}', spec, logged="all", mid_run=1))[0] == "deviates"
    )


@pytest.mark.regression
@pytest.mark.ci
def test_the_first_lines_may_be_the_rest_of_one_step(check) -> None:
    log = "a Vote to=b term=9; b .term=8; b election; b Vote to=a term=9; b Vote from=a term=9"
    assert verdict(check(log, logged="receive", mid_run=1)) == PASSES
    both = "a Vote to=b term=9; a Vote to=c term=9; b .term=0; c .term=0; c Vote from=a term=9"
    assert verdict(check(both, logged="receive,timeout", mid_run=1)) == PASSES
    twice = "a Vote to=b term=9; a .term=9; a Vote to=b term=10; b .term=0"
    assert verdict(check(twice, logged="receive,timeout", mid_run=5)) == ("deviates", 3)


@pytest.mark.ci
def test_a_node_that_starts_in_the_log_is_not_in_mid_run(check) -> None:
    assert verdict(check("a start; a election .term=5", mid_run=5)) == ("deviates", 2)


@pytest.mark.ci
def test_a_line_that_may_depend_on_an_old_hidden_message_is_not_rejected(check) -> None:
    found = check("a .term=4; a .term=6; b .term=1", logged="timeout", mid_run=5)
    assert found.status == "unknown"
    assert "messages from before the log" in found.detail


@pytest.mark.ci
@pytest.mark.parametrize("first", ["a start; ", ""])
def test_the_sender_gets_the_blame(check, first: str) -> None:
    found = check(f"{first}a Beat from=b; b election; b Leading", LEAD, logged="receive Grant")
    assert (found.status, found.data["place"]["event"]) == ("deviates", "output Leading")
    assert [guard["remark"] for guard in found.data["guards"]] == ["it needs a `receive Grant`"]


@pytest.mark.ci
def test_the_receiver_gets_the_blame_if_the_sender_only_waits_for_it(check) -> None:
    log = "a Beat from=b; a Ask from=b; b election; b Grant from=a; b Leading"
    found = check(log, LEAD)
    assert verdict(found) == ("deviates", 1)
    assert found.detail == "no step of b has sent this Beat"


@pytest.mark.slow
def test_the_guard_that_fails_is_named(check) -> None:
    found = check("b election; a election; a Vote from=b term=1; a Voted term=1", logged="receive")
    ((remark, place),) = ((guard["remark"], guard["place"]) for guard in found.data["guards"])
    assert (remark, place.split(":")[-2]) == ("`number > term` is false", "16")
    assert found.data["advice"] == []


@pytest.mark.slow
def test_states_of_explained_lines_are_freed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(decide, "WINDOW", 100)
    counts, done = [], []

    def count(event) -> None:
        if event.message == "lines":
            done.append(event.done)
            counts.append(sum(type(one) is State for one in gc.get_objects()))

    gc.collect()
    found = accordant.check_log(islice(outputs(), 1200), spec=ORDERS, progress=count)
    assert (found.status, found.data["inferred"]["request Place"]) == ("conforms", 600)
    assert len(done) > 3
    assert done == sorted(done)
    assert max(counts) - counts[0] < 1000


@pytest.mark.slow
def test_forgotten_choices_are_revised(check, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(decide, "WINDOW", 50)
    log = "; ".join(["a election", *["a .term=1"] * 600, "a restart .term=0"])
    assert check(log, unsynced="all").data["lost"] == ["a: <events>:1 to 601"]
    late = [*islice(orders(), 700), *islice(orders(), 2, 4)]
    assert verdict(accordant.check_log(late, spec=ORDERS)) == ("deviates", 702)


@pytest.mark.ci
def test_the_command_draws_the_execution(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("s.accord").write_text(TERMS)
    log = f"{AGAIN}; b Vote from=a term=1; b Voted term=5"
    Path("a.log").write_text("".join(json.dumps(line(text)) + "\n" for text in log.split(";")))
    options = ("--unsynced", "all", "--logged", "receive", "--report", "a.html", "--json")
    result = run("check-trace", "a.log", "--spec", "s.accord", *options)
    assert_valid(json.loads(result.out))
    page = re.search(r'\{"command":.*\}', Path("a.html").read_text("utf-8"))[0]
    (execution,) = json.loads(page)["parts"][0]["executions"]
    steps = [step for step in execution["steps"] if step["name"] not in ("start", "restart")]
    assert [step["name"] for step in steps] == [
        *("election", "crash", "election", "Vote", "not explained")
    ]
    assert "lost in the next crash" in steps[0]["choices"]
    changes = [(one["place"], one["before"], one["after"]) for one in steps[1]["changes"]]
    assert ("a.term", "1", "0") in changes
    assert execution["steps"][steps[3]["sent"]] == steps[2]
    assert execution["ending"].startswith("a.log:7 is not explained")


TWO = """\
protocol Two
request Flip
output Begin(up: bool)
output End(up: bool)
role Node:
    durable lit: bool
    on request Flip:
        lit := not lit
        output Begin(lit)
        output End(lit)
"""

PING = """\
protocol Pinging
request Go(n: int)
message Ping(n: int) fifo
role A single:
    on request Go(n): send Ping(n) to B
role B single:
    last: int
    on Ping(n): last := n
"""


def test_only_one_step_may_lack_lines_before_trailing_variables(check) -> None:
    log = "a Begin up=true; a End up=true; a .lit=false"
    assert verdict(check(log, TWO)) == PASSES
    assert verdict(check(f"{log}; a .lit=true", TWO)) == ("deviates", 4)


@pytest.mark.parametrize("log", ["a Begin up=true; a End up=false", "a .lit=true; a End up=true"])
def test_a_log_of_which_nothing_is_checked_is_unknown(check, log: str) -> None:
    assert check(log, TWO, mid_run=3).status == "unknown"


@pytest.mark.regression
@pytest.mark.ci
def test_a_log_may_begin_between_two_effects(check) -> None:
    log = "a End up=true; a Begin up=false; a End up=false; a Begin up=true; a End up="
    assert verdict(check(f"{log}true", TWO, mid_run=10)) == PASSES
    assert verdict(check(f"{log}false", TWO, mid_run=10)) == ("deviates", 5)


@pytest.mark.regression
@pytest.mark.ci
def test_an_old_message_may_equal_a_new_one(check) -> None:
    log = "a Go n=1; a Ping to=b n=1" + "; b Ping from=a n=1" * 2
    assert verdict(check(log, PING, mid_run=1)) == PASSES
    assert verdict(check(f"{log}; b Ping from=a n=1", PING, mid_run=1)) == ("deviates", 5)


@pytest.mark.regression
@pytest.mark.ci
def test_an_old_message_without_fields_is_no_reason_to_reject(check) -> None:
    log = "a Ping to=b; a Go n=2; a Ping to=b; b Ping from=a n=2; b Ping from=a n=1"
    assert check(log, PING.replace(" fifo", ""), mid_run=1).status == "unknown"


@pytest.mark.regression
@pytest.mark.ci
def test_a_change_of_a_durable_state_can_be_lost(check) -> None:
    spec = (
        "protocol St\nrequest Go\noutput Went\nrole Node:\n    durable state\n"
        "    state Idle (initial):\n        on request Go:\n            become Busy\n"
        "            output Went\n    state Busy\n"
    )
    log = "a Go; a Went; a restart; a Go; a Went"
    assert verdict(check(log, spec, unsynced="all")) == PASSES
    assert verdict(check(log, spec)) == ("deviates", 5)


def test_variables_that_are_no_object_get_a_warning(check) -> None:
    assert "`variables` is not a JSON object" in check('a Flip variables="lit"', TWO).warnings
