"""What all tests share."""

import gc
import os
from collections.abc import Iterator
from contextlib import suppress
from importlib import import_module
from pathlib import Path
from typing import Any

import pytest
from accordant import heuristics, library
from accordant_common.frames import reserve_stack
from hypothesis import HealthCheck, settings
from hypothesis.internal.conjecture import providers

pytest_plugins = [
    "tests.stages",
    "tests.changed",
    "tests.resume",
    "tests.compile_once",
    "tests.compiled_c",
    "tests.lazy_patches",
    "tests.unclosed",
]

os.environ.pop("GITHUB_ACTIONS", None)  # commands say more in a job of GitHub's
# Reports fit `COLUMNS`, which `readline` sets behind Python's back and the workers inherit.
os.environ.pop("COLUMNS", None)
os.unsetenv("COLUMNS")


heuristics.is_strict = lambda: True  # a search that fails must fail its test, not leave a note

gc.set_threshold(200_000)  # as in a command
reserve_stack(pytest.Function.runtest)

# Hypothesis would parse all of the product's modules for constants to try. That takes seconds in
# each process, and makes the examples of a derandomized test depend on what else was imported.
providers.is_local_module_file = lambda path: False

# No example fails because the machine is slow.
settings.register_profile(
    "patient", settings.default, deadline=None, suppress_health_check=[HealthCheck.too_slow]
)
settings.load_profile("patient")


def pytest_collection(session: pytest.Session) -> None:
    """Have each process begin with other modules: what one rewrites, the others read.

    To rewrite the assertions of all modules takes as long as all else that is done to find the
    tests, and processes that go through them in one order would all do it.
    """
    gc.disable()  # nearly all that collection allocates stays alive
    number = os.environ.get("PYTEST_XDIST_WORKER", "").removeprefix("gw")
    tests = Path(__file__).parent
    config = session.config
    if not number or config.args != config.getini("testpaths") or config.getoption("changed"):
        return
    names = sorted(path.relative_to(tests.parent) for path in tests.rglob("test_*.py"))
    for name in names[int(number) :: int(os.environ["PYTEST_XDIST_WORKER_COUNT"])]:
        with suppress(Exception, pytest.skip.Exception):  # told when it is imported again
            import_module(".".join(name.with_suffix("").parts))


def pytest_collection_finish() -> None:
    """Let the cycle collector not run over what stays anyway."""
    gc.collect()
    gc.freeze()
    gc.enable()


@pytest.fixture(autouse=True, scope="session")
def unchanged_checkout() -> Iterator[None]:
    """A test that builds a spec of the repository leaves no proof file for later tests."""
    with pytest.MonkeyPatch.context() as patch:
        root = Path(__file__).resolve().parents[1]
        patch.setattr(library, "is_installed", lambda path: path.resolve().is_relative_to(root))
        yield


@pytest.fixture(scope="session")
def proofs(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Where this run of the tests, in whatever process, keeps what the solver has proved.

    A wrong twin has most obligations in common with the protocol, and with its other twins. Who
    names `ACCORDANT_CACHE` finds them there afterwards, as `.ci/run` does.
    """
    named = os.environ.get("ACCORDANT_CACHE")
    if named:
        return Path(named)
    directory = tmp_path_factory.getbasetemp()
    return (directory.parent if "PYTEST_XDIST_WORKER" in os.environ else directory) / "proofs"


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_make_scheduler(config: pytest.Config, log: Any) -> object:
    """Have a process whose tests are done take some of another's: they differ a thousandfold."""
    from xdist.scheduler import WorkStealingScheduling

    return WorkStealingScheduling(config, log)
