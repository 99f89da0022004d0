"""A shop on checkout.accord. Any number of processes can serve it, and all of them make payments.

    flask --app examples.shop.app run --port 8001
    curl -X PUT 'localhost:8001/orders/17?item=tea&cents=450'
    curl localhost:8001/orders/17

`DATABASE` is a URL such as postgresql://app@db/app, in place of a SQLite file. `PAYMENTS` is the
file of the stand-in for a payment provider.
"""

import os

import sqlalchemy as sql
from accordant_runtime import AccordantError, start
from flask import Flask, abort, request
from flask.typing import ResponseReturnValue

from examples.shop import checkout
from examples.shop.payments import Payments

DATABASE = os.environ.get("DATABASE", "sqlite:///shop.db")
SOLD_OUT = {"caviar"}

orders = sql.Table(
    "orders",
    sql.MetaData(),
    sql.Column("id", sql.Text, primary_key=True),
    sql.Column("item", sql.Text, nullable=False),
    sql.Column("cents", sql.Integer, nullable=False),
)
engine = sql.create_engine(DATABASE.replace("postgresql:", "postgresql+psycopg:", 1))
with engine.begin() as setup:
    if engine.name == "postgresql":  # several processes may start at once
        setup.execute(sql.select(sql.func.pg_advisory_xact_lock(1)))
    setup.execute(sql.schema.CreateTable(orders, if_not_exists=True))
engine.dispose()  # so that no child of a fork inherits a connection

payments = Payments(os.environ.get("PAYMENTS", "payments.db"))
shop = start(checkout, services={"Database": DATABASE, "Payments": payments}).open()
app = Flask(__name__)


@app.put("/orders/<id>")
def place(id: str) -> ResponseReturnValue:
    """Store an order and submit its payment. Either both are committed, or neither is."""
    item = request.args["item"]
    cents = request.args.get("cents", 0, type=int)
    if not 0 < cents < 2**31:
        abort(400, "`cents` must be a positive amount")
    try:
        with engine.begin() as connection:
            connection.execute(orders.insert().values(id=id, item=item, cents=cents))
            # It may run more than once, which the proof covers.
            shop.submit(checkout.Pay(id, cents), connection)
            if item in SOLD_OUT:
                abort(409, f"{item} is sold out")  # rolls back, so nobody is charged
    except sql.exc.IntegrityError:
        return {"order": id}, 200  # it was placed before
    return {"order": id}, 201


@app.get("/orders/<id>")
def show(id: str) -> ResponseReturnValue:
    """Show an order with its payment: Paid, Refused, or null while that is under way."""
    with engine.connect() as connection:
        item = connection.scalar(sql.select(orders.c.item).where(orders.c.id == id))
    if item is None:
        abort(404)
    outcome = shop.call(checkout.Query(id), checkout.Status, queue=True).outcome
    return {"order": id, "item": item, "payment": None if outcome is None else outcome.value}


@app.get("/health")
def health() -> ResponseReturnValue:
    """Tell a load balancer whether this process works."""
    found = shop.health()
    return {"problems": found.problems}, 200 if found.ok else 503


@app.errorhandler(AccordantError)
@app.errorhandler(TimeoutError)
def unavailable(error: Exception) -> ResponseReturnValue:
    """Tell the client to try again, which is safe for every route."""
    return {"error": "try again later"}, 503
