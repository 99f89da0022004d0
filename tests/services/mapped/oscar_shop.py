"""The programs of the test on django-oscar. Each runs in a process of its own."""

import os
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal
from pathlib import Path
from random import Random

from accordant_runtime import load_module, start

PARTNER = 1
STOCK = {"lamp": (150, 20), "desk": (60, None), "chair": (5000, 7), "rug": (None, None)}
"""The columns `num_in_stock` and `num_allocated` at first."""

_random = Random(0)
ORDERS = [(_random.choice([*STOCK]), _random.randint(1, 3)) for _ in range(600)]


def create():
    """Run Oscar's migrations, and add products through its models."""
    import django
    from django.core.management import call_command

    django.setup()
    from oscar.apps.catalogue.models import Product, ProductClass
    from oscar.apps.partner.models import Partner, StockRecord

    call_command("migrate", "partner", verbosity=0)
    call_command("migrate", "catalogue", verbosity=0)
    kind = ProductClass.objects.create(name="Furniture")
    products = Product.objects.bulk_create(Product(title=sku, product_class=kind) for sku in STOCK)
    for number in PARTNER, PARTNER + 1:  # the other one has the same SKUs
        partner = Partner.objects.create(id=number, name=f"Partner {number}")
        StockRecord.objects.bulk_create(
            StockRecord(
                product=product,
                partner=partner,
                partner_sku=sku,
                price=Decimal("9.90"),
                num_in_stock=in_stock,
                num_allocated=allocated,
            )
            for product, (sku, (in_stock, allocated)) in zip(products, STOCK.items(), strict=True)
        )


def reserve_all(file, seed, answers):
    """Send all orders in a random order, and append each answer to a file."""
    module = load_module(Path(file))
    numbers = Random(seed).sample(range(len(ORDERS)), len(ORDERS))
    descriptor = os.open(answers, os.O_WRONLY | os.O_APPEND | os.O_CREAT)
    services = {"Store": "tables:tests.services.mapped.oscar_tables:store"}

    def reserve(number):
        sku, quantity = ORDERS[number]
        request = module.Reserve(number, module.Item(PARTNER, sku), quantity)
        answer = shop.call(request, module.Reserved, timeout=300)
        os.write(descriptor, f"{number} {answer.ok}\n".encode())

    with start(module, role="Shop", services=services) as shop, ThreadPoolExecutor(3) as threads:
        list(threads.map(reserve, numbers))
