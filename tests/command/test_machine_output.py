"""What other programs read: JSON alone on standard output, SARIF locations, the exit of `lsp`."""

import json
from pathlib import Path

import pytest

from tests.command.running import WEAK, run, run_process

pytestmark = pytest.mark.ci

CONTRA = Path(__file__).parent / "specs" / "contra.accord"
REPORTS = "--json --junit j.xml --sarif s.sarif --annotations"


@pytest.mark.slow
@pytest.mark.parametrize(
    "command",
    [
        "verify once.accord forgetful.accord --save-executions out --report r.html --profile",
        "explore forgetful.accord --save-executions out --report r.html",
        "infer weak.accord --write --jobs 1",
        "simulate generated/forgetful.py --jobs 1 --save v.json --report r.html",
    ],
)
def test_json_is_all_of_standard_output(command):
    run("build", "--unproved", "forgetful.accord")
    assert json.loads(run(*f"{command} {REPORTS}".split()).out)


@pytest.mark.parametrize(
    "command",
    [
        "verify contra.accord",
        "verify once.accord --only nothing",
        "verify forgetful.accord",
        "build once.accord --dry-run",
        "infer contra.accord --jobs 1",
        "explore contra.accord --size Node=1,Id=2",
    ],
)
def test_every_sarif_result_has_a_location(command):
    Path("contra.accord").write_text(CONTRA.read_text())
    run(*command.split(), "--sarif", "s.sarif")
    results = json.loads(Path("s.sarif").read_text())["runs"][0]["results"]
    files = {r["locations"][0]["physicalLocation"]["artifactLocation"]["uri"] for r in results}
    assert files == {command.split()[1]}


@pytest.mark.slow
@pytest.mark.parametrize(("shutdown", "code"), [(True, 0), (False, 1)])
def test_the_exit_code_of_the_language_server(proofs, shutdown, code):
    messages = [
        {"id": 1, "method": "initialize", "params": {"processId": None, "capabilities": {}}},
        *([{"id": 2, "method": "shutdown"}] if shutdown else []),
        {"method": "exit"},
    ]
    bodies = [json.dumps({"jsonrpc": "2.0", **message}) for message in messages]
    text = "".join(f"Content-Length: {len(body)}\r\n\r\n{body}" for body in bodies)
    result = run_process(proofs, "lsp", input=text)
    assert (result.code, result.err) == (code, "")


@pytest.mark.regression
@pytest.mark.parametrize(
    ("encoding", "end"),
    [("utf-8", "\n"), ("utf-8-sig", "\r\n"), ("utf-8", "\r")],
)
def test_infer_writes_into_a_spec_and_keeps_its_bytes(encoding, end):
    before = WEAK.rstrip().replace(" ", "\u00a0").replace("\n", end).encode(encoding)
    Path("weak.accord").write_bytes(before)
    assert run("infer", "weak.accord", "--write", "--jobs", "1").code == 0
    assert Path("weak.accord").read_bytes().startswith(before)
    assert run("verify", "weak.accord", "--no-infer").code == 0
