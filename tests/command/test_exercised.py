"""A model check passes only if the spec's code ran in it, and says how far it has looked."""

import json
import shlex

import pytest
from accordant.deadline import budget
from accordant.describe.proofs.failure import failure_of
from accordant.modelcheck.bugs.bug_search import ViolationSearch
from accordant.modelcheck.bugs.stalls import Candidate
from accordant.modelcheck.exercise.handler_sizes import HandlerSizes
from accordant.modelcheck.explore.exhaustive import ExploreOptions, Schedule, Seen, Visited
from accordant.modelcheck.explore.growth import Growth
from accordant.modelcheck.instances.enumeration import growing_scopes
from accordant.modelcheck.linearizability.long_histories import LongHistories
from accordant.modelcheck.liveness import probe
from accordant.modelcheck.sizes.scope import Scope
from accordant.native.build import NoCompiler, compiler
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.pipeline.proof.liveness.exercised import exercised
from accordant.verdict import DeepBound, Inferred, Possible
from msgspec.structs import replace

from tests.command.running import ROOT, run
from tests.command.test_unearned import written
from tests.compiling import model_of
from tests.deciding import decide_claims
from tests.thorough import examples

pytestmark = [pytest.mark.ci, pytest.mark.skipif(compiler() is None, reason="needs a C compiler")]

BROKEN = ROOT / "benchmarks/broken"

CODE = """protocol Rounds
counter Round
request Advance
request Rotate
role Node single never crashes:
    round: Round
    marks: set Round
    done: bool
    stopped: bool
    timer tick
    on start: arm tick
    on timeout tick when not stopped:
        done := true
        arm tick
    on request Advance:
        marks += round
        round += 1
    on request Rotate when exists a, b, c, d in marks: a < b and b < c and c < d:
        done := false
"""
EVENTUALLY = "eventually finishes: true leads to Node.done\n"
POSSIBLE = "possible finishes: Node.done\n"
STOPS = CODE + "        stopped := true\n"
NEVER = "Node.on_request_rotate (line 18) never ran in an instance that decides it; that needs"

PAIRS = """protocol Pairs
opaque Key
request Move(source: Key, target: Key)
request Touch(key: Key)
role Client never crashes:
    touched: set Key
    moved: bool
    on request Touch(key): touched += key
    on request Move(source, target) when source != target and source in touched: moved := true
safety moved_after_touch: forall c: Client: c.moved implies c.touched != {}
"""


def claim_of(text, *options):
    told = run("verify", written(text), "--json", "--jobs=1", "--no-cache", *options)
    (report,) = json.loads(told.out)
    (claim,) = report["eventualities"] + report["possibilities"]
    return told.code, claim


@pytest.mark.regression
@pytest.mark.parametrize("claim", [EVENTUALLY, POSSIBLE])
def test_a_claim_is_also_checked_where_a_missing_handler_runs(claim):
    code, verdict = claim_of(CODE + claim)
    assert (code, verdict.get("cautions")) == (0, None)
    assert "1 Node, 5 Round" in [one["sizes"] for one in verdict["instances"] if one["decides"]]
    assert claim_of(STOPS + claim)[0] == (1 if claim == EVENTUALLY else 3)


@pytest.mark.regression
def test_it_is_unknown_if_that_instance_is_too_large_and_the_advice_works():
    code, verdict = claim_of(CODE + POSSIBLE, "--liveness-states=9")
    assert (code, verdict["status"]) == (3, "unknown")
    assert verdict["reason"].startswith(f"{NEVER} `--size Round=5`")
    told = run(*shlex.split(verdict["next"])[1:])
    assert (told.code, "warning" in told.out) == (0, False)


@pytest.mark.slow
def test_with_explicit_sizes_it_passes_with_a_warning():
    told = run("verify", written(STOPS + EVENTUALLY), "--size", "Round=2")
    assert told.code == 0
    assert f"warning: {NEVER} `--size Round=5`" in told.out
    assert "1 warning on these instances" in told.out.splitlines()[-1]


@pytest.mark.regression
def test_a_search_for_handlers_that_runs_out_of_time_passes_nothing():
    model = model_of(STOPS + EVENTUALLY)
    held = Possible((), ran=("Node.on_start", "Node.on_timeout_tick", "Node.on_request_advance"))
    with budget(0):
        verdict = exercised(model, held, HandlerSizes(model), lambda sizes: held, {})
    assert verdict.out_of_time
    assert verdict.reason.startswith("out of time in the search for the handlers")


@pytest.mark.regression
def test_the_sizes_that_are_not_given_still_grow():
    assert claim_of(STOPS + EVENTUALLY, "--size", "Node=1")[1]["status"] == "refuted"


@pytest.mark.slow
def test_no_note_calls_a_handler_unseen_that_a_model_check_has_run(monkeypatch):
    monkeypatch.setattr(ViolationSearch, "find_enabled", lambda *given: (frozenset(), "nothing"))
    assert "on_request_rotate" in run("verify", written(CODE), "--no-cache").out
    assert "on_request_rotate" not in run("verify", written(CODE + EVENTUALLY), "--no-cache").out


@pytest.mark.parametrize(
    "line",
    [
        "ordered Rank\nquorum Most of Peer: 2 * size > total\nrole Peer:\n    const rank: Rank\n",
        "parameter f: f >= 1 and 3 * f < total Peer\nrole Peer:\n",
    ],
    ids=["many constants", "four nodes"],
)
def test_the_probe_finds_an_instance(line):
    code = "    done: bool\n    timer tick\n    on start: arm tick\n    on recover: arm tick\n"
    code += "    on timeout tick: done := true\n"
    claim = "eventually ends: forall p: Peer: true leads to p.done\n"
    code, verdict = claim_of(f"protocol Peers\n{line}{code}{claim}")
    assert (code, verdict["deep"]["steps"] > 0) == (0, True)


@pytest.mark.regression
@pytest.mark.parametrize("name", ["compacts_late", "compacts_late_with_marks"])
def test_a_handler_that_needs_more_operations_leaves_linearizability_unknown(
    name, monkeypatch, tmp_path
):
    monkeypatch.setenv("ACCORDANT_CACHE", str(tmp_path / "own cache"))
    monkeypatch.setattr(LongHistories, "violation", lambda _: None)  # it finds the second's bug
    told = run("verify", ROOT / f"tests/command/specs/{name}.accord", "--json")
    (claim,) = json.loads(told.out)[0]["linearizabilities"]
    assert (told.code, claim["status"]) == (3, "unknown")
    assert "that needs longer executions than are checked" in claim["reason"]
    assert claim["next_caveat"]
    again = run(*shlex.split(claim["next"])[1:])
    assert (again.code, "warning: N.on_timeout_compact" in again.out) == (0, True)


def test_a_handler_that_cannot_run_keeps_nothing_from_passing():
    first = "    on request Rotate when round >= zero: pass\n"  # it takes every such request
    shadowed = STOPS.replace("    on request Rotate", f"{first}    on request Rotate")
    assert claim_of(shadowed + EVENTUALLY)[1]["status"] == "holds"


@pytest.mark.regression
def test_without_the_probe_only_explicit_sizes_pass(monkeypatch):
    def refuse(*given):
        raise NoCompiler("there is no C compiler")

    def suspect(stalls, deadline):
        yield Candidate(stalls._instances[0], (), ())

    assert "cautions" not in claim_of(CODE + EVENTUALLY, "--size", "Round=5")[1]
    monkeypatch.setattr(probe.Stalls, "candidates", suspect)
    monkeypatch.setattr(probe.ProbeGraph, "compile", refuse)
    code, verdict = claim_of(CODE + EVENTUALLY)
    assert (code, verdict["status"]) == (3, "unknown")
    assert "pip install ziglang" in verdict["reason"]
    code, verdict = claim_of(CODE + EVENTUALLY, "--size", "Round=5")
    assert code == 0
    assert verdict["cautions"][0].startswith("it was not searched from deep states")


@pytest.mark.regression
def test_explore_folds_the_instances_in_which_a_handler_never_ran():
    told = run("explore", written(PAIRS), "--size", "Client=1")
    assert told.code == 0
    folded = "1 instance is too small to count: with 1 Client, 1 Key, Client.on_request_move"
    assert folded in told.out
    assert "nothing violated in 2 fully explored instances" in told.out


def test_explore_warns_of_sizes_at_which_a_handler_cannot_run():
    told = run("explore", written(PAIRS), "--size", "Client=1,Key=1")
    assert told.code == 0
    warning = "Client.on_request_move (line 9) ran in no fully explored instance; run `accordant "
    command = told.out.split(warning)[1].partition("`")[0]
    assert command.endswith("Key=2")
    assert "warning" not in run(*shlex.split(command)).out


def test_a_sort_that_has_reached_nothing_new_waits_for_the_one_that_is_needed():
    def scope(clients, keys):
        return Scope((("Client", clients), ("Key", keys)))

    growth = Growth(model_of(PAIRS), {})
    growth.note(scope(1, 1), {"Client.on_request_touch"}, complete=True)
    growth.look_for_the_others()
    assert not growth.is_futile(scope(2, 1))
    growth.note(scope(2, 1), {"Client.on_request_touch"}, complete=True)
    assert growth.is_futile(scope(3, 1))
    assert not growth.is_futile(scope(1, 2))
    assert not growth.is_futile(scope(3, 2))


@pytest.mark.regression
def test_an_instance_that_had_to_wait_is_explored_in_the_end():
    model = model_of(PAIRS)
    schedule = Schedule(model, ExploreOptions(seconds=600.0))
    taken = []
    for turn in filter(lambda turn: turn.reduced and not turn.deep, schedule.turns()):
        taken.append(turn.scope)
        ran = {"Client.on_request_touch"}
        if turn.scope.size("Key") > 1:
            ran.add("Client.on_request_move")
        visited = Visited(turn.scope, 1, 1, 1, True, ran=frozenset(ran))
        schedule.record(turn, Seen(visited, "done"))
    assert sorted(taken, key=repr) == sorted(growing_scopes(model), key=repr)
    assert dict(taken[-1].sizes) == {"Client": 6, "Key": 1}


@pytest.mark.parametrize("keeps_proofs", [True, False])
def test_a_proof_that_ran_out_of_time_may_hide_a_bug(keeps_proofs):
    report = decide_claims(model_of(PAIRS.replace("!= {}", "= {}")), VerifyOptions(search=False))
    late = replace(report, inferred=Inferred(cut_short=True), keeps_proofs=keeps_proofs)
    advice = failure_of(late, "spec.accord").advice
    assert "There was no search for a bug" in advice
    assert ("cached" in advice) is keeps_proofs
    deep = replace(late, deep=DeepBound(("3 Client",), 1_200_000, 87))
    assert "search for a bug" not in failure_of(deep, "spec.accord").advice
    deep = replace(late, deep=replace(deep.deep, unreached=("Client.on_request_move",)))
    reason = "The search for a bug never ran Client.on_request_move. "
    assert reason in failure_of(deep, "spec.accord").advice


@pytest.mark.slow
@pytest.mark.parametrize("upgrade", [(), ("--from", "spec.accord")], ids=["alone", "upgrade"])
def test_the_advice_knows_whether_proofs_are_kept(upgrade, monkeypatch):
    seen = []
    monkeypatch.setattr(
        "accordant.describe.proofs.verify.failure_of", lambda one, _: seen.append(one)
    )
    for options in ((), ("--no-cache",)):
        assert run("verify", written(PAIRS), "--jobs=1", *upgrade, *options).code == 0
        assert seen[-1].keeps_proofs is not bool(options)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(examples(1)))
@pytest.mark.parametrize("name", ["rollback_collapsed_under_commit", "two_parties_in_a_room"])
@pytest.mark.parametrize("command", ["verify", "explore"])
def test_a_deep_bug_in_a_spec_with_services_is_refuted(command, name, seed):
    told = run(command, BROKEN / f"{name}.accord", "--seed", str(seed), "--timeout", "900")
    assert told.code == 1
    assert " violated by this execution" in told.out


@pytest.mark.slow
def test_more_states_are_not_advised_for_a_premise_that_never_holds():
    text = """protocol Idle
request Flip
role Node:
    low: bool
    high: bool
    on request Flip:
        high := low
        low := not low
eventually never: forall n: Node: n.low and n.high leads to not n.low
"""
    code, verdict = claim_of(text, "--liveness-states", "100")
    assert (code, verdict["cause"]) == (3, "untested")
    assert "the premise never holds" in verdict["reason"]
    assert "--liveness-states" not in (verdict.get("next") or "")
