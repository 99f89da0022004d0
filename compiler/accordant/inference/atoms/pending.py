"""Atoms for messages in flight: `pending`, `repeated(pending …)` and `… before …`."""

from collections.abc import Iterator
from itertools import product

from msgspec import structs

from accordant.inference.atoms.histories import of_signature
from accordant.inference.language import EXISTS, PART, Atom, Links
from accordant.model.formulas.forms import instantiate
from accordant.model.formulas.pending import Pattern, Query
from accordant.model.system import Model
from accordant.model.term import Apply, Sort, Term, Var, subterms

_PENDING = 14
"""The extra cost of `pending` over `sent`. A lemma about `sent` stays true after the delivery, so
it tends to need fewer others."""

_FIELDS = 2
"""The most field values that `before` names in its two messages together."""

_ORDERS = 400
"""The most `before` atoms; those that name fewer fields come first."""


def of_pending(model: Model) -> Iterator[Atom]:
    """Yield that a message is pending, that two copies are, and that it is ahead of another."""
    links = Links(model)
    trivial = {sort for sort, members in model.enums.items() if len(members) == 1}
    on_links: dict[tuple[Sort, ...], list[tuple[Atom, tuple[Term, ...]]]] = {}
    for signature in links.signatures:
        for atom in of_signature(model, signature):
            patterns = links.patterns(atom.term)
            given = [a for one in patterns for a in one.row if a not in one.free]
            if any(argument.sort in trivial for argument in given):
                continue  # `_` says the same
            some, twice = (links.term(Query(kind, patterns)) for kind in ("some", "twice"))
            cost = atom.cost + _PENDING
            yield structs.replace(
                atom, term=some, cost=cost, neg_cost=atom.neg_cost - _PENDING // 2
            )
            yield Atom(atom.formals, twice, cost, "whole", neg_cost=2 * EXISTS)
            ends = patterns[0].row[:2]
            if signature.name in links.fifo and all(_has_ends(one, ends) for one in patterns):
                on_links.setdefault(tuple(end.sort for end in ends), []).append((atom, ends))
    pairs = [
        (one, other, fields)
        for atoms in on_links.values()
        for one, other in product(atoms, repeat=2)
        if (fields := sum(v not in ends for w, ends in (one, other) for v in w.formals)) <= _FIELDS
    ]
    for (one, ends), (other, _), _ in sorted(pairs, key=lambda pair: pair[2])[:_ORDERS]:
        yield _ahead(links, one, other, ends)


def _has_ends(pattern: Pattern, ends: tuple[Term, ...]) -> bool:
    return pattern.row[:2] == ends and not any(end in pattern.free for end in ends)


def _ahead(links: Links, one: Atom, other: Atom, ends: tuple[Term, ...]) -> Atom:
    """Return that one message is ahead of another. Both name their ends by the same variables."""
    apart = {v: Var(f"other {v.name}", v.sort) for v in other.formals if v not in ends}
    second = links.patterns(instantiate(other.term, dict(apart)))
    formals = (*one.formals, *apart.values())
    fixed = sum(
        not isinstance(argument, Var | Apply)
        for atom in (one, other)
        for applied in subterms(atom.term)
        if isinstance(applied, Apply)
        for argument in applied.arguments
    )
    term = links.term(Query("ahead", links.patterns(one.term), second))
    return Atom(formals, term, 2 * PART - 2 + len(formals) + min(fixed, 2), "whole", 2 * EXISTS)
