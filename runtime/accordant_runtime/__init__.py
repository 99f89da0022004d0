"""Runs generated modules: in the deterministic simulator, or as processes with durable storage.

docs/reference/api-runtime.md lists the public names. Each is imported on first use. The runtime
imports nothing from the compiler.
"""

lazy from accordant_common.errors import AccordantError

lazy from accordant_runtime.cluster.cluster import Cluster
lazy from accordant_runtime.cluster.driver import Driver, NodeDown, NodeOutput
lazy from accordant_runtime.cluster.errors import ClusterFailure
lazy from accordant_runtime.cluster.simulated import SimulatedCluster
lazy from accordant_runtime.contract import Module
lazy from accordant_runtime.embedding.blocking import BlockingClient
lazy from accordant_runtime.embedding.blocking_node import BlockingNode
lazy from accordant_runtime.embedding.client import Client, connect, connect_blocking
lazy from accordant_runtime.embedding.migration_tools import alembic_filter
lazy from accordant_runtime.embedding.node import EmbeddedNode, start
lazy from accordant_runtime.embedding.operations import operations
lazy from accordant_runtime.history.check import Bounds, Illegal, Linearizable
lazy from accordant_runtime.history.check import check as check_history
lazy from accordant_runtime.history.model import KeyValue
lazy from accordant_runtime.history.operation import read as read_history
lazy from accordant_runtime.history.operation import write as write_history
lazy from accordant_runtime.history.picture import draw as draw_history
lazy from accordant_runtime.history.recorder import Recorder
lazy from accordant_runtime.host.application import Application, HostError, Node, RequestError
lazy from accordant_runtime.host.calls.running_tasks import RunningTask
lazy from accordant_runtime.host.config import ConfigError, read_config
lazy from accordant_runtime.host.creation import create_data
lazy from accordant_runtime.host.host import Host
lazy from accordant_runtime.host.host import Options as HostOptions
lazy from accordant_runtime.host.monitoring.health import Health
lazy from accordant_runtime.load import LoadError
lazy from accordant_runtime.load import load as load_module
lazy from accordant_runtime.membership import ClusterError, make_cluster
lazy from accordant_runtime.payloads import PayloadError
lazy from accordant_runtime.schedule import Schedule
lazy from accordant_runtime.schedule import dumps as dump_schedule
lazy from accordant_runtime.schedule import loads as load_schedule
lazy from accordant_runtime.services.connection import CallRefused, ServiceError, Unknown
lazy from accordant_runtime.services.mapping.declared import Tables
lazy from accordant_runtime.services.mapping.rows import Converted, Rows
lazy from accordant_runtime.simulation.faults import DEFAULT_FAULTS, NO_FAULTS, Faults
lazy from accordant_runtime.simulation.observer import Observer
lazy from accordant_runtime.simulation.replay import replay as replay_schedule
lazy from accordant_runtime.simulation.shrink import shrink as shrink_schedule
lazy from accordant_runtime.simulation.simulator import Run, simulate
lazy from accordant_runtime.storage.directory import StorageError, sync_directory
lazy from accordant_runtime.wire.calls import (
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
