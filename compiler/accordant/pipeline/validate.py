"""`validate`: translation validation of a generated module."""

from collections.abc import Sequence
from functools import partial
from pathlib import Path

from accordant.deadline import Account, OutOfTime, phase, time_left
from accordant.describe.common import header
from accordant.describe.validation import validation
from accordant.document.modules import Validation
from accordant.options.settings import ValidateSettings
from accordant.pipeline.checks import Validated, compare, upgrades_of, validated
from accordant.pipeline.context import Call, Extras, SpecRun
from accordant.pipeline.files import ModuleSource, NotGenerated, read_module, spec_of
from accordant.validation.result import Check

_COMPARING = "comparing the module with a new one"


def run_validate(paths: Sequence[Path], settings: ValidateSettings, call: Call) -> list[Validation]:
    """Validate modules. All input is read first, so that errors show at once."""
    modules, timeout, documents = _modules(paths), settings.timeout, []
    accounts = [Account(timeout) for _ in modules]
    specs = []
    for module, account in zip(modules, accounts, strict=True):
        with account.running():
            specs.append(spec_of(module, settings.spec, timeout, "--spec"))
    for module, one, account in zip(modules, specs, accounts, strict=True):
        call.begin(one.model.name)
        with account.running():
            found = _validated(SpecRun(one, settings, call), module)
        checks = found.checks
        verdicts = validation(checks)
        document = Validation(
            **header(module.path, one.model.name, verdicts.status),
            spec=one.source.path,
            out_of_time=found.out_of_time,
            checks=verdicts.checks,
            trusted=verdicts.trusted,
        )
        call.report(document, Extras(objects={"checks": checks}))
        documents.append(document)
    return documents


def _validated(run: SpecRun[ValidateSettings], module: ModuleSource) -> Validated:
    """Return the verdicts on the code, and on the parts that the validator does not read."""
    try:
        reading = partial(
            upgrades_of, module, run.spec, run.settings.previous, run.settings.timeout
        )
        upgrades = phase(_COMPARING, reading)
        unread = phase(_COMPARING, partial(compare, module, run.spec, upgrades))
    except OutOfTime as error:
        return Validated((Check("", "all parts", "undecided", str(error)),), out_of_time=True)
    cached = run.settings.cache is not False
    found = validated(module.text, run.spec, time_left(), cached, run.call, upgrades or ())
    return Validated((*found.checks, *unread), found.out_of_time)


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
