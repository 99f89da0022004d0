"""Axioms for the parameters that a spec uses as integers."""

from collections.abc import Iterator

from accordant.lower.state.storage import Storage
from accordant.lower.terms.expressions import Scope
from accordant.model.formulas.forms import Names
from accordant.model.system import Axiom
from accordant.model.term import ZERO, Apply, at_most
from accordant.typecheck.tree import checked, walk


def parameter_axioms(storage: Storage, protocol: checked.Protocol) -> Iterator[Axiom]:
    """Yield that parameters are not negative, and what is assumed of them alone.

    Conjuncts about the number of nodes are left to the proofs of quorum facts.
    """
    symbols = {s.declared: s for d in storage.sorts for s in d.symbols if s.kind == "parameter"}
    for parameter in protocol.parameters:
        name, span = parameter.name, parameter.span
        if name in symbols:
            formula = at_most(ZERO, Apply(symbols[name], ()))
            yield Axiom(f"{name}: not negative", formula, "parameter", span)
        assumed = () if parameter.assumption is None else walk.conjuncts(parameter.assumption)
        for number, part in enumerate(assumed, 1):
            names = [node for node in checked.walk(part) if isinstance(node, checked.IntName)]
            if names and all(n.kind == "parameter" and n.name in symbols for n in names):
                formula = Scope(storage, Names()).formula(part)
                yield Axiom(f"{name}: assumption {number}", formula, "parameter", span)
