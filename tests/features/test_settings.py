"""Settings: numbers that the operator gives to each node, within a declared range."""

import asyncio
import subprocess
import sys

import accordant
import pytest
from accordant.diagnostics import Source, SpecError
from accordant.emit.identity import spec_hash
from accordant.frontend import compile_source
from accordant_runtime import ConfigError, start
from accordant_runtime.host.config import read_config
from accordant_runtime.settings import RandomSettings, tuned_delays

from tests.features.live_upgrades.versions import build
from tests.fuzz.services import examine
from tests.manual import read
from tests.upgrade.verified import edited

SEEDS = (3, 4, 5)
SECTION = read("docs/language.md#settings")
LEASES = SECTION.partition("```accord\n")[2].partition("```")[0]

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


@pytest.mark.ci
def test_the_proof_covers_the_range_and_no_more(tmp_path):
    assert verified(tmp_path, LEASES).status == "proved"
    result = verified(tmp_path, edited(LEASES, ("1000 to 60000", "1000 to 60001")))
    assert result.status == "refuted"
    assert "setting lease = 60001" in str(result)


@pytest.mark.ci
def test_the_proof_covers_nodes_that_disagree(tmp_path):
    claim = "safety agree: forall a, b: int: output Renewed(a) and output Renewed(b) implies a = b"
    assert verified(tmp_path, f"{LEASES}\n{claim}\n", only=["agree"]).status == "refuted"


@pytest.mark.ci
def test_the_independent_checks_and_the_simulator_accept_every_use(tmp_path):
    spec = tmp_path / "limits.accord"
    spec.write_text(EVERYWHERE)
    for words in (
        ["verify", spec, "--check", "--jobs", "1"],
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


@pytest.mark.ci
def test_an_upgrade_is_proved_for_the_ranges_of_both_versions(tmp_path):
    old = tmp_path / "old.accord"
    old.write_text(LEASES)
    narrower = edited(LEASES, ("1000 to 60000", "1000 to 9000"))
    assert verified(tmp_path, narrower, previous=old, mode="rolling").ok
    stricter = edited(narrower, ("now + 60000", "now + 9000"))
    assert verified(tmp_path, stricter, previous=old, mode="rolling").status == "refuted"


def test_the_range_is_part_of_the_version_and_the_default_is_not():
    def version(old, new):
        return spec_hash(compiled(edited(LEASES, (old, new))).protocol)

    same = version("default 5000", "default 1000")
    assert same == spec_hash(compiled(LEASES).protocol) != version("1000 to", "1001 to")


def test_a_node_restarts_with_another_value(tmp_path):
    module = build(tmp_path, "leases", LEASES)
    options = {"data": tmp_path / "w", "services": {"Locks": f"sqlite:///{tmp_path}/locks.db"}}

    async def granted(settings):
        async with start(module, "w", role="Worker", settings=settings, **options) as worker:
            return (await worker.call(module.Renew(), module.Renewed)).length

    given = ({"lease": 9000}, None, {"lease": 1000})
    assert [asyncio.run(granted(one)) for one in given] == [9000, 5000, 1000]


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
    delays = tuned_delays(module, {"limit": 9, "pause": 1})
    assert delays[module.TIMERS["Node", "alarm"]] == (9, 9)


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
