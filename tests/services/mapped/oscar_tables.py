"""Where allocation.accord finds the stock of django-oscar. The holds get a table of their own."""

from accordant_runtime import Rows, Tables
from oscar.apps.partner.models import StockRecord

store = Tables(
    in_stock=Rows(StockRecord, key=("partner", "partner_sku"), value="num_in_stock"),
    allocated=Rows(StockRecord, key=("partner", "partner_sku"), value="num_allocated"),
)
