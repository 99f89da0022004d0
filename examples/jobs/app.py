"""Payment jobs with FastAPI, on specs/job_queue.accord. Any number of processes can serve and work.

    uvicorn examples.jobs.app:app --port 8001
    curl -X PUT localhost:8001/jobs/order-17
    curl localhost:8001/jobs/order-17
    curl localhost:8001/dead
    curl -X POST localhost:8001/dead/order-17/retry

`DATABASE` is a URL such as postgresql://app@db/app, in place of a SQLite file. `PAYMENTS` is the
payment service's URL, in place of a stand-in on loopback. `DATA` names another directory than
`data` for the files of these two.
"""

import os
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from typing import Any

from accordant_runtime import HostError, Unavailable, start
from fastapi import FastAPI, Request
from fastapi.responses import JSONResponse

from examples.jobs.payments import HttpPayments
from examples.jobs.stand_in import payment_server
from generated import job_queue


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[dict[str, Any]]:
    """Run a front node and a worker for as long as the server runs."""
    data = Path(os.environ.get("DATA", "data"))
    data.mkdir(parents=True, exist_ok=True)
    async with AsyncExitStack() as stack:
        url = os.environ.get("PAYMENTS") or stack.enter_context(payment_server(data / "bank.db"))
        payments: job_queue.PaymentsAdapter = HttpPayments(url)
        database = os.environ.get("DATABASE", f"sqlite:///{data / 'jobs.db'}")
        services = {"Database": database, "Payments": payments}
        nodes = {}
        for role in ("Front", "Worker"):
            started = start(job_queue, role=role, services=services)
            nodes[role] = await stack.enter_async_context(started)
        yield {"front": nodes["Front"]}


app = FastAPI(lifespan=lifespan)


@app.exception_handler(TimeoutError)
@app.exception_handler(HostError)
@app.exception_handler(Unavailable)
async def unavailable(request: Request, error: Exception) -> JSONResponse:
    """Tell the client to try again, which is safe for all routes."""
    return JSONResponse({"detail": str(error)}, 503)


@app.put("/jobs/{job}", status_code=202)
async def enqueue(request: Request, job: str) -> dict[str, str]:
    """Queue a job. However often that is repeated, it is charged at most once."""
    await request.state.front.call(job_queue.Enqueue(job), job_queue.Queued, queue=True)
    return {"job": job}


@app.get("/jobs/{job}")
async def status(request: Request, job: str) -> dict[str, str | None]:
    """Show a job's outcome: Paid, Refused, or null if it has none yet."""
    found = await request.state.front.call(job_queue.Query(job), job_queue.Status, queue=True)
    return {"job": job, "outcome": None if found.outcome is None else found.outcome.value}


@app.get("/dead")
async def dead_letters(request: Request) -> list[str]:
    """List the jobs that have used up their attempts. They may or may not have been paid."""
    found = await request.state.front.call(job_queue.ListDead(), job_queue.DeadLetters, queue=True)
    return sorted(found.jobs)


@app.post("/dead/{job}/retry", status_code=202)
async def retry(request: Request, job: str) -> dict[str, str]:
    """Give a dead letter its attempts again."""
    await request.state.front.call(job_queue.Retry(job), job_queue.Retried, queue=True)
    return {"job": job}
