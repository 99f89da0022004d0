"""Local clusters: nodes as processes on this machine, with injected faults, driven by tests.

The public names are imported on first use: a node's process uses none of them.
"""

lazy from accordant_runtime.cluster.cluster import Cluster
lazy from accordant_runtime.cluster.driver import Driver, NodeDown, NodeOutput
lazy from accordant_runtime.cluster.errors import ClusterFailure
lazy from accordant_runtime.cluster.simulated import SimulatedCluster

__all__ = [
    "Cluster",
    "ClusterFailure",
    "Driver",
    "NodeDown",
    "NodeOutput",
    "SimulatedCluster",
]
