"""Lemmas as readable `invariant` declarations.

Lemmas that share their first premise, or differ in only one premise, are merged. Each invariant is
named after its content, and the costliest get a comment on what needs them.
"""

import re
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from itertools import chain, count

from accordant.inference.language import Lemma, byzantine_nodes, occurrences, witnessed
from accordant.inference.printing.formulas import AND, ANY, FormulaPrinter, Names, name_variables
from accordant.inference.printing.grouping import Meaning, meanings
from accordant.inference.printing.implications import Implication
from accordant.inference.printing.names import titles
from accordant.model.history import invariant_name
from accordant.model.system import Model
from accordant.model.term import (
    Apply,
    Element,
    Equal,
    Not,
    Or,
    Term,
    exists,
    free_variables,
    subterms,
)
from accordant.prove.lemmas import Declaration

_WIDTH = 100

_QUANTIFIER = re.compile(r": \w+:(?= )")
"""Matches the end of a quantifier's list of variables."""

_PREMISES = 2
"""In a proof about histories a lemma with more premises is an invariant of its own. The prover can
fail on the conjunction of such lemmas where it proves each."""

_COMMENT_RATIO = 4
"""One in this many invariants gets a comment."""

type Supports = Mapping[Lemma, Sequence[tuple[Lemma | str, str]]]
"""For a lemma, the claims (or their names) whose proofs use it, each with the action."""


@dataclass(frozen=True, slots=True)
class _Text:
    """The text of `forall variables: given implies then`. Each of `given` is a disjunction."""

    head: str
    given: tuple[tuple[str, ...], ...]
    then: tuple[str, ...]
    names: tuple[str, ...]
    lemmas: tuple[Lemma, ...]


def declarations(
    model: Model,
    lemmas: Sequence[Lemma],
    taken: Collection[str] = (),
    supports: Supports | None = None,
    histories: Sequence[Declaration] = (),
    implied: Mapping[Lemma, str] | None = None,
) -> tuple[Declaration, ...]:
    """Return lemmas as invariants, in the same order, with names that are not `taken`.

    The `supports` of a lemma are hints for the prover, and the first may become a comment.
    The `histories` come first. Lemmas that are `implied` by one of these, by name, are left out.
    Raises `Inexpressible` if the language cannot express one of them.
    """
    printer = FormulaPrinter(model)
    taken, implied = printer.reserved.union(taken, (one.name for one in histories)), implied or {}
    lemmas = [lemma for lemma in lemmas if lemma not in implied]
    named: dict[str, _Text] = {}
    groups = meanings(lemmas, _PREMISES) if histories else meanings(lemmas)
    for one in _with_cases(_text(printer, meaning) for meaning in groups):
        names = chain(one.names, (f"{one.names[0]}_{number}" for number in count(2)))
        named[next(name for name in names if name not in taken and name not in named)] = one
    called: dict[Lemma | str, str] = {x: name for name, one in named.items() for x in one.lemmas}
    comments = _comments(called, {x: uses for x, uses in (supports or {}).items() if x in called})
    called |= {lemma: invariant_name(name) for lemma, name in implied.items()}

    def supported(some: Iterable[Lemma]) -> tuple[tuple[str, str], ...]:
        every = (use for lemma in some for use in (supports or {}).get(lemma, ()))
        return tuple(
            sorted({(called.get(c, c if isinstance(c, str) else ""), a) for c, a in every})
        )

    auxiliary = (
        replace(one, supports=supported(x for x, name in implied.items() if name == one.name))
        for one in histories
    )
    invariants = (
        Declaration(
            name, f"{comments.get(name, '')}invariant {name}:\n{_body(one)}", supported(one.lemmas)
        )
        for name, one in named.items()
    )
    return (*auxiliary, *invariants)


def _comments(names: Mapping[Lemma | str, str], uses: Supports) -> dict[str, str]:
    """Return comments for the costliest invariants, by name."""
    longest = sorted(uses, key=lambda lemma: lemma.price, reverse=True)
    return {
        names[lemma]: f"# Needed to show that {action} preserves {names.get(claim, claim)}.\n"
        for lemma in longest[: len({*names.values()}) // _COMMENT_RATIO]
        for claim, action in uses[lemma][:1]
        if action and names.get(claim) != names[lemma]
    }


def _with_cases(every: Iterable[_Text]) -> list[_Text]:
    """Merge with `or` the invariants that differ only in one premise."""
    found: list[_Text] = []
    for one in every:
        for number, other in enumerate(found):
            if (one.head, one.then, len(one.given)) != (other.head, other.then, len(other.given)):
                continue
            pairs = [*zip(other.given, one.given, strict=True)]
            if sum(old != new for old, new in pairs) <= 1:
                given = tuple(tuple(dict.fromkeys(old + new)) for old, new in pairs)
                found[number] = replace(other, given=given, lemmas=other.lemmas + one.lemmas)
                break
        else:
            found.append(one)
    return found


def _body(said: _Text) -> str:
    """Lay out a declaration's body."""
    lines = [f"    {said.head}"] if said.head else []
    indent = "        " if said.head else "    "
    cases = [_either(one, bare=len(said.given) == 1) for one in said.given]
    given, then = " and ".join(cases), " and ".join(said.then)
    whole = f"{given} implies {then}" if given else then
    if len(indent + whole) <= _WIDTH:
        return "\n".join([*lines, indent + whole]) + "\n"
    if not given:
        return "\n".join([*lines, folded(indent + whole)]) + "\n"
    short = len(indent + given) <= _WIDTH
    parts = [given] if short else [cases[0], *(f"    and {part}" for part in cases[1:])]
    parts += [f"    implies {said.then[0]}", *(f"        and {part}" for part in said.then[1:])]
    return "\n".join([*lines, *(folded(indent + part) for part in parts)]) + "\n"


def folded(line: str) -> str:
    """Break a line that is too long: after a quantifier, or before the weakest connective."""
    margin = len(line) - len(line.lstrip()) + 4
    lines = []
    while len(line) > _WIDTH:
        places = (line.rfind(word, margin, _WIDTH) for word in (" implies ", " or ", " and "))
        heads = [head.end() for head in _QUANTIFIER.finditer(line, margin, _WIDTH)]
        place = next((place for place in (*heads[-1:], *places) if place > 0), None)
        if place is None:
            break
        lines.append(line[:place])
        line = " " * margin + line[place + 1 :]
    return "\n".join([*lines, line])


def _either(cases: Sequence[str], *, bare: bool) -> str:
    return " or ".join(cases) if bare or len(cases) == 1 else f"({' or '.join(cases)})"


def _text(printer: FormulaPrinter, meaning: Meaning) -> _Text:
    meaning = _with_calls_open(printer, _with_faults_stated(printer.model, meaning))
    times = Counter(v for t in meaning.terms for v in occurrences(t) if v in free_variables(t))
    left_out = {v for term in meaning.given for v in printer.replaceable(term) if times[v] == 1}
    variables = [variable for variable in times if variable not in left_out]
    names = {**name_variables(variables, printer.reserved), **dict.fromkeys(left_out, ANY)}
    meaning = _changed(meaning, partial(_positive, printer.model))
    return _Text(
        f"forall {printer.declared(variables, names)}:" if variables else "",
        tuple((printer.render(term, names, AND),) for term in meaning.given),
        tuple(_clause(printer, names, c, bare=len(meaning.clauses) == 1) for c in meaning.clauses),
        tuple(titles(_changed(meaning, printer.tasks.for_titles))),
        meaning.lemmas,
    )


def _with_calls_open(printer: FormulaPrinter, meaning: Meaning) -> Meaning:
    """Write `_` in the delayed calls that a clause rules out, where it says no more of a value."""

    def opened(clause: Implication) -> Implication:
        terms = (*meaning.given, *clause.given, *clause.then)
        times = Counter(v for term in terms for v in occurrences(term))

        def some(term: Term) -> Term:
            bound, atom = witnessed(term)
            if isinstance(atom, Apply) and atom.symbol in printer.tasks.delayed:
                loose = {v for v in printer.replaceable(term) if times[v] == 1}.union(bound)
                return exists([v for v in occurrences(atom) if v in loose], atom)
            return term

        then = (Not(some(t.operand)) if isinstance(t, Not) else t for t in clause.then)
        return Implication((), tuple(map(some, clause.given)), tuple(then))

    return replace(meaning, clauses=tuple(map(opened, meaning.clauses)))


def _with_faults_stated(model: Model, meaning: Meaning) -> Meaning:
    """Add the premise `n is correct or n is faulty` where a lemma holds of either kind of node.

    The language lets no property read a Byzantine role's state without saying which it means.
    """
    faulty = {byzantine.role: byzantine.faulty for byzantine in model.byzantine}
    nodes = {node for term in meaning.terms for node in byzantine_nodes(model, term)}
    atoms = (Apply(faulty[node.sort], (node,)) for node in sorted(nodes, key=repr))
    missing = (atom for atom in atoms if not any(atom in subterms(term) for term in meaning.terms))
    return replace(meaning, given=(*meaning.given, *(Or((Not(atom), atom)) for atom in missing)))


def _clause(printer: FormulaPrinter, names: Names, clause: Implication, *, bare: bool) -> str:
    given = " and ".join(printer.render(term, names, AND) for term in clause.given)
    then = [printer.render(term, names, AND) for term in clause.then]
    return f"({given} implies {' or '.join(then)})" if given else _either(then, bare=bare)


def _changed(meaning: Meaning, change: Callable[[Term], Term]) -> Meaning:
    def said(terms: Iterable[Term]) -> tuple[Term, ...]:
        return tuple(map(change, terms))

    clauses = (Implication((), said(one.given), said(one.then)) for one in meaning.clauses)
    return Meaning(said(meaning.given), tuple(clauses), meaning.lemmas)


def _positive(model: Model, term: Term) -> Term:
    """Write `x != a` as `x = b` where the enum has two members."""
    match term:
        case Not(operand=Equal(left=value, right=Element(name=name, sort=sort))):
            others = [other for other in model.enums[sort] if other != name]
            return Equal(value, Element(others[0], sort)) if len(others) == 1 else term
        case _:
            return term
