"""The variables of the service `S`, in one form for a state of a model and for generated code."""

from accordant.describe.counterexamples.itf import _State
from accordant.describe.counterexamples.states import Painter
from accordant_runtime import types

_EMPTY = (0, frozenset())


def of_model(model, state, version):
    """Return the variables that a version has in a state of a composition, by their names."""
    variables = dict(_State(Painter(model, state, {}, plain=True), state).variables())
    return {
        name: _of_itf(variables[f"S.{composed}"]["#map"][0][1])
        for (kind, role, name), composed in version.names.items()
        if (kind, role) == ("variable", "S")
    }


def of_code(declaration, code):
    """Return the variables of a service's code."""
    return {
        name: _of_value(shape, getattr(code, code.VARIABLES[name]))
        for name, shape in declaration.variables.items()
    }


def _entries(pairs):
    return frozenset((key, value) for key, value in pairs if value not in _EMPTY)


def _of_itf(data):
    match data:
        case {"#bigint": text}:
            return int(text)
        case {"#set": elements}:
            return frozenset(map(_of_itf, elements))
        case {"#map": entries}:
            return _entries(map(_of_itf, entries))
        case {"#tup": parts} | [*parts]:
            return tuple(map(_of_itf, parts))
        case dict():
            return tuple(map(_of_itf, data.values()))
    return data


def _of_value(shape, value):
    match shape:
        case types.EnumShape():
            return value.value
        case types.OptionShape():
            return frozenset(() if value is None else [_of_value(shape.content, value)])
        case types.SetShape():
            return frozenset(_of_value(shape.element, one) for one in value)
        case types.ListShape():
            return tuple(_of_value(shape.element, one) for one in value)
        case types.MapShape():
            pairs = value.items()
            return _entries((_of_value(shape.key, k), _of_value(shape.value, v)) for k, v in pairs)
        case types.TupleShape():
            return tuple(map(_of_value, shape.parts, value))
        case types.ClassShape():
            return tuple(map(_of_value, shape.parts, (getattr(value, n) for n in shape.names)))
        case types.UnionShape():
            index = shape.index(value)
            return shape.names[index], _of_value(shape.cases[index], value)
    return value
