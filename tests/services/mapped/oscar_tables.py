"""Where allocation.accord finds the stock of django-oscar. The holds get a table of their own."""

from accordant_runtime import Rows
from oscar.apps.partner.models import StockRecord

from tests.services.mapped.support import unchecked

KEY = ("partner", "partner_sku")
ALERTS = ["post_save"]  # its receivers only warn of low stock, or announce new stock

store = unchecked(
    in_stock=Rows(StockRecord, key=KEY, value="num_in_stock", accept=ALERTS),
    allocated=Rows(StockRecord, key=KEY, value="num_allocated", accept=ALERTS),
)
