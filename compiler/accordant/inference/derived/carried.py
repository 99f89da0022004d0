"""Formulas about locals, restated for the row of a message or a late call that was made of them."""

from collections.abc import Iterator, Sequence, Set

from accordant.inference.derived.analysis import (
    applications,
    canonical,
    clauses,
    columns,
    isolated,
    literals_of,
    rule,
    simplified,
    solved,
    substituted,
    table_of,
)
from accordant.model.system import Model
from accordant.model.term import (
    TRUE,
    Apply,
    Arithmetic,
    AtMost,
    Element,
    Equal,
    Iff,
    Or,
    Quantified,
    Term,
    Var,
    arithmetic,
    children,
    conjunction,
    equal,
    exists,
    forall,
    free_variables,
    implication,
    subterms,
)


def carried(
    model: Model, row: Apply, links: Sequence[Term], formulas: Sequence[Term]
) -> Iterator[Term]:
    """Yield that wherever there is such a row, some formulas hold of values that it was made of.

    The `links` are known of these values. Each formula is stated alone, since another may be false.
    Those that share an unknown value are also stated together.
    """
    named = [
        column if free_variables(value) else value
        for column, value in zip(columns(model, row.symbol.arguments), row.arguments, strict=True)
    ]
    own = set[Var]().union(*map(free_variables, named))
    given = [*map(canonical, map(equal, named, row.arguments)), *links]
    unknown = sorted(set[Var]().union(*map(free_variables, (*given, *formulas))) - own, key=repr)
    equations = (isolated(unknown, one) for one in literals_of(conjunction(given)))
    values, ties = solved(unknown, equations)
    ties = tuple(tie for tie in ties if not _is_trivial(tie))
    formulas = [substituted(formula, values) for formula in formulas]
    row = Apply(row.symbol, tuple(named))
    yield from _of_row(row, ties, formulas)
    for variable, limit in dict.fromkeys(_limits(ties, own)):
        if any(_bounds(variable, formula) for formula in formulas):
            others = [tie for tie in ties if variable not in free_variables(tie)]
            yield from _of_row(row, others, [substituted(f, {variable: limit}) for f in formulas])


def _of_row(row: Apply, ties: Sequence[Term], formulas: Sequence[Term]) -> Iterator[Term]:
    own = free_variables(row)
    said = [_as_row(part) for formula in formulas for part in parts(formula)]
    said += [one for part in said for one in _without_padding(part)]
    groups: dict[tuple[Term, ...], None] = {}
    for part in said:
        groups[part,] = None
        groups[tuple(_connected([part], said, own))] = None
    for group in groups:
        whole = conjunction(_connected(group, ties, own))
        hidden = sorted(free_variables(whole) - own, key=repr)
        yield rule([row], exists(hidden, whole))


def _as_row(formula: Term) -> Term:
    """Return that an option equals a value as one row, which then gives that value's variables."""
    match formula:
        case Quantified(kind="forall", body=Iff(left=Apply() as row) as same) if row.symbol.unique:
            values, rest = solved(formula.variables, literals_of(same.right))
            is_one = not rest and len(values) == len(formula.variables)
            return substituted(row, values) if is_one else formula
        case _:
            return formula


def _is_trivial(tie: Term) -> bool:
    """Whether a formula only says that there are values which equal some others."""
    if not isinstance(tie, Quantified) or tie.kind != "exists":
        return False
    _, rest = solved(tie.variables, literals_of(tie.body))
    return not rest


def _limits(ties: Sequence[Term], own: Set[Var]) -> Iterator[tuple[Var, Term]]:
    """Yield the extreme value that a test of an argument allows to an unknown integer.

    After `amount <= total - used`, what is at most `used` is at most `total - amount`.
    """
    for tie in ties:
        if isinstance(tie, AtMost) and not own.isdisjoint(free_variables(tie)):
            for side, other in (children(tie), children(tie)[::-1]):
                match side:
                    case Arithmetic(operator="-", left=left, right=Var() as x) if x not in own:
                        yield x, arithmetic("-", left, other)
                    case Arithmetic(operator="+", left=left, right=right):
                        for part, rest in (left, right), (right, left):
                            if isinstance(part, Var) and part not in own:
                                yield part, arithmetic("-", other, rest)
                    case _:
                        pass


def _bounds(variable: Var, formula: Term) -> bool:
    """Whether a variable is one side of an inequality in a formula."""
    return any(type(one) is AtMost and variable in children(one) for one in subterms(formula))


def parts(formula: Term) -> Iterator[Term]:
    """Yield the conjuncts of a formula, without the variables that their premises define."""
    for clause in clauses(formula):
        values, premises = solved(clause.variables, clause.premises)
        conclusion = simplified(substituted(clause.conclusion, values), table_of(premises))
        if (body := implication(conjunction(premises), conclusion)) != TRUE:
            yield canonical(forall(clause.variables, body))


def _without_padding(formula: Term) -> Iterator[Term]:
    """Yield a formula without its premises on the columns of a union that it does not speak of.

    Such a premise says that the tag is some case, or else that a column of this case is blank.
    """
    for clause in clauses(formula):
        read = free_variables(clause.conclusion)
        kept = [
            premise
            for premise in clause.premises
            if not (_is_padding(premise) and read.isdisjoint(free_variables(premise)))
        ]
        if len(kept) < len(clause.premises):
            body = implication(conjunction(kept), clause.conclusion)
            yield canonical(forall(clause.variables, body))


def _is_padding(premise: Term) -> bool:
    match premise:
        case Or(operands=(Equal(left=Var(), right=Element()), Equal())):
            return not applications([premise])
        case _:
            return False


def _connected(start: Sequence[Term], others: Sequence[Term], known: Set[Var]) -> list[Term]:
    """Return some formulas, and those others to which unknown variables lead from them."""
    found, count = {*start}, 0
    while count != len(found):
        count = len(found)
        unknown = set[Var]().union(*map(free_variables, found)) - known
        found.update(one for one in others if not unknown.isdisjoint(free_variables(one)))
    return [one for one in dict.fromkeys((*others, *start)) if one in found]
