"""Ordinary `TestCase`s of the operations on django-hordak and django-oauth-toolkit."""

import json
from urllib.parse import urlencode

from django.db import transaction
from django.test import RequestFactory, TestCase
from hordak.models import AccountType, Transaction
from moneyed import Money
from oauth2_provider.models import AccessToken, RefreshToken
from oauth2_provider.views import TokenView

from tests.services.mapped.applications import account, books, grant, rotate, user_and_client


class Transfers(TestCase):
    def setUp(self):
        self.ann, self.bob = account("ann"), account("bob")
        bank = account("bank", AccountType.asset)
        assert books.transfer("deposit", bank.pk, self.ann.pk, 100_00, "EUR")

    def pay(self, reference, cents):
        return books.transfer(reference, self.ann.pk, self.bob.pk, cents, "EUR")

    def test_a_transfer_is_made_once_and_never_overdraws(self):
        made = self.pay("rent", 70_50)
        assert self.pay("rent", 70_50) == made
        assert self.pay("food", 29_51) is None
        assert Transaction.objects.get(pk=made).legs.count() == 2
        assert self.ann.get_balance()["EUR"] == Money("29.50", "EUR")

    def test_a_transfer_is_undone_with_its_view(self):
        with transaction.atomic():
            assert self.pay("rent", 100_00)
            transaction.set_rollback(True)
        assert Transaction.objects.count() == 1
        assert self.pay("rent", 100_00)


class Rotations(TestCase):
    def setUp(self):
        self.user, self.application = user_and_client()
        self.old = RefreshToken.objects.get(pk=grant(self.user, self.application))

    def refresh(self, token):
        """Return the answer of the package's own endpoint."""
        data = {"grant_type": "refresh_token", "refresh_token": token}
        data["client_id"] = self.application.client_id
        form = "application/x-www-form-urlencoded"
        request = RequestFactory().post("/token", urlencode(data), form)
        return json.loads(TokenView.as_view()(request).content)

    def test_a_token_is_rotated_once(self):
        new = RefreshToken.objects.get(pk=rotate(self.old.pk))
        assert rotate(self.old.pk) is None
        assert new.token_family == self.old.token_family
        assert new.access_token == AccessToken.objects.get(source_refresh_token=self.old)
        assert AccessToken.objects.count() == 1
        assert self.refresh(self.old.token) == {"error": "invalid_grant"}
        assert "access_token" in self.refresh(new.token)

    def test_a_request_that_fails_later_does_not_burn_the_token(self):
        with transaction.atomic():
            assert rotate(self.old.pk)
            transaction.set_rollback(True)
        assert rotate(self.old.pk)
