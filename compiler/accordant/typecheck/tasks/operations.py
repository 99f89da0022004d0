"""The operations of a service by themselves, whether or not a task calls them."""

from collections.abc import Iterator

from accordant.syntax import tree
from accordant.typecheck.protocol import vocabulary
from accordant.typecheck.tasks import build
from accordant.typecheck.tasks.services import Services, body_of
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.error_type import ERROR


def operations(
    written: tree.Protocol, known: checked.Protocol
) -> Iterator[tuple[checked.Request, checked.Output, checked.Handler]]:
    """Yield each operation as a request of its name, the output with its result, and a handler."""
    for service in (d for d in written.declarations if isinstance(d, tree.RoleDeclaration)):
        for declared in service.operations:
            symbols, name, span = (
                vocabulary(written, known)[0],
                declared.name.text,
                declared.name.span,
            )
            body, services = body_of(symbols, service, name), Services(symbols, ERROR)
            assert body is not None
            called = body.operation
            own = build.bound(symbols, called.fields, span)
            request = checked.Request(name, called.fields, (called.service,), None, span)
            event, code = (
                checked.RequestEvent(request, build.patterns(own)),
                services.run(body, own),
            )
            handler = checked.Handler(name, event, None, None, code, None, span)
            yield request, services.result(called), handler
