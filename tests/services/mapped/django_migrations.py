"""Django's migrations on the tables of theatre.accord, while its service is in use."""

import sys
from importlib import import_module, invalidate_caches
from pathlib import Path

import django
import pytest
from accordant_runtime import ServiceError, operations
from django.conf import settings
from django.core.management import call_command
from django.db import IntegrityError

from tests.services.mapped.django_defaults import MODELS
from tests.services.mapped.support import django_database, module_file, service_in

MIGRATION = """\
from django.db import migrations, models, transaction
from django.db.migrations import *

def fill(apps, editor):
    for seat in apps.get_model("shop", "Seat").objects.all():
        seat.label = "window"
        seat.save()

@transaction.atomic
def free(apps, editor):
    apps.get_model("shop", "Seat").objects.update(taken=False)

class Migration(migrations.Migration):
    dependencies = [("shop", "0001_initial")]
    operations = [{}]
"""
WIDEN = 'AlterField("Seat", "name", models.CharField(max_length=80, unique=True))'
"""In SQLite, this copies the table."""


def main(url, folder):
    app = Path(folder, "shop")
    app.mkdir()
    (app / "__init__.py").touch()
    (app / "models.py").write_text(MODELS.format(file=str(module_file("theatre"))))
    sys.path.insert(0, folder)
    sys.dont_write_bytecode = True
    settings.configure(DATABASES={"default": django_database(url)}, INSTALLED_APPS=["shop"])
    django.setup()
    shop = import_module("shop.models")
    module = service_in(module_file("theatre")).module
    store = operations(module.StoreOperations, shop.tables)

    def migrate(*target):
        call_command("migrate", *target, verbosity=0)

    def there_and_back(*steps):
        (app / "migrations/0002_next.py").write_text(MIGRATION.format(", ".join(steps)))
        sys.modules.pop("shop.migrations.0002_next", None)
        invalidate_caches()
        migrate()
        migrate("shop", "0001")
        is_guarded()

    def is_guarded():
        with pytest.raises(IntegrityError, match=r"shop_seat\.taken"):
            shop.Seat.objects.update(taken=False)
        assert not store.book("u", "a", "bob")

    call_command("makemigrations", "shop", verbosity=0)
    migrate()
    assert store.book("t", "a", "ann")
    is_guarded()

    shop.tables.drop_triggers(module, "Store")  # as in the database of an earlier release
    with pytest.raises(ServiceError, match="Run `migrate`"):
        store.book("u", "b", "ann")
    migrate()
    is_guarded()

    there_and_back(WIDEN, "RunPython(fill, fill)")
    assert shop.Seat.objects.get().label == "window"
    with pytest.raises(IntegrityError, match=r"shop_seat\.taken"):
        there_and_back(WIDEN, "RunPython(free)")
    is_guarded()
    there_and_back('RenameField("Seat", "taken", "booked")')
    # Without a unique key the mapping does not fit, so the table keeps its earlier triggers.
    with pytest.raises(IntegrityError, match=r"shop_seat\.taken"):
        there_and_back(
            'AlterField("Seat", "name", models.CharField(max_length=40))',
            'RemoveField("Voucher", "seat")',
            "RunPython(free)",
        )
    there_and_back('RenameModel("Guest", "Visitor")', 'RemoveField("Visitor", "credit")')

    shop.tables.waive("guard")
    assert shop.Seat.objects.update(taken=False) == 1
    assert shop.Ticket.objects.create(name="v", seat="c").pk
    migrate("shop", "zero")
