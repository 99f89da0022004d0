"""Adapters for tickets.accord, on Django's ORM with the settings of `DJANGO_SETTINGS_MODULE`."""

import django
from django.db import connection, models, transaction

django.setup()


class Ticket(models.Model):
    """The row without a customer has the counter."""

    customer = models.TextField(primary_key=True)
    number = models.IntegerField()

    class Meta:
        app_label = "desk"
        db_table = "tickets"


class Right:
    def __init__(self, node):
        pass

    def counter(self):
        return Ticket.objects.select_for_update().get(customer="")

    def issue(self, customer):
        with transaction.atomic():
            counter = self.counter()
            counter.number += 1
            counter.save()
            Ticket(customer, counter.number).save()
        return counter.number

    def ticket(self, customer):
        found = Ticket.objects.filter(customer=customer).first()
        return found.number if found else 0

    def read_state(self):
        assert connection.settings_dict["NAME"] != "postgres"
        numbers = dict(Ticket.objects.values_list())
        return {"issued": numbers.pop(""), "tickets": numbers}


class NoLock(Right):
    def counter(self):
        return Ticket.objects.get(customer="")
