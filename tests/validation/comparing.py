"""Evaluation of symbolic results, for comparison with what CPython computes."""

import ast
import sys
from contextlib import contextmanager, suppress

from accordant.validation import algebra, logic
from accordant.validation.differences.concrete import Objects, shown
from accordant.validation.python.source import Source, Unsupported
from accordant.validation.values import Sequence, Stream, cases

from tests.emit.building import loaded_text


@contextmanager
def session():
    """Build terms as `validate` does."""
    limit = sys.getrecursionlimit()
    with logic.session():
        algebra.HANDLES.clear()
        sys.setrecursionlimit(20_000)
        try:
            yield
        finally:
            sys.setrecursionlimit(limit)
            algebra.HANDLES.clear()


def read_and_load(text):
    """Return a module as the validator reads it, and as CPython imports it."""
    return Source(ast.parse(text)), loaded_text(text, "module_compared_with_cpython")


def occurs(given, fault):
    """Whether an input has a fault, in any iteration of the loops around it."""
    variables = sorted(fault.condition.free, key=lambda variable: variable.number)
    return bool(given.value(logic.exists(variables, fault.condition)))


class Unordered(list):
    """The elements of a list or tuple whose order the interpreter leaves open."""

    kind = list


class Predicted(Objects):
    """Also makes the lists that only code builds."""

    def real(self, value):
        value = next((case for test, case in cases(value) if self.given.value(test)), value)
        if isinstance(value, Stream):
            with suppress(Unsupported):
                value = algebra.as_sequence(value)
        if isinstance(value, Stream):
            found = Unordered(self.each(value.items))
            found.kind = list if value.mutable else tuple
            return found
        found = super().real(value)
        return list(found) if isinstance(value, Sequence) and value.mutable else found


def agrees(predicted, real):
    """Whether two values are equal and have the same classes throughout."""
    if isinstance(predicted, Unordered):
        same = sorted(map(shown, predicted)) == sorted(map(shown, real))
        return same and type(real) is predicted.kind
    return shown(predicted) == shown(real)
