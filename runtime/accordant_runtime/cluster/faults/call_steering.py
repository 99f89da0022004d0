"""The methods of `Cluster` by which a test chooses what becomes of calls (steering.py)."""

from typing import Any

from msgspec.structs import replace

from accordant_runtime.cluster.driver import NodeDown
from accordant_runtime.cluster.errors import ClusterFailure
from accordant_runtime.cluster.faults.steering import (
    Fault,
    check_fault,
    encode_picks,
    nothing_to_land,
)
from accordant_runtime.cluster.processes.process import NodeProcess
from accordant_runtime.contract import NodeId
from accordant_runtime.groups import service_of


class CallSteering:
    """A mixin. What it sets is kept in each node's `Launch`, so that it lasts through restarts."""

    async def pick(self, operation: str, *values: object) -> None:
        """Choose the outcomes of an operation's picks from now on; see `Driver`."""
        cluster: Any = self
        chosen = {operation: encode_picks(cluster.module, operation, values)}
        service = operation.partition(".")[0]
        urls = [url for at, url in cluster.config.services.items() if service_of(at) == service]
        if not all(url.startswith(("sqlite:", "postgres")) for url in urls):
            raise ClusterFailure(
                f"{service} decides its own picks where it runs; put it on SQLite or PostgreSQL"
            )
        for process in map(cluster.process, cluster.members):
            if process.running:
                await process.order("pick", chosen)
            process.launch = replace(process.launch, picks=process.launch.picks | chosen)

    async def drop_call(self, node: NodeId, operation: str) -> None:
        """Lose a node's next call of an operation, so that it never runs; see `Driver`."""
        await self._plan(node, operation, "drop_call")

    async def drop_answer(self, node: NodeId, operation: str) -> None:
        """Let a node's next call of an operation run, but lose its answer; see `Driver`."""
        await self._plan(node, operation, "drop_answer")

    async def delay_call(self, node: NodeId, operation: str) -> None:
        """Hold back a node's next call of an operation until `land_call`; see `Driver`."""
        await self._plan(node, operation, "delay_call")

    async def land_call(self, node: NodeId, operation: str) -> None:
        """Run the oldest call that `delay_call` has held back; see `Driver`."""
        cluster: Any = self
        process: NodeProcess = cluster.process(node)
        held = process.held_calls[operation]
        if not held and (operation, "delay_call") not in process.launch.faults:
            raise nothing_to_land(node, operation)
        await cluster.until(lambda: held)
        if process.state == "paused" or not process.running:
            raise NodeDown(f"{node} is {'paused' if process.state == 'paused' else 'down'}")
        try:
            # An order that fails may have run the call, which must not run twice.
            await process.order("land call", held.pop(0))
        except ValueError as error:
            raise ClusterFailure(str(error)) from None

    async def _plan(self, node: NodeId, operation: str, fault: Fault) -> None:
        cluster: Any = self
        process: NodeProcess = cluster.process(node)
        check_fault(cluster.module, cluster.config.nodes[process.id].role, operation, fault)
        faults = [*process.launch.faults, (operation, fault)]
        process.launch = replace(process.launch, faults=faults)
        if process.running:
            await process.order("call fault", [operation, fault])
