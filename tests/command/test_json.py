"""`--json` prints documents that follow the published schema, also for a spec with errors."""

import json
import re
from pathlib import Path
from typing import Any, get_args

import accordant
import jsonschema
import pytest
from accordant.document.schema import Printed, decode, encode, json_schema
from accordant.document.status import EXIT_CODES
from accordant.report import render
from accordant.verdict import Cause

from tests.command.running import ONCE, ROOT, assert_current, run

SCHEMA = ROOT / "docs/reports.schema.json"


def assert_valid(data: Any) -> None:
    """Check a document, or a list of them, against the committed schema and the types."""
    jsonschema.Draft202012Validator(json.loads(SCHEMA.read_text("utf-8"))).validate(data)
    for one in data if isinstance(data, list) else [data]:
        assert (encode(decode(one)), one["schema_version"]) == (one, 1)


def printed(*arguments: str) -> tuple[int, list[dict[str, Any]]]:
    """Return a command's exit code and its documents, which are checked against the schema."""
    result = run(*arguments, "--json")
    data = json.loads(result.out)
    documents = data if isinstance(data, list) else [data]
    assert_valid(data)
    return result.code, documents


def indented(data: Any, depth: int = 0) -> str:
    """Return JSON in which each key of a record has one line."""
    if depth > 3 or not isinstance(data, dict):
        return json.dumps(data)
    margin = "\n" + "  " * depth
    items = (f"{margin}  {json.dumps(k)}: {indented(v, depth + 1)}" for k, v in data.items())
    return "{" + ",".join(items) + margin + "}"


@pytest.mark.ci
def test_the_schema_is_current() -> None:
    jsonschema.Draft202012Validator.check_schema(json_schema())
    assert_current(SCHEMA, indented(json_schema()) + "\n")


def test_the_schema_rejects_a_document_without_its_keys() -> None:
    _, (document,) = printed("verify", "once.accord")
    del document["obligations"][0]["status"]
    assert not jsonschema.Draft202012Validator(json_schema()).is_valid(document)


def test_the_manual_lists_every_kind_of_document_and_only_keys_that_exist() -> None:
    page = (ROOT / "docs/reference/tools/formats.md").read_text("utf-8")
    named = set(re.findall(r"`([\w-]+)`", page))
    assert {kind.__struct_config__.tag for kind in get_args(Printed)} <= named
    keys = {key for one in json_schema()["$defs"].values() for key in one.get("properties", ())}
    methods_of_adapters = {"read_state", "recorded_outputs"}
    assert {name for name in named if "_" in name} <= {*keys, *Cause, *methods_of_adapters}


@pytest.mark.slow
def test_each_command_prints_its_document() -> None:
    Path("renamed.accord").write_text(ONCE.replace("kept", "held"))
    for kind, status, command in (
        ("verify", "proved", "verify once.accord --profile --certificate c.json"),
        ("verify", "refuted", "verify forgetful.accord"),
        ("verify", "not inductive", "verify weak.accord --no-infer --search 1"),
        ("verify", "refuted", "verify renamed.accord --from once.accord --mode stop"),
        ("check-proof", "confirmed", "check-proof c.json --spec once.accord"),
        ("infer", "proved", "infer once.accord"),
        ("explore", "refuted", "explore forgetful.accord"),
        ("build", "written", "build --unproved forgetful.accord"),
        ("validate", "validated", "validate generated/forgetful.py"),
        ("simulate", "violation", "simulate generated/forgetful.py --jobs 1 --save found.json"),
        ("replay", "violation", "simulate generated/forgetful.py --replay found.json"),
    ):
        code, (document,) = printed(*command.split())
        assert (document["document"], document["status"]) == (kind, status), command
        assert code == EXIT_CODES[status], command


@pytest.mark.parametrize(
    "command",
    ["verify", "build", "infer", "explore", "check-proof c.json --spec", "check-trace . --spec"],
)
def test_a_spec_with_an_error_gives_a_document(command: str) -> None:
    Path("wrong.accord").write_text("protocol Wrong\nrole R:\n    x: Strange\n")
    code, (document,) = printed(*command.split(), "wrong.accord")
    assert (code, document["status"], document["file"]) == (2, "error", "wrong.accord")
    (error,) = document["diagnostics"]
    assert (error["severity"], error["place"]["line"], error["place"]["column"]) == ("error", 3, 8)


@pytest.mark.slow
def test_the_text_is_a_function_of_the_json() -> None:
    result = accordant.verify("forgetful.accord", jobs=1)
    assert render.text(decode(json.loads(json.dumps(result.data)))) == result.text


@pytest.mark.slow
def test_a_simulation_that_reaches_its_time_limit_is_unknown() -> None:
    run("build", "--unproved", "once.accord")
    options = "--seeds", "100000000", "--jobs", "1", "--timeout", "0.1"
    code, (document,) = printed("simulate", "generated/once.py", *options)
    assert (code, document["document"], document["status"]) == (3, "error", "unknown")
