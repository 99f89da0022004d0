"""Where allocation.accord finds the stock of django-oscar. The holds get a table of their own."""

from accordant_runtime import Rows
from oscar.apps.partner.models import StockRecord

from tests.services.mapped.support import unchecked

store = unchecked(
    in_stock=Rows(StockRecord, key=("partner", "partner_sku"), value="num_in_stock"),
    allocated=Rows(StockRecord, key=("partner", "partner_sku"), value="num_allocated"),
)
