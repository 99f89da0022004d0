"""Models of Django with rules of their own. A process can call one of these functions, once."""

import asyncio
import datetime
import sys
from types import ModuleType

import django
import pytest
from accordant_runtime import Rows, ServiceError
from accordant_runtime.payloads import pack
from accordant_runtime.services.connection import CallRefused
from django.conf import settings
from django.db import connection, models
from django.db.backends.postgresql import base

from tests.services.mapped.support import django_database, opened, service_in, sql, unchecked

NOON = datetime.datetime.fromisoformat("2027-07-01 12:00")


def model(name, parent=models.Model, options=None, **fields):
    if parent is models.Model:
        fields.setdefault("id", models.TextField(primary_key=True))
    meta = type("Meta", (), {"app_label": "mapped", **(options or {})})
    made = type(name, (parent,), {**fields, "Meta": meta, "__module__": __name__})
    with connection.schema_editor() as editor:
        editor.create_model(made)
    return made


def run(file, tables, *calls, log=None):
    async def main():
        async with opened(service_in(file), tables, log) as store:
            return [await store.call(name, tuple(rest)) for name, *rest in calls]

    return asyncio.run(main())


def in_sqlite(values, shop, url):
    database = django_database(url) | {"OPTIONS": {}}
    settings.configure(
        DATABASES={"default": database},
        INSTALLED_APPS=[__package__, "django.contrib.contenttypes"],
        USE_TZ=False,
        TIME_ZONE="Asia/Tokyo",
    )
    django.setup()

    digits = models.CheckConstraint(name="digits", condition=models.Q(kept__regex="^[0-9]+$"))
    room = model("Room", options={"constraints": [digits]}, kept=models.TextField())
    assert run(values, unchecked(kept=Rows(room)), ("put", "a", "7"), ("get", "a")) == [None, "7"]
    with pytest.raises(CallRefused, match="digits"):
        run(values, unchecked(kept=Rows(room)), ("put", "a", "x"))

    local = model("Local", stock=models.DateTimeField())
    with pytest.raises(ServiceError, match=r"local\.stock: .* local times there \(Asia/Tokyo\)"):
        run(shop, unchecked(stock=Rows(local)))

    cafe = model("Cafe", model("Place"))
    guarded = model("Guarded")
    model("Guard", to=models.ForeignKey(guarded, models.PROTECT, db_constraint=False))
    for rows, reason in (Rows(cafe), "Cafe inherits from Place"), (Rows(guarded), "rows of Guard"):
        with pytest.raises(ServiceError, match=f"`leave` removes from `open`, but .*{reason}"):
            run(shop, unchecked(open=rows))

    from django.contrib.contenttypes.fields import GenericRelation

    class Tagged(model("Plain")):
        tags = GenericRelation(room)

        class Meta:
            app_label = "mapped"
            proxy = True

    with pytest.raises(ServiceError, match=r"`leave` removes from `open`, but .*rows of Room"):
        run(shop, unchecked(open=Rows(Tagged)))

    class Status(models.TextChoices):
        QUEUED = "q", "Waiting"
        DONE = "d", "Over"

    class Misleading(models.TextChoices):
        QUEUED = "1", "Done"
        DONE = "2", "Queued"

    def jobs(name, choices):
        status = models.TextField(choices=choices)
        changed = models.DateTimeField(auto_now=True)
        return model(name, status=status, due=models.BigIntegerField(), changed=changed, save=None)

    with pytest.raises(ServiceError, match="say which of its values stands for each member"):
        run(shop, unchecked(tasks=Rows(jobs("Swapped", Misleading))))
    job = jobs("Job", Status)
    job.objects.bulk_create([job(id="a", status="q", due=0)])
    job.objects.update(changed=NOON.replace(year=2001))
    with pytest.raises(ServiceError, match=r"accept=\['save'\]"):
        run(shop, unchecked(tasks=Rows(job)))
    assert run(shop, unchecked(tasks=Rows(job, accept=["save"])), ("take",)) == ["a"]
    assert (job.objects.get().status, job.objects.get().changed.year > 2001) == ("d", True)


def without_default_database(shop, url):
    settings.configure(DATABASES={"default": {}, "other": django_database(url)})
    django.setup()
    sql(url, "CREATE TABLE items (id text PRIMARY KEY, stock int, channel text DEFAULT 'web')")

    class Item(models.Model):
        id = models.TextField(primary_key=True)
        stock = models.IntegerField()
        channel = models.TextField(db_default="web")

        class Meta:
            app_label = "mapped"
            db_table = "items"

    assert run(shop, unchecked("other", stock=Rows(Item)), ("add", "a", 1)) == [1]
    assert sql(url, "SELECT * FROM items") == [("a", 1, "web")]


def in_postgresql(values, url):
    sys.modules["mydbengine"] = ModuleType("mydbengine")
    sys.modules["mydbengine.base"] = backend = ModuleType("mydbengine.base")
    backend.DatabaseWrapper = type("DatabaseWrapper", (base.DatabaseWrapper,), {})
    sql(url, "CREATE EXTENSION hstore")
    settings.configure(
        DATABASES={"default": django_database(url) | {"ENGINE": "mydbengine"}},
        INSTALLED_APPS=["django.contrib.postgres"],
        USE_TZ=False,
        TIME_ZONE="Europe/Berlin",
    )
    django.setup()
    from django.contrib.postgres.fields import HStoreField

    cases = {
        HStoreField: {"a": "b"},
        models.GenericIPAddressField: "192.0.2.1",
        models.DateTimeField: NOON,
    }
    for field, value in cases.items():
        rows = model(f"With{field.__name__}", kept=field())
        rows.objects.create(id="old", kept=value)
        calls = ("get", "old"), ("has", pack(value)), ("put", "new", pack(value))
        assert run(values, unchecked(kept=Rows(rows)), *calls) == [pack(value), True, None]
        assert rows.objects.get(id="new").kept == value
        sql(url, f"DROP TABLE {rows._meta.db_table}")

    times = model("Times", kept=models.DateTimeField())
    times.objects.create(id="a", kept=NOON)
    sql(url, *(f"DROP TABLE {name} CASCADE" for (name,) in sql(url, OWN_TABLES)))
    moment = NOON.replace(hour=10, tzinfo=datetime.UTC).timestamp() * 1000
    assert run(values, unchecked(price=Rows(times, value="kept")), ("cost", "a")) == [moment]


OWN_TABLES = "SELECT quote_ident(tablename) FROM pg_tables WHERE tablename LIKE 'values%'"
