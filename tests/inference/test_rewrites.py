"""The rewrites of `benchmarks.rewrites` compile and keep a spec's reachable states."""

import json

import pytest
from accordant.diagnostics import Source
from accordant.frontend import compile_source
from accordant.modelcheck.explore.exhaustive import ExploreOptions, explore

from benchmarks.rewrites import REWRITES, NotApplicable
from benchmarks.rewrites.__main__ import CORPUS, RAFT, cases, main, name_of, set_of

SPEC = Source(
    "ballot.accord",
    """protocol Ballot
counter Round
counter Rank
ordered Level
opaque Note
message Unsent(note: Note)
record Seen(round: Round, granted: bool)
quorum Majority of Voter: 2 * size > total
request Stand
request Raise(to_level: Level, to_rank: Rank)
message Ask(round: Round, urgent: bool)
message Vote(round: Round)

role Chair single:
    durable round: Round
    durable level: Level
    durable rank: Rank
    votes: set Voter
    tries: int
    state Idle (initial):
        on request Stand when round < 2:
            round += 1
            tries := 1
            become Asking
            broadcast Ask(round, round = 2) to Voter
        on request Raise(l, r) when round = zero and l > level:  # only before the first round
            level := l
            rank := r
    state Asking:
        on Vote(r) from voter when r = round:
            votes += voter
            if votes includes Majority: become Elected
    state Elected

role Voter:
    durable seen: Seen
    hurried: bool
    on Ask(r, urgent) when r > seen.round:
        if urgent: hurried := true
        seen := Seen(r, true)
        reply Vote(r)

safety asked: forall v: Voter: v.hurried implies sent Ask(v.seen.round, _) and v.seen.granted
safety voted: Chair is not Elected or exists v: Voter: v.seen.round.previous < Chair.round
""",
)


def reachable(source):
    model = compile_source(source).model
    sizes = {"Voter": 2, "Round": 3, "Rank": 2, "Level": 2}
    sizes = {name: size for name, size in sizes.items() if name in source.text}
    found = explore(model, ExploreOptions(sizes, symmetric=False))
    assert (found.ending, found.found) == ("done", None)
    return found.visited[0].states


@pytest.fixture(scope="module")
def states():
    return reachable(SPEC)


@pytest.mark.parametrize("name", REWRITES)
def test_each_rewrite_changes_the_text(name):
    texts = [rewrite(SPEC).text for rewrite in (REWRITES[name], REWRITES["unused_quorum"])]
    assert {*texts[0].splitlines()} - {*texts[1].splitlines()} or name == "unused_quorum"


@pytest.mark.slow
def test_several_rewrites_together_keep_the_number_of_reachable_states(states):
    source = SPEC
    for name in ("split_handlers", "counted_quorums", "variable_to_states", "states_to_enum"):
        source = REWRITES[name](source)
    for name in ("record_to_variables", "variables_to_record", "fields_to_record"):
        source = REWRITES[name](source)
    assert reachable(source) == states


@pytest.mark.slow
@pytest.mark.parametrize("name", [name for name, one in REWRITES.items() if one.states == "same"])
def test_the_number_of_reachable_states_stays(name, states):
    assert reachable(REWRITES[name](SPEC)) == states > 100


def test_a_counter_that_becomes_an_int_stays_non_negative():
    text = REWRITES["counter_to_int"](SPEC).text
    assert "when (r >= 0) and (round = 0 and l > level)" in text
    assert "max(v.seen.round - 1, 0) < Chair.round" in text


def test_a_rewrite_says_why_it_does_not_apply():
    with pytest.raises(NotApplicable, match="it declares its links"):
        REWRITES["fifo"](REWRITES["at_most_once"](SPEC))


def test_about_a_third_of_the_corpus_is_held_out():
    held = [path for path in CORPUS if set_of(name_of(path)) == "held-out"]
    assert RAFT not in held
    assert 0.2 < len(held) / len(CORPUS) < 0.45


@pytest.mark.slow
def test_a_seed_determines_the_sample():
    first, again, other = (cases(CORPUS[:3], ["unused_int", "fifo"], 2, s) for s in (0, 0, 1))
    assert first == again != other
    assert sum(case.rewrite != "original" for case in first) == 2


@pytest.mark.ci
def test_recorded_runs_are_not_repeated(tmp_path, capsys):
    spec, results = tmp_path / "ballot.accord", tmp_path / "results"
    spec.write_text(SPEC.text)
    runs = zip(cases([spec], ["fifo"], None, 0), (2.0, 8.0), strict=True)
    common = {"spec": name_of(spec), "seed": 0, "limit": 120.0, "verdict": "proved"}
    lines = [{**common, "rewrite": c.rewrite, "digest": c.digest, "seconds": s} for c, s in runs]
    results.write_text("\n".join(map(json.dumps, lines)))
    main([str(spec), "--set", "all", "--rewrites", "fifo", "--results", str(results)])
    assert "| all rewrites | 1 | 1 (100%) | 0 (0%) | 0 | 4.00 |" in capsys.readouterr().out


@pytest.mark.slow
def test_a_written_proof_is_measured_with_each_payload(tmp_path, capsys):
    (spec := tmp_path / "votes.accord").write_text(
        "protocol Votes\nopaque Value\nrequest Give(v: Value)\nrole N:\n"
        "    const valid: map Value to bool\n    seen: map Value to bool\n"
        "    on request Give(v): seen[v] := valid[v]\n"
        "safety valid: forall n: N, v: Value: n.seen[v] implies requested Give(v)\n"
    )
    main(["--payloads", str(spec)])
    out = capsys.readouterr().out
    assert "list: not for Value: a constant's keys" in out
    assert "| all rewrites | 4 | 3 (75%) | 3 (75%) | 1 |" in out
