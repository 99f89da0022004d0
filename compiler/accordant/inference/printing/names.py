"""Names for inferred invariants, derived from their formulas."""

import re
from collections.abc import Iterator

from accordant.inference.language import needs_witness, occurrences
from accordant.inference.printing.grouping import Meaning
from accordant.inference.printing.implications import Implication
from accordant.model.clocks import is_clock
from accordant.model.formulas.forms import transform
from accordant.model.formulas.operations import length
from accordant.model.formulas.pending import POSITIONS
from accordant.model.term import (
    INT,
    ZERO,
    Apply,
    AtMost,
    Element,
    Equal,
    Not,
    Number,
    Operation,
    Or,
    Quantified,
    Sum,
    Symbol,
    Term,
    Var,
    children,
    conjuncts,
    free_variables,
    negation,
    subterms,
    symbols_of,
)


def titles(meaning: Meaning) -> Iterator[str]:
    """Yield names for an invariant: the best, then longer ones in case of a clash."""
    given, (first, *others) = meaning.given, meaning.clauses
    if others and len(given) == 1:
        if all(any(needs_witness(term, False) for term in one.then) for one in meaning.clauses):
            yield f"where_{_noun(given[0])}_comes_from"
        yield f"what_{_noun(given[0])}_means"
    name = _name(Implication((), given + first.given, first.then))
    name = f"number_{name}" if name[0].isdigit() else name
    yield name
    nouns = [*dict.fromkeys(_noun(term) for term in given + first.given if _changes(term))]
    for noun in nouns[1:]:
        if noun not in name and name.startswith(nouns[0]):
            yield name.replace(nouns[0], f"{nouns[0]}_and_{noun}", 1)
    for word in dict.fromkeys(word for term in meaning.terms for word in _details(term)):
        if word not in name:
            yield f"{name}_with_{word}"


def _details(term: Term) -> Iterator[str]:
    """Yield the names of the members, symbols and sorts in a formula."""
    if isinstance(term, Element):
        yield snake(term.name)
    elif isinstance(term, Apply) and term.symbol.mutable:
        yield _called(term.symbol)
    for child in children(term):
        yield from _details(child)
    if isinstance(term, Apply):
        sorts = (x.sort for x in reversed(term.arguments) if isinstance(x, Var))
        yield from (snake(sort.name) for sort in sorts if sort != POSITIONS.sort)


def _called(symbol: Symbol) -> str:
    return "pending_" * (symbol.kind == "pending") + snake(symbol.declared)


def _name(plain: Implication) -> str:
    """Return a name from what is given and what follows."""
    negated = isinstance(plain.then[0], Not)
    then = negation(plain.then[0]) if negated else plain.then[0]
    subjects = [*dict.fromkeys(_noun(term) for term in plain.given if _changes(term))]
    if isinstance(then, AtMost) and all(map(_has_clock, children(then))):
        return _ends_before(then, plain.given)
    subject = "_and_".join(subjects[:2]) or _noun(then)
    if not negated and (relation := _of_lists(then)):
        return "_".join(dict.fromkeys((*subjects[:1], *relation)))
    if negated and not subjects and _copies(then):
        return f"no_{subject}"
    match then:
        case AtMost() | Equal() if then.left.sort == INT:
            first, *rest = _comparison(then, negated)
            return "_".join((*dict.fromkeys((*subjects[:1], first)), *rest))
        case Apply(symbol=less, arguments=(low, high)) if less.kind == "less":
            if _changes(low) and _changes(high):
                sides = (high, low) if negated else (low, high)
                if _noun(low) == _noun(high):
                    return f"{_noun(low)}_is_in_order"
                return ("_at_most_" if negated else "_below_").join(map(_noun, sides))
            if not _changes(then):
                return f"{subject}_in_order"
            compared = free_variables(high if _changes(low) else low)
            having = (t for t in plain.given if _changes(t) and compared & free_variables(t))
            subjects = [*map(_noun, having), *subjects]
            verb = (("below", "at_least"), ("above", "at_most"))[_changes(low)][negated]
        case Equal(right=Apply(symbol=zero)) if zero.kind == "zero":
            said = "_".join(dict.fromkeys((subject, _noun(then) if _changes(then) else subject)))
            return f"{said}_is_{'not_' * negated}zero"
        case Equal(left=Apply(symbol=owner)) if owner.kind == "owner" and not negated:
            return f"{subject}_is_own"
        case Equal(left=Var(sort=sort), right=Var()):
            if len(subjects) == 1 and not negated:
                return f"one_{snake(sort.name)}_per_{subject}"
            return f"{subject}_{'differ_in' if negated else 'agree_on'}_{snake(sort.name)}"
        case _ if not subjects and any(s.kind == "zero" for s in symbols_of(then)):
            return f"{'no_' * negated}{subject}_at_zero"
        case _ if (
            not subjects and negated and len([*occurrences(then)]) > len({*occurrences(then)})
        ):
            return f"no_{subject}_of_itself"
        case _ if subjects == [_noun(then)] and not negated and _is_sent(then):
            return f"{subject}_was_sent"
        case _ if not subjects or subjects == [_noun(then)]:
            return f"{subject}_is_{'bounded' if negated else 'complete'}"
        case _:
            verb = "excludes" if negated else "means"
    return f"{subjects[0] if subjects else 'all'}_{verb}_{_noun(then)}"


def _of_lists(term: Term) -> tuple[str, ...]:
    """Return the parts of a name for a relation between lists, or between one and an element."""
    found = {part.operator: part for part in subterms(term) if isinstance(part, Operation)}
    if "prefix" in found:
        first, second = found["prefix"].arguments
        subject = [_noun(first)] if _changes(first) else []
        verb = "agrees_with" if isinstance(term, Or) else "is_prefix_of"
        return *subject, f"{verb}_{_noun(second) if _changes(second) else 'list'}"
    for operator, verb in (("slice", "is_slice_of"), ("at", "matches"), ("contains", "is_in")):
        if operator in found:
            whole = found[operator].arguments[0]
            part = conjuncts(term)[-1]
            own = children(part)[:1] if operator == "slice" else children(part)[1:]
            subject = [*map(_noun, filter(_changes, own))]
            return *subject[:1], f"{verb}_{_noun(whole) if _changes(whole) else 'list'}"
    return ()


def _comparison(term: AtMost | Equal, negated: bool) -> tuple[str, ...]:
    """Return the parts of a name for a comparison of integers."""
    left, right = _amount(term.left), _amount(term.right)
    if isinstance(term, Equal):
        return left, "differs_from" if negated else "equals", right
    if isinstance(term.left, Number) or (negated and not isinstance(term.right, Number)):
        return right, "below" if negated else "at_least", left
    return left, "above" if negated else "at_most", right


def _amount(term: Term) -> str:
    """Return what an integer is, after the first variable or parameter in it."""
    if isinstance(term, Number):
        return str(term.value).replace("-", "minus_") if term.value else "zero"
    parts = [*subterms(term)]
    named = [part for part in parts if isinstance(part, Apply) and part.symbol.declared]
    if not named:
        return "length" if isinstance(term, Operation) and term.operator == "length" else "value"
    first = min(named, key=lambda part: part.sort != INT)
    if length(first) in parts:
        return f"length_of_{_called(first.symbol)}"
    summed = any(isinstance(part, Sum) and first in subterms(part) for part in parts)
    return ("total_" if first.sort == INT else "number_of_") * summed + _called(first.symbol)


def _has_clock(term: Term) -> bool:
    return any(map(is_clock, subterms(term)))


def _ends_before(comparison: AtMost, given: tuple[Term, ...]) -> str:
    """Name a comparison of two remaining times after its variables, or else after what is given."""
    names = []
    for side in children(comparison):
        end = transform(side, lambda atom: ZERO if is_clock(atom) else atom)
        sources = (
            a for a in given if isinstance(a, Apply) and free_variables(end) & {*a.arguments}
        )
        names.append(_amount(end) if _changes(end) else next(map(_noun, sources), "lease"))
    return "_ends_before_".join(names)


def _changes(term: Term) -> bool:
    return any(symbol.mutable for symbol in symbols_of(term))


def _is_sent(term: Term) -> bool:
    return any(symbol.kind == "sent" for symbol in symbols_of(term))


def _copies(term: Term) -> list[Symbol]:
    """Return the relations of the one or two pending copies that a formula is about."""
    case = term.operands[0] if isinstance(term, Or) else term
    parts = conjuncts(case.body) if isinstance(case, Quantified) else ()
    return [p.symbol for p in parts if isinstance(p, Apply) and p.symbol.kind == "pending"]


def _noun(term: Term) -> str:
    """Return what a formula is about: a message, a variable or a state, in a word or two."""
    inner = term.operand if isinstance(term, Not) else term
    if isinstance(inner, Equal) and isinstance(inner.right, Element):
        is_phase = isinstance(inner.left, Apply) and inner.left.symbol.kind == "phase"
        name = "new" if is_phase and inner.right.name == "Fresh" else snake(inner.right.name)
        return name if inner is term else "up" if name == "down" else f"not_{name}"
    if len(copies := _copies(inner)) == 2:
        first, second = (snake(symbol.declared) for symbol in copies)
        ordered = POSITIONS.less in symbols_of(inner)
        return f"{first}_before_{second}" if ordered else f"repeated_{first}"
    if isinstance(inner, Quantified) and isinstance(inner.body, Quantified):
        *_, last = children(inner.body.body)  # what holds of all members of a quorum
        return f"{snake(inner.variables[0].sort.name)}_{_noun(last)}"
    stack: list[Term] = [inner]
    while stack:
        current = stack.pop(0)
        if isinstance(current, Apply) and current.symbol.mutable:
            return _called(current.symbol)
        stack += children(current)
    names = (symbol.name.removeprefix("const.") for symbol in symbols_of(inner))
    return snake(min(names, default="same")).strip("_")


def snake(name: str) -> str:
    """Return a name in snake case."""
    return re.sub(r"(?<=[a-z0-9])(?=[A-Z])|\W+", "_", name).lower()
