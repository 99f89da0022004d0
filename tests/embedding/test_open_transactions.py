"""An awaited call is refused in the caller's transaction, whose rollback could not undo it."""

import asyncio
import subprocess
import sys

import pytest
import sqlalchemy as sa
from accordant_runtime import RequestError, start
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session

from benchmarks.ports import free_port
from generated import job_queue as jobs
from tests.host.modules import GENERATED
from tests.servers import postgresql


def front(url):
    return start(jobs, role="Front", services={"Database": url}, log_level="critical")


def enqueue(node, job, **options):
    return node.call(jobs.Enqueue(job), jobs.Queued, **options)


@pytest.fixture
def url(tmp_path):
    return f"sqlite:///{tmp_path}/jobs.db"


@pytest.fixture
def session():
    engine = sa.create_engine("sqlite://")
    with Session(engine) as session:
        yield session
    engine.dispose()


@pytest.mark.regression
def test_an_awaited_call_is_refused_until_the_commit(url, session):
    async def main():
        async with front(url) as node:
            with session.begin():
                with pytest.raises(RequestError, match="nothing was sent"):
                    await enqueue(node, "a")
                with pytest.raises(RequestError, match="nothing was sent"):
                    await node.request(jobs.Enqueue("a"))
                with pytest.raises(RequestError, match="nothing was sent"):
                    await asyncio.gather(enqueue(node, "a"))
                assert node.host.statistics.steps["Enqueue"] == 0
                assert await enqueue(node, "b", independent=True)
                assert await node.request(jobs.Enqueue("c"), independent=True)
                assert await asyncio.to_thread(enqueue, node.blocking, "d", independent=True)
            assert await enqueue(node, "a")

    asyncio.run(main())


def test_the_transaction_of_another_task_does_not_count(url, session):
    async def main():
        async def other(job):
            await has_begun.wait()
            return await enqueue(node, job)

        has_begun = asyncio.Event()
        async with front(url) as node:
            tasks = [asyncio.create_task(other("before"))]
            with session.begin():
                tasks.append(asyncio.create_task(other("in an earlier one")))
            tasks.append(asyncio.create_task(other("after an earlier one")))
            with session.begin():
                has_begun.set()
                assert all(await asyncio.gather(*tasks))

    asyncio.run(main())


@pytest.mark.regression
def test_a_service_from_the_cluster_file_counts_too(url, session, tmp_path):
    file = tmp_path / "cluster.toml"
    nodes = "".join(
        f'[nodes.{id}]\nrole = "{role}"\naddress = "127.0.0.1:{free_port()}"\n'
        for id, role in (("f1", "Front"), ("w1", "Worker"))
    )
    file.write_text(f'protocol = "JobQueue"\n{nodes}[services]\nDatabase = "{url}"\n')
    with (
        start(jobs, "f1", file, tmp_path / "f1", log_level="critical") as node,
        session.begin(),
        pytest.raises(RequestError, match="nothing was sent"),
    ):
        enqueue(node, "a")


@pytest.mark.regression
@pytest.mark.ci
def test_an_asynchronous_session_counts_once_it_writes():
    url = postgresql.shared().database()

    async def main():
        engine = create_async_engine(url.replace(":", "+asyncpg:", 1), poolclass=sa.NullPool)
        async with front(url) as node, AsyncSession(engine) as session:
            await session.execute(sa.text("SELECT 1"))
            assert await enqueue(node, "a")
            await session.execute(sa.text("CREATE TABLE orders (name text)"))
            with pytest.raises(RequestError, match="after the commit"):
                await enqueue(node, "b")
            await session.commit()
            assert await enqueue(node, "b")

    asyncio.run(main())


@pytest.mark.regression
@pytest.mark.ci
def test_an_atomic_block_around_asynchronous_code_counts(url):
    subprocess.run([sys.executable, "-c", DJANGO, GENERATED / "job_queue.py", url], check=True)


DJANGO = """
import asyncio
import sys

from accordant_runtime import RequestError, load_module, start
from asgiref.sync import async_to_sync, sync_to_async
from django.conf import settings
from django.db import transaction

settings.configure(
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}}
)
jobs = load_module(sys.argv[1])


def front():
    return start(jobs, role="Front", services={"Database": sys.argv[2]}, log_level="critical")


async def is_sent(node, **options):
    try:
        return await node.call(jobs.Enqueue("a"), jobs.Queued, queue=True, **options)
    except RequestError:
        return False


async def command():
    async with front() as node:
        return await is_sent(node)


async def server():
    async def later():
        await has_ended.wait()
        return await is_sent(node)

    async def leave_task():
        return asyncio.create_task(later())

    async def other_request():
        return await asyncio.create_task(is_sent(node), context=context)

    def view():
        with transaction.atomic():
            assert not async_to_sync(is_sent)(node)
            assert async_to_sync(is_sent)(node, independent=True)
            assert async_to_sync(other_request)()
        assert async_to_sync(is_sent)(node)
        return async_to_sync(leave_task)()

    context = asyncio.current_task().get_context().copy()
    has_ended = asyncio.Event()
    async with front() as node:
        left = await sync_to_async(view)()
        has_ended.set()
        assert await left


with transaction.atomic():
    assert not asyncio.run(command())
assert asyncio.run(command())
asyncio.run(server())
"""
