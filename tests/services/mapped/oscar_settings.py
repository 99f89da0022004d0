"""Django's settings for an unchanged django-oscar, in the database at `OSCAR_URL`."""

import os

import oscar
from oscar.defaults import *  # noqa: F403

from tests.services.mapped.support import django_database

SECRET_KEY = "for tests"
INSTALLED_APPS = oscar.INSTALLED_APPS
DATABASES = {"default": django_database(os.environ["OSCAR_URL"])}
HAYSTACK_CONNECTIONS = {"default": {"ENGINE": "haystack.backends.simple_backend.SimpleEngine"}}
SITE_ID = 1
STATIC_URL = "/static/"
