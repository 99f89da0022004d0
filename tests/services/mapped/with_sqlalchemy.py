"""The tables of warehouse.accord and stock.accord in SQLAlchemy, as classes and as Core tables."""

import enum
import uuid
from datetime import datetime
from decimal import Decimal

import sqlalchemy as sa
from accordant_runtime import Converted, Rows
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column

from tests.services.mapped.support import unchecked


class Base(DeclarativeBase):
    pass


class State(enum.Enum):
    queued = 1
    running = 2
    done = 3


class Product(Base):
    __tablename__ = "product"
    id: Mapped[int] = mapped_column(primary_key=True)
    sku: Mapped[str] = mapped_column(sa.String(20), unique=True)
    in_stock: Mapped[int]
    limit: Mapped[int] = mapped_column("most")
    price: Mapped[Decimal] = mapped_column(sa.Numeric(10, 2))
    note: Mapped[str | None]
    name: Mapped[str] = mapped_column(default="100% new")
    extra: Mapped[dict] = mapped_column(sa.JSON, default=lambda: {"a": [1]})
    created: Mapped[datetime] = mapped_column(default=sa.func.now())


class Job(Base):
    __tablename__ = "job"
    __table_args__ = (sa.Index("job_by_due", "status", "due"),)
    id: Mapped[uuid.UUID] = mapped_column(primary_key=True)
    queue: Mapped[str]
    status: Mapped[State]
    due: Mapped[datetime] = mapped_column(sa.DateTime(timezone=True))
    priority: Mapped[int] = mapped_column(sa.SmallInteger)
    worker: Mapped[str | None]
    fee: Mapped[Decimal] = mapped_column(sa.Numeric(8, 3))
    tries: Mapped[int]


bins = sa.Table(
    "bin",
    Base.metadata,
    sa.Column("sku", sa.Text, primary_key=True),
    sa.Column("site", sa.Integer, primary_key=True),
    sa.Column("quantity", sa.BigInteger, nullable=False),
    sa.Column("is_routed", sa.Boolean, nullable=False),
)
tags = sa.Table(
    "tag",
    Base.metadata,
    sa.Column("sku", sa.Text, primary_key=True),
    sa.Column("text", sa.Text, primary_key=True),
)


def engine_for(url):
    return sa.create_engine(
        url.replace("postgresql:", "postgresql+psycopg:"), poolclass=sa.NullPool
    )


def warehouse(url):
    engine = engine_for(url)
    Base.metadata.create_all(engine)
    return unchecked(
        engine,
        stock=Rows(Product, key=Product.sku, value=Product.in_stock),
        limit=Rows(Product, key="sku"),
        price=Rows(Product, key="sku", value=Converted("price", places=2)),
        note=Rows(Product, key="sku"),
        bins=Rows(bins, key=(bins.c.site, bins.c.sku), value="quantity"),
        routes=Rows(bins, key=("site", "sku"), value="is_routed"),
        tags=Rows(tags),
        tasks=Rows(Job, value={"owner": "worker"}),
        tries=Rows(Job),
    )


shop = sa.MetaData()
stock = sa.Table(
    "stock",
    shop,
    sa.Column("item", sa.Text, primary_key=True),
    sa.Column("quantity", sa.BigInteger, nullable=False),
)
holds = sa.Table(
    "holds",
    shop,
    sa.Column("id", sa.Text, primary_key=True),
    sa.Column("item", sa.Text, nullable=False),
    sa.Column("quantity", sa.BigInteger, nullable=False),
    sa.Column("status", sa.Enum("held", "sold", "released", native_enum=False), nullable=False),
)
shipments = sa.Table(
    "shipments",
    shop,
    sa.Column("id", sa.Text, primary_key=True),
    sa.Column("quantity", sa.BigInteger, nullable=False),
)


def stock_tables(url):
    """The deliveries are not mapped."""
    return unchecked(
        url,
        stock=Rows(stock, value="quantity"),
        holds=Rows(holds),
        shipments=Rows(shipments, value="quantity"),
    )


def created_stock(url):
    shop.create_all(engine_for(url))
    return stock_tables(url)
