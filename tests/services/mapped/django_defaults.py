"""Ordinary use of Django beside the operations of theatre.accord, with the default settings."""

import asyncio
import json
import sys
import time
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from importlib import import_module
from pathlib import Path

import django
import pytest
from accordant_runtime import CallRefused, RequestError, ServiceError, Tables, operations, start
from django.apps import apps
from django.conf import settings
from django.core.management import call_command
from django.db import DatabaseError, IntegrityError, connection, transaction
from django.db.models import F, signals
from django.forms import modelform_factory
from django.test import Client

from tests.services.mapped.support import django_database, module_file, service_in, sql

MODELS = """\
from accordant_runtime import Rows, Tables
from django.db import models

class Hall(models.Model):
    pass

class Seat(models.Model):
    name = models.CharField(max_length=40, unique=True)
    label = models.CharField(max_length=40, blank=True)
    taken = models.BooleanField(default=False)
    hall = models.ForeignKey(Hall, models.CASCADE, null=True, blank=True)

class Box(Seat):
    pass

class Ticket(models.Model):
    name = models.CharField(max_length=40, unique=True)
    seat = models.CharField(max_length=40)
    guest = models.CharField(max_length=40)

class SoftTicket(Ticket):
    class Meta:
        proxy = True

    def delete(self):
        pass

class Voucher(models.Model):
    name = models.CharField(max_length=40, unique=True)
    seat = models.CharField(max_length=40)
    guest = models.JSONField()

class Guest(models.Model):
    name = models.CharField(max_length=40, unique=True)
    credit = models.IntegerField(default=0)

tables = Tables(
    taken=Rows(Seat, key="name"), tickets=Rows(Ticket, key="name"), credit=Rows(Guest, key="name")
)
tables.add_models({file!r}, "Store", "shop")
"""
URLS = """\
from django.contrib import admin
from django.urls import path
from shop.models import Seat, Ticket

admin.site.register([Seat, Ticket])
urlpatterns = [path("admin/", admin.site.urls)]
"""


def set_up(url, folder):
    app = Path(folder, "shop")
    app.mkdir()
    (app / "__init__.py").touch()
    (app / "models.py").write_text(MODELS.format(file=str(module_file("theatre"))))
    (app / "urls.py").write_text(URLS)
    sys.path.insert(0, folder)
    others = ("admin", "auth", "contenttypes", "sessions", "messages")
    settings.configure(
        DATABASES={"default": django_database(url)},
        INSTALLED_APPS=["shop", *(f"django.contrib.{name}" for name in others)],
        MIGRATION_MODULES=dict.fromkeys(others),
        MIDDLEWARE=[
            "django.contrib.sessions.middleware.SessionMiddleware",
            "django.contrib.auth.middleware.AuthenticationMiddleware",
            "django.contrib.messages.middleware.MessageMiddleware",
        ],
        ROOT_URLCONF="shop.urls",
        ALLOWED_HOSTS=["testserver"],
        SECRET_KEY="x",
    )
    django.setup()
    call_command("migrate", run_syncdb=True, verbosity=0)
    return import_module("shop.models")


def main(url, folder):
    shop = set_up(url, folder)
    module = service_in(module_file("theatre")).module
    store = operations(module.StoreOperations, shop.tables)
    for check in stale_objects, origins, other_writes, forms, restores:
        check(shop, store)
        call_command("flush", interactive=False, verbosity=0)
    dumps(shop, store, folder)
    code_of_models(shop, module)
    if url.startswith("sqlite"):
        lost_transactions(shop, store, url)
    submitted_requests(shop, module, folder)
    nodes(shop, module)


@contextmanager
def refused(advice="others_may"):
    with pytest.raises(IntegrityError, match=advice), transaction.atomic():
        yield


def stopped(advice):
    return pytest.raises(ServiceError, match=advice)


def stale_objects(shop, store):
    seats = shop.Seat.objects
    created = seats.create(name="a")
    with transaction.atomic():
        loaded = seats.select_for_update().get()
        assert store.book("t", "a", "ann")
        for seat in created, loaded, seats.only("label").get():
            seat.label = "window"
            seat.save()
    assert [*seats.values_list("label", "taken")] == [("window", True)]
    with refused():
        loaded.save(update_fields=["taken"])
    loaded.refresh_from_db()
    loaded.save(update_fields=["taken"])
    loaded.taken = False
    with refused():
        loaded.save()
    with pytest.raises(IntegrityError):
        asyncio.run(loaded.asave())
    with refused():
        shop.Seat(pk=loaded.pk, name="a").save()
    ticket = shop.Ticket.objects.get()
    store.cancel("t")
    with refused("create a row"):
        ticket.save()
    assert not shop.Ticket.objects.exists()
    assert not store.book("u", "a", "bob")
    loaded.pk, loaded.name = None, "copy"
    loaded.save()
    (numbered := shop.Seat(pk=77, name="numbered")).save()
    assert seats.count() == 3
    assert store.book("n", "numbered", "ann")
    numbered.save()
    assert seats.get(pk=77).taken
    other = seats.get(name="copy")
    seats.filter(name="copy").delete()
    other.pk, other.name = 77, "numbered"
    with refused():
        other.save()


def origins(shop, store):
    """However an object was made, its `save` neither fails nor undoes a call."""
    seats = shop.Seat.objects
    assert store.top_up("p", "ann", 1)
    for others_may in ["update"], []:
        store = mapping(shop, taken={"others_may": others_may})
        deferred, bulk, child = (f"{name}{len(others_may)}" for name in "abc")
        seats.create(name=deferred)
        for seat in (
            seats.defer("hall").get(name=deferred),
            *seats.bulk_create([shop.Seat(name=bulk)]),
            shop.Box.objects.get(pk=shop.Box.objects.create(name=child).pk).seat_ptr,
        ):
            assert store.book(seat.name, seat.name, "ann")
            seat.label = "window"
            seat.save()
    assert [*seats.values_list("label", "taken")] == [("window", True)] * 6
    with refused():
        seat.save(update_fields=["taken"])

    mapping(shop, tickets={"model": shop.Voucher, "others_may": ["insert", "update"]})
    vouchers = shop.Voucher.objects
    voucher = vouchers.create(name="v", guest=[1])
    vouchers.update(guest=[2])
    voucher.save()
    assert vouchers.get().guest == [2]
    voucher.guest.append(3)
    voucher.save()
    assert vouchers.get().guest == [1, 3]
    voucher = shop.Voucher(name="w", guest=[])
    for change in voucher.guest.append, voucher.guest.remove:
        change(1)
        voucher.save()
    assert vouchers.get(name="w").guest == []
    mapping(shop)


def other_writes(shop, store):
    seats = shop.Seat.objects
    empty, hall = shop.Hall.objects.create(), shop.Hall.objects.create()
    [stale] = seats.bulk_create([shop.Seat(name="a", hall=hall)])
    assert store.book("t", "a", "ann")
    upsert = {"update_conflicts": True, "unique_fields": ["name"]}
    for write in (
        lambda: seats.bulk_update([stale], ["label", "taken"]),
        lambda: seats.update(taken=False),
        lambda: seats.update(name=F("label")),
        lambda: seats.update_or_create(name="a", defaults={"taken": False}),
        lambda: seats.bulk_create([shop.Seat(name="a")], update_fields=["taken"], **upsert),
        lambda: shop.SoftTicket.objects.update(seat="b"),
        lambda: shop.Ticket.objects.create(name="u", seat="a"),
        lambda: shop.Guest.objects.bulk_create([shop.Guest(name="bob", credit=-1)]),
        stale.delete,
        seats.all().delete,
        hall.delete,
    ):
        with refused():
            write()
    empty.delete()
    assert seats.bulk_update([stale], ["label"]) == seats.update(label="aisle") == 1
    assert seats.filter(name="none").update(taken=True) == 0
    seats.update_or_create(name="a", defaults={"label": "window"})
    assert [*seats.values_list("label", "taken")] == [("window", True)]

    mapping(shop, taken={"others_may": ["delete"]})
    with refused():
        seats.update(taken=False)
    store = mapping(shop, taken={"others_may": ["update", "delete"]})
    seats.update(taken=False)
    loaded = seats.get()
    assert store.book("u", "a", "ann")
    loaded.save()
    assert seats.get().taken
    for taken in True, False:
        loaded.taken = taken
        loaded.save()
        assert seats.get().taken is taken
    first, second = seats.get(), seats.get()
    second.taken = True
    second.save()
    first.taken = False  # as it has loaded it
    first.save()
    assert not seats.get().taken
    stale = seats.get()
    assert store.book("v", "a", "ann")
    modelform_factory(shop.Seat, fields=["taken", "label"])({"label": "x"}, instance=stale).save()
    stale.full_clean()
    stale.save()
    assert seats.get().taken
    mapping(shop)
    stale.taken = False
    with refused():
        stale.save()
    mapping(shop, taken={"others_may": ["delete"]})
    seats.all().delete()
    mapping(shop)


def mapping(shop, **options):
    rows = shop.tables.variables.items()
    tables = Tables(**{name: replace(one, **options.get(name, {})) for name, one in rows})
    module = service_in(module_file("theatre")).module
    tables.create_triggers(module, "Store")
    return operations(module.StoreOperations, tables)


def forms(shop, store):
    from django.contrib import admin
    from django.contrib.auth.models import User

    seat = shop.Seat.objects.create(name="a")
    assert store.book("t", "a", "ann")
    posted = {"name": "a", "label": "aisle"}  # from a form that was opened while the seat was free
    with refused("read-only"):
        modelform_factory(shop.Seat, fields="__all__")(
            posted, instance=shop.Seat.objects.get()
        ).save()
    client = Client()
    client.force_login(User.objects.create_superuser("admin"))
    address = f"/admin/shop/seat/{seat.pk}/change/"
    with refused("read-only"):
        client.post(address, posted)
    admin.site.get_model_admin(shop.Seat).readonly_fields = ["taken"]
    assert client.post(address, posted).status_code == 302
    with refused("create a row"):
        client.post("/admin/shop/ticket/add/", {"name": "u", "seat": "a", "guest": "bob"})
    assert [*shop.Seat.objects.values_list("label", "taken")] == [("aisle", True)]


def restores(shop, store):
    assert store.top_up("p", "ann", 1)
    with transaction.atomic():
        savepoint = transaction.savepoint()
        assert store.top_up("q", "ann", 1)
        transaction.savepoint_rollback(savepoint)
    with connection.cursor() as cursor:
        cursor.execute("CREATE TABLE backup AS SELECT * FROM seats__store")
        assert store.top_up("q", "ann", 1)
        cursor.execute("DELETE FROM seats__store")
        cursor.execute("INSERT INTO seats__store SELECT * FROM backup")
    with stopped("as after a restore"):
        store.top_up("r", "ann", 1)


def dumps(shop, store, folder):
    assert store.top_up("p", "ann", 100)
    call_command("dumpdata", "shop", output=f"{folder}/dump.json", verbosity=0)
    call_command("flush", interactive=False, verbosity=0)
    assert store.top_up("p", "bob", 1)
    call_command("flush", interactive=False, verbosity=0)
    call_command("loaddata", f"{folder}/dump.json", verbosity=0)
    assert not store.top_up("p", "ann", 100)
    assert shop.Guest.objects.get().credit == 100

    rows = json.loads(Path(folder, "dump.json").read_text())
    Path(folder, "dump.json").write_text(json.dumps(rows[::-1]))  # as with a later app's models
    call_command("flush", interactive=False, verbosity=0)
    with transaction.atomic():
        call_command("loaddata", f"{folder}/dump.json", verbosity=0)
        with refused():
            shop.Guest.objects.update(credit=0)
    assert store.top_up("r", "ann", 1)
    with refused():
        call_command("loaddata", f"{folder}/dump.json", verbosity=0)


def code_of_models(shop, module):
    with stopped(r"`cancel` removes from `tickets`.*accept=\['delete'\]"):
        mapping(shop, tickets={"model": shop.SoftTicket}).cancel("t")
    accepted = mapping(shop, tickets={"model": shop.SoftTicket, "accept": ["delete"]})
    assert accepted.book("t", "a", "ann")
    accepted.cancel("t")
    assert not shop.Ticket.objects.exists()

    def receive(**_):
        raise AssertionError

    signals.post_save.connect(receive, shop.Seat)
    with stopped(r"accept=\['post_save'\]"):
        mapping(shop).book("u", "b", "ann")
    assert mapping(shop, taken={"accept": ["post_save"]}).book("u", "b", "ann")
    signals.post_save.disconnect(receive, shop.Seat)


def lost_transactions(shop, store, url):
    sql(
        url,
        "CREATE TRIGGER barred BEFORE INSERT ON shop_ticket WHEN NEW.guest = 'eve' "
        "BEGIN SELECT RAISE(ROLLBACK, 'barred'); END",
    )

    @transaction.atomic
    def view():
        assert store.book("v", "c", "ann")
        with pytest.raises((CallRefused, DatabaseError)):
            store.book("w", "d", "eve")

    with stopped("repeat it"):
        view()
    assert store.book("v", "c", "ann")


def submitted_requests(shop, module, folder):
    """A waiting request goes with a flush, and a dump brings it into a newly migrated table."""
    desk = partial(start, module, role="Desk", services={"Store": shop.tables})
    model = apps.get_model("shop", "SeatsDeskRequests")
    with desk() as node, transaction.atomic():
        node.submit(module.Pay("s", "dan"), connection)
        model.objects.update(set_aside=True)  # so that it stays
    call_command("dumpdata", "shop", output=f"{folder}/dump.json", verbosity=0)
    call_command("flush", interactive=False, verbosity=0)
    assert not model.objects.exists()
    with connection.schema_editor() as editor:
        editor.delete_model(model)
        editor.create_model(model)
    call_command("loaddata", f"{folder}/dump.json", verbosity=0)
    assert model.objects.update(set_aside=False) == 1
    with desk():
        while model.objects.exists():
            time.sleep(0.02)
    assert shop.Guest.objects.get(name="dan").credit == 100


def nodes(shop, module):
    with start(module, role="Desk", services={"Store": shop.tables}) as desk:
        request = module.Pay("q", "cat")
        with transaction.atomic(), pytest.raises(RequestError, match="nothing was sent"):
            desk.call(request, module.Paid)
        answers = []
        with transaction.atomic():
            transaction.on_commit(lambda: answers.append(desk.call(request, module.Paid).ok))
        assert answers == [True]
