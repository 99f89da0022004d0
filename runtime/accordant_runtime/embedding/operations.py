"""A service's public operations as functions, which run in the caller's own transaction."""

import inspect
import sys
from collections.abc import Callable, Mapping
from functools import partial
from importlib import import_module
from typing import Any, Final

from accordant_runtime.calls import Values, needing_cluster
from accordant_runtime.contract import Module
from accordant_runtime.groups import grouped_services
from accordant_runtime.host.caveats import log_caveats
from accordant_runtime.host.config import ConfigError
from accordant_runtime.host.membership.without_cluster import without_nodes
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.payload_boundary import converter
from accordant_runtime.payloads import PayloadError, pack, unpack
from accordant_runtime.services.declaration import Declaration, Operation
from accordant_runtime.services.mapping.conversions import OWN_CLASSES
from accordant_runtime.services.mapping.declared import Tables
from accordant_runtime.services.mapping.locking.borrowed import Lender
from accordant_runtime.services.mapping.locking.direct import DirectCalls
from accordant_runtime.services.mapping.locking.service import offered
from accordant_runtime.services.mapping.place import is_of_django, refusing
from accordant_runtime.services.mapping.rows import Rows
from accordant_runtime.types import (
    EnumShape,
    ListShape,
    NodeShape,
    SetShape,
    Shape,
    TupleShape,
    inside,
)
from accordant_runtime.wire.fragments import DEFAULT_MESSAGE_LIMIT
from accordant_runtime.wire.messages import Checker
from accordant_runtime.wire.values import UnfitError
lazy from accordant_runtime.services.mapping.locking import sqlalchemy_lender as lender
lazy from accordant_runtime.services.mapping.locking.django_lender import DjangoLender

_KEPT_SERVICES: Final = 256
_services: Final[dict[tuple[object, ...], _Service]] = {}
"""So that `operations` is cheap enough for each request."""
_places: Final[dict[Module, dict[str, Tables]]] = {}
"""The latest tables of each module's services. No deletion may cascade from one to another."""


def operations[T](
    kind: Callable[[Any], T],
    tables: Tables,
    session: object = None,
    *,
    constants: Mapping[str, object] | None = None,
) -> T:
    """Return the public operations of a service, which run in the caller's own transaction.

    `kind` is a class of the generated module, such as `StoreOperations` or `AsyncStoreOperations`.
    `constants` has the spec's shared constants and parameters. This does not touch the database.

    With Django, each call uses the connection of its thread. With SQLAlchemy, give the `session`
    or the connection. If you give an engine instead, each call is a transaction of its own.

    Raises `ConfigError`. A call raises `Unknown` if it cannot tell whether its own transaction has
    committed. After any other error it has had no effect. It raises `TypeError` for an argument,
    `CallRefused` if the data rules it out, `ServiceError` if the mapping does not fit, and
    otherwise the errors of Django or SQLAlchemy. See docs/reference/runtime/operations.md.
    """
    module: Any = sys.modules.get(getattr(kind, "__module__", ""))
    name = getattr(kind, "_SERVICE", None)
    if not isinstance(kind, type) or name is None or not hasattr(module, "ROLES"):
        raise ConfigError(
            "the first argument of `operations` is a class of an imported generated module, such "
            "as `StoreOperations` for the service `Store`. It exists if the spec has a `public "
            "operation`, or only services"
        )
    variables = tables.variables.values() if isinstance(tables, Tables) else ()
    if not variables or not all(isinstance(one, Rows) for one in variables):
        raise ConfigError(
            "the second argument of `operations` has the `Rows` of one or more variables, as in "
            'Tables(stock=Rows(Product, key="sku", value="in_stock"))'
        )
    key = module, name, tables, repr(constants)
    if (service := _services.get(key)) is None:
        if len(_services) >= _KEPT_SERVICES:
            _services.clear()
        service = _services[key] = _Service(module, name, tables, constants or {})
    is_async = any(map(inspect.iscoroutinefunction, vars(kind).values()))
    is_django = all(is_of_django(rows.model) for rows in variables)
    way = _through_django if is_django else _through_sqlalchemy
    made: T = kind(way(service, session, is_async=is_async))
    return made


def _through_django(service: _Service, session: object, *, is_async: bool) -> Any:
    if session is not None:
        raise ConfigError(
            "with Django's models, `operations` takes no connection; to choose a database, give "
            "its alias as the first argument of `Tables`"
        )

    def call(operation: str, arguments: Values) -> object:
        with refusing(service.name):
            return service.prepared(operation, arguments)(DjangoLender(service.tables))

    return import_module("asgiref.sync").sync_to_async(call) if is_async else call


def _through_sqlalchemy(service: _Service, session: object, *, is_async: bool) -> Any:
    if "sqlalchemy" not in sys.modules:
        raise ConfigError("each `Rows` needs a model of Django, or else each one of SQLAlchemy")
    if (given := lender.is_async(session)) is None:
        raise ConfigError(
            "with SQLAlchemy, the third argument of `operations` is the session or the connection "
            "in whose transaction the calls run"
        )
    if given != is_async:
        kind, needed = ("asynchronous", "Async") if given else ("synchronous", "")
        raise ConfigError(
            f"the {type(session).__name__} is {kind}; give `operations` the class "
            f"{needed}{service.name}Operations"
        )

    def call(operation: str, arguments: Values) -> object:
        with refusing(service.name):
            return lender.lend(session, service.tables, service.prepared(operation, arguments))

    async def call_async(operation: str, arguments: Values) -> object:
        with refusing(service.name):
            work = service.prepared(operation, arguments)
            return await lender.lend_async(session, service.tables, work)

    return call_async if is_async else call


class _Service:
    """The service of a `name` on some `tables`. Raises `ConfigError`."""

    def __init__(
        self, module: Module, name: str, tables: Tables, constants: Mapping[str, object]
    ) -> None:
        if name in grouped_services(module):
            raise ConfigError(f"{name} is split into groups, so only nodes can call it")
        if reason := (needing_cluster(module) or {}).get(name):
            raise ConfigError(f"only the nodes of a cluster can call {name}: {reason}")
        declaration = Declaration(module, name, without_nodes(module, constants).cluster(module))
        self.name = name
        self.tables = tables
        logger = node_logger(name, "warning")
        if module not in _places:
            log_caveats(module, logger)
        places = _places.setdefault(module, {})
        places[name] = tables
        self._calls = DirectCalls(declaration, tables, places, logger)
        self._signatures = {
            one: _Signature(name, declaration.operations[one]) for one in offered(declaration)
        }

    def prepared(self, operation: str, arguments: Values) -> Callable[[Lender], object]:
        """Return what makes a call on a connection. Raises `TypeError`."""
        if (signature := self._signatures.get(operation)) is None:
            raise TypeError(f"{self.name} has no public operation `{operation}`")
        return partial(self._call, signature, operation, signature.packed(arguments))

    def _call(
        self, signature: _Signature, operation: str, packed: Values, lender: Lender
    ) -> object:
        result = self._calls.call(lender, operation, packed)
        return signature.unpack(result) if signature.unpack else result


class _Signature:
    """Converts the arguments of an operation, and has what may `unpack` its result."""

    def __init__(self, service: str, operation: Operation) -> None:
        self._name = f"{service}.{operation.name}"
        self.unpack = operation.result and converter(operation.result, unpack)
        self._shapes = operation.parameters
        self._parameters = {
            name: (converter(shape, pack), None if _names_nodes(shape) else Checker(shape, ()))
            for name, shape in operation.parameters.items()
        }

    def packed(self, arguments: Values) -> Values:
        """Return arguments with exactly the declared types. Raises `TypeError`."""
        packed = []
        for (name, parameter), value in zip(self._parameters.items(), arguments, strict=True):
            convert, checker = parameter
            try:
                if checker is None:
                    raise UnfitError("it names a node, and only nodes know the members")
                held = convert(value) if convert else value
                packed.append(checker.normalize(held, DEFAULT_MESSAGE_LIMIT)[0])
            except (UnfitError, PayloadError) as error:
                reason = _advice(self._shapes[name], value, error) or error
                raise TypeError(f"{self._name}: the argument `{name}`: {reason}") from None
        return tuple(packed)


def _advice(shape: Shape, value: object, error: Exception) -> str | None:
    """Say what to give in place of one of the application's own objects."""
    if isinstance(shape, EnumShape):
        member = f"{shape.enum.__name__}.{next(iter(shape.enum)).name}"
        return f"give a member of the generated module's enum, such as `{member}`"
    if hasattr(value, "_sa_instance_state") or is_of_django(type(value)):
        return f"give the key of the {type(value).__name__}, and not the object"
    if isinstance(error, PayloadError):
        return f"{error}. If a field has such objects, {OWN_CLASSES}"
    if isinstance(value, list) and isinstance(shape, ListShape | SetShape | TupleShape):
        return f"give a {'frozenset' if isinstance(shape, SetShape) else 'tuple'}, and not a list"
    return None


def _names_nodes(shape: Shape) -> bool:
    return any(isinstance(one, NodeShape) for one in inside(shape))
