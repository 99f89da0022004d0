"""`validate`: translation validation of a generated module."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from accordant.describe.common import header
from accordant.describe.validation import validation
from accordant.document.modules import Validation
from accordant.options.settings import ValidateSettings
from accordant.pipeline.calls import Call, Extras, Warnings
from accordant.pipeline.module_source import ModuleSource, NotGenerated, read_module, spec_of
from accordant.pipeline.unread_parts import compare
from accordant.pipeline.validator_run import validated


def validate(paths: Sequence[Path], settings: ValidateSettings, call: Call) -> list[Validation]:
    """Validate modules. All input is read first, so that errors show at once."""
    modules, timeout, documents = _modules(paths), settings.timeout, []
    specs = [spec_of(module, settings.spec, timeout, "--spec") for module in modules]
    for module, one in zip(modules, specs, strict=True):
        call.begin(one.model.name, module.warning)
        unread = compare(module, one, settings.previous, timeout)
        found = validated(module.text, one, timeout, settings.cache is not False, call)
        checks = (*found.checks, *unread)
        verdicts = validation(checks)
        document = Validation(
            **header(module.path, one.model.name, verdicts.status),
            spec=one.source.path,
            out_of_time=found.out_of_time,
            checks=verdicts.checks,
            trusted=verdicts.trusted,
        )
        call.report(document, Extras(warnings=Warnings(module.warning), objects={"checks": checks}))
        documents.append(document)
    return documents


def _modules(paths: Sequence[Path]) -> list[ModuleSource]:
    """Read the modules. Among others, as in `generated/*.py`, a package's own file is skipped."""
    modules = []
    for path in paths:
        try:
            modules.append(read_module(path))
        except NotGenerated:
            if path.name != "__init__.py" or all(other.name == path.name for other in paths):
                raise
    return modules
