"""A spec's service on a real Raft cluster: processes on loopback.

    async with RaftServers("job_queue", "Database", tmp_path / "raft") as servers:
        start(job_queue, "w1", role="Worker", data=…, services={"Database": servers.url})
        await servers.kill(leader := await servers.leader())
        await servers.restart(leader)

A test whose callers block, or have their own event loop, uses `with in_thread(RaftServers(…))`.
"""

import asyncio
import threading
from contextlib import contextmanager

from accordant_runtime.cluster.cluster import Cluster


class RaftServers(Cluster):
    """A local cluster of `service`. `module` is a bundled name, or paths joined by commas."""

    def __init__(self, module, service, data, nodes=3, *, log_bytes=None, **options):
        options = {"trace": False, "links": False, **options}
        environment = {"ACCORDANT_SERVICE_LOG_BYTES": str(log_bytes or "")}
        app = f"service:{module}:{service}"
        super().__init__("raft", nodes, data=data, app=app, environment=environment, **options)

    @property
    def url(self):
        return f"raft:{self.layout.config.absolute()}"

    async def leader(self):
        """Wait until a server that is up takes itself for the leader."""
        async with asyncio.timeout(60):
            while True:
                for status in await self.status():
                    if status.protocol_state == "Leader":
                        return status.id
                await asyncio.sleep(0.02)


@contextmanager
def in_thread(servers):
    """Yield the running servers; `servers.run(servers.kill("s1"))` runs one of their coroutines."""
    loop = asyncio.new_event_loop()
    thread = threading.Thread(target=loop.run_forever, daemon=True)
    thread.start()
    servers.run = lambda work: asyncio.run_coroutine_threadsafe(work, loop).result()
    try:
        servers.run(servers.start())
        yield servers
        servers.check()
    finally:
        if hasattr(servers, "layout"):
            servers.run(servers.stop())
        loop.call_soon_threadsafe(loop.stop)
        thread.join()
        loop.close()
