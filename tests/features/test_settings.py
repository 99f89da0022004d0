"""Settings: numbers that the operator gives to each node, within a declared range."""

import asyncio
import subprocess
import sys

import accordant
import pytest
from accordant.diagnostics import Source, SpecError
from accordant.emit.identity import spec_hash
from accordant.finite.domains.integers import integer_range
from accordant.frontend import compile_source
from accordant_runtime import ConfigError, start
from accordant_runtime.cluster.simulated import SimulatedCluster
from accordant_runtime.host.config import read_config
from accordant_runtime.settings import RandomSettings, TunedTimers
from accordant_runtime.simulation.faults import NO_FAULTS
from accordant_runtime.simulation.simulator import simulate

from tests.features.live_upgrades.versions import build
from tests.fuzz.services import examine
from tests.upgrade.verified import edited

SEEDS = (3, 4, 5)

LEASES = """\
protocol Leases

clocks drift 1 percent

setting lease: 1000 to 60000 default 5000

request Renew
output Renewed(length: int)

service Locks:
    until: int
    operation renew(length: int): until := now + length

role Worker:
    async on request Renew:
        let length = lease
        await Locks.renew(length) until answered
        output Renewed(length)

safety ends_within_a_minute: Locks.until <= Locks.now + 60000
safety renewed: forall n: int: output Renewed(n) implies n <= 60000 and Locks.until >= 1000
"""

EVERYWHERE = """\
protocol Limits

setting limit: 2 to 9 default 3
setting pause: 1 to 600000 default 500000

request Add(amount: int)
request Wait
output Added(kept: int)
output Woke

function capped(amount: int): int = min(amount, limit)

role Node never crashes:
    last: int
    timer alarm after 1 to pause

    procedure keep(amount: int):
        last := capped(amount)
        output Added(last)

    on request Add(amount) when amount <= 2 * limit: keep(amount)
    on timeout alarm: output Woke

    async on request Wait:
        await sleep(pause)
        arm alarm

safety within_the_range: forall n: Node: n.last <= 9
"""

TICKS = """\
protocol Ticks

setting period: 1 to 600000 default 20

output Ticked(milliseconds: int)

role Node:
    every period: output Ticked(period)
"""

RACE = """\
protocol Race

setting patience: 100 to 1000 default 100
setting head_start: 10 to 50 default 50

role Node single never crashes:
    done: bool
    timer slow after 100 to 1000
    timer kick after 50 to 50
    timer fast after 60 to 60

    on start:
        arm slow
        arm kick
    on timeout slow:
        arm slow
        arm kick
        disarm fast
    on timeout kick: arm fast
    on timeout fast: done := true

eventually finishes when stable: true leads to Node.done
"""

TWICE = """\
protocol Twice

setting mode: 0 to 1 default 0

role Node single never crashes:
    last: int = 2
    done: bool
    every 10:
        if last = mode: done := true
        last := mode

eventually finishes: true leads to Node.done
"""


def compiled(text):
    return compile_source(Source("spec.accord", text))


def verified(folder, text, **options):
    spec = folder / "spec.accord"
    spec.write_text(text)
    return accordant.verify(spec, jobs=1, **options)


@pytest.fixture(scope="module")
def limits(tmp_path_factory):
    return build(tmp_path_factory.mktemp("limits"), "limits", EVERYWHERE)


def cluster_file(folder, top="", own=""):
    path = folder / "cluster.toml"
    node = f'[nodes.n]\nrole = "Node"\naddress = "127.0.0.1:0"\n{own}\n'
    path.write_text(f'protocol = "Limits"\n{top}\n{node}')
    return path


@pytest.mark.slow
def test_the_proof_covers_the_range_and_no_more(tmp_path):
    assert verified(tmp_path, LEASES).status == "proved"
    result = verified(tmp_path, edited(LEASES, ("1000 to 60000", "1000 to 60001")))
    assert result.status == "refuted"
    assert "setting lease = 60001" in str(result)


@pytest.mark.slow
def test_the_proof_covers_nodes_that_disagree(tmp_path):
    claim = "safety agree: forall a, b: int: output Renewed(a) and output Renewed(b) implies a = b"
    assert verified(tmp_path, f"{LEASES}\n{claim}\n", only=["agree"]).status == "refuted"


@pytest.mark.slow
def test_the_independent_checks_and_the_simulator_accept_every_use(tmp_path):
    spec = tmp_path / "limits.accord"
    spec.write_text(EVERYWHERE)
    for words in (
        ["verify", spec, "--recheck", "--jobs", "1"],
        ["build", spec, "--jobs", "1"],
        ["simulate", "generated/limits.py", "--seeds", "3", "--jobs", "1"],
    ):
        command = [sys.executable, "-m", "accordant", *words]
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
    assert "Validated: yes" in (tmp_path / "generated/limits.py").read_text()


@pytest.mark.ci
def test_the_engines_agree_on_random_specs():
    for seed in SEEDS:
        outcome = examine(seed, ["code"], settings=True)
        assert not outcome.findings, "\n".join([outcome.text, *outcome.findings])


@pytest.mark.slow
def test_an_upgrade_is_proved_for_the_ranges_of_both_versions(tmp_path):
    old = tmp_path / "old.accord"
    old.write_text(LEASES)
    narrower = edited(LEASES, ("1000 to 60000", "1000 to 9000"))
    assert verified(tmp_path, narrower, previous=old, mode="rolling").ok
    stricter = edited(narrower, ("now + 60000", "now + 9000"))
    assert verified(tmp_path, stricter, previous=old, mode="rolling").status == "refuted"


@pytest.mark.ci
def test_the_range_is_part_of_the_version_and_the_default_is_not():
    def version(old, new):
        return spec_hash(compiled(edited(LEASES, (old, new))).protocol)

    same = version("default 5000", "default 1000")
    assert same == spec_hash(compiled(LEASES).protocol) != version("1000 to", "1001 to")


@pytest.mark.slow
def test_a_node_restarts_with_another_value(tmp_path):
    module = build(tmp_path, "leases", LEASES)
    options = {"data": tmp_path / "w", "services": {"Locks": f"sqlite:///{tmp_path}/locks.db"}}

    async def granted(settings):
        async with start(module, "w", role="Worker", settings=settings, **options) as worker:
            return (await worker.call(module.Renew(), module.Renewed)).length

    given = ({"lease": 9000}, None, {"lease": 1000})
    assert [asyncio.run(granted(one)) for one in given] == [9000, 5000, 1000]


@pytest.mark.ci
def test_guards_procedures_and_delays_use_the_value(limits, tmp_path):
    async def run():
        cluster, settings = cluster_file(tmp_path), {"limit": 7, "pause": 1}
        async with start(limits, "n", cluster, tmp_path / "n", settings=settings) as node:
            assert await node.call(limits.Add(14), limits.Added) == limits.Added(7)
            await node.request(limits.Wait())
            async for output in node.outputs():
                if output == limits.Woke():
                    return

    asyncio.run(asyncio.wait_for(run(), 60))


def test_a_delay_stays_within_what_the_model_allows(tmp_path):
    module = build(tmp_path, "crossed", edited(EVERYWHERE, ("1 to pause", "limit to pause")))
    alarm = module.TIMERS["Node", "alarm"]()
    assert TunedTimers(module).delay(alarm, 2, 600000, {"limit": 9, "pause": 1}.get) == (9, 9)


def test_an_option_goes_before_the_node_and_the_node_before_the_file(limits, tmp_path):
    top, own = "[settings]\nlimit = 4\npause = 7", "settings = { limit = 5 }"
    config = read_config(cluster_file(tmp_path, top, own))
    assert config.setting_values(limits, "n", {}) == {"limit": 5, "pause": 7}
    assert config.setting_values(limits, "n", {"limit": 6}) == {"limit": 6, "pause": 7}


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"limit": 10}, "`limit` must be a whole number from 2 to 9, not 10"),
        ({"limit": 1}, "from 2 to 9, not 1"),
        ({"limit": "3"}, "not '3'"),
        ({"pause": True}, "not True"),
        ({"limt": 3}, "no setting 'limt'; it has: limit, pause"),
        (3, "give each by its name"),
    ],
)
def test_a_wrong_value_is_refused_before_anything_is_stored(limits, tmp_path, settings, message):
    with pytest.raises(ConfigError, match=message):
        start(limits, "n", cluster_file(tmp_path), tmp_path / "n", settings=settings)
    assert not (tmp_path / "n").exists()


@pytest.mark.ci
@pytest.mark.parametrize(("given", "message"), [("10", "from 2 to 9"), ("x", "not a whole number")])
def test_the_command_refuses_a_wrong_value(limits, tmp_path, given, message):
    words = ["node", limits.__file__, "--id", "n", "--data", tmp_path / "n"]
    words += ["--cluster", cluster_file(tmp_path), "--setting", f"limit={given}"]
    command = [sys.executable, "-m", "accordant", *words]
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=60)
    assert done.returncode == 2
    assert message in done.stderr


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize(
    ("edits", "status"),
    [
        ((), "holds"),
        # With the default, `slow` fires at 100 ms every time, and `fast` is due at 110 ms.
        ((("slow after 100 to 1000", "slow after patience"),), "refuted"),
        ((("slow after 100 to 1000", "slow after 100 to patience"),), "unknown"),
        (
            (
                ("slow after 100 to 1000", "slow after 100 to 105"),
                ("after 50 to 50", "after head_start"),
            ),
            "unknown",
        ),
    ],
)
def test_a_race_is_not_won_by_a_value_that_the_operator_may_not_choose(tmp_path, edits, status):
    assert verified(tmp_path, edited(RACE, *edits)).claim("finishes").status == status


STUCK = """\
protocol Tuned
setting n: 1 to 100 default 37
request Go
output Done
role N single never crashes:
    t: int
    on request Go when t = 0: t := n
    every 10:
        if t > 0 and 2 * t != 74: output Done
eventually finishes: requested Go leads to output Done
"""


@pytest.mark.ci
@pytest.mark.parametrize(
    "edits",
    [
        (),
        (("t > 0 and 2 * t", "2 * n"),),
        (("!= 74", "!= 108642"), ("100 default 37", "1000000 default 54321")),
        (("!= 74", "!= 200"),),
        (("!= 74", "!= 120"),),
    ],
    ids=["stored", "read", "large", "end", "computed"],
)
def test_liveness_is_checked_at_the_default_and_the_ends(tmp_path, edits):
    assert verified(tmp_path, edited(STUCK, *edits)).claim("finishes").status == "refuted"


def test_the_exhaustive_instances_have_the_default_and_the_ends():
    """A verdict would not show that one is lacking, since the deep search draws them too."""
    model = compiled(edited(STUCK, ("1 to 100 default 37", "500 to 1000000 default 54321"))).model
    assert {500, 54321, 1000000} <= set(integer_range(model, {}))


@pytest.mark.regression
@pytest.mark.ci
def test_a_pass_names_a_setting_unless_all_its_values_were_tried(tmp_path):
    untried = verified(tmp_path, edited(STUCK, ("!= 74", "!= 121")))
    assert "with the setting n within 2 of its default, its ends or a literal" in str(untried)
    narrow = verified(tmp_path, edited(STUCK, ("100 default 37", "3 default 2")))
    assert "holds in these instances; not a proof" in str(narrow)


@pytest.mark.ci
def test_a_cycle_in_which_a_setting_changes_says_so(tmp_path):
    note = "The setting `mode` keeps changing"
    assert note in " ".join(str(verified(tmp_path, TWICE)).split())
    stuck = verified(tmp_path, edited(TWICE, ("last = mode", "mode = 1")))
    assert stuck.status == "refuted"
    assert note not in " ".join(str(stuck).split())


@pytest.mark.parametrize("clocks", ["", "clocks drift 0\n"])
def test_simulated_timers_have_the_delay_of_their_node(tmp_path, clocks):
    module = build(tmp_path, "ticks", TICKS + clocks)
    for seed in range(4):
        run = simulate(module, module.Cluster(("n",)), seed, steps=8, faults=NO_FAULTS)
        first, second = run.outputs[:2]
        period = 1000 * first.output.milliseconds
        assert 0.8 * period - 1000 <= second.time - first.time <= 1.25 * period + 1000

    async def ticks():
        async with SimulatedCluster(module, 1, answers={"period": 300}) as cluster:
            await cluster.sleep(1)
            return len(cluster.outputs)

    assert asyncio.run(ticks()) == 3


@pytest.mark.regression
@pytest.mark.ci
def test_the_first_delay_after_an_upgrade_uses_the_setting(tmp_path):
    text = edited(TICKS, ("role Node:", "role Node never crashes:"), ("600000", "6000000000"))
    old = build(tmp_path, "old", text)
    new = build(tmp_path, "new", edited(text, ("Ticked(period)", "Ticked(0)")), "old")
    cluster = cluster_file(tmp_path)
    cluster.write_text(cluster.read_text().replace("Limits", "Ticks"))

    async def run():
        for module, last in ((old, old.Ticked(20)), (new, new.Ticked(0))):
            async with start(module, "n", cluster, tmp_path / "n") as node:
                async for output in node.outputs():
                    if output == last:
                        break

    asyncio.run(asyncio.wait_for(run(), 60))


@pytest.mark.slow
def test_an_upgrade_that_reuses_the_name_of_a_setting_is_simulated(tmp_path):
    old = tmp_path / "old.accord"
    old.write_text(f"{TICKS}    on start: pass\n")
    new = tmp_path / "new.accord"
    new.write_text(
        "protocol Ticks\nask period(): int\nrole Node:\n    on start: let n = ask period()\n"
    )
    assert accordant.simulate(new, previous=old, mode="rolling", seeds=2, jobs=1).ok


def test_each_simulated_process_has_its_own_value(limits):
    settings = RandomSettings(limits, 1)
    values = [settings.value(("n", restarts), "limit") for restarts in range(200)]
    assert {2, 3, 4, 9} <= set(values) <= set(range(2, 10))
    assert values == [settings.value(("n", restarts), "limit") for restarts in range(200)]


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("default 3", "default 10", "the default of `limit` is outside its range"),
        ("2 to 9", "9 to 2", "`9 to 2` is not a range"),
        ("n.last <= 9", "n.last <= limit", "a formula can't read the setting `limit`"),
        ("n.last <= 9", "n.last <= capped(9)", "a formula can't read the setting `limit`"),
        ("last: int", "last: int = limit", "a constant or initial value can't read the setting"),
        ("last: int", "last: int = capped(1)", "a constant or initial value can't read"),
        ("2 * limit", "ask limit()", "`limit` is a setting, not a question"),
        ("2 * limit", "limit()", "`limit` is a setting, not a function"),
        ("1 to pause", "1 to Add", "`Add` is not a setting"),
        ("sleep(pause)", "sleep(2 * pause)", "this is not a range of delays"),
        ("1 to 600000", "-1 to 600000", "this is not a range of delays"),
        (
            "        arm alarm\n",
            "        await Store.get()\nservice Store:\n    operation get(): int = capped(5)\n",
            "a service can't read the setting `limit`",
        ),
    ],
)
def test_a_wrong_use_is_reported(old, new, message):
    with pytest.raises(SpecError) as raised:
        compiled(edited(EVERYWHERE, (old, new)))
    assert message in raised.value.diagnostics[0].message
