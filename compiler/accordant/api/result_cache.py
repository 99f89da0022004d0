"""Results of `verify` for unchanged specs, which are returned without loading the prover.

The key has everything that a report can depend on: the spec's bytes and path, the files that it
imports, the settings, and the files of Accordant and the solvers. Only reports that more time would
not change are stored.
"""

import hashlib
import json
import re
from collections.abc import Iterable, Mapping
from pathlib import Path

from accordant_common.text_files import TextError, decode

from accordant.api.results import VerifyResult, result_of
from accordant.cache.keys import program_key
from accordant.cache.store import Store
from accordant.diagnostics import Source
from accordant.native import compiler
from accordant.options.settings import VerifySettings
from accordant.pipeline.context import Extras, Warnings
from accordant.pipeline.upgrades import earlier_specs
lazy from accordant.document import schema
lazy from accordant.document.common import Document
lazy from accordant.syntax.parser import source_of
lazy from accordant.typecheck.names.imports import imported

_IRRELEVANT = frozenset({"jobs", "workers", "cache", "quick", "timeout"})
"""Settings on which no stored verdict depends. One that these have cut short is not stored."""

_BRIEF = " without the executions of scenarios"


class ResultCache:
    """The stored results for some specs, as these are when it is created."""

    def __init__(self, settings: VerifySettings, paths: Iterable[Path]) -> None:
        self._settings = settings
        saves = settings.save_executions or settings.itf or settings.save_outlines
        bypassed = (
            settings.only or saves or settings.save_proof or settings.profile or settings.rechecks
        )
        modules = any(path.suffix == ".py" for path in settings.previous)
        usable = settings.cache is not False and not bypassed and not modules
        self._contents = {path: _content(path) for path in paths if usable}
        self._imports = {
            path: _inputs(settings, path, content) for path, content in self._contents.items()
        }

    def find(self, path: Path) -> VerifyResult | None:
        """Return the stored result for a spec, if there is one."""
        content = self._contents.get(path)
        return None if content is None else lookup(self._settings, path, content)

    def store(self, document: Document, extras: Extras) -> None:
        """Store a result, unless its spec has changed in the meantime."""
        result = result_of(document, extras)
        content = self._contents.get(result.file)
        if content is None or content != _content(result.file):
            return
        imports = self._imports[result.file]
        if imports == _inputs(self._settings, result.file, content):
            warnings = result.warnings, getattr(result.warnings, "colored", "")
            entry = json.dumps([result.text, result.data, warnings])
            key = _key(self._settings, result.file, content, imports)
            if any(map(_lacks_execution, result.data["scenarios"])):
                key += _BRIEF
            Store().write("reports", key, entry.encode())


def lookup(
    settings: VerifySettings, path: Path, content: bytes, place: Path | None = None
) -> VerifyResult | None:
    """Return the stored result for a spec with this path and content, if there is one.

    `place` is where its imports are found, if `path` is relative to another directory.
    """
    key = _key(settings, path, content, _inputs(settings, place or path, content))
    entry = Store().read("reports", key)
    if entry is None and settings.is_only_printed:
        entry = Store().read("reports", key + _BRIEF)
    if entry is None:
        return None
    text, data, rendered = json.loads(entry)

    def load() -> Document:
        return schema.decode(data)

    extras = Extras(Source(str(path), decode(content)), Warnings(*rendered), settings.details)
    result = VerifyResult(data["protocol"], path, data["status"], extras.warnings, load, extras)
    vars(result).update(text=text, data=data)
    return result


def _lacks_execution(scenario: Mapping[str, object]) -> bool:
    return scenario["status"] == "happens" and scenario["execution"] is None


def _content(path: Path) -> bytes | None:
    try:
        return path.read_bytes()
    except OSError, ValueError:
        return None


def _inputs(settings: VerifySettings, path: Path, content: bytes | None) -> list[str]:
    """Return the texts of the imports and earlier versions that a result depends on."""
    texts = _imports(path, content)
    for earlier in earlier_specs(settings, path, content):
        old = _content(earlier)
        texts += [repr(old), *_imports(earlier, old)]
    return texts


def _imports(path: Path, content: bytes | None) -> list[str]:
    """Return the texts of the files that a spec imports. Most specs need no parser for that."""
    if content is None or not re.search(rb"\bimport\b", content):
        return []
    try:
        return [source.text for source in imported(source_of(str(path), decode(content)))]
    except TextError:
        return []


def _key(settings: VerifySettings, path: Path, content: bytes, imports: list[str]) -> str:
    given = {
        name: repr(float(value) if value and name == "search" else value)
        for name, value in vars(settings).items()
        if name not in _IRRELEVANT
    }
    digest = [hashlib.sha256(part).hexdigest() for part in (content, json.dumps(imports).encode())]
    return json.dumps([str(path), digest, sorted(given.items()), program_key(), bool(compiler())])
