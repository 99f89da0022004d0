"""Finite support: which sums and which quantifiers over integers a spec may state.

This is a syntactic check of range restriction, as for safe queries in relational calculus.
"""

from collections.abc import Collection, Iterable, Mapping

from accordant.model.formulas.forms import branches, lift_conditionals, negation_normal
from accordant.model.slicing import ghosts
from accordant.model.sorts import EnumSort, RoleSort, SetSort
from accordant.model.system import Model
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    TRUE,
    ZERO,
    And,
    Apply,
    AtMost,
    Element,
    Equal,
    Not,
    Operation,
    Or,
    Quantified,
    Sort,
    Symbol,
    Term,
    Var,
    children,
    conjunction,
    free_variables,
)


def enumerable(model: Model) -> frozenset[Sort]:
    """Return the sorts that have finitely many values in every execution."""
    return frozenset((BOOL, *(d.sort for d in model.sorts if isinstance(d, RoleSort | EnumSort))))


def finitely_supported(model: Model) -> frozenset[Symbol]:
    """Return the symbols that differ from `false` or zero at finitely many rows in every state."""
    few = enumerable(model)
    found = {u.symbol for u in model.initial if u.value == FALSE or _is_zero(u.value)}
    found.update(declaration.member for declaration in model.sorts_of(SetSort))
    hidden = ghosts(model)
    for action in model.actions:
        for update in action.updates:  # only a ghost can be assigned an infinite set
            if update.symbol in hidden and update.symbol.result == BOOL:
                free = frozenset(v for v in update.formals if v.sort not in few)
                cases = map(conjunction, branches(update.value, TRUE))
                if any(_unrestricted(_normal(case, True), free, found, {}) for case in cases):
                    found.discard(update.symbol)
    return frozenset((*found, *(s for s in model.symbols if few.issuperset(s.arguments))))


def default_members(model: Model) -> dict[Symbol, Term]:
    """Return the first value of each function to an enum, such as that a task is idle."""
    return {u.symbol: u.value for u in model.initial if isinstance(u.value, Element)}


def changed_key(literal: Term, defaults: Mapping[Symbol, Term]) -> tuple[Term, ...]:
    """Return the key of an entry, if a literal says that its value is not the default member."""
    atom = literal.operand if isinstance(literal, Not) else literal
    match atom:
        case Equal(left=Apply(symbol=symbol, arguments=key), right=Element() as member) if (
            symbol in defaults and (member == defaults[symbol]) == isinstance(literal, Not)
        ):
            return key
        case _:
            return ()


def is_guarded(
    formula: Term,
    supported: Collection[Symbol],
    defaults: Mapping[Symbol, Term],
    computed: Collection[Sort] = (INT,),
) -> bool:
    """Whether each quantifier over a `computed` sort is restricted to finitely many values."""
    if isinstance(formula, Quantified):
        free = frozenset(v for v in formula.variables if v.sort in computed)
        body = _normal(formula.body, formula.kind == "exists") if free else TRUE
        if _unrestricted(body, free, supported, defaults):
            return False
    return all(is_guarded(child, supported, defaults, computed) for child in children(formula))


def _is_zero(term: Term) -> bool:
    return term == ZERO or (isinstance(term, Apply) and term.symbol.kind == "zero")


def _normal(formula: Term, positive: bool) -> Term:
    return negation_normal(lift_conditionals(formula), positive)


def _bounded(literals: Iterable[Term], free: frozenset[Var]) -> set[Term]:
    """Return the terms that lie between two others without `free` variables."""
    below, above = set[Term](), set[Term]()
    for literal in literals:
        match literal:
            case AtMost(left=low, right=high) | Not(operand=AtMost(left=high, right=low)):
                below.update([low] * free.isdisjoint(free_variables(high)))
                above.update([high] * free.isdisjoint(free_variables(low)))
            case _:
                pass
    return below & above


def _unrestricted(
    formula: Term,
    free: frozenset[Var],
    supported: Collection[Symbol],
    defaults: Mapping[Symbol, Term],
) -> frozenset[Var]:
    """Return those `free` variables that may have infinitely many values where a formula holds."""
    if key := changed_key(formula, defaults):
        return free.difference(key)
    match formula:
        case Apply(symbol=symbol, arguments=arguments) if symbol in supported:
            return free.difference(arguments)
        case Not(operand=Equal(left=Apply() as entry, right=zero)) if _is_zero(zero):
            return free.difference(entry.arguments if entry.symbol in supported else ())
        case Equal(left=left, right=right):
            pairs = ((left, right), (right, left))
            return free.difference(a for a, b in pairs if free.isdisjoint(free_variables(b)))
        case Operation(operator="contains", arguments=(container, *columns)):
            return free.difference(columns) if free.isdisjoint(free_variables(container)) else free
        case And(operands=operands):
            before = None
            while free != before:
                before = free
                for operand in operands:
                    free = _unrestricted(operand, free, supported, defaults)
                free -= _bounded(operands, free)
            return free
        case Or(operands=operands):
            cases = (_unrestricted(case, free, supported, defaults) for case in operands)
            return frozenset().union(*cases)
        case Quantified(kind="exists", variables=variables, body=body):
            return free & _unrestricted(body, free.union(variables), supported, defaults)
        case _:
            return free
