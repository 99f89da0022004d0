"""A service gives the same answers on the application's tables as in memory."""

import pytest
from accordant_runtime.services.mapping import queries

from tests.servers.postgresql import shared
from tests.services.mapped.comparison import compare
from tests.services.mapped.support import in_own_process, module_file

pytestmark = pytest.mark.ci


@pytest.fixture(params=["sqlite", "postgresql"])
def url(request, tmp_path):
    return f"sqlite:///{tmp_path}/app.db" if request.param == "sqlite" else shared().database()


def test_sqlalchemy_tables_answer_as_memory_does(url, monkeypatch):
    monkeypatch.setattr(queries, "PAGE", 2)
    compare("sqlalchemy", module_file("warehouse"), url, 0, 150)


def test_django_models_answer_as_memory_does(url):
    in_own_process(compare, "django", module_file("warehouse"), url, 1, 150)


@pytest.mark.slow
def test_djangos_aliases_defaults_and_local_times():
    in_own_process(
        "tests.services.mapped.local_times.check", module_file("stock"), shared().database()
    )


@pytest.mark.soak("test_sqlalchemy_tables_answer_as_memory_does")
@pytest.mark.parametrize("library", ["sqlalchemy", "django"])
def test_many_more_calls(library, url):
    in_own_process(compare, library, module_file("warehouse"), url, 2, 1500)
