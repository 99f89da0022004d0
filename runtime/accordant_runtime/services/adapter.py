"""A service behind the user's adapter: an object with a method for each operation.

An exception's text can hold a password in any form, so no filter would be safe. Only its class and
the line that raised it are logged, and it is never chained. The program gets the exception itself
through `on_adapter_error`, and in the attribute `adapter_error` of our errors.
"""

import asyncio
import inspect
import keyword
import os
import re
import sys
import traceback
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager, AbstractContextManager, AsyncExitStack, suppress
from contextvars import copy_context
from functools import lru_cache, partial, reduce
from typing import Any, Final

import structlog
from accordant_common import introspection

from accordant_runtime import threads
from accordant_runtime.calls import Values
from accordant_runtime.contract import Message, Role
from accordant_runtime.django_connections import adopt_locals, call_and_close, like_a_request
from accordant_runtime.module_copies import adopted
from accordant_runtime.payload_boundary import converted
from accordant_runtime.payloads import pack, unpack
from accordant_runtime.services.connection import ADAPTED, Caller, ServiceError, State, Unknown
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.identity import Identity, stored_variables
from accordant_runtime.services.mapping.declared import SCHEME, Tables
from accordant_runtime.services.snapshots import Reading
from accordant_runtime.services.state_rows import READ, RowChecker, Stored, fill
from accordant_runtime.types import (
    BoolShape,
    ClassShape,
    EnumShape,
    IntegerShape,
    IntShape,
    ListShape,
    MapShape,
    NodeShape,
    OpaqueShape,
    OptionShape,
    SetShape,
    Shape,
    TupleShape,
    UnionShape,
    within,
)
from accordant_runtime.user_modules import import_user_module, located, missing_module
from accordant_runtime.wire.fragments import DEFAULT_MESSAGE_LIMIT
from accordant_runtime.wire.messages import Checker
lazy from accordant_runtime.services.mapping.adapter_state import TablesReader

RECORD: Final = "recorded_outputs"
"""The optional method that returns the outputs which the real system has recorded."""

_THREADS: Final = 64
"""How many plain methods of one adapter run at a time."""

_checker: Final = lru_cache(maxsize=256)(Checker)


async def connect(declaration: Declaration, place: Any, caller: Caller) -> Adapter:
    """Open an adapter: an object, its factory, or `python:MODULE:FACTORY`."""
    own_threads = _Threads(declaration.name)
    async with AsyncExitStack() as stack:
        try:
            async with like_a_request(own_threads.run):
                made = await _made(declaration.name, place, caller.node, stack)
        except ServiceError:
            raise
        except Exception as error:
            _report(error, caller)
            failure = ServiceError(f"{declaration.name}: {_why_not_made(error, place)}")
            failure.adapter_error = error
        else:
            adapter = Adapter(declaration, made, caller)
            adapter.resources = stack.pop_all()
            return adapter
    raise failure


async def read(reading: Reading, place: str) -> Role:
    """Return the state that an adapter's `read_state` gives, which must have all variables."""
    declaration = reading.provisional
    caller = Caller("reader", structlog.wrap_logger(structlog.ReturnLogger()))
    adapter = await connect(declaration, place, caller)
    try:
        stored = await adapter.stored()
    finally:
        await adapter.close()
    if stored is None:
        raise ServiceError(
            f"{declaration.name}: its adapter has only operations, so its state cannot be read; "
            f"give it a method `{READ}()` that returns the service's variables by name, or set "
            f"`{READ}` to a `Tables`"
        )
    if missing := [name for name in stored_variables(declaration) if name not in stored.variables]:
        raise ServiceError(
            f"{declaration.name}: its adapter's `{READ}` leaves out {', '.join(missing)}; "
            "return every variable"
        )
    # The constructor may need shared constants, which an adapter does not record.
    code: Any = object.__new__(declaration.module.ROLES[declaration.name])
    code.id = declaration.name
    code.cluster = declaration.cluster
    return fill(declaration, code, stored)


def _why_not_made(error: Exception, place: object) -> str:
    if isinstance(error, ModuleNotFoundError):
        return missing_module(error, _module_of(place))
    raised = f"making its adapter raised {located(error, _module_of(place))}"
    if _lacks_django_settings(error):
        return (
            f"{raised}; Django has no settings: set the environment variable "
            "DJANGO_SETTINGS_MODULE to the name of your settings module"
        )
    return (
        f"{raised}; the exception's text is not shown, since it may have a password. To see it, "
        "call the factory yourself; a program also has it in this error's `adapter_error`"
    )


def _lacks_django_settings(error: Exception) -> bool:
    conf: Any = sys.modules.get("django.conf")
    return (
        type(error).__name__ == "ImproperlyConfigured"
        and conf is not None
        and not conf.settings.configured
        and not os.environ.get("DJANGO_SETTINGS_MODULE")
    )


def _python_type(shape: Shape) -> str:
    """Return the type that a method must return, as an annotation has it."""
    match shape:
        case BoolShape():
            return "bool"
        case IntShape() | IntegerShape():
            return "int"
        case NodeShape():
            return "str"
        case OpaqueShape(name=name) | UnionShape(name=name):
            return name
        case EnumShape(enum=class_) | ClassShape(make=class_):
            return str(class_.__name__)
        case TupleShape(parts=parts):
            return f"tuple[{', '.join(map(_python_type, parts))}]"
        case OptionShape(content=content):
            return f"{_python_type(content)} | None"
        case SetShape(element=element):
            return f"frozenset[{_python_type(element)}]"
        case ListShape(element=element):
            return f"tuple[{_python_type(element)}, ...]"
        case MapShape():
            return f"FrozenMap[{_python_type(shape.key)}, {_python_type(shape.value)}]"


def _report(error: BaseException, caller: Caller) -> None:
    """Give an exception to the program's hook, whose own failure changes no outcome."""
    hook = caller.on_adapter_error
    if hook is not None:
        try:
            hook(error)
        except Exception as failure:
            caller.logger.warning("on_adapter_error failed", reason=_described(failure, hook))


async def _made(service: str, place: Any, node: str, stack: AsyncExitStack) -> object:
    """Return the adapter. One that the user has made is not entered, since the user closes it."""
    if isinstance(place, str):
        if (named := re.fullmatch(r"python:(\w[\w.]*):(\w[\w.]*)", place)) is None:
            raise ServiceError(f"{service}: an adapter's URL is python:package.module:factory")
        home: Any = import_user_module(named[1])
        place = reduce(lambda found, name: getattr(found, name, None), named[2].split("."), home)
        if isinstance(place, Tables):
            raise ServiceError(
                f"{service}: the URL of a `Tables` is {SCHEME}:{named[1]}:{named[2]}"
            )
        if not callable(place):
            raise ServiceError(f"{service}: {named[1]} has no callable `{named[2]}`")
    elif not (inspect.isroutine(place) or isinstance(place, type | partial)):
        return place
    if not _accepts(place, 1):
        raise ServiceError(f"{service}: its factory must take one argument, the node's name")
    made = place(node)
    if isinstance(made, AbstractAsyncContextManager):
        return await stack.enter_async_context(made)
    if isinstance(made, AbstractContextManager):
        return stack.enter_context(made)
    return await made if inspect.isawaitable(made) else made


class Adapter:
    """The connection to an adapter. Raises `ServiceError` unless that has all operations."""

    instance: str | None = ADAPTED
    seen: str | None = None

    def __init__(self, declaration: Declaration, adapter: object, caller: Caller) -> None:
        self.resources = AsyncExitStack()
        self._declaration, self._adapter, self._logger = declaration, adapter, caller.logger
        self._theirs = _copy_used_by(adapter, declaration.module)
        self._threads = _Threads(declaration.name)
        self._orm_threads = _Threads(declaration.name)  # all of the others may wait for these
        self._caller = caller
        self._rows = RowChecker(declaration, self._checked)
        self._read_tables: Callable[[], Stored] | None = None
        self._methods: dict[str, Any] = {}
        for name, operation in declaration.operations.items():
            own = name + "_" * keyword.iskeyword(name)
            method = self._methods[name] = getattr(adapter, own, None)
            if not callable(method) or not _accepts(method, len(operation.parameters)):
                raise ServiceError(
                    f"{declaration.name}: its adapter, a `{type(adapter).__name__}`, needs a "
                    f"method `{own}({', '.join(['self', *operation.parameters])})`"
                )

    async def call(self, operation: str, arguments: Values) -> object:
        """Call a method once, and return its checked result; `Unknown` for any failure."""
        declared = self._declaration.operations[operation]
        given = (
            converted(shape, unpack, adopted(value, self._theirs))
            for shape, value in zip(declared.parameters.values(), arguments, strict=True)
        )
        result = await self._run(operation, self._methods[operation], *given)
        with suppress(Exception):  # a value's own methods may raise anything
            if declared.result is not None:
                return self._checked(declared.result, result)
            if result is None:
                return None
        kind = type(result).__name__
        article = "an" if kind.lower().startswith(tuple("aeio")) else "a"
        wrong = "and should return None"
        if declared.result is not None:
            wrong = f"which is not of the declared type `{_python_type(declared.result)}`"
        raise self._unknown(operation, f"returned {article} `{kind}`, {wrong}")

    async def outputs(self) -> list[Message] | None:
        """Return the real system's record of outputs; None if the adapter offers none."""
        module, method = self._declaration.module, getattr(self._adapter, RECORD, None)
        if method is None or RECORD in self._methods:
            return None
        recorded, shape_of = await self._run(RECORD, method), self._declaration.codec.types.of_class
        with suppress(Exception):
            outputs = [adopted(one, module) for one in recorded]
            if all(type(one) in module.OUTPUTS.values() for one in outputs):
                return [self._checked(shape_of(type(one)), one) for one in outputs]
        raise self._unknown(RECORD, "returned something other than a list of the module's outputs")

    async def update_identity(self, change: Callable[[Identity], Identity]) -> None:
        """Do nothing: an adapter stores no identity."""

    async def stored(self) -> Stored | None:
        """Return the variables that the real system has; None if the adapter offers none.

        Raises `Unknown` if the method fails, and `ServiceError` if its result has a wrong type.
        """
        method = getattr(self._adapter, READ, None)
        if method is None or READ in self._methods:
            return None
        if isinstance(method, Tables):
            return await self._stored_in(method)
        if not callable(method) or not _accepts(method, 0):
            name = self._declaration.name
            raise ServiceError(
                f"{name}: its adapter's `{READ}` must take no arguments, or be a `Tables`"
            )
        return self._rows.stored(await self._run(READ, method))

    async def _stored_in(self, tables: Tables) -> Stored:
        if self._read_tables is None:
            reader = TablesReader(self._declaration, tables)
            self.resources.push_async_callback(self._threads.run, reader.close)
            self._read_tables = reader.stored
        stored: Stored = await self._threads.run(self._read_tables)
        return stored

    async def state(self) -> State | None:
        """Read the whole state; None unless the adapter offers all variables."""
        declaration = self._declaration
        stored = await self.stored()
        if stored is None or stored.variables != stored_variables(declaration):
            return None
        return State(fill(declaration, declaration.code(), stored), None)

    async def close(self) -> None:
        """Exit the context manager that the factory has returned, if any."""
        try:
            async with like_a_request(self._orm_threads.run):
                await self.resources.aclose()
        except Exception as error:
            _report(error, self._caller)
            failure = self._unknown("close", f"raised {_described(error, self._adapter)}")
            self._logger.warning("adapter failed", reason=str(failure))

    async def _run(self, name: str, method: Any, *arguments: object) -> Any:
        work = partial(method, *arguments)
        try:
            async with like_a_request(self._orm_threads.run):
                if inspect.iscoroutinefunction(method):
                    result = work()
                else:
                    result = await self._threads.run(partial(self._run_plain, name, work))
                return await result if inspect.isawaitable(result) else result
        except KeyboardInterrupt, GeneratorExit:
            raise
        except _Raised as raised:
            failure = raised.outcome
        except BaseException as error:
            task = asyncio.current_task()
            if isinstance(error, asyncio.CancelledError) and task and task.cancelling():
                raise
            failure = self._failed(name, method, error)
        raise failure

    def _run_plain(self, name: str, work: partial[object]) -> object:
        """Report an exception in its own thread, since the call may have timed out by then."""
        adopt_locals()
        try:
            return work()
        except KeyboardInterrupt, GeneratorExit:
            raise
        except BaseException as error:
            raise _Raised(self._failed(name, work.func, error)) from None

    def _failed(self, name: str, method: object, error: BaseException) -> Unknown:
        outcome = self._unknown(name, f"raised {_described(error, method)}")
        outcome.adapter_error = error
        _report(error, self._caller)
        return outcome

    def _checked(self, shape: Shape, given: object) -> Any:
        """Return a value packed, with exactly its declared type. Any name is a valid node."""
        value = converted(shape, pack, adopted(given, self._declaration.module))
        nodes = {part for kind, part in within(shape, value) if isinstance(kind, NodeShape)}
        names = (self._declaration.name, *sorted(n for n in nodes if n and type(n) is str))
        return _checker(shape, names).normalize(value, DEFAULT_MESSAGE_LIMIT // 4)[0]

    def _unknown(self, method: str, what: str) -> Unknown:
        return Unknown(f"the adapter of {self._declaration.name}.{method} {what}")


class _Raised(Exception):
    """A plain method has raised an exception, which has been reported."""

    def __init__(self, outcome: Unknown) -> None:
        self.outcome = outcome


class _Threads:
    """Daemon threads: in an executor, a call that hangs would keep the process alive."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._free = asyncio.Semaphore(_THREADS)

    async def run(self, work: Callable[[], object]) -> Any:
        """Call a function in a new thread, with a copy of the current context."""
        loop = asyncio.get_running_loop()
        future = threads.Future[object]()
        context = copy_context()

        def run() -> None:
            threads.settle(future, lambda: context.run(call_and_close, work))
            with suppress(RuntimeError):  # the loop has closed
                loop.call_soon_threadsafe(self._free.release)

        await self._free.acquire()
        try:
            threads.start_in_program(run, self._name)
        except RuntimeError:  # the process has too many threads for now
            self._free.release()
            raise
        return await asyncio.wrap_future(future)


def _accepts(function: Any, count: int) -> bool:
    """Whether a function can be called with so many arguments."""
    try:
        introspection.signature(function).bind(*range(count))
    except (TypeError, ValueError) as error:
        return isinstance(error, ValueError)  # it has no signature
    return True


def _copy_used_by(adapter: object, module: Any) -> Any:
    """Return the copy of a module that an adapter's code imports: its enums equal no other's."""
    for class_ in type(adapter).__mro__:
        for value in introspection.globals_of(class_):
            home = sys.modules.get(value.__module__) if isinstance(value, type) else value
            if inspect.ismodule(home) and vars(home).get("SPEC_SHA256") == module.SPEC_SHA256:
                return home
    return module


def _module_of(code: object) -> str:
    """Return the module of an adapter, one of its methods, its factory, or the URL of that."""
    if isinstance(code, str):
        return code.removeprefix("python:").partition(":")[0]
    return getattr(code.func if isinstance(code, partial) else code, "__module__", None) or ""


def _described(error: BaseException, code: object) -> str:
    """Return an exception's class, and its last line in the module of `code` or else in any."""
    if isinstance(error, ModuleNotFoundError):
        return f"ModuleNotFoundError for `{error.name}`"
    module = _module_of(code)
    frames = list(traceback.walk_tb(error.__traceback__))
    own = [(frame, line) for frame, line in frames if frame.f_globals.get("__name__") == module]
    frame, line = (own or frames)[-1]
    return f"{type(error).__name__} at {frame.f_code.co_filename}:{line}"
