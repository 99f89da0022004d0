"""The tables of warehouse.accord as models of Django. A process can call `warehouse` once."""

from functools import partial

import django
from accordant_runtime import Converted, Rows
from django.conf import settings
from django.db import connection, models
from django.db.models import signals

from tests.services.mapped.support import django_database, unchecked


class Hiding(models.Manager):
    def get_queryset(self):
        return super().get_queryset().none()


def _refuse_signal(**_):
    raise AssertionError("a signal was sent")


def warehouse(url):
    settings.configure(DATABASES={"default": django_database(url)}, USE_TZ=True)
    django.setup()

    class Model(models.Model):
        objects = Hiding()

        class Meta:
            abstract = True
            app_label = "shop"

    class Product(Model):
        sku = models.CharField(max_length=20, unique=True)
        in_stock = models.IntegerField()
        limit = models.IntegerField(db_column="most")
        price = models.DecimalField(max_digits=10, decimal_places=2)
        note = models.TextField(null=True)
        name = models.TextField(default="100% new")
        extra = models.JSONField(default=lambda: {"a": [1]})
        created = models.DateTimeField(auto_now_add=True)
        description = models.TextField()
        weight = models.IntegerField(db_default=7)

        class Meta(Model.Meta):
            db_table = "product"

    class Site(Model):
        class Meta(Model.Meta):
            db_table = "site"

    class Bin(Model):
        sku = models.TextField()
        site = models.ForeignKey(Site, models.CASCADE)
        quantity = models.BigIntegerField()
        is_routed = models.BooleanField()

        class Meta(Model.Meta):
            db_table = "bin"
            unique_together = (("sku", "site"),)

    class Tag(Model):
        sku = models.TextField()
        text = models.TextField()

        class Meta(Model.Meta):
            db_table = "tag"
            constraints = (models.UniqueConstraint(fields=["sku", "text"], name="one_tag"),)

    class Job(Model):
        id = models.UUIDField(primary_key=True)
        queue = models.TextField()
        status = models.IntegerField(choices=models.IntegerChoices("State", "QUEUED RUNNING DONE"))
        due = models.DateTimeField(db_index=True)
        priority = models.SmallIntegerField()
        worker = models.TextField(null=True)
        fee = models.DecimalField(max_digits=8, decimal_places=3)
        tries = models.PositiveIntegerField()

        class Meta(Model.Meta):
            db_table = "job"

    with connection.schema_editor() as editor:
        for model in Product, Site, Bin, Tag, Job:
            editor.create_model(model)
    Site.objects.bulk_create(Site(id=number) for number in range(3))
    connection.close()
    for signal in signals.pre_init, signals.pre_save, signals.pre_delete:
        signal.connect(_refuse_signal)
    rows = partial(Rows, accept=["pre_save", "pre_delete"])
    return unchecked(
        stock=rows(Product, key=Product.sku, value=Product.in_stock),
        limit=rows(Product, key="sku"),
        price=rows(Product, key="sku", value=Converted("price", places=2)),
        note=rows(Product, key="sku"),
        bins=rows(Bin, key=(Bin.site, "sku"), value="quantity"),
        routes=rows(Bin, key=("site_id", "sku"), value="is_routed"),
        tags=rows(Tag, key=("sku", "text")),
        tasks=rows(Job, value={"owner": "worker"}),
        tries=rows(Job),
    )
