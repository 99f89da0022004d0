"""A model in which each list is its length and a map from positions to elements.

That is how a spec with a `counter` would spell a log, so `abstraction` can make a counter of the
offsets into it. It is a heuristic: the lemmas are translated back, and proved over real lists.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from msgspec import structs

from accordant.finite.domains import collection_sorts
from accordant.inference.derived.analysis import solved
from accordant.inference.language import Lemma
from accordant.model.formulas.forms import Names, instantiate, rebuild, replace
from accordant.model.formulas.operations import at, is_empty, length
from accordant.model.layout import (
    Flat,
    Leaf,
    RoleLayout,
    Stored,
    StoredLeaf,
    StoredMap,
    StoredOption,
    StoredProduct,
    leaves,
)
from accordant.model.sorts import ListSort
from accordant.model.system import Action, Content, Model, Update
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    ONE,
    ZERO,
    Apply,
    AtMost,
    Equal,
    Implies,
    Ite,
    Not,
    Operation,
    Quantified,
    Symbol,
    Term,
    Var,
    arithmetic,
    at_most,
    children,
    conjunction,
    conjuncts,
    equal,
    exists,
    forall,
    free_variables,
    implication,
    ite,
    negation,
    subterms,
)


class Unreadable(Exception):
    """A model does more with a list than to append to it, copy it, clear it and read it."""


class _Split(NamedTuple):
    """The symbols that stand for a variable's list, and the shape of its elements."""

    length: Symbol
    entries: Symbol
    element: Flat


class Positions:
    """Translates a model to one without lists, and lemmas about that back. Raises `Unreadable`."""

    def __init__(self, model: Model) -> None:
        self.lists = {declaration.sort: declaration for declaration in model.sorts_of(ListSort)}
        self._require_variables(model)
        self.splits = {s: self._split(s) for s in model.symbols if s.result in self.lists}
        self._lengths = {split.length: symbol for symbol, split in self.splits.items()}
        self._entries = {split.entries: symbol for symbol, split in self.splits.items()}
        closed = _Translation(self, ())
        self.model = structs.replace(
            model.without_instances,
            sorts=tuple(d for d in model.sorts if d.sort not in self.lists),
            symbols=tuple(new for symbol in model.symbols for new in self._symbols(symbol)),
            initial=tuple(new for update in model.initial for new in closed.updates(update)),
            actions=tuple(map(self._action, model.actions)),
            properties=tuple(
                structs.replace(claim, formula=closed.term(claim.formula))
                for claim in model.properties
            ),
            roles=tuple(map(self._role, model.roles)),
            ghosts=self._role(model.ghosts),
            timers=(),
        )

    def _require_variables(self, model: Model) -> None:
        """Refuse a model with maps as values, or with a list that is not a variable's value."""
        signatures = (*model.messages, *model.requests, *model.outputs)
        shapes = [field.shape for signature in signatures for field in signature.fields]
        shapes += (declaration.element for declaration in self.lists.values())
        inner = {sort for shape in shapes for sort in leaves(shape)}
        inner.update(sort for symbol in model.symbols for sort in symbol.arguments)
        inner.update(symbol.result for symbol in model.symbols if not symbol.mutable)
        if collection_sorts(model).keys() != self.lists.keys() or not inner.isdisjoint(self.lists):
            raise Unreadable

    def _split(self, symbol: Symbol) -> _Split:
        element = self.lists[symbol.result].element
        columns = tuple(leaves(element))
        entries = structs.replace(
            symbol,
            name=f"{symbol.name}.entries",
            arguments=(*symbol.arguments, INT, *columns),
            result=BOOL,
            unique=len(columns),
        )
        size = structs.replace(symbol, name=f"{symbol.name}.length", result=INT)
        return _Split(size, entries, element)

    def _symbols(self, symbol: Symbol) -> tuple[Symbol, ...]:
        split = self.splits.get(symbol)
        return (symbol,) if split is None else (split.length, split.entries)

    def _role(self, role: RoleLayout) -> RoleLayout:
        variables = (structs.replace(v, stored=self._stored(v.stored)) for v in role.variables)
        return structs.replace(role, variables=tuple(variables))

    def _stored(self, stored: Stored) -> Stored:
        match stored:
            case StoredLeaf(symbol=symbol) if symbol in self.splits:
                split = self.splits[symbol]
                entries = StoredMap(Leaf(INT), StoredOption(split.entries, split.element))
                return StoredProduct((StoredLeaf(split.length), entries))
            case StoredMap(key=key, value=value):
                return StoredMap(key, self._stored(value))
            case StoredProduct(parts=parts):
                return structs.replace(stored, parts=tuple(map(self._stored, parts)))
            case _:
                return stored

    def _action(self, action: Action) -> Action:
        """Translate an action. Each element that it reads becomes one of its contents."""
        lists: dict[Var, Term] = {}
        for variable, value in action.definitions.items():
            if variable.sort in self.lists:
                lists[variable] = instantiate(value, lists)
        parameters = [parameter for parameter in action.parameters if parameter not in lists]
        if any(parameter.sort in self.lists for parameter in parameters):
            raise Unreadable
        step = _Translation(self, parameters)

        def translated(term: Term) -> Term:
            return step.term(instantiate(term, lists))

        for content in action.contents:
            if lists.keys().isdisjoint(content.variables):
                own = Content(content.variables, translated(content.formula))
                step.contents.append(own)
        updates = tuple(
            new
            for update in action.updates
            for new in step.updates(structs.replace(update, value=instantiate(update.value, lists)))
        )
        assertions = tuple(
            structs.replace(one, formula=translated(one.formula)) for one in action.assertions
        )
        parts = {
            name: translated(getattr(action, name))
            for name in ("guard", "assumption", "sets", "above")
        }
        parts["guard"] = conjunction((parts["guard"], *step.without_gaps))
        return structs.replace(
            action,
            choices=tuple(structs.replace(choice, among=None) for choice in action.choices),
            contents=tuple(step.contents),
            parameters=(*parameters, *(v for read in step.read.values() for v in read)),
            updates=updates,
            assertions=assertions,
            conditions=(),
            arming=(),
            restarts=(),
            effects=(),
            branches=(),
            **parts,
        )

    def is_position_bound(self, bound: Lemma) -> bool:
        """Whether a bound on one integer is about a length or a position, and not an element."""
        bounded = free_variables(bound.literals[-1])
        return any(
            part.symbol in self._lengths
            or (part.symbol in self._entries and part.arguments[-part.symbol.unique - 1] in bounded)
            for part in subterms(bound.formula)
            if isinstance(part, Apply)
        )

    def back(self, term: Term) -> Term:
        """Return a term about the model with lists."""
        term = rebuild(term, self.back)
        match term:
            case Apply(symbol=symbol, arguments=arguments) if symbol in self._lengths:
                return length(Apply(self._lengths[symbol], arguments))
            case Apply(symbol=symbol, arguments=arguments) if symbol in self._entries:
                own = self._entries[symbol]
                whole = Apply(own, arguments[: len(own.arguments)])
                index, *columns = arguments[len(own.arguments) :]
                same = (equal(at(whole, index, n, c.sort), c) for n, c in enumerate(columns))
                return conjunction((_is_within(index, length(whole)), *same))
            case Quantified(kind="exists", variables=variables, body=body) if _reads_list(body):
                return _some(variables, body)
            case Quantified(variables=variables, body=Implies(left=given, right=then)) if (
                _reads_list(given)
            ):
                values, rest = solved(variables, conjuncts(given))
                return forall(variables, implication(conjunction(rest), instantiate(then, values)))
            case _:
                return term


def _reads_list(term: Term) -> bool:
    return any(isinstance(part, Operation) for part in subterms(term))


def _some(variables: Sequence[Var], body: Term) -> Term:
    """Return that a formula holds of some values, without those that its equations define."""
    return exists(variables, conjunction(solved(variables, conjuncts(body))[1]))


def _is_within(index: Term, size: Term) -> Term:
    return conjunction((at_most(ZERO, index), negation(at_most(size, index))))


class _Translation:
    """Translates the terms of an action with some `parameters`, or closed formulas.

    `read` has variables for each element that the action reads, by its list and position.
    `without_gaps` says of these that a list has an element at each position below its length.
    """

    def __init__(self, parent: Positions, parameters: Sequence[Var]) -> None:
        self._parent, self._parameters = parent, {*parameters}
        self.read: dict[tuple[Term, Term], tuple[Var, ...]] = {}
        self.contents: list[Content] = []
        self.without_gaps: list[Term] = []
        self._names = Names(())

    def updates(self, update: Update) -> Iterator[Update]:
        """Yield the updates of the symbols that stand for that of an update."""
        split = self._parent.splits.get(update.symbol)
        if split is None:
            yield structs.replace(update, value=self.term(update.value))
            return
        index, columns = self._names.fresh("list position", INT), self._columns(update.value)
        yield Update(split.length, update.formals, self._length(update.value))
        formals = (*update.formals, index, *columns)
        yield Update(split.entries, formals, self._has(update.value, index, columns))

    def term(self, term: Term, positive: bool = True) -> Term:
        """Translate a term that is not a list. A formula may stand under a negation."""
        match term:
            case _ if term.sort in self._parent.lists:
                raise Unreadable
            case Not(operand=operand):
                return negation(self.term(operand, not positive))
            case Implies(left=left, right=right):
                return implication(self.term(left, not positive), self.term(right, positive))
            case Apply() | Equal() | AtMost() | Operation() if term.sort == BOOL and (
                element := next(filter(self._is_quantified, subterms(term)), None)
            ):
                return self._with_element(term, element, positive)
            case Equal(left=left, right=right) if is_empty(left) or is_empty(right):
                return equal(self._length(left), self._length(right))
            case Operation(operator="length", arguments=(whole,)):
                return self._length(whole)
            case Operation(operator="contains", arguments=(whole, *columns)):
                index = self._names.fresh("list position", INT)
                return exists([index], self._has(whole, index, [*map(self.term, columns)]))
            case Operation(operator="at", arguments=(whole, index)):
                return self._element(whole, index)[term.position]
            case _:
                return rebuild(term, lambda child: self.term(child, positive))

    def _is_quantified(self, term: Term) -> bool:
        """Whether a term is an element that cannot be a parameter of the action."""
        is_element = isinstance(term, Operation) and term.operator == "at"
        return is_element and not (self._parameters and free_variables(term) <= self._parameters)

    def _with_element(self, atom: Term, element: Term, positive: bool) -> Term:
        """Translate an atom by quantifying over one element in it, so that claims stay universal.

        Both quantifiers mean the same, since the position is in range wherever that matters.
        """
        whole, index = children(element)
        columns = self._columns(whole)
        values: dict[Term, Term] = {at(whole, index, n, c.sort): c for n, c in enumerate(columns)}
        has = self._has(whole, self.term(index), columns)
        body = self.term(replace(atom, values), positive)
        if positive:
            return forall(columns, implication(has, body))
        return _some(columns, conjunction((has, body)))

    def _element(self, whole: Term, index: Term) -> tuple[Var, ...]:
        if not self._parameters.issuperset(free_variables(whole) | free_variables(index)):
            raise Unreadable
        if (whole, index) not in self.read:
            position, columns = self.term(index), self._columns(whole)
            has = self._has(whole, position, columns)
            self.read[whole, index] = columns
            self.contents.append(Content(columns, has))
            self.without_gaps.append(implication(_is_within(position, self._length(whole)), has))
        return self.read[whole, index]

    def _columns(self, whole: Term) -> tuple[Var, ...]:
        sorts = leaves(self._parent.lists[whole.sort].element)
        return tuple(self._names.fresh("list element", sort) for sort in sorts)

    def _length(self, whole: Term) -> Term:
        match whole:
            case Apply(symbol=symbol, arguments=arguments):
                return Apply(self._parent.splits[symbol].length, tuple(map(self.term, arguments)))
            case Ite(condition=test, then=then, otherwise=otherwise):
                return ite(self.term(test), self._length(then), self._length(otherwise))
            case Operation(operator="empty"):
                return ZERO
            case Operation(operator="unit"):
                return ONE
            case Operation(operator="+", arguments=(start, Operation(operator="unit"))):
                return arithmetic("+", self._length(start), ONE)
            case _:
                raise Unreadable

    def _has(self, whole: Term, index: Term, columns: Sequence[Term]) -> Term:
        """Return that a list has an element at a position; these two are translated already."""
        match whole:
            case Apply(symbol=symbol, arguments=arguments):
                row = (*map(self.term, arguments), index, *columns)
                return Apply(self._parent.splits[symbol].entries, row)
            case Ite(condition=test, then=then, otherwise=otherwise):
                cases = (self._has(case, index, columns) for case in (then, otherwise))
                return ite(self.term(test), *cases)
            case Operation(operator="empty"):
                return FALSE
            case Operation(operator="unit", arguments=values):
                same = map(equal, columns, map(self.term, values))
                return conjunction((equal(index, ZERO), *same))
            case Operation(operator="+", arguments=(start, Operation(operator="unit") as last)):
                same = map(equal, columns, map(self.term, last.arguments))
                is_last = equal(index, self._length(start))
                return ite(is_last, conjunction(same), self._has(start, index, columns))
            case _:
                raise Unreadable
