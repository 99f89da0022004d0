"""Tests share what the C compiler makes, even those that have a cache of their own.

Many tests begin with an empty cache, so that no earlier proof helps them. Each would compile the
same search code again, and in a small liveness check compiling is most of the work. A library
depends only on its source and on how it is compiled, so sharing it changes no result.

Only the call of the compiler is replaced: the C is still generated, and the product's own cache
still misses and is filled. The libraries are in `ACCORDANT_TEST_LIBRARIES`, which `.ci/run` keeps
between runs, or else beside the proofs of this run.
"""

import os
from collections.abc import Iterator, Sequence
from pathlib import Path

import pytest

WATCHING = (
    "tests/command/test_cache.py",
    "tests/modelcheck/test_determinism.py",
    "tests/test_systems.py",
)
"""These test how the compiler is called, or break the store, so they share nothing."""


@pytest.fixture(scope="module", autouse=True)
def shared_libraries(request: pytest.FixtureRequest, proofs: Path) -> Iterator[None]:
    from accordant.cache.keys import platform_name
    from accordant.cache.store import Store
    from accordant.native import build

    store = Store(Path(os.environ.get("ACCORDANT_TEST_LIBRARIES") or proofs / "libraries"))
    recipe = platform_name() + Path(build.__file__).read_text("utf-8")
    run_compiler = build._compile

    def compile_once(command: Sequence[str], texts: Sequence[str], library: Path) -> Iterator[None]:
        installed = os.stat(command[0]).st_mtime_ns
        key = "\0".join((recipe, str(installed), *command, *texts))
        if (content := store.read("native", key)) is None:
            yield from run_compiler(command, texts, library)
            store.write("native", key, library.read_bytes())
        else:
            library.write_bytes(content)

    with pytest.MonkeyPatch.context() as patch:
        if request.node.nodeid not in WATCHING:
            patch.setattr(build, "_compile", compile_once)
        yield
