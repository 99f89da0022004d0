"""Gives a process of callers the databases that Django has in the check's own process.

A test runner renames them in memory, so the settings file alone would lead to the real ones.
"""

import os
import pickle
import sys
from importlib import import_module
from typing import Any, NamedTuple


class DjangoSettings(NamedTuple):
    """The settings' `module`, if they come from one, and the pickled `DATABASES`."""

    module: str | None
    databases: bytes

    def set_up(self) -> None:
        """Set Django up as the test runner has, before the adapter's module is imported."""
        module = self.module or os.environ.get("DJANGO_SETTINGS_MODULE")
        if module is not None:
            os.environ["DJANGO_SETTINGS_MODULE"] = module
            _settings().DATABASES = pickle.loads(self.databases)
            import_module("django").setup()

    def apply(self) -> None:
        """Replace the databases that the adapter's module has configured itself."""
        if _is_configured():
            connections = import_module("django.db").connections
            connections.close_all()
            for alias, settings in pickle.loads(self.databases).items():
                connections.settings.setdefault(alias, {}).update(settings)


class Unportable(Exception):
    """No other process can reach Django's databases."""


def django_settings() -> DjangoSettings | None:
    """Return this process's settings; None if it has not set Django up. Raises `Unportable`."""
    if not _is_configured():
        return None
    connections = import_module("django.db").connections
    databases = {alias: connections[alias].settings_dict for alias in connections}
    if any(one.vendor == "sqlite" and one.is_in_memory_db() for one in connections.all()):
        raise Unportable
    try:
        return DjangoSettings(
            getattr(_settings(), "SETTINGS_MODULE", None), pickle.dumps(databases)
        )
    except pickle.PicklingError, TypeError, AttributeError:
        raise Unportable from None


def _settings() -> Any:
    return import_module("django.conf").settings


def _is_configured() -> bool:
    return "django.conf" in sys.modules and bool(_settings().configured)
