"""hordak.accord and oauth.accord on the two packages' models. Importing this sets Django up."""

import json
import os
import secrets
import time
from hashlib import sha256
from pathlib import Path
from uuid import uuid4

import django
from accordant_runtime import Converted, Rows, Tables, operations
from django.core.management import call_command
from django.db import OperationalError, connection, transaction

from tests.services.mapped.support import service_in

django.setup()

from django.contrib.auth.models import User  # noqa: E402
from hordak.models import Account, AccountType, Leg, Transaction  # noqa: E402
from oauth2_provider.models import AccessToken, Application, RefreshToken  # noqa: E402

ROUNDS = 40


def guarded(**variables):
    """The first start creates the triggers."""
    return Tables(**variables).waive("audit", "models")


BOOKS = guarded(
    kinds=Rows(Account, value="type", accept=["save", "delete"], others_may=["insert"]),
    transactions=Rows(Transaction),
    legs=Rows(
        Leg,
        accept=["save"],
        value={"credit": Converted("credit", places=2), "debit": Converted("debit", places=2)},
    ),
)
SECRET = {"secret_token": "token", "secret_checksum": "token_checksum"}
FILLED = ["token_checksum.pre_save", "resource.pre_save"]
ROTATING = ["insert", "update", "delete"]  # as the package's own endpoint does
TOKENS = guarded(
    accesses=Rows(
        AccessToken,
        accept=FILLED,
        others_may=ROTATING,
        value=SECRET
        | {"source": "source_refresh_token", "expires": Converted("expires", truncate=True)},
    ),
    refreshes=Rows(
        RefreshToken,
        accept=FILLED,
        others_may=ROTATING,
        value=SECRET
        | {
            "family": "token_family",
            "access": "access_token",
            "revoked": Converted("revoked", truncate=True),
        },
    ),
)

hordak, oauth = (service_in(os.environ[name]).module for name in ("HORDAK", "OAUTH"))
books = operations(hordak.StoreOperations, BOOKS)
tokens = operations(oauth.StoreOperations, TOKENS)


def secret():
    token = secrets.token_urlsafe()
    return oauth.Secret(token, sha256(token.encode()).hexdigest())


def now():
    return time.time_ns() // 1_000_000


def rotate(old):
    return tokens.rotate(old, "read", secret(), secret(), now(), now() + 3_600_000)


def grant(user, client):
    return tokens.grant(user.pk, client.pk, uuid4(), "read", secret(), secret(), now() + 3_600_000)


def account(name, kind=AccountType.liability):
    return Account.objects.create(name=name, type=kind, currencies=["EUR"])


def user_and_client():
    return User.objects.create(username="ann"), Application.objects.create(
        client_type="public", authorization_grant_type="authorization-code"
    )


def create():
    """Give each of some customers 100 euros, and issue as many pairs of tokens."""
    call_command("migrate", verbosity=0)
    bank, shop = account("bank", AccountType.asset), account("shop")
    user, client = user_and_client()
    rounds = []
    for number in range(ROUNDS):
        customer = account(f"customer {number}")
        assert books.transfer(f"deposit {number}", bank.pk, customer.pk, 100_00, "EUR")
        rounds.append((customer.pk, shop.pk, grant(user, client)))
    print(json.dumps(rounds))


def committed(operation, *arguments):
    """Call an operation in a transaction, again and again until a commit is confirmed."""
    while True:
        try:
            with transaction.atomic():
                result = operation(*arguments)
                time.sleep(0.01)  # so that most kills hit an open transaction
            return result
        except OperationalError:
            connection.close()


def compete(caller, rounds, file):
    """Try to spend 30 euros of each customer and to rotate each token. Log what has committed."""
    with Path(file).open("a", buffering=1) as log:
        for customer, shop, token in json.loads(rounds):
            paid = committed(books.transfer, f"{caller} {customer}", customer, shop, 30_00, "EUR")
            successor = committed(rotate, token)
            print(json.dumps([caller, customer, paid, token, successor]), file=log)


def balances():
    """Print them as hordak computes them."""
    found = {one.name: str(one.get_balance()["EUR"].amount) for one in Account.objects.all()}
    print(json.dumps(found))
