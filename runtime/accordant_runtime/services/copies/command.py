"""`accordant copies`: detaching copies of a spec's services, and confirming originals."""

import asyncio
import json
import sys
from argparse import Namespace
from collections.abc import Mapping, Sequence

import structlog

from accordant_runtime.calls import services
from accordant_runtime.contract import Module
from accordant_runtime.groups import grouped_services, service_of, wrong_label
from accordant_runtime.load import load
from accordant_runtime.services import places
from accordant_runtime.services.connection import ADAPTED, Caller, ServiceError
from accordant_runtime.services.copies import decisions
from accordant_runtime.services.copies.operating import carry_out, member_at
from accordant_runtime.services.copies.sources import Member
from accordant_runtime.services.identity import INSTANCE_OF, Identity, described
from accordant_runtime.services.snapshots import Reading


def run(options: Namespace) -> int:
    """Run a parsed command line, and return its exit code."""
    module = load(options.module)
    urls = _urls(module, options.service)
    found, missing = _members(module, urls)
    for label in sorted(missing):
        print(f"warning: {label} is not given; add it if it is still in use", file=sys.stderr)
    is_alone = len(found) == 1 and not missing and not grouped_services(module)
    if options.command == "detach" and is_alone:
        print(
            f"{found[0].title} names no other database, and a single one needs no detaching. Nodes "
            "on a copy still repeat the original's pending work, such as jobs, so keep them from "
            "reaching real systems",
            file=sys.stderr,
        )
        print(json.dumps({"detached": []}) if options.json else "nothing to detach")
        return 0
    decide = decisions.detachment if options.command == "detach" else decisions.confirmation
    decision = decide(found)
    decisions.require_acceptance(
        decision.doubts, options.command, is_accepted=options.accept_unclear
    )
    carry_out(found, decision)
    done = "detached" if options.command == "detach" else "confirmed"
    if options.json:
        print(json.dumps({done: list(decision.records)}))
    else:
        print(f"{done} {', '.join(decision.records)}" if decision.records else f"already {done}")
    return 0


def _urls(module: Module, arguments: Sequence[str]) -> dict[str, str]:
    urls = {}
    for position, argument in enumerate(arguments, 1):
        label, equals, url = argument.partition("=")
        if not equals or ":" in label:
            raise ServiceError(f"give service {position} as NAME=URL")
        if label in urls:
            raise ServiceError(f"{label} is given twice")
        urls[label] = url
    if problem := wrong_label(module, list(urls)):
        raise ServiceError(problem)
    urls = {label: url for label, url in urls.items() if not places.is_adapter(url)}
    if not urls:
        raise ServiceError("an adapter stores no record; give the URLs of the other services")
    return urls


def _members(module: Module, urls: Mapping[str, str]) -> tuple[list[Member], set[str]]:
    """Return the services, if they belong together, and the labels of their missing partners."""
    caller = Caller(
        "copies", structlog.wrap_logger(structlog.ReturnLogger())
    )  # events concern nodes
    found = []
    identities: dict[str, Identity] = {}
    for label, url in urls.items():
        reading = Reading(module, label)
        stored = asyncio.run(places.stored_identity(reading.provisional, url, caller))
        declaration, identities[label] = reading.declared(stored.text if stored else None)
        declaration.label = label
        declaration.group = reading.provisional.group
        found.append(member_at(declaration, url, caller, label))
    missing = set()
    for witness, identity in identities.items():
        for key, instance in identity.founding.items():
            label = key.removeprefix(INSTANCE_OF)
            if key == label or service_of(label) not in services(module) or instance == ADAPTED:
                continue
            if label not in identities:
                missing.add(label)
            elif identities[label].instance != instance:
                raise ServiceError(
                    f"{label}: {witness} has been used with {described(instance)} for it, but its "
                    f"URL leads to {described(identities[label].instance)}; correct the URLs"
                )
    return found, missing
