"""Models of Django that convert in SQL, and have odd names. A process can call `check` once."""

import asyncio

import django
import pytest
from accordant_runtime import Rows, ServiceError
from accordant_runtime.services.connection import CallRefused
from django.conf import settings
from django.db import connection, models
from django.db.models.functions import Concat, Upper

from tests.services.mapped.support import django_database, opened, service_in, sql, unchecked


class Marked(models.TextField):
    """It is stored in upper case after a `%`, and read in lower case."""

    def get_placeholder(self, value, compiler, connection):
        return "'%%' || upper(%s)"

    def select_format(self, compiler, sql, params):
        return f"lower(substr({sql}, %s))", [*params, 2]


class Versioned(Marked):
    """It has a method for each version of Django, and they differ."""

    def get_placeholder(self, value, compiler, connection):
        return "'5' || upper(%s)"

    def get_placeholder_sql(self, value, compiler, connection):
        text, parameters = compiler.compile(value) if hasattr(value, "as_sql") else ("%s", [value])
        return f"%s || upper({text})", ["6", *parameters]


def check(file, url):
    settings.configure(DATABASES={"default": django_database(url)}, USE_TZ=True)
    django.setup()

    class Item(models.Model):
        id = models.TextField(primary_key=True, db_column="the id")
        kept = Marked(null=True)
        stock = models.IntegerField(db_column="in %%s")
        name = Marked(default="new")
        note = Versioned(default="n")
        code = models.TextField(default=Upper(Concat(models.Value("a%"), models.Value("b"))))

        class Meta:
            app_label = "shop"
            db_table = "kept"  # as one of its columns
            ordering = ("-name",)

    async def main():
        tables = unchecked(kept=Rows(Item), stock=Rows(Item))
        async with opened(service_in(file), tables) as store:
            assert await store.call("get", ("old",)) == "y"
            await store.call("put", ("a", "x"))
            assert await store.call("add", ("a", 2)) == 2
            await store.call("put", ("old", "z"))
            assert [await store.call("has", (one,)) for one in "xyz"] == [True, False, True]
            with pytest.raises(CallRefused, match=r"kept\.kept does not keep"):
                await store.call("put", ("a", "X"))
        with pytest.raises(ServiceError, match=r"kept\.name: .* another column as the key"):
            async with opened(service_in(file), unchecked(stock=Rows(Item, key="name"))):
                pass

    columns = (
        '"the id" text PRIMARY KEY NOT NULL, kept text, "in %s" int, name text UNIQUE, code text'
    )
    sql(url, f"CREATE TABLE kept ({columns}, note text)")
    Item.objects.create(id="old", kept="y", stock=0, name="old")
    connection.close()
    asyncio.run(main())
    rows = sql(url, "SELECT * FROM kept ORDER BY 1")
    assert rows == [("a", "%X", 2, "%NEW", "A%B", "6N"), ("old", "%Z", 0, "%OLD", "A%B", "6N")]
    assert Item.objects.get(id="a").kept == "x"
