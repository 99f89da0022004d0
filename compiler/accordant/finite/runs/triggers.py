"""Derives from a property the searches that find a violation among the rows that have changed.

This is semi-naive evaluation, as in Datalog. Let the property hold in one state and fail in a later
one, and take values for which its negation is true there. Either one of them is a new element of a
carrier, or some atom has changed its truth value in the direction that helps the negation. Such an
atom reads a row that has changed. So the negation is searched once for each kind of change, with
the atom's arguments bound to the changed row, and only along the disjuncts that contain the atom.

Every search implies the negation. Leaving a restriction out makes a search wider, never wrong, and
that is done wherever the exact one would need the whole earlier state.
"""

from collections.abc import Iterator, Sequence, Set
from dataclasses import dataclass

from accordant.finite.domains import Normalizer
from accordant.finite.runs.journal import Event
from accordant.model.formulas.forms import replace
from accordant.model.term import (
    BOOL,
    FALSE,
    TRUE,
    And,
    Apply,
    Iff,
    Join,
    Not,
    Or,
    Quantified,
    Sort,
    Sum,
    Term,
    Var,
    children,
    conjunction,
    conjuncts,
    disjunction,
    equal,
    equivalence,
    exists,
    free_variables,
    negation,
    subterms,
)

type _Key = tuple[Event, tuple[Term | None, ...]]
"""An event, and the terms that the columns of its row must equal; None for any value."""


@dataclass(frozen=True, slots=True)
class Trigger:
    """A search for a violation. Its `parameters` are the `columns` of a row of the event."""

    event: Event
    columns: tuple[int, ...]
    parameters: tuple[Var, ...]
    formula: Term


def violation(formula: Term, computed: Set[Sort]) -> Term:
    """Return the negation in normal form, with quantifiers moved into the disjuncts that use them.

    Variables of `computed` sorts stay where they are, beside their guards.
    """

    def pushed(term: Term) -> Term:
        match term:
            case And(operands=operands):
                return conjunction(map(pushed, operands))
            case Or(operands=operands):
                return disjunction(map(pushed, operands))
            case Quantified(variables=variables, body=body):
                body = pushed(body)
                kept = [v for v in variables if v.sort in computed]
                for variable in (v for v in variables if v.sort not in computed):
                    if (inner := _into_disjuncts(variable, body)) is None:
                        kept.append(variable)
                    else:
                        body = inner
                return exists([v for v in variables if v in kept], body)
            case _:
                return term

    normalizer = Normalizer()
    return normalizer.formula(pushed(normalizer.formula(formula, positive=False)))


def _into_disjuncts(variable: Var, body: Term) -> Term | None:
    """Return `exists variable. body`, if the variable occurs only in one disjunction."""
    parts = conjuncts(body)
    using = [part for part in parts if variable in free_variables(part)]
    if len(using) != 1 or not isinstance(using[0], Or):
        return None
    inner = disjunction(
        _into_disjuncts(variable, operand) or exists((variable,), operand)
        for operand in using[0].operands
    )
    return conjunction(inner if part is using[0] else part for part in parts)


def triggers(negated: Term, growing: Set[Sort]) -> Iterator[Trigger]:
    """Yield searches of which one succeeds if a `violation` has become true.

    That assumes that only mutable symbols have changed, apart from the rows of new elements of the
    `growing` sorts, and that a relation's rows for new elements count as gained.
    """
    for (event, pattern), variant in _variants(negated, growing).items():
        row = _row(event)
        bound = [(term, row[i]) for i, term in enumerate(pattern) if term is not None]
        lifted = sorted(
            {v for term, _ in bound for v in free_variables(term)}, key=lambda v: v.name
        )
        formula = exists(lifted, conjunction((*(equal(*pair) for pair in bound), variant)))
        free = free_variables(formula)
        columns = tuple(i for i, parameter in enumerate(row) if parameter in free)
        yield Trigger(event, columns, tuple(row[i] for i in columns), formula)


def _row(event: Event) -> tuple[Var, ...]:
    """Return variables for the columns of an event's row; no model has a space in such a name."""
    kind, subject = event
    if isinstance(subject, Sort):
        sorts: Sequence[Sort] = (subject,)
    else:
        sorts = (*subject.arguments, *(2 * [subject.result] if kind == "put" else ()))
    return tuple(Var(f"column {i}", sort) for i, sort in enumerate(sorts))


def _variants(term: Term, growing: Set[Sort]) -> dict[_Key, Term]:
    """Return, for each change that can make a formula true, what then holds.

    The variables in a key are left free in its variant, for `triggers` to bind them to the row.
    """
    match term:
        case Or(operands=operands) | And(operands=operands):
            found: dict[_Key, dict[Term, Term]] = {}
            for operand in operands:
                for key, variant in _variants(operand, growing).items():
                    found.setdefault(key, {})[operand] = variant
            if isinstance(term, Or):
                return {key: disjunction(own.values()) for key, own in found.items()}
            # One search for a change that reaches several conjuncts is cheaper than one for each.
            return {
                key: conjunction(own.get(o, o) for o in operands) if len(own) == 1 else term
                for key, own in found.items()
            }
        case Quantified(variables=variables, body=body):
            variants = _variants(body, growing)
            for variable in variables:
                if variable.sort in growing and (rest := _with_new(variable, body)) != FALSE:
                    variants[("new", variable.sort), (variable,)] = rest
            return {key: exists(_unbound(variables, key), v) for key, v in variants.items()}
        case _:
            causes: dict[_Key, list[Term]] = {}
            for key, condition in _causes(term, (True,), frozenset(), growing):
                causes.setdefault(key, []).append(condition)
            return {key: conjunction((term, disjunction(each))) for key, each in causes.items()}


def _unbound(variables: Sequence[Var], key: _Key) -> list[Var]:
    used = {v for term in key[1] if term is not None for v in free_variables(term)}
    return [variable for variable in variables if variable not in used]


def _with_new(variable: Var, term: Term) -> Term:
    """Return the cases of a formula that need a search of their own if the variable is new.

    A case without the variable is also true of an old element. One with a row that has the new
    element is found from that row.
    """
    if variable not in free_variables(term) or _has_row(variable, term):
        return FALSE
    match term:
        case Or(operands=operands):
            return disjunction(_with_new(variable, operand) for operand in operands)
        case And(operands=operands):
            using = [operand for operand in operands if variable in free_variables(operand)]
            if len(using) == 1:
                return conjunction(_with_new(variable, o) if o in using else o for o in operands)
        case Quantified(variables=variables, body=body):
            return exists(variables, _with_new(variable, body))
        case _:
            pass
    return term


def _has_row(variable: Var, term: Term) -> bool:
    """Whether a formula implies that a mutable relation has a row with the variable."""
    match term:
        case Apply(symbol=symbol, arguments=arguments):
            return symbol.mutable and variable in arguments
        case And(operands=operands):
            return any(_has_row(variable, operand) for operand in operands)
        case Or(operands=operands):
            return all(_has_row(variable, operand) for operand in operands)
        case Quantified(body=body):
            return _has_row(variable, body)
        case _:
            return False


def _causes(
    term: Term, values: tuple[bool, ...], inner: frozenset[Var], growing: Set[Sort]
) -> Iterator[tuple[_Key, Term]]:
    """Yield the changes that can give a term one of some truth values, each with a condition.

    With both values it is any change of a term of any sort. `inner` are the variables that are
    bound on the way here; neither keys nor conditions mention them.
    """
    both = (True, False)
    match term:
        case Not(operand=operand):
            yield from _causes(operand, tuple(not value for value in values), inner, growing)
        case And(operands=operands) | Or(operands=operands):
            for operand in operands:
                yield from _causes(operand, values, inner, growing)
        case Iff(left=left, right=right):
            yield from _causes(left, both, inner, growing)
            yield from _causes(right, both, inner, growing)
        case Quantified(variables=variables, body=body):
            for variable in variables if True in values else ():
                if variable.sort in growing and not _has_row(variable, body):
                    yield (("new", variable.sort), (None,)), TRUE
            yield from _causes(body, values, inner.union(variables), growing)
        case Sum(variables=variables, body=body) | Join(variables=variables, body=body):
            for variable in variables:
                if variable.sort in growing:
                    yield (("new", variable.sort), (None,)), TRUE
            yield from _causes(body, both, inner.union(variables), growing)
        case _ if term.sort == BOOL and (read := _only_read(term)) is not None:
            yield (("put", read.symbol), _pattern(read, inner)), _flip(term, read, values, inner)
        case _:
            if isinstance(term, Apply) and term.symbol.mutable:
                pattern = _pattern(term, inner)
                if term.sort != BOOL:
                    yield (("put", term.symbol), pattern), TRUE
                for value in values if term.sort == BOOL else ():
                    yield (("gained" if value else "lost", term.symbol), pattern), TRUE
            for child in children(term):
                yield from _causes(child, both, inner, growing)


def _pattern(read: Apply, inner: frozenset[Var]) -> tuple[Term | None, ...]:
    """Return the arguments by which to select rows. One with a binder must not occur twice."""
    return tuple(
        None if _binds(argument) or free_variables(argument) & inner else argument
        for argument in read.arguments
    )


def _binds(term: Term) -> bool:
    return any(isinstance(part, Quantified | Sum | Join) for part in subterms(term))


def _only_read(atom: Term) -> Apply | None:
    """Return the application of a mutable function, if nothing else in an atom can change."""
    reads = {part for part in subterms(atom) if isinstance(part, Apply) and part.symbol.mutable}
    if len(reads) != 1 or _binds(atom):
        return None
    (read,) = reads
    return None if read.sort == BOOL else read


def _flip(atom: Term, read: Apply, values: tuple[bool, ...], inner: frozenset[Var]) -> Term:
    """Return that the change of `read` from the old to the new value gave the atom such a value."""
    *arguments, old, new = _row(("put", read.symbol))
    known: dict[Term, Term] = {
        argument: column
        for argument, column in zip(read.arguments, arguments, strict=True)
        if argument in inner
    }
    before, after = (replace(atom, {**known, read: value}) for value in (old, new))
    if (free_variables(before) | free_variables(after)) & inner:
        return TRUE
    if len(values) > 1:
        return negation(equivalence(before, after))
    return conjunction((after, negation(before)) if values[0] else (before, negation(after)))
