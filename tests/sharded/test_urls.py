"""Which file a group's URL means."""

from pathlib import Path

import pytest
from accordant_runtime.services.sql.database_urls import sqlite_file
from accordant_runtime.sharded.urls import Urls


@pytest.mark.parametrize("scheme", ["sqlite", "sqlite+pysqlite"])
def test_a_relative_path_starts_at_the_stores_folder(scheme, tmp_path):
    urls = Urls(f"sqlite:///{tmp_path}/store/directory.db", {})
    url = urls.private("a", f"{scheme}:///a.db")
    assert sqlite_file(url, Path()) == tmp_path / "store/a.db"
