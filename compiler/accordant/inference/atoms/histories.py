"""Atoms for messages, requests and outputs, with wildcards: `sent M(a, _) to n`.

The model has one relation per pair of roles and per combination of present optional fields. An atom
with wildcards there is a disjunction over several relations, and saves as many lemmas.
"""

from collections.abc import Collection, Iterator, Sequence
from itertools import chain, combinations, islice, product

from msgspec import structs

from accordant.inference.language import (
    FORMALS,
    PART,
    SENDER,
    Atom,
    cases_of,
    has_variant,
    rows,
    variables,
)
from accordant.model.formulas.forms import instantiate
from accordant.model.layout import FieldLayout, History, Product, SignatureLayout
from accordant.model.system import Model
from accordant.model.term import BOOL, FALSE, TRUE, Apply, Sort, Term, Var, disjunction, exists

_FEW, _WIDE = 3, 8
"""An atom names at most `_FEW` positions, or omits fewer than that; one less from `_WIDE` on."""

_CYCLE_COST = 12
"""The extra cost of "for each node there is another", whose instantiation does not terminate."""

_OUTPUT_COST = 2
"""The extra cost of an atom about an output, on which no step depends."""

_ROWS = 32
"""The most combinations of enum members for one atom."""

type _Kept = tuple[tuple[Var, ...], ...]


def of_records(model: Model) -> Iterator[Atom]:
    """Yield the atoms for all messages, requests and outputs."""
    for signature in (*model.messages, *model.requests, *model.outputs):
        yield from of_signature(model, signature)


def of_signature(model: Model, signature: SignatureLayout) -> Iterator[Atom]:
    """Yield the atoms for one message, request or output."""
    signature = _flattened(signature)
    columns = {history: places(signature, history) for history in signature.histories}
    nested = {i for i, field in enumerate(signature.fields, 2) if has_variant(field.shape)}
    for positions in selections(2 + len(signature.fields)):
        alike: dict[tuple[_Kept, tuple[Term, ...]], list[Apply]] = {}
        for history, row in columns.items():
            if row[1] or 1 not in positions:
                for case in cases(signature, row, positions):
                    atom = Apply(history.symbol, sum(case, ()))
                    tags = sum((case[place] for place in positions if place in nested), ())
                    for kept in _kept(case, positions, nested):
                        alike.setdefault((kept, tags), []).append(atom)
        for (kept, _), atoms in alike.items():
            cost = PART + kept.count(()) + _OUTPUT_COST * (signature in model.outputs)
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
    case: Sequence[tuple[Term, ...]], positions: Sequence[int], nested: Collection[int]
) -> Iterator[_Kept]:
    """Yield the variables to name at some `positions`: all, but any few of a `nested` one."""
    options = []
    for place in positions:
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
    signature: SignatureLayout, row: Sequence[tuple[Var, ...]], positions: Sequence[int]
) -> Iterator[tuple[tuple[Term, ...], ...]]:
    """Yield the row for each case of the options and unions at some `positions`."""
    found: list[list[tuple[Term, ...]]] = [[columns] for columns in row]
    for place, field in enumerate(signature.fields, 2):
        if field.blanks and place in positions:
            some = cases_of(field.shape, row[place][1:])
            found[place] = [(FALSE, *field.blanks), *((TRUE, *case) for case in some)]
        elif row[place] and place in positions:
            found[place] = cases_of(field.shape, row[place])
    return product(*found)


def selections(count: int) -> Iterator[tuple[int, ...]]:
    """Yield the subsets of a row's positions that an atom may name: few, or nearly all."""
    few = _FEW - (count >= _WIDE)
    for size in range(count + 1):
        if size <= few or count - few < size <= FORMALS + few:
            yield from combinations(range(count), size)


def projected(
    model: Model, atoms: Sequence[Apply], kept: Sequence[Var], cost: int
) -> Iterator[Atom]:
    """Yield the disjunction of some rows, with the variables that are not `kept` quantified.

    It costs less the fewer variables it names. Its negation makes a lemma existential: see
    `EXISTS`.
    """
    hidden = [[v for v in variables(atom.arguments) if v not in kept] for atom in atoms]
    term = disjunction(map(exists, hidden, atoms))
    ways = [*islice(rows(model, [v.sort for v in kept]), _ROWS + 1)]
    omitted = max((_many(model, some) for some in hidden), key=len)
    neg_cost = sum(_wildcard_cost(model, variable) for variable in omitted)
    neg_cost += _CYCLE_COST * any(v.sort == w.sort for v in omitted for w in kept)
    loose = frozenset(model.orders if neg_cost > 1 else ())
    for row in ways if len(ways) <= _ROWS else ():
        given: dict[Var, Term] = dict(zip(kept, row, strict=True))
        positions = instantiate(term, given)
        yield Atom(
            variables(row), positions, cost + len(_many(model, kept)), "atom", neg_cost, loose
        )


def _wildcard_cost(model: Model, variable: Var) -> int:
    """Return the cost of a wildcard in a negated atom."""
    if variable.sort == BOOL or variable.sort in model.enums:
        return 2
    return SENDER if variable == _column(0, 0, variable.sort) else 5


def _column(place: int, number: int, sort: Sort) -> Var:
    return Var(f"x{place}_{number}", sort)


def _many(model: Model, some: Sequence[Var]) -> list[Var]:
    """Return the variables that do not stand for the node of a single role."""
    return [v for v in some if v.sort not in model.singles]
