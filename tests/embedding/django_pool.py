"""A Django program with a pool of two connections; test_django_adapters.py runs it."""

import sys

if sys.argv[3] == "gevent":
    from gevent import monkey

    monkey.patch_all()

import asyncio
import os
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from types import SimpleNamespace
from urllib.parse import unquote, urlsplit

import django
from accordant_runtime import HostOptions, TaskEnded, start
from asgiref.local import Local
from asgiref.sync import ThreadSensitiveContext, async_to_sync, sync_to_async
from django.conf import settings
from django.db import connection, models

url = urlsplit(sys.argv[2])
database = {
    "ENGINE": "django.db.backends.postgresql",
    "NAME": url.path[1:],
    "USER": url.username,
    "PASSWORD": unquote(url.password),
    "HOST": url.hostname,
    "PORT": url.port,
    "OPTIONS": {"pool": {"min_size": 2, "max_size": 2, "timeout": 10}},
}
settings.configure(DATABASES={"default": database})
django.setup()
request = Local()


class Row(models.Model):
    key = models.TextField()
    tenant = models.TextField()

    class Meta:
        app_label = "shop"


def plain(key, amount):
    Row.objects.create(key=key, tenant=request.tenant)
    return 1 // amount


async def async_orm(key, amount):
    row = await Row.objects.acreate(key=key, tenant=request.tenant)
    await row.arefresh_from_db()
    return 1 // amount


async def any_thread(key, amount):
    return await sync_to_async(plain, thread_sensitive=False)(key, amount)


def own_loop(key, amount):
    return asyncio.run(async_orm(key, amount))


async def on_loop(key, amount):
    return plain(key, amount)


def view(node, number):
    request.tenant = str(number)
    with suppress(TaskEnded):  # every other call raises after its query
        node.call(node.module.Add(str(number), number % 2), node.module.Added, queue=True)


async def under_asgi(node):
    async with ThreadSensitiveContext():
        await sync_to_async(view)(node, 1)


def check(add):
    async def factory(name):
        await Row.objects.all().adelete()
        return SimpleNamespace(add=add)

    options = HostOptions(call_timeout=30, stop_timeout=0)
    with start(sys.argv[1], role="Front", services={"Store": factory}, options=options) as node:
        with ThreadPoolExecutor(4) as pool:
            calls = len(list(pool.map(lambda number: view(node, number), range(6))))
        if sys.argv[3] == "threads":
            asyncio.run(under_asgi(node))
            async_to_sync(under_asgi)(node)
            calls += 2
        with connection.pool.connection():  # so the query needs the other one
            assert Row.objects.filter(key=models.F("tenant")).count() == calls
        connection.close()
    print(add.__name__)


with connection.schema_editor() as editor:
    editor.create_model(Row)
connection.close()
check(plain)
check(async_orm)
if sys.argv[3] == "threads":
    check(any_thread)
    check(own_loop)
    os.environ["DJANGO_ALLOW_ASYNC_UNSAFE"] = "1"
    check(on_loop)
connection.close_pool()
