"""Each limit of inference is named at its line, and its advice leads to a spec that is proved.

The wrongly spelled logs are edits of specs whose proofs test_log_schema.py and test_replication.py
infer.
"""

from pathlib import Path

import pytest
from accordant.describe.proofs.failure import failure_of
from accordant.describe.spellings import blind_spots
from accordant.describe.spellings.advice import obstacles, spelling_advice
from accordant.inference import shapes
from accordant.inference.find import Found
from accordant.pipeline.proof import unfinished
from accordant.pipeline.proof.claims import VerifyOptions, decide_claims
from accordant.prove.lemmas.declaration import Declaration
from accordant.prove.observer import Observer

from tests.compiling import compile_text
from tests.inference.derived.test_derived import derived, is_proved
from tests.inference.messages.test_spelling_advice import advice_on, line_of
from tests.inference.patiently import infer
from tests.upgrade.verified import edited

SPECS = Path(__file__).parents[1]
IN_MAPS = (SPECS / "logs/plain_raft.accord").read_text()
IN_A_LIST = (SPECS / "replication/raft_one_entry.accord").read_text()
SUBMIT = "request Submit(command: Command)"
APPLY = "        applied += 1\n"

TWO_ROLES = """protocol TwoRoles
quorum Majority of Backup: 2 * size > total
request Submit(command: bool)
message Copy(entries: list bool)
role Primary single:
    log: list bool
    on request Submit(command):
        log += command
        broadcast Copy(log) to Backup
role Backup:
    stored: list bool
    on Copy(entries): stored := entries
safety fine: true
"""

RATES = """protocol Rates
request Sell
request Tip
role Shop single never crashes:
    cost: int
    income: int
    on request Sell:
        cost += 2
        income += 3
    on request Tip: income += 1
safety profit: Shop.cost >= 20 implies Shop.income >= 30
"""

ORDER = """protocol Order
request Pay
request Ship
request Close
output Paid
output Shipped
output Closed
role Shop single never crashes:
    paid: bool
    shipped: bool
    regular: bool
    on request Pay:
        paid := true
        output Paid
    on request Ship when not shipped:
        shipped := true
        regular := paid
        output Shipped
    on request Close when regular: output Closed
safety in_order: output Closed implies output Paid before output Shipped
"""
WITH_GHOST = edited(
    ORDER,
    ("role Shop", "ghost prepaid: bool\nrole Shop"),
    ("regular := paid\n", "regular := paid\n        prepaid := output Paid\n"),
    ("output Paid before output Shipped", "prepaid"),
)

UNION = """union Move:
    North(far: bool)
    East(far: bool)
    South(far: bool)
    West(far: bool)"""
MOVES = f"""protocol Moves
{UNION}
request Go(move: Move)
role Robot:
    plan: option (Move, Move, Move)
    on request Go(move): plan := some (move, move, move)
safety fine: true
"""
WITH_ENUM = edited(
    MOVES, (UNION, "enum Way: North, East, South, West\nrecord Move(way: Way, far: bool)")
)


def declaring(text, line):
    return edited(text, (SUBMIT, f"{line}\n{SUBMIT}"))


LIMITS = {
    "two roles": (TWO_ROLES, "log += command", "one role does both"),
    "byzantine": (
        declaring(IN_MAPS.partition("safety")[0], "byzantine at most 1 of Server"),
        "byzantine",
        "Byzantine",
    ),
    "links": (
        edited(IN_MAPS, ("Command)\nmessage Ack", "Command) fifo\nmessage Ack")),
        "message Append",
        "Use default links",
    ),
    "batches": (
        edited(
            IN_MAPS,
            ("entry_term: Term, command", "terms: map Index to Term, command"),
            ("previous_term, u, command", "previous_term, terms, command"),
            ("!= u:", "!= terms[index]:"),
            (":= u\n", ":= terms[index]\n"),
            ("entry_term[index], command) to", "entry_term, command) to"),
        ),
        "message Append",
        "one entry in each message",
    ),
    "no end": (
        edited(
            IN_MAPS,
            ("last := last.next", "let free = max(entry, default=zero).next"),
            ("entry_term[last] := term", "entry_term[free] := term"),
            ("entry[last] :=", "entry[free] :="),
        ),
        "entry_term[free]",
        "Keep its last index",
    ),
    "two quorums": (
        declaring(IN_A_LIST, "quorum Most of Server: 3 * size > 2 * total"),
        "quorum Most",
        "use only `Majority`",
    ),
    "clocks": (declaring(IN_A_LIST, "clocks drift 1 percent"), "clocks", "without the clocks"),
    "snapshot of a list": (
        edited(IN_A_LIST, (APPLY, "        log := log[1:]\n")),
        "log[1:]",
        "snapshots",
    ),
    "snapshot of a map": (
        edited(IN_MAPS, ("matched[follower] := index", "clear entry_term[i] where i < index")),
        "clear entry_term",
        "snapshots",
    ),
    "applied state": (
        edited(
            IN_A_LIST,
            ("    applied: int\n", "    applied: int\n    done: set Command\n"),
            (APPLY, f"        let e = log[applied]\n        done += e.command\n{APPLY}"),
        ),
        "done +=",
        "computed by applying `log`",
    ),
    "membership": (
        edited(IN_MAPS, ("index} includes Majority", "index} includes Majority of votes")),
        "Majority of votes",
        "members that changes",
    ),
    "coefficients": (RATES, "income += 3", "`3 * cost - 2 * income`"),
    "ghost": (ORDER, "safety", "in a `ghost`"),
    "union": (MOVES, "plan: option", "Use an `enum`"),
    "redefined": (f"{WITH_ENUM}definition size: true\n", "definition", "Rename it"),
}

READABLE = {
    "maps": IN_MAPS,
    "list": IN_A_LIST,
    "an equation": edited(RATES, ("income += 1", "pass")),
    "ghost": WITH_GHOST,
    "enum": WITH_ENUM,
    "not repeated": f"{WITH_GHOST}safety once: not repeated(output Shipped)\n",
}


@pytest.mark.parametrize("name", LIMITS)
def test_a_limit_is_named_at_its_line_but_not_before_a_proof_is_tried(name):
    text, part, words = LIMITS[name]
    protocol = compile_text(text).protocol
    (advice,) = spelling_advice(protocol)
    assert advice.startswith(f"In line {line_of(text, part)}, ")
    assert words in advice
    assert not obstacles(protocol)


@pytest.mark.parametrize("name", READABLE)
def test_the_advised_spelling_gets_no_advice(name):
    assert advice_on(READABLE[name]) == ()


def test_the_advised_bound_completes_the_proof():
    bounded = f"{RATES}invariant margin: 3 * Shop.cost - 2 * Shop.income <= 0\n"
    assert not is_proved(derived(RATES))
    assert is_proved(derived(bounded))
    assert advice_on(bounded) == ()


def test_the_advised_invariant_with_before_completes_the_proof():
    (advice,) = advice_on(ORDER)
    assert "an `invariant` can use both" in advice
    reason = "invariant prepaid: Shop.regular implies output Paid before output Shipped\n"
    assert not is_proved(derived(ORDER))
    assert is_proved(derived(ORDER + reason))


PARTLY_PROVED = f"""{ORDER}
definition prepaid: output Paid before output Shipped
invariant was_paid: prepaid implies output Paid
safety unpaid: output Closed implies Shop.paid
"""


def test_a_definition_is_named_only_if_an_open_claim_uses_it():
    protocol = compile_text(PARTLY_PROVED).protocol
    (advice,) = spelling_advice(protocol, {"was_paid"})
    assert advice.startswith(f"In line {line_of(PARTLY_PROVED, 'definition')}, ")
    assert spelling_advice(protocol, {"unpaid"}) == ()


@pytest.mark.parametrize("has_time", [True, False], ids=["proved again", "no time for that"])
def test_a_report_names_no_line_of_a_proved_claim(has_time, monkeypatch):
    if not has_time:
        monkeypatch.setattr(unfinished, "_ATTEMPT_SECONDS", 0.0)
    one = compile_text(PARTLY_PROVED)
    options = VerifyOptions(timeout=3000, search=False, instances=False, vacuity=False)
    report = decide_claims(one.model, options)
    assert [r.property.name for r in report.properties if r.status == "proved"] == ["was_paid"]
    lemma = Declaration("helper", "invariant helper:\n    true\n")
    found = Found((lemma,), False, "time ran out", out_of_time=True)
    report = unfinished.with_some_proved(one, found, report, options, Observer())
    advice = failure_of(report, "a.accord").advice
    assert f"In line {line_of(PARTLY_PROVED, 'safety in_order')}, " in advice


def test_the_advised_ghost_lets_inference_complete_the_proof():
    assert infer(compile_text(WITH_GHOST).model).complete


def test_the_advice_names_the_number_of_cases_that_inference_has():
    assert blind_spots._MOST_CASES == shapes._CASES
