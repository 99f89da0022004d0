"""A mapped service whose library lists several hosts, beside a partner in a file."""

from pathlib import Path

from accordant_runtime import Rows, ServiceError, start
from accordant_runtime.load import load

from tests.services.mapped.support import django_database, unchecked


def open_mapped(library, file, folder, url, *ports):
    """Start a node, and print why it is refused, if it is."""
    database = django_database(url)
    database |= {"HOST": ",".join([database["HOST"]] * len(ports)), "PORT": ",".join(ports)}
    tables = _with_django(database) if library == "django" else _with_sqlalchemy(database)
    services = {"Directory": tables, "Store": {"a": f"sqlite:///{folder}/a.db"}}
    try:
        with start(load(Path(file)), services=services, log_level="critical"):
            pass
    except ServiceError as error:
        print(error)


def _with_django(database):
    import django
    from django.conf import settings
    from django.db import models

    settings.configure(DATABASES={"default": database})
    django.setup()

    class Name(models.Model):
        id = models.TextField(primary_key=True)

        class Meta:
            app_label = "shop"
            db_table = "names"

    return unchecked(names=Rows(Name))


def _with_sqlalchemy(database):
    import sqlalchemy as sa

    url = "postgresql+psycopg://{USER}:{PASSWORD}@/{NAME}?host={HOST}&port={PORT}"
    table = sa.Table("names", sa.MetaData(), sa.Column("id", sa.Text, primary_key=True))
    return unchecked(sa.create_engine(url.format(**database)), names=Rows(table))
