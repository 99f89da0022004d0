"""The JSON encoding of documents, and its JSON Schema, which docs/reports.schema.json holds."""

from collections.abc import Mapping
from typing import Any

import msgspec

from accordant.document import audit, coverage, histories, lemmas, modules, proofs, runs
from accordant.document.common import SCHEMA_VERSION, Error, Record

Printed = (
    proofs.Verification
    | proofs.Inference
    | lemmas.LemmaTrial
    | proofs.ProofCheck
    | coverage.Coverage
    | modules.Build
    | modules.Validation
    | runs.Exploration
    | runs.Simulation
    | runs.Replay
    | runs.ModelBasedTest
    | runs.TraceCheck
    | runs.LogCheck
    | runs.Torture
    | histories.HistoryCheck
    | histories.AdapterCheck
    | audit.Audit
    | Error
)
"""The documents that a command can print."""


def encode(record: Record) -> dict[str, Any]:
    """Return a document, or a part of one, as data for JSON."""
    data: dict[str, Any] = msgspec.to_builtins(record)
    return data


def decode(data: Mapping[str, Any]) -> Printed:
    """Return the document that `encode` gave some data for."""
    document: Printed = msgspec.convert(data, Printed)
    return document


def json_schema() -> dict[str, Any]:
    """Return the schema of what `--json` prints: a document, or a list of them."""
    schema = msgspec.json.schema(Printed)
    one = {"$ref": "#/$defs/Document"}
    return {
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": f"Accordant's reports, version {SCHEMA_VERSION}",
        "anyOf": [one, {"type": "array", "items": one}],
        "$defs": {"Document": {"anyOf": schema["anyOf"]}, **schema["$defs"]},
    }
