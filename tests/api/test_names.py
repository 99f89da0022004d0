"""Public names are documented, and former import paths keep working."""

import dataclasses
import inspect
import subprocess
import sys
from importlib import import_module

import accordant
import accordant_runtime
import pytest
from accordant.conformance.logs.check import ATTEMPTS
from accordant.options import settings
from accordant_common.former_paths import MOVED

from docs.tooling.reference.api import PAGES
from tests.manual import read
from tests.packages import NAMES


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


def test_a_former_path_is_the_same_module(monkeypatch):
    for name in "explore", "infer":  # the imports put callable packages there; later tests look
        monkeypatch.setattr(accordant, name, getattr(accordant, name))
    for former, present in MOVED.items():
        assert import_module(former) is import_module(present)
        assert import_module(former).__spec__.name == present


def test_no_former_path_hides_a_present_module():
    assert MOVED.keys() & NAMES.keys() == set()


def test_a_module_that_moved_into_a_subpackage_keeps_all_of_its_former_paths():
    program = """
from runtime.host import zero
from accordant.check.checked import Protocol
from accordant.prove import chase, instantiation
print(zero.__name__, Protocol.__module__, chase is instantiation)
"""
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True)
    assert done.stdout.split() == [
        "accordant_runtime.host.membership.zero_owner",
        "accordant.typecheck.tree.checked",
        "True",
    ], done.stderr


@pytest.mark.parametrize("top", ["accordant_runtime", "runtime"])
def test_a_package_that_moved_takes_its_modules_along(top):
    program = f"""
import {top}.checking.logs.check as former, accordant.conformance.logs.check as present
from accordant_runtime.playing import Context, directed
import accordant.testing
assert former is present and Context is accordant.testing.Context
assert directed.__name__ == "accordant.testing.model_based.directed"
import {top}.checking.nothing
"""
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True)
    assert done.stderr.endswith(f"No module named '{top}.checking.nothing'\n")


OPTIONAL_IMPORT = """
import sys
for attempt in "without src", "with src":
    try:
        from {top} import {name}
        print({name}.__name__)
    except ImportError:
        print("missing")
    sys.path.insert(0, "src")
"""


@pytest.mark.parametrize(("top", "name"), [("runtime", "settings"), ("compiler", "frontend")])
@pytest.mark.parametrize("has_plain_folder", [False, True])
def test_an_old_package_lacks_the_modules_that_came_later(tmp_path, top, name, has_plain_folder):
    (tmp_path / "src" / top).mkdir(parents=True)
    (tmp_path / "src" / top / f"{name}.py").touch()
    if has_plain_folder:
        (tmp_path / top).mkdir()
    else:
        (tmp_path / "src" / top / "__init__.py").touch()
    command = [sys.executable, "-c", OPTIONAL_IMPORT.format(top=top, name=name)]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True)
    assert done.stdout.split() == ["missing", f"{top}.{name}"], done.stderr


@pytest.mark.ci
def test_an_old_package_has_its_modules_and_the_public_names(tmp_path):
    program = """
import accordant, accordant_runtime, compiler, runtime
from accordant_common.former_paths import IN_OLD_PACKAGES
from compiler import verify
from runtime import start
assert (verify, start) == (accordant.verify, accordant_runtime.start)
assert runtime.codec.__name__ == "accordant_runtime.codec"
for top, names in IN_OLD_PACKAGES.items():
    for name in names.split():
        __import__(f"{top}.{name}")
"""
    subprocess.run([sys.executable, "-c", program], cwd=tmp_path, check=True)


@pytest.mark.slow
def test_former_packages_do_not_hide_the_functions():
    program = """
import accordant.explore.scope, accordant.infer.find, compiler.model.system, runtime.faults
from accordant.explore import LIVENESS_STATES, search
assert compiler.model.system.Model is accordant.model.system.Model
assert runtime.faults.__name__ == "accordant_runtime.simulation.faults"
print(accordant.explore("once.accord", size="Store=1,Value=2").status)
print(accordant.infer("once.accord").status)
"""
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True)
    assert (done.stdout, done.stderr) == ("holds\nproved\n", "")
