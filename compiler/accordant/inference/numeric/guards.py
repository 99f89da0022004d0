"""Equivalent forms of a lemma about counters or opaque values that can be stated of integers.

A spec may quantify over all values of a counter, but over integers only between two bounds, or
over those that are in the state.
"""

from collections.abc import Collection, Iterator, Mapping

from msgspec.structs import replace

from accordant.inference.language import Atom, Lemma, Part
from accordant.inference.numeric.support import changed_key, default_members
from accordant.model.formulas.forms import rebuild
from accordant.model.sorts import OrderedSort
from accordant.model.system import Model
from accordant.model.term import (
    BOOL,
    FALSE,
    TRUE,
    And,
    Apply,
    Equal,
    Implies,
    Not,
    Or,
    Quantified,
    Sort,
    Symbol,
    Term,
    Var,
    children,
    conjunction,
    disjunction,
    exists,
    free_variables,
    negation,
    subterms,
    symbols_of,
)


def guarded(
    lemma: Lemma, model: Model, counters: Mapping[Sort, OrderedSort], opaques: Collection[Sort]
) -> list[Lemma]:
    """Return lemmas that together say the same, with as many variables guarded as possible."""
    taken = taken_from_state(conjunction(lemma.literals), default_members(model))
    cases = [lemma]
    least = [Apply(order.zero, ()) for order in model.sorts_of(OrderedSort)]
    zeros = {update.symbol: update.value for update in model.initial if update.value in least}
    for number, variable in enumerate(lemma.variables):
        if variable not in taken and variable.sort in counters:
            cases = [_with_upper_bound(case, number, counters[variable.sort]) for case in cases]
        elif variable not in taken and variable.sort in opaques:
            cases = [one for case in cases for one in _known_or_new(case, number, zeros)]
    return cases


def taken_from_state(premise: Term, defaults: Mapping[Symbol, Term]) -> set[Term]:
    """Return the terms that are in a row of the state, or equal a value, if a premise holds."""
    if key := changed_key(premise, defaults):
        return {*key}
    match premise:
        case Quantified(kind="exists", body=body):
            return taken_from_state(body, defaults)
        case And(operands=operands):
            return set[Term]().union(*(taken_from_state(one, defaults) for one in operands))
        case Or(operands=operands):
            return set.intersection(*(taken_from_state(one, defaults) for one in operands))
        case Apply(symbol=symbol, arguments=arguments) if symbol.mutable:
            return {*arguments}
        case Equal(left=left, right=right) if Apply in (type(left), type(right)):
            return {left, right}
        case _:
            return set()


def _with_upper_bound(lemma: Lemma, number: int, counter: OrderedSort) -> Lemma:
    """Bound a variable `i` from above.

    The premise `j = i + 1` gets `i < j` beside it. The premise `t < i` becomes `i = t + 1`, and
    `t <= i` becomes `i = t`, if no greater `i` can satisfy the other premises unless that one does.
    """
    assert counter.next is not None
    variable, parts = lemma.variables[number], [*lemma.parts]
    said = dict(zip(lemma.parts, lemma.literals, strict=True))
    for place, part in enumerate(lemma.parts):
        applied, literal = part.atom.term, said[part]
        if not isinstance(applied, Apply) or applied.symbol not in (counter.less, counter.next):
            continue
        others = [said[p] for p in said if p != part and variable in free_variables(said[p])]
        step, formals = 1 if part.truth else -1, part.atom.formals
        low, high = children(literal.operand if isinstance(literal, Not) else literal)[::step]
        if applied.symbol == counter.next and part.truth and low == variable:
            atom = Atom(formals, Apply(counter.less, applied.arguments), 0, "order")
            parts.append(Part(atom, part.row, True))
        falls = others and all(_falls(one, variable) and not _is_order(one) for one in others)
        if applied.symbol == counter.less and high == variable and falls:
            pair = applied.arguments[::step]
            least = Apply(counter.next, pair) if part.truth else Equal(*pair)
            parts[place] = Part(Atom(formals, least, 0, "value"), part.row, True)
    return Lemma(lemma.sorts, tuple(parts))


def _is_less(term: Term) -> bool:
    return isinstance(term, Apply) and term.symbol.kind == "less"


def _is_order(literal: Term) -> bool:
    return _is_less(literal.operand if isinstance(literal, Not) else literal)


def _falls(formula: Term, variable: Var, positive: bool = True) -> bool:
    """Whether a formula is downward closed in a variable."""
    match formula:
        case Apply(symbol=Symbol(kind="less"), arguments=(low, high)) if variable in (low, high):
            own, other = (low, high) if positive else (high, low)
            return own == variable and variable not in free_variables(other)
        case Not(operand=operand):
            return _falls(operand, variable, not positive)
        case Implies(left=left, right=right):
            return _falls(left, variable, not positive) and _falls(right, variable, positive)
        case And() | Or() | Quantified():
            return all(_falls(child, variable, positive) for child in children(formula))
        case _:
            return variable not in free_variables(formula)


def _known_or_new(lemma: Lemma, number: int, zeros: Mapping[Symbol, Term]) -> Iterator[Lemma]:
    """Yield the lemma for the values in the rows and keys that it reads, and for all others.

    For those others every atom is false and every entry zero, so they need no variable.
    """
    variable, own = lemma.variables[number], {*lemma.variables}
    rows: dict[Term, None] = {}
    for literal in lemma.literals:
        if isinstance(literal, Not) and isinstance(differ := literal.operand, Equal):
            literal = TRUE if own.issuperset(children(differ)) else literal
        for term in (term for term in subterms(literal) if variable in children(term)):
            if not isinstance(term, Apply) or not (term.sort == BOOL or term.symbol in zeros):
                yield lemma
                return
            columns = enumerate(term.arguments)
            hidden = {i: Var(f"any {i}", a.sort) for i, a in columns if free_variables(a) - own}
            there: Term = Apply(
                term.symbol, tuple(hidden.get(*x) for x in enumerate(term.arguments))
            )
            there = there if term.sort == BOOL else negation(Equal(there, zeros[term.symbol]))
            rows[exists(hidden.values(), there)] = None
    if rows:
        known = Part(Atom(lemma.variables, disjunction(rows), 0, "atom"), (*range(len(own)),), True)
        yield Lemma(lemma.sorts, (*lemma.parts, known))
    parts = [_for_new(part, number, zeros) for part in lemma.parts]
    if any(symbol.mutable for symbol in symbols_of(Lemma(lemma.sorts, tuple(parts)).formula)):
        yield Lemma(lemma.sorts, tuple(p for p in parts if p.atom.term not in (TRUE, FALSE)))


def _for_new(part: Part, number: int, zeros: Mapping[Symbol, Term]) -> Part:
    """Return what a part says if a variable has a value that occurs nowhere in the state."""
    formals = {formal for formal, i in zip(part.atom.formals, part.row, strict=True) if i == number}

    def visit(term: Term) -> Term:
        if not formals.isdisjoint(children(term)):
            return zeros.get(term.symbol, FALSE) if isinstance(term, Apply) else FALSE
        found = rebuild(term, visit)
        return FALSE if _is_less(found) and children(found)[1] in zeros.values() else found

    return replace(part, atom=replace(part.atom, term=visit(part.atom.term)))
