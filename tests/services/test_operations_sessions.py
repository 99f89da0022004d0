"""A call expires the outdated objects of a large session, and does not look at the others."""

import pytest
import sqlalchemy as sa
from accordant_runtime import Rows, operations
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column, relationship

from tests.services import test_mapping
from tests.services.mapped.support import built, service_in, unchecked
from tests.services.mapped.with_sqlalchemy import engine_for

pytestmark = pytest.mark.ci

url = test_mapping.url

MANY = 400
SPEC = """\
protocol Racks
service Store:
    load: map int to int
    rack: map int to option int
    public operation fill(id: int): load[id] += 1
    public operation put(code: int, id: int): rack[code] := some id
    public operation take(code: int): rack[code] := none
"""


class Base(DeclarativeBase):
    pass


class Rack(Base):
    __tablename__ = "session_racks"
    id: Mapped[int] = mapped_column(primary_key=True)
    load: Mapped[int] = mapped_column(default=0)
    crates: Mapped[list[Crate]] = relationship(order_by="Crate.code")


class Crate(Base):
    __tablename__ = "session_crates"
    id: Mapped[int] = mapped_column(primary_key=True)
    code: Mapped[int] = mapped_column(unique=True)
    rack: Mapped[int] = mapped_column(sa.ForeignKey(Rack.id))


class Unrelated(Base):
    __tablename__ = "session_others"
    id: Mapped[int] = mapped_column(primary_key=True)


def store_on(session, rack=Rack, crate=Crate):
    tables = unchecked(load=Rows(rack), rack=Rows(crate, key="code"))
    return operations(service_in(built(SPEC)).module.StoreOperations, tables, session)


@pytest.fixture
def session(url):
    engine = engine_for(url)
    if url.startswith("sqlite"):
        sa.event.listen(engine, "connect", lambda one, _: one.execute("PRAGMA foreign_keys = ON"))
    Base.metadata.create_all(engine)
    with Session(engine) as session:
        yield session


@pytest.fixture
def racks(session):
    """Each has its crate loaded, whose code is not its primary key."""
    racks = [Rack(id=at, crates=[Crate(code=1000 + at)]) for at in range(MANY)]
    session.info["others"] = [Unrelated(id=at) for at in range(MANY)]
    session.add_all([*racks, *session.info["others"]])
    session.flush()
    return racks


def codes(rack):
    return [crate.code for crate in rack.crates]


def test_a_call_visits_only_the_objects_that_it_outdates(session, racks, monkeypatch):
    store = store_on(session)
    store.fill(9)
    moved, taken = racks[1].crates[0], racks[3].crates[0]
    expired = []
    with monkeypatch.context() as patch:
        for walk in "keys", "all_states":
            patch.setattr(session.identity_map, walk, None)
        patch.setattr(
            session,
            "expire",
            lambda one, *names, expire=session.expire: (expired.append(one), expire(one, *names)),
        )
        store.fill(0)
        store.put(1001, 2)
        store.take(1003)
        store.put(7, 4)
    assert {*expired} == {*racks[:5], moved, taken}
    assert (racks[0].load, moved.rack) == (1, 2)
    assert [*map(codes, racks[1:5])] == [[], [1001, 1002], [], [7, 1004]]
    assert session.get(Crate, sa.inspect(taken).identity) is None


def test_a_relationship_that_follows_no_key_is_expired_in_every_object(session, racks):
    class Other(DeclarativeBase):
        pass

    class Box(Other):
        __table__ = Crate.__table__.to_metadata(Other.metadata)

    class Shelf(Other):
        __table__ = Rack.__table__.to_metadata(Other.metadata)
        crates = relationship(
            Box,
            primaryjoin=lambda: (Shelf.id == Box.rack) | (Box.code < 10),
            order_by=Box.code,
            viewonly=True,
        )

    try:
        shelf = session.get(Shelf, 0)
        assert codes(shelf) == [1000]
        store_on(session, Shelf, Box).put(7, 4)
        assert (codes(shelf), codes(racks[4])) == ([7, 1000], [7, 1004])
    finally:
        session.close()
        Other.registry.dispose()  # or other tests would have to look for its objects
