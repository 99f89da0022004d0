from accordant_runtime.cluster.cluster import Cluster
from accordant_runtime.cluster.driver import Driver, NodeDown, NodeOutput
from accordant_runtime.cluster.errors import ClusterFailure
from accordant_runtime.cluster.simulated import SimulatedCluster

__all__ = [
    "Cluster",
    "ClusterFailure",
    "Driver",
    "NodeDown",
    "NodeOutput",
    "SimulatedCluster",
]
