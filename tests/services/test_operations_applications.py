"""Proved operations run on the unchanged models of django-hordak and django-oauth-toolkit."""

import json
import os
import subprocess
import sys
from collections import Counter
from contextlib import ExitStack
from importlib.util import find_spec

import pytest

from tests.command.running import run
from tests.processes import started
from tests.servers.postgresql import shared, wait_until
from tests.servers.proxy import Proxy, Rule
from tests.services.mapped.support import ROOT, command_for, module_file, sql

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(
        not (find_spec("hordak") and find_spec("oauth2_provider")),
        reason="needs django-hordak and django-oauth-toolkit, from the extra `ci`",
    ),
]

APPLICATIONS = "tests.services.mapped.applications"
CALLERS = 8


@pytest.fixture
def options():
    added = {
        "DJANGO_SETTINGS_MODULE": f"{APPLICATIONS}_settings",
        "APPLICATIONS_URL": shared().database(),
        "HORDAK": str(module_file("hordak")),
        "OAUTH": str(module_file("oauth")),
    }
    return {"cwd": ROOT, "env": os.environ | added}


def completed(command, options):
    done = subprocess.run(command, capture_output=True, text=True, timeout=900, **options)
    assert done.returncode == 0, done.stderr
    return done


@pytest.mark.parametrize(
    ("name", "test"),
    [("hordak", " and balance(source, currency) < cents"), ("oauth", " and token.revoked = none")],
)
def test_the_spec_is_proved_and_needs_its_test(name, test, tmp_path):
    spec = ROOT / f"tests/services/mapped/{name}.accord"
    assert run("verify", spec, "--jobs", "1").code == 0
    wrong = spec.read_text().replace(test, " and false" if name == "hordak" else "")
    (tmp_path / "wrong.accord").write_text(wrong.replace("refreshes[old].access := none", "pass"))
    assert run("verify", tmp_path / "wrong.accord", "--jobs", "1").code == 1


def test_ordinary_test_cases_cover_the_operations(options):
    command = [sys.executable, "-m", "django", "test", "--noinput", f"{APPLICATIONS}_cases"]
    assert "Ran 4 tests" in completed(command, options).stderr


def test_eight_callers_meet_kills_lost_commit_replies_and_migrations(options, tmp_path):
    url = options["env"]["APPLICATIONS_URL"]
    rounds = completed(command_for(f"{APPLICATIONS}.create"), options).stdout
    logs = [tmp_path / f"log{caller}" for caller in range(CALLERS)]

    def start(caller):
        logs[caller].touch()
        command = command_for(f"{APPLICATIONS}.compete", caller, rounds, logs[caller])
        return stack.enter_context(started(command, **options))

    def kill_at_work(caller):
        process, size = callers[caller], logs[caller].stat().st_size
        wait_until(lambda: logs[caller].stat().st_size > size or process.poll() is not None)
        process.kill()
        callers[caller] = start(caller)  # it repeats all of its requests
        # A volatile default rewrites the table.
        sql(url, f"ALTER TABLE hordak_leg ADD COLUMN added_{process.pid} float DEFAULT random()")
        return process.wait() < 0

    with ExitStack() as stack:
        proxy = stack.enter_context(Proxy(shared().port, Rule("drop", b"COMMIT", share=0.05)))
        options["env"]["APPLICATIONS_URL"] = url.replace(f":{shared().port}/", f":{proxy.port}/")
        callers = [*map(start, range(CALLERS))]
        kills = sum(map(kill_at_work, (0, 1, 2, 3, 4, 0)))
        assert [process.wait(900) for process in callers] == [0] * CALLERS
    assert kills
    assert proxy.counts["dropped"]
    options["env"]["APPLICATIONS_URL"] = url

    customers, _, tokens = zip(*json.loads(rounds), strict=True)
    lines = [json.loads(line) for log in logs for line in log.read_text().splitlines()]
    paid = {(caller, customer, made) for caller, customer, made, _, _ in lines if made}
    assert Counter(customer for _, customer, _ in paid) == dict.fromkeys(customers, 3)
    legs = sql(
        url,
        "SELECT count(l.id) FROM hordak_transaction t "
        "LEFT JOIN hordak_leg l ON transaction_id = t.id GROUP BY t.id",
    )
    assert legs == [(2,)] * (4 * len(customers))
    balances = json.loads(completed(command_for(f"{APPLICATIONS}.balances"), options).stdout)
    assert {n for name, n in balances.items() if name.startswith("customer")} == {"10.00"}

    pairs = sql(
        url,
        "SELECT source_refresh_token_id, r.id FROM oauth2_provider_accesstoken a "
        "FULL JOIN (SELECT * FROM oauth2_provider_refreshtoken WHERE revoked IS NULL) r "
        "ON access_token_id = a.id",
    )
    assert Counter(old for old, _ in pairs) == Counter(tokens)
    assert all(new for _, new in pairs)
    assert {(old, new) for *_, old, new in lines if new} <= set(pairs)
