"""Clock readings and the passage of time, in milliseconds."""

from collections.abc import Iterator
from decimal import Decimal, localcontext
from typing import cast

from accordant.finite.domains import Structure
from accordant.finite.reference import Naming
from accordant.model.layout import leaves
from accordant.model.system import Model


def milliseconds(value: int, units: int) -> str:
    """Return `value / units` exactly; `units` has no prime factors but 2 and 5."""
    with localcontext(prec=len(str(value)) + len(str(units)) * 4):
        return f"{(Decimal(value) / units).normalize():f}"


def readings(model: Model, state: Structure, naming: Naming) -> Iterator[tuple[str, str]]:
    """Yield the place and the exact value of each clock."""
    if (layout := model.clocks) is None:
        return
    for clock in layout.clocks:
        (role,) = clock.arguments
        for node in state.carriers[role]:
            value = cast(int, state.functions[clock][node,])
            yield f"{naming(role, node)}.now", milliseconds(value, layout.units)


def deadlines(model: Model, state: Structure, naming: Naming) -> Iterator[tuple[str, str]]:
    """Yield the place and the deadline of each armed timer."""
    if (layout := model.clocks) is None:
        return
    for timer in model.timers:
        found = []
        for node, *columns, deadline in state.relations.get(layout.deadline_of(timer), ()):
            rest = iter(columns)
            fields = [naming.flat(f, tuple(next(rest) for _ in leaves(f))) for f in timer.fields]
            name = f"{timer.name}({', '.join(fields)})" if fields else timer.name
            found.append((f"deadline({naming(timer.role, node)}.{name})", f"some {deadline}"))
        yield from sorted(found)
