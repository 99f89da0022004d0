"""The adapter of the service `Payments`, for an HTTP API with idempotency keys."""

import asyncio
import json
from contextlib import closing
from http.client import HTTPConnection, HTTPSConnection
from urllib.parse import quote, urlsplit

from generated.job_queue import Charged, Job, Outcome


class HttpPayments:
    """Makes one attempt per call. Whatever it raises is an unknown outcome."""

    def __init__(self, url: str) -> None:
        self._url = urlsplit(url)

    async def charge(self, job: Job) -> Outcome:
        """Charge a job. The key must be the same for every worker and every attempt."""
        key = {"Idempotency-Key": quote(str(job))}
        status, _ = await asyncio.to_thread(self._send, "POST", json.dumps({"order": job}), key)
        return {200: Outcome.PAID, 402: Outcome.REFUSED}[status]

    async def recorded_outputs(self) -> list[Charged]:
        """Return the charges that were really made, for `check-adapter`."""
        _, body = await asyncio.to_thread(self._send, "GET", None, {})
        return [Charged(order) for order in json.loads(body)]

    def _send(self, method: str, body: str | None, headers: dict[str, str]) -> tuple[int, bytes]:
        connect = HTTPSConnection if self._url.scheme == "https" else HTTPConnection
        with closing(connect(self._url.netloc, timeout=5)) as connection:
            connection.request(method, f"{self._url.path.rstrip('/')}/charges", body, headers)
            response = connection.getresponse()
            return response.status, response.read()
