"""Public names are documented."""

import dataclasses
import inspect
from importlib import import_module

import accordant
import accordant_runtime
import pytest
from accordant.conformance.logs.check import ATTEMPTS
from accordant.options import settings

from docs.tooling.reference.api import PAGES
from tests.manual import read


@pytest.mark.parametrize("package", [accordant, accordant_runtime])
def test_every_public_name_exists_and_is_documented(package):
    assert set(package.__all__) <= set(dir(package))
    reference = read(f"docs/reference/{PAGES[package.__name__]}")
    for name in package.__all__:
        value = getattr(package, name)
        assert not inspect.ismodule(value)
        assert f"## {package.__name__}.{name}\n" in reference
        if isinstance(value, type) and issubclass(value, Exception):
            assert issubclass(value, accordant.AccordantError)


SETTINGS = {
    "verify": settings.VerifySettings,
    "check_proof": settings.CheckProofSettings,
    "infer": settings.InferSettings,
    "explore": settings.ExploreSettings,
    "build": settings.BuildSettings,
    "validate": settings.ValidateSettings,
    "simulate": settings.SimulateSettings,
    "check_trace": settings.TraceSettings,
    "check_log": settings.LogSettings,
}


@pytest.mark.parametrize("name", SETTINGS)
def test_the_keywords_and_their_defaults_are_the_declared_options(name):
    _, *keywords = inspect.signature(getattr(accordant, name)).parameters.values()
    defaults = {one.name: one.default for one in keywords if one.name != "progress"}
    declared = {field.name for field in dataclasses.fields(SETTINGS[name])}
    assert declared == defaults.keys() | ({"timeout"} if name == "simulate" else set())
    required = {key: "x" for key, value in defaults.items() if value is inspect.Parameter.empty}
    assert SETTINGS[name].of(defaults | required) == SETTINGS[name].of(required)


def test_a_log_is_searched_as_long_as_by_default():
    assert settings.LogSettings.search == ATTEMPTS


@pytest.mark.ci
@pytest.mark.parametrize("package", PAGES)
def test_public_names_can_be_inspected(package):
    """That evaluates their annotations."""
    module = import_module(package)
    for value in (getattr(module, name) for name in module.__all__):
        members = vars(value).values() if inspect.isclass(value) else [value]
        for one in filter(inspect.isfunction, members):
            assert {*inspect.signature(one).parameters, "return"} >= one.__annotations__.keys()
