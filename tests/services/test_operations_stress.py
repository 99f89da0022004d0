"""Callers of all kinds share guarded tables under faults, and each result is right."""

import pytest
import sqlalchemy as sa

from tests.servers.proxy import Proxy, Rule
from tests.services import test_mapping
from tests.services.mapped.support import in_own_process

url = test_mapping.url


def stress(url, folder, seconds):
    direct = sa.make_url(url)
    with Proxy(direct.port or 0, Rule("drop", rb"(?i)commit", share=0.04)) as proxy:
        lossy = direct.set(port=proxy.port).render_as_string(False) if direct.port else url
        print(in_own_process("tests.services.mapped.stress.main", url, lossy, folder, seconds))


@pytest.mark.slow
def test_every_call_replays_in_a_model(url, tmp_path):
    stress(url, tmp_path, 20)


@pytest.mark.soak("test_every_call_replays_in_a_model")
def test_a_long_run(url, tmp_path):
    stress(url, tmp_path, 300)
