"""The plugin for pytest: specs as tests, and tests of a user's own spec on clusters.

With `pytest --accordant` each claim of each spec is a test (collection.py). For tests that someone
writes there are fixtures, with which they run on a real cluster, on the simulator, or both.

    def test_tea(accordant):
        async def body(cluster):
            await cluster.request("p1", cluster.module.Propose("tea"))
            await cluster.until(lambda: cluster.outputs)
        accordant("generated/paxos.py", body)

`accordant_cluster` runs the body on processes, `accordant_simulator` on the simulator, and
`accordant` makes two tests of one: one on each. A body is what `Driver` says, and nothing of it
depends on which it is. Where a test is a coroutine itself, `async with Cluster(...)` needs none of
this.

Every pytest of whoever has installed this loads the module, so what takes long to import is
imported when it is used. A `lazy` import would not do, since pytest reads every name of a plugin.
"""

from __future__ import annotations  # pytest also inspects the signatures of hooks

from collections.abc import Awaitable, Callable
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol

import pytest

if TYPE_CHECKING:
    from accordant_runtime.load import ModuleLike

    from accordant.pytest_plugin.collection import SpecFile


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add the options of pytest by which specs are tests."""
    group = parser.getgroup("accordant")
    group.addoption(
        "--accordant",
        action="store_true",
        help="verify *.accord files: each property, fact and scenario is a test",
    )
    parser.addini("accordant_options", "options of `accordant verify` for --accordant", "args")
    parser.addini("accordant_leave_open", "liveness claims that may stay undecided", "args")


def pytest_collect_file(file_path: Path, parent: pytest.Collector) -> SpecFile | None:
    """Return the tests of a spec, if they are asked for."""
    if file_path.suffix != ".accord" or not parent.config.getoption("--accordant"):
        return None
    from accordant.pytest_plugin.collection import SpecFile

    return SpecFile.from_parent(parent, path=file_path)


class Runner(Protocol):
    """Runs a body on a cluster of `module`; `options` are those of both kinds of cluster.

    They are `nodes`, `answers`, `constants` and `shared`, as in `Cluster`. With `check`, what the
    nodes do is held to the model of the module's spec, if the spec is where the module says.
    `upgrade_to` is a newer module that the body may pass to `cluster.upgrade`, and
    `upgrade_options` are the options that it passes with it. On the simulator, `play`,
    `play_timeout` and `allow_omissions` are as for `accordant.simulate`.
    """

    def __call__(
        self,
        module: ModuleLike,
        body: Callable[[Any], Awaitable[None]],
        *,
        check: bool = True,
        **options: Any,
    ) -> None:
        """Start the cluster, await the body, and stop the cluster, whatever has happened."""


@pytest.fixture
def accordant_cluster(tmp_path: Path) -> Runner:
    """Run a body on a cluster of processes; what they leave is under the test's `tmp_path`."""
    from accordant.pytest_plugin.runners import run_on_processes

    return partial(run_on_processes, tmp_path / "cluster")


@pytest.fixture
def accordant_simulator() -> Runner:
    """Run a body on the simulator; with `seed` in the options, another run."""
    from accordant.pytest_plugin.runners import run_on_simulator

    return run_on_simulator


@pytest.fixture
def accordant_play(tmp_path: Path) -> Callable[..., Any]:
    """Test your own code against a spec: `accordant_play(module, {"Role": code}, **options)`."""
    from accordant.pytest_plugin.played import run_model_based_test

    return partial(run_model_based_test, tmp_path)


@pytest.fixture
def accordant_adapter() -> Callable[..., Any]:
    """Test an adapter: `accordant_adapter(module, "Service", factory, **options)`."""
    from accordant.api.functions import check_adapter

    def check(*arguments: Any, **options: Any) -> Any:
        if not (result := check_adapter(*arguments, **options)).ok:
            pytest.fail(result.text, pytrace=False)
        return result

    return check


@pytest.fixture(params=["simulator", "cluster"])
def accordant(request: pytest.FixtureRequest) -> Runner:
    """Run a body on both, as two tests."""
    runner: Runner = request.getfixturevalue(f"accordant_{request.param}")
    return runner
