"""The bundled places, on real servers, pass the check that a user's adapter has to pass."""

import accordant
import pytest

from generated import bucket_log, job_queue, table_commit
from tests.servers import postgresql
from tests.servers.minio import s3  # noqa: F401
from tests.servers.raft import RaftServers, in_thread
from tests.services.test_databases import call, declared

MODULES = {"Table": table_commit, "Database": job_queue, "Payments": job_queue, "Log": bucket_log}


@pytest.mark.ci
@pytest.mark.slow(but=["postgresql-Payments"])
@pytest.mark.parametrize("service", MODULES)
@pytest.mark.parametrize("database", ["sqlite", "postgresql"])
def test_a_database(database, service, accordant_adapter, tmp_path) -> None:
    url = f"sqlite:///{tmp_path}/s.db" if database == "sqlite" else postgresql.shared().database()
    result = accordant_adapter(MODULES[service], service, url, rounds=8, stall=0.01)
    assert result.data["processes"] == 2
    assert bool(result.data.get("cut")) == (database == "postgresql")
    assert result.outputs_compared
    assert result.data["start_read"]
    with pytest.raises(accordant.UsageError, match="has been used before"):
        accordant_adapter(MODULES[service], service, url)


@pytest.mark.parametrize("scheme", ["sqlite:///", "file:"])
def test_a_place_that_a_node_has_only_opened_is_refused(scheme, tmp_path) -> None:
    url, service = f"{scheme}{tmp_path}/place", declared(bucket_log, "Log")
    assert call(service, url, "get", 0) is None
    with pytest.raises(accordant.UsageError, match="has been used before"):
        accordant.check_adapter(bucket_log, "Log", url, rounds=1)


@pytest.mark.slow
def test_a_directory(accordant_adapter, tmp_path) -> None:
    accordant_adapter(bucket_log, "Log", f"file:{tmp_path}", rounds=10)


@pytest.mark.slow
def test_s3(accordant_adapter, s3) -> None:  # noqa: F811
    assert accordant_adapter(bucket_log, "Log", s3.url(), rounds=10, stall=0.01).data["cut"]


@pytest.mark.slow
@pytest.mark.parametrize("service", ["Database", "Payments"])
def test_raft(service, accordant_adapter, tmp_path) -> None:
    with in_thread(RaftServers("job_queue", service, tmp_path / "raft")) as servers:
        accordant_adapter(job_queue, service, servers.url, rounds=10)
