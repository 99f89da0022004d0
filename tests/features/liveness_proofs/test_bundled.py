"""The proofs of the bundled claims are confirmed, and fail if an `arm` or a resend is dropped.

Each such mutant also stalls in simulation, so its claim is really false.
"""

import re
from pathlib import Path

import accordant
import pytest
from accordant.conformance import Monitor
from accordant.diagnostics import Source
from accordant.frontend import compile_source
from accordant.pipeline.files.modules import emitted
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.pipeline.proof.stages.of_spec import prove_without_inference
from accordant.testing.campaign import Plan, simulate_seed, stable_runs
from accordant_runtime.load import load

from tests.upgrade.verified import edited

from .steps import failures

SPECS = Path(__file__).parents[3] / "specs"

CLAIMS = [
    (path.stem, found["name"], " on demand" in found["clauses"], "\n    proof:" in found["body"])
    for path in sorted(SPECS.glob("*.accord"))
    for found in re.finditer(
        r"(?m)^eventually (?P<name>\w+)(?P<clauses>[^:]*):(?P<body>.*\n(?:(?: .*)?\n)*)",
        path.read_text("utf-8"),
    )
]
"""Spec, name, and whether the claim is `on demand` and has a proof. `build` checks the others."""


def used(spec):
    """The claims that other proofs of a spec use, and that `--only` therefore checks with these."""
    return re.findall(r"(?m)^ +by (\w+)", (SPECS / f"{spec}.accord").read_text("utf-8"))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("spec", "name", "proof"),
    [
        pytest.param(spec, name, proof, id=f"{spec}-{name}")
        for spec, name, on_demand, proof in CLAIMS
        if on_demand and name not in used(spec)
    ],
)
def test_a_claim_on_demand_holds(spec, name, proof, proofs):
    result = accordant.verify(spec, only=name, jobs=2, timeout=1800, cache=proofs, check=proof)
    assert (result.exit_code, result.claim(name).status) == (0, "proved" if proof else "holds")
    if proof:
        checker = result.data["check"]["checker"]
        assert checker["confirmed"] == checker["obligations"] > 0


def test_the_manual_names_the_claims_that_are_not_proved_in_each_run():
    page = (SPECS.parent / "docs/protocols/protocols.md").read_text("utf-8")
    model_checked = [(name, spec) for spec, name, _, has_proof in CLAIMS if not has_proof]
    on_demand = {spec for spec, _, is_on_demand, _ in CLAIMS if is_on_demand}
    assert re.findall(r"`(\w+)` of `(\w+)`, which is model checked", page) == model_checked
    assert set(re.findall(r"of `(\w+)` are `on demand`", page)) == on_demand


MUTANTS = {
    ("three_phase_commit", "ended_by_the_backup"): [
        (
            "own) to Participant\n        arm again(transaction)",
            "own) to Participant",
            "inductive b",
        ),
        (
            "        broadcast Query(transaction, own) to Participant\n",
            "",
            "armed(b.again(t)) and p",
        ),
        (
            "appointed) to Participant\n        arm conclude(transaction)",
            "appointed) to Participant",
            "inductive b",
        ),
    ],
    ("map_reduce", "commits"): [
        ("on recover: arm ask_for_work", "on recover: pass", "inductive forall w"),
        (
            "send Idle to Master\n        arm ask_for_work",
            "send Idle to Master",
            "inductive forall w",
        ),
    ],
    ("lineage", "collects"): [
        ("to Driver\n        arm ask_for_work", "to Driver", "inductive forall w"),
        ("to Worker\n        arm missing(partition) if idle", "to Worker", "inductive forall q"),
    ],
    ("consistent_hashing", "routers_catch_up"): [
        ("on recover: arm refresh", "on recover: pass", "inductive r"),
        ("send AskChange(view) to Directory\n        arm", "arm", "never armed"),
    ],
    ("shard_transfer", "served"): [
        ("owner\n            arm resend(key)", "owner", "inductive forall n"),
        (
            "leaving:\n        send Transfer(key, value[key], epoch[key]) to epoch[key].owner",
            "leaving:",
            "never exists n",
        ),
    ],
    ("multi_paxos", "decides"): [
        ("to Acceptor\n            arm retry", "to Acceptor", "inductive p"),
        (
            "broadcast Accept(ballot, slot, command) to Acceptor",
            "pass",
            "never exists a: Acceptor, l: Learner: armed",
        ),
    ],
    ("multi_paxos", "learners_catch_up"): [
        ("on recover: arm report", "on recover: pass", "inductive b")
    ],
    ("paxos", "every_learner_decides"): [
        ("to Acceptor\n        arm retry", "to Acceptor", "inductive forall p"),
    ],
    ("flexible_paxos", "some_learner_decides"): [
        ("to Acceptor\n        arm retry", "to Acceptor", "inductive (p"),
    ],
    ("linearizable_register", "answers"): [
        ("on recover: arm resend", "on recover: pass", "inductive Primary"),
        ("else: send Invalidated(version) to Primary", "else: pass", "never pending Get"),
    ],
    ("pn_counter", "spreads"): [
        ("share(origin)\n        arm gossip", "share(origin)", "inductive o")
    ],
    ("money_transfer", "credited_when_stable"): [
        ("        arm resend(payee) if idle\n", "", "inductive a")
    ],
    ("timed_lease", "grants"): [
        ("if wanted: send Claim(now) to Server", "pass", "never armed(c.renewal)")
    ],
    ("money_transfer", "credited"): [
        (
            "when payee in unsettled:\n        remit(payee)",
            "when payee in unsettled: pass",
            "inductive a",
        )
    ],
    ("causal_broadcast", "delivers"): [
        (
            "on recover:\n        arm announce",
            "on recover: pass",
            "inductive forall p: Node: p is up",
        )
    ],
    ("vector_clocks", "delivers"): [
        ("        broadcast Announce(clock) to Node\n", "", "never armed")
    ],
    ("safra", "token_returns"): [("on recover: arm forward", "on recover: pass", "inductive")],
    ("safra", "announces"): [("        black := false\n", "", "shrinks (exists t")],
    ("job_queue", "ends"): [
        (
            "for slot in range(concurrency): arm",
            "for slot in range(concurrency - 1): arm",
            "never exists w: Worker: w.every.awaits = Database.any_due",
        )
    ],
    ("primary_backup", "stores"): [
        (
            "send Copy(view, number, value) to other",
            "pass",
            "never armed(s.again) and",
        )
    ],
    ("chain_replication", "stores"): [
        (
            "if ready and next is some successor: send Offer",
            "if first and next is some successor: send Offer",
            "never armed(q.again)\n",
        )
    ],
    ("viewstamped_replication", "elects"): [
        (
            "to self\n            arm silence\n",
            "to self\n",
            "always forall p, r: Replica: p.view > top and p.leads()",
        )
    ],
    ("viewstamped_replication", "executes"): [
        ("        reply PrepareOk(view, len(log))\n", "", "never exists s: Replica: pending Commit")
    ],
    ("bank_transfer", "settled"): [
        (
            "if found is some (id, owner, owed):",
            "if found is some (id, owner, owed) and owed > 1:",
            "never exists t: Teller: t.every.awaits = East.unsettled",
        )
    ],
}
"""Each mutant has a text, its replacement, and words of the step of the proof that then fails."""

CHEAP = "shard_transfer", "timed_lease"

SIZES = {"flexible_paxos": {"q1": 2, "q2": 2}}

SETTINGS = {
    "job_queue": [
        ("100 to 3600000 default 5000", "100 to 200 default 100"),
        ("1 to 100 default 10", "1 to 2 default 1"),
        ("1000 to 31536000000 default 86400000", "1000 to 1001 default 1000"),
    ]
}
"""Ranges that the simulator can outwait. A run within them is also a run of the spec itself."""

UNRELATED = {
    "job_queue": [
        r"(?s)safety leases_are_respected.*(?=definition accounted_for)",
        r"(?s)invariant pages_count_up.*(?=invariant late_claims)",
        r" +assert is_leased.*\n",
    ]
}
"""Claims that the liveness proof does not need, and that would make it many times slower."""


def stalls(one, name, sizes):
    """Whether some seed is stuck. Unlike `simulate`, this neither shrinks nor repeats the run."""
    with emitted(one.protocol) as file:
        module, monitor = load(file), Monitor(one.model, check="end")
        plan = Plan(str(file), sizes, steps=60, model=one.model)
        for seed in range(2000):
            faulty = simulate_seed(plan, module, seed, monitor, record=True).schedule
            if any(run.stuck for run in stable_runs(plan, module, seed, monitor, faulty, [name])):
                return True
    return False


@pytest.mark.slow(but=["timed_lease grants 0"])
@pytest.mark.parametrize(
    ("spec", "name", "old", "new", "step"),
    [
        pytest.param(
            *claim,
            *mutant,
            id=f"{claim[0]} {claim[1]} {number}",
            marks=pytest.mark.ci if claim[0] in CHEAP else pytest.mark.slow,
        )
        for claim, mutants in MUTANTS.items()
        for number, mutant in enumerate(mutants)
    ],
)
def test_a_mutant_is_not_proved(spec, name, old, new, step):
    text = (SPECS / f"{spec}.accord").read_text()
    assert text.count(old) == 1
    for claims in UNRELATED.get(spec, ()):
        text, count = re.subn(claims, "", text)
        assert count == 1
    text = re.sub(rf"(eventually {name}\b.*) on demand", r"\1", text.replace(old, new))
    mutant = compile_source(Source(str(SPECS / f"{spec}.accord"), text))
    narrowed = compile_source(Source(mutant.source.path, edited(text, *SETTINGS.get(spec, ()))))
    assert stalls(narrowed, name, SIZES.get(spec, {}))
    model = mutant.model
    (claim,) = (one for one in model.eventualities if one.name == name)
    line = text.count("\n", 0, text.index(step, text.index(f"eventually {name}"))) + 1
    number = sum(one.span.line <= line for one in claim.proof)
    assert failures(model, claim, number)
    if model.calls:  # that step needs additions anyway, so the whole proof has to be tried
        options = VerifyOptions(
            jobs=1, timeout=1800, only=(name,), search=False, search_seconds=1.0
        )
        (result,) = prove_without_inference(mutant, options).eventualities
        assert result.proof.failed
