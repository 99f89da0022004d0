"""What a sweeper finishes, spares and purges, and the commands."""

import json
import re
import signal
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from random import Random

import psycopg
import pytest
from accordant_runtime.atomic import Aborted, Databases, Outcome, UsageError, command, log
from accordant_runtime.atomic.protocol import spec

from tests.atomic.bank import abandon, sql
from tests.command.running import run
from tests.processes import started
from tests.servers.postgresql import PASSWORD, wait_until

pytestmark = pytest.mark.ci


def test_young_branches_are_spared_and_keep_their_decision(bank, databases):
    committed = abandon(bank, databases, 3)
    undecided = abandon(bank, databases, 1, account=1)
    with bank.databases(grace=3600, retention=0) as patient:
        patient.sweep()
        found = [(branch.id, branch.database) for branch in patient.in_doubt()]
    assert sorted(found) == sorted([(committed, "east"), (committed, "west"), (undecided, "east")])
    databases.sweep()
    assert (bank.moved(), databases.in_doubt()) == ((1, 1), [])


@pytest.mark.regression
def test_a_process_that_runs_transactions_also_sweeps(bank, databases):
    abandon(bank, databases, 3)
    with Databases(
        {"east": bank.east, "west": bank.west}, decisions=bank.decisions, grace=0
    ) as new:
        # Without any grace, the sweeper may abort this block too.
        with suppress(Aborted), bank.connections() as both, new.transaction(*both):
            pass
        wait_until(lambda: not bank.prepared())
    assert bank.moved() == (1, 1)
    assert "accordant sweeper" not in [thread.name for thread in threading.enumerate()]


def test_prepared_transactions_of_others_are_never_touched(bank, databases, servers, caplog):
    with bank.databases(decisions=bank.west) as other:
        foreign = abandon(bank, other, 3)
    for name in ("theirs", "accordant:x:east"):
        sql(bank.east, f"BEGIN; PREPARE TRANSACTION '{name}'")
    before = bank.prepared()
    assert len(before) == 4
    databases.sweep()
    assert (bank.prepared(), databases.in_doubt()) == (before, [])
    assert "east: 1 other prepared transactions have their decisions elsewhere" in caplog.text
    with pytest.raises(UsageError, match="decided elsewhere"):
        databases.outcome(foreign)
    for id in ("", "x", None, foreign + "0"):
        with pytest.raises(UsageError, match="is not the id of a transaction"):
            databases.outcome(id)


def test_a_name_for_another_database_is_refused(bank, databases):
    """The sweeper would find no branch in the west, and purge the decision that it needs."""
    id = abandon(bank, databases, 4)
    urls = {"east": bank.east, "west": bank.decisions}
    with Databases(urls, decisions=bank.decisions, grace=0, retention=0) as mistaken:
        with pytest.raises(UsageError, match="`west` leads to another database"):
            mistaken.sweep()
        assert databases.outcome(id) == Outcome.COMMITTED
        databases.sweep()
        assert bank.moved() == (1, 1)
    wrong = [f"{name}={url}" for name, url in urls.items()]
    assert command.main(["confirm", *wrong, "--decisions", bank.decisions]) == 2


def test_replaced_tables_and_a_later_format_are_refused(bank, databases):
    bank.transfer(databases)
    databases.close()
    for change, message in (("instance = 'a'", "were replaced"), ("format = 2", "the format 2")):
        sql(bank.decisions, f"UPDATE prepared_commit__horizon SET {change}")
        with pytest.raises(UsageError, match=message):
            databases.sweep()


@pytest.mark.regression
@pytest.mark.parametrize("lost", [["horizon", "decisions", "sites"], ["horizon"]])
def test_dropped_decisions_are_created_again_only_on_purpose(bank, lost):
    with bank.databases() as databases:
        bank.transfer(databases)
    sql(bank.decisions, "DROP TABLE " + ", ".join(f"prepared_commit__{name}" for name in lost))
    with pytest.raises(UsageError, match="has been dropped") as refusal, bank.databases() as new:
        bank.transfer(new)
    assert bank.moved() == (1, 1)
    sql(bank.decisions, str(refusal.value).rpartition("run: ")[2])
    with bank.databases() as databases:
        bank.transfer(databases)
    assert bank.moved() == (2, 2)


def test_only_old_decisions_are_purged_in_batches(bank, databases, monkeypatch):
    monkeypatch.setattr(log, "PURGED_AT_ONCE", 3)
    id = bank.transfer(databases)
    rows = "SELECT n / 2 + 1, n, true, '{east,west}' FROM generate_series(1, 20) AS n"
    sql(bank.decisions, f"INSERT INTO prepared_commit__decisions {rows}")
    databases.sweep()
    assert (bank.kept(), databases.outcome(id)) == (1, Outcome.COMMITTED)


def test_processes_can_create_the_tables_at_once(bank):
    def instance(_):
        one = log.Log(bank.decisions, may_create=True)
        try:
            return one.instance
        finally:
            one.close()

    with ThreadPoolExecutor(4) as threads:
        assert len(set(threads.map(instance, range(4)))) == 1


# --- the SQL of the log against the generated service ---


@pytest.fixture
def real(bank):
    real = log.Log(bank.decisions, may_create=True)
    yield real
    real.close()


def test_the_log_does_what_the_spec_declares(bank, real):
    cluster = spec.Cluster(db=("d",), log=("l",), writer=("w",), sweeper=("s",))
    declared = spec.Log("l", cluster)
    random = Random(1)
    for site in "ab":
        real.bind(site, site)
    verdicts = set()
    for step in range(400):
        time = step // 10 + random.randrange(8)
        tx = spec.Tx(time, random.choice("xy"))
        closed = min(time, declared.horizon)  # the spec purges only below the horizon
        site = random.choice("ab")
        sites = frozenset(random.sample("ab", random.randrange(3)))
        name, arguments, request = random.choice(
            [
                ("commit", (tx, sites), spec.WriterLogCommitRuns("w", tx, sites)),
                ("abort", (tx,), spec.SweeperLogAbort2Runs("s", tx, tx)),
                ("advance", (step // 10 + 3,), spec.LogAdvanceLands("c", step // 10 + 3)),
                ("purge", (site, closed), spec.LogPurgeLands("c", site, closed)),
            ]
        )
        effects = declared.request(request)
        answer = getattr(real, name)(*arguments)
        if name in ("commit", "abort"):
            assert answer == effects[-1].output.result
            verdicts.add((name, answer))
    assert len(verdicts) == 2 * len(spec.Verdict)
    query = "SELECT began, id, committed FROM prepared_commit__decisions WHERE began >= 0"
    rows = sql(bank.decisions, query)
    kept = declared.decisions.items()
    assert set(rows) == {(tx.began, tx.id, verdict == spec.Verdict.COMMIT) for tx, verdict in kept}


def test_the_horizon_waits_for_a_proposal_that_has_read_it(bank, real):
    """Otherwise the proposal could commit a transaction whose branches were rolled back."""
    real.connect()
    waiting = "SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'"
    with ThreadPoolExecutor(2) as threads, psycopg.connect(bank.decisions) as obstacle:
        obstacle.execute("INSERT INTO prepared_commit__decisions VALUES (1, 'x', false, '{}')")
        proposal = threads.submit(real.commit, spec.Tx(1, "x"), [])
        wait_until(lambda: sql(bank.decisions, waiting) == [(1,)])
        advance = threads.submit(real.advance, 2)
        wait_until(lambda: advance.done() or sql(bank.decisions, waiting) == [(2,)])
        was_early = advance.done()
        obstacle.rollback()
    assert (was_early, proposal.result(), advance.result()) == (False, spec.Verdict.COMMIT, None)


# --- the commands ---


@pytest.mark.slow
def test_the_commands_list_and_sweep(bank, databases, servers, capsys):
    id = abandon(bank, databases, 3)
    assert command.main(["sweep", *bank.arguments(), "--grace", "3600"]) == 0
    assert command.main(["in-doubt", *bank.arguments()]) == 0
    line = rf"{id} is in doubt since \d{{4}}-\d\d-\d\d \d\d:\d\d:\d\d UTC \(\d+ s\)\n"
    assert re.fullmatch(f"east: {line}west: {line}", capsys.readouterr().out)

    servers["west"].stop()
    listed = json.loads(run("commit", "in-doubt", *bank.arguments(), "--json").out)
    assert [(one["id"], one["database"]) for one in listed["branches"]] == [(id, "east")]
    assert (listed["complete"], listed["error"]) == (False, "Unavailable")
    assert command.main(["in-doubt", *bank.arguments()]) == 1
    printed = capsys.readouterr()
    assert re.fullmatch(f"east: {line}", printed.out)
    assert printed.err.startswith("the database `west`: ")

    sweep = [sys.executable, "-m", "accordant_runtime.atomic", "sweep", *bank.arguments()]
    with started([*sweep, "--grace", "0", "--every", "0.05"], stderr=subprocess.PIPE) as sweeper:
        wait_until(lambda: databases.in_doubt("east") == [])
        servers["west"].start()
        wait_until(lambda: bank.prepared() == [])
        sweeper.send_signal(signal.SIGTERM)
        assert f"west: {id} is committed".encode() in sweeper.communicate()[1]
    assert (sweeper.returncode, bank.moved()) == (0, (1, 1))
    assert command.main(["in-doubt", *bank.arguments()]) == 0
    assert capsys.readouterr().out == "nothing is in doubt\n"


@pytest.mark.slow
def test_a_sweep_prints_what_it_has_finished_as_json(bank, databases):
    id = abandon(bank, databases, 3)
    result = run("commit", "sweep", *bank.arguments(), "--grace", "0", "--json")
    swept = json.loads(result.out)
    assert (result.code, swept["complete"]) == (0, True)
    assert [(one["id"], one["database"], one["outcome"]) for one in swept["finished"]] == [
        (id, "east", "committed"),
        (id, "west", "committed"),
    ]


def test_options_go_anywhere_and_errors_are_json_too(bank, databases):
    bank.transfer(databases)
    east, west, *decisions = bank.arguments()
    assert json.loads(run("commit", "--json", "in-doubt", east, *decisions, west).out)["complete"]
    result = run("commit", "sweep", bank.east, *decisions, "--json")
    assert (result.code, json.loads(result.out)["error"]) == (2, "UsageError")


def test_bad_arguments_are_explained_without_a_password(bank, capsys):
    decisions = ["--decisions", bank.decisions]
    for arguments, message in (
        (bank.arguments(), "it has no table prepared_commit__horizon"),
        ([bank.east, *decisions], "give database 1 as NAME=URL"),
        ([f"{bank.east}?sslmode=disable", *decisions], "give database 1 as NAME=URL"),
        ([f"east={bank.west}", *bank.arguments()], "`east` is given twice"),
        (["east=sqlite:///a.db", *decisions], "give a URL like postgresql://"),
        ([f"east={bank.east}?colour=red", *decisions], "the option `colour`"),
        ([*bank.arguments(), "--grace", "nan"], "grace must be a number of seconds"),
        ([*bank.arguments(), "--every", "-1"], "interval must be a number of seconds"),
    ):
        assert command.main(["sweep", *arguments]) == 2
        printed = capsys.readouterr().err
        assert message in printed
        assert PASSWORD not in printed
    assert sql(bank.decisions, "SELECT to_regclass('prepared_commit__horizon')") == [(None,)]
