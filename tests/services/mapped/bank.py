"""The tables of bank.accord in SQLAlchemy."""

import sqlalchemy as sa
from accordant_runtime import Rows, operations
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column, relationship

from tests.services.mapped.support import module_file, service_in, unchecked


class Base(DeclarativeBase):
    pass


class Wallet(Base):
    __tablename__ = "wallet"
    __table_args__ = (sa.CheckConstraint("balance <= 1000", name="at_most"),)
    name: Mapped[str] = mapped_column(primary_key=True)
    balance: Mapped[int]
    entries: Mapped[list[Entry]] = relationship(
        primaryjoin="foreign(Entry.account) == Wallet.name", viewonly=True
    )


class Done(Base):
    __tablename__ = "done"
    ref: Mapped[str] = mapped_column(primary_key=True)


class Closed(Base):
    __tablename__ = "closed"
    name: Mapped[str] = mapped_column(primary_key=True)


class Entry(Base):
    __tablename__ = "entry"
    account: Mapped[str] = mapped_column(primary_key=True)
    ref: Mapped[str] = mapped_column(primary_key=True)
    amount: Mapped[int]


class Leg(Base):
    __tablename__ = "leg"
    ref: Mapped[str] = mapped_column(primary_key=True)
    account: Mapped[str] = mapped_column(index=True)
    amount: Mapped[int]


ROWS = {
    "balance": Rows(Wallet),
    "done": Rows(Done),
    "closed": Rows(Closed),
    "entries": Rows(Entry),
    "legs": Rows(Leg),
}
TABLES = unchecked(**ROWS)
FILLING = (
    "INSERT INTO wallet VALUES ('ann', 10), ('bob', 5), ('cat', 0)",
    "INSERT INTO entry VALUES ('ann', 'e0', 10)",
    "INSERT INTO leg VALUES ('l0', 'ann', 10)",
)


def bank():
    return service_in(module_file("bank"))


def store_on(session, tables=TABLES):
    return operations(bank().module.StoreOperations, tables, session)


def filled(url, driver="psycopg", **options):
    """Return an engine for a database, which gets the tables and some rows."""
    engine = sa.create_engine(url.replace("postgresql:", f"postgresql+{driver}:"), **options)
    with engine.begin() as connection:
        Base.metadata.create_all(connection)
        for text in FILLING:
            connection.exec_driver_sql(text)
    return engine
