"""The queue that `init --from jobs` writes."""

import pytest
from accordant import library

from tests.emit.building import loaded_text
from tests.features.data.tools import code_of


@pytest.mark.ci
def test_a_new_job_does_not_overtake_an_old_one():
    spec = (library.ROOT_OF_STARTERS / "jobs.accord").read_text("utf-8")
    jobs = loaded_text(code_of(spec), "jobs_starter")
    cluster = jobs.Cluster(database=("d",), payments=("p",), front=("f",), worker=("w",))
    database = jobs.Database("d", cluster)
    for job in ("m", "a", "z"):  # the oldest job is neither the least nor the greatest
        database.step(jobs.Requested(jobs.FrontDatabaseEnqueueRuns("f", job, job)))
    effects = database.step(jobs.Requested(jobs.WorkerDatabaseNextRuns("w")))
    assert effects == [jobs.Tell(jobs.DatabaseNextReturns("m"))]
