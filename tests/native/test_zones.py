"""Time as zones: what a finished instance covers, and that violations have real times."""

from pathlib import Path

import accordant
import pytest
from accordant.finite.domains.clock_taint import timed_symbols
from accordant.finite.steps.priority import HandlerPriority
from accordant.finite.steps.successors import machine
from accordant.model.clocks import NANOSECONDS, Ticked
from accordant.model.term import BOOL
from accordant.modelcheck.bugs.bug_search import ViolationSearch
from accordant.modelcheck.bugs.search import NoveltySearch
from accordant.modelcheck.explore.exhaustive import ExploreOptions, explore
from accordant.modelcheck.explore.searched import searched
from accordant.modelcheck.instances.enumeration import growing_scopes
from accordant.modelcheck.instances.initial_states import Keys
from accordant.native.engine import Limits

from tests.compiling import ROOT, model_of
from tests.features.time_bounds.variants import text_of
from tests.modelcheck.test_ticks import LEASE, handlers

WATCH = """protocol Watch
clocks drift 0
request Go
message Ping(at: int)
message Pong(at: int)
enum Seen: Nothing, Early, Exact, Late
role Client single never crashes:
    seen: Seen = Nothing
    asked: option int
    rang: bool
    young: bool
    timer bell after 2 to 2
    on request Go when asked is none:
        asked := some now
        young := now < 1
        arm bell
        send Ping(now) to Echo
    on timeout bell: rang := true
    on Pong(at) when asked = some at:
        seen := RULE
role Echo single never crashes:
    on Ping(at): reply Pong(at)
safety s: true
"""

RULES = [
    "Early if now < at + 2 else Exact if now = at + 2 else Late",
    "Early if rang and now - at <= 1 else Exact if rang and now - at <= 2 else Late",
    "Early if 2 * (now - at) <= 3 else Exact if max(now, at + 3) = now and young else Late",
    "Early if young and now < 2 and rang else Exact if now >= 3 and at = 0 else Late",
]


def explored(tmp_path: Path, text: str, size: str):
    path = tmp_path / "spec.accord"
    path.write_text(text)
    return accordant.explore(path, size=size)


def untimed_part(symbols, state):
    return tuple(
        frozenset(state.relations[s] if s.result == BOOL else state.functions[s].items())
        for s in symbols
    )


def in_whole_milliseconds(model, start, ticks):
    """Yield the states after up to so many ticks of 1 to 4 ms, by the evaluator."""
    evaluator, rivals, key = machine(model), HandlerPriority(model), Keys(model)
    waiting, seen = [(start, ticks)], set()
    while waiting:
        state, left = waiting.pop()
        if (key(state), left) in seen:
            continue
        seen.add((key(state), left))
        yield state
        for action in model.actions:
            timed = isinstance(action.trigger, Ticked)
            amounts = (
                [{action.trigger.amount: n * NANOSECONDS} for n in range(1, 5)] if timed else [{}]
            )
            for known in amounts if left or not timed else ():
                for arguments in evaluator.enabled(action, state, known):
                    if not rivals.take(state, action, arguments):
                        waiting.append((evaluator.apply(action, state, arguments), left - timed))


@pytest.mark.ci
@pytest.mark.parametrize("rule", RULES)
def test_zones_reach_what_ticks_of_every_length_reach(rule: str) -> None:
    model = model_of(WATCH.replace("RULE", rule))
    instance = searched(model, next(growing_scopes(model, {"number of ticks": 3})), None)
    (start,) = instance.starts
    symbols = [s for s in model.symbols if s.mutable and s not in timed_symbols(model)]
    expected = {untimed_part(symbols, s) for s in in_whole_milliseconds(model, start, 3)}
    visit = instance.native(start, Limits(threads=1))
    layout = visit.program.layout
    found = [layout.pack(layout.start)]
    for bits in found:
        found += {after for _, after in visit.engine.successors(bits)}.difference(found)
    visit.close()
    reached = {untimed_part(symbols, layout.unpack(bits)) for bits in found}
    assert len(expected) > 6
    # Real time is dense, so zones also have `0 < now < 1`, which only the last rule can tell.
    assert reached == expected if rule in RULES[:2] else reached >= expected


@pytest.mark.ci
@pytest.mark.slow(but=["1 percent-*"])
@pytest.mark.parametrize(
    ("drift", "length", "violated"),
    [
        ("1 percent", 9802, True),
        ("1 percent", 9801, False),
        ("0", 10001, True),
        ("0", 10000, False),
        ("200 ppm", 9997, True),
        ("200 ppm", 9996, False),
    ],
)
def test_a_lease_is_refuted_from_the_first_millisecond_too_many(
    tmp_path: Path, drift: str, length: int, violated: bool
) -> None:
    text = LEASE.replace("9900", str(length)).replace("1 percent", drift)
    result = explored(tmp_path, text, "Client=2,tick=1")
    assert result.data["engine"] == "native"
    assert result.violated == ("one_holder" if violated else None)
    (instance,) = result.data["instances"]
    assert violated or (instance["complete"], instance["missing"]) == (True, None)
    assert "readings of up to 1 instant, unrounded clocks" in instance["description"]
    assert ("at steady rates" in instance["description"]) is (drift != "0")


@pytest.mark.slow
def test_a_lease_for_the_wrong_duration_fails() -> None:
    size = "Elector=2,Version=3,tick=1,int=1"
    broken = accordant.explore(ROOT / "benchmarks/broken/leasedur_broken.accord", size=size)
    assert broken.violated == "one_leader"


@pytest.mark.slow
def test_the_same_instance_is_finished_with_the_right_duration() -> None:
    text = (ROOT / "benchmarks/broken/leasedur_broken.accord").read_text("utf-8")
    model = model_of(text.replace("seen_at + duration", "seen_at + lease.duration"))
    sizes = {"Elector": 2, "Version": 3, "number of ticks": 1, "int value": 1}
    fixed = explore(model, ExploreOptions(sizes))
    (instance,) = fixed.visited
    assert (fixed.ending, fixed.unsure, instance.missing, instance.limited) == (
        "done",
        (),
        "other values of Elector.duration",
        False,
    )
    assert "Elector.duration 5000 or 10000" in instance.description


@pytest.mark.ci
def test_instants_are_reused_so_that_an_execution_can_have_more_ticks(tmp_path: Path) -> None:
    text = """protocol Count
clocks drift 0
role Node single never crashes:
    count: int
    last: int
    timer beat after 100 to 100
    on start: arm beat
    on timeout beat when now >= last + 100:
        last := now
        count += 1
        arm beat
safety few: Node.count < 5
"""
    result = explored(tmp_path, text, "tick=1,int=5")
    assert result.violated == "few"
    assert result.text.count("ms pass\n") >= 5


STAMPS = """protocol Stamps
clocks drift 0
request Write
message Stamp(at: int)
role Node never crashes:
    newest: int
    future: bool
    on request Write: broadcast Stamp(now) to Node
    on Stamp(at): BODY
safety s: forall n: Node: CLAIM
"""


@pytest.mark.slow
def test_readings_of_different_clocks_are_far_apart_and_the_report_says_so(tmp_path: Path) -> None:
    text = STAMPS.replace("BODY", "future := at > now")
    assert (
        explored(tmp_path, text.replace("CLAIM", "not n.future"), "Node=2,tick=1").violated == "s"
    )
    result = explored(tmp_path, text.replace("CLAIM", "n.newest = 0"), "Node=2,tick=1,int=1")
    assert result.data["instances"][0]["missing"] == "clocks that nearly agree"


def test_python_searches_what_zones_cannot_express_and_says_why(tmp_path: Path) -> None:
    text = STAMPS.replace("BODY", "newest := now - at").replace("CLAIM", "n.newest >= 0")
    result = explored(tmp_path, text, "Node=1,tick=1")
    assert result.data["engine"] == "evaluator"
    assert "is not one plus an offset, so Python runs the search" in result.text
    assert "up to 1 tick, without other amounts of time" in result.text


@pytest.mark.slow
def test_offsets_that_keep_growing_limit_the_instance(tmp_path: Path) -> None:
    text = STAMPS.replace("BODY", "newest := max(newest, now) + 10").replace(
        "CLAIM", "not n.future"
    )
    assert explored(tmp_path, text, "Node=1,tick=1").instances[0].limited


@pytest.mark.slow
def test_a_violation_without_real_times_is_not_shown_and_not_passed(tmp_path: Path) -> None:
    text = STAMPS.replace("BODY", "future := at < now and now < at + 1")
    result = explored(tmp_path, text.replace("CLAIM", "not n.future"), "Node=1,tick=1")
    assert (result.violated, result.data["unsure"], result.status) == (None, ["s"], "unknown")


DUE = """protocol Due
clocks drift 0
request Go
request Check
role Node single never crashes:
    due: option int
    hit: bool
    on request Go when due is none: due := some (now + 5)
    HANDLERS
safety s: CLAIM
"""


@pytest.mark.regression(but=["old", "second handler"])
@pytest.mark.ci
@pytest.mark.slow(only=["old", "second handler"])
@pytest.mark.parametrize(
    ("handlers", "claim", "violated"),
    [
        pytest.param(
            "when due is some t and t = now: hit := true", "not Node.hit", True, id="unpacked"
        ),
        pytest.param("when due = some now: hit := true", "not Node.hit", True, id="looked up"),
        pytest.param(
            ": pass", "forall t: int: Node.due = some t implies t != Node.now", True, id="bound"
        ),
        pytest.param(
            "when due is some t and now < t: pass\n"
            "    on request Check when due is some: hit := true",
            "not Node.hit",
            True,
            id="second handler",
        ),
        pytest.param(
            "when due is some t and not (t < now or t = now or t > now): hit := true",
            "not Node.hit",
            False,
            id="trichotomy",
        ),
        pytest.param(": hit := true", "old(Node.hit) implies Node.hit", False, id="old"),
    ],
)
def test_equations_priority_and_old(
    tmp_path: Path, handlers: str, claim: str, violated: bool
) -> None:
    text = DUE.replace("HANDLERS", f"on request Check {handlers}").replace("CLAIM", claim)
    result = explored(tmp_path, text, "tick=2")
    assert (result.data["engine"], result.data["unsure"]) == ("native", [])
    assert result.violated == ("s" if violated else None)


@pytest.mark.slow
def test_the_report_says_whether_time_stops(tmp_path: Path) -> None:
    text = DUE.replace("HANDLERS", "on request Check when due = some now: hit := true")
    assert "any number of ticks" in explored(tmp_path, text.replace("CLAIM", "true"), "tick=1").text
    assert "`tick=2` goes further" in explored(tmp_path, LEASE, "Client=1,tick=1").text


@pytest.mark.ci
@pytest.mark.slow(only=["50-None"])
@pytest.mark.parametrize(("within", "violated"), [(50, None), (60, "accurate")])
def test_zones_keep_the_bounds_on_timers_and_messages(tmp_path: Path, within, violated) -> None:
    text = text_of("heartbeat", "within 50", f"within {within}", invariants=False)
    result = explored(tmp_path, text, "tick=3")
    assert result.violated == violated
    assert violated or "any number of ticks" in result.text


@pytest.mark.ci
def test_an_expired_message_frees_its_instant(tmp_path: Path) -> None:
    text = """protocol Pings
clocks drift 0, messages within 5
request Go(n: int)
message Ping(n: int)
role Node single never crashes:
    count: int
    last: int
    on request Go(n) when n = count and now >= last + 10:
        count += 1
        last := now
        send Ping(n) to self
    on Ping(_): pass
safety few: Node.count < 4
"""
    assert explored(tmp_path, text, "tick=1,int=4").violated == "few"


@pytest.mark.ci
def test_a_handler_that_needs_many_exact_ticks_is_seen_enabled() -> None:
    text = text_of("heartbeat", "within 50", "within 60", invariants=False)
    search = ViolationSearch(model_of(text))
    name = "Monitor.on_timeout_silence"
    assert name in search.find_enabled(5)[0]


@pytest.mark.slow
def test_time_passes_in_the_deep_search_too() -> None:
    model = model_of(LEASE)
    found = NoveltySearch(model).violation("one_holder", 120)
    assert "tick" in handlers(model, found)
