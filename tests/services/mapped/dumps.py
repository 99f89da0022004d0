"""Django's commands on a service whose unmapped variables have models."""

import asyncio
import sys
from importlib import import_module
from pathlib import Path

import django
import pytest
from accordant_runtime.services import places
from accordant_runtime.services.checked_reading import CheckedReading
from accordant_runtime.services.connection import ServiceError
from django.conf import settings
from django.core.management import call_command
from django.db import connection

from tests.manual import block
from tests.services.mapped.support import django_database, service_in
from tests.services.test_mapping import together

MODELS = """\
from accordant_runtime import Rows, Tables
from django.db import models

class Wallet(models.Model):
    customer = models.TextField(primary_key=True)
    balance = models.IntegerField()

credit = {file!r}
""" + block("docs/reference/runtime/mapped-tables.md", "python", "add_models")


def check(file, folder, first, second):
    app = Path(folder, "shop")
    app.mkdir()
    (app / "__init__.py").touch()
    (app / "models.py").write_text(MODELS.format(file=file))
    sys.path.insert(0, folder)
    settings.configure(DATABASES={"default": django_database(first)}, INSTALLED_APPS=["shop"])
    django.setup()
    store = import_module("shop.models").store
    service = service_in(file)

    def run(*calls):
        return together(store, *calls, service=service)

    def state():
        reading = CheckedReading(service.module, "Store")
        code = asyncio.run(places.read(reading, store))
        assert not reading.problems
        return code.balance, code.seen, code.count, list(code.log)

    call_command("makemigrations", "shop", verbosity=0)
    call_command("makemigrations", "--check", verbosity=0)
    call_command("migrate", verbosity=0)
    assert run(("pay", "p", "ann"), ("pay", "Q", "ann"), ("pay", "p", "ann")) == [10, 20, 20]
    before = state()
    assert before == ({"ann": 20}, {"p", "Q"}, 2, ["p", "Q"])
    dump = f"{folder}/dump.json"
    call_command("dumpdata", output=dump, verbosity=0)

    connection.close()
    connection.settings_dict.update(django_database(second))
    call_command("migrate", verbosity=0)
    call_command("loaddata", dump, verbosity=0)
    assert state() == before
    assert run(("pay", "p", "ann"), ("latest",), ("paid_by", "ann")) == [20, "Q", 2]

    call_command("flush", interactive=False, verbosity=0)
    assert state() == ({}, set(), 0, [])
    assert run(("latest",), ("pay", "p", "ann"), ("paid_by", "ann")) == [None, 10, 1]

    call_command("flush", interactive=False, verbosity=0)
    call_command("loaddata", dump, verbosity=0)
    assert run(("pay", "Q", "ann"), ("latest",), ("paid_by", "ann")) == [20, "Q", 2]

    call_command("migrate", "shop", "zero", verbosity=0)
    with pytest.raises(ServiceError, match="migrations"):
        run()
