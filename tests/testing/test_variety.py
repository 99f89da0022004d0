"""The seeds of `simulate` differ unless an option fixes what they have."""

import json
from collections import Counter

import pytest
from accordant.testing.campaign import Plan

from tests.command.running import run

COUNTER = """protocol Counter
request Add
role Node single:
    total: int
    on request Add: total += 1
safety small: Node.total < 1000
"""
RATES = "loss", "duplication", "delay", "crash_interval", "partition_interval", "pause_interval"


def kinds_of(faults):
    return tuple(rate for rate in RATES if getattr(faults, rate))


def test_each_kind_of_fault_has_runs_of_its_own():
    plan = Plan("", steps=200, varies_steps=True, varies_faults=True)
    kinds = Counter(kinds_of(plan.conditions(seed).faults) for seed in range(30))
    assert kinds == {RATES: 21, (): 3, **{(rate,): 1 for rate in RATES}}


def test_a_plan_varies_only_what_it_is_told_to():
    lengths, faults = Plan("", steps=200, varies_steps=True), Plan("", varies_faults=True)
    seeds = range(-10, 10)
    assert {lengths.conditions(seed).steps for seed in seeds} == {200, 300, 800}
    assert {lengths.conditions(seed).faults for seed in seeds} == {lengths.faults}
    assert {faults.conditions(seed).steps for seed in seeds} == {faults.steps}


@pytest.mark.slow
def test_the_report_says_what_a_seed_had_and_options_fix_it(tmp_path):
    spec = tmp_path / "counter.accord"
    spec.write_text(COUNTER.replace("1000", "3"))
    common = "simulate", spec, "--jobs", "1", "--save", tmp_path / "run.json"
    told = run(*common, "--first-seed", "7", "--seeds", "1")
    assert told.code == 1
    assert "seed 7    up to 800 steps with no faults" in told.out
    assert run("simulate", spec, "--replay", tmp_path / "run.json").code == 1
    spec.write_text(COUNTER)
    assert json.loads(run(*common, "--seeds", "10", "--json").out)["steps"] == 2800
    fixed = json.loads(run(*common, "--seeds", "10", "--steps", "200", "--json").out)
    assert (fixed["status"], fixed["steps"]) == ("no violation", 2000)
    mixed = run(*common, "--first-seed", "7", "--seeds", "1", "--faults", "all", "--json")
    assert json.loads(mixed.out)["faults"]["crashes"] > 0
