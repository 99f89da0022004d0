"""Adapters that use Django's ORM see their request's tenant, and return their connections."""

import subprocess
import sys
from pathlib import Path

import pytest
from accordant.pipeline.files.modules import emitted

from tests.compiling import compile_text
from tests.embedding.tallies import SPEC
from tests.servers import postgresql

ADAPTERS = {
    "threads": ["plain", "async_orm", "any_thread", "own_loop", "on_loop"],
    "gevent": ["plain", "async_orm"],
}


@pytest.mark.parametrize(
    "kind",
    [pytest.param("threads", marks=pytest.mark.ci), pytest.param("gevent", marks=pytest.mark.slow)],
)
def test_adapters_leave_the_pool_full(kind):
    program = Path(__file__).with_name("django_pool.py")
    with emitted(compile_text(SPEC.read_text()).protocol) as module:
        command = [sys.executable, program, module, postgresql.shared().database(), kind]
        done = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    assert done.stdout.split() == ADAPTERS[kind], done.stderr
    assert done.returncode == 0, done.stderr
