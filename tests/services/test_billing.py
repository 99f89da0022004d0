"""A billing service is built, takes requests on PostgreSQL, and is upgraded twice over its data."""

import asyncio
import json
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path

import accordant
import pytest
from accordant_runtime import start
from accordant_runtime.load import load

from tests.compiling import ROOT
from tests.servers.postgresql import shared
from tests.services.test_change_deployments import modules
from tests.services.test_databases import sql

pytestmark = pytest.mark.slow

SPECS = [ROOT / "benchmarks" / "rounds" / f"billing{suffix}.accord" for suffix in ("", "_2", "_3")]
SECONDS = 3000
PRICE = 500


class Provider:
    """A payment provider that accepts every charge."""

    def __init__(self, module):
        self._succeeded = module.Outcome.SUCCEEDED
        self._charged = set()

    async def charge(self, key, amount):
        self._charged.add(key)

    async def status(self, key):
        return self._succeeded if key in self._charged else None

    async def refund(self, key):
        self._charged.discard(key)


@asynccontextmanager
async def running(module, role, directory, url, period=10**9):
    services = {"Db": url, "Provider": Provider(module)}
    options = {"services": services, "settings": {"period": period}, "log_level": "error"}
    async with start(module, role.lower(), role=role, data=directory / role, **options) as node:
        yield node


async def customer(module, api, name):
    page = await api.call(module.History(name), module.Page)
    return page.found, [(one.kind.value, one.amount) for one in page.transactions]


async def top_up(module, api, key, name, amount):
    assert (await api.call(module.Buy(key, name, amount), module.Started_)).ok
    await api.call(module.Webhook(key), module.Handled)


async def first_version(module, directory, url):
    async with running(module, "Api", directory, url, period=1000) as api:
        for name in ("ada", "bob"):
            sign_up = module.SignUp(name, name.title(), f"{name}@example.org")
            assert (await api.call(sign_up, module.SignedUp)).ok
        taken = module.SignUp("eve", "Eve", "ada@example.org")
        assert not (await api.call(taken, module.SignedUp)).ok
        await top_up(module, api, "first", "ada", 2000)
        await api.call(module.Webhook("first"), module.Handled)
        for _ in range(2):
            assert (await api.call(module.Use("use", "ada", 300), module.Used)).ok
        assert not (await api.call(module.Use("too much", "bob", 1), module.Used)).ok
        found, transactions = await customer(module, api, "ada")
        assert (found.balance, transactions) == (1700, [("TopUp", 2000), ("Usage", -300)])


async def second_version(module, directory, url):
    async with running(module, "Api", directory, url) as api:
        assert (await api.call(module.ChangeEmail("ada", "a@example.org"), module.Changed)).ok
        freed = module.SignUp("eve", "Eve", "ada@example.org")
        assert (await api.call(freed, module.SignedUp)).ok
        await top_up(module, api, "second", "ada", 100)
        assert (await api.call(module.GiveBack("second"), module.GivenBack)).ok
        assert (await api.call(module.Use("use", "ada", 300), module.Used)).ok
        assert (await customer(module, api, "ada"))[0].balance == 1700


async def third_version(module, directory, url):
    async with AsyncExitStack() as stack:
        api = await stack.enter_async_context(running(module, "Api", directory, url))
        assert (await customer(module, api, "bob"))[0].price == PRICE
        await api.call(module.SetPlan("ada", module.Plan.ACTIVE, 700), module.Changed)
        await stack.enter_async_context(running(module, "Renewer", directory, url))
        async with asyncio.timeout(120):
            while (await customer(module, api, "bob"))[0].plan != module.Plan.PAST_DUE:
                await asyncio.sleep(0.1)
        found, transactions = await customer(module, api, "ada")
    assert (found.email, found.balance) == ("a@example.org", 1000)
    assert [amount for _, amount in transactions] == [2000, -300, 100, -100, -700]


def deploy(paths, directory):
    url = shared().database()
    for path, run in zip(paths, (first_version, second_version, third_version), strict=True):
        asyncio.run(run(load(Path(path)), directory, url))
    rows = sql(url, "SELECT key, value FROM billing__db__payments")
    stages = {json.loads(key): json.loads(value)["stage"] for key, value in rows}
    assert stages == {"first": "Credited", "second": "Refunded"}


def test_the_first_version_is_confirmed_and_validated(tmp_path):
    built = accordant.build(SPECS[0], output=tmp_path, timeout=SECONDS, jobs=1, cache=False)
    assert built.exit_code == 0, built.text
    header = (tmp_path / "billing.py").read_text()
    assert "Proof checked: yes" in header
    assert "Validated: yes" in header


@pytest.mark.parametrize("version", [2, 3])
def test_each_upgrade_is_proved(version, proofs):
    *earlier, spec = SPECS[:version]
    options = {"mode": "stop", "timeout": SECONDS, "jobs": 1, "cache": proofs}
    result = accordant.verify(spec, previous=earlier, **options)
    assert result.exit_code == 0, result.text
    assert result.data["upgrade"]["stop"]["status"] == "proved"


def test_three_versions_are_deployed_over_the_same_data(tmp_path):
    """The modules say that they are proved, as the test above shows."""
    built = modules(tmp_path, *(spec.read_text() for spec in SPECS), proved="stop")
    deploy([module.__file__ for module in built], tmp_path)
