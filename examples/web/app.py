"""Seat reservations with FastAPI. Each process is a replica, and any two of three can serve.

    NODE=s1 uvicorn examples.web.app:app --port 8001    # and s2 on 8002, s3 on 8003

`CLUSTER` names another cluster file, and `DATA` another directory than `data`.
"""

import asyncio
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from accordant_runtime import HostError, replicated
from fastapi import FastAPI, HTTPException, Request
from fastapi.responses import JSONResponse


@dataclass(frozen=True)
class Reservation:
    """A seat's guest, and when the seat was reserved."""

    guest: str
    time: float


class Taken(Exception):
    """Another guest has the seat."""


class Seats:
    """The replicated state."""

    def __init__(self) -> None:
        self.reservations: dict[str, Reservation] = {}

    def reserve(self, seat: str, guest: str) -> Reservation:
        """Reserve a seat. A guest may repeat the request."""
        found = self.reservations.setdefault(seat, Reservation(guest, replicated.now()))
        if found.guest != guest:
            raise Taken(f"{found.guest} has {seat}")
        return found

    @replicated.read
    def find(self, seat: str) -> Reservation | None:
        """Return a seat's reservation."""
        return self.reservations.get(seat)


async def lead(election: replicated.Election) -> None:
    """Stand for election. Work that only one process may do would start here."""
    while True:
        async with election as term:
            print(f"leading with the fencing token {term.token}", flush=True)
            await term.lost.wait()


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[dict[str, Any]]:
    """Run this process's replica for as long as the server runs."""
    node = os.environ["NODE"]
    cluster = os.environ.get("CLUSTER", Path(__file__).with_name("cluster.toml"))
    data = Path(os.environ.get("DATA", "data"), node)
    async with replicated.start(Seats, node, cluster, data) as seats:
        election = replicated.Election(seats, "housekeeping", ttl=4)
        candidate = asyncio.create_task(lead(election))
        yield {"seats": seats, "election": election}
        candidate.cancel()
        await asyncio.gather(candidate, return_exceptions=True)


app = FastAPI(lifespan=lifespan)


@app.exception_handler(replicated.Unavailable)
@app.exception_handler(replicated.Uncertain)
@app.exception_handler(HostError)
async def unavailable(request: Request, error: Exception) -> JSONResponse:
    """Tell the client to try another process."""
    return JSONResponse({"detail": str(error)}, 503)


@app.put("/seats/{seat}")
async def reserve(request: Request, seat: str, guest: str) -> Reservation:
    """Reserve a seat, or answer 409."""
    try:
        reservation: Reservation = await request.state.seats.reserve(seat, guest)
    except Taken as error:
        raise HTTPException(409, str(error)) from None
    return reservation


@app.get("/seats/{seat}")
async def find(request: Request, seat: str) -> Reservation:
    """Show a reservation, or answer 404."""
    reservation: Reservation | None = await request.state.seats.find(seat)
    if reservation is None:
        raise HTTPException(404, f"{seat} is free")
    return reservation


@app.get("/leader")
async def leader(request: Request) -> str | None:
    """Name the process that has won the election."""
    name: str | None = await request.state.election.leader()
    return name
