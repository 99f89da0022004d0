"""Candidates about the elements of loops that await; see `typecheck.tasks.loop_guesses`.

Needed by tests/inference/derived/test_loops.py.
"""

from msgspec import structs

from accordant.diagnostics import SpecError
from accordant.frontend import Compiled
from accordant.inference.derived import parts
from accordant.inference.derived.analysis import Candidate, Kind, with_singles
from accordant.lower.protocol import lower
from accordant.typecheck.protocol import loop_guesses
from accordant.typecheck.tree import checked


def of_loops(one: Compiled) -> list[Candidate]:
    """Return what may hold of each task while it waits in a `for`."""
    protocol = one.protocol
    claims = [
        checked.Property("invariant", f"loop {number}", body, None, body.span)
        for number, body in enumerate(loop_guesses(protocol))
    ]
    if not claims:
        return []
    try:
        model = lower(structs.replace(protocol, properties=(*protocol.properties, *claims)))
    except SpecError:  # too large
        return []
    names = {claim.name for claim in claims}
    return [
        Candidate(Kind.CARRIED, "loop", formula)
        for claim in model.properties
        if claim.name in names
        for formula in parts(with_singles(model, claim.formula))
    ]
