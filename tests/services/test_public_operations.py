"""`public operation`: the proof covers calls by other code, and the module offers them."""

import asyncio
from collections import Counter

import pytest
from accordant.emit.identity import spec_hash
from accordant.pipeline.files.modules import module_of
from accordant_runtime.services.declaration import declared_with

from tests.command.running import run
from tests.compiling import compile_text
from tests.features.data.tools import code_of, error_of, validation
from tests.fuzz.cases import compiled
from tests.fuzz.group_specs import GroupSpec
from tests.fuzz.service_specs import ServiceSpec
from tests.fuzz.services import Comparison, Outcome, spec_of_seed
from tests.upgrade.test_composition import is_proved, violation
from tests.upgrade.versions import composed

ALONE = """\
protocol Only
opaque Account
service Bank:
    balance: map Account to int
    operation withdraw(a: Account, n: int): bool:
        \"\"\"Take money out.\"\"\"
        if n <= 0 or balance[a] < n: return false
        balance[a] -= n
        return true
    operation deposit(a: Account, n: int):
        balance[a] += n
safety never_negative: forall a: Account: Bank.balance[a] >= 0
"""
RIGHT = ALONE.replace("balance[a] += n", "if n > 0: balance[a] += n")
WEB = """\
request Pay(a: Account)
role Web:
    async on request Pay(a): await Bank.deposit(a, 1)
"""
HELD = (
    RIGHT.replace("balance[a] < n", "balance[a] - held[a] < n").replace(
        "    operation deposit",
        "    held: map Account to int\n"
        "    operation hold(a: Account): held[a] := balance[a]\n"
        "    operation deposit",
    )
    + "safety covered: forall a: Account: 0 <= Bank.held[a] and Bank.held[a] <= Bank.balance[a]\n"
)
GATE = """\
protocol Gate
output Passed
service Door:
    locked: bool
    public operation set(to: bool): locked := {}
    operation is_locked(): bool = locked
role Guest never crashes:
    async on start:
        while true:
            let locked = await Door.is_locked() until answered
            if not locked: break
        output Passed
eventually passes: true leads to output Passed
"""
SEEDS = (1, 6, 7)


def public_spec(seed, kind=ServiceSpec):
    text = spec_of_seed(seed, Counter(), kind).source.text
    return text.replace("    operation ", "    public operation ")


@pytest.fixture
def verify(tmp_path):
    def verify(text, *options):
        (tmp_path / "spec.accord").write_text(text)
        return run("verify", tmp_path / "spec.accord", "--jobs", "1", *options)

    return verify


@pytest.mark.regression
@pytest.mark.ci
def test_a_spec_with_only_a_service_offers_all_operations(verify):
    result = verify(ALONE)
    assert result.code == 1
    assert "Bank: other code calls Bank.deposit(a0, -1)" in result.out
    assert verify(RIGHT).code == 0


@pytest.mark.slow
@pytest.mark.parametrize("name", ["ignore_fee", "skip_fee"])
def test_no_name_makes_a_call_look_ignored(verify, name):
    result = verify(ALONE.replace("deposit", name))
    assert f"other code calls Bank.{name}(a0, -1)" in result.out
    assert "ignored" not in result.out


@pytest.mark.slow
def test_beside_a_role_only_public_operations_get_any_arguments(verify):
    assert verify(ALONE + WEB).code == 0
    assert (
        verify((ALONE + WEB).replace("operation withdraw", "public operation withdraw")).code == 0
    )
    assert verify((ALONE + WEB).replace("operation deposit", "public operation deposit")).code == 1


@pytest.mark.slow
def test_liveness_assumes_neither_that_calls_stop_nor_that_they_happen(verify):
    assert verify(GATE.format("false")).code == 0
    assert verify(GATE.format("to")).code == 1
    assert verify(GATE.format("false").replace("locked: bool", "locked: bool = true")).code == 1


@pytest.mark.slow
def test_a_scenario_has_calls_by_other_code(verify):
    steps = "    Bank: request deposit(a, 2)\n    Bank: request withdraw(a, 1)\n"
    result = verify(f"{RIGHT}scenario used:\n{steps}    expect Bank.balance[a] = 1\n")
    assert "happens (2 steps)" in result.out


def test_public_is_still_a_name():
    text = "protocol P\nservice S:\n    public: int\n    public operation public_(public_: int):\n"
    assert compile_text(f"{text}        public := public_\n").model.public[0].operation == "public_"
    assert "only a service has" in error_of("protocol P\nrole R:\n    public operation f(): pass\n")


def test_the_word_counts_in_the_hash():
    public = (RIGHT + WEB).replace("operation deposit", "public operation deposit")
    assert spec_hash(compile_text(public).protocol) != spec_hash(compile_text(RIGHT + WEB).protocol)


@pytest.mark.ci
def test_the_module_has_a_method_for_each_public_operation():
    assert "Operations" not in code_of(RIGHT + WEB)
    text = (RIGHT + WEB).replace("operation withdraw", "public operation withdraw")
    module = module_of(compile_text(text).protocol)

    async def call(*given):
        return given

    made = "withdraw", ("ann", 2)
    assert module.Bank.PUBLIC == ("withdraw",)
    assert module.BankOperations(lambda *given: given).withdraw("ann", n=2) == made
    assert asyncio.run(module.AsyncBankOperations(call).withdraw("ann", 2)) == made
    assert module.BankOperations.withdraw.__doc__ == "Take money out."
    assert not hasattr(module.BankOperations, "deposit")


def test_a_driver_runs_an_operation_that_no_task_calls():
    bank = declared_with(module_of(compile_text(RIGHT).protocol), "Bank", "{}", {"Bank": ["Bank"]})
    code = bank.code()
    bank.run(code, "deposit", ("ann", 3))
    assert [bank.run(code, "withdraw", ("ann", 2)).result for _ in range(2)] == [True, False]


@pytest.mark.slow
def test_the_module_is_validated():
    assert validation(RIGHT) == "validated"
    assert validation(RIGHT, code_of(RIGHT).replace("n > 0", "n > -2")) != "validated"


@pytest.mark.slow
def test_old_code_calls_its_own_operations_until_a_stop():
    assert violation(composed("rolling", RIGHT, HELD))[-1] == "on_withdraw_old"
    assert is_proved(composed("stop", RIGHT, HELD))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new", "change"), [(0, 1, "gets its first"), (2, 0, "loses its last"), (1, 2, None)]
)
def test_the_report_says_what_does_not_roll_on_mapped_tables(old, new, change, tmp_path):
    for name, count in ("old", old), ("new", new):
        text = RIGHT.replace("    operation", "    public operation", count)
        (tmp_path / f"{name}.accord").write_text(text + WEB)
    specs = tmp_path / "new.accord", "--from", tmp_path / "old.accord", "--jobs", "1"
    for result in run("verify", *specs), run("build", *specs, "--output", tmp_path):
        words = " ".join(result.out.split())
        assert result.code == 0
        assert ("this upgrade does not roll" in words) == (change is not None)
        assert change is None or f"since Bank {change} public operation" in words


@pytest.mark.slow
@pytest.mark.parametrize("kind", [ServiceSpec, GroupSpec])
@pytest.mark.parametrize("seed", SEEDS)
def test_the_engines_agree_on_random_specs(seed, kind):
    comparison = Comparison(compiled(public_spec(seed, kind)), Outcome(seed))
    for check in ("lockstep", "search", "prover", "code", "validator"):
        getattr(comparison, check)()


@pytest.mark.slow
@pytest.mark.parametrize("command", ["node", "torture"])
def test_a_spec_without_roles_has_no_nodes(command, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "only.accord").write_text(RIGHT)
    assert run("build", "only.accord", "--unproved").code == 0
    result = run(command, "generated/only.py")
    assert (result.code, "has no roles, and so no nodes" in result.err) == (2, True)


@pytest.mark.slow
@pytest.mark.parametrize("roles", ["", WEB], ids=["alone", "with a role"])
def test_an_upgrade_is_simulated(roles, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)  # for the file with the violation
    for name, text in (("old", RIGHT), ("new", HELD)):
        public = text.replace("    operation", "    public operation")
        (tmp_path / f"{name}.accord").write_text(public + roles)
    command = "simulate", tmp_path / "new.accord", "--from", tmp_path / "old.accord", "--jobs", "1"
    assert run(*command, "--mode", "stop", "--seeds", "10").code == 0
    assert "property `covered`" in run(*command, "--mode", "rolling").out


def test_an_assertion_is_one_claim_for_other_code_and_one_for_late_calls():
    text = (ALONE + WEB).replace("operation deposit", "public operation deposit")
    model = compile_text(text.replace("balance[a] += n", "assert n > 0")).model
    names = [one.name for action in model.actions for one in action.assertions]
    assert sorted(name.partition(", ")[2] for name in names) == [
        "called at line 10",
        "called at line 15",
        "called late",
    ]
