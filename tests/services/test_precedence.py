"""The SQL with which a type reads its column is one operand of a condition."""

import sqlite3
from contextlib import closing

import pytest
import sqlalchemy
from accordant_runtime.services.mapping.models import Field, Kind
from accordant_runtime.services.mapping.orms.sqlalchemy_statements import SQLAlchemyBuilder, same
from accordant_runtime.services.mapping.statements import Infix, Select, Term
from sqlalchemy.dialects import sqlite

ONE = sqlalchemy.literal_column("1")
READERS = {
    "or": lambda column: sqlalchemy.or_(column > ONE, column < ONE),
    "and": lambda column: sqlalchemy.and_(column > ONE, column != ONE),
    "difference": lambda column: column - ONE,
    "label": lambda column: (column - ONE).label("less"),
}


@pytest.mark.parametrize(("operator", "operand"), [("IS", "NULL"), ("IS NOT", "NULL"), ("*", "0")])
@pytest.mark.parametrize("reader", READERS)
def test_a_column_expression_is_one_operand(reader, operator, operand):
    class Computed(sqlalchemy.TypeDecorator):
        impl = sqlalchemy.Integer
        cache_ok = True

        def column_expression(self, column):
            return READERS[reader](column)

    field = Field(
        column="a",
        source=sqlalchemy.Column("a", Computed),
        kind=Kind.INTEGER,
        to_driver=same,
        from_driver=lambda _: same,
        uses_sql=True,
    )
    builder = SQLAlchemyBuilder(sqlite.dialect(paramstyle="format"), {}, None, "t", ["a"])
    text, _ = builder.build(Select((field, Infix(field, operator, Term(operand)))))
    with closing(sqlite3.connect(":memory:")) as database:
        rows = database.execute(f"WITH t (a) AS (VALUES (NULL), (0), (1), (2)) {text}").fetchall()
        assert len(rows) == 4
        for value, found in rows:
            assert database.execute(f"SELECT ? {operator} {operand}", [value]).fetchone() == (
                found,
            )
