"""Operations on symbolic values that hold no references: columns, equality, merging, collections.

The *columns* of a value are terms that determine it, given its type. Columns that a tag leaves
unused are blank, so each value has exactly one row. A collection has one column, a *handle*, from
which uninterpreted functions read its content.
"""

from collections.abc import Iterator
from dataclasses import replace
from functools import lru_cache
from typing import Final

from accordant.validation import logic
from accordant.validation.logic import (
    BOOL,
    FALSE,
    INT,
    NO_NODE,
    NODE,
    ONE,
    TAG,
    TRUE,
    ZERO,
    Row,
    Sort,
    Symbol,
    Term,
    all_of,
    any_of,
    both,
    either,
    equal_rows,
    forall,
    implies,
    ite,
    negate,
)
from accordant.validation.python.source import Class, Unsupported
from accordant.validation.types import (
    NO_TYPE,
    AtomType,
    ListType,
    MapType,
    NoType,
    OptionType,
    ProductType,
    SetType,
    Type,
    UnionType,
    join,
    join_all,
)
from accordant.validation.values import (
    EMPTY_MAP,
    EMPTY_SET,
    NONE,
    NOTHING,
    UNSORTED,
    Atom,
    Choice,
    Constant,
    Item,
    Items,
    Loop,
    Map,
    Object,
    Product,
    Reference,
    Sequence,
    Set,
    Stream,
    Value,
    cases,
    choice,
    element_at,
    guarded,
    holds,
    is_none,
    kind_of,
    opened,
    sequence,
    substituted,
    without_none,
)

CollectionType = ListType | SetType | MapType

ROLE: Final = Symbol("role", (NODE,), TAG)
"""The number of a node's role. Any other string has none of these numbers."""


# --- columns -----------------------------------------------------------------------------------


class Handles:
    """The sort of the handles of one type, and the functions that read them.

    Its intended elements are the values of the type, each once. The `blank` may be any of them;
    that of lists is the empty list, as in the model.
    """

    def __init__(self, type_: CollectionType) -> None:
        self.type = type_
        self.sort = Sort(repr(type_), "")
        self.blank = Symbol("blank", (), self.sort, self._blank_is_empty)
        HANDLES[self.sort] = HANDLES[type_] = self
        if isinstance(type_, ListType):
            self.keys: tuple[Sort, ...] = (INT,)
            self.entry: Type = type_.element
        else:
            self.keys = sorts(type_.element if isinstance(type_, SetType) else type_.key)
            self.entry = NO_TYPE if isinstance(type_, SetType) else type_.value
        self.has = Symbol("has", (self.sort, *self.keys), BOOL)
        self.length = Symbol(
            "length", (self.sort,), INT, lambda h: logic.at_most(ZERO, logic.apply(self.length, *h))
        )
        is_valid = lru_cache(self._entry_is_valid)  # each column of a row asks for the same
        self.columns = tuple(
            Symbol("at", (self.sort, *self.keys), sort, is_valid) for sort in sorts(self.entry)
        )

    def _blank_is_empty(self, _: Row) -> Term:
        is_empty = logic.equal(logic.apply(self.length, logic.apply(self.blank)), ZERO)
        return is_empty if isinstance(self.type, ListType) else TRUE

    def _entry(self, *arguments: Term) -> Value:
        return from_columns(self.entry, (logic.apply(at, *arguments) for at in self.columns))

    def _entry_is_valid(self, arguments: Row) -> Term:
        return within(self._entry(*arguments), self.entry)

    def content(self, handle: Term) -> Value:
        """Return the collection that a handle stands for."""
        type_ = self.type
        if isinstance(type_, ListType):
            items = sequence(logic.apply(self.length, handle), lambda i: self._entry(handle, i))
            return replace(items, handle=handle)
        of = type_.element if isinstance(type_, SetType) else type_.key
        row, key, valid = generic(of)
        there = both(valid, within(key, of), logic.apply(self.has, handle, *row))
        if isinstance(type_, SetType):
            return Set(of, row, there, type_.mutable, handle)
        value, absent = self._entry(handle, *row), default(type_.value)
        if type_.kind != "variable" and absent is None:
            there = both(valid, within(key, of))
        elif type_.kind == "frozen" and absent is not None:
            there = both(there, negate(equal(value, absent)))
        return Map(of, row, there, value, type_.kind == "variable", handle)

    def known(self, value: Value) -> Term | None:
        """Return the handle of a collection if it has one, or is the empty list."""
        if isinstance(self.type, ListType) and isinstance(value, Product):
            return None if value.parts or value.class_ else logic.apply(self.blank)
        known = getattr(value, "handle", None)
        return known if isinstance(known, Term) and known.sort == self.sort else None

    def of(self, value: Value) -> Term:
        """Return the handle of a collection."""
        if (known := self.known(value)) is not None:
            return known
        handle = logic.fresh(self.sort)
        same = equal(self.content(handle), value, by_handle=False)
        return logic.bind("handle", self.sort, (handle,), (within(value, self.type), same))


HANDLES: Final[dict[Sort | Type, Handles]] = {}
"""By sort and by type. It belongs to a `logic.session`."""


def handles(type_: CollectionType) -> Handles:
    """Return the handles of a type."""
    return HANDLES.get(type_) or Handles(type_)


def sorts(type_: Type) -> tuple[Sort, ...]:
    """Return the sorts of a type's columns."""
    match type_:
        case AtomType():
            return (type_.sort,)
        case ProductType():
            return tuple(sort for part in type_.parts for sort in sorts(part))
        case OptionType():
            return (BOOL, *sorts(type_.content))
        case UnionType():
            return (TAG, *(sort for case in type_.cases for sort in sorts(case)))
        case NoType():
            return ()
    return (handles(type_).sort,)


def _blanks(type_: Type) -> Row:
    return tuple(
        logic.literal(0, sort) if sort.smt else logic.apply(HANDLES[sort].blank)
        for sort in sorts(type_)
    )


def _tags(type_: OptionType | UnionType, tag: Term) -> list[tuple[Term, Type]]:
    if isinstance(type_, OptionType):
        return [(tag, type_.content)]
    return [(logic.equal(tag, logic.literal(i, TAG)), case) for i, case in enumerate(type_.cases)]


def from_columns(type_: Type, row: Iterator[Term]) -> Value:
    """Return the value with the next columns of a row."""
    match type_:
        case AtomType():
            return Atom(next(row), type_.name)
        case ProductType():
            return Product(tuple([from_columns(part, row) for part in type_.parts]), type_.class_)
        case OptionType() | UnionType():
            found: Value = NONE if isinstance(type_, OptionType) else NOTHING
            for condition, case in _tags(type_, next(row)):
                found = merge(condition, from_columns(case, row), found)
            return found
        case NoType():
            return NOTHING
    return handles(type_).content(next(row))


def padded(type_: Type, row: Iterator[Term]) -> Term:
    """Return that the next columns of a row are those of some value."""
    if isinstance(type_, ProductType):
        return all_of([padded(part, row) for part in type_.parts])
    if isinstance(type_, NoType):
        return FALSE
    tag = next(row)
    if not isinstance(type_, OptionType | UnionType):
        return TRUE
    tags = _tags(type_, tag)
    found = [TRUE if isinstance(type_, OptionType) else any_of(test for test, _ in tags)]
    for condition, case in tags:
        own = [next(row) for _ in sorts(case)]
        found.append(ite(condition, padded(case, iter(own)), equal_rows(own, _blanks(case))))
    return all_of(found)


def generic(type_: Type) -> tuple[Row, Value, Term]:
    """Return new variables, the value with these columns, and that they are those of a value."""
    row = tuple(map(logic.fresh, sorts(type_)))
    return row, from_columns(type_, iter(row)), padded(type_, iter(row))


def columns(value: Value, type_: Type) -> tuple[Term, Row]:
    """Return the condition under which a value has columns of a type, and these."""
    if isinstance(value, Choice):
        fits, row = FALSE, _blanks(type_)
        for number, (condition, case) in enumerate(value.cases):
            own_fits, own = columns(case, type_)
            fits = either(fits, both(condition, own_fits))
            row = tuple(map(ite, [condition] * len(row), own, row)) if number else own
        return fits, row
    if isinstance(type_, OptionType):
        fits, row = (
            (TRUE, _blanks(type_.content)) if value is NONE else columns(value, type_.content)
        )
        return fits, (FALSE if value is NONE else TRUE, *row)
    if value is NONE or isinstance(type_, NoType):
        return FALSE, _blanks(type_)
    match type_, value:
        case AtomType(), Atom() if (type_.sort, type_.name) == (value.term.sort, value.name):
            return TRUE, (value.term,)
        case ProductType(), Product() if _same_class(type_, value):
            parts = list(map(columns, value.parts, type_.parts))
            return all_of(fits for fits, _ in parts), tuple(c for _, row in parts for c in row)
        case ProductType(class_=None), Sequence(mutable=False):
            count = len(type_.parts)
            listed = Product(tuple(element_at(value, logic.literal(i)) for i in range(count)))
            fits, row = columns(listed, type_)
            return both(logic.equal(value.length, logic.literal(count)), fits), row
        case UnionType(), Product() if any(_same_class(case, value) for case in type_.cases):
            number = next(i for i, case in enumerate(type_.cases) if _same_class(case, value))
            fits, row = columns(value, type_.cases[number])
            rows = (row if i == number else _blanks(case) for i, case in enumerate(type_.cases))
            return fits, (logic.literal(number, TAG), *(column for row in rows for column in row))
        case (SetType(), Set()) | (MapType(), Map()) | (ListType(), Sequence() | Product()):
            assert isinstance(type_, CollectionType)
            return within(value, type_), (handles(type_).of(value),)
    raise Unsupported("a value of the wrong type as a key or an element")


def _same_class(type_: ProductType, value: Product) -> bool:
    return type_.class_ is value.class_ and len(type_.parts) == len(value.parts)


def within(value: Value, type_: Type, *, goal: bool = False) -> Term:
    """Return that a value is one of a type, in the type's exact representation.

    A `goal` has to hold for all values of its free variables, so it leaves the key of a set or map
    free. A quantifier would be split into a case for each way in which a wide key can be wrong.
    """
    if isinstance(value, Choice):
        return all_of(implies(condition, within(case, type_)) for condition, case in value.cases)
    known = getattr(value, "handle", None)
    if known is not None and HANDLES[known.sort].type == type_ and _is_mutable(value, type_):
        return TRUE
    if goal and isinstance(value, Set | Map):
        value = opened(value)
    match type_, value:
        case OptionType(), _:
            return TRUE if value is NONE else within(value, type_.content)
        case AtomType(), Atom() if (type_.sort, type_.name) == (value.term.sort, value.name):
            return _limited(value.term, type_)
        case ProductType(ordered=True), Product(parts=(Atom() as count, Atom() as owner)):
            zero = both(logic.equal(count.term, ZERO), logic.equal(owner.term, NO_NODE))
            others = all_of(map(within, value.parts, type_.parts))
            kinds = _same_class(type_, value) and (count.term.sort, owner.term.sort) == (INT, NODE)
            return either(zero, others) if kinds else FALSE
        case ProductType(), Product() if _same_class(type_, value):
            return all_of(map(within, value.parts, type_.parts))
        case UnionType(), Product():
            return any_of(within(value, case) for case in type_.cases)
        case ListType(), Product(class_=None):
            return all_of(within(part, type_.element) for part in value.parts)
        case ListType(), Sequence(mutable=False):
            inside = logic.between(ZERO, value.variables[0], value.length)
            return forall(value.variables, implies(inside, within(value.element, type_.element)))
        case SetType(), Set() if _is_mutable(value, type_):
            valid = within(key_of(value), type_.element)
            return forall(() if goal else value.variables, implies(value.condition, valid))
        case MapType(), Map() if _is_mutable(value, type_):
            valid = both(within(key_of(value), type_.key), within(value.value, type_.value))
            if type_.kind == "frozen" and (absent := default(type_.value)) is not None:
                valid = both(valid, negate(equal(value.value, absent)))
            return forall(() if goal else value.variables, implies(value.condition, valid))
    return FALSE


def _is_mutable(value: Value, type_: Type) -> bool:
    """Whether a collection is mutable exactly if its type asks for that."""
    wanted = (
        type_.mutable if isinstance(type_, SetType) else getattr(type_, "kind", "") == "variable"
    )
    return getattr(value, "mutable", False) == wanted


def _limited(term: Term, type_: AtomType) -> Term:
    if type_.role is not None:
        return logic.equal(logic.apply(ROLE, term), logic.literal(type_.role, TAG))
    if type_.members is not None:
        return any_of(logic.equal(term, logic.literal(i, TAG)) for i in range(type_.members))
    return logic.at_most(ZERO, term) if type_.natural else TRUE


def default(type_: Type) -> Value | None:
    """Return what a map has for a missing key, if its values' type has a default."""
    match type_:
        case AtomType():
            return Atom(logic.literal(0, type_.sort)) if type_.sort in (INT, BOOL) else None
        case ProductType(ordered=True):
            zeros = (Atom(logic.literal(0, sort)) for sort in sorts(type_))
            return Product(tuple(zeros), type_.class_)
        case ProductType():
            parts = [found for part in type_.parts if (found := default(part)) is not None]
            return Product(tuple(parts), type_.class_) if len(parts) == len(type_.parts) else None
        case OptionType():
            return NONE
        case ListType():
            return Product(())
        case SetType():
            return EMPTY_SET
        case MapType():
            return EMPTY_MAP
    return None


def type_of(value: Value) -> Type:
    """Return a type whose columns can hold a value."""
    known = getattr(value, "handle", None)
    if known is not None and not getattr(value, "mutable", False):
        declared = HANDLES[known.sort].type
        if _is_mutable(value, declared):
            return declared
    match value:
        case Atom():
            return AtomType(value.term.sort, value.name)
        case Constant(value=None):
            return OptionType(NO_TYPE)
        case Product(class_=None):
            return ProductType(tuple(map(type_of, value.parts)))
        case Product(class_=class_) if class_ is not None and class_.type is not None:
            found: Type = class_.type
            return found
        case Choice():
            return join_all(tuple(type_of(case) for _, case in value.cases))
        case Sequence():
            return ListType(type_of(value.element))
        case Set():
            return SetType(value.type)
        case Map():
            return MapType(value.type, type_of(value.value), "constant")
    raise Unsupported("a value of no type of the spec as a key or an element")


# --- equality and order ------------------------------------------------------------------------


def equal(one: Value, other: Value, *, exact: bool = False, by_handle: bool = True) -> Term:
    """Return Python's `==`; if `exact`, also that both have the same classes throughout."""
    if one is other:
        return TRUE

    def same(a: Value, b: Value) -> Term:
        return equal(a, b, exact=exact)

    if isinstance(one, Choice) and isinstance(other, Choice) and _is_optional(one, other):
        contents = same(without_none(one), without_none(other))
        return both(logic.equal(is_none(one), is_none(other)), either(is_none(one), contents))
    if isinstance(one, Choice):
        return holds(one, lambda case: same(case, other))
    if isinstance(other, Choice):
        return holds(other, lambda case: same(one, case))
    if one is NONE or other is NONE or (exact and kind_of(one) != kind_of(other)):
        return FALSE
    a, b = getattr(one, "handle", None), getattr(other, "handle", None)
    if a is not None and a is b and kind_of(one) == kind_of(other):
        return TRUE
    if by_handle and not exact and (found := _by_handle(one, other) or _by_handle(other, one)):
        return found
    match one, other:
        case Atom(), Atom() if kind_of(one) == kind_of(other):
            return logic.equal(one.term, other.term)
        case Constant(value=str()), Constant(value=str()):
            return TRUE if one.value == other.value else FALSE
        case Product(), Product():
            comparable = one.class_ is other.class_ or (one.is_tuple and other.is_tuple)
            if not comparable or len(one.parts) != len(other.parts):
                return FALSE
            return all_of(map(same, one.parts, other.parts))
        case Object(), Object() if exact and one.slots.keys() == other.slots.keys():
            return all_of(same(value, other.slots[name]) for name, value in one.slots.items())
        case Set(), Set():
            left, right = aligned(one, other)
            return forall(left.variables, logic.equal(left.condition, right.condition))
        case Map(), Map():
            mine, theirs = aligned(one, other)
            entries = implies(mine.condition, same(mine.value, theirs.value))
            return forall(
                mine.variables, both(logic.equal(mine.condition, theirs.condition), entries)
            )
    if _is_sequence(one) and _is_sequence(other):
        first, second = opened(as_sequence(one)), as_sequence(other)
        if first.mutable != second.mutable:
            return FALSE
        (index,) = first.variables
        elements = same(first.element, element_at(second, index))
        inside = logic.between(ZERO, index, first.length)
        return both(
            logic.equal(first.length, second.length), forall((index,), implies(inside, elements))
        )
    raise Unsupported("a comparison of values of different types")


def _is_optional(*values: Value) -> bool:
    return all(is_none(value) is not FALSE for value in values)


def _by_handle(variable: Value, other: Value) -> Term | None:
    """Return an equation that determines a variable for a collection, so that it is eliminated."""
    handle = getattr(variable, "handle", None)
    if handle is None or handle.op != "var":
        return None
    fits, (own,) = columns(other, HANDLES[handle.sort].type)
    return both(fits, logic.equal(handle, own))


# --- merging -----------------------------------------------------------------------------------


def merge(condition: Term, then: Value, otherwise: Value) -> Value:
    """Return `then` if the condition holds, and else `otherwise`."""
    if then is otherwise or condition is TRUE or not cases(otherwise):
        return then
    if condition is FALSE or not cases(then):
        return otherwise
    others = {kind_of(case): (holds_, case) for holds_, case in cases(otherwise)}
    found = []
    for own, case in cases(then):
        theirs, other = others.pop(kind_of(case), (FALSE, case))
        found.append((ite(condition, own, theirs), _merge_alike(condition, case, other)))
    found += ((both(negate(condition), own), case) for own, case in others.values())
    return choice(found)


def _merge_alike(condition: Term, one: Value, other: Value) -> Value:
    if one is other or isinstance(one, Constant | Reference):
        return one
    handle = getattr(one, "handle", None) or getattr(other, "handle", None)
    if handle is not None:
        a, b = map(HANDLES[handle.sort].known, (one, other))
        handle = ite(condition, a, b) if a and b else None
    match one, other:
        case Atom(), Atom():
            return Atom(ite(condition, one.term, other.term), one.name)
        case Product(), Product() if len(one.parts) == len(other.parts):
            parts = zip(one.parts, other.parts, strict=True)
            return Product(tuple(merge(condition, *pair) for pair in parts), one.class_)
        case Object(), Object():
            slots = {name: merge(condition, v, other.slots[name]) for name, v in one.slots.items()}
            return Object(one.class_, slots)
        case Set(), Set():
            left, right = aligned(one, other)
            there = ite(condition, left.condition, right.condition)
            return replace(left, condition=there, handle=handle)
        case Map(), Map():
            mine, theirs = aligned(one, other)
            there = ite(condition, mine.condition, theirs.condition)
            value = merge(condition, mine.value, theirs.value)
            return replace(mine, condition=there, value=value, handle=handle)
        case (Stream() as stream, _) | (_, Stream() as stream):
            return Stream(_merge_items(condition, one, other), stream.mutable, None, stream.journal)
    first, second = opened(as_sequence(one)), as_sequence(other)
    element = merge(condition, first.element, element_at(second, first.variables[0]))
    length = ite(condition, first.length, second.length)
    return replace(first, length=length, element=element, handle=handle)


def _merge_items(condition: Term, one: Value, other: Value) -> Items:
    a, b = items_of(one), items_of(other)
    common = next(
        (i for i, (x, y) in enumerate(zip(a, b, strict=False)) if x is not y), min(len(a), len(b))
    )
    return (*a[:common], *guarded(condition, a[common:]), *guarded(negate(condition), b[common:]))


# --- sets and maps -----------------------------------------------------------------------------


def key_of(collection: Set | Map) -> Value:
    """Return the element or key whose columns are the collection's variables."""
    return from_columns(collection.type, iter(collection.variables))


def contains(collection: Set | Map, key: Value) -> Term:
    """Return Python's `in`."""
    fits, row = columns(key, collection.type)
    names = dict(zip(collection.variables, row, strict=True))
    return both(fits, logic.substitute(collection.condition, names))


def entry(table: Map, key: Value) -> Value:
    """Return the value for a key that a map has."""
    row = columns(key, table.type)[1]
    return substituted(table.value, dict(zip(table.variables, row, strict=True)))


def retyped[Keyed: Set | Map](collection: Keyed, type_: Type, row: Row) -> Keyed:
    """Return a set or map with the variables `row`, which are the columns of a wider type."""
    if type_ == collection.type:
        return opened(collection, row)
    key = from_columns(type_, iter(row))
    there = both(padded(type_, iter(row)), contains(collection, key))
    if isinstance(collection, Map):
        return replace(
            collection, type=type_, variables=row, condition=there, value=entry(collection, key)
        )
    return replace(collection, type=type_, variables=row, condition=there)


def aligned[Keyed: Set | Map](one: Keyed, other: Keyed) -> tuple[Keyed, Keyed]:
    """Return two sets or maps with the same new variables."""
    type_ = join(one.type, other.type)
    row = tuple(map(logic.fresh, sorts(type_)))
    return retyped(one, type_, row), retyped(other, type_, row)


# --- sequences ---------------------------------------------------------------------------------


def _is_sequence(value: Value) -> bool:
    return isinstance(value, Sequence | Stream) or (isinstance(value, Product) and value.is_tuple)


def items_of(value: Value) -> Items:
    """Return what iterating over a value yields."""
    match value:
        case Stream():
            return value.items
        case Constant(value=Class(kind="enum", name=name, values=members)):
            return tuple(Item(TRUE, Atom(logic.literal(i, TAG), name)) for i in range(len(members)))
        case Product(is_tuple=True):
            return tuple(Item(TRUE, part) for part in value.parts)
        case Sequence():
            inside = logic.between(ZERO, value.variables[0], value.length)
            return (Loop(value.variables, inside, (Item(TRUE, value.element),), ordered=True),)
        case Set() | Map():
            each = (Item(TRUE, key_of(value)),)
            return guarded(TRUE, (Loop(value.variables, value.condition, each, sorting=UNSORTED),))
    raise Unsupported("iteration over a value that is no collection")


def as_sequence(value: Value) -> Sequence:
    """Return a tuple or list whose order is known as a `Sequence`."""
    if isinstance(value, Sequence):
        return value
    if not _is_sequence(value) or getattr(value, "journal", False):
        raise Unsupported("a value that is no list is used as one")
    found = sequence(ZERO, lambda _: NOTHING)
    for item in items_of(value):
        match item:
            case Item():
                part = Sequence(ite(item.condition, ONE, ZERO), (logic.fresh(INT),), item.value)
            case Loop(ordered=True, items=(Item() as only,)):
                part = filtered(item.variables[0], both(item.condition, only.condition), only.value)
            case _:
                raise Unsupported("a list whose order is not determined")
        found = concatenated(found, part)
    return replace(found, mutable=getattr(value, "mutable", False))


def concatenated(one: Sequence, other: Sequence) -> Sequence:
    """Return `one + other` as a tuple."""
    if one.length is ZERO or other.length is ZERO:
        return replace(other if one.length is ZERO else one, mutable=False)

    def element(index: Term) -> Value:
        later = element_at(other, logic.minus(index, one.length))
        return merge(logic.less(index, one.length), element_at(one, index), later)

    return sequence(logic.plus(one.length, other.length), element)


def filtered(variable: Term, condition: Term, value: Value) -> Sequence:
    """Return the tuple of `value` for the integers that satisfy a condition, in ascending order."""
    lows, highs, others = list[Term](), list[Term](), list[Term]()
    for part in logic.conjuncts(condition):
        bound = part.args[0] if part.op == "not" else part
        if bound.op == "<=" and bound.args[1] is variable and variable not in bound.args[0].free:
            (highs if part.op == "not" else lows).append(bound.args[0])
        else:
            others.append(part)
    if len(lows) == len(highs) == 1 and variable not in all_of(others).free:
        length = ite(all_of(others), logic.greater_of(logic.minus(highs[0], lows[0]), ZERO), ZERO)
        return sequence(length, lambda i: substituted(value, {variable: logic.plus(lows[0], i)}))

    def element(index: Term) -> Value:
        return substituted(
            value, {variable: logic.bind("nth", INT, (variable,), (condition, index))}
        )

    return sequence(logic.total((variable,), condition), element)
