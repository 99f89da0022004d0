"""Lets `monkeypatch.setattr` on a module reach the modules that import that name lazily.

`lazy from m import f` binds `f` at its first use. Whether it saw a patch of `m.f` would depend on
the order of the tests, and if it did, it would keep the fake for all later ones.
"""

import ast
import pkgutil
import re
from collections import defaultdict
from functools import cache
from importlib import import_module
from types import ModuleType

import pytest

from tests.packages import NAMES, ROOT

_setattr = pytest.MonkeyPatch.setattr


@cache
def importers() -> dict[tuple[str, str], list[tuple[str, str]]]:
    """Return the modules that import a module's name lazily, each with its own name for that."""
    found = defaultdict(list)
    for module, path in NAMES.items():
        text = (ROOT / path).read_text("utf-8")
        for statement in re.findall(r"(?m)^lazy (from \S+ import (?:\([^)]*\)|.*))", text):
            (node,) = ast.parse(statement).body
            for alias in node.names:
                found[node.module, alias.name].append((module, alias.asname or alias.name))
    return dict(found)


def _setattr_everywhere(patch, *arguments, **options):
    match arguments:
        case (str(path), value) if path.startswith("accordant"):
            owner, _, name = path.rpartition(".")
            arguments = pkgutil.resolve_name(owner), name, value
    match arguments:
        case (ModuleType(__name__=owner), name, value) if owner.startswith("accordant"):
            for importer, own_name in importers().get((owner, name), ()):
                patch.setattr(import_module(importer), own_name, value)
    _setattr(patch, *arguments, **options)


def pytest_configure() -> None:
    pytest.MonkeyPatch.setattr = _setattr_everywhere
