"""A deletion leaves no rows that a relationship would give to the next row with that key."""

import pytest
import sqlalchemy as sa
from accordant_runtime import CallRefused, Rows, ServiceError, operations
from sqlalchemy.orm import backref, declarative_base, relationship

from tests.services import test_mapping
from tests.services.mapped.support import built, service_in, sql, unchecked
from tests.services.mapped.with_sqlalchemy import engine_for

pytestmark = pytest.mark.ci

url = test_mapping.url

SPEC = """\
protocol Docs
service Store:
    docs: set int
    public operation remove(id: int): docs -= id
"""
JOIN = "Doc.id == foreign(Note.doc)"
THROUGH = {
    "secondary": "links",
    "primaryjoin": "Note.id == foreign(links.c.note)",
    "secondaryjoin": "Doc.id == foreign(links.c.doc)",
}
LINKS = {
    "parent": ("Doc", "Note", {"primaryjoin": JOIN}),
    "child": ("Note", "Doc", {"primaryjoin": JOIN}),
    "backref": ("Note", "Doc", {"primaryjoin": JOIN, "backref": "notes"}),
    "secondary": ("Note", "Doc", THROUGH),
    "tree": ("Doc", "Doc", {"primaryjoin": "Doc.id == remote(foreign(Doc.above))"}),
}


@pytest.fixture
def file(tmp_path):
    return f"sqlite:///{tmp_path}/app.db"


class Docs:
    """New models with a relationship. With `keys`, their columns have foreign keys."""

    def __init__(self, owner, target, options, *, keys=False):
        def referring(name):
            return sa.Column(name, sa.Integer, *([sa.ForeignKey("docs.id")] if keys else []))

        self.base = declarative_base()

        class Doc(self.base):
            __tablename__ = "docs"
            id = sa.Column(sa.Integer, primary_key=True, autoincrement=False)
            above = referring("above")

        class Note(self.base):
            __tablename__ = "notes"
            id = sa.Column(sa.Integer, primary_key=True)
            doc = referring("doc")
            author = sa.Column(sa.ForeignKey(Doc.id))  # which protects no other column

        sa.Table("links", self.base.metadata, sa.Column("note", sa.Integer), referring("doc"))
        self.models = {"Doc": Doc, "Note": Note}
        self.models[owner].related = relationship(target, **options)

    def create(self, url):
        self.base.metadata.create_all(engine_for(url))
        sql(url, "INSERT INTO docs (id) VALUES (1)")
        return self

    def remove(self, url, way="operations"):
        engine = engine_for(url)
        if url.startswith("sqlite"):
            sa.event.listen(engine, "connect", lambda c, _: c.execute("PRAGMA foreign_keys = ON"))
        service = service_in(built(SPEC))
        tables = unchecked(engine, docs=Rows(self.models["Doc"]))
        if way == "node":
            test_mapping.together(tables, ("remove", 1), service=service)
        else:
            operations(service.module.StoreOperations, tables, engine).remove(1)
        assert sql(url, "SELECT id FROM docs") == []


@pytest.mark.regression
@pytest.mark.parametrize("configured", [False, True], ids=["unconfigured", "configured"])
@pytest.mark.parametrize("link", LINKS)
def test_a_relationship_without_a_foreign_key_refuses_deletions(file, link, configured):
    docs = Docs(*LINKS[link]).create(file)
    if configured:
        docs.base.registry.configure()
    with pytest.raises(ServiceError, match=r"\.(related|notes) .* foreign key"):  # either side
        docs.remove(file)
    assert sa.inspect(docs.models["Doc"]).configured == configured
    docs.base.registry.configure()


@pytest.mark.regression
def test_a_node_is_refused_too(url):
    with pytest.raises(ServiceError, match=r"Doc\.related .* foreign key"):
        Docs(*LINKS["parent"]).create(url).remove(url, "node")


@pytest.mark.parametrize("link", LINKS)
def test_a_foreign_key_allows_deletions(file, link):
    Docs(*LINKS[link], keys=True).create(file).remove(file)


@pytest.mark.regression
def test_only_the_foreign_key_in_the_database_counts(url):
    Docs(*LINKS["parent"]).create(url)
    with pytest.raises(ServiceError, match=r"no foreign key on notes\.doc in the database"):
        Docs(*LINKS["parent"], keys=True).remove(url)
    sql(url, *(f"DROP TABLE {name}" for name in ("links", "notes", "docs")))
    Docs(*LINKS["parent"], keys=True).create(url)
    Docs(*LINKS["parent"]).remove(url)


@pytest.mark.regression
def test_the_children_of_a_row_that_the_database_deletes_count_too(url):
    docs = Docs(*LINKS["parent"], keys=True)
    [key] = docs.models["Note"].__table__.c.doc.foreign_keys
    key.constraint.ondelete = "CASCADE"

    class Reply(docs.base):
        __tablename__ = "replies"
        id = sa.Column(sa.Integer, primary_key=True)
        to = sa.Column(sa.Integer)
        note = relationship("Note", primaryjoin="Note.id == foreign(Reply.to)")

    with pytest.raises(ServiceError, match=r"Reply\.note has no foreign key"):
        docs.create(url).remove(url)


@pytest.mark.regression
def test_a_relationship_to_a_class_that_is_not_imported_refuses_deletions(file):
    with pytest.raises(CallRefused, match="import all models"):
        Docs("Doc", "Draft", {}).create(file).remove(file)


def test_rows_that_are_only_viewed_may_stay(file):
    Docs("Doc", "Note", {"primaryjoin": JOIN, "viewonly": True}).create(file).remove(file)


def test_a_row_that_only_refers_to_another_can_be_deleted(file):
    Docs("Doc", "Note", {"primaryjoin": "foreign(Doc.above) == Note.id"}).create(file).remove(file)


@pytest.mark.regression
def test_a_backref_that_cascades_upwards_refuses_deletions(file):
    upwards = backref("note", cascade="all")
    docs = Docs("Note", "Doc", {"primaryjoin": "foreign(Doc.above) == Note.id", "backref": upwards})
    with pytest.raises(ServiceError, match=r"Doc\.note cascades deletions"):
        docs.create(file).remove(file)
