"""Blocks on Django's connections, in a process of their own since Django's settings are global.

python -m tests.atomic.django_program EAST WEST DECISIONS DRIVER
"""

import sys
from contextlib import contextmanager, nullcontext, suppress
from importlib import import_module
from urllib.parse import urlsplit

import django
import pytest
from accordant_runtime.atomic import Aborted, OutcomeUnknown, SplitTransaction, UsageError
from django.conf import settings
from django.core.handlers.base import BaseHandler
from django.db import IntegrityError, connection, connections, models, transaction

from tests.atomic.bank import Bank
from tests.atomic.interrupting import TimeLimit, interrupt, interrupt_everywhere, raising
from tests.manual import block

bank = Bank(*sys.argv[1:4])
driver = sys.argv[4]


def entry(url):
    parts = urlsplit(url)
    return {
        "ENGINE": "django.db.backends.postgresql",
        "NAME": parts.path[1:],
        "USER": parts.username,
        "PASSWORD": parts.password,
        "HOST": parts.hostname,
        "PORT": parts.port,
        "ATOMIC_REQUESTS": True,
        "OPTIONS": {"pool": {"min_size": 1, "max_size": 1}} if driver == "pool" else {},
    }


settings.configure(DATABASES={"default": entry(bank.east), "west": entry(bank.west)})
if driver == "psycopg2":
    with pytest.MonkeyPatch.context() as patch:
        patch.setitem(sys.modules, "psycopg", None)
        assert not import_module("django.db.backends.postgresql.base").is_psycopg3
django.setup()


class Account(models.Model):
    id = models.IntegerField(primary_key=True)
    balance = models.IntegerField()

    class Meta:
        app_label = "bank"
        db_table = "accounts"


databases = bank.databases()
both = (connection, connections["west"])
heard = []


def add(alias, amount):
    Account.objects.using(alias).filter(id=0).update(balance=models.F("balance") + amount)


def move(*_):
    add("default", -1)
    add("west", 1)


def hear():
    heard.append((bank.moved(), any(one.in_atomic_block for one in both)))


@contextmanager
def transfer():
    with databases.transaction(*both) as begun:
        move()
        transaction.on_commit(hear, using="west")
        yield begun


def roll_back():
    with pytest.raises(KeyError), transfer():
        raise KeyError
    with pytest.raises(Aborted, match="duplicate key"), transfer(), suppress(IntegrityError):
        Account.objects.create(id=0, balance=0)
    with pytest.raises(Aborted, match="expected a number"), transfer(), suppress(ValueError):
        Account.objects.create(id=9, balance="many")
    for alias in connections:
        with transfer():
            transaction.set_rollback(True, using=alias)
    with transfer():
        with suppress(IntegrityError), transaction.atomic():
            Account.objects.create(id=0, balance=0)
        transaction.set_rollback(True)
    with pytest.raises(Aborted), transfer() as begun:
        databases.outcome(begun.id)
    with pytest.raises(Aborted, match="closed"), transfer():
        connection.close()
    with pytest.raises(SplitTransaction), transfer(), connection.cursor() as cursor:
        cursor.execute("ROLLBACK")
    with pytest.raises(transaction.TransactionManagementError), transfer():
        transaction.commit()
    assert (bank.moved(), bank.prepared(), heard) == ((0, 0), [], [])


def commit():
    with transfer():
        transaction.on_commit(lambda: 1 / 0)
        transaction.on_commit(hear)
        with suppress(IntegrityError), transaction.atomic():
            transaction.on_commit(hear)
            Account.objects.create(id=0, balance=0)
        with transaction.atomic(using="west"):
            add("west", 5)
            transaction.set_rollback(True, using="west")
    assert heard == [((1, 1), False), ((1, 1), False)]
    with raising(TimeLimit), pytest.raises(OutcomeUnknown, match="TimeLimit"), transfer():
        transaction.on_commit(interrupt, robust=True)
    assert bank.moved() == (2, 2)


def serve():
    @transfer()
    def view(request):
        pass

    with pytest.raises(UsageError, match="non_atomic_requests"):
        BaseHandler().make_view_atomic(view)(None)
    connections.close_all()
    manual = {"Account": Account}
    exec(block("docs/products/atomic-commit.md", "python", "non_atomic_requests"), manual)
    with manual["databases"]:
        assert BaseHandler().make_view_atomic(manual["pay"])(None).status_code == 200
    assert bank.moved() == (32, 32)


with databases:
    roll_back()
    commit()
    serve()
    if driver != "pool":
        interrupt_everywhere(bank, databases, lambda: nullcontext(both), move, TimeLimit, 13)
for one in both:
    one.close()
    one.close_pool()
