"""A model without integers, in which the ordinary search finds the lemmas that need no arithmetic.

This is data abstraction. A class of integers (see `classes`) whose values are only copied, compared
and increased by literals becomes a counter, or an enum if it holds only literals, or an opaque
type. Any other class becomes a sort with one value, and a condition on it becomes a free choice of
the step. It is a heuristic: lemmas are translated back, and proved over integers.
"""

from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from itertools import combinations, islice, product
from operator import eq, le
from typing import Any, assert_never

from msgspec import Struct, structs

from accordant.finite.domains import Slot
from accordant.inference.language import (
    Atom,
    Inexpressible,
    Lemma,
    Part,
    formals_for,
    occurrences,
    records,
    witnessed,
)
from accordant.inference.numeric.classes import (
    Classes,
    assignment,
    compared,
    has_slot,
    node_constants,
    offset,
)
from accordant.inference.numeric.guards import taken_from_state
from accordant.inference.numeric.support import default_members
from accordant.model.formulas.forms import (
    Names,
    lift_conditionals,
    numbered,
    quantified,
    rebuild,
    rename,
)
from accordant.model.formulas.substitute import bound_variables
from accordant.model.layout import (
    Flat,
    Leaf,
    Product,
    RoleLayout,
    SignatureLayout,
    Stored,
    StoredLeaf,
    StoredMap,
    StoredOption,
    StoredProduct,
    StoredSet,
    StoredVariant,
    VariableLayout,
    Variant,
    leaves,
    symbols_in,
)
from accordant.model.sorts import (
    DeclaredSort,
    EnumSort,
    IntegerSort,
    OpaqueSort,
    OrderedSort,
    SetSort,
)
from accordant.model.system import (
    Action,
    Assertion,
    Axiom,
    Content,
    Model,
    Property,
    Ticked,
    Update,
)
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    ONE,
    TRUE,
    Apply,
    AtMost,
    Element,
    Equal,
    Implies,
    Ite,
    Number,
    Quantified,
    Sort,
    Symbol,
    Term,
    Var,
    arithmetic,
    at_most,
    children,
    conjunction,
    conjuncts,
    disjunction,
    equal,
    exists,
    forall,
    free_variables,
    implication,
    ite,
    negation,
    subterms,
    symbols_of,
)

_ERASED = Element("erased value", Sort("erased integer"))
"""The one value of the classes with arithmetic."""


class _Inexact(Inexpressible):
    """A formula depends on arithmetic."""


class Abstraction:
    """Translates a model to one without integers, and lemmas about that back."""

    def __init__(self, model: Model) -> None:
        apart = numbered("x")  # formals of one name would be in one class
        initial = (_mapped(u, {v: apart(v) for v in u.formals}) for u in model.initial)
        model = structs.replace(model, initial=tuple(initial))
        self._model, self.classes = model, Classes(model, with_claims=True)
        self._sorts: dict[Hashable, Sort] = {}
        self.counters: dict[Sort, OrderedSort] = {}
        self.enums: dict[Sort, dict[Element, int]] = {}
        """The members of each enum, and the literals that they stand for."""
        self.opaques: dict[Sort, dict[int, Symbol]] = {}
        """The constants of each opaque type, by the literals that they stand for."""
        self.least: dict[Sort, int] = {}
        self._unbounded_sorts: set[Sort] = set()
        """The counters that stand for all integers. Their zero is below every integer."""
        self.ones: dict[Sort, Symbol] = {}
        self.symbols = {s: self._symbol(s) for s in model.symbols if s.kind != "parameter"}
        self._concrete = {abstract: symbol for symbol, abstract in self.symbols.items()}
        steps = (action for action in model.actions if not isinstance(action.trigger, Ticked))
        self._actions = tuple(_Translation(self, a.name).action(a) for a in steps)
        self._initial = tuple(map(_Translation(self, "").initial, model.initial))
        self._defaults = {self.symbols[s]: one for s, one in default_members(model).items()}

    def sort(self, place: Slot) -> Sort:
        """Return the sort for an integer place."""
        root = self.classes.find(place)
        if root in self.classes.erased:
            return _ERASED.sort
        if root not in self._sorts and root in self.classes.opaque:
            sort = self._sorts[root] = Sort(f"integer {len(self._sorts)}")
            self.opaques[sort] = {}
        if root not in self._sorts and root in self.classes.values:
            sort = self._sorts[root] = Sort(f"integer {len(self._sorts)}")
            values = sorted(self.classes.values[root])
            self.enums[sort] = {Element(f"{sort}: {value}", sort): value for value in values}
        if root not in self._sorts:
            sort = self._sorts[root] = Sort(f"integer {len(self._sorts)}")
            self.least[sort] = self.classes.least.get(root, 0)
            if root in self.classes.unbounded:
                self._unbounded_sorts.add(sort)
            self.counters[sort] = OrderedSort(
                sort,
                Symbol(f"{sort}.<", (sort, sort), BOOL, False, kind="less"),
                Symbol(f"{sort}.zero", (), sort, False, kind="zero"),
                next=Symbol(f"{sort}.next", (sort, sort), BOOL, False, unique=1),
            )
        return self._sorts[root]

    def _symbol(self, symbol: Symbol) -> Symbol:
        def sort(place: int, old: Sort) -> Sort:
            return self.sort((symbol, place)) if old == INT else old

        arguments = tuple(sort(*column) for column in enumerate(symbol.arguments))
        result = sort(len(arguments), symbol.result)
        return structs.replace(symbol, arguments=arguments, result=result)

    def formula(self, formula: Term) -> Term | None:
        """Return a closed formula without integers; None if it depends on arithmetic."""
        try:
            return _Translation(self, None).closed(formula)
        except _Inexact:
            return None

    def model(self) -> Model:
        """Return the model without integers, with those claims that do not depend on arithmetic."""
        model = structs.replace(
            self._model,
            roles=tuple(map(self._role, self._model.roles)),
            messages=tuple(map(self._signature, self._model.messages)),
            requests=tuple(map(self._signature, self._model.requests)),
            outputs=tuple(map(self._signature, self._model.outputs)),
        )
        ghosts = self._role(model.ghosts)
        declared = [self._declaration(d) for d in model.sorts if not isinstance(d, IntegerSort)]
        axioms = [
            structs.replace(axiom, formula=formula)
            for axiom in model.axioms
            if axiom.origin != "parameter" and (formula := self.formula(axiom.formula)) is not None
        ]
        for counter in self.counters.values():
            axioms += _order_axioms(counter)
        for sort, one in self.ones.items():
            follows = _next(
                self.counters[sort], Apply(self.counters[sort].zero, ()), Apply(one, ())
            )
            axioms.append(Axiom(f"{sort}: one", follows, "assumption"))
        literals = [symbol for own in self.opaques.values() for symbol in own.values()]
        for a, b in (
            pair for pair in combinations(literals, 2) if pair[0].result == pair[1].result
        ):
            differ = negation(Equal(Apply(a, ()), Apply(b, ())))
            axioms.append(Axiom(f"{a.name} is not {b.name}", differ, "assumption"))
        named = (VariableLayout(symbol.name, "const", StoredLeaf(symbol)) for symbol in literals)
        return structs.replace(
            model,
            sorts=(
                EnumSort(_ERASED.sort, (_ERASED.name,)),
                *map(OpaqueSort, self.opaques),
                *self.counters.values(),
                *(EnumSort(s, tuple(m.name for m in own)) for s, own in self.enums.items()),
                *declared,
            ),
            symbols=(
                *(symbol for counter in self.counters.values() for symbol in counter.symbols),
                *self.ones.values(),
                *literals,
                *self.symbols.values(),
            ),
            axioms=tuple(axioms),
            initial=self._initial,
            actions=self._actions,
            properties=tuple(self._claims),
            ghosts=structs.replace(ghosts, variables=(*ghosts.variables, *named)),
            timers=(),
            links=_mapped(model.links, self.symbols),
            clocks=None,
        )

    @cached_property
    def _claims(self) -> list[Property]:
        """The properties that do not depend on arithmetic."""
        found = []
        for claim in self._model.properties:
            with suppress(_Inexact):
                formula = _Translation(self, claim.name).claim(claim.formula)
                found.append(structs.replace(claim, formula=formula))
        return found

    @property
    def keeps_claims(self) -> bool:
        """Whether all claims are translated, and no constant is a counter, which has a bound.

        The constants of nodes are an exception; see `assumed_bounds`.
        """
        model, asserted = self._model, sum(len(action.assertions) for action in self._actions)
        constants = (s for s in self.symbols.values() if not s.mutable and s.kind != "member")
        of_nodes = {self.symbols[symbol] for symbol in node_constants(model)}
        constants = (symbol for symbol in constants if symbol not in of_nodes)
        given = (sort for symbol in constants for sort in (*symbol.arguments, symbol.result))
        return (
            len(self._claims) == len(model.properties)
            and asserted == sum(len(action.assertions) for action in model.actions)
            and not any(map(self._is_bounded, given))
        )

    def _is_bounded(self, sort: Sort) -> bool:
        return (sort in self.counters and sort not in self._unbounded_sorts) or sort in self.enums

    def assumed_bounds(self) -> Iterator[Lemma]:
        """Yield what the spec must assume: that no node's constant is outside its sort."""
        for symbol in map(self.symbols.__getitem__, node_constants(self._model)):
            if self._is_bounded(symbol.result):
                row = formals_for(symbol.arguments)
                yield Lemma(symbol.arguments, (Part.of(row, self._outside(Apply(symbol, row))),))

    def _outside(self, value: Term) -> Term:
        """Return a formula that is false, but says of an integer that its sort lacks it."""
        if value.sort in self.enums:
            return negation(disjunction(Equal(value, one) for one in self.enums[value.sort]))
        order = self.counters[value.sort]
        return Apply(order.less, (value, Apply(order.zero, ())))

    def _declaration(self, declaration: DeclaredSort) -> DeclaredSort:
        if not isinstance(declaration, SetSort):
            return _mapped(declaration, self.symbols)
        member = self.symbols[declaration.member]
        element = self._reshaped(declaration.element, iter(member.arguments))
        return structs.replace(declaration, member=member, element=element)

    def _signature(self, signature: SignatureLayout) -> SignatureLayout:
        """Translate a signature. Without a history its integers are in no state, so are erased."""

        def integer(name: str, leaf: int) -> Sort:
            return (
                self.sort(((signature.name, name), leaf)) if signature.histories else _ERASED.sort
            )

        fields = []
        for field in signature.fields:
            sorts = [
                integer(field.name, leaf) if sort == INT else sort
                for leaf, sort in enumerate(leaves(field.shape))
            ]
            blanks = self._blanks(field.blanks, sorts)
            shape = self._reshaped(field.shape, iter(sorts))
            fields.append(structs.replace(field, shape=shape, blanks=blanks))
        return _mapped(structs.replace(signature, fields=tuple(fields)), self.symbols)

    def _role(self, role: RoleLayout) -> RoleLayout:
        variables = (
            structs.replace(v, stored=self._stored(v.stored, int(role.sort is not None)))
            for v in role.variables
        )
        return structs.replace(role, variables=tuple(variables))

    def _stored(self, stored: Stored, start: int) -> Stored:
        """Translate the layout of a variable whose own columns begin at `start`."""
        symbol = self.symbols[next(symbols_in(stored))]
        sorts = iter(symbol.arguments[start:])
        match stored:
            case StoredLeaf():
                return StoredLeaf(symbol)
            case StoredOption(content=content):
                return StoredOption(symbol, self._reshaped(content, sorts))
            case StoredSet(element=element):
                return StoredSet(symbol, self._reshaped(element, sorts))
            case StoredMap(key=key, value=value):
                return StoredMap(
                    self._reshaped(key, sorts), self._stored(value, start + len(leaves(key)))
                )
            case StoredVariant(symbols=symbols, shape=shape):
                columns = tuple(self.symbols[column] for column in symbols)
                variant = self._reshaped(shape, (column.result for column in columns))
                assert isinstance(variant, Variant)
                return StoredVariant(columns, variant)
            case StoredProduct(parts=parts):
                return structs.replace(stored, parts=tuple(self._stored(p, start) for p in parts))
        assert_never(stored)

    def _reshaped(self, shape: Flat, sorts: Iterator[Sort]) -> Flat:
        match shape:
            case Leaf():
                return Leaf(next(sorts))
            case Product(parts=parts):
                return structs.replace(shape, parts=tuple(self._reshaped(p, sorts) for p in parts))
            case Variant():
                _, *own = islice(sorts, len(leaves(shape)))
                blanks, rest = self._blanks(shape.blanks, own), iter(own)
                cases = tuple(self._reshaped(case, rest) for case in shape.cases)
                return structs.replace(shape, cases=cases, blanks=blanks)
        assert_never(shape)

    def _blanks(self, blanks: Sequence[Term], sorts: Sequence[Sort]) -> tuple[Term, ...]:
        return tuple(
            self.literal(0, sort) if blank.sort == INT else blank
            for blank, sort in zip(blanks, sorts, strict=False)
        )

    def literal(self, value: int, sort: Sort) -> Term:
        """Return a member of an enum, a constant, or a counter's least value or the next one."""
        if sort in self.opaques:
            constant = Symbol(f"{sort}: {value}", (), sort, False)
            return Apply(self.opaques[sort].setdefault(value, constant), ())
        if members := self.enums.get(sort):
            return min(members, key=lambda member: abs(members[member] - value))
        if sort not in self.counters:
            return _ERASED
        if value <= self.least[sort]:
            return Apply(self.counters[sort].zero, ())
        return Apply(self.ones.setdefault(sort, Symbol(f"{sort}.one", (), sort, False)), ())

    # --- back ---------------------------------------------------------------------------------

    def concrete(self, lemma: Lemma) -> Lemma | None:
        """Return a lemma about the model with integers; None if there is no counterpart."""
        try:
            parts = [Part(self._atom(part.atom), part.row, part.truth) for part in lemma.parts]
        except _Inexact:
            return None
        return Lemma(tuple(map(self._concrete_sort, lemma.sorts)), tuple(parts))

    def bounded(self, lemma: Lemma) -> Lemma:
        """Return a lemma that says of its counters and enums that they are within their sorts."""
        bounds = []
        for number, sort in enumerate(lemma.sorts):
            if self._is_bounded(sort):
                x = Var("x0", sort)
                bounds.append(Part(Atom((x,), self._outside(x), 0, "order"), (number,), False))
        return Lemma(lemma.sorts, (*lemma.parts, *bounds))

    def lower_bounds(self) -> Iterator[Lemma]:
        """Yield what counters and enums take for granted: no variable is outside its sort."""
        for symbol in self.symbols.values():
            if symbol.kind == "variable" and self._is_bounded(symbol.result):
                row = formals_for(symbol.arguments)
                yield Lemma(symbol.arguments, (Part.of(row, self._outside(Apply(symbol, row))),))

    def carried(self, lemma: Lemma) -> Lemma:
        """Return a lemma over integers, with the bounds that its premises do not imply."""
        premises = (x for x, part in zip(lemma.literals, lemma.parts, strict=True) if part.truth)
        loose = {*self._unbounded(lemma.variables, conjunction(premises))}
        bounds = self.bounded(lemma).parts[len(lemma.parts) :]
        needed = (part for part in bounds if lemma.variables[part.row[0]] in loose)
        found = self.concrete(Lemma(lemma.sorts, (*lemma.parts, *needed)))
        if found is None:
            raise Inexpressible("an erased integer")
        return found

    def carried_relation(self, formals: Sequence[Var], body: Term) -> tuple[list[Var], Term]:
        """Return the formals and the body of a relation over integers."""
        own = [Var(v.name, self._concrete_sort(v.sort)) for v in formals]
        witnesses, rest = witnessed(body)  # the checker looks for bounds no further
        body = exists(witnesses, conjunction((*self._bounds(formals, body), rest)))
        return own, self._back(body, Names(v.name for v in occurrences(body)))

    def all_bounds(self, histories: Iterable[Symbol]) -> Iterator[Lemma]:
        """Yield that no variable, column of a relation or element of a set is outside its sort."""
        yield from self.lower_bounds()
        for symbol, default in self._defaults.items():  # such as the key of a running task
            key = formals_for(symbol.arguments)
            changed = Part.of(key, negation(Equal(Apply(symbol, key), default)), kind="atom")
            yield from self._within(symbol.arguments, 0, changed)
        full = self.model()
        members = {d.sort: d.member for d in full.sorts_of(SetSort)}
        relations = (s for s in (*self.symbols.values(), *histories) if s.result == BOOL)
        for record in records(full, relations, lambda i, sort: Var(f"x{i}", sort)):
            own = [*occurrences(record)]
            sorts, there = tuple(v.sort for v in own), Part.of(own, record, kind="atom")
            yield from self._within(sorts, 0, there)
            for place, member in ((i, members[s]) for i, s in enumerate(sorts) if s in members):
                more, inner = (*sorts, *member.arguments[:-1]), formals_for(member.arguments)
                atom = Atom(inner, Apply(member, inner), 0, "member")
                inside = Part(atom, (*range(len(sorts), len(more)), place), True)
                yield from self._within(more, len(sorts), there, inside)

    def _within(self, sorts: tuple[Sort, ...], first: int, *premises: Part) -> Iterator[Lemma]:
        """Yield that the variables from the `first` on are within their sorts."""
        for number, sort in enumerate(sorts):
            if number >= first and self._is_bounded(sort):
                x = Var("x0", sort)
                bound = Part(Atom((x,), self._outside(x), 0, "conclusion"), (number,), True)
                yield Lemma(sorts, (*premises, bound))

    def _unbounded(self, variables: Iterable[Var], premise: Term) -> Iterator[Var]:
        """Yield the integers among some variables that a premise does not take from the state."""
        taken = taken_from_state(premise, self._defaults)
        return (v for v in variables if self._is_bounded(v.sort) and v not in taken)

    def _bounds(self, variables: Iterable[Var], premise: Term) -> Iterator[Term]:
        return (negation(self._outside(v)) for v in self._unbounded(variables, premise))

    def _atom(self, atom: Atom) -> Atom:
        names = Names(v.name for v in (*atom.formals, *bound_variables(atom.term)))
        formals = tuple(Var(v.name, self._concrete_sort(v.sort)) for v in atom.formals)
        return structs.replace(atom, formals=formals, term=self._back(atom.term, names))

    def _concrete_sort(self, sort: Sort) -> Sort:
        return INT if sort in (*self._sorts.values(), _ERASED.sort) else sort

    def _without_zero(self, atom: Term) -> Term | None:
        """Return the value of an atom about the zero or the neighbours of an unbounded sort.

        A state with integers is read as one in which no value is zero, or next to another.
        """
        parts = children(atom)
        orders = [self.counters[sort] for sort in self._unbounded_sorts]
        symbol = atom.symbol if isinstance(atom, Apply) else None
        if symbol is not None and any(symbol == order.next for order in orders):
            return FALSE
        zeros = {Apply(order.zero, ()) for order in orders}
        if atom.sort != BOOL or zeros.isdisjoint(parts):
            return None
        is_below = symbol is not None and symbol.kind == "less" and parts[1] not in zeros
        return TRUE if is_below else FALSE

    def _back(self, term: Term, names: Names) -> Term:
        match term:
            case Var(name=name, sort=sort):
                return Var(name, self._concrete_sort(sort))
            case Quantified(kind=kind, variables=variables, body=body):
                bound = (Var(v.name, self._concrete_sort(v.sort)) for v in variables)
                if kind == "exists":
                    body = conjunction((*self._bounds(variables, body), body))
                else:
                    premise = body.left if isinstance(body, Implies) else negation(body)
                    body = implication(conjunction(self._bounds(variables, premise)), body)
                return quantified(kind, bound, self._back(body, names))
            case Element(sort=sort) if sort in self.enums:
                return Number(self.enums[sort][term])
            case Equal(left=left) if left.sort == _ERASED.sort:
                return TRUE
            case Equal() | Apply() if (truth := self._without_zero(term)) is not None:
                return truth
            case Apply(symbol=symbol, arguments=arguments):
                hidden = {i: names.fresh("i", INT) for i, a in enumerate(arguments) if a == _ERASED}
                row = [hidden.get(i) or self._back(a, names) for i, a in enumerate(arguments)]
                if (hidden and symbol.result != BOOL) or symbol.result == _ERASED.sort:
                    raise _Inexact
                if symbol in self._concrete:
                    return exists(hidden.values(), Apply(self._concrete[symbol], tuple(row)))
                if symbol.mutable:  # a history that the search has added
                    sorts = tuple(map(self._concrete_sort, symbol.arguments))
                    return Apply(structs.replace(symbol, arguments=sorts), tuple(row))
                if (own := self.opaques.get(symbol.result)) is not None:
                    return Number(next(value for value in own if own[value] == symbol))
                if symbol.kind == "less":
                    return negation(at_most(row[1], row[0]))
                if row:
                    return equal(row[1], arithmetic("+", row[0], ONE))
                return Number(self.least[symbol.result] + (symbol.kind != "zero"))
            case _:
                return rebuild(term, lambda child: self._back(child, names))


class _Translation:
    """Translates one action, the initial state (`owner` is empty), or a closed formula (None)."""

    def __init__(self, parent: Abstraction, owner: str | None) -> None:
        self._parent, self._owner = parent, owner
        self._variables: dict[Var, Var] = {}
        self._parameters, self._targets = frozenset[Var](), frozenset[Var]()
        self._chosen: dict[Hashable, Var] = {}
        self._above: list[Term] = []
        self._inner: dict[Var, Term] | None = None
        """In an atom, the neighbours of values that depend on bound variables."""

    def claim(self, formula: Term) -> Term:
        """Translate a property. Raises `_Inexact`."""
        found = self._formula(lift_conditionals(formula))
        if self._chosen or any(part.sort == _ERASED.sort for part in subterms(found)):
            raise _Inexact
        return found

    def closed(self, formula: Term) -> Term:
        """Translate a closed formula; its variables get the sorts of the columns they stand in."""
        formula = lift_conditionals(formula)
        self._infer_sorts(formula)
        return self._formula(formula)

    def _infer_sorts(self, term: Term) -> None:
        if isinstance(term, Apply) and term.symbol in self._parent.symbols:
            sorts = self._parent.symbols[term.symbol].arguments
            for argument, sort in zip(term.arguments, sorts, strict=True):
                if isinstance(argument, Var):
                    self._variables.setdefault(argument, Var(argument.name, sort))
        for child in children(term):
            self._infer_sorts(child)

    def initial(self, update: Update) -> Update:
        """Translate the initial value of a symbol."""
        try:
            return self._update(update)
        except _Inexact:
            symbol = self._parent.symbols[update.symbol]
            value = TRUE if symbol.result == BOOL else self._parent.literal(1, symbol.result)
            return Update(symbol, tuple(map(self._variable, update.formals)), value)

    def action(self, action: Action) -> Action:
        """Translate an action. Conjuncts of its guard that depend on arithmetic are left out."""
        self._parameters = frozenset(action.parameters)
        self._targets = frozenset(action.definitions)
        contents, loose = list[Content](), list[Term]()
        for content in action.contents:
            translated = self._content(content)
            if content.value is not None or not _has_comparisons(content.formula):
                contents.append(translated)
            else:  # the greatest element of a set, say, is no longer determined
                loose.append(_if_any(translated, numbered(f"any {len(loose)} ")))
        updates = tuple(map(self._update, action.updates))
        kept = {part: self._conjunct(part) for part in conjuncts(action.guard)}
        parameters = {p: self._variable(p) for p in action.parameters}

        def among(formula: Term) -> Term:
            return conjunction(kept.get(part, TRUE) for part in conjuncts(formula))

        fresh = (v for v in self._chosen.values() if v.sort != BOOL)
        return Action(
            action.name,
            action.role,
            action.handler,
            action.node,
            _mapped(action.trigger, parameters),
            _mapped(action.choices, parameters),
            tuple(contents),
            (*parameters.values(), *self._chosen.values()),
            conjunction((*kept.values(), *loose, *self._above)),
            updates,
            tuple(self._assertions(action)),
            action.span,
            assumption=among(action.assumption),
            sets=among(action.sets),
            fresh=(*action.fresh, *fresh),
            above=conjunction((among(action.above), *self._above)),
        )

    def _assertions(self, action: Action) -> Iterator[Assertion]:
        """Yield the assertions that translate exactly."""
        for assertion in action.assertions:
            own = _Translation(self._parent, self._owner)
            formula = own._formula(lift_conditionals(assertion.formula))
            if not own._chosen:
                yield structs.replace(assertion, formula=formula)

    def _conjunct(self, part: Term) -> Term:
        found = self._formula(lift_conditionals(part))
        choices = {v: key for key, v in self._chosen.items() if v.sort == BOOL}
        if not symbols_of(found) and choices.keys() >= free_variables(found):
            return TRUE
        return found

    def _content(self, content: Content) -> Content:
        variables = tuple(map(self._variable, content.variables))
        if content.value is None:
            return Content(variables, self._formula(lift_conditionals(content.formula)))
        return Content.defining(variables[0], self._value(content.value, variables[0].sort))

    def _update(self, update: Update) -> Update:
        self._targets |= {*update.formals}
        symbol = self._parent.symbols[update.symbol]
        formals = tuple(map(self._variable, update.formals))
        return Update(symbol, formals, self._value(update.value, symbol.result))

    def _variable(self, variable: Var) -> Var:
        if variable.sort != INT:
            return variable
        if self._owner is not None:
            return Var(variable.name, self._parent.sort((self._owner, variable)))
        if variable not in self._variables:
            raise _Inexact
        return self._variables[variable]

    def _choice(self, key: Hashable, sort: Sort) -> Var:
        """Return a new parameter of the action for something that is not modelled."""
        if not self._owner:
            raise _Inexact
        return self._chosen.setdefault((key, sort), Var(f"choice {len(self._chosen)}", sort))

    def _sort(self, place: Term) -> Sort:
        if isinstance(place, Apply):
            return self._parent.symbols[place.symbol].result
        return self._variable(place).sort if isinstance(place, Var) else _ERASED.sort

    def _value(self, term: Term, sort: Sort) -> Term:
        """Translate a term whose value goes to a place of some sort."""
        if sort == BOOL:
            return self._formula(lift_conditionals(term))
        if sort == _ERASED.sort:
            if isinstance(term, Var) and self._sort(term) == sort:
                return self._variable(term)
            if self._owner is None:
                raise _Inexact
            return _ERASED
        if isinstance(term, Ite):
            then, otherwise = (self._value(case, sort) for case in (term.then, term.otherwise))
            return ite(self._value(term.condition, BOOL), then, otherwise)
        if term.sort != INT or (has_slot(term) and self._sort(term) == sort):
            return self._formula(term)
        base, constant = offset(term) or (term, 0)
        is_member = sort not in self._parent.counters or self._owner == ""
        if base is None and (is_member or constant <= self._parent.least[sort] + 1):
            return self._parent.literal(constant, sort)
        if base is not None and abs(constant) == 1:
            return self._neighbour(term, self._value(base, sort), constant)
        if base is not None and constant == 0:
            return self._value(base, sort)
        chosen = self._choice(term, sort)
        if base is not None and constant > 0 and free_variables(base) <= self._parameters:
            counter, below = self._parent.counters[sort], self._value(base, sort)
            less = Apply(counter.less, (below, chosen))
            self._above.append(_next(counter, below, chosen) if constant == 1 else less)
        return chosen

    def _neighbour(self, term: Term, base: Term, step: int) -> Term:
        """Return a variable for the value after or before another; nothing is before the least."""
        counter, known = self._parent.counters[base.sort], {*map(self._variable, self._parameters)}
        is_fixed = free_variables(base) <= known | {*self._chosen.values()}
        inner = None if is_fixed else self._inner
        value = (
            self._choice(term, base.sort) if inner is None else Var(f"near {len(inner)}", base.sort)
        )
        zero = Apply(counter.zero, ())
        stays = conjunction((equal(base, zero), equal(value, zero)))
        holds = disjunction((_next(counter, value, base), stays))
        holds = _next(counter, base, value) if step > 0 else holds
        if inner is not None:
            inner[value] = holds
        elif is_fixed:
            self._above.append(holds)
        return value

    def _formula(self, term: Term) -> Term:
        if term.sort != BOOL or not isinstance(term, Apply | AtMost | Equal):
            return self._translated(term)
        outer, self._inner = self._inner, {}
        atom = self._translated(term)
        inner, self._inner = self._inner, outer
        return exists(inner, conjunction((*inner.values(), atom)))

    def _translated(self, term: Term) -> Term:
        match term:
            case Var():
                return self._variable(term)
            case Quantified(kind=kind, variables=variables, body=body):
                return quantified(kind, map(self._variable, variables), self._formula(body))
            case Apply(symbol=symbol, arguments=arguments):
                abstract = self._parent.symbols[symbol]
                return Apply(abstract, tuple(map(self._value, arguments, abstract.arguments)))
            case AtMost() | Equal() if term.left.sort == INT:
                if (assigned := assignment(term, self._targets)) is not None:
                    target = self._variable(assigned[0])
                    if target.sort == _ERASED.sort:
                        return TRUE
                    return equal(target, self._value(assigned[1], target.sort))
                return self._comparison(term) or self._choice(term, BOOL)
            case _:
                return rebuild(term, self._formula)

    def _comparison(self, atom: AtMost | Equal) -> Term | None:
        """Return `a + k <= b` or `a + k = b` without integers, where that is exact."""
        sides = compared(atom)
        if sides is None:
            return None
        left, gap, right = sides
        sort, *others = {self._sort(side) for side in (left, right) if side is not None}
        if (members := self._parent.enums.get(sort)) and not others:
            return self._by_cases(atom, sides, members)
        if sort in self._parent.opaques and not others:
            one = self._parent.literal(gap, sort) if left is None else self._formula(left)
            return equal(
                one, self._parent.literal(-gap, sort) if right is None else self._formula(right)
            )
        counter = self._parent.counters.get(sort)
        if counter is None or others:
            return None
        gap += self._parent.least[sort] * ((right is None) - (left is None))
        a, b = (Apply(counter.zero, ()) if s is None else self._formula(s) for s in (left, right))
        below, above = Apply(counter.less, (a, b)), Apply(counter.less, (b, a))
        if isinstance(atom, Equal):
            return {0: equal(a, b), 1: _next(counter, a, b), -1: _next(counter, b, a)}.get(gap)
        return {
            -1: disjunction((negation(above), _next(counter, b, a))),
            0: negation(above),
            1: below,
            2: conjunction((below, negation(_next(counter, a, b)))),
        }.get(gap)

    def _by_cases(
        self,
        atom: AtMost | Equal,
        sides: tuple[Term | None, int, Term | None],
        members: Mapping[Element, int],
    ) -> Term:
        """Return a comparison as the choice among the members of an enum that satisfy it."""
        (left, gap, right), holds = sides, eq if isinstance(atom, Equal) else le
        if left is not None and right is not None and holds is eq and not gap:
            return equal(self._formula(left), self._formula(right))
        cases = (
            {TRUE: 0} if s is None else {equal(self._formula(s), m): n for m, n in members.items()}
            for s in (left, right)
        )
        pairs = product(*(one.items() for one in cases))
        return disjunction(conjunction((a, b)) for (a, x), (b, y) in pairs if holds(x + gap, y))


def _has_comparisons(formula: Term) -> bool:
    atoms = (part for part in subterms(formula) if isinstance(part, AtMost | Equal))
    return any(atom.left.sort == INT for atom in atoms)


def _if_any(content: Content, fresh: Callable[[Var], Var]) -> Term:
    """Return that the variables of a content satisfy its formula, if any values do."""
    some = rename(exists(content.variables, content.formula), fresh, {})
    return disjunction((content.formula, negation(some)))


def _next(counter: OrderedSort, value: Term, after: Term) -> Term:
    assert counter.next is not None
    return Apply(counter.next, (value, after))


def _order_axioms(counter: OrderedSort) -> Iterator[Axiom]:
    """Yield that a counter is a total order from zero, with nothing between neighbours."""
    x, y, z = (Var(name, counter.sort) for name in "xyz")

    def less(a: Term, b: Term) -> Term:
        return Apply(counter.less, (a, b))

    clauses = (
        (negation(less(x, x)),),
        (negation(less(x, y)), negation(less(y, z)), less(x, z)),
        (less(x, y), equal(x, y), less(y, x)),
        (negation(less(x, Apply(counter.zero, ()))),),
        (negation(_next(counter, x, y)), less(x, y)),
        (negation(_next(counter, x, y)), negation(less(x, z)), negation(less(z, y))),
    )
    for number, clause in enumerate(clauses):
        yield Axiom(f"{counter.sort}: {number}", forall((x, y, z), disjunction(clause)), "order")


def _mapped[Node](node: Node, changes: Mapping[Any, Any]) -> Node:
    """Return a layout or trigger with other symbols or variables in it."""
    found: Any = node
    if isinstance(node, Symbol | Var):
        found = changes.get(node, node)
    elif isinstance(node, tuple):
        found = tuple(_mapped(part, changes) for part in node)
    elif isinstance(node, Struct):
        fields = (name for name in node.__struct_fields__ if name != "span")
        found = structs.replace(node, **{f: _mapped(getattr(node, f), changes) for f in fields})
    result: Node = found
    return result
