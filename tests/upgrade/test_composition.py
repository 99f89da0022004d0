"""What a composition contains, and what the engines find in it."""

import pytest
from accordant.diagnostics import Diagnostics, Source, SpecError
from accordant.emit.identity import spec_hash
from accordant.model.system import Model
from accordant.modelcheck.bugs.bug_search import ViolationSearch
from accordant.prove.lemmas.houdini import Houdini
from accordant.prove.options import VerifyOptions
from accordant.syntax.format import formatted
from accordant.upgrade import Composed, Incompatible, Mode, compose, migrations
from accordant.verdict import Reachable

from tests.compiling import compile_spec, compile_text
from tests.upgrade.versions import (
    EDITS,
    ELECTION,
    JOBS,
    MIGRATED,
    RENAMED,
    REVERSIBLE,
    composed,
    edited,
    in_boss,
    in_worker,
    versions,
)


def failures(model: Model, candidates: set[str]) -> list[str]:
    houdini = Houdini(model, candidates, VerifyOptions(), lambda *_: None)
    return [one.name for one in houdini.run().failed]


def is_proved(system: Composed, text: str = "") -> bool:
    model = system.extended((*system.facts, *system.lemmas), text).model
    return not failures(model, {lemma.property.name for lemma in system.lemmas})


def violation(system: Composed) -> list[str]:
    found = ViolationSearch(system.model).find_violation(None, 60)
    assert isinstance(found, Reachable)
    return [step.action.handler for step in found.trace.steps]


@pytest.mark.ci
@pytest.mark.slow(only=["two_phase_commit"])
@pytest.mark.parametrize("name", ["two_phase_commit", "timed_lease", "reliable_broadcast"])
def test_a_spec_with_itself_gains_only_restarts(name: str) -> None:
    spec = compile_spec(f"specs/{name}.accord")
    system = compose([spec], spec, "rolling")
    actions = {action.name: action for action in system.model.actions}
    assert actions.keys() - {a.name for a in spec.model.actions} == {*system.upgrade_actions}
    assert all(actions[action.name] == action for action in spec.model.actions)


@pytest.mark.slow
def test_only_the_changed_handlers_are_doubled() -> None:
    system = composed("rolling", JOBS, edited(JOBS, "tries[key] := true", "tries[key] := false"))
    old, new = system.versions
    assert old.actions - new.actions == {"Boss.on_request_add_old"}
    assert new.actions - old.actions == {"Boss.on_request_add"}


@pytest.mark.slow
def test_a_handler_that_only_gains_ghost_code_stays_one() -> None:
    new = edited(ELECTION, "reply Vote", "reply Vote\n        cast += self")
    new += (
        "ghost cast: set Voter\nsafety known: forall v: Voter: sent Vote from v implies v in cast\n"
    )
    system = composed("rolling", ELECTION, new)
    assert system.versions[0].actions == system.versions[1].actions
    assert is_proved(system)


@pytest.mark.slow
def test_a_forgotten_rename_is_refuted_and_a_migration_repairs_it() -> None:
    forgotten = composed("rolling", ELECTION, RENAMED)
    assert [warning.code.value for warning in forgotten.warnings] == ["W109"]
    assert "upgrade" in violation(forgotten)
    assert not is_proved(composed("stop", ELECTION, RENAMED))
    renamed = edited(MIGRATED, "2 * size > total", "size >= total")
    assert not composed("rolling", ELECTION, renamed).warnings
    assert is_proved(composed("rolling", ELECTION, renamed))
    assert is_proved(composed("stop", ELECTION, renamed))


@pytest.mark.slow
def test_rolling_back_needs_its_own_migration() -> None:
    same_quorum = "2 * size > total", "size >= total"
    assert "rollback" in violation(composed("rollback", ELECTION, edited(MIGRATED, *same_quorum)))
    assert is_proved(composed("rollback", ELECTION, edited(REVERSIBLE, *same_quorum)))


@pytest.mark.slow
def test_quorums_of_one_name_stay_apart() -> None:
    lemma = """
upgrade invariant either: forall c: Candidate: output Elected at c implies
    (exists q: Enough: forall v: Voter: v in q implies sent Vote from v to c)
    or (exists q: Enough_old: forall v: Voter: v in q implies sent Vote from v to c)
upgrade invariant stored: forall v: Voter, c: Candidate: sent Vote from v to c implies
    (v.choice if v is upgraded else v.voted) = some c
"""
    system = composed("rolling", ELECTION, MIGRATED + lemma)
    assert [fact.name for fact in system.facts] == ["Enough_old_meets_Enough"]
    assert is_proved(system)
    assert is_proved(composed("rolling", ELECTION, MIGRATED), lemma)


def test_a_node_may_first_start_in_the_new_version() -> None:
    old = "protocol P\nrole N:\n    durable ok: bool = true\nsafety s: forall n: N: n.ok\n"
    new = edited(old, "= true", "= false")
    assert violation(composed("rolling", old, new)) == []
    assert violation(composed("stop", old, new)) == ["stop"]


MIGRATIONS = {
    "sets": "for (k, v) in old(pairs):; if v: some_ += k; sets[v] += k",
    "maps": "for k in old(keys): table[k] := old(flags)[k];clear table[k] where k in some_",
    "options": "if old(maybe) is some k and k in old(keys): table[k] := true;"
    "elif old(self is Down): become Up;else: some_ := old(keys)",
    "in order": "some_ := old(keys);let was = some_;some_ -= was;sets[true] := was + some_",
    "counters": "count := old(seq).next;if count > zero: become Up",
}
"""Bodies of `on upgrade`, with `;` for the end of a line."""


@pytest.mark.ci
@pytest.mark.slow(only=["maps", "options"])
@pytest.mark.parametrize("name", MIGRATIONS)
def test_an_upgrade_does_not_change_what_formulas_see(name: str) -> None:
    body = MIGRATIONS[name].replace(";", "\n        ")
    head = "protocol P\nopaque K\ncounter C\nrole N:\n    durable state\n"
    old = head + (
        "    durable keys: set K\n    durable pairs: set (K, bool)\n    durable maybe: option K\n"
        "    durable flags: map K to bool\n    durable seq: C\n"
        "    state Down (initial)\n    state Up\n"
    )
    new = head + (
        "    durable some_: set K\n    durable sets: map bool to set K\n    durable count: C\n"
        "    durable table: map K to bool\n    state Down (initial)\n    state Up\n"
        f"    on upgrade:\n        {body}\n"
        "safety same: forall n: N, k: K, b: bool, c: C:\n"
        "    (old(k in n.some_) iff k in n.some_) and (old(k in n.sets[b]) iff k in n.sets[b])\n"
        "    and old(n.table[k]) = n.table[k] and (old(n is Up) iff n is Up)\n"
        "    and (old(n.count = c) iff n.count = c)\n"
    )
    # The state keeps its name and type, so a step property does see that it is overwritten.
    assert failures(composed("rolling", old, new).model, set()) == ["same"] * ("become" in body)
    kept = edited(new, " and (old(n is Up) iff n is Up)", "")
    assert not failures(composed("rolling", old, kept).model, set())
    wrong = edited(new, "(old(n is Up) iff n is Up)", "false")
    assert failures(composed("rolling", old, wrong).model, set()) == ["same"]


@pytest.mark.ci
def test_an_old_node_drops_the_fields_that_it_does_not_know() -> None:
    old = """protocol P
record R(x: bool)
request Go
message There(r: R)
message Back(r: R)
role N:
    on request Go: broadcast There(R(true)) to N
    on There(r): reply Back(r)
    on Back(_): pass
safety echo: forall r: R: sent Back(r) implies sent There(r)
"""
    new = edited(old, "x: bool", "x: bool, y: bool", "R(true)", "R(true, true)")
    assert violation(composed("rolling", old, new))[-1] == "on_there_old"
    assert is_proved(composed("stop", old, new))


@pytest.mark.regression
@pytest.mark.ci
def test_a_stop_keeps_the_messages_of_durable_links() -> None:
    old = """protocol P
request Go
output Got(ok: bool)
message M(ok: bool) fifo
role N:
    on request Go: broadcast M(false) to N
    on M(ok): output Got(not ok)
safety s: not output Got(false)
"""
    new = edited(old, "M(false)", "M(true)", "not ok", "ok")
    steps = violation(composed("stop", old, new))  # with one node, the stop is its upgrade
    assert [step for step in steps if step != "upgrade"] == ["on_request_go_old", "stop", "on_m"]
    lossy = edited(old, " fifo", ""), edited(new, "M(ok: bool) fifo", "M(fine: bool)")
    assert is_proved(
        composed("stop", *lossy),
        "invariant i: not sent M(false)\ninvariant j: not sent M_old(true)",
    )


def test_a_member_that_the_old_version_lacks_prevents_a_rollback() -> None:
    old = "protocol P\nenum E: A\nrequest Go\nrole N:\n    durable m: map bool to E = A\n"
    old += "    on request Go: m[true] := A\n"
    new = edited(old, "E: A", "E: A, B", "m[true] := A", "m[true] := B")
    assert violation(composed("rollback", old, new))[-2:] == ["on_request_go", "rollback"]


@pytest.mark.ci
def test_an_upgrade_of_a_role_that_never_crashes_is_a_pause() -> None:
    old = "protocol P\nrequest Go\noutput Once\nrole N never crashes:\n    done: bool\n"
    old += "    on request Go when not done:\n        done := true\n        output Once\n"
    old += "safety s: forall n: N: output Once at n implies n.done\n"
    assert is_proved(composed("rolling", old, old))
    renamed = edited(old, "done", "over")
    assert not is_proved(composed("rolling", old, renamed))
    migrated = edited(
        renamed, "    on request", "    on upgrade: over := old(done)\n    on request"
    )
    assert is_proved(
        composed(
            "rollback",
            old,
            edited(
                migrated, "    on request", "    on rollback: done := old(over)\n    on request"
            ),
        )
    )


@pytest.mark.slow
def test_the_stop_migrates_global_ghosts_and_may_assume() -> None:
    old = (
        edited(ELECTION, "reply Vote", "reply Vote\n        had += self") + "ghost had: set Voter\n"
    )
    old += "invariant ghostly: forall v: Voter: sent Vote from v implies v in had\n"
    new = (
        edited(ELECTION, "reply Vote", "reply Vote\n        has += self") + "ghost has: set Voter\n"
    )
    new += "const all: set Voter default Voter\n"
    new += "safety s: forall v: Voter: sent Vote from v implies v in has and v in all\n"
    assert not is_proved(composed("stop", old, new + "on upgrade: has := old(had)\n"))
    new += (
        "on upgrade:\n    assume all = Voter\n    has := {v: Voter where old(sent Vote from v)}\n"
    )
    assert is_proved(composed("stop", old, new), "invariant i: stopped implies all = Voter")


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["rolling", "stop", "rollback"])
def test_a_chain_reads_a_node_through_all_migrations(mode: Mode) -> None:
    second = edited(MIGRATED, "2 * size > total", "size >= total")
    forgets = edited(ELECTION, "voted", "backs")
    moves = "    on upgrade: backs := old(choice)\n    on rollback: choice := old(backs)\n"
    third = edited(forgets, "    on Ask", f"{moves}    on Ask")
    assert is_proved(composed(mode, ELECTION, second, third))
    assert not is_proved(composed(mode, ELECTION, edited(ELECTION, "voted", "choice"), third))


@pytest.mark.slow
def test_roles_come_and_go() -> None:
    told = "\n            output Elected\n            broadcast Won to Watcher"
    more = edited(ELECTION, "Enough: output Elected", f"Enough:{told}")
    more += "message Won\noutput Seen\nrole Watcher:\n"
    more += "    state A (initial):\n        on Won: output Seen\n"
    assert is_proved(composed("stop", more, ELECTION))
    grown = composed("rolling", ELECTION, more)
    assert is_proved(grown)
    assert "Watcher.upgrade" not in grown.upgrade_actions


@pytest.mark.ci
@pytest.mark.slow(but=["a state is renamed", "constants are added"])
@pytest.mark.parametrize("name", EDITS)
def test_edits_compose_with_all_their_lemmas(name: str) -> None:
    system = composed("rolling", JOBS, edited(JOBS, *EDITS[name]))
    assert len(system.extended(system.lemmas).model.properties) == 1 + len(system.lemmas)


@pytest.mark.ci
@pytest.mark.parametrize(
    ("edit", "message"),
    [
        (("Work(seq: Seq,", "Work(seq: bool,", "Work(seq, job)", "Work(true, job)"), "its type"),
        (
            ("Work(seq: Seq,", "Work(key: Key,", "Work(seq, job)", "Work(job.key, job)"),
            "no default",
        ),
        (("job: Job)\nmessage Result", "job: Job) fifo\nmessage Result"), "links of `Work`"),
        (("role Worker:", "role Worker never crashes:"), "different failures"),
        (
            ("role Worker:", "byzantine at most 0 of Worker\nrole Worker:", "k in w.done", "true"),
            "different failures",
        ),
    ],
)
def test_what_has_no_meaning_is_refused(edit: tuple[str, ...], message: str) -> None:
    new = edited(JOBS, *edit)
    with pytest.raises(Incompatible, match=message):
        composed("rolling", JOBS, new)
    assert "done" in migrations(*versions(JOBS, new)).moves["upgrade"]["Worker"].kept


@pytest.mark.ci
@pytest.mark.slow(but=["*-is volatile"])
@pytest.mark.parametrize(
    ("edit", "message"),
    [
        (
            ("durable best: Level = Low", "durable best: bool", "best := High", "best := true"),
            "type of `best` has changed",
        ),
        (("Active", "Busy_"), "lost a state"),
        (in_worker("    on upgrade: done := old(gone)"), "`gone` is not defined"),
        (in_worker("    on upgrade: seen := {}"), "is volatile"),
        (in_worker("    on upgrade: done := {j.key for j in old(seen)}"), "is volatile"),
        (in_worker("    on upgrade: send Result(Busy, self) to Boss"), "can't have this statement"),
        (in_worker("    on upgrade: pick k in done"), "can't have this statement"),
        (in_worker("    on upgrade: done := old(best)"), "should be of type"),
        (in_worker("    on upgrade: pass\n    on upgrade: pass"), "second `on upgrade`"),
        (in_boss("    ghost g: bool\n    on upgrade: g := sent Work(_, _)"), "only its own node"),
        (("safety", "upgrade invariant i: forall w: Worker: w.gone\nsafety"), "no variable `gone`"),
        (("safety", "upgrade invariant i: forall x: int: x = x\nsafety"), "`x`"),
    ],
)
def test_errors_in_what_a_spec_says_of_upgrades(edit: tuple[str, ...], message: str) -> None:
    with pytest.raises(SpecError, match=message) as error:
        composed("rolling", JOBS, edited(JOBS, *edit))
    assert not isinstance(error.value, Incompatible)


def test_what_is_said_of_upgrades_is_left_alone_and_formatted() -> None:
    plain = edited(RENAMED, "request Stand\n", "const lazy: set Voter default {}\nrequest Stand\n")
    text = edited(plain, "    on Ask", "    on upgrade: choice := old(voted)\n    on Ask")
    text += (
        'upgrades from "v1.accord"\nupgrade invariant i: unknown\non upgrade:\n    g := old(h)\n'
    )
    one, other = compile_text(text), compile_text(plain)
    assert spec_hash(one.protocol) == spec_hash(other.protocol)
    assert one.model == other.model
    assert formatted(Source("v2.accord", text), Diagnostics()) == text


def test_the_new_words_are_not_reserved() -> None:
    text = """protocol P
opaque default
message upgrade
const upgrades: default
role N:
    upgraded: bool
    on start: broadcast upgrade to N
    on upgrade: upgraded := true
safety s: forall n: N: n.upgraded implies sent upgrade
"""
    system = composed("rolling", text, text)
    assert system.steps[0].flag == "upgraded_"
    assert is_proved(system)
