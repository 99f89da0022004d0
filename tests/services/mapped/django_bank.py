"""The operations of bank.accord on models of Django, under its test runner."""

import unittest

import django
import pytest
from accordant_runtime import CallRefused, Rows, operations
from django.conf import settings
from django.db import connection, models, transaction
from django.test import TestCase, TransactionTestCase
from django.test.utils import setup_databases, teardown_databases

from tests.services.mapped.support import django_database, module_file, service_in, unchecked


def bank_models():
    def model(name, /, *together, **fields):
        meta = type("Meta", (), {"app_label": "bank", "unique_together": together})
        return type(name, (models.Model,), {"Meta": meta, "__module__": __name__, **fields})

    def text(**options):
        return models.CharField(max_length=40, **options)

    return (
        model("Wallet", name=text(unique=True), balance=models.PositiveIntegerField()),
        model("Done", ref=text(unique=True)),
        model("Closed", name=text(unique=True)),
        model(
            "Entry", ("account", "ref"), account=text(), ref=text(), amount=models.IntegerField()
        ),
    )


def bank_tables(wallet, done, closed, entry):
    return unchecked(
        balance=Rows(wallet, key="name"),
        done=Rows(done, key="ref"),
        closed=Rows(closed, key="name"),
        entries=Rows(entry, key=("account", "ref")),
    )


def main(url):
    database = django_database(url)
    if url.startswith("sqlite"):  # a node needs a file
        database["TEST"] = {"NAME": f"{database['NAME']}.test"}
    else:
        database["TEST"] = {"NAME": f"of_{database['NAME']}"}
    settings.configure(DATABASES={"default": database}, USE_TZ=True)
    django.setup()
    every = bank_models()
    wallets = every[0].objects
    module = service_in(module_file("bank")).module
    store = operations(module.StoreOperations, bank_tables(*every))
    awaited = operations(module.AsyncStoreOperations, bank_tables(*every))
    assert connection.connection is None

    def balances():
        return dict(wallets.values_list("name", "balance"))

    class Inside(TestCase):
        def setUp(self):
            wallets.create(name="ann", balance=10)

        def test_a_call_sees_the_rows_of_the_test_and_leaves_none(self):
            wallets.select_for_update().get(name="ann")
            assert store.move("r", "ann", "bob", 7)
            assert store.visit("100%") == 1
            assert balances() == {"ann": 3, "bob": 7}

        test_again = test_a_call_sees_the_rows_of_the_test_and_leaves_none

        def test_a_view_that_fails_is_not_charged(self):
            with transaction.atomic():
                assert store.pay("ann", 7)
                transaction.set_rollback(True)
            with pytest.raises(CallRefused):
                store.move("r" * 41 if connection.vendor != "sqlite" else 1, "ann", "bob", 1)
            assert balances() == {"ann": 10}

        async def test_an_asynchronous_view(self):
            assert await awaited.pay("ann", 7)
            assert (await wallets.aget()).balance == 3

    class Outside(TransactionTestCase):
        def test_a_call_commits_by_itself(self):
            wallets.create(name="ann", balance=10)
            assert store.pay("ann", 7)
            connection.close()
            assert balances() == {"ann": 3}

        def test_without_autocommit_a_call_waits_for_the_commit(self):
            wallets.create(name="bob", balance=10)
            transaction.set_autocommit(False)
            assert store.pay("bob", 7)
            transaction.rollback()
            transaction.set_autocommit(True)
            assert balances()["bob"] == 10

    made = setup_databases(verbosity=0, interactive=False)
    with connection.schema_editor() as editor:
        for model in every:
            editor.create_model(model)
    suite = unittest.TestSuite(map(unittest.TestLoader().loadTestsFromTestCase, (Inside, Outside)))
    result = unittest.TextTestRunner().run(suite)
    teardown_databases(made, verbosity=0)
    assert (result.wasSuccessful(), result.testsRun) == (True, 6)
