"""The commits of calls on models of Django."""

from contextlib import suppress

import django
import pytest
from accordant_runtime import Unknown, operations
from django.conf import settings
from django.db import IntegrityError, connection, transaction

from tests.servers.proxy import Proxy, Rule
from tests.services.mapped.django_bank import bank_models, bank_tables
from tests.services.mapped.support import django_database, module_file, service_in, sql

ANN = "SELECT balance FROM bank_wallet WHERE name = 'ann'"


def store_in(database):
    settings.configure(DATABASES={"default": database}, USE_TZ=True)
    django.setup()
    every = bank_models()
    with connection.schema_editor() as editor:
        for model in every:
            editor.create_model(model)
    for name, balance in ("ann", 10), ("bob", 5):
        every[0].objects.create(name=name, balance=balance)
    return operations(service_in(module_file("bank")).module.StoreOperations, bank_tables(*every))


def lost_replies(url):
    database = django_database(url)
    with Proxy(int(database["PORT"])) as proxy:
        store = store_in(database | {"PORT": proxy.port})
        sql(url, "ALTER TABLE bank_wallet ADD UNIQUE (balance) DEFERRABLE INITIALLY DEFERRED")
        with pytest.raises(IntegrityError):
            store.pay("ann", 5)
        proxy.rules.append(Rule("drop", rb"COMMIT\x00", times=1))
        with pytest.raises(Unknown, match=r"outcome .* is unknown"):
            store.pay("ann", 1)
        assert sql(url, ANN) == [(9,)]

        # A signal's handler may leave a hook, whose error must not pass for a refused commit.
        def with_hook(run, *arguments):
            if connection.in_atomic_block:
                transaction.on_commit(lambda: connection.cursor().execute("SELECT 1 / 0"))
            return run(*arguments)

        with connection.execute_wrapper(with_hook), pytest.raises(Unknown):
            store.pay("ann", 1)
        assert sql(url, ANN) == [(8,)]


def savepoints(url):
    store = store_in(django_database(url))
    transaction.set_autocommit(False)
    for end, balance in (transaction.rollback, 10), (transaction.commit, 9):
        with transaction.atomic(), transaction.atomic():
            assert store.pay("ann", 1)
        with suppress(ZeroDivisionError), transaction.atomic():
            assert store.pay("ann", 2)
            raise ZeroDivisionError
        end()
        assert sql(url, ANN) == [(balance,)]
