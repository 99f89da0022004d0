"""The list of assumptions is in every report, in a module's header and in a certificate."""

import json
from pathlib import Path

import accordant
import pytest
from accordant.document.schema import decode
from accordant.editor.verdicts import verdicts, whole
from accordant.mcp_server.reach import reach

KEEP = """protocol Keep
parameter f: total Node > 3 * f
request Set
role Node never crashes:
    on_: bool
    on request Set: on_ := true
role Other
safety stays: forall n: Node: requested Set at n implies n.on_
"""
ENTRIES = ("a node of Node never crashes", "3 * f")

PING = """protocol Pinging
message Ping
message Pong
role Server single:
    on Ping: reply Pong
role Client single:
    durable done: bool
    timer retry
    on start: arm retry
    on recover: arm retry
    on timeout retry:
        send Ping to Server
        arm retry
    on Pong: done := true
"""
CLAIM = """
eventually NAME without recover: true leads to Client.done or Client is down
    proof:
        inductive Client is up and not Client is new implies armed(Client.retry)
        never pending Pong
        never pending Ping
        never armed(Client.retry)
"""
RESTARTS = "Server nodes must restart after a crash"


def written(text, name="keep.accord"):
    Path(name).write_text(text)
    return name


def has_entries(text):
    return all(entry in " ".join(text.split()) for entry in ENTRIES)


@pytest.mark.ci
def test_every_report_of_verify_has_the_list():
    result = accordant.verify(written(KEEP), jobs=1)
    assert result.ok
    formats = (str(result), json.dumps(result.data), result.html(), result.junit(), result.sarif())
    assert all(map(has_entries, (*formats, reach(decode(result.data)))))
    assert json.loads(result.sarif())["runs"][0]["results"] == []
    assert whole(result.data) == "proved, under the assumptions in lines 2 and 4"


def test_the_verdict_says_which_numbers_of_nodes_are_covered():
    result = accordant.verify(written(KEEP), jobs=1)
    sizes = "for any number of Other nodes, and for any number of Node nodes for which line 2 holds"
    assert str(result).splitlines()[-1].startswith(f"proved: Keep, {sizes}")
    assert result.data["restricted_roles"] == {"Node": [2]}


@pytest.mark.slow
def test_every_report_of_explore_has_the_list():
    result = accordant.explore(written(KEEP), size="Node=1,Other=1", jobs=1)
    formats = (str(result), json.dumps(result.data), result.html(), result.junit(), result.sarif())
    assert all(map(has_entries, (*formats, reach(decode(result.data)))))


@pytest.mark.ci
def test_an_upgrade_has_the_list():
    result = accordant.verify(written(KEEP), previous=written(KEEP, "old.accord"), jobs=1)
    assert has_entries("\n".join(result.data["upgrade"]["assumptions"]))
    assert has_entries(str(result))


@pytest.mark.slow
def test_a_header_has_the_list():
    accordant.build(written(PING + CLAIM.replace("NAME", "answered")), output="out", jobs=1)
    header = " ".join(Path("out/keep.py").read_text().split('"""')[1].split())
    assert "keep.accord:4: there is exactly one Server node" in header
    assert f"`answered` assumes restarts: {RESTARTS}" in header


@pytest.mark.slow
def test_the_proof_checker_derives_the_list_itself():
    spec = written(PING + CLAIM.replace("NAME", "answered"))
    assert accordant.verify(spec, certificate="proof.json", jobs=1).ok
    certificate = json.loads(Path("proof.json").read_text())
    stored = certificate.pop("assumptions")
    assert any(RESTARTS in line for line in stored)
    for changed in (certificate, certificate | {"assumptions": ["nothing at all"]}):
        Path("proof.json").write_text(json.dumps(changed))
        result = accordant.check_proof("proof.json", spec=spec, jobs=1)
        assert result.ok
        assert result.data["assumptions"] == stored
        assert RESTARTS in str(result)


@pytest.mark.ci
def test_the_short_report_only_names_what_an_earlier_claim_assumes():
    claims = CLAIM.replace("NAME", "first") + CLAIM.replace("NAME", "second")
    result = accordant.verify(written(PING + claims), jobs=1)
    assert str(result).count(RESTARTS) == 1
    assert "assumes fairness and restarts, as above" in str(result)
    assert all(RESTARTS in claim["assumes"][1] for claim in result.data["eventualities"])
    assert verdicts(result.data)["second"].title == "proved, assuming fairness and restarts"
