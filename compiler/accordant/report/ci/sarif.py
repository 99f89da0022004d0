"""Outcomes as SARIF 2.1.0 (OASIS, Static Analysis Results Interchange Format, 2020).

Code scanning services read it. A claim that is so is no result there: some of them would show it as
an alert. An execution is a code flow, whose steps are places in the spec.
"""

import json
import os
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import quote

from accordant.document.common import Located, Place
from accordant.report.ci.outcome import FAILING, Outcome, clean

SCHEMA = (
    "https://docs.oasis-open.org/sarif/sarif/v2.1.0/errata01/os/schemas/sarif-schema-2.1.0.json"
)

_ROOT = "ROOT"
"""The name by which places refer to the folder that their files are relative to."""

_ESCAPES = str.maketrans({"{": "{{", "}": "}}", "[": r"\[", "]": r"\]", "\\": r"\\"})


@dataclass(frozen=True, slots=True)
class Rule:
    """What a rule is about, in a sentence; and at length, as plain text and as Markdown."""

    title: str
    text: str = ""
    markdown: str = ""


def sarif(
    outcomes: Iterable[Outcome],
    *,
    version: str,
    root: Path,
    rules: Mapping[str, Rule],
    exit_code: int,
    subject: str | None = None,
) -> str:
    """Return the log of one run.

    `root` is an absolute folder; files below it are named as seen from there. What is known
    of the rules are `rules`. GitHub rejects a result without a location, so an outcome without a
    place is put at the start of its file, or of `subject`, the command's input, if it has none.
    """
    given = list(outcomes)
    shown = [outcome for outcome in given if outcome.result not in ("passed", "skipped", "assumed")]
    used = list(dict.fromkeys(outcome.rule for outcome in shown))
    run: dict[str, Any] = {
        "tool": {
            "driver": {
                "name": "Accordant",
                "version": version,
                "rules": [_rule(rule, rules.get(rule)) for rule in used],
            }
        },
        "invocations": [
            {
                "executionSuccessful": not any(
                    outcome.result == "input error" for outcome in shown
                ),
                "exitCode": exit_code,
            }
        ],
        "originalUriBaseIds": {_ROOT: {"uri": f"{root.as_uri().rstrip('/')}/"}},
        "columnKind": "unicodeCodePoints",
        "results": [_result(outcome, used, root, subject) for outcome in shown],
    }
    assumed: dict[str, list[str]] = {}
    for outcome in (outcome for outcome in given if outcome.result == "assumed"):
        assumed.setdefault(clean(outcome.suite), []).append(clean(outcome.message))
    if assumed:
        run["properties"] = {"assumptions": assumed}
    return json.dumps({"$schema": SCHEMA, "version": "2.1.0", "runs": [run]}, indent=2) + "\n"


def _rule(id: str, rule: Rule | None) -> dict[str, Any]:
    if rule is None:
        return {"id": id}
    data: dict[str, Any] = {"id": id, "shortDescription": {"text": rule.title}}
    if rule.markdown:
        data["help"] = {"text": rule.text, "markdown": rule.markdown}
    return data


def _result(
    outcome: Outcome, rules: Sequence[str], root: Path, subject: str | None
) -> dict[str, Any]:
    level = "error" if outcome.result in FAILING else outcome.result
    level = "note" if level == "unchecked" else level
    text = "\n\n".join(filter(None, (outcome.message, outcome.details)))
    result: dict[str, Any] = {
        "ruleId": outcome.rule,
        "ruleIndex": rules.index(outcome.rule),
        "level": level,
        "message": _message(text),
        "partialFingerprints": {
            "claim/v1": clean(f"{outcome.suite}/{outcome.rule}/{outcome.name}"),
        },
    }
    file = outcome.suite if os.path.isfile(outcome.suite) else subject or clean(outcome.suite)
    place = outcome.place or Place(file)
    result["locations"] = [{"physicalLocation": _physical(place, root)}]
    if outcome.steps:
        steps = [{"location": _location(step, place, root)} for step in outcome.steps]
        result["codeFlows"] = [{"threadFlows": [{"locations": steps}]}]
    if outcome.related:
        result["relatedLocations"] = [
            _location(located, place, root) for located in outcome.related
        ]
    return result


def _message(text: str) -> dict[str, str]:
    """Return a message in which nothing is read as a placeholder or a link (3.11.5, 3.11.6)."""
    return {"text": clean(text).translate(_ESCAPES)}


def _location(located: Located, default: Place, root: Path) -> dict[str, Any]:
    return {
        "message": _message(located.text),
        "physicalLocation": _physical(located.place or default, root),
    }


def _physical(place: Place, root: Path) -> dict[str, Any]:
    path = Path(os.path.abspath(place.file))
    if path.is_relative_to(root):
        relative = quote(os.fsencode(path.relative_to(root).as_posix()))
        artifact = {"uri": relative, "uriBaseId": _ROOT}
    else:
        artifact = {"uri": path.as_uri()}
    region = {
        "startLine": place.line,
        "startColumn": place.column,
        "endLine": place.end_line,
        "endColumn": place.end_column,
    }
    return {"artifactLocation": artifact, "region": region}
