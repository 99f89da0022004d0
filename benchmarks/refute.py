"""How long plain `verify` takes to refute a broken spec, and `explore` with the best `--size`.

    python -m benchmarks.refute [--seeds N] [--jobs N] [--timeout SECONDS] [NAME …]
    python -m benchmarks.refute --flawed [NAME …]
    python -m benchmarks.refute --reported [NAME …]

The best size is a small instance that has a violation, and for most specs the smallest one.
A liveness claim gets `verify --only` with that size in place of `explore`. Each command
starts with an empty cache. The aim for `verify` is three times the CPU time of that search, or 15
times that of `check`. CPU time includes all processes and the C compiler. The order of the searches
was not tuned on the specs that are set aside, which come last. A bug that a command leaves
`unknown` is marked as missed; the benchmark fails only if a command passes a broken spec. A row
ends with the ratios of the slowest seed to `check`, and to plain `explore` if that finds the bug.

With `--flawed`, plain `verify` gets each spec of specs/flawed without its scenarios, and with three
seeds the textbook Raft that commits entries of older terms. The aim is 30 seconds for each.

With `--reported`, plain `verify` runs once on each spec of benchmarks/reported. These were written
from public bug reports, and no search was tuned on them.
"""

import argparse
import json
import os
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import NamedTuple

FOLDER = Path(__file__).parent


class Case(NamedTuple):
    """The best `size` for a spec. `only`: its liveness claim, if it is about that."""

    size: str
    only: str = ""
    status: str = "refuted"
    folder: Path = FOLDER / "broken"


TUNED = {
    "slot_lost_by_gossip": Case("Node=3,Epoch=3,link=1"),
    "sweep_deletes_live_object": Case("Server=2,Resource=1,Data=1,Stamp=3,Version=3,Call=1"),
    "prevote_deadlock": Case("Node=2,Term=3,Position=2", "elects"),
    "work_stealing": Case("Worker=2,Key=1,requests=3", "never_stuck", "as expected", FOLDER),
    "table_broken": Case("Writer=1,File=2"),
    "readindex_broken": Case("Server=2,Term=3,Index=3,ReadId=2"),
    "pods_broken": Case("Api=1,Kubelet=2,Revision=5"),
    "leasedur_broken": Case("Elector=2,Version=3,tick=1,int=1"),
    "raft_membership_broken": Case("Server=4,Term=4,Index=2"),
    "room_held_twice": Case("Web=1,Reception=1,Sweeper=1,Refunder=1,Id=2,Room=1,Night=1,Guest=1"),
    "late_call_frees_locker": Case("Kiosk=1,Sweeper=1,DoorId=1,ParcelId=3,Customer=1,Pin=1"),
    "rollback_collapsed_under_commit": Case("Client=1,Key=2,Ts=5"),
    "two_parties_in_a_room": Case(
        "Web=1,Reception=1,Sweeper=1,Refunder=1,Id=2,Room=1,Night=2,Guest=1"
    ),
    "snapshot_installed_for_ever": Case("Server=3,Term=3,Index=2", "followers_catch_up"),
    "vshard_bug": Case("Storage=3,Bucket=1,Value=1,Sync=4,link=1"),
    "etcd_bug": Case("Member=3,Id=2,Term=3,Index=3,Place=4,link=2"),
    "finished_shard_leased_again": Case("Worker=1,Producer=1,Shard=2,Position=2"),
    "latch_contenders_requeue_for_ever": Case(
        "Contender=2,Number=5,crashes=1,requests=2", "someone_leads"
    ),
    "checkpoint_lease_granted_twice": Case("Node=3"),
    "scheduled_message_posted_twice": Case("Web=1,Deliverer=1,Failures=1,Id=1,Text=1"),
    "syncobj_commits_older_term": Case("Server=2,Command=1"),
    "rescuer_retries_completed_job": Case("Client=1,Maintainer=1,JobId=1"),
    "lease_judged_by_own_duration": Case("Elector=2,Version=3"),
    "wraft_term_falls": Case("Server=2,Command=1"),
    "dead_member_gossiped_for_ever": Case(
        "Node=3,Version=1,Metadata=1", "dead_members_are_forgotten"
    ),
    "prevote_refused_by_both": Case("Server=2", "elects"),
    "dequeued_workflow_dropped": Case(
        "Client=1,Executor=1,Workflow=2,Partition=2", "dequeued_ends"
    ),
    "eliza_sweep_refund": Case("Api=1,Cron=1"),
    "etcd_stale_revoke": Case("Member=2,Client=1"),
    "hyperswitch_refunds": Case("Router=2,Scheduler=1,PaymentId=1"),
    "marten_high_water": Case("Session=2,Event=1"),
    "openraft_purged_prev": Case("Server=3"),
    "pd_tso_fallback": Case("Server=2"),
    "redisraft_no_noop": Case("Server=3"),
    "zeebe_configure_term": Case("Server=3"),
}
SET_ASIDE = {
    "limiter_broken": Case("Front=1,Call=2,Count=2"),
    "kafka_broken": Case("Replica=2,Record=1,Epoch=3,Offset=2"),
    "terms_broken": Case("Server=2,Command=2,Term=2,Index=2"),
    "raft_membership_broken_plain": Case("Server=4,Term=4,Index=2"),
    "ledger_closed_before_acknowledged_entry": Case("Bookie=2,Client=1,Entry=2,Payload=1"),
}
CASES = TUNED | SET_ASIDE
REPORTED = sorted(path.stem for path in (FOLDER / "reported").glob("*.accord"))
TIMES_BEST, TIMES_CHECK = 3, 15
_MISSED = ("unknown", "not inductive")

SPECS = Path(__file__).parents[1] / "specs"
TEXTBOOK, SEEDS, FLAWED_SECONDS = "textbook_raft", 3, 30.0


class Run(NamedTuple):
    """What a command said, and its elapsed and CPU seconds."""

    status: str
    wall: float
    cpu: float


def run(*arguments: str) -> Run:
    """Run a command of Accordant with an empty cache."""
    has_report = arguments[0] != "check"
    with tempfile.TemporaryDirectory() as cache:
        begun, used = time.perf_counter(), sum(os.times()[2:4])
        done = subprocess.run(
            [sys.executable, "-m", "accordant", *arguments, *(["--json"] if has_report else [])],
            env={**os.environ, "ACCORDANT_CACHE": cache},
            capture_output=True,
            text=True,
            check=not has_report,
        )
        wall, cpu = time.perf_counter() - begun, sum(os.times()[2:4]) - used
    if not has_report:
        return Run("checked", wall, cpu)
    report = json.loads(done.stdout or '{"status": "no report"}')
    return Run((report[0] if isinstance(report, list) else report)["status"], wall, cpu)


def without_scenarios(text: str) -> str:
    """Return a spec without its scenarios."""
    return re.sub(r"^scenario .*\n(?:[ \t].*\n?|\n)*", "", text, flags=re.MULTILINE)


def flawed_specs() -> dict[str, str]:
    """Return the texts for `--flawed`, by name."""
    found = {path.stem: path.read_text("utf-8") for path in sorted(SPECS.glob("flawed/*.accord"))}
    textbook = (SPECS / "tutorial" / f"{TEXTBOOK}.accord").read_text("utf-8")
    before, after = textbook.split(" and log[index].term = current_term")
    found[TEXTBOOK] = before + after
    return {name: without_scenarios(text) for name, text in found.items()}


def run_flawed(specs: dict[str, str], jobs: Sequence[str]) -> bool:
    """Print a row for each spec and seed; return whether all are refuted."""
    print(f"{'seconds (CPU seconds)':42}{'seed':>4}{'verify':>16}")
    refuted = True
    with tempfile.TemporaryDirectory() as folder:
        for name, text in specs.items():
            path = Path(folder) / f"{name}.accord"
            path.write_text(text, "utf-8")
            for seed in range(SEEDS if name == TEXTBOOK else 1):
                one = run("verify", str(path), "--seed", str(seed), *jobs)
                note = "" if one.wall <= FLAWED_SECONDS else "  slower than the aim"
                if one.status != "refuted":
                    refuted, note = False, f"  {one.status}"
                print(f"{name:42}{seed:4}{f'{one.wall:.1f} ({one.cpu:.1f})':>16}{note}", flush=True)
    return refuted


def run_reported(name: str, jobs: Sequence[str], timeout: str) -> bool:
    """Print whether `verify` finds the bug of a spec; return whether its verdict is not wrong."""
    one = run("verify", str(FOLDER / "reported" / f"{name}.accord"), *jobs, "--timeout", timeout)
    result = f"missed: {one.status}" if one.status in _MISSED else one.status
    print(f"{name:42}{one.cpu:8.1f} CPU seconds  {result}", flush=True)
    return one.status in ("refuted", *_MISSED)


def run_case(name: str, seeds: int, jobs: Sequence[str], timeout: str) -> bool:
    """Print the row of a spec; return whether no command had a wrong verdict."""
    case = CASES[name]
    path = str(case.folder / f"{name}.accord")
    check = run("check", path)
    limit = ("--timeout", timeout)
    if case.only:
        best = run("verify", path, "--only", case.only, "--size", case.size, *jobs, *limit)
    else:
        best = run("explore", path, "--size", case.size, *limit)
    grown = None if case.only else run("explore", path, *limit)
    plain = [run("verify", path, "--seed", str(seed), *jobs, *limit) for seed in range(seeds)]
    aim = max(TIMES_BEST * best.cpu, TIMES_CHECK * check.cpu)
    note = "" if max(one.cpu for one in plain) <= aim else "  slower than the aim"
    statuses = [one.status for one in (best, *plain)]
    is_right = {*statuses} <= {case.status, *_MISSED}
    if {*statuses} != {case.status}:
        note = f"  {'missed' if is_right else 'WRONG'}: {', '.join(statuses)}"
    times = "".join(f"{seconds:8.1f}" for seconds in (check.cpu, best.cpu, aim))
    times += "".join(f"{one.cpu:8.1f}" for one in plain)
    slowest = max(one.cpu for one in plain)
    times += f"  {slowest / check.cpu:.0f} x check"
    if grown is not None and grown.status == case.status:
        times += f", {slowest / grown.cpu:.2f} x explore"
    print(f"{name:42}{times}{note}", flush=True)
    return is_right


def main() -> int:
    """Print a row for each spec; fail if one has the wrong verdict."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("names", nargs="*", metavar="NAME", help=", ".join(CASES))
    which = parser.add_mutually_exclusive_group()
    which.add_argument("--flawed", action="store_true", help="run the specs of specs/flawed")
    which.add_argument("--reported", action="store_true", help="only verify the reported bugs")
    parser.add_argument("--seeds", type=int, default=SEEDS, help="runs of `verify` for each spec")
    parser.add_argument("--jobs", help="the processes of `verify`")
    parser.add_argument("--timeout", default="300", help="the seconds of each command")
    arguments = parser.parse_args()
    if arguments.seeds < 1:
        parser.error("--seeds is at least 1")
    flawed = flawed_specs() if arguments.flawed else {}
    known = [*(flawed or (REPORTED if arguments.reported else CASES))]
    names = arguments.names or known
    if unknown := [name for name in names if name not in known]:
        parser.error(f"unknown spec {unknown[0]}; there are {', '.join(known)}")
    jobs = () if arguments.jobs is None else ("--jobs", arguments.jobs)
    if arguments.flawed:
        return 0 if run_flawed({name: flawed[name] for name in names}, jobs) else 1
    if arguments.reported:
        right = [run_reported(name, jobs, arguments.timeout) for name in names]
        return 0 if all(right) else 1
    print(f"{'CPU seconds':42}{'check':>8}{'best':>8}{'aim':>8}  verify, for each seed")
    row = partial(run_case, seeds=arguments.seeds, jobs=jobs, timeout=arguments.timeout)
    right = [row(name) for name in names if name in TUNED]
    if set_aside := [name for name in names if name not in TUNED]:
        print("set aside:")
        right += [row(name) for name in set_aside]
    return 0 if all(right) else 1


if __name__ == "__main__":
    sys.exit(main())
