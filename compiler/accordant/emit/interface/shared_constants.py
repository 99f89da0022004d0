"""Shared constants: the keyword fields of `Cluster`, and the methods that apply functions."""

from typing import Final

from accordant.emit.code.expressions import Expressions
from accordant.emit.code.frame import Lines
from accordant.emit.data import types
from accordant.emit.data.opaque import check_opaques
from accordant.emit.data.values import accepted
from accordant.emit.python.text import comments, docstring, has_doc, literal
from accordant.emit.scopes import Names
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.types import IntType, MapType, OrderedType, RoleType, Type

HELPERS: Final = {
    "_apply": '''\
def _apply(
    table: Mapping[_K, _V] | tuple[_V, ...], key: _K, number: int | None, default: tuple[_V, ...]
) -> _V:
    """Apply a shared function, which is a mapping or a tuple that is cycled.

    For a key that the mapping lacks, `default` is cycled, or else the mapping's own values.
    The position in a cycle is the key's `number` if it has one, and otherwise its hash.
    """
    if isinstance(table, Mapping):
        if key in table:
            return table[key]
        cycle = default or tuple(sorted(table.values(), key=_canonical))
    else:
        cycle = table or default
    if number is None:
        number = 0
        for byte in _canonical(key).encode() if len(cycle) > 1 else b"":
            number = (number + byte) * 1_103_515_245 % 2_147_483_647
    return cycle[number % len(cycle)]
''',
    "_canonical": '''\
def _canonical(value: object) -> str:
    """Return a text that is the same for equal values, in every process."""
    if isinstance(value, frozenset | dict):
        parts = value.items() if isinstance(value, dict) else value
        return "{" + ",".join(sorted(_canonical(part) for part in parts)) + "}"
    if isinstance(value, tuple):
        return "(" + ",".join(_canonical(part) for part in value) + ")"
    if isinstance(value, int) or (isinstance(value, float) and value.is_integer()):
        return f"{int(value):x}"
    fields = getattr(value, "__match_args__", None)
    if fields is None:
        return repr(value)
    return type(value).__name__ + _canonical(tuple(getattr(value, name) for name in fields))
''',
}


def signature(constant: checked.Variable, names: Names) -> tuple[list[Type], Type]:
    """Return the types of a shared function's arguments and result; a value has no arguments."""
    arguments, result = [], constant.type
    while names.is_applied(constant) and isinstance(result, MapType):
        arguments.append(result.key)
        result = result.value
    return arguments, result


def _key(arguments: list[Type], names: Names) -> str:
    parts = [types.fixed(argument, names) for argument in arguments]
    return parts[0] if len(parts) == 1 else f"tuple[{', '.join(parts)}]"


def defaults(protocol: checked.Protocol, owner: str, names: Names) -> dict[str, str]:
    """Return the code of the defaults of a class's fields, or (no `owner`) of shared constants."""
    writer = Expressions(names, RoleType("", protocol.span), {}, {}, cluster="self")
    return {d.name: writer.fixed(d.value).text for d in protocol.defaults if d.owner == owner}


def fields(protocol: checked.Protocol, names: Names) -> list[str]:
    """Return the declarations of the fields."""
    lines = ["    _: KW_ONLY"] if protocol.constants else []
    for constant in protocol.constants:
        arguments, result = signature(constant, names)
        annotation = types.fixed(result, names)
        if constant.doc is not None and has_doc(constant.doc):
            lines += comments(constant.doc, "    ")
        if arguments:
            annotation = (
                f"Mapping[{_key(arguments, names)}, {annotation}] | tuple[{annotation}, ...]"
            )
            annotation += " = ()" if isinstance(result, RoleType) else ""
        elif constant.name in defaults(protocol, "", names):
            annotation += f" = cast({literal(annotation)}, ...)"
        lines.append(f"    {names.shared(constant)}: {annotation}")
    return lines


def conversions(protocol: checked.Protocol, names: Names) -> list[str]:
    """Return the statements of `__post_init__` that check the fields and make them immutable."""
    body = Lines()
    for constant in protocol.constants:
        if (default := defaults(protocol, "", names).get(constant.name)) is not None:
            body.add(f'if cast("object", self.{names.shared(constant)}) is ...:')
            name = literal(names.shared(constant))
            body.items.append((1, f"object.__setattr__(self, {name}, {default})"))
    for constant in protocol.constants:
        arguments, result = signature(constant, names)
        place, name = f"self.{names.shared(constant)}", literal(names.shared(constant))
        if not arguments:
            if (value := accepted(place, result, names)) != place:
                body.add(f"object.__setattr__(self, {name}, {value})")
            check_opaques(body, names, result, place, constant.name)
            continue
        value = accepted("value", result, names)
        entries = f"{{key: {value} for key, value in {place}.items()}}"
        cycle = f"tuple({value} for value in _list({place}))"
        if value == "value":
            entries, cycle = place, f"_list({place})"
        body.add(f"if isinstance({place}, Mapping):")
        body.items.append((1, f"object.__setattr__(self, {name}, _FrozenMap({entries}))"))
        body.add("else:")
        body.items.append((1, f"object.__setattr__(self, {name}, {cycle})"))
        if _default(result, names) == "()":
            message = literal(f"the shared constant `{constant.name}` needs at least one value")
            body.add(f"if not {place}:")
            body.items.append((1, f"raise ValueError({message})"))
    return [" " * (8 + 4 * depth) + text for depth, text in body.items]


def methods(protocol: checked.Protocol, names: Names) -> list[str]:
    """Return a method for each shared function."""
    lines: list[str] = []
    for constant in protocol.constants:
        arguments, result = signature(constant, names)
        if not arguments:
            continue
        match arguments:
            case [IntType() | OrderedType(counts=True)]:
                number = "key"
            case [OrderedType()]:
                number = "key.number"
            case _:
                number = "None"
        field, key = names.shared(constant), _key(arguments, names)
        lines += [
            "",
            f"    def {field}_of(self, key: {key}) -> {types.fixed(result, names)}:",
        ]
        lines += docstring(f"Return the shared function {constant.name} at `key`.", " " * 8)
        lines.append(
            f"        return _apply(self.{field}, key, {number}, {_default(result, names)})"
        )
    return lines


def _default(result: Type, names: Names) -> str:
    """Return the cycle for the arguments that a function was given no value for."""
    if isinstance(result, RoleType):
        return f"tuple(sorted(self.{names.nodes_of(result)}))"
    value = types.fixed_default(result, names)
    return "()" if value is None else f"({value},)"
