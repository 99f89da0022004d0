"""An adapter whose `read_state` is a `Tables`, and the page that uses one on django-plans."""

import asyncio
import re
from importlib.util import find_spec
from types import SimpleNamespace

import pytest
from accordant_runtime import Rows, ServiceError, Tables

from tests.manual import blocks, session, shell_in
from tests.servers.postgresql import shared
from tests.services.mapped import bank
from tests.services.mapped.support import django_database, opened, sql

PAGE = "docs/backend/keep-your-code.md"
OTHERS = "FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()"


def adapter(tables):
    methods = dict.fromkeys(bank.bank().operations, lambda *_: None)
    return SimpleNamespace(**methods, read_state=tables)


@pytest.mark.parametrize("place", ["sqlite", pytest.param("postgresql", marks=pytest.mark.ci)])
def test_each_reading_has_the_present_rows(place, tmp_path):
    url = f"sqlite:///{tmp_path}/bank.db" if place == "sqlite" else shared().database()
    engine = bank.filled(url)
    tables = Tables(engine, done=Rows(bank.Done), entries=Rows(bank.Entry))
    entry = {("entries", "ann", "e0"): bank.bank().module.Entry(10)}

    async def main():
        async with opened(bank.bank(), adapter(tables)) as connection:
            assert await connection.stored() == (("done", "entries"), entry)
            sql(url, "INSERT INTO done VALUES ('r1')")
            assert (await connection.stored()).rows == entry | {("done", "r1"): True}
            sql(url, "DELETE FROM entry")
            if place == "postgresql":
                sql(url, f"SELECT pg_terminate_backend(pid, 60000) {OTHERS}")
            assert (await connection.stored()).rows == {("done", "r1"): True}

    asyncio.run(main())
    engine.dispose()


def test_a_mapping_that_does_not_fit_is_explained(tmp_path):
    engine = bank.filled(f"sqlite:///{tmp_path}/bank.db")
    tables = Tables(engine, balance=Rows(bank.Wallet, value="money"))

    async def main():
        async with opened(bank.bank(), adapter(tables)) as connection:
            await connection.stored()

    with pytest.raises(ServiceError, match="adapter's `read_state`: `balance`: `money` is no col"):
        asyncio.run(main())
    engine.dispose()


SETTINGS = """\
SECRET_KEY = "test"
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
INSTALLED_APPS = [f"django.contrib.{name}" for name in ("auth", "contenttypes", "sites")]
INSTALLED_APPS += ["ordered_model", "sequences", "plans"]
SEND_PLANS_EMAILS = False
PLANS_CURRENCY = "EUR"
"""
PLAN = (
    "from plans.models import *; PlanPricing.objects.create(price=9, "
    "plan=Plan.objects.create(name='Pro'), pricing=Pricing.objects.create(period=30))"
)


@pytest.mark.slow
@pytest.mark.skipif(not find_spec("plans"), reason="needs django-plans, from the extra `ci`")
def test_the_page_runs_as_shown(tmp_path):
    url = shared().database()
    with shell_in(tmp_path) as shell:
        shell.environment |= {"DJANGO_SETTINGS_MODULE": "settings", "DATABASE_URL": url}
        shell.write("settings.py", SETTINGS + f"DATABASES = {{'default': {django_database(url)}}}")
        shell.write("billing.accord", *blocks(PAGE, "accord"))
        shell.write("checked.py", "".join(blocks(PAGE, "python")))
        shell.run(f'python -m django migrate; python -m django shell -c "{PLAN}"')
        for command, shown in (one for text in blocks(PAGE, "console") for one in session(text)):
            printed = shell.run(f"{command} || true")
            pattern = re.sub(r"\d{9}", r"\\d+", re.escape("\n".join(shown))).replace("…", ".*")
            assert re.fullmatch(pattern, printed.strip(), re.DOTALL), printed
