"""Shared constants: the fields of a module's `Cluster` that all nodes agree on.

A function is held as data, a sequence that is cycled or a mapping, and is applied by the method
`<field>_of` of the cluster. In JSON the sequence is a list. The mapping is an object, or
`{"entries": [[argument, value], …]}`; several arguments are a list.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from typing import Any, Final

from accordant_runtime.codec import Codec, CodecError, Json
from accordant_runtime.contract import Module, NodeId, shared_fields
from accordant_runtime.types import (
    ClassShape,
    ListShape,
    MapShape,
    NodeShape,
    Shape,
    TupleShape,
    Types,
    components,
)

SHARED: Final = ""
"""The key of the shared constants, where they are listed with the constants of each node."""


@dataclass(frozen=True, slots=True)
class SharedConstant:
    """A shared constant: its field of `Cluster`, its arguments if it is a function, its type."""

    field: str
    arguments: tuple[Shape, ...]
    result: Shape
    has_default: bool = False

    @property
    def optional(self) -> bool:
        """Whether it may be left out: a function to a role defaults to round robin."""
        return self.has_default or (bool(self.arguments) and isinstance(self.result, NodeShape))

    @property
    def key(self) -> Shape:
        """The shape of the keys of a function that is given as a mapping."""
        return self.arguments[0] if len(self.arguments) == 1 else TupleShape(self.arguments)

    def shape(self, value: object) -> Shape:
        """Return the shape of the data that `value` gives the constant as."""
        if not self.arguments:
            return self.result
        if isinstance(value, Mapping):
            return MapShape(self.key, self.result)
        return ListShape(self.result)


def shared_constants(module: Module) -> dict[str, SharedConstant]:
    """Return the shared constants of a module, by their names in the spec."""
    fields = shared_fields(module)
    shapes = Types(module).shared() if fields else {}
    declared = module.Cluster.__dataclass_fields__ if fields else {}
    return {
        name: SharedConstant(field, *shapes[field], has_default=declared[field].default is ...)
        for name, field in fields.items()
    }


def shared_value(module: Module, cluster: Any, name: str, *arguments: object) -> Any:
    """Return the value of a shared constant, or of a shared function at `arguments`."""
    field = shared_fields(module)[name]
    if not arguments:
        return getattr(cluster, field)
    return getattr(cluster, f"{field}_of")(arguments[0] if len(arguments) == 1 else arguments)


def encode_shared(module: Module, cluster: Any) -> dict[str, Json]:
    """Return the shared constants as JSON, by name. Equal constants have equal encodings."""
    constants = shared_constants(module).items()
    return encode_constants(module, {name: getattr(cluster, one.field) for name, one in constants})


def encode_constants(module: Module, values: Mapping[str, Any]) -> dict[str, Json]:
    """Like `encode_shared`, for the values of some shared constants."""
    if not values:
        return {}
    constants, codec, encoded = shared_constants(module), Codec(module), {}
    for name, value in values.items():
        data = codec.encode(value)
        is_table = constants[name].arguments and isinstance(value, dict | frozendict)
        encoded[name] = {"entries": data} if is_table else data
    return encoded


def decode_shared(module: Module, data: Json, *, complete: bool = True) -> dict[str, Any]:
    """Return the shared constants in JSON or TOML data, by name. Raises `CodecError`.

    If `complete`, only those with a default may be missing.
    """
    constants = shared_constants(module)
    if not isinstance(data, Mapping):
        raise CodecError("the shared constants should be a table of names and values")
    values: dict[str, Any] = {}
    for name, given in data.items():
        if name not in constants:
            known = f"there are: {', '.join(constants)}" if constants else "it has none"
            raise CodecError(f"the spec has no shared constant `{name}`; {known}")
        try:
            values[name] = _decode(Codec(module), constants[name], given)
        except CodecError as error:
            raise CodecError(f"the shared constant `{name}`: {error}") from None
    for name, constant in constants.items() if complete else ():
        if name not in values and not constant.optional:
            raise CodecError(f"the shared constant `{name}` needs a value")
    return values


def _decode(codec: Codec, constant: SharedConstant, data: Json) -> Any:
    if constant.arguments and isinstance(data, dict | frozendict):
        match data:
            case {"entries": list(pairs)} if len(data) == 1:
                return codec.decode(constant.shape(data), pairs)
        return codec.decode(constant.shape(data), codec.pairs(constant.key, data))
    return codec.decode(constant.shape(data), data)


def build_cluster(module: Module, fields: Mapping[str, Any], shared: Mapping[str, Any]) -> Any:
    """Return a `Cluster` of nodes and parameters by field, and of shared constants by name.

    Raises `ValueError` or `TypeError`, as the class does. What the spec assumes of constants is
    checked by `constants.require_assumptions`.
    """
    try:
        cluster = module.Cluster(**fields, **_by_field(module, shared))
    except (IndexError, ZeroDivisionError) as error:
        raise ValueError(
            f"the default of a shared constant is undefined here ({error}); give it a value"
        ) from None
    check_shared(module, cluster)
    return cluster


def with_shared(module: Module, cluster: Any, shared: Mapping[str, Any]) -> Any:
    """Return the cluster with other values of some shared constants, which are by name."""
    return replace(cluster, **_by_field(module, shared)) if shared else cluster


def _by_field(module: Module, shared: Mapping[str, Any]) -> dict[str, Any]:
    fields = shared_fields(module)
    for name in shared.keys() - fields.keys():
        raise ValueError(f"the spec has no shared constant `{name}`")
    return {fields[name]: value for name, value in shared.items()}


def check_shared(module: Module, cluster: Any) -> None:
    """Raise `ValueError` if a shared constant names a node that the cluster does not have."""
    for name, constant in shared_constants(module).items():
        value = getattr(cluster, constant.field)
        for node, roles in _nodes_in(constant.shape(value), value):
            if not any(node in getattr(cluster, module.CLUSTER_FIELDS[role]) for role in roles):
                raise ValueError(
                    f"the shared constant `{name}` names {node!r}, "
                    f"which is not a node of {' or '.join(roles)}"
                )


def _nodes_in(shape: Shape, value: Any) -> Iterator[tuple[NodeId, tuple[str, ...]]]:
    """Yield the nodes in a value, each with the roles that it may have."""
    if isinstance(shape, NodeShape):
        yield value, shape.roles
    elif not (isinstance(shape, ClassShape) and shape.ordered) or value.number:  # zero has no owner
        for part in components(shape, value):
            yield from _nodes_in(*part)
