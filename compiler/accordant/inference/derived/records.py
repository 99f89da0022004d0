"""A record with options that a node keeps, and that is a field of a message which it has seen.

An option is a relation in a variable, but a tag and a content in a message. So the dataflow only
finds `sent Accept(b, Cell(_, _))`. Here the field is guessed to be the whole variable.

Needed by tests/inference/derived/kept_record.accord.
"""

from collections.abc import Iterator, Sequence

from accordant.inference.derived.analysis import (
    Candidate,
    Flow,
    Holder,
    Kind,
    Path,
    columns,
    is_bound,
    is_instance,
    is_set,
    rule,
)
from accordant.model.layout import (
    Flat,
    Leaf,
    Product,
    Stored,
    StoredLeaf,
    StoredMap,
    StoredOption,
    StoredProduct,
    Variant,
    leaves,
    symbols_in,
)
from accordant.model.term import (
    FALSE,
    Apply,
    Quantified,
    Symbol,
    Term,
    Var,
    conjunction,
    equal,
    exists,
    ite,
    negation,
    symbols_of,
)


def lemmas(flow: Flow) -> Iterator[Candidate]:
    """Yield the facts of a node's variables about messages, with a record in an open field."""
    for holder, facts in flow.facts.items():
        if holder.task is None and holder.node is not None and holder.parent is None:
            for fact in facts.literals:
                is_weak = any(is_instance(one, fact) for one in facts.literals if one != fact)
                if isinstance(fact, Quantified) and isinstance(fact.body, Apply) and not is_weak:
                    yield from _with_records(flow, holder, fact.body)


def _with_records(flow: Flow, holder: Holder, row: Apply) -> Iterator[Candidate]:
    model, symbol = flow.model, holder.row.symbol
    paths = [path for path in flow.paths if path.gains.get(symbol)]
    variables = (v for role in model.roles if role.name == symbol.holder for v in role.variables)
    fields = [
        (field.shape, places)
        for signature in (*model.messages, *model.outputs)
        for history in signature.histories
        if history.symbol == row.symbol
        for field, _, places in signature.split(history, range(len(row.arguments)))
        if any(is_bound(one) for n in places if isinstance(one := row.arguments[n], Var))
    ]
    for variable in variables:
        stored, sorts, own = variable.stored, symbol.arguments[:1], {*symbols_in(variable.stored)}
        while isinstance(stored, StoredMap):
            sorts += leaves(stored.key)
            stored = stored.value
        is_near = symbol not in own and all(_touches(path, own, row.symbol) for path in paths)
        if not (is_near and isinstance(stored, StoredProduct)):
            continue
        for shape, places in fields if symbol.arguments[: len(sorts)] == sorts else ():
            parts = columns(model, leaves(shape), "part")
            same = _equals(stored, holder.row.arguments[: len(sorts)], shape, iter(parts))
            arguments = [*row.arguments[: places[0]], *parts, *row.arguments[places[-1] + 1 :]]
            hidden = [one for one in arguments if isinstance(one, Var) and is_bound(one)]
            if same != FALSE:
                sent = exists(hidden, Apply(row.symbol, tuple(arguments)))
                yield Candidate(Kind.CARRIED, holder.name, rule((*holder.premise, same), sent))


def _touches(path: Path, variable: set[Symbol], history: Symbol) -> bool:
    """Whether a path writes a variable, or reads it and sends a message."""
    if not variable.isdisjoint(path.updates):
        return True
    read = [*path.literals, path.updates[history].value] if history in path.updates else []
    return any(not variable.isdisjoint(symbols_of(term)) for term in read)


def _equals(stored: Stored, keys: Sequence[Term], shape: Flat, parts: Iterator[Term]) -> Term:
    """Return that a variable has the value of some columns; false if their types differ."""
    match stored, shape:
        case StoredLeaf(symbol=symbol), Leaf(sort=sort) if symbol.result == sort:
            return equal(Apply(symbol, (*keys,)), next(parts))
        case StoredProduct(), Product() if len(stored.parts) == len(shape.parts):
            pairs = zip(stored.parts, shape.parts, strict=True)
            return conjunction(_equals(part, keys, flat, parts) for part, flat in pairs)
        case StoredOption(), Variant(name=None) if shape.cases == (stored.content,):
            tag, *content = (next(parts) for _ in leaves(shape))
            some = Apply(stored.symbol, (*keys, *content))
            blank = map(equal, content, shape.blanks)
            return ite(tag, some, conjunction((negation(is_set(some)), *blank)))
        case _:
            return FALSE
