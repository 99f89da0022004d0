"""The cluster file: who takes part, where each node listens, and which certificates it has.

A TOML file that all nodes of a cluster share:

    protocol = "Raft"
    require_init = true             # an empty data directory is an error (host/creation.py)

    [parameters]                    # those of the spec, if it has any

    [constants]                     # its shared constants, if it has any

    [settings]                      # values for its settings, if not the defaults

    [tls]                           # optional; paths are relative to the file
    ca = "certs/ca.pem"
    directory = "certs"             # <node>.pem and <node>-key.pem of each node

    [services]                      # where each service of the spec runs
    Table = "postgresql://app@db/app"

    [nodes.s1]
    role = "Server"
    address = "127.0.0.1:7101"      # for the other nodes
    clients = "127.0.0.1:7201"      # for the application, optional
    metrics = "127.0.0.1:7301"      # for Prometheus, optional
    constants = {}                  # the node's `const` variables, encoded as in codec.py
    settings = {}                   # those that differ from [settings]; optional
    join = true                     # it joins a running cluster, and never founds one; optional
    removed = true                  # it has left for ever; optional

Constants may also stand in a file of their own, in a table for each role or node.

The order of the nodes in the file is their order in the cluster, and means nothing to the protocol.
Nothing here knows of sockets.
"""

import json
import re
import tomllib
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Annotated, Any, Final

import msgspec
import tomli_w
from accordant_common.errors import AccordantError, without_passwords
from accordant_common.text_files import TextError, read_text

from accordant_runtime.calls import node_roles, services
from accordant_runtime.codec import Codec, CodecError, Json
from accordant_runtime.constants import require_assumptions
from accordant_runtime.contract import Module, NodeId
from accordant_runtime.groups import by_label, is_label
from accordant_runtime.membership import ClusterError
from accordant_runtime.payload_boundary import converted, pack_setting
from accordant_runtime.payloads import PayloadError
from accordant_runtime.roster import fixed_roles, refusal
from accordant_runtime.settings import setting_values
from accordant_runtime.shared import build_cluster, decode_shared, shared_constants
from accordant_runtime.types import (
    ConstantShape,
    ListShape,
    MapShape,
    OptionShape,
    SetShape,
    Shape,
    TupleShape,
    by_argument,
    spec_name,
)
from accordant_runtime.wire.fragments import DEFAULT_MESSAGE_LIMIT
from accordant_runtime.wire.messages import Checker
from accordant_runtime.wire.values import UnfitError

_NAME: Final = re.compile(r"[A-Za-z0-9_][A-Za-z0-9_.-]{0,62}")


class ConfigError(AccordantError):
    """A cluster file or a node's option is invalid. The message says which part, and why."""


@dataclass(frozen=True, slots=True)
class Address:
    """A host name or IP address, and a port. Port 0 is any free one."""

    host: str
    port: int

    def __str__(self) -> str:
        host = f"[{self.host}]" if ":" in self.host else self.host
        return f"{host}:{self.port}"


NOWHERE: Final = Address("0.0.0.0", 0)
"""Stands for the address of a node that has not announced one."""


@dataclass(frozen=True, slots=True)
class TlsFiles:
    """Where certificates are: that of the authority, and the directory with those of the nodes."""

    ca: Path
    directory: Path

    def certificate(self, node: NodeId) -> Path:
        """Return the path of a node's certificate."""
        return self.directory / f"{node}.pem"

    def key(self, node: NodeId) -> Path:
        """Return the path of a node's private key."""
        return self.directory / f"{node}-key.pem"


@dataclass(frozen=True, slots=True)
class NodeConfig:
    """One node: its role and its addresses. `constants` are as in the file, not yet decoded."""

    id: NodeId
    role: str
    address: Address
    clients: Address | None = None
    metrics: Address | None = None
    constants: Mapping[str, Any] = field(default_factory=dict)
    join: bool = False
    settings: Mapping[str, Any] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class ClusterConfig:
    """A cluster file: the protocol's name, its parameters, and the nodes in order.

    `zero` has, by role, the nodes that own the least values, if the file names any
    (host/membership/zero_owner.py). `require_init` says whether a start may create a node's
    data (host/creation.py). `shared` are the shared constants, as in the file. `removed`
    are the nodes that have left, which are not among `nodes`. `path` is the file, if the config was
    read from one. `services` has their URLs. A config that is `alone` has one node, and knows no
    others (host/membership/without_cluster.py).
    """

    protocol: str
    nodes: Mapping[NodeId, NodeConfig]
    parameters: Mapping[str, int] = field(default_factory=dict)
    tls: TlsFiles | None = None
    zero: Mapping[str, NodeId] = field(default_factory=dict)
    require_init: bool | None = None
    shared: Mapping[str, Any] = field(default_factory=dict)
    removed: Mapping[NodeId, NodeConfig] = field(default_factory=dict)
    path: Path | None = field(default=None, compare=False)
    services: Mapping[str, str] = field(default_factory=dict, repr=False)
    alone: bool = False
    settings: Mapping[str, Any] = field(default_factory=dict)

    @property
    def everyone(self) -> dict[NodeId, NodeConfig]:
        """All nodes that are or were members."""
        return {**self.nodes, **self.removed}

    @property
    def founders(self) -> dict[NodeId, NodeConfig]:
        """The nodes that the cluster began with."""
        return {id: node for id, node in self.everyone.items() if not node.join}

    def cluster(self, module: Module) -> Any:
        """Return the module's `Cluster`; `ConfigError` if the file does not fit the module.

        It has all nodes that are or were members, and the shared constants of the founders.
        """
        cluster, fixed = self.founding(module), fixed_roles(module)
        for id, node in self.everyone.items():
            if node.role in fixed and (node.join or id in self.removed):
                verb = "join" if node.join else "be removed"
                raise ConfigError(f"{id} cannot {verb}: {refusal(module, node.role)}")
            if node.join:
                name = module.CLUSTER_FIELDS[node.role]
                cluster = replace(cluster, **{name: (*getattr(cluster, name), id)})
        return cluster

    def founding(self, module: Module) -> Any:
        """Return the `Cluster` of the founders alone; raises what `cluster` does."""
        founders = self.founders
        if self.protocol != module.PROTOCOL:
            raise ConfigError(
                f"the cluster file is for the protocol {self.protocol}, "
                f"and the module is {module.PROTOCOL}"
            )
        for node in self.everyone.values():
            if node.role in services(module) or node.id in services(module):
                raise ConfigError(
                    f"node {node.id}: a service is no node; put its URL in [services]"
                )
            if node.role not in module.ROLES:
                known = ", ".join(node_roles(module))
                raise ConfigError(f"node {node.id}: no role is called `{node.role}`; use {known}")
        for name in self.parameters:
            if name not in module.CLUSTER_FIELDS or name in module.ROLES:
                raise ConfigError(f"{module.PROTOCOL} has no parameter `{name}`")
        values: dict[str, Any] = {}
        for name, attribute in module.CLUSTER_FIELDS.items():
            if name not in module.ROLES:
                if name not in self.parameters:
                    raise ConfigError(f"the parameter `{name}` needs a value in [parameters]")
                values[attribute] = self.parameters[name]
                continue
            members = tuple(node.id for node in founders.values() if node.role == name)
            others = (f"any {name}",) if self.alone else ()  # which no code reads
            values[attribute] = (name,) if name in services(module) else members or others
        roles = {node.id: node.role for node in founders.values()}
        shared = shared_values(module, roles, self.shared)
        try:
            cluster = build_cluster(module, values, shared)
        except (TypeError, ValueError) as error:
            raise ConfigError(str(error)) from None
        if hasattr(module, "broken_assumptions"):
            try:
                constants = {id: self.constants(module, id) for id in founders}
                require_assumptions(module, cluster, constants)
            except ClusterError as error:
                raise ConfigError(str(error)) from None
        return cluster

    def constants(self, module: Module, id: NodeId) -> dict[str, object]:
        """Return the constants of a node, decoded; `ConfigError` if one is missing or unknown."""
        roles = {node.id: node.role for node in self.everyone.values()}
        return decode_constants(module, roles, id, self.everyone[id].constants)

    def setting_values(
        self, module: Module, id: NodeId, given: Mapping[str, object]
    ) -> dict[str, int]:
        """Return a node's settings: those `given`, else its own, the file's, or the defaults."""
        if not isinstance(given, Mapping):
            raise ConfigError('settings: give each by its name, as in {"lease": 5000}')
        try:
            return setting_values(module, {**self.settings, **self.nodes[id].settings, **given})
        except ValueError as error:
            raise ConfigError(str(error)) from None


# --- constants -----------------------------------------------------------------------------------


def constants_by_node(
    module: Module, roles: Mapping[NodeId, str], given: Mapping[str, Mapping[str, object]]
) -> dict[NodeId, dict[str, Json]]:
    """Return the constants that are given for each node, as they are in a cluster file.

    `roles` has the role of each node. `given` has constants by node, or by role for all its nodes;
    what is said of a node itself goes first. A value is one of the module's, or what stands for it
    in a cluster file already. Raises `ConfigError`.
    """
    for name in given:
        if name not in roles and name not in module.ROLES:
            known = ", ".join((*module.ROLES, *roles))
            raise ConfigError(f"constants: no role or node is called `{name}`; there are: {known}")
    codec = Codec(module)
    found: dict[NodeId, dict[str, Json]] = {}
    for id, role in roles.items():
        class_ = module.ROLES[role]
        shapes = codec.types.constants(class_)
        try:
            values = {
                **by_argument(class_, given.get(role, {})),
                **by_argument(class_, given.get(id, {})),
            }
            found[id] = {
                spec_name(class_, name): _encoded(
                    codec, _packed(shapes.get(name), value), shapes.get(name)
                )
                for name, value in values.items()
            }
        except (CodecError, ValueError) as error:
            raise ConfigError(f"node {id}, constants: {error}") from None
    return found


def _packed(shape: ConstantShape | None, value: object) -> object:
    return value if shape is None else converted(shape, pack_setting, value)


def _encoded(codec: Codec, value: object, shape: ConstantShape | None = None) -> Json:
    if isinstance(shape, MapShape) and isinstance(value, dict | frozendict):
        pairs = ([_encoded(codec, k), _encoded(codec, v, shape.value)] for k, v in value.items())
        return sorted(pairs, key=json.dumps)
    if isinstance(shape, OptionShape):
        return _encoded(codec, value, shape.content)
    if isinstance(value, list | tuple):
        return [_encoded(codec, part, _part(shape, index)) for index, part in enumerate(value)]
    return value if isinstance(value, dict | frozendict) else codec.encode(value)


def _part(shape: Shape | None, index: int) -> Shape | None:
    """Return the shape of one part of a list or tuple, if it is known."""
    if isinstance(shape, TupleShape) and index < len(shape.parts):
        return shape.parts[index]
    return shape.element if isinstance(shape, ListShape) else None


def decode_constants(
    module: Module,
    roles: Mapping[NodeId, str],
    id: NodeId,
    data: Mapping[str, Json],
    *,
    complete: bool = True,
) -> dict[str, object]:
    """Return the constants of a node by the arguments of its class; `data` is as in a cluster file.

    Raises `ConfigError` if one is unknown or none of its type, and, if they are to be `complete`,
    if one is missing. An option that is left out is `None`: a cluster file has no word for it.
    """
    data = {name: value for name, value in data.items() if value is not None}
    codec, role = Codec(module), roles[id]
    class_ = module.ROLES[role]
    shapes = codec.types.constants(class_)
    try:
        for name, value in data.items():  # a config made in Python may hold payloads
            shape = shapes.get(class_.VARIABLES.get(name, name))
            if (packed := _packed(shape, value)) is not value:
                data[name] = _encoded(codec, packed, shape)
        values = codec.decode_constants(role, data)
    except (CodecError, PayloadError) as error:
        raise ConfigError(f"node {id}: {error}") from None
    data = by_argument(class_, data)
    for name, value in values.items():
        try:
            checker = Checker(_as_pairs(shapes[name]), roles)
            checker.size(_pairs(shapes[name], value), DEFAULT_MESSAGE_LIMIT // 2)
            _toml({name: data[name]})
            # As if read from a file: a config made in Python may hold subclasses of tuple or str.
            values[name] = codec.decode(shapes[name], json.loads(json.dumps(data[name])))
        except (UnfitError, ConfigError) as error:
            told = spec_name(class_, name)
            raise ConfigError(f"node {id}: the constant `{told}`: {error}") from None
    for name, shape in shapes.items() if complete else ():
        if name not in values:
            if not isinstance(shape, OptionShape):
                raise ConfigError(
                    f"node {id}: the constant `{spec_name(class_, name)}` of {role} needs a "
                    "value; set it in `constants`, or with --constants FILE"
                )
            values[name] = None
    return values


def shared_data(module: Module, given: Mapping[str, object]) -> dict[str, Json]:
    """Return shared constants as in a cluster file; each is a value of the module, or such data."""
    codec, constants = Codec(module), shared_constants(module)
    found: dict[str, Json] = {}
    for name, value in given.items():
        constant = constants.get(name)
        try:
            value = _packed(None if constant is None else constant.shape(value), value)
            if isinstance(value, dict | frozendict) and all(type(key) is str for key in value):
                found[name] = {key: _encoded(codec, part) for key, part in value.items()}
            elif constant is None:
                found[name] = value  # for `shared_values` to refuse
            elif value is not None:
                data = _encoded(codec, value, constant.shape(value))
                mapped = constant.arguments and isinstance(value, dict | frozendict)
                found[name] = {"entries": data} if mapped else data
        except (CodecError, ValueError) as error:
            raise ConfigError(f"[constants]: the shared constant `{name}`: {error}") from None
    return found


def shared_values(
    module: Module, roles: Mapping[NodeId, str], data: Mapping[str, Json], *, complete: bool = True
) -> dict[str, Any]:
    """Return the shared constants by name; `data` is as in a cluster file.

    Raises `ConfigError` as `decode_constants` does. An option that is left out is `None`.
    """
    try:
        values = decode_shared(module, data, complete=False)
    except CodecError as error:
        raise ConfigError(f"[constants]: {error}") from None
    for name, constant in shared_constants(module).items():
        if name in values:
            try:
                checker = Checker(constant.shape(values[name]), roles)
                checker.size(values[name], DEFAULT_MESSAGE_LIMIT // 2)
            except UnfitError as error:
                raise ConfigError(f"[constants]: the shared constant `{name}`: {error}") from None
        elif complete and not constant.optional:
            if constant.arguments or not isinstance(constant.result, OptionShape):
                raise ConfigError(f"the shared constant `{name}` needs a value in [constants]")
            values[name] = None
    return values


def _as_pairs(shape: ConstantShape) -> Shape:
    """Return the shape of what `_pairs` makes of a constant."""
    if isinstance(shape, MapShape):
        return SetShape(TupleShape((shape.key, _as_pairs(shape.value))))
    return shape


def _pairs(shape: ConstantShape, value: Any) -> Any:
    """Return a constant as something that can be checked: of a map the set of its pairs."""
    if isinstance(shape, MapShape):
        return frozenset((key, _pairs(shape.value, part)) for key, part in value.items())
    return value


# --- files ---------------------------------------------------------------------------------------


def read_config(path: Path) -> ClusterConfig:
    """Read a cluster file. Raises `ConfigError` if it is unreadable or invalid."""
    return _read(path, lambda data: replace(_config(data, path.parent), path=path.absolute()))


def read_constants(path: Path) -> dict[str, dict[str, Json]]:
    """Read a file with constants alone: a table for each role or node; `ConfigError`."""
    return _read(
        path,
        lambda data: {
            name: _typed(table, dict[str, Any], f"[{name}]: ") for name, table in data.items()
        },
    )


def _read[T](path: Path, take: Callable[[dict[str, Any]], T]) -> T:
    """Return what `take` makes of a TOML file. An error may quote a misplaced URL."""
    try:
        return _parsed(path, take)
    except ConfigError as error:
        message = without_passwords(str(error))
    raise ConfigError(message)


def _parsed[T](path: Path, take: Callable[[dict[str, Any]], T]) -> T:
    """Return what `take` makes of a TOML file."""
    try:
        text = read_text(path)
    except OSError as error:
        raise ConfigError(f"cannot read {path}: {error.strerror}") from None
    except TextError as error:
        raise ConfigError(f"cannot read {path}: {error}") from None
    try:
        data = tomllib.loads(text)
    except tomllib.TOMLDecodeError as error:
        raise ConfigError(f"{path} is not TOML: {error}") from None
    except ValueError:  # from `int`
        raise ConfigError(f"{path} has an integer with too many digits") from None
    try:
        return take(data)
    except ConfigError as error:
        raise ConfigError(f"{path}: {error}") from None


def dump_config(config: ClusterConfig) -> str:
    """Return the text of a cluster file that `read_config` reads back, its paths as they are."""
    nodes = {
        id: _NodeTable(
            node.role,
            str(node.address),
            str(node.clients) if node.clients else None,
            str(node.metrics) if node.metrics else None,
            dict(node.constants),
            dict(node.settings),
            node.join,
            id in config.removed,
        )
        for id, node in config.everyone.items()
    }
    file = _File(
        config.protocol,
        config.require_init,
        dict(config.zero),
        dict(config.parameters),
        dict(config.shared),
        dict(config.services),
        dict(config.settings),
        _TlsTable(str(config.tls.ca), str(config.tls.directory)) if config.tls else None,
        nodes,
    )
    return _toml(msgspec.to_builtins(file))


def is_name(text: str) -> bool:
    """Whether a text can name a node."""
    return _NAME.fullmatch(text) is not None


def parse_address(text: object, what: str) -> Address:
    """Return the address that `host:port` or `[host]:port` names; `ConfigError` if it names none.

    `what` is what the address is of, for the message.
    """
    host, colon, port = text.rpartition(":") if isinstance(text, str) else ("", "", "")
    if host.startswith("[") and host.endswith("]"):
        host = host[1:-1]
    elif ":" in host:
        host = ""
    if not colon or not host or not re.fullmatch("[0-9]{1,5}", port) or int(port) > 65535:
        raise ConfigError(f"{what}: {text!r} is not of the form host:port")
    return Address(host, int(port))


# --- reading -------------------------------------------------------------------------------------


class _Table(msgspec.Struct, forbid_unknown_fields=True, omit_defaults=True):
    """A table of the cluster file, as it is written."""


class _TlsTable(_Table):
    ca: str
    directory: str | None = None


class _NodeTable(_Table):
    role: str
    address: str
    clients: str | None = None
    metrics: str | None = None
    constants: dict[str, Any] = {}
    settings: dict[str, Any] = {}
    join: bool = False
    removed: bool = False


class _File(_Table):
    protocol: str
    require_init: bool | None = None
    zero: dict[str, str] = {}
    parameters: dict[str, Annotated[int, msgspec.Meta(ge=0)]] = {}
    constants: dict[str, Any] = {}
    services: dict[str, Any] = {}
    settings: dict[str, Any] = {}
    tls: _TlsTable | None = None
    nodes: dict[str, Any] = {}  # converted one by one, so that an error names the node


def _config(data: Mapping[str, Any], base: Path) -> ClusterConfig:
    file = _typed(data, _File)
    if not file.nodes:
        raise ConfigError("has no nodes; each needs a table [nodes.NAME]")
    tables = {id: _typed(table, _NodeTable, f"node {id}: ") for id, table in file.nodes.items()}
    nodes = {id: _node(id, table) for id, table in tables.items()}
    removed = {id: nodes.pop(id) for id, table in tables.items() if table.removed}
    taken: dict[Address, str] = {}
    for node in nodes.values():
        for address in filter(None, (node.address, node.clients, node.metrics)):
            if address.port and address in taken:
                raise ConfigError(f"nodes {taken[address]} and {node.id} both use {address}")
            taken[address] = node.id
    return ClusterConfig(
        file.protocol,
        nodes,
        file.parameters,
        None if file.tls is None else _tls(file.tls, base),
        file.zero,
        file.require_init,
        file.constants,
        removed,
        services=_service_urls(file.services),
        settings=file.settings,
    )


def _service_urls(table: Mapping[str, Any]) -> dict[str, str]:
    """Return the URLs by label. The table [services.Store] has those of the groups of `Store`."""
    if not all(map(is_label, table)):  # it is not shown, since it may be a URL with a password
        raise ConfigError('[services]: each line should be NAME = "URL", with the name first')
    try:
        given = by_label(table, filter(str.isidentifier, table))
    except ValueError as error:
        raise ConfigError(f"[services]: {error}") from None
    urls = {}
    for label, url in given.items():
        if not isinstance(url, str):
            raise ConfigError(f'[services]: `{label}` should be a URL, such as "sqlite:///data.db"')
        urls[label] = url
    return urls


def _node(id: NodeId, table: _NodeTable) -> NodeConfig:
    if not is_name(id):
        raise ConfigError(
            f"{id!r} cannot name a node: use letters, digits, `_`, `-` and `.`, 63 at most"
        )
    return NodeConfig(
        id,
        table.role,
        parse_address(table.address, f"node {id}, address"),
        None if table.clients is None else parse_address(table.clients, f"node {id}, clients"),
        None if table.metrics is None else parse_address(table.metrics, f"node {id}, metrics"),
        table.constants,
        table.join,
        table.settings,
    )


def _tls(table: _TlsTable, base: Path) -> TlsFiles:
    ca = base / table.ca
    return TlsFiles(ca, ca.parent if table.directory is None else base / table.directory)


def _typed[T](data: object, type_: type[T], prefix: str = "") -> T:
    try:
        return msgspec.convert(data, type_)
    except msgspec.ValidationError as error:
        raise ConfigError(f"{prefix}{error}") from None


def _toml(data: Mapping[str, Any]) -> str:
    try:
        return tomli_w.dumps(data)
    except TypeError:  # the only JSON value that TOML lacks
        raise ConfigError("a cluster file has no way to write `none`") from None
