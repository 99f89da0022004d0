"""Finds the value of a set-typed parameter without trying all sets.

The sets in requests and answers are elements of a sort, whose members a rigid relation lists. A
guard says which one it means member by member, and a join can only test that. So the guard gets an
equation that computes those members as one value, by which the set is looked up in a further rigid
table. The equation follows from the guard, which keeps all its conjuncts.
"""

from collections.abc import Container, Iterator

from msgspec.structs import replace

from accordant.finite.fast import INFINITE
from accordant.model.formulas.operations import empty, entry, joined
from accordant.model.sorts import MapSort, SetSort
from accordant.model.system import Action
from accordant.model.term import (
    Apply,
    Equal,
    Iff,
    Quantified,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    conjuncts,
    free_variables,
    ite,
)
from accordant.native.concrete.printer import Unit


def with_set_keys(unit: Unit, action: Action, known: Container[Var]) -> Action:
    """Return an action whose guard looks up the sets that are not `known`."""
    parts = conjuncts(action.guard)
    equations = (one for part in parts for one in _equations(unit, part, known))
    return replace(action, guard=conjunction((*parts, *equations)))


def _equations(unit: Unit, part: Term, known: Container[Var]) -> Iterator[Term]:
    if not (isinstance(part, Quantified) and part.kind == "forall" and isinstance(part.body, Iff)):
        return
    sets = {declared.member: declared for declared in unit.model.sorts_of(SetSort)}
    for atom, formula in ((part.body.left, part.body.right), (part.body.right, part.body.left)):
        if (
            isinstance(atom, Apply)
            and atom.symbol in sets
            and atom.arguments[:-1] == part.variables
        ):
            whole, declared = atom.arguments[-1], sets[atom.symbol]
            if (
                isinstance(whole, Var)
                and whole not in known
                and whole not in free_variables(formula)
            ):
                sort = Sort(f"members of {declared.sort}")
                unit.collections[sort], unit.sizes[sort] = MapSort(sort, declared.element), INFINITE
                members = Symbol(sort.name, (declared.sort,), sort, mutable=False)
                unit.members[members] = declared.member
                one = ite(formula, entry(sort, part.variables), empty(sort))
                yield Equal(Apply(members, (whole,)), joined(part.variables, one))
