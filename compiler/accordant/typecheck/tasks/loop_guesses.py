"""What may hold while a task waits in a `for`, as candidates for lemmas. None is trusted.

A loop keeps its element and the elements that remain in locals of their own. Nothing in the model
says where these have come from. So the guesses are that

- they are in the loop's collection, as far as the task still has that
- an outline about a whole collection holds of the element, and of the arguments of the call
- an outline about the element holds of those that remain

Each is false if the task changes the collection, or if an outline is about one pass alone.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import count, product
from typing import Any

from accordant.typecheck.environment import settings
from accordant.typecheck.tasks.control import Traversal
from accordant.typecheck.tree import checked, terms, walk
from accordant.typecheck.tree.checked import Binding, Expression
from accordant.typecheck.tree.types import ListType, SetType, TupleType, Type


class Loop:
    """One loop around an `await`. `names` are those of its `element`'s parts, also for each `_`."""

    def __init__(self, over: Traversal, numbers: count[int]) -> None:
        self._over = over
        self._span = over.domain.span
        self._numbers = numbers
        self.names: list[Binding] = []
        self.element = self._value(over.pattern)
        self.wholes = [*_including(over.domain)]

    def _unnamed(self, type_: Type) -> Binding:
        return Binding("element", type_, next(self._numbers), self._span)

    def _value(self, pattern: checked.Pattern) -> Expression:
        if isinstance(pattern, checked.TuplePattern):
            parts = tuple(map(self._value, pattern.parts))
            if isinstance(pattern.type, TupleType):
                return checked.TupleValue(pattern.type, parts, self._span)
            return checked.RecordValue(pattern.type, parts, self._span)
        if isinstance(pattern, checked.BindPattern):
            self.names.append(pattern.binding)
        else:
            self.names.append(self._unnamed(pattern.type))
        return checked.Local(self.names[-1], self._span)

    def places(self) -> Iterator[Expression]:
        """Yield where in its collection the loop is."""
        over, span = self._over, self._span
        domain, remaining = over.domain, over.remaining
        if isinstance(domain, checked.Interval):
            assert isinstance(remaining, checked.Interval)
            yield checked.Compare("<=", domain.start, self.element, span)
            yield checked.Compare("<", self.element, domain.stop, span)
            yield checked.Compare("<=", domain.start, remaining.start, span)
            yield terms.equals(remaining.stop, domain.stop)
            return
        for whole in self.wholes:
            yield (member := checked.Member(self.element, whole, span))
            yield self.of_remaining(member)
        if over.position is not None and isinstance(domain.type, ListType):
            later = checked.Slice(domain.type, domain, over.position, None, span)
            yield terms.equals(remaining, later)
            one = checked.IntValue(1, span)
            index = checked.Arithmetic("-", over.position, one, span)
            present = checked.Element(self.element.type, domain, index, span)
            yield terms.equals(present, self.element)

    def of_remaining(self, formula: Expression) -> Expression:
        """Return that a formula about the element holds of each one that remains."""
        each = checked.Local(self._unnamed(self.element.type), self._span)
        named = dict(terms.bound(self._over.pattern, each))
        body = walk.substituted(_replaced(formula, self.element, each), named)
        remaining = self._over.remaining
        return checked.QuantifiedIn("forall", each.binding, None, remaining, body, self._span)


def guesses(
    loops: Sequence[Loop],
    outlines: Sequence[Expression],
    arguments: Mapping[Expression, Expression],
    kept: Collection[Binding],
) -> Iterator[Expression]:
    """Yield formulas over the locals that are `kept` at an await inside some `loops`.

    `arguments` has those of its call as they are written, each with the form in which it is kept.
    """
    formulas = [formula for loop in loops for formula in loop.places()]
    wholes = [whole for loop in loops for whole in loop.wholes]
    instances = dict.fromkeys(outlines)
    for value in (*(loop.element for loop in loops), *arguments):
        instances |= dict.fromkeys([_instance(formula, value, wholes) for formula in instances])
    for loop, formula in product(loops, instances):
        if not _free(formula).isdisjoint(loop.names):
            formulas.append(loop.of_remaining(formula))
    for formula in instances:
        for written, stored in arguments.items():
            formula = _replaced(formula, written, stored)
        if formula not in outlines:
            formulas.append(formula)
    names = [name for loop in loops for name in loop.names]
    for formula in dict.fromkeys(formulas):
        free = _free(formula)
        lost = tuple(name for name in names if name in free and name not in kept)
        if not free.isdisjoint(kept) and free <= {*kept, *lost} and _is_formula(formula):
            yield checked.Quantified("exists", lost, formula, formula.span) if lost else formula


def _including(collection: Expression) -> Iterator[Expression]:
    """Yield a collection, and those of which it is a part."""
    yield collection
    match collection:
        case (
            checked.SetOf(ranges=(each,), element=checked.Local(binding=binding))
            | checked.ListOf(each=each, element=checked.Local(binding=binding))
        ) if binding == each.binding and each.domain is not None:
            yield from _including(each.domain)
        case (
            checked.Call(value=whole)
            | checked.Slice(list=whole)
            | checked.Changed(operator="remove" | "difference", set=whole)
        ):
            yield from _including(whole)
        case _:
            pass


def _instance(formula: Expression, value: Expression, wholes: Sequence[Expression]) -> Expression:
    """Return what a formula says if a value is all that is in the `wholes`, and in the locals."""

    def can_have_it(collection: Expression) -> bool:
        type_ = collection.type
        fits = isinstance(type_, SetType | ListType) and type_.element == value.type
        return fits and (collection in wholes or bool(_free(collection)))

    def rule(part: Any) -> object:
        match part:
            case checked.QuantifiedIn(kind="forall") if can_have_it(part.domain):
                named = dict(terms.bound(part.parts, value)) if part.parts else {}
                return walk.substituted(part.body, {**named, part.binding.number: value})
            case checked.Member() if can_have_it(part.set):
                return terms.equals(part.element, value)
            case checked.IsSome(subject=checked.Lookup(map=map_, key=key)) if can_have_it(
                terms.keys_if_map(map_)
            ):
                return terms.equals(key, value)
            case checked.CallDefinition() if not part.definition.history:
                return walk.rewritten(walk.expanded(part), rule)
            case _:
                return part

    return walk.rewritten(formula, rule)


def _replaced(whole: Expression, old: Expression, new: Expression) -> Expression:
    return walk.rewritten(whole, lambda part: new if part == old else part)


def _free(formula: Expression) -> set[Binding]:
    parts = [*walk.everything(formula)]
    bound = {binding for part in parts for binding in walk.binders(part)}
    for part in parts:
        if isinstance(part, checked.CallDefinition):
            bound.update(part.definition.parameters)
    return {part.binding for part in parts if isinstance(part, checked.Local)} - bound


def _is_formula(node: Expression) -> bool:
    """Whether an expression has nothing that only code can evaluate."""
    return not any(
        isinstance(part, checked.AskValue | checked.Best | checked.Now) or settings.name_of(part)
        for part in walk.everything(node)
    )
