"""`accordant indexes`: check the indexes of a service in a database, or build them again."""

import argparse
import asyncio
import sys

from accordant_common.errors import without_passwords
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.services.connection import ServiceError, Unknown
from accordant_runtime.services.indexing import index_check

from accordant.command.main import UNKNOWN
from accordant.command.operating.state import module_with_service
from accordant.errors import UsageError


def run(options: argparse.Namespace) -> int:
    """Return 0 if the indexes agree with the rows, and 1 if not."""
    service = options.service
    arguments = module_with_service(options), service, options.place
    try:
        if options.rebuild:
            asyncio.run(index_check.rebuild(*arguments, node_logger("indexes")))
        checked = asyncio.run(index_check.check(*arguments))
    except ServiceError as error:
        raise UsageError(str(error)) from None
    except Unknown as error:
        sys.stderr.write(f"unknown: {without_passwords(str(error))}\n")
        return UNKNOWN
    if checked is None:
        sys.stdout.write(f"{service} has no indexes\n")
        return 0
    if checked.wrong:
        sys.stdout.write(
            f"the indexes of {service} differ from its rows (wrong entries and counters: "
            f"{checked.wrong}), so searches may be wrong; run this command with --rebuild\n"
        )
        return 1
    sys.stdout.write(f"the indexes of {service} agree with its rows (entries: {checked.entries})\n")
    return 0
