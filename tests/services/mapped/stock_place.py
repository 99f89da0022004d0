"""The tables of stock.accord at `STOCK_URL`, for commands. `LOWERED` takes their isolation away."""

import os

from accordant_runtime.services.engines import postgresql

from tests.services.mapped.with_sqlalchemy import stock_tables

if os.environ.get("LOWERED"):
    postgresql._SQL["begin"] = "BEGIN ISOLATION LEVEL READ COMMITTED"

store = stock_tables(os.environ["STOCK_URL"])
