"""A Django project without USE_TZ, with a second database and a field that fills itself."""

import asyncio
import os
import time

import django
import pytest
from accordant_runtime import Rows, ServiceError
from django.conf import settings
from django.db import connections, models
from django.db.backends.signals import connection_created

from tests.services.mapped.support import django_database, opened, service_in, sql, unchecked


class Slug(models.TextField):
    def pre_save(self, model_instance, add):
        return "slug"


class Reversed(models.TextField):
    def get_placeholder(self, value, compiler, connection):
        return "reverse(%s)"


def check(file, url):
    databases = {"default": {}, "shop": django_database(url)}
    settings.configure(DATABASES=databases, USE_TZ=False, TIME_ZONE="Asia/Tokyo")
    os.environ["TZ"] = settings.TIME_ZONE  # as Django does for a settings module
    time.tzset()
    django.setup()

    class Delivery(models.Model):
        id = models.TextField(primary_key=True)
        created = models.DateTimeField(auto_now_add=True)

        class Meta:
            app_label = "shop"

    class Named(models.Model):
        id = models.TextField(primary_key=True)
        slug = Slug()

        class Meta:
            app_label = "shop"

    class Secret(models.Model):
        id = Reversed(primary_key=True)

        class Meta:
            app_label = "shop"

    with connections["shop"].schema_editor() as editor:
        editor.create_model(Secret)
        editor.create_model(Delivery)
        editor.create_model(Named)

    async def restock(tables):
        async with opened(service_in(file), tables) as connection:
            await connection.call("restock", ("lamp", "d1", 1))

    for tables, message in (
        (unchecked("shops", deliveries=Rows(Delivery)), "aliases in DATABASES: default, shop"),
        (unchecked(deliveries=Rows(Delivery)), "must be in PostgreSQL or SQLite"),
        (unchecked("shop", deliveries=Rows(Named)), "needs a value for shop_named.slug"),
        (unchecked("shop", deliveries=Rows(Secret)), "shop_secret.id: .* converts values in SQL"),
    ):
        with pytest.raises(ServiceError, match=message):
            asyncio.run(restock(tables))
    asyncio.run(restock(unchecked("shop", deliveries=Rows(Delivery))))
    age = "SELECT abs(extract(epoch FROM now() - created)) < 4 * 3600 FROM shop_delivery"
    assert sql(url, age) == [(True,)], "Tokyo's time was taken for the server's"

    def use_tenant(connection, **_):
        connection.connection.execute("SET search_path = tenant")

    connection_created.connect(use_tenant)
    with pytest.raises(ServiceError, match="no table shop_delivery in the schema tenant"):
        asyncio.run(restock(unchecked("shop", deliveries=Rows(Delivery))))
