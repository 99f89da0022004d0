"""Words for what was sent, requested and put out: `sent M(a, _) to n`, as a spec says it.

The model has a relation for each pair of roles, and for each way in which optional fields are some
or none. A word that leaves these open speaks of several relations, and saves as many lemmas.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from itertools import chain, combinations, islice, product
from typing import TypeAlias

from msgspec import structs

from accordant.inference.atoms.atom import FORMALS, PART, SENDER, Word, rows, variables
from accordant.inference.shapes import cases_of, has_variant
from accordant.model.forms import instantiate
from accordant.model.layout import FieldLayout, History, Product, SignatureLayout
from accordant.model.system import Model
from accordant.model.term import BOOL, FALSE, TRUE, Apply, Sort, Term, Var, disjunction, exists

_FEW, _WIDE = 3, 8
"""Of so many places something is said, or of all but so many; fewer where there are so many."""

_CIRCLE = 12
"""What it costs more to say that for each node there is another one: no proof comes to the last."""

_OUTPUT = 2
"""What it costs more to speak of an output. No step depends on one, so that is mostly a detour."""

_ROWS = 32
"""Ways to choose members of enums in one word at most."""

_Kept: TypeAlias = tuple[tuple[Var, ...], ...]


def of_records(model: Model) -> Iterator[Word]:
    """Yield that something was recorded, whatever is at some of its places."""
    for signature in (*model.messages, *model.requests, *model.outputs):
        yield from of_signature(model, signature)


def of_signature(model: Model, signature: SignatureLayout) -> Iterator[Word]:
    """Yield the atoms for one message, request or output."""
    signature = _flattened(signature)
    columns = {history: places(signature, history) for history in signature.histories}
    nested = {i for i, field in enumerate(signature.fields, 2) if has_variant(field.shape)}
    for said in selections(2 + len(signature.fields)):
        alike: dict[tuple[_Kept, tuple[Term, ...]], list[Apply]] = {}
        for history, row in columns.items():
            if row[1] or 1 not in said:
                for case in cases(signature, row, said):
                    atom = Apply(history.symbol, sum(case, ()))
                    tags = sum((case[place] for place in said if place in nested), ())
                    for kept in _kept(case, said, nested):
                        alike.setdefault((kept, tags), []).append(atom)
        for (kept, _), atoms in alike.items():
            cost = PART + kept.count(()) + _OUTPUT * (signature in model.outputs)
            yield from projected(model, atoms, sum(kept, ()), cost)


def _flattened(signature: SignatureLayout) -> SignatureLayout:
    """Return a signature with the parts of each record or tuple as fields. The columns stay."""

    def fields(field: FieldLayout) -> Iterator[FieldLayout]:
        if isinstance(field.shape, Product) and not field.optional:
            for part in field.shape.parts:
                yield from fields(FieldLayout(field.name, part, False))
        else:
            yield field

    return structs.replace(signature, fields=tuple(chain(*map(fields, signature.fields))))


def _kept(
    case: Sequence[tuple[Term, ...]], said: Sequence[int], nested: Collection[int]
) -> Iterator[_Kept]:
    """Yield the variables to name at the places `said`: all, but of a `nested` one any few."""
    options = []
    for place in said:
        own = variables(case[place])
        some = selections(len(own)) if place in nested else [range(len(own))]
        options.append([tuple(own[i] for i in chosen) for chosen in some][::-1])
    return islice(product(*options), _ROWS)


def places(signature: SignatureLayout, history: History) -> tuple[tuple[Var, ...], ...]:
    """Return variables for the columns of a relation: of sender, receiver and each field."""
    sorts = [
        (history.sender,),
        (history.receiver,) if history.receiver is not None else (),
        *(
            payload if isinstance(tag, bool) else (tag, *payload)
            for _, tag, payload in signature.split(history, history.symbol.arguments)
        ),
    ]
    return tuple(
        tuple(_column(place, i, sort) for i, sort in enumerate(columns))
        for place, columns in enumerate(sorts)
    )


def cases(
    signature: SignatureLayout, row: Sequence[tuple[Var, ...]], said: Sequence[int]
) -> Iterator[tuple[tuple[Term, ...], ...]]:
    """Yield the row with each option and union among the places `said` in each of its cases."""
    found: list[list[tuple[Term, ...]]] = [[columns] for columns in row]
    for place, field in enumerate(signature.fields, 2):
        if field.blanks and place in said:
            some = cases_of(field.shape, row[place][1:])
            found[place] = [(FALSE, *field.blanks), *((TRUE, *case) for case in some)]
        elif row[place] and place in said:
            found[place] = cases_of(field.shape, row[place])
    return product(*found)


def selections(count: int) -> Iterator[tuple[int, ...]]:
    """Yield the places of a row of which something is said: few of them, or nearly all."""
    few = _FEW - (count >= _WIDE)
    for size in range(count + 1):
        if size <= few or count - few < size <= FORMALS + few:
            yield from combinations(range(count), size)


def projected(
    model: Model, atoms: Sequence[Apply], kept: Sequence[Var], cost: int
) -> Iterator[Word]:
    """Yield that one of some atoms holds, whatever its variables are that are not `kept`.

    The less that says, the less it costs. Its opposite says that something exists, and costs more.
    """
    hidden = [[v for v in variables(atom.arguments) if v not in kept] for atom in atoms]
    term = disjunction(map(exists, hidden, atoms))
    ways = [*islice(rows(model, [v.sort for v in kept]), _ROWS + 1)]
    unsaid = max((_many(model, some) for some in hidden), key=len)
    denied = sum(_hiding(model, variable) for variable in unsaid)
    denied += _CIRCLE * any(v.sort == w.sort for v in unsaid for w in kept)
    loose = frozenset(model.orders if denied > 1 else ())
    for row in ways if len(ways) <= _ROWS else ():
        given: dict[Var, Term] = dict(zip(kept, row, strict=True))
        said = instantiate(term, given)
        yield Word(variables(row), said, cost + len(_many(model, kept)), "atom", denied, loose)


def _hiding(model: Model, variable: Var) -> int:
    """Return what it costs to say of a place no more than that something is there."""
    if variable.sort == BOOL or variable.sort in model.enums:
        return 2
    return SENDER if variable == _column(0, 0, variable.sort) else 5


def _column(place: int, number: int, sort: Sort) -> Var:
    return Var(f"x{place}_{number}", sort)


def _many(model: Model, some: Sequence[Var]) -> list[Var]:
    """Return the variables that do not stand for the node of a single role."""
    return [v for v in some if v.sort not in model.singles]
