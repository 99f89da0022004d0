"""`check-adapter`: whether a place behaves like the declaration of its service."""

import asyncio
import shlex
import time
from contextlib import ExitStack, suppress
from dataclasses import fields, replace
from pathlib import Path
from types import ModuleType

from accordant_common.errors import without_passwords
from accordant_runtime.calls import services
from accordant_runtime.contract import Module
from accordant_runtime.host.config import ConfigError
from accordant_runtime.load import load
from accordant_runtime.membership import ClusterError, make_cluster
from accordant_runtime.services.connection import ServiceError, Unknown
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.shared import SHARED, decode_shared
from accordant_runtime.types import OpaqueShape, inside
from msgspec.structs import replace as with_fields

from accordant.deadline import Deadline, OutOfTime
from accordant.describe.adapters.check import adapter_check
from accordant.document.histories import AdapterCheck
from accordant.errors import UsageError
from accordant.frontend import compile_within
from accordant.options.kinds import sizes_of
from accordant.options.settings import AdapterSettings
from accordant.pipeline.context import Call, Extras
from accordant.pipeline.files import emitted
from accordant.pipeline.simulation import constants_of
from accordant.testing.adapters.arguments import Makers
from accordant.testing.adapters.check import Check, Options
from accordant.testing.adapters.systems import named_systems
from accordant.testing.adapters.verdicts import why_unknown


def run_check_adapter(
    given: tuple[Path | ModuleType, str, object, Makers], settings: AdapterSettings, call: Call
) -> AdapterCheck:
    """Call a service of a spec or module at a place, and check the history."""
    source, service, place, values = given
    began = time.monotonic()
    deadline = Deadline(settings.timeout)
    with suppress(RuntimeError):
        asyncio.get_running_loop()
        raise UsageError("the check runs its own event loop; call it through `asyncio.to_thread`")
    options = Options(**{one.name: getattr(settings, one.name) for one in fields(Options)})
    with ExitStack() as stack:
        if isinstance(source, Path) and source.suffix != ".py":
            protocol = compile_within(source, settings.timeout).protocol
            module = load(stack.enter_context(emitted(protocol)))  # the callers load the file too
        else:
            module = load(source, prefer_imported=True)
        call.begin(module.PROTOCOL)
        try:
            declaration = _declaration(module, service, values, settings)
            check = Check(declaration, place, values, options, deadline, call.advance)
            asyncio.run(asyncio.wait_for(check.perform(), deadline.remaining))
            reason = why_unknown(check)
        except (ClusterError, ConfigError, ServiceError) as error:
            raise UsageError(str(error)) from None
        except Unknown as error:
            raise UsageError(f"cannot read {service}: {error}") from None
        except TimeoutError, OutOfTime:
            reason = "time"
    file = str(source.__file__ if isinstance(source, ModuleType) else source)
    document = adapter_check(check, file, reason, time.monotonic() - began)
    if document.schedule is not None:
        document = with_fields(document, repeat=_repeat(document, place, values, settings))
    call.report(document, Extras())
    return document


def _repeat(found: AdapterCheck, place: object, values: Makers, settings: AdapterSettings) -> str:
    """Return the command that runs a violation's schedule again, or else the arguments to add."""
    if not isinstance(place, str) or values or not Path(found.file).is_file():
        return f'add the arguments seed={settings.seed}, schedule="{found.schedule}"'
    words = ["accordant", "check-adapter", found.file, found.service, without_passwords(place)]
    for system in named_systems(settings.relay):
        words += ["--relay", str(system)]
    for name in ("callers", "processes", "stall", "call_timeout", "constants"):
        if (value := getattr(settings, name)) != getattr(AdapterSettings, name):
            words += [f"--{name.replace('_', '-')}", str(value)]
    if sizes := sizes_of("--nodes", settings.nodes):
        words += ["--nodes", ",".join(f"{name}={size}" for name, size in sizes.items())]
    return shlex.join([*words, "--seed", str(settings.seed), "--schedule", str(found.schedule)])


def _declaration(
    module: Module, service: str, values: Makers, settings: AdapterSettings
) -> Declaration:
    if not services(module).get(service):  # its name is not shown: it may be a misplaced URL
        known = ", ".join(name for name, called in services(module).items() if called) or "none"
        raise UsageError(f"{module.PROTOCOL} calls no such service; it calls: {known}")
    sizes = sizes_of("--nodes", settings.nodes)
    shared = constants_of(module, sizes, settings.constants).get(SHARED, {})
    cluster = make_cluster(module, sizes, decode_shared(module, shared, complete=False))
    named = {module.CLUSTER_FIELDS[name]: (name,) for name in services(module)}
    declaration = Declaration(module, service, replace(cluster, **named))
    shapes = (s for one in declaration.operations.values() for s in one.parameters.values())
    opaque = {s.name for shape in shapes for s in inside(shape) if isinstance(s, OpaqueShape)}
    for name, make in values.items():
        if name not in opaque or not callable(make):
            raise UsageError(f"values: expected functions for some of {sorted(opaque)}")
    return declaration
