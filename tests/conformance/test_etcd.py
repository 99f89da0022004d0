"""docs/protocols/etcd.md on logs of etcd 3.4.16, with planted bugs, and on a real cluster."""

import re
import shlex
import shutil
from pathlib import Path

import accordant
import pytest

from tests.command.running import run
from tests.conformance.planted import BUGS, RECORDED, Logs
from tests.manual import ROOT, blocks, session, shell_in

PAGE = "docs/protocols/etcd.md"
SECONDS = r" \([\d.]+ s\)"
EXAMPLE = ROOT / "examples/etcd"
OPTIONS = {
    "spec": EXAMPLE / "election.accord",
    "map": f"{EXAMPLE / 'events.py'}:events",
    "nodes": "Member=3",
    "logged": "receive,timeout,restart",
    "optional": "receive Append",
    "unsynced": "all",
}


def check(logs: Path, **options):
    return accordant.check_log(logs, **{**OPTIONS, **options})


@pytest.mark.slow
def test_the_page_on_recorded_logs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The page shows the report on them. With a second vote, the same command names the guard."""
    monkeypatch.chdir(tmp_path)
    shutil.copytree(EXAMPLE, "examples/etcd")
    shutil.copytree(RECORDED, "etcd-logs")
    ((command, shown),) = session(blocks(PAGE, "console")[0])
    arguments = shlex.split(command)[1:]
    start = "\n".join(shown).removesuffix("…")
    assert re.sub(SECONDS, "", run(*arguments).out).startswith(re.sub(SECONDS, "", start))

    logs = Logs(RECORDED)
    BUGS["two_votes_in_a_term"](logs)
    logs.write(Path("etcd-logs"))
    printed = run(*arguments, "--report", "etcd.html").out
    assert "no execution of the spec explains etcd-logs/m1.log:38" in printed
    assert "`worthy and (voted is none or voted = some candidate)` is false" in printed


@pytest.mark.slow
def test_a_member_that_is_killed_before_it_syncs() -> None:
    logs = RECORDED.with_name("killed")
    assert check(logs, unsynced=()).line[1] == 24
    assert [text.rpartition(":")[2] for text in check(logs).data["lost"]] == [
        *("21 to 22", "30 to 31", "51 to 54", "62 to 63")
    ]


def test_there_are_fourteen_bugs() -> None:
    assert len(BUGS) == 14


@pytest.mark.ci
@pytest.mark.slow(but=["higher_term_not_adopted"])
@pytest.mark.parametrize("name", BUGS)
def test_a_planted_bug_is_rejected_at_its_line(name: str, tmp_path: Path) -> None:
    logs = Logs(RECORDED)
    file, index = BUGS[name](logs)
    logs.write(tmp_path)
    result = check(tmp_path)
    assert (result.status, result.line) == ("deviates", (str(tmp_path / file), index + 1))


@pytest.mark.slow
def test_logs_that_begin_in_mid_run(tmp_path: Path) -> None:
    """Each file loses its lines up to term 14, and then a member votes twice."""
    logs = Logs(RECORDED)
    for lines in logs.values():
        del lines[: next(i for i, x in enumerate(lines) if re.search(r"term:? 15\b", x))]
    logs.write(tmp_path)
    assert check(tmp_path).status == "deviates"
    assert check(tmp_path, mid_run=3).status == "conforms"
    index = next(i for i, x in enumerate(logs["m1.log"]) if "rejected MsgVote" in x)
    logs.change(("m1.log", index), "rejected MsgVote from", "cast MsgVote for")
    logs.write(tmp_path)
    result = check(tmp_path, mid_run=3)
    assert (result.status, result.line) == ("deviates", (str(tmp_path / "m1.log"), index + 1))


@pytest.mark.slow
def test_hidden_deliveries() -> None:
    """No line shows a heartbeat, and some members learn a term only from one."""
    result = accordant.check_log(RECORDED.with_name("hidden.jsonl"), spec=OPTIONS["spec"])
    assert (result.status, result.steps) == ("conforms", 108)


@pytest.mark.slow
@pytest.mark.skipif(shutil.which("etcd") is None, reason="there is no etcd on the PATH")
def test_the_page_on_a_real_cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    shutil.copytree(EXAMPLE, tmp_path / "examples/etcd", dirs_exist_ok=True)
    command = session(blocks(PAGE, "console")[0])[0][0]
    with shell_in(tmp_path) as shell:
        shell.run(blocks(PAGE, "sh")[0].strip())
    monkeypatch.chdir(tmp_path)
    result = run(*shlex.split(command)[1:])
    assert result.code == 0, result.out
    logs = "".join(path.read_text() for path in (tmp_path / "etcd-logs").iterdir())
    assert len(re.findall(r"newRaft .* term: [1-9]", logs)) >= 12
    assert logs.count("became leader") >= 8
