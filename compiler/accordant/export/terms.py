"""Terms as TLA+ expressions that TLC can evaluate.

TLC needs a finite set for each bound variable. A *plan* takes them from the formula where it can,
as in `\\E <<a, b>> \\in sent_Vote`, and otherwise from the variable's sort. For an integer, list or
map it uses a set that contains every value that satisfies the formula, which stays as a test.
Every expression is total, so the order of evaluation does not matter.
"""

import re
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import assert_never

from accordant.export import notation as tla
from accordant.export.notation import Expression
from accordant.export.vocabulary import Inexpressible, Vocabulary, identifier, number
from accordant.finite.domains import Normalizer, contributes, interval, support, supported
from accordant.model import term as t
from accordant.model.formulas import forms
from accordant.model.layout import leaves
from accordant.model.sorts import ListSort, MapSort, OrderedSort, QuorumSort, SetSort
from accordant.model.system import Content
from accordant.model.term import BOOL, Apply, Term, Var, conjunction, conjuncts, free_variables

type Scope = Mapping[Var, Expression]
"""What the variables in scope stand for."""


@dataclass(frozen=True)
class Bind:
    """Variables range over `domains`: one each, or one for the rows of all."""

    names: tuple[Expression, ...]
    domains: tuple[Expression, ...]
    of_sorts: bool = False

    @property
    def single(self) -> str:
        """The bound with one pattern."""
        return tla.within(tla.row(self.names), tla.infix("\\X", *self.domains))

    @property
    def text(self) -> str:
        """The bounds of a quantifier."""
        if not self.of_sorts:
            return self.single
        pairs = zip(self.names, self.domains, strict=True)
        return tla.enclosed("", [Expression(tla.within(*pair)) for pair in pairs], "").text


type Definitions = dict[str, Expression]
type Plan = list[Bind | Definitions | list[Expression]]
"""Bounds, definitions and tests, each in the scope of those before it."""


class Translator:
    """Writes terms whose bound variables are distinct; see `distinct`."""

    def __init__(self, vocabulary: Vocabulary) -> None:
        self.words = vocabulary
        self._normalizer = Normalizer()
        self.fresh = self._normalizer.fresh

    def distinct(self, term: Term) -> Term:
        """Return a term whose bound variables occur nowhere else."""
        return forms.rename(term, self.fresh, {})

    def bind(self, variables: Iterable[Var], scope: Scope) -> Scope:
        """Return the scope with a name for each of some variables."""
        inner = dict(scope)
        for variable in variables:
            taken = {*self.words.names.values(), *(e.text.split("[")[0] for e in inner.values())}
            inner[variable] = Expression(identifier(_stem(variable), taken))
        return inner

    # --- terms ----------------------------------------------------------------------------------

    def term(self, term: Term, scope: Scope) -> Expression:
        """Return a term of any sort."""

        def of(*terms: Term) -> list[Expression]:
            return [self.term(one, scope) for one in terms]

        if relation := self._relation(term, scope):
            return tla.compare(relation[0], relation[1], relation[3])
        match term:
            case Var():
                return scope[term]
            case t.Truth():
                return Expression(str(term.value).upper())
            case t.Element():
                return Expression(f'"{term.name}"')
            case t.Number():
                return number(term.value)
            case Apply():
                return self._apply(term, of(*term.arguments))
            case t.Not():
                if relation := self._relation(term.operand, scope):
                    return tla.compare(relation[0], relation[2], relation[3])
                operand = self.term(term.operand, scope).at(tla.ATOM)
                return Expression(tla.beside("~", operand), tla.RELATION)
            case t.And() | t.Or():
                return tla.junction("/\\" if type(term) is t.And else "\\/", of(*term.operands))
            case t.Implies() | t.Iff():
                operator = "=>" if type(term) is t.Implies else "<=>"
                return tla.infix(operator, *of(term.left, term.right), level=tla.LOOSE)
            case t.Ite():
                return tla.conditional(*of(term.condition, term.then, term.otherwise))
            case t.Quantified(kind="exists"):
                return exists(self.plan(term.variables, conjuncts(term.body), scope)[0])
            case t.Quantified():
                premises, claim = _implication(term.body)
                plan, inner = self.plan(term.variables, premises, scope, also=t.negation(claim))
                return _forall(plan, None if claim == t.FALSE else self.term(claim, inner))
            case t.Arithmetic():
                return tla.infix(term.operator.replace("//", "\\div"), *of(term.left, term.right))
            case t.Operation():
                return self._operation(term, of(*term.arguments))
            case t.Sum() | t.Join():
                return self._aggregate(term, scope)
            case t.Equal() | t.AtMost():
                raise AssertionError("these are relations")
        assert_never(term)

    def _relation(self, term: Term, scope: Scope) -> tuple[Expression, str, str, Expression] | None:
        """Return the sides of an infix atom, with its operator and that of its negation."""
        if member := self._membership(term):
            element = tla.row([self.term(column, scope) for column in member[1]])
            return element, "\\in", "\\notin", self._collection(term, scope)
        if type(term) is t.Equal or type(term) is t.AtMost:
            left, right = term.left, term.right
            operators = ("=", "/=") if type(term) is t.Equal else ("<=", ">")
        elif type(term) is Apply and type(d := self.words.owner.get(term.symbol)) is OrderedSort:
            if term.symbol not in (d.less, d.next):
                return None
            left, right = term.arguments
            operators = ("<", ">=") if term.symbol == d.less else ("=", "/=")
            if term.symbol == d.next:
                left, right = right, t.Arithmetic("+", left, t.ONE)
        else:
            return None
        return self.term(left, scope), *operators, self.term(right, scope)

    def _membership(self, term: Term) -> tuple[Sequence[Term], Sequence[Term]] | None:
        """If an atom says that a row is in a set: the terms that select the set, and the row."""
        if type(term) is t.Operation and term.operator == "contains":
            return term.arguments[:1], term.arguments[1:]
        if type(term) is not Apply or term.sort != BOOL or term.symbol.kind == "observer":
            return None
        if term.symbol.kind in ("member", "base"):
            return term.arguments[-1:], term.arguments[:-1]
        if term.symbol in self.words.owner:
            return None
        keys = self.words.keys(term.symbol)
        return (term.arguments[:keys], term.arguments[keys:]) if term.arguments[keys:] else None

    def _collection(self, atom: Term, scope: Scope) -> Expression:
        """Return the set of a `_membership`."""
        member = self._membership(atom)
        assert member is not None
        given = [self.term(one, scope) for one in member[0]]
        if type(atom) is Apply and atom.symbol not in self.words.owner:
            return tla.indexed(self.words.symbol(atom.symbol), *given)
        declared = self.words.sorts[member[0][0].sort]
        if type(atom) is Apply and isinstance(declared, QuorumSort) and declared.base:
            field = ".of" if atom.symbol == declared.base else ".members"
            return Expression(given[0].at(tla.ATOM) + field)
        if isinstance(declared, ListSort):
            return self.words.helper("Range", given[0])
        is_map = isinstance(declared, MapSort) and declared.value is not None
        return tla.prefixed("DOMAIN", given[0]) if is_map else given[0]

    def _apply(self, term: Apply, arguments: list[Expression]) -> Expression:
        symbol, declared = term.symbol, self.words.owner.get(term.symbol)
        if declared is not None and (symbol == declared.blank or symbol.kind in ("zero", "the")):
            return self.words.blank(term.sort)
        if symbol.kind in ("met", "observer"):  # operators of the module
            return tla.call(self.words.symbol(symbol).text, *arguments)
        return tla.indexed(self.words.symbol(symbol), *arguments)

    def _operation(self, term: t.Operation, given: list[Expression]) -> Expression:
        words, position = self.words, term.position
        declared = words.sorts[term.arguments[0].sort if _reads(term) else term.sort]
        is_list = isinstance(declared, ListSort)
        is_set = isinstance(declared, MapSort) and declared.value is None
        match term.operator:
            case "empty":
                return words.blank(term.sort)
            case "unit":
                return tla.enclosed("<<", [tla.row(given)], ">>")
            case "entry" if is_set:
                return tla.enclosed("{", [tla.row(given)], "}")
            case "entry":
                return tla.infix(":>", tla.row(given[:position]), tla.row(given[position:]))
            case "+" if is_list or is_set:
                return tla.infix("\\o" if is_list else "\\cup", *given)
            case "+":
                return tla.infix("@@", *reversed(given))
            case "slice" | "prefix":
                return words.helper("Slice" if term.operator == "slice" else "IsPrefix", *given)
            case "length" if is_list:
                return tla.call("Len", *given)
            case "length":
                return tla.call(
                    "Cardinality", *given if is_set else [tla.prefixed("DOMAIN", *given)]
                )
            case "at" | "get":
                assert isinstance(declared, ListSort | MapSort)
                sorts = (
                    leaves(declared.element) if type(declared) is ListSort else declared.value_sorts
                )
                default = [words.blank(sort) for sort in sorts]
                if not is_list:
                    default[position] = given.pop()
                name = term.operator.title()
                found = words.helper(name, given[0], tla.row(given[1:]), tla.row(default))
                return tla.indexed(found, number(position + 1)) if len(sorts) > 1 else found
            case "contains":
                raise AssertionError("it is a relation")
        assert_never(term.operator)

    def _aggregate(self, term: t.Sum | t.Join, scope: Scope) -> Expression:
        variables, where, body = term.variables, support(term.body), supported(term.body)
        if any(v.sort in self.words.unbounded for v in variables):
            body, where = term.body, self.distinct(contributes(term.body))
            others = free_variables(where) - {*variables, *scope}
            where = t.exists(sorted(others, key=str), where)
        inner = self.bind(variables, scope)
        pattern = tla.row([inner[variable] for variable in variables])
        bound = tla.within(pattern, self.rows(variables, where, scope))
        value, declared = self.term(body, inner), self.words.sorts[term.sort]
        if not isinstance(declared, MapSort):
            name = "Sum" if type(term) is t.Sum else "Concat"
            return self.words.helper(name, tla.function(bound, value))
        parts = tla.image(value, bound)
        return self.words.helper("Merge", parts) if declared.value else tla.prefixed("UNION", parts)

    # --- sets -----------------------------------------------------------------------------------

    def rows(self, columns: Sequence[Var], formula: Term, scope: Scope) -> Expression:
        """Return the set of the values of some variables that satisfy a formula."""

        def of(part: Term) -> Expression:
            return self.rows(columns, part, scope)

        def fixed(part: Term) -> bool:
            return not t.free_among(columns, part)

        parts: Sequence[Term] = conjuncts(formula)
        match formula:
            case t.Truth(value=False):
                return tla.EMPTY
            case t.Or():
                return tla.infix("\\cup", *map(of, formula.operands))
            case t.Ite(condition, then, otherwise) if fixed(condition):
                return tla.conditional(self.term(condition, scope), of(then), of(otherwise))
        if tests := [part for part in parts if fixed(part)]:
            rest = of(conjunction(part for part in parts if part not in tests))
            return tla.conditional(self.term(conjunction(tests), scope), rest, tla.EMPTY)
        if len(parts) == 2 and type(removed := parts[1]) is t.Not:
            row, unsolved = _solved(columns, conjuncts(removed.operand), columns)
            if not unsolved and all(map(fixed, row)):
                return tla.infix("\\", of(parts[0]), of(removed.operand))
        variables, parts = _opened(parts)
        element, parts = _solved((*columns, *variables), parts, columns)
        used = frozenset[Var]().union(*map(free_variables, (*element, *parts)))
        plan, inner = self.plan([v for v in (*columns, *variables) if v in used], parts, scope)
        return _collected(plan, tla.row([self.term(column, inner) for column in element]))

    def _extension(self, variable: Var, parts: list[Term], scope: Scope) -> Expression | None:
        """Return the set that two of `parts` say a variable is, and remove those."""
        declared = self.words.sorts.get(variable.sort)
        if not isinstance(declared, SetSort):
            return None
        columns = tuple(self.fresh(Var("e", sort)) for sort in leaves(declared.element))
        atom = Apply(declared.member, (*columns, variable))
        lower, upper = dict[Term, Term](), dict[Term, Term]()
        for part in parts:
            if type(part) is not t.Quantified or part.kind != "forall":
                continue
            own = part.variables[: len(columns)]
            if [v.sort for v in own] != [v.sort for v in columns]:
                continue
            body = t.forall(part.variables[len(own) :], part.body)
            body = forms.instantiate(body, dict(zip(own, columns, strict=True)))
            inside, outside = (forms.replace(body, {atom: b}) for b in (t.TRUE, t.FALSE))
            if t.TRUE in (inside, outside) and free_variables(body) <= {variable, *columns, *scope}:
                bounds, bound = (
                    (lower, t.negation(outside)) if inside == t.TRUE else (upper, inside)
                )
                if not t.free_among((variable,), bound):
                    bounds[forms.rename(bound, forms.numbered("x'"), {})] = part
        lower.setdefault(t.FALSE, t.TRUE)
        for bound in (bound for bound in lower if bound in upper):
            parts[:] = (part for part in parts if part not in (lower[bound], upper[bound]))
            return self.rows(columns, self.distinct(bound), scope)
        return None

    # --- plans ----------------------------------------------------------------------------------

    def plan(
        self,
        variables: Sequence[Var],
        formulas: Sequence[Term],
        scope: Scope,
        *,
        also: Term = t.TRUE,
        contents: Sequence[Content] = (),
        in_range: Collection[Var] = (),
    ) -> tuple[Plan, Scope]:
        """Return a plan for the values of `variables` that satisfy `formulas`, and its scope.

        Values of which `also` is false may be left out. `contents` define further variables. Those
        `in_range` take values of the instance's range, unless a set provides them.
        """
        plan: Plan = []
        unknown, parts, waiting = list(variables), list(formulas), list(contents)
        scope = {v: name for v, name in scope.items() if v not in variables}

        def known(*terms: Term) -> bool:
            return all(free_variables(term) <= scope.keys() for term in terms)

        def define(variable: Var, value: Expression) -> Expression:
            nonlocal scope
            scope = self.bind((variable,), scope)
            _append(plan, {scope[variable].text: value})
            return scope[variable]

        while True:
            for content in tuple(waiting):
                if free_variables(content.formula) <= {*scope, *content.variables}:
                    waiting.remove(content)
                    own = content.variables
                    name = define(own[0], self._content(content, scope))
                    if len(own) > 1:
                        scope = {
                            **scope,
                            **{v: tla.indexed(name, number(n)) for n, v in enumerate(own, 1)},
                        }
            _append(plan, [self.term(part, scope) for part in parts if known(part)])
            parts = [part for part in parts if not known(part)]
            unknown = [v for v in unknown if v not in scope]
            if not unknown:
                return plan, scope
            free = [v for v in unknown if v not in in_range]
            if equation := next((e for e in _equations(free, parts) if known(e[2])), None):
                parts.remove(equation[0])
                define(equation[1], self.term(equation[2], scope))
                continue
            members = [(p, *m) for p in parts if (m := self._membership(p)) and {*m[1]} & {*free}]
            if member := next((m for m in members if known(*m[1])), None):
                atom, _, row = member
                domain, names = self._collection(atom, scope), list[Var]()
                parts.remove(atom)
                for column in row:
                    is_new = type(column) is Var and column in free and column not in names
                    initial = Var(column.sort.name[0].lower(), column.sort)
                    names.append(column if type(column) is Var and is_new else self.fresh(initial))
                    parts.insert(0, t.equal(names[-1], column))
                parts = [part for part in parts if part != t.TRUE]
                scope = self.bind(names, scope)
                plan.append(Bind(tuple(scope[name] for name in names), (domain,)))
                continue
            sets = ((v, self._extension(v, parts, scope)) for v in free)
            if extension := next(((v, s) for v, s in sets if s is not None), None):
                define(*extension)
                continue
            later = {column for _, _, row in members for column in row}
            later |= {variable for _, variable, _ in _equations(free, parts)}
            later |= {v for v in free if isinstance(self.words.sorts.get(v.sort), SetSort)}
            finite = [v for v in unknown if v in in_range or v.sort not in self.words.unbounded]
            if finite:
                variable = min(finite, key=later.__contains__)
                domain = self.words.sort(variable.sort)
            else:
                whole = conjunction((*parts, also, *(c.formula for c in waiting if c.value)))
                whole = self._normalizer.formula(whole)
                domains = ((v, self._domain(v, conjuncts(whole), scope, ())) for v in unknown)
                if (found := next(((v, d) for v, d in domains if d is not None), None)) is None:
                    which = f"`{_stem(unknown[0])}: {unknown[0].sort}`"
                    raise Inexpressible(f"the variable {which}, for which TLC needs a finite set")
                variable, domain = found
            scope = self.bind((variable,), scope)
            _append(plan, Bind((scope[variable],), (domain,), of_sorts=bool(finite)))

    def _content(self, content: Content, scope: Scope) -> Expression:
        if content.value is not None:
            return self.term(content.value, scope)
        parts = list(conjuncts(content.formula))
        if (found := self._extension(content.variables[0], parts, scope)) and not parts:
            return found
        blank = tla.row([self.words.blank(variable.sort) for variable in content.variables])
        return self.words.helper("The", self.rows(content.variables, content.formula, scope), blank)

    def _domain(
        self, variable: Var, formulas: Sequence[Term], scope: Scope, open_: tuple[Var, ...]
    ) -> Expression | None:
        """Return a finite set with all values that satisfy formulas in normal form, or None.

        Variables that are not in scope may have any value. The domains of `open_` wait for it.
        """
        if variable.sort not in self.words.unbounded:
            return self.words.sort(variable.sort)
        parts, open_ = _opened(formulas)[1], (*open_, variable)
        for terms, make in self._sources(variable, parts, scope):
            others = sorted(frozenset[Var]().union(*map(free_variables, terms)) - {*scope}, key=str)
            if not {*others} & {*open_}:
                domains = [self._domain(other, parts, scope, open_) for other in others]
                if None not in domains:
                    inner = self.bind(others, scope)
                    found = make(inner)
                    for other, domain in zip(others, filter(None, domains), strict=True):
                        bound = tla.within(inner[other], domain)
                        found = tla.prefixed("UNION", tla.image(found, bound))
                    return found
        plain = [part for part in parts if type(part) is not t.Or]
        for part in (p for p in parts if type(p) is t.Or and t.free_among((variable,), p)):
            cases = [c for c in part.operands if not {*map(t.negation, conjuncts(c))} & {*plain}]
            sets = [self._domain(variable, (case, *plain), scope, open_[:-1]) for case in cases]
            if None not in sets:
                return tla.infix("\\cup", *dict.fromkeys(filter(None, sets))) if sets else tla.EMPTY
        for one in parts:  # where two sides differ, one of them holds
            if type(one) is t.Not and type(same := one.operand) is t.Iff:
                rest = (other for other in parts if other != one)
                either = self._normalizer.formula(t.disjunction((same.left, same.right)))
                return self._domain(variable, (either, *rest), scope, open_[:-1])
        return None

    def _sources(
        self, variable: Var, parts: Sequence[Term], scope: Scope
    ) -> Iterator[tuple[Sequence[Term], Callable[[Scope], Expression]]]:
        """Yield writers of sets that contain a variable, each with the terms that it mentions."""
        for _, _, value in _equations((variable,), parts):
            yield (value,), lambda inner: tla.enclosed("{", [self.term(value, inner)], "}")  # noqa: B023  called at once
        for part in parts:
            if (member := self._membership(part)) and variable in member[1]:
                yield member[0], lambda inner: self._column(part, variable, inner)  # noqa: B023  called at once
            elif type(part) is t.Operation and part.operator == "prefix":
                start, whole = part.arguments
                if start == variable:
                    yield (
                        (whole,),
                        lambda inner: self.words.helper("Prefixes", self.term(whole, inner)),  # noqa: B023  called at once
                    )
        compared = [p for p in parts if t.AtMost in (type(p), type(t.negation(p)))]
        finite = {v for p in compared for v in free_variables(p) if v.sort != t.INT}
        if span := interval(variable, compared, {*scope, *finite}, self.words.unbounded):
            ends = span.low, span.high
            yield ends, lambda inner: tla.infix("..", *(self.term(end, inner) for end in ends))

    def _column(self, atom: Term, variable: Var, scope: Scope) -> Expression:
        member, whole = self._membership(atom), self._collection(atom, scope)
        assert member is not None
        if len(member[1]) == 1:
            return whole
        name = self.bind((row := self.fresh(Var("row", BOOL)),), scope)[row]
        column = tla.indexed(name, number(member[1].index(variable) + 1))
        return tla.image(column, tla.within(name, whole))


def _stem(variable: Var) -> str:
    """Return a variable's name without the numbers that made it unique."""
    return re.sub(r"([_ ]\d+)?('\d+)*$", "", variable.name)


def _reads(term: t.Operation) -> bool:
    return term.operator in ("length", "at", "get", "contains", "prefix")


def _equations(
    variables: Collection[Var], parts: Iterable[Term]
) -> Iterator[tuple[Term, Var, Term]]:
    """Yield the formulas that give one of some variables a value, with the variable and value."""
    for part in parts:
        if type(part) is t.Equal or type(part) is t.Iff:
            sides = [(part.left, part.right), (part.right, part.left)]
        else:
            sides = [(part.operand, t.FALSE) if type(part) is t.Not else (part, t.TRUE)]
        for side, value in sides:
            if type(side) is Var and side in variables and not t.free_among((side,), value):
                yield part, side, value


def _solved(
    variables: Collection[Var], parts: Sequence[Term], element: Sequence[Term]
) -> tuple[Sequence[Term], Sequence[Term]]:
    """Return `element` and `parts` with the values that equations among these give `variables`."""
    while equation := next(_equations(variables, parts), None):
        given = {equation[1]: equation[2]}
        element = [forms.instantiate(column, given) for column in element]
        rest = (forms.instantiate(part, given) for part in parts if part != equation[0])
        parts = conjuncts(conjunction(rest))
    return element, parts


def _opened(formulas: Sequence[Term]) -> tuple[list[Var], Sequence[Term]]:
    """Return the variables of existential conjuncts, and the conjuncts without the quantifiers."""
    variables, parts = list[Var](), list[Term]()
    for part in conjuncts(conjunction(formulas)):
        if (
            type(part) is t.Quantified
            and part.kind == "exists"
            and part.variables[0] not in variables
        ):
            more, inner = _opened((part.body,))
            variables += (*part.variables, *more)
            parts += inner
        else:
            parts.append(part)
    return variables, parts


def _implication(formula: Term) -> tuple[Sequence[Term], Term]:
    """Return premises and a conclusion that together mean the same as a formula."""
    if type(formula) is t.Not:
        return conjuncts(formula.operand), t.FALSE
    if type(formula) is not t.Implies:
        return (), formula
    premises, conclusion = _implication(formula.right)
    return (*conjuncts(formula.left), *premises), conclusion


def _append(plan: Plan, step: Bind | Definitions | list[Expression]) -> None:
    """Add a step to a plan, as a part of the last one if they are of one kind."""
    last = plan[-1] if plan else None
    if isinstance(last, Bind) and isinstance(step, Bind) and last.of_sorts and step.of_sorts:
        plan[-1] = Bind(last.names + step.names, last.domains + step.domains, of_sorts=True)
    elif isinstance(last, dict) and isinstance(step, dict):
        last.update(step)
    elif isinstance(last, list) and isinstance(step, list):
        last += step
    elif step:
        plan.append(step)


def exists(plan: Plan, effects: Sequence[Expression] = ()) -> Expression:
    """Return the formula that a plan finds values, for which the `effects` hold too."""
    parts = list(effects)
    for step in reversed(plan):
        body = tla.junction("/\\", parts, bulleted=bool(effects))
        if isinstance(step, Bind):
            parts = [
                Expression(tla.under(tla.beside("\\E ", step.text, " :"), body.text), tla.LOOSE)
            ]
        else:
            parts = [tla.let([*step.items()], body)] if isinstance(step, dict) else step + parts
    return tla.junction("/\\", parts, bulleted=bool(effects))


def _forall(plan: Plan, claim: Expression | None) -> Expression:
    """Return the formula that a claim holds for all that a plan finds; None: it finds nothing."""
    if claim is None:
        return Expression(tla.beside("~", exists(plan).at(tla.ATOM)), tla.RELATION)
    for step in reversed(plan):
        if isinstance(step, Bind):
            claim = Expression(
                tla.under(tla.beside("\\A ", step.text, " :"), claim.text), tla.LOOSE
            )
        elif isinstance(step, dict):
            claim = tla.let([*step.items()], claim)
        else:
            claim = tla.infix("=>", tla.junction("/\\", step), claim, level=tla.LOOSE)
    return claim


def _collected(plan: Plan, element: Expression) -> Expression:
    """Return the set of an element's values for all that a plan finds."""
    match plan:
        case []:
            return tla.enclosed("{", [element], "}")
        case [Bind() as bind] | [Bind() as bind, list()]:
            pattern, found = tla.row(bind.names), tla.infix("\\X", *bind.domains)
            if isinstance(tests := plan[-1], list):
                found = tla.filtered(bind.single, tla.junction("/\\", tests))
            return found if element == pattern else tla.image(element, tla.within(pattern, found))
    step, rest = plan[0], _collected(plan[1:], element)
    if isinstance(step, Bind):
        return tla.prefixed("UNION", tla.image(rest, step.text))
    if isinstance(step, dict):
        return tla.let([*step.items()], rest)
    return tla.conditional(tla.junction("/\\", step), rest, tla.EMPTY)
