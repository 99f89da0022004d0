"""Tests of what comes after the compiler share its results within a process.

Each call of `simulate` or `check_log` compiles its spec and generates a module, which often takes
longer than the run that the test is about. Both results depend only on their input, and are
immutable. The tests of the compiler and of the commands share nothing, nor does any subprocess.
"""

from collections.abc import Iterator
from importlib import import_module

import pytest

SHARING = (
    "tests/cluster/",
    "tests/conformance/",
    "tests/embedding/",
    "tests/export/",
    "tests/flawed/",
    "tests/host/",
    "tests/job_queue/",
    "tests/native/",
    "tests/runtime/",
    "tests/services/",
    "tests/testing/",
)
PATCHING = (
    "tests/services/test_declared_names.py",
    "tests/services/test_mapped_searches.py",
    "tests/services/test_random_specs.py",
)
"""These change the compiler, so they must neither get nor leave a shared result."""


class SharedCompiler:
    """`compile_source` and `emit`, which remember their results while `active`.

    A module that is first imported during a test keeps these methods afterwards, hence the flag.
    """

    def __init__(self) -> None:
        self.active = False
        self._compile_source = import_module("accordant.frontend").compile_source
        self._emit = import_module("accordant.emit").emit
        self._specs = {}
        self._modules = {}

    def compile_source(self, source, imports=()):
        if not self.active or imports:
            return self._compile_source(source, imports)
        key = source.path, source.text
        compiled = self._specs.get(key) or self._compile_source(source)
        if not compiled.protocol.imports:  # a test may edit an imported file
            self._specs[key] = compiled
        return compiled

    def emit(self, protocol, **options):
        if not self.active or options.keys() != {"spec_path", "proved"}:
            return self._emit(protocol, **options)
        key = id(protocol), options["spec_path"], options["proved"]
        if key not in self._modules:  # the entry keeps the protocol alive, and so its id unique
            self._modules[key] = self._emit(protocol, **options), protocol
        return self._modules[key][0]


@pytest.fixture(scope="session")
def shared_compiler() -> SharedCompiler:
    return SharedCompiler()


@pytest.fixture(scope="module", autouse=True)
def compile_once(request: pytest.FixtureRequest) -> Iterator[None]:
    path = request.node.nodeid
    with pytest.MonkeyPatch.context() as patch:
        if path.startswith(SHARING) and path not in PATCHING:
            shared = request.getfixturevalue("shared_compiler")
            patch.setattr(shared, "active", True)
            patch.setattr("accordant.frontend.compile_source", shared.compile_source)
            patch.setattr("accordant.emit.emit", shared.emit)
        yield
