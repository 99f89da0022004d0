"""The encoding for the solver: mutable functions become relations, without totality.

`relationalise` turns a model into another model, in which every mutable function whose values
are elements of an uninterpreted sort (`promised(n)`, a ballot) is a relation between arguments
and value (`promised(n, b)`). In the quantifier-alternation graph a function is an edge from its
arguments to its result, a relation is none; so with an invariant's `forall ballot exists node`
the graph has no cycle, and instantiation terminates.

*In formulas* a read `f(t)` is a variable `v` with `f(t, v)`. The quantifier stands at the
smallest subformula that has all occurrences of the read in one disjunction: `forall v. f(t, v)
-> …` where the subformula is positive, `exists v. f(t, v) and …` where it is negative. So an
invariant, as a hypothesis, stays universal.
*In actions* a read whose arguments are parameters becomes a parameter of its own with `f(t, v)`
in the guard. `f(x) := t` becomes `f(x, v) := "v = t"`. The contents of options (`Content`)
become conjuncts of the guard: `formula or not exists. formula`; a definition is just `formula`.
*Integer-valued* functions stay functions, since arithmetic needs terms. Inside a sum a read may
depend on the sum's variables: in a condition it is placed there, and as an argument of an integer
term `e` it makes that the sum over `v` of `e[v]` where `f(t, v)`, which has one summand.
Functions to *lists and maps* stay functions too. For a read in such a term, a `Join` over `v` takes
the place of that sum.

Why it is sound. The graph of a state is the relational state with exactly the rows (t, f(t)).
On graphs, each encoded formula agrees with the one it came from: functions are total and have
one value, so `forall v. f(t, v) -> p(v)`, `exists v. f(t, v) and p(v)` and `p(f(t))` are the
same. Hence the graph of an initial state is initial, and the graph of every step is a step: the
encoded system has all executions of the model, and perhaps others through states in which a
function has no value or two. A property that holds in all of its reachable states holds in all
of the model's.
That a functional relation has at most one value is not assumed but an invariant of the encoded
system, `unique f`, and proved with the others; likewise for the relations that the model
itself declares to be partial functions (`unique` > 0).

Totality is never asserted, since it would restore the edge; the prover may use single instances of
it (see `attempts`). Without this encoding Paxos takes 6 to 18 s and leaves one or two obligations
open, against 1.5 to 2.3 s and none (four seeds each). Every mutable function to an uninterpreted
sort is encoded, on a cycle of the alternation graph or not. So a new invariant does not change the
encoding of the others, which would empty the cache.
"""

from collections.abc import Collection, Iterable
from typing import assert_never

from msgspec import structs

from accordant.model.formulas.forms import (
    Names,
    lift_conditionals,
    members,
    rebuild,
    rename,
    replace,
    uniqueness,
)
from accordant.model.formulas.operations import empty, joined
from accordant.model.formulas.tags import padding_invariants
from accordant.model.sorts import ListSort, MapSort
from accordant.model.system import Action, Assertion, Content, Model, Property, Update
from accordant.model.term import (
    BOOL,
    INT,
    ZERO,
    And,
    Apply,
    Arithmetic,
    AtMost,
    Element,
    Equal,
    Iff,
    Implies,
    Ite,
    Join,
    Not,
    Number,
    Operation,
    Or,
    Quantified,
    Sort,
    Sum,
    Symbol,
    Term,
    Truth,
    Var,
    children,
    conjunction,
    conjuncts,
    disjunction,
    exists,
    forall,
    free_variables,
    implication,
    ite,
    negation,
    summation,
    symbols_of,
)


def relationalise(model: Model, paddings: Iterable[Property] | None = None) -> Model:
    """Return the encoded model; its symbols, initial state, actions and properties differ.

    Actions keep their names and order. Properties keep theirs, and the generated ones
    (`unique …`, `padded …`) follow. The layouts still refer to the original symbols. So a
    caller that has replaced symbols gives the `paddings`, which are otherwise read off the layouts.
    """
    enums = members(model)
    collections = {d.sort for d in model.sorts if isinstance(d, ListSort | MapSort)}
    kept = {BOOL, INT, *enums, *collections}
    relations = {
        symbol: structs.replace(
            symbol, arguments=(*symbol.arguments, symbol.result), result=BOOL, unique=1
        )
        for symbol in model.symbols
        if symbol.mutable and symbol.result not in kept
    }
    encoder = _Encoder(relations, enums, collections)
    symbols = tuple(relations.get(symbol, symbol) for symbol in model.symbols)
    declared = tuple(
        structs.replace(p, formula=encoder.formula(p.formula)) for p in model.properties
    )
    return structs.replace(
        model,
        symbols=symbols,
        initial=tuple(encoder.update(update) for update in model.initial),
        actions=tuple(encoder.action(action) for action in model.actions),
        properties=(
            *declared,
            *(
                Property("invariant", f"unique {s.name}", uniqueness(s))
                for s in symbols
                if s.unique and s.mutable
            ),
            *(
                structs.replace(p, formula=encoder.formula(p.formula))
                if not symbols_of(p.formula).isdisjoint(relations)
                else p
                for p in (padding_invariants(model) if paddings is None else paddings)
            ),
        ),
    )


class _Encoder:
    def __init__(
        self,
        relations: dict[Symbol, Symbol],
        members: dict[Sort, tuple[Element, ...]],
        collections: Collection[Sort] = (),
    ) -> None:
        self.collections = collections
        self.relations = relations
        self.members = members
        self._values: dict[Apply, Var] = {}
        self._parts: dict[Term, tuple[dict[Var, Term], Term]] = {}

    def formula(self, formula: Term) -> Term:
        """Encode a closed formula."""
        names = Names(variable.name for variable in free_variables(formula))
        return self._place(self._prepare(formula, names), True, names)

    def _probe(self, action: Action) -> Action:
        """Encode conjunct by conjunct: a liveness proof's hundreds of probes share most of them."""
        rows: dict[Var, Term] = {}

        def encoded(formula: Term) -> Term:
            if formula not in self._parts:
                self._parts[formula] = self._part(formula)
            rows.update(self._parts[formula][0])
            return self._parts[formula][1]

        guard = [*map(encoded, conjuncts(action.guard))]
        assertions = tuple(Assertion(a.name, encoded(a.formula), a.span) for a in action.assertions)
        return structs.replace(
            action,
            parameters=(*action.parameters, *rows),
            guard=conjunction((*rows.values(), *guard)),
            assertions=assertions,
        )

    def _part(self, formula: Term) -> tuple[dict[Var, Term], Term]:
        """Encode a formula over parameters. Also return new ones for its reads, with their rows."""
        names = Names(variable.name for variable in free_variables(formula))
        term, rows = self._prepare(formula, names), dict[Var, Term]()
        while found := self._available(term):
            for read in found:
                new = Var(f"the read {len(self._values)}", read.symbol.result)
                value = self._values.setdefault(read, new)
                rows[value] = self._row(read, value)
            term = replace(term, {read: self._values[read] for read in found})
        return rows, self._place(term, True, names)

    def action(self, action: Action) -> Action:
        if action.is_probe:
            return self._probe(action)
        names = Names(variable.name for variable in action.parameters)
        guard = self._prepare(action.guard, names)
        contents = [self._prepare(content.formula, names) for content in action.contents]
        updates = [self._open(update, names) for update in action.updates]
        assertions = [self._prepare(a.formula, names) for a in action.assertions]
        # Reads whose arguments are parameters become parameters, inner ones first.
        parameters = list(action.parameters)
        reads: list[Term] = []
        while True:
            terms = [guard, *contents, *(u.value for u in updates), *assertions]
            found = self._reads(terms, within=frozenset(parameters))
            if not found:
                break
            read = found[0]
            variable = names.fresh(read.symbol.name.rsplit(".", 1)[-1], read.symbol.result)
            parameters.append(variable)
            reads.append(self._row(read, variable))
            found_value: dict[Term, Term] = {read: variable}
            guard = replace(guard, found_value)
            contents = [replace(content, found_value) for content in contents]
            updates = [structs.replace(u, value=replace(u.value, found_value)) for u in updates]
            assertions = [replace(assertion, found_value) for assertion in assertions]
        known = [
            self._content(content, self._place(formula, False, names), names)
            if content.value is None
            else self._place(formula, True, names)
            for content, formula in zip(action.contents, contents, strict=True)
        ]
        return structs.replace(
            action,
            contents=(),
            parameters=tuple(parameters),
            guard=conjunction((*reads, *known, self._place(guard, True, names))),
            updates=tuple(structs.replace(u, value=self._value(u.value, names)) for u in updates),
            assertions=tuple(
                Assertion(a.name, self._place(formula, True, names), a.span)
                for a, formula in zip(action.assertions, assertions, strict=True)
            ),
        )

    def update(self, update: Update) -> Update:
        """Encode a definition of the initial state."""
        names = Names(variable.name for variable in update.formals)
        opened = self._open(update, names)
        return structs.replace(opened, value=self._value(opened.value, names))

    def _content(self, content: Content, formula: Term, names: Names) -> Term:
        """Return that some parameters are an option's content, unless the option is `none`.

        The guard cannot simply require the content: a handler with `if voted is some c` also runs
        where nobody has been voted for. There `c` may be anything.
        """
        others = {variable: names.again(variable) for variable in content.variables}
        some = exists(others.values(), rename(formula, names.again, others))
        return disjunction((formula, negation(some)))

    def _prepare(self, term: Term, names: Names) -> Term:
        renamed = rename(term, names.again, {})
        return lift_conditionals(renamed) if renamed.sort == BOOL else renamed

    def _open(self, update: Update, names: Names) -> Update:
        """Turn `f(x) := t` into `f(x, v) := "v = t"`, with `g(u)` for `t` as `g(u, v)`."""
        formals = {formal: names.again(formal) for formal in update.formals}
        value = rename(update.value, names.again, formals)
        columns = tuple(formals.values())
        relation = self.relations.get(update.symbol)
        if relation is None:
            lifted = lift_conditionals(value) if value.sort == BOOL else value
            return Update(update.symbol, columns, lifted)
        result = names.fresh("value", update.symbol.result)
        return Update(relation, (*columns, result), lift_conditionals(self._is(result, value)))

    def _is(self, result: Var, value: Term) -> Term:
        match value:
            case Ite(condition=condition, then=then, otherwise=otherwise):
                return ite(condition, self._is(result, then), self._is(result, otherwise))
            case _:
                return Equal(result, value)

    def _value(self, value: Term, names: Names) -> Term:
        """Encode an update's value, of any sort."""
        if value.sort == BOOL:
            return self._place(value, False, names)
        match value:
            case Ite(condition=condition, then=then, otherwise=otherwise):
                return ite(
                    self._place(lift_conditionals(condition), False, names),
                    self._value(then, names),
                    self._value(otherwise, names),
                )
            case _ if not self._has_reads(value):
                return value
            case Arithmetic() | Sum() | Join() | Operation(operator="+" | "slice" | "length"):
                return rebuild(value, lambda part: self._value(part, names))
            case Apply() | Operation() if not self._available(value):
                return rebuild(value, lambda part: self._value(part, names))
            case Apply() | Operation() if value.sort == INT or value.sort in self.collections:
                read = self._available(value)[0]
                variable = names.fresh("value", read.symbol.result)
                inner = self._value(replace(value, {read: variable}), names)
                row = self._row(read, variable)
                if value.sort == INT:
                    return summation((variable,), ite(row, inner, ZERO))
                return joined((variable,), ite(row, inner, empty(value.sort)))
            case _:
                # An enum-valued function of a read: its members are told apart by formulas.
                *others, last = self.members[value.sort]
                chosen: Term = last
                for member in reversed(others):
                    chosen = ite(self._place(Equal(value, member), False, names), member, chosen)
                return chosen

    # --- reads ---------------------------------------------------------------------------

    def _row(self, read: Apply, value: Term) -> Term:
        return Apply(self.relations[read.symbol], (*read.arguments, value))

    def _reads(self, terms: Iterable[Term], within: frozenset[Var] | None) -> list[Apply]:
        """Return the reads without reads inside, in order, each once.

        `within`: only those with all variables among these.
        """
        found: dict[Apply, None] = {}

        def visit(term: Term) -> bool:
            inside = False
            for child in children(term):
                inside |= visit(child)
            if isinstance(term, Apply) and term.symbol in self.relations:
                if not inside and (within is None or free_variables(term) <= within):
                    found[term] = None
                return True
            return inside

        for term in terms:
            visit(term)
        return list(found)

    def _has_reads(self, term: Term) -> bool:
        return bool(self._reads([term], None))

    def _available(self, term: Term) -> list[Apply]:
        """Return the reads in `term` whose variables are not bound inside it."""
        return self._reads([term], free_variables(term))

    # --- placing the quantifiers of reads ------------------------------------------------

    def _place(self, term: Term, positive: bool, names: Names) -> Term:
        """Encode a formula, with a quantifier for each read of a function that is now a relation.

        `sent Promise(b) from a implies b <= a.promised` becomes

            sent Promise(b) from a implies forall v. promised(a, v) implies b <= v

        `positive` says that the formula stands under an even number of negations. Otherwise the
        quantifier is `exists`, which the negation turns into `forall`. Both are right in a real
        state, so the choice only decides whether the solver has to invent a value.
        """
        match term:
            case Var() | Truth() | Element():
                return term
            case Not(operand=operand):
                return negation(self._place(operand, not positive, names))
            case And(operands=operands):
                if not positive and (shared := self._shared(term, operands)):
                    return self._wrap(shared[0], term, positive, names)
                return conjunction([self._place(o, positive, names) for o in operands])
            case Or(operands=operands):
                if positive and (shared := self._shared(term, operands)):
                    return self._wrap(shared[0], term, positive, names)
                return disjunction([self._place(o, positive, names) for o in operands])
            case Implies(left=left, right=right):
                if positive and (shared := self._shared(term, (left, right))):
                    return self._wrap(shared[0], term, positive, names)
                return implication(
                    self._place(left, not positive, names), self._place(right, positive, names)
                )
            # Each side of an equivalence is both positive and negative, and so is the condition of
            # an `Ite`. Bind their reads outside if possible; otherwise write both directions.
            case Iff(left=left, right=right):
                if available := self._available(term):
                    return self._wrap(available[0], term, positive, names)
                if not self._has_reads(term):
                    return term
                both = (implication(left, right), implication(right, left))
                return conjunction([self._place(side, positive, names) for side in both])
            case Ite(condition=condition, then=then, otherwise=otherwise):
                if available := self._available(condition):
                    return self._wrap(available[0], term, positive, names)
                if not self._has_reads(condition):
                    return ite(
                        condition,
                        self._place(then, positive, names),
                        self._place(otherwise, positive, names),
                    )
                both = (implication(condition, then), disjunction((condition, otherwise)))
                return conjunction([self._place(side, positive, names) for side in both])
            case Quantified(kind=kind, variables=variables, body=body):
                inner = self._place(body, positive, names)
                return forall(variables, inner) if kind == "forall" else exists(variables, inner)
            case Apply() | Equal() | AtMost() | Operation():
                direct = self._direct(term) if not positive else None
                if direct is not None:
                    return self._place(direct, positive, names)
                if available := self._available(term):
                    return self._wrap(available[0], term, positive, names)
                if self._has_reads(term):  # they depend on variables that are bound in the atom
                    return rebuild(term, lambda part: self._value(part, names))
                return term
            case Number() | Arithmetic() | Sum() | Join():
                raise ValueError("not a formula")
        assert_never(term)

    def _shared(self, term: Term, operands: Iterable[Term]) -> list[Apply]:
        """Return the available reads that occur in two operands or more."""
        counts: dict[Apply, int] = {}
        available = self._available(term)
        if not available:
            return []
        for operand in operands:
            for read in set(self._reads([operand], None)):
                counts[read] = counts.get(read, 0) + 1
        return [read for read in available if counts.get(read, 0) > 1]

    def _wrap(self, read: Apply, term: Term, positive: bool, names: Names) -> Term:
        variable = names.fresh(read.symbol.name.rsplit(".", 1)[-1], read.symbol.result)
        inner = self._place(replace(term, {read: variable}), positive, names)
        row = self._row(read, variable)
        if positive:
            return forall((variable,), implication(row, inner))
        return exists((variable,), conjunction((row, inner)))

    def _direct(self, atom: Apply | Equal | AtMost | Operation) -> Term | None:
        """Return `f(t, s)` for a negative `f(t) = s`: the one-point rule done beforehand."""
        if not isinstance(atom, Equal):
            return None
        for side, other in ((atom.left, atom.right), (atom.right, atom.left)):
            if isinstance(side, Apply) and side.symbol in self.relations:
                return self._row(side, other)
        return None
