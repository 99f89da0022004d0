"""`check-adapter`: whether a place behaves like the declaration of its service."""

from __future__ import annotations

import asyncio
import enum
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import is_dataclass, replace
from functools import partial
from itertools import pairwise
from pathlib import Path
from types import ModuleType
from typing import Any, TypeAlias

from accordant_runtime.calls import fields, services
from accordant_runtime.contract import Module, clock_drift
from accordant_runtime.host.config import ConfigError
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.load import load
from accordant_runtime.membership import ClusterError, make_cluster
from accordant_runtime.payloads import unpack
from accordant_runtime.services.connection import ServiceError, Unknown
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.shared import SHARED, decode_shared
from accordant_runtime.types import OpaqueShape, inside

from accordant.deadline import Deadline, OutOfTime, limited
from accordant.document.histories import AdapterCheck, ShownCall
from accordant.errors import UsageError
from accordant.frontend import compile_within
from accordant.options.kinds import sizes_of
from accordant.options.settings import AdapterSettings
from accordant.pipeline.calls import Call, Extras
from accordant.pipeline.files.modules import module_of
from accordant.pipeline.simulation.constants import constants_of
from accordant.testing.adapters.history import OUTPUTS, Unexplained, check_calls
from accordant.testing.adapters.workload import Workload

_Makers: TypeAlias = Mapping[str, Callable[[], object]]


def check_adapter(
    given: tuple[Path | ModuleType, str, object, _Makers], settings: AdapterSettings, call: Call
) -> AdapterCheck:
    """Call a service of a spec or module at a place, and check the history."""
    (source, service, place, values), began = given, time.monotonic()
    deadline = Deadline(settings.timeout)
    with suppress(RuntimeError):
        asyncio.get_running_loop()
        raise UsageError("the check runs its own event loop; call it through `asyncio.to_thread`")
    if isinstance(source, Path) and source.suffix != ".py":
        module = module_of(compile_within(source, settings.timeout).protocol)
    else:
        module = load(source, prefer_imported=True)
    call.begin(module.PROTOCOL)
    unseen: list[str] = []
    try:
        declaration = _declaration(module, service, values, settings)
        run = Workload(declaration, settings.seed, settings.call_timeout, values)
        logger = node_logger("check", "error")  # the report has the warnings' reasons
        calling = run.run(place, logger, settings.callers, settings.rounds)
        asyncio.run(asyncio.wait_for(calling, deadline.remaining))
        call.advance(0, None, f"ordering {len(run.calls):,} calls")
        search = partial(check_calls, declaration, run.calls, run.start, settings.search)
        found = limited(max(deadline.remaining, 0), search)
        changing = [name for name, one in declaration.operations.items() if one.changes]
        for name in changing if found is None else ():
            if limited(max(deadline.remaining, 0), partial(search, name)) is None:
                unseen.append(name)
    except (ClusterError, ConfigError, ServiceError) as error:
        raise UsageError(str(error)) from None
    except Unknown as error:
        raise UsageError(f"cannot read {service}: {error}") from None
    except (TimeoutError, OutOfTime):
        found = Unexplained((), (), "time")
    calls = sorted((one for one in run.calls if one.name != OUTPUTS), key=lambda one: one.invoked)
    answered = [one for one in calls if not one.pending]
    overlapping = sum(b.invoked < (a.responded or 0) for a, b in pairwise(answered))
    if found is not None:
        is_early = run.start is None and any(one.invoked < run.alone for one in found.calls)
        reason = found.reason or ("start" if is_early else None)
    elif 2 * len(answered) < len(calls) or {*declaration.operations} - {c.name for c in answered}:
        reason = "unanswered"
    elif declaration.is_silent and not any(c.result for c in run.calls if c.name == OUTPUTS):
        reason = "silent"
    else:
        # Time counts events, so a call that lasts one tick has run without interruption.
        raced = {one.name for one in answered if one.responded != one.invoked + 1}
        reason = None if overlapping and raced.issuperset(changing) else "sequential"
    document = AdapterCheck(
        file=str(source.__file__ if isinstance(source, ModuleType) else source),
        protocol=module.PROTOCOL,
        status="unknown" if reason else "no violation" if found is None else "violation",
        diagnostics=[],
        service=service,
        callers=settings.callers,
        calls=len(calls),
        overlapping=overlapping,
        unknown=dict(run.failures.most_common()),
        outputs_compared=any(one.name == OUTPUTS for one in run.calls),
        start_read=run.start is not None,
        clock=clock_drift(module) is not None
        and any(o.clock for o in declaration.operations.values()),
        seconds=time.monotonic() - began,
        reason=reason,
        unseen=unseen,
        history=[] if found is None else _shown(declaration, found),
    )
    call.report(document, Extras())
    return document


def _declaration(
    module: Module, service: str, values: _Makers, settings: AdapterSettings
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


def _shown(declaration: Declaration, found: Unexplained) -> list[ShownCall]:
    calls = [*found.before, *found.calls]
    times = sorted(t for one in calls for t in (one.invoked, one.responded) if t is not None)
    shown = []
    for index, one in enumerate(calls):
        if one.name == OUTPUTS:
            text = f"new outputs: {_text(one.result)[1:-1] or 'none'}"
        else:
            text = f"{one.name}({_listed(one.arguments)})"
            if one.pending or declaration.operations[one.name].result is not None:
                text += f" -> {'Unknown' if one.pending else _text(one.result)}"
        end = None if one.responded is None else times.index(one.responded) + 1
        begin, is_unexplained = times.index(one.invoked) + 1, index >= len(found.before)
        shown.append(ShownCall(one.client, text, begin, end, is_unexplained))
    return shown


def _text(value: Any) -> str:
    """Return a value as a spec writes it."""
    match value:
        case None | bool():
            return str(value).lower()
        case enum.Enum():
            return str(value.value)
        case tuple():
            return f"({_listed(value)})"
        case frozenset():
            return f"{{{', '.join(sorted(map(_text, value)))}}}"
        case Mapping():
            return f"{{{', '.join(f'{_text(key)}: {_text(part)}' for key, part in value.items())}}}"
        case _ if is_dataclass(value):
            return f"{type(value).__name__}({_listed(fields(value))})".removesuffix("()")
    return str(unpack(value))


def _listed(values: Sequence[object]) -> str:
    return ", ".join(map(_text, values))
