"""Put a spec through the tools."""

import accordant
import pytest
from accordant.diagnostics import SpecError
from accordant.emit import emit
from accordant.validation.validator import validate

from tests.compiling import compile_text


def verified(text, tmp_path, **options):
    """Return the result of `verify`, which the proof checker and the interpreter have confirmed."""
    spec = tmp_path / "spec.accord"
    spec.write_text(text)
    return accordant.verify(spec, jobs=1, check=True, timeout=120, **options)


def statuses(text, tmp_path, *names):
    """Verify each claim by itself, since a violation leaves the others unchecked."""
    return [verified(text, tmp_path, only=name).claim(name).status for name in names]


def code_of(text):
    return emit(compile_text(text).protocol, spec_path="test.accord", proved=False)


def validation(text, code=None):
    """Return the status of the translation validation of a spec's module, or of other code."""
    spec = compile_text(text)
    return validate(code or code_of(text), spec.protocol, spec.model, seconds=120).status


def error_of(text):
    with pytest.raises(SpecError) as raised:
        compile_text(text)
    return str(raised.value)
