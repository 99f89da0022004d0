"""Lemmas as declarations of the language, the way people write them.

Lemmas that say more of the same are one invariant. Each has a name by what it says, and those that
say most have a line on what they are for.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import chain, count
from typing import TypeAlias

from accordant.infer.declaration import Declaration
from accordant.infer.lemma import Lemma
from accordant.infer.phrase import (
    AND,
    ANY,
    Phrases,
    declared,
    name_variables,
)
from accordant.infer.plainly import Implication, plainly
from accordant.infer.word import asks_for, occurrences
from accordant.model.system import Model
from accordant.model.term import (
    Apply,
    Element,
    Equal,
    Not,
    Quantified,
    Sort,
    Term,
    Var,
    children,
    negation,
    symbols_of,
)

_WIDTH = 100

_FRESH = Element("Fresh", Sort("phase"))

_CARRYING = 4
"""Of so many invariants one has a comment."""

Uses: TypeAlias = Mapping[Lemma, tuple[Lemma | str, str]]
"""For a lemma, a claim or its name that leans on it, and the action in which it does."""


@dataclass(frozen=True, slots=True)
class _Said:
    """`forall variables: given implies then`, in words."""

    head: str
    given: tuple[str, ...]
    then: tuple[str, ...]
    name: str
    lemmas: tuple[Lemma, ...]


def declarations(
    model: Model, lemmas: Sequence[Lemma], taken: Collection[str] = (), uses: Uses | None = None
) -> tuple[Declaration, ...]:
    """Return lemmas as invariants, in the same order, with names that are not `taken`.

    Raises `Unsayable` if the language has no words for one of them.
    """
    phrases = Phrases(model)
    merged: dict[tuple[str, tuple[str, ...]], _Said] = {}
    for lemma in lemmas:
        one = _implication(phrases, lemma)
        alone = not one.given or asks_for(lemma.formula, False)  # the prover takes all or nothing
        key = one.head, (*one.given, "", *one.then) if alone else one.given
        if key in merged:
            then = _summed_up(model, tuple(dict.fromkeys((*merged[key].then, *one.then))))
            one = replace(merged[key], then=then, lemmas=(*merged[key].lemmas, lemma))
        merged[key] = one
    named: dict[str, _Said] = {}
    for one in merged.values():
        names = chain([one.name], (f"{one.name}_{number}" for number in count(2)))
        named[next(name for name in names if name not in taken and name not in named)] = one
    comments = _comments(named, uses or {})
    return tuple(
        Declaration(name, f"{comments.get(name, '')}invariant {name}:\n{_body(one)}")
        for name, one in named.items()
    )


def _comments(named: Mapping[str, _Said], uses: Uses) -> dict[str, str]:
    """Return what the invariants that say most are for, by their names."""
    names: dict[Lemma | str, str] = {x: name for name, one in named.items() for x in one.lemmas}
    longest = sorted(uses, key=lambda lemma: lemma.price, reverse=True)
    return {
        names[lemma]: f"# So {action} keeps {names.get(claim, claim)}.\n"
        for lemma in longest[: len(named) // _CARRYING]
        for claim, action in [uses[lemma]]
    }


def _summed_up(model: Model, then: tuple[str, ...]) -> tuple[str, ...]:
    """Say what a value is where only one member of its enum is left that it can be."""
    sides = [re.fullmatch(r"([\w.\[\], ]+) != (\w+)", text) for text in then]
    for place in dict.fromkeys(side[1] for side in sides if side is not None):
        excluded = {side[2] for side in sides if side is not None and side[1] == place}
        for declaration in model.sorts:
            left = set(declaration.elements) - excluded
            if excluded < set(declaration.elements) and len(left) == 1:
                rest = [t for t in then if not t.startswith(f"{place} != ")]
                return (*rest, f"{place} = {left.pop()}")
    return then


def _body(said: _Said) -> str:
    """Lay out a declaration's body."""
    lines = [f"    {said.head}"] if said.head else []
    indent = "        " if said.head else "    "
    given, then = " and ".join(said.given), " and ".join(said.then)
    whole = f"{given} implies {then}" if given else then
    if len(indent + whole) <= _WIDTH:
        return "\n".join([*lines, indent + whole]) + "\n"
    if not given:
        return "\n".join([*lines, _folded(indent + whole)]) + "\n"
    parts = [*said.given[:1], *(f"    and {part}" for part in said.given[1:])]
    parts += [f"    implies {said.then[0]}", *(f"        and {part}" for part in said.then[1:])]
    return "\n".join([*lines, *(_folded(indent + part) for part in parts)]) + "\n"


def _folded(line: str) -> str:
    """Break a line that is too long before connectives, the weakest first."""
    margin = len(line) - len(line.lstrip()) + 4
    lines = []
    while len(line) > _WIDTH:
        places = (line.rfind(word, margin, _WIDTH) for word in (" implies ", " or ", " and "))
        place = next((place for place in places if place > 0), None)
        if place is None:
            break
        lines.append(line[:place])
        line = " " * margin + line[place + 1 :]
    return "\n".join([*lines, line])


def _implication(phrases: Phrases, lemma: Lemma) -> _Said:
    """Say a lemma as an implication."""
    plain = plainly(lemma)
    times = Counter(v for term in (*plain.given, *plain.then) for v in occurrences(term))
    left_out = {v for term in plain.given for v in phrases.replaceable(term) if times[v] == 1}
    variables = [variable for variable in plain.variables if variable not in left_out]
    names = {**name_variables(variables, ()), **dict.fromkeys(left_out, ANY)}
    given = tuple(phrases.say(term, names, AND) for term in plain.given)
    then = " or ".join(phrases.say(term, names, AND) for term in plain.then)
    head = f"forall {declared(variables, names)}:" if variables else ""
    several = given and len(plain.then) > 1
    return _Said(head, given, (f"({then})" if several else then,), _name(plain), (lemma,))


def _name(plain: Implication) -> str:
    """Return a name from what is given and what follows."""
    denied = isinstance(plain.then[0], Not)
    then = negation(plain.then[0]) if denied else plain.then[0]
    subjects = [*dict.fromkeys(_noun(term) for term in plain.given if _changes(term))]
    subject = "_and_".join(subjects[:2]) or _noun(then)
    match then:
        case Apply(symbol=less, arguments=(low, high)) if less.name.endswith(".<"):
            if _changes(low) and _changes(high):
                sides = (high, low) if denied else (low, high)
                return ("_at_most_" if denied else "_below_").join(map(_noun, sides))
            if not _changes(then):
                return f"{subject}_in_order"
            verb = (("below", "at_least"), ("above", "at_most"))[_changes(low)][denied]
        case Equal(right=Apply(symbol=zero)) if zero.name.endswith(".zero"):
            said = "_".join(dict.fromkeys((subject, _noun(then) if _changes(then) else subject)))
            return f"{said}_is_{'not_' * denied}zero"
        case Equal(left=Apply(symbol=owner)) if owner.name.endswith(".owner") and not denied:
            return f"{subject}_is_own"
        case Equal(left=Var(sort=sort), right=Var()):
            if len(subjects) == 1 and not denied:
                return f"one_{snake(sort.name)}_per_{subject}"
            return f"{subject}_{'differ_in' if denied else 'agree_on'}_{snake(sort.name)}"
        case _ if subjects == [_noun(then)] and not denied and _is_sent(then):
            return f"{subject}_was_sent"
        case _ if not subjects or subjects == [_noun(then)]:
            return f"{subject}_is_{'bounded' if denied else 'complete'}"
        case _:
            verb = "excludes" if denied else "means"
    return f"{subjects[0] if subjects else 'all'}_{verb}_{_noun(then)}"


def _changes(term: Term) -> bool:
    return any(symbol.mutable for symbol in symbols_of(term))


def _is_sent(term: Term) -> bool:
    return any(symbol.name.startswith("sent.") for symbol in symbols_of(term))


def _noun(term: Term) -> str:
    """Return what a formula is about: a message, a variable or a state, in a word or two."""
    inner = term.operand if isinstance(term, Not) else term
    if isinstance(inner, Equal) and isinstance(inner.right, Element):
        return "new" if inner.right == _FRESH else snake(inner.right.name)
    if isinstance(inner, Quantified) and isinstance(inner.body, Quantified):
        *_, last = children(inner.body.body)  # what holds of all members of a quorum
        return f"{snake(inner.variables[0].sort.name)}_{_noun(last)}"
    stack: list[Term] = [inner]
    while stack:
        current = stack.pop(0)
        if isinstance(current, Apply) and current.symbol.mutable:
            parts = current.symbol.name.split(".")
            return snake(parts[1] if len(parts) > 1 else parts[0])
        stack += children(current)
    return snake(min((symbol.name for symbol in symbols_of(inner)), default="same")).strip("_")


def snake(name: str) -> str:
    """Return a name in small letters, its words apart."""
    return re.sub(r"(?<=[a-z0-9])(?=[A-Z])|\W+", "_", name).lower()
