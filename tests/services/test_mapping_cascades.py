"""SQLAlchemy undoes no call through another table: that of a parent row, or of a subclass."""

import pytest
import sqlalchemy as sa
from accordant_runtime import Rows, Tables, operations
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column, relationship

from tests.services import test_mapping
from tests.services.mapped.support import sql
from tests.services.mapped.with_sqlalchemy import engine_for
from tests.services.test_mapping_defaults import seats

url = test_mapping.url


@pytest.mark.regression(only=["sqlite"])
@pytest.mark.ci
@pytest.mark.slow(but=["sqlite"])
def test_a_write_of_another_table_changes_no_mapped_row(url):
    class Base(DeclarativeBase):
        pass

    class Site(Base):
        __tablename__ = "sites"
        id: Mapped[int] = mapped_column(primary_key=True)
        within: Mapped[int | None] = mapped_column(sa.ForeignKey("sites.id", ondelete="CASCADE"))

    class Hall(Base):
        __tablename__ = "halls"
        id: Mapped[int] = mapped_column(primary_key=True)
        site: Mapped[int] = mapped_column(sa.ForeignKey(Site.id, ondelete="CASCADE"))
        seats = relationship("Seat", cascade="all, delete", passive_deletes=True)

    class Seat(Base):
        __tablename__ = "seats"
        name: Mapped[str] = mapped_column(primary_key=True)
        taken: Mapped[bool] = mapped_column(default=False)
        hall: Mapped[int | None] = mapped_column(sa.ForeignKey(Hall.id, ondelete="CASCADE"))
        owner: Mapped[str | None] = mapped_column(sa.ForeignKey("users.name", ondelete="SET NULL"))

    class Box(Seat):
        __tablename__ = "boxes"
        name = mapped_column(sa.ForeignKey(Seat.name, ondelete="CASCADE"), primary_key=True)

    class User(Base):
        __tablename__ = "users"
        name: Mapped[str] = mapped_column(primary_key=True)
        note: Mapped[str | None]

    class Ticket(Base):
        __tablename__ = "tickets"
        name: Mapped[str] = mapped_column(primary_key=True)
        seat: Mapped[str]
        guest: Mapped[str] = mapped_column(sa.ForeignKey(User.name, onupdate="CASCADE"))

    engine = engine_for(url)
    if url.startswith("sqlite"):
        sa.event.listen(engine, "connect", lambda own, _: own.execute("PRAGMA foreign_keys = ON"))
    tables = Tables(engine, taken=Rows(Seat), tickets=Rows(Ticket))
    tables.add_models(seats(), "Store", Base.metadata)
    Base.metadata.create_all(engine)
    sql(
        url,
        "INSERT INTO sites VALUES (1, NULL), (2, 1), (3, 2), (4, 1)",
        "INSERT INTO halls VALUES (1, 3), (2, 3), (3, 3), (4, 4)",
        "INSERT INTO users (name) VALUES ('ann'), ('bob'), ('cat')",
        "INSERT INTO seats VALUES ('a', false, 1, 'cat')",
        "INSERT INTO boxes VALUES ('a')",
    )
    store = operations(seats().StoreOperations, tables, engine)
    assert store.book("t", "a", "ann")
    with Session(engine) as session:

        def delete(*halls):
            for hall in [session.get(Hall, number) for number in halls]:
                session.delete(hall)
            session.flush()

        for write in (
            lambda: delete(1),
            lambda: delete(2, 1),
            lambda: session.execute(sa.delete(Hall)),
            lambda: session.execute(sa.delete(Site).where(Site.id == 1)),
            lambda: session.execute(sa.update(User).filter_by(name="ann").values(name="amy")),
            lambda: session.execute(sa.update(Box), [{"name": "a", "taken": False}]),
        ):
            with pytest.raises(sa.exc.IntegrityError, match="others_may"):
                write()
            session.rollback()
        delete(2)
        session.execute(sa.delete(Site).where(Site.id == 4))
        session.execute(sa.delete(Hall).where(~Hall.seats.any()))
        session.execute(sa.delete(User).filter_by(name="cat"))
        session.get(User, "bob").name = "bo"
        session.get(User, "ann").note = "regular"
        session.commit()
    assert sql(url, "SELECT id FROM halls") == [(1,)]
    assert not store.book("u", "a", "bo")
