"""Django's settings for unchanged django-hordak and django-oauth-toolkit, at `APPLICATIONS_URL`."""

import os

from tests.services.mapped.support import django_database

SECRET_KEY = "for tests"
INSTALLED_APPS = [
    *("django.contrib.auth", "django.contrib.contenttypes"),
    *("mptt", "hordak", "oauth2_provider"),
]
DATABASES = {"default": django_database(os.environ["APPLICATIONS_URL"])}
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
USE_TZ = True
