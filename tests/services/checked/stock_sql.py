"""Adapters for stock.accord, on the PostgreSQL at `DATABASE_URL` with the tables of stock.sql.

`Right` and the classes at the end are right. Each of the others has one bug.
"""

import os
import threading
from contextlib import contextmanager, suppress

import psycopg
from stock_module import Hold, Status


class Right:
    def __init__(self, node):
        self.idle = [self.connect()]

    def connect(self):
        return psycopg.connect(os.environ["DATABASE_URL"], autocommit=True, prepare_threshold=None)

    def execute(self, connection, text, values):
        cursor = connection.execute(text, values or None)
        return cursor.fetchall() if cursor.description else []

    @contextmanager
    def autocommit(self):
        try:
            connection = self.idle.pop()
        except IndexError:
            connection = self.connect()
        try:
            yield lambda text, *values: self.execute(connection, text, values)
        except BaseException:
            connection.close()
            raise
        if not connection.closed:
            self.idle.append(connection)

    @contextmanager
    def transaction(self, begin="BEGIN"):
        with self.autocommit() as sql:
            sql(begin)
            yield sql
            sql("COMMIT")

    def lock_order(self, sql, order):
        sql("SELECT pg_advisory_xact_lock(hashtext(%s))", order)  # its row may not exist yet

    def hold(self, sql, order, lock="FOR UPDATE"):
        rows = sql(f"SELECT item, quantity, status FROM holds WHERE id = %s {lock}", order)
        return rows[0] if rows else (None, 0, None)

    def on_hand(self, sql, item, lock="FOR UPDATE"):
        return (sql(f"SELECT quantity FROM stock WHERE item = %s {lock}", item) or [(0,)])[0][0]

    def add(self, sql, item, quantity):
        sql(
            "INSERT INTO stock VALUES (%s, %s) ON CONFLICT (item) "
            "DO UPDATE SET quantity = stock.quantity + excluded.quantity",
            item,
            quantity,
        )

    def ship(self, sql, order, quantity):
        sql("INSERT INTO shipments VALUES (%s, %s) ON CONFLICT DO NOTHING", order, quantity)

    def restock(self, item, delivery, quantity):
        with self.transaction() as sql:
            if quantity > 0 and sql(
                "INSERT INTO deliveries VALUES (%s) ON CONFLICT DO NOTHING RETURNING id", delivery
            ):
                self.add(sql, item, quantity)

    def reserve(self, item, order, quantity):
        with self.transaction() as sql:
            self.lock_order(sql, order)
            if status := self.hold(sql, order)[2]:
                return status != "released"
            left = self.on_hand(sql, item) - quantity
            if quantity <= 0 or left < 0:
                return False
            sql("UPDATE stock SET quantity = %s WHERE item = %s", left, item)
            sql(
                "INSERT INTO holds VALUES (%s, %s, %s, 'held') ON CONFLICT DO NOTHING",
                order,
                item,
                quantity,
            )
            return True

    def confirm(self, order, **lock):
        with self.transaction() as sql:
            _, quantity, status = self.hold(sql, order, **lock)
            if status == "held":
                sql("UPDATE holds SET status = 'sold' WHERE id = %s", order)
                self.ship(sql, order, quantity)
            return status in ("held", "sold")

    def release(self, order):
        with self.transaction() as sql:
            item, quantity, status = self.hold(sql, order)
            if status == "held":
                sql("UPDATE holds SET status = 'released' WHERE id = %s", order)
                self.add(sql, item, quantity)
            return status in ("held", "released")

    def level(self, item):
        with self.autocommit() as sql:
            return self.on_hand(sql, item, lock="")

    def read_state(self):
        """Return the service's variables, from one snapshot."""
        with Right.transaction(self, "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY") as sql:
            return {
                "stock": dict(sql("SELECT * FROM stock")),
                "deliveries": frozenset(id for (id,) in sql("SELECT * FROM deliveries")),
                "holds": {
                    id: Hold(item, n, Status[s.upper()])
                    for id, item, n, s in sql("SELECT * FROM holds")
                },
                "shipments": dict(sql("SELECT * FROM shipments")),
            }


class NoForUpdate(Right):
    """Two orders read the same stock level, and both take the last item."""

    def on_hand(self, sql, item, lock=""):
        return super().on_hand(sql, item, "")


class ConfirmWithoutLock(Right):
    """A confirmation that races with a release sells stock that was given back."""

    def confirm(self, order):
        return super().confirm(order, lock="")


class NoTransaction(Right):
    """A cut between the two statements records a delivery whose stock never arrives."""

    def restock(self, item, delivery, quantity):
        with self.autocommit() as sql:
            if quantity > 0 and sql(
                "INSERT INTO deliveries VALUES (%s) ON CONFLICT DO NOTHING RETURNING id", delivery
            ):
                self.add(sql, item, quantity)


class ProcessLock(NoForUpdate):
    """A lock in the process stands in for the row lock, so a second process oversells."""

    lock = threading.Lock()

    @contextmanager
    def transaction(self):
        with self.lock, super().transaction() as sql:
            yield sql


class NotIdempotentAfterLostReply(Right):
    """An error frees the idempotency key, also if only the reply to COMMIT was lost."""

    def restock(self, item, delivery, quantity):
        try:
            super().restock(item, delivery, quantity)
        except psycopg.OperationalError:
            with self.autocommit() as sql:
                sql("DELETE FROM deliveries WHERE id = %s", delivery)
            raise


class SwallowedError(Right):
    """An error is answered as "out of stock", although the reservation may have committed."""

    def reserve(self, item, order, quantity):
        with suppress(psycopg.OperationalError):
            return super().reserve(item, order, quantity)
        return False


class UnseenEffect(Right):
    """Every shipment has the quantity 1, which no reply shows."""

    def ship(self, sql, order, quantity):
        super().ship(sql, order, 1)


class RetryInside(Right):
    """A failed statement is repeated on a new connection, outside its transaction."""

    def execute(self, connection, text, values):
        try:
            return super().execute(connection, text, values)
        except psycopg.OperationalError:
            with self.connect() as another:
                return super().execute(another, text, values)


class ProcessCache(Right):
    """Levels are cached, and only this process's writes clear the cache."""

    lock = threading.Lock()
    levels = {}

    @contextmanager
    def transaction(self):
        with self.lock, super().transaction() as sql:
            self.levels.clear()
            yield sql

    def level(self, item):
        with self.lock:
            if item not in self.levels:
                self.levels[item] = super().level(item)
            return self.levels[item]


class OneConnection(Right):
    """All threads of a node share a connection, and so their transactions."""

    @contextmanager
    def autocommit(self):
        if self.idle[0].closed:
            self.idle = [self.connect()]
        yield lambda text, *values: self.execute(self.idle[0], text, values)


class MissingWhere(Right):
    """A shipment also changes the rows that the shop had before."""

    def ship(self, sql, order, quantity):
        sql("UPDATE shipments SET quantity = 0 WHERE id LIKE 'old%%' AND %s", True)
        super().ship(sql, order, quantity)


class BlindNoForUpdate(NoForUpdate):
    read_state = None


class Blind(Right):
    read_state = None


class NeverReconnects(Right):
    """Its connections are opened once."""

    def __init__(self, node):
        self.idle = [Right.connect(self) for _ in range(4)]

    def connect(self):
        raise ConnectionError

    @contextmanager
    def autocommit(self):
        with super().autocommit() as sql:
            try:
                yield sql
            except psycopg.OperationalError:
                self.idle.clear()
                raise


class Pooled(Right):
    """Its pool connects in threads of its own."""

    def __init__(self, node):
        from psycopg_pool import ConnectionPool

        url = os.environ["DATABASE_URL"]
        self.pool = ConnectionPool(
            url, min_size=1, max_size=4, open=True, kwargs={"autocommit": True}
        )

    @contextmanager
    def autocommit(self):
        with self.pool.connection() as connection:
            yield lambda text, *values: self.execute(connection, text, values)


class Psycopg2(Right):
    def connect(self):
        import psycopg2

        connection = psycopg2.connect(os.environ["DATABASE_URL"])
        connection.autocommit = True
        return connection

    def execute(self, connection, text, values):
        with connection.cursor() as cursor:
            cursor.execute(text, values or None)
            return cursor.fetchall() if cursor.description else []


class Deadlocks(Right):
    """It locks rows in the opposite order, so the server aborts some calls."""

    def release(self, order):
        with self.transaction() as sql:
            sql("SET LOCAL deadlock_timeout = 20")
            self.on_hand(sql, self.hold(sql, order, lock="")[0])
            item, quantity, status = self.hold(sql, order)
            if status == "held":
                sql("UPDATE holds SET status = 'released' WHERE id = %s", order)
                self.add(sql, item, quantity)
            return status in ("held", "released")
