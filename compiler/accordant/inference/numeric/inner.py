"""Frames that extend another one: by an element of a list, a key of a map, or a second message.

They are enumerated from the types of the frame's lists and maps, and give `mining` the quantifier
prefixes for lemmas about their contents. See `frames` for the term.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import cast

from accordant.finite.domains import Row, Structure, Value
from accordant.finite.reference import carrier, evaluate
from accordant.inference.language import cases_of, stored_parts
from accordant.inference.numeric.frames import Dataset, Frame, Inner, row_rank, variable
from accordant.inference.numeric.templates import Templates
from accordant.model.formulas.forms import instantiate
from accordant.model.formulas.operations import at, contains
from accordant.model.formulas.tags import in_range
from accordant.model.layout import Flat, StoredVariant, leaves
from accordant.model.sorts import ListSort, MapSort
from accordant.model.term import (
    BOOL,
    INT,
    TRUE,
    Apply,
    Sort,
    Symbol,
    Term,
    Var,
    at_most,
    conjunction,
    conjuncts,
    equal,
    free_variables,
    negation,
)

_LATER = 8
"""The most elements after one with which it is paired in the samples."""

_PAIRED = 4
"""The most cases of an element that are paired with something else."""


def element_at(container: Term, index: Term, columns: Sequence[Term]) -> Term:
    """Return that a list has some element at an index."""
    same = (equal(at(container, index, i, column.sort), column) for i, column in enumerate(columns))
    return conjunction((in_range(container, index), *same))


def contents(templates: Templates, dataset: Dataset) -> Iterator[Frame]:
    """Yield frames for the elements of a frame's own lists and sets, keys of maps, and cases."""
    frame = dataset.frame
    for container in _own(dataset):
        match templates.collections[container.sort]:
            case ListSort(element=shape):
                for columns in _cases(frame, shape):
                    rows = partial(_elements, container)
                    yield _extended(frame, contains(container, columns), columns, rows)
            case MapSort(key=shape, value=None):
                for columns in _cases(frame, shape):
                    yield _extended(
                        frame, contains(container, columns), columns, partial(_keys, container)
                    )
            case MapSort(key=shape) if len(leaves(shape)) == 1:
                yield from _with_any(templates, frame, leaves(shape))
            case _:
                pass
    for _, stored in stored_parts(templates.model) if frame.is_plain else ():
        if isinstance(stored, StoredVariant):
            atoms = [*map(templates.atom, stored.symbols)]
            keys = sorted(free_variables(atoms[0]), key=lambda v: (str(v.sort), v.name))
            if [v.sort for v in keys] == [v.sort for v in frame.variables]:
                own = [instantiate(a, dict(zip(keys, frame.variables, strict=True))) for a in atoms]
                for columns in _cases(frame, stored.shape):
                    guard = conjunction(map(equal, own, columns))
                    yield _extended(frame, guard, columns, partial(_value, own))


def indexed(templates: Templates, dataset: Dataset) -> Iterator[Frame]:
    """Yield frames for the elements of a frame's own lists, with their index."""
    for container in _own(dataset):
        declaration = templates.collections[container.sort]
        if isinstance(declaration, ListSort):
            for columns in _cases(dataset.frame, declaration.element):
                taken = (*dataset.frame.variables, *columns)
                index = Var(f"index #{len(taken)}", INT)
                guard, rows = element_at(container, index, columns), partial(_numbered, container)
                yield _extended(dataset.frame, guard, (*columns, index), rows)._replace(
                    further=True
                )


def paired(templates: Templates, dataset: Dataset) -> Iterator[Frame]:
    """Yield frames that pair an element with a later one of its list, or with a history's row."""
    frame = dataset.frame
    for container in (
        column.term for column in dataset.containers if isinstance(column.term, Apply)
    ):
        declaration = templates.collections[container.sort]
        if not isinstance(declaration, ListSort):
            continue
        sorts = {*leaves(declaration.element)} - {BOOL}
        for columns in _cases(frame, declaration.element)[:_PAIRED]:
            if frame.inner is None:
                if frame.source and not sorts.isdisjoint(v.sort for v in frame.variables):
                    rows = partial(_elements, container)
                    yield _extended(frame, contains(container, columns), columns, rows, pair=True)
            elif frame.further and _is_index(
                first := frame.variables[-1], container, frame.inner.guard
            ):
                index = Var(f"later {first.name}", INT)
                guard = conjunction(
                    (element_at(container, index, columns), negation(at_most(index, first)))
                )
                rows = partial(_later, container, first)
                yield _extended(frame, guard, (*columns, index), rows, pair=True)


def _is_index(index: Var, container: Term, guard: Term) -> bool:
    return index.sort == INT and {*conjuncts(in_range(container, index))} <= {*conjuncts(guard)}


def joined(templates: Templates, frame: Frame, later: Iterable[Frame]) -> Iterator[Frame]:
    """Yield a guarded frame with any node that has a list, and with the row of a `later` frame."""
    if frame.source is None or frame.inner is not None:
        return
    owners = (t.formals for t in templates.containers if isinstance(t.term, Apply))
    yield from _with_any(templates, frame, {f[0].sort for f in owners if len(f) == 1})
    lists = {v.sort for v in frame.variables} & templates.collections.keys()
    for other in later:
        source, sorts = other.source, [v.sort for v in other.variables]
        if source and source.sort == BOOL and other.inner is None and not lists.isdisjoint(sorts):
            names = dict(zip(other.variables, _fresh(frame, sorts), strict=True))
            row = tuple(instantiate(argument, names) for argument in source.arguments)
            yield _extended(
                frame, Apply(source.symbol, row), row, partial(_rows, source.symbol), pair=True
            )


def _own(dataset: Dataset) -> Iterator[Term]:
    """Yield the lists and maps that belong to no smaller frame."""
    for column in dataset.containers if dataset.frame.inner is None else ():
        if isinstance(column.term, Var) or dataset.is_own(column):
            yield column.term


def _with_any(templates: Templates, frame: Frame, sorts: Collection[Sort]) -> Iterator[Frame]:
    for sort in sorted(sorts, key=str):
        if sort not in templates.computed and sort not in templates.model.singles:
            more = _extended(frame, TRUE, _fresh(frame, [sort]), partial(_all, sort))
            yield more._replace(further=True)


def _fresh(frame: Frame, sorts: Iterable[Sort]) -> list[Var]:
    counts, found = Counter(v.sort for v in frame.variables), []
    for sort in sorts:
        found.append(variable(sort, counts[sort]))
        counts[sort] += 1
    return found


def _cases(frame: Frame, shape: Flat) -> list[tuple[Term, ...]]:
    return cases_of(shape, _fresh(frame, leaves(shape)))


def _extended(
    frame: Frame,
    guard: Term,
    columns: Sequence[Term],
    rows: partial[Iterable[Row]],
    *,
    pair: bool = False,
) -> Frame:
    more = (column for column in columns if isinstance(column, Var))
    inner = Inner(frame, guard, tuple(columns), rows, pair)
    return Frame((*frame.variables, *more), frame.source, inner=inner)


# --- the rows that extend one of the outer frame --------------------------------------------------


def _elements(container: Term, state: Structure, values: Mapping[Var, Value]) -> Iterable[Row]:
    return cast("Iterable[Row]", evaluate(container, state, values))


def _numbered(container: Term, state: Structure, values: Mapping[Var, Value]) -> Iterable[Row]:
    return [(*row, index) for index, row in enumerate(_elements(container, state, values))]


def _later(
    container: Term, first: Var, state: Structure, values: Mapping[Var, Value]
) -> Iterable[Row]:
    return [*_numbered(container, state, values)][cast(int, values[first]) + 1 :][:_LATER]


def _keys(container: Term, state: Structure, values: Mapping[Var, Value]) -> Iterable[Row]:
    entries = cast("Iterable[tuple[Row, Row]]", evaluate(container, state, values))
    return sorted((key for key, _ in entries), key=row_rank)


def _value(columns: Sequence[Term], state: Structure, values: Mapping[Var, Value]) -> Iterable[Row]:
    return [tuple(evaluate(column, state, values) for column in columns)]


def _all(sort: Sort, state: Structure, values: Mapping[Var, Value]) -> Iterable[Row]:
    return [(element,) for element in carrier(state, sort)]


def _rows(symbol: Symbol, state: Structure, values: Mapping[Var, Value]) -> Iterable[Row]:
    return sorted(state.relations[symbol], key=row_rank)
