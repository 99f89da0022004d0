"""`verify --profile`: what the solver did, in numbers, and what is to be done about it."""

import json

import pytest
from accordant.describe.proofs.profile import profile_of
from accordant.frontend import compile_file
from accordant.prove.profiling import claims_in
from accordant.report.text.obligations import profile_lines
from accordant.verdict import Obligation, ObligationResult, Profile, Profiled, Proved, Report

from tests.command.running import ROOT, run


@pytest.mark.ci
def test_the_slowest_obligations_are_looked_at_again() -> None:
    result = run("verify", "once.accord", "--profile")
    assert result.code == 0
    assert " proved by the solver" in result.out
    assert "(cached)" not in result.out
    assert "Store.on_request_put keeps " in result.out
    assert "quantifier instantiations: " in result.out
    (report,) = json.loads(run("verify", "once.accord", "--profile", "--json").out)
    profile = report["profile"]
    parts = {"seconds", "stages", "proofs", "actions", "claims", "slowest", "advice"}
    assert set(profile) == {*parts, "titles"}
    # Which of the six are the five slowest is a matter of chance.
    invariant = "what_is_told_is_kept"
    using = [one for one in profile["slowest"] if invariant in one["needed"]]
    assert any(one["applied"].get(invariant, 0) > 0 for one in using)


@pytest.mark.ci
def test_what_would_help_is_said_where_it_is_worth_it() -> None:
    model = compile_file(ROOT / "specs/paxos.accord").model
    assert claims_in(model, "older_ballots_are_closed") == 3
    assert claims_in(model, "agreement") == 1
    action = next(a for a in model.actions if a.name == "Acceptor.on_accept")
    obligation = Obligation("preserved", "older_ballots_are_closed", action)
    applied = (("promises_are_kept", 5000), ("", 3))
    for seconds, advised in ((9.0, 3), (0.5, 0)):
        report = Report(
            model=model,
            axioms=(),
            facts=(),
            obligations=(ObligationResult(obligation, Proved("solver"), seconds),),
            properties=(),
            findings=(),
            selected=(),
            seconds=seconds,
        )
        slow = Profiled(obligation, seconds, 2, ("majorities_meet",), 30, applied, 3)
        profile = Profile(seconds, (slow,))
        advice = profile_of(report, profile).advice
        assert len(advice) == advised
        assert ("suggestions" in "\n".join(profile_lines(profile_of(report, profile)))) == bool(
            advised
        )
