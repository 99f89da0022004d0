"""`accordant state`: print the state of a service as JSON lines."""

import argparse
import asyncio
import sys

from accordant_common.errors import without_passwords
from accordant_runtime.calls import services
from accordant_runtime.contract import Module
from accordant_runtime.groups import service_of
from accordant_runtime.load import LoadError, load
from accordant_runtime.services import places
from accordant_runtime.services.connection import ServiceError, Unknown
from accordant_runtime.services.snapshots import Reading
from accordant_runtime.services.state_lines import state_lines

from accordant.command.main import UNKNOWN
from accordant.errors import UsageError


def module_with_service(options: argparse.Namespace) -> Module:
    """Return the module of a command line, if it has the service. Raises `UsageError`."""
    try:
        module = load(options.module)
        if service_of(options.service) not in services(module):
            known = ", ".join(services(module)) or "none"
            raise UsageError(
                f"{module.PROTOCOL} has no service `{options.service}`; there are: {known}"
            )
        Reading(module, options.service)  # which refuses what no node could run
    except LoadError as error:
        raise UsageError(str(error)) from None
    return module


def run(options: argparse.Namespace) -> int:
    """Print the state, or nothing unless all of it was read."""
    reading = Reading(module_with_service(options), options.service)
    try:
        code = asyncio.run(places.read(reading, options.place))
    except ServiceError as error:
        raise UsageError(str(error)) from None
    except Unknown as error:
        sys.stderr.write(f"unknown: {without_passwords(str(error))}\n")
        return UNKNOWN
    sys.stdout.writelines(f"{line}\n" for line in state_lines(reading.provisional, code))
    return 0
