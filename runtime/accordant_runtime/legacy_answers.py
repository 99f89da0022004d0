"""Finds the modules, built before `Ask` had a key, that use one answer for different questions."""

from __future__ import annotations

import ast
import inspect
from collections.abc import Iterator
from contextlib import suppress
from functools import lru_cache
from types import ModuleType

from accordant_runtime.contract import METHODS


@lru_cache(maxsize=16)
def confused_questions(module: ModuleType) -> tuple[str, ...]:
    """Return the questions that several handlers of one event ask, perhaps with other arguments."""
    found = list[str]()
    for role in () if hasattr(module.Ask, "key") else module.ROLES.values():
        used = [f.__code__.co_names for f in vars(role).values() if inspect.isfunction(f)]
        for name, question in module.QUESTIONS.items():
            if sum(question.__name__ in names for names in used) > 1:
                with suppress(OSError):  # no source
                    found += [name] * _differ(module, role.__name__, question.__name__)
    return tuple(dict.fromkeys(found))


def _differ(module: ModuleType, role: str, question: str) -> bool:
    tree = ast.parse(inspect.getsource(module))
    class_ = next(n for n in tree.body if isinstance(n, ast.ClassDef) and n.name == role)
    methods = {node.name: node for node in class_.body if isinstance(node, ast.FunctionDef)}
    for method in (methods[name] for name in METHODS if name in methods and name != "step"):
        by_class = [n for n in method.body if isinstance(n, ast.If) and "isinstance" in _names(n)]
        dispatches: list[ast.stmt] = [*by_class] or [method]
        for dispatch in dispatches:
            called = (n.attr for n in ast.walk(dispatch) if isinstance(n, ast.Attribute))
            handlers = (methods[name] for name in called if name in methods)
            asked = [call for handler in handlers for call in _calls(handler, question)]
            local = {name for call in asked for name in _names(call)} - {"self", *vars(module)}
            if len(asked) > 1 and (local or len(set(map(ast.dump, asked))) > 1):
                return True
    return False


def _names(node: ast.AST) -> set[str]:
    return {part.id for part in ast.walk(node) if isinstance(part, ast.Name)}


def _calls(node: ast.AST, name: str) -> Iterator[ast.Call]:
    calls = (part for part in ast.walk(node) if isinstance(part, ast.Call))
    return (call for call in calls if isinstance(call.func, ast.Name) and call.func.id == name)
