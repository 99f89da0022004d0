"""A shop and a warehouse on free ports, and payloads for them."""

import dataclasses
import uuid
from contextlib import asynccontextmanager
from dataclasses import replace

import msgspec
from accordant_runtime import start
from accordant_runtime.host.config import dump_config

from tests.emit.building import loaded
from tests.host.clusters import configure

ORDERS = loaded("tests/embedding/orders.accord")


class Line(msgspec.Struct):
    item: str
    count: int = 1


@dataclasses.dataclass
class Basket:
    id: uuid.UUID
    lines: list[Line]
    notes: dict[str, object] = dataclasses.field(default_factory=dict)


BASKET = Basket(uuid.UUID(int=7), [Line("tea", 2)], {"gift": None, "floor": (1, [2])})


def cluster_file(directory, module=ORDERS, sizes=None, tls=None, **constants):
    config, sockets = configure(module, {"Shop": 1} if sizes is None else sizes, tls)
    for listener in sockets.values():
        listener.close()
    nodes = {id: replace(node, constants=constants) for id, node in config.nodes.items()}
    path = directory / "cluster.toml"
    path.write_text(dump_config(replace(config, nodes=nodes)))
    return path


def node(file, id, module=ORDERS, **options):
    return start(module, id, file, file.parent / id, log_level="critical", **options)


@asynccontextmanager
async def both(file, **options):
    async with node(file, "w1") as warehouse, node(file, "s1", **options) as shop:
        yield shop, warehouse
