from accordant_common.errors import AccordantError

from accordant_runtime.cluster.cluster import Cluster
from accordant_runtime.cluster.driver import Driver, NodeDown, NodeOutput
from accordant_runtime.cluster.errors import ClusterFailure
from accordant_runtime.cluster.simulated import SimulatedCluster
from accordant_runtime.contract import Module
from accordant_runtime.embedding.blocking import BlockingClient
from accordant_runtime.embedding.blocking_node import BlockingNode
from accordant_runtime.embedding.client import Client, connect, connect_blocking
from accordant_runtime.embedding.migration_tools import alembic_filter
from accordant_runtime.embedding.node import EmbeddedNode, start
from accordant_runtime.embedding.operations import operations
from accordant_runtime.history.check import Bounds, Illegal, Linearizable
from accordant_runtime.history.check import check as check_history
from accordant_runtime.history.model import KeyValue
from accordant_runtime.history.operation import read as read_history
from accordant_runtime.history.operation import write as write_history
from accordant_runtime.history.picture import draw as draw_history
from accordant_runtime.history.recorder import Recorder
from accordant_runtime.host.application import Application, HostError, Node, RequestError
from accordant_runtime.host.calls.running_tasks import RunningTask
from accordant_runtime.host.config import ConfigError, read_config
from accordant_runtime.host.creation import create_data
from accordant_runtime.host.host import Host
from accordant_runtime.host.host import Options as HostOptions
from accordant_runtime.host.monitoring.health import Health
from accordant_runtime.load import LoadError
from accordant_runtime.load import load as load_module
from accordant_runtime.membership import ClusterError, make_cluster
from accordant_runtime.payloads import PayloadError
from accordant_runtime.schedule import Schedule
from accordant_runtime.schedule import dumps as dump_schedule
from accordant_runtime.schedule import loads as load_schedule
from accordant_runtime.services.connection import CallRefused, ServiceError, Unknown
from accordant_runtime.services.mapping.declared import Tables
from accordant_runtime.services.mapping.rows import Converted, Rows
from accordant_runtime.simulation.faults import DEFAULT_FAULTS, NO_FAULTS, Faults
from accordant_runtime.simulation.observer import Observer
from accordant_runtime.simulation.replay import replay as replay_schedule
from accordant_runtime.simulation.shrink import shrink as shrink_schedule
from accordant_runtime.simulation.simulator import Run, simulate
from accordant_runtime.storage.directory import StorageError, sync_directory
from accordant_runtime.wire.calls import (
    AccessDenied,
    ClientError,
    Disconnected,
    OutputsMissed,
    RequestIgnored,
    TaskEnded,
    Unavailable,
)

__all__ = [
    "DEFAULT_FAULTS",
    "NO_FAULTS",
    "AccessDenied",
    "AccordantError",
    "Application",
    "BlockingClient",
    "BlockingNode",
    "Bounds",
    "CallRefused",
    "Client",
    "ClientError",
    "Cluster",
    "ClusterError",
    "ClusterFailure",
    "ConfigError",
    "Converted",
    "Disconnected",
    "Driver",
    "EmbeddedNode",
    "Faults",
    "Health",
    "Host",
    "HostError",
    "HostOptions",
    "Illegal",
    "KeyValue",
    "Linearizable",
    "LoadError",
    "Module",
    "Node",
    "NodeDown",
    "NodeOutput",
    "Observer",
    "OutputsMissed",
    "PayloadError",
    "Recorder",
    "RequestError",
    "RequestIgnored",
    "Rows",
    "Run",
    "RunningTask",
    "Schedule",
    "ServiceError",
    "SimulatedCluster",
    "StorageError",
    "Tables",
    "TaskEnded",
    "Unavailable",
    "Unknown",
    "alembic_filter",
    "check_history",
    "connect",
    "connect_blocking",
    "create_data",
    "draw_history",
    "dump_schedule",
    "load_module",
    "load_schedule",
    "make_cluster",
    "operations",
    "read_config",
    "read_history",
    "replay_schedule",
    "shrink_schedule",
    "simulate",
    "start",
    "sync_directory",
    "write_history",
]
