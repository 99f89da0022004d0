"""Four processes reserve stock on the unchanged models of django-oscar, and some are killed."""

import json
import os
import subprocess
from collections import Counter
from contextlib import ExitStack
from importlib.util import find_spec

import pytest

from tests.command.running import COMMAND
from tests.processes import started
from tests.servers.postgresql import shared, wait_until
from tests.services.mapped import oscar_shop
from tests.services.mapped.oscar_shop import ORDERS, PARTNER, STOCK
from tests.services.mapped.support import ROOT, command_for, module_file, sql

COLUMNS = "partner_id, partner_sku, num_allocated, num_in_stock, price, date_updated, product_id"


def stock_records(url):
    rows = sql(url, f"SELECT {COLUMNS} FROM partner_stockrecord")
    return {(partner, sku): rest for partner, sku, *rest in rows}


def audit(options):
    [spec] = (ROOT / "tests/services").glob("*/allocation.accord")
    tables = "tables:tests.services.mapped.oscar_tables:store"
    command = [*COMMAND, "audit", spec, "Store", tables, "--json", "--jobs", "1"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=900, **options)
    assert done.returncode in (0, 1), done.stdout + done.stderr
    return json.loads(done.stdout)


@pytest.mark.slow
@pytest.mark.skipif(find_spec("oscar") is None, reason="needs django-oscar, from the extra `ci`")
def test_the_totals_are_exact_although_processes_are_killed(tmp_path):
    url = shared().database()
    settings = "tests.services.mapped.oscar_settings"
    options = {
        "cwd": ROOT,
        "env": os.environ | {"DJANGO_SETTINGS_MODULE": settings, "OSCAR_URL": url},
    }
    subprocess.run(command_for(oscar_shop.create), check=True, timeout=900, **options)
    before = stock_records(url)
    assert audit(options)["status"] == "holds"
    files = []

    def worker():
        files.append(tmp_path / f"answers{len(files)}")
        files[-1].touch()
        command = command_for(
            oscar_shop.reserve_all, module_file("allocation"), len(files), files[-1]
        )
        return stack.enter_context(started(command, **options)), files[-1]

    def kill_at_work(process, file):
        wait_until(lambda: file.stat().st_size > 100 or process.poll() is not None)
        process.kill()
        return process.wait() < 0

    with ExitStack() as stack:
        workers = [worker() for _ in range(4)]
        kills = 0
        for position in (0, 1, 2, 0):
            kills += kill_at_work(*workers[position])
            workers[position] = worker()
        assert [process.wait(900) for process, _ in workers] == [0] * 4
    assert kills

    answers = {tuple(line.split()) for file in files for line in file.read_text().splitlines()}
    assert len(answers) == len(ORDERS), "an order has got both answers"
    reserved = {int(number) for number, ok in answers if ok == "True"}
    holds = sql(url, "SELECT key FROM allocation__store__holds__view")
    assert {int(number) for (number,) in holds} == reserved
    totals = Counter()
    for number in reserved:
        totals[ORDERS[number][0]] += ORDERS[number][1]
    after = stock_records(url)
    for sku, total in totals.items():
        record = before[PARTNER, sku]
        record[0] = (STOCK[sku][1] or 0) + total
        assert after[PARTNER, sku][3] > record[3], "`date_updated` has `auto_now`"
        record[3] = after[PARTNER, sku][3]
    assert after == before
    for number, (sku, quantity) in enumerate(ORDERS):
        allocated, in_stock, *_ = after[PARTNER, sku]
        left = (in_stock or 0) - (allocated or 0)
        assert left >= 0
        assert number in reserved or quantity > left
    assert totals.keys() == {"lamp", "desk", "chair"}

    assert audit(options)["status"] == "holds"
    lamp = f"partner_id = {PARTNER + 1} AND partner_sku = 'lamp'"
    sql(url, f"UPDATE partner_stockrecord SET num_allocated = num_in_stock + 1 WHERE {lamp}")
    found = audit(options)
    (claim,) = (one for one in found["properties"] if one["status"] == "violated")
    assert (found["status"], claim["name"], claim["offences"]) == ("violation", "never_oversold", 1)
    keys = [f"Item({PARTNER + 1}, lamp)"]
    assert {"variable": "Store.allocated", "keys": keys} in claim["examples"][0]
