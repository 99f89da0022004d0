"""A node of any version of the checkout, which runs until it is killed:

    python -m tests.services.checkout_node MODULE NODE DIRECTORY URL RUN

A web node places random orders, and appends each acknowledgement to a file of its own.
"""

import asyncio
import json
import sys
from itertools import count
from pathlib import Path
from random import Random

from accordant_runtime import start
from accordant_runtime.load import load

PRICES = {"tea": 300, "cups": 1250, "jam": 475}


async def place_orders(module, node, run, log):
    random = Random(run)
    logs = Path(log.name).parent.glob("*.acknowledged")
    earlier = [json.loads(line) for one in logs for line in one.read_text().split("\n")[:-1]]
    placed = [told["id"] for told in earlier]
    for product, cents in PRICES.items():
        await node.call(module.Restock(product, 100, cents), module.Restocked)
    for number in count():
        id, customer = f"{run}-{number}", random.choice(("ada", "bob"))
        quantities = (1, 1, 1, 2, 2, 3, 10**6)
        cart = [(random.choice(list(PRICES)), random.choice(quantities)) for _ in range(2)]
        lines = tuple(module.Line(*line) for line in cart)
        answer = await node.call(module.Place(id, customer, lines), module.Placed)
        told = {
            "id": id,
            "customer": customer,
            "lines": [{"product": product, "quantity": quantity} for product, quantity in cart],
            "total": sum(PRICES[product] * quantity for product, quantity in cart),
            "status": answer.status.value,
        }
        log.write(f"{json.dumps(told)}\n".encode())
        placed.append(id)
        if hasattr(module, "Ship"):
            await node.call(module.Ship(random.choice(placed)), module.OrderStatus)
        await asyncio.sleep(0.05)


async def main(path, name, directory, url, run):
    module = load(Path(path))
    role = "Worker" if name == "worker" else "Web"
    services = {"Shop": url, "Payments": url}
    data = Path(directory, name)
    async with start(
        module, name, role=role, data=data, services=services, log_level="error"
    ) as node:
        if role == "Worker":
            await asyncio.Event().wait()
        with Path(directory, f"{run}.acknowledged").open("ab", buffering=0) as log:
            await place_orders(module, node, run, log)


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
