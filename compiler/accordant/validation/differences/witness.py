"""Finds small concrete inputs for which a goal may fail, and evaluates terms for them.

The solver's answer is only a suggestion. `Input` takes from it the values of the inputs and nothing
else, and computes quantifiers, sums and choices by enumeration.
"""

import itertools
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Final

from accordant.validation import algebra, logic
from accordant.validation.logic import (
    BINDERS,
    BOOL,
    FALSE,
    INT,
    NODE,
    OPAQUE,
    TRUE,
    Row,
    Symbol,
    Term,
    any_of,
    both,
    literal,
)
from accordant.validation.solver import Effort, Query
from accordant.validation.world import World

SIZES: Final = ((3, 3, 2), (5, 24, 20), (4, 100_000, 260))
"""Bounds on the nodes of a role, on integers and on the length of lists, from the smallest."""
_OPAQUES: Final = 4
_WIDEST: Final = 600
"""The longest range that is enumerated."""
_EFFORT: Final = Effort(3_000_000)


class Inexact(Exception):
    """A term cannot be evaluated by enumeration."""


def small_inputs(
    world: World,
    formula: Term,
    left: Callable[[], float | None],
    sizes: Sequence[tuple[int, int, int]] = SIZES,
) -> Iterator[Input]:
    """Yield inputs that satisfy a formula, as far as the solver can tell."""
    for size in sizes:
        bounds = Bounds(world, *size)
        query = Query(bounds.restrict(formula), _EFFORT, bounds.axiom)
        if query.check(left()) == "sat":
            yield Input(bounds, query.interpretation())


def rewritten(term: Term, change: Callable[[Term], Term | None], done: dict[Term, Term]) -> Term:
    """Return a term in which `change` has replaced the outermost subterms that it accepts."""
    found = done.get(term) or change(term)
    if found is None and term.op in BINDERS:
        row, args = logic.opened(term)
        found = logic.rebind(term, row, tuple(rewritten(arg, change, done) for arg in args))
    elif found is None:
        found = logic.rebuild(term, tuple(rewritten(arg, change, done) for arg in term.args))
    done[term] = found
    return found


class Bounds:
    """Restricts the inputs to few nodes, small numbers, and collections of a few elements."""

    def __init__(self, world: World, nodes: int, integers: int, length: int) -> None:
        self._integers, self._length = integers, length
        names = sorted(world.schema.roles, key=str.lower)
        self.nodes = {
            world.schema.roles[name]: range(1 + place * nodes, 1 + (place + 1) * nodes)
            for place, name in enumerate(names)
        }
        self.names = {
            node: f"{name.lower()}{node - own.start + 1}"
            for name, role in world.schema.roles.items()
            for own in (self.nodes[role],)
            for node in own
        }
        self._pools: dict[Symbol, list[Row]] = {}
        self._rows: dict[tuple[logic.Sort, ...], Row] = {}
        self._done: dict[Term, Term] = {}

    def restrict(self, term: Term) -> Term:
        """Return a term in which roles and collections have only the elements within the bounds."""
        return rewritten(term, self._restricted, self._done)

    def _restricted(self, term: Term) -> Term | None:
        if term.op == "=" and any(side.data is algebra.ROLE for side in term.args):
            role, test = sorted(term.args, key=lambda side: side.op)[::-1]
            node = self.restrict(test.args[0])
            known = any_of(logic.equal(node, literal(n, NODE)) for n in self.nodes[role.data])
            return both(known, logic.equal(logic.apply(algebra.ROLE, node), role))
        if term.op != "apply" or term.data.name != "has":
            return None
        handle, *row = map(self.restrict, term.args)
        wide = [column for column in row if column.sort in (INT, OPAQUE) or not column.sort.smt]
        if term.data not in self._pools:
            count = 3 if len(wide) < 3 else 2
            rows = (tuple(logic.constant("input", c.sort) for c in wide) for _ in range(count))
            self._pools[term.data] = list(rows)
        pooled = any_of(logic.equal_rows(wide, one) for one in self._pools[term.data])
        return both(pooled, logic.apply(term.data, handle, *row))

    def axiom(self, application: Term) -> Term:
        """Return what holds of a function's value, within the bounds."""
        symbol: Symbol = application.data
        found = TRUE
        if symbol.axiom is not None:
            # The columns of a wide row share their axiom, and so its restriction.
            row = self._rows.setdefault(symbol.arguments, tuple(map(logic.fresh, symbol.arguments)))
            found = self.restrict(symbol.axiom(row))
            found = logic.substitute(found, dict(zip(row, application.args, strict=True)))
        if symbol.name == "differs" or symbol.result not in (INT, OPAQUE):
            return found
        high = self._length if symbol.name == "length" else self._integers
        low, high = (0, _OPAQUES - 1) if symbol.result == OPAQUE else (-high, high)
        limits = (literal(limit, symbol.result) for limit in (low, high + 1))
        return both(found, logic.between(next(limits), application, next(limits)))


class Input:
    """Values for all inputs. `integers` are tried where a formula does not bound a variable."""

    def __init__(self, bounds: Bounds, functions: Callable[[Symbol, Sequence[int]], int]) -> None:
        self.bounds = bounds
        self.integers = {0}
        self._functions = functions
        self._known: dict[Term, Term] = {}

    def value(self, term: Term) -> int:
        """Return the value of a term without free variables."""
        return self._value(self.bounds.restrict(term))

    def rows(self, variables: Row, condition: Term) -> Iterator[dict[Term, Term]]:
        """Yield the values of some variables that satisfy a condition, in ascending order."""
        return self._rows(variables, self.bounds.restrict(condition))

    def _value(self, term: Term) -> int:
        found = self._reduced(term)
        if found.op != "literal":
            raise Inexact
        return int(found.data)

    def _reduced(self, term: Term) -> Term:
        return rewritten(term, self._closed, self._known)

    def _closed(self, term: Term) -> Term | None:
        if term.free or term.op == "literal":
            return term if not term.args else None
        if term.op == "ite":
            return self._reduced(term.args[1 if self._value(term.args[0]) else 2])
        if term.op in ("and", "or"):
            return literal((all if term.op == "and" else any)(map(self._value, term.args)), BOOL)
        if term.op == "apply":
            return literal(
                self._applied(term.data, tuple(map(self._reduced, term.args))), term.sort
            )
        return literal(self._binder(term), term.sort) if term.op in BINDERS else None

    def _applied(self, symbol: Symbol, row: Row) -> int:
        given = [int(column.data) for column in row]
        if symbol.name != "at":
            return self._functions(symbol, given)
        # An entry that the query never mentions may be no value of its type.
        handles = algebra.HANDLES[row[0].sort]
        variables, entry, padded = algebra.generic(handles.entry)
        valid = self.bounds.restrict(algebra.within(entry, handles.entry))
        found = {
            variable: literal(self._functions(column, given), variable.sort)
            for variable, column in zip(variables, handles.columns, strict=True)
        }
        if not self._value(logic.substitute(valid, found)):
            found = next(self._rows(variables, both(padded, valid)), found)
        return int(found[variables[handles.columns.index(symbol)]].data)

    def _binder(self, term: Term) -> int:
        row, (condition, *rest) = logic.opened(term)
        if term.op == "exists":
            return any(True for _ in self._rows(row, condition))
        if term.op == "sum":
            return sum(
                self._value(logic.substitute(rest[0], r)) for r in self._rows(row, condition)
            )
        if term.op == "choice":
            found = next(self._rows(row, both(condition, _without_marks(rest[0]))), None)
            return 0 if found is None else int(found[row[term.data[1]]].data)
        if term.op == "nth":
            every, index = list(self._rows(row, condition)), self._value(rest[0])
            return int(every[index][row[0]].data) if 0 <= index < len(every) else 0
        raise Inexact

    def _rows(self, variables: Row, condition: Term) -> Iterator[dict[Term, Term]]:
        condition = self._reduced(condition)
        if condition is FALSE or not variables:
            yield from [{}] if self._value(condition) else []
            return
        bounded = (
            (v, found) for v in variables if (found := _candidates(v, condition)) is not None
        )
        variable, values = next(bounded, None) or (variables[0], self._any(variables[0], condition))
        rest = tuple(other for other in variables if other is not variable)
        for value in sorted(set(values)):
            own = {variable: literal(value, variable.sort)}
            for row in self._rows(rest, logic.substitute(condition, own)):
                yield {**own, **row}

    def _any(self, variable: Term, condition: Term) -> Iterable[int]:
        """Return values to try: the range of those in the formula, and those in the inputs."""
        if variable.sort == NODE:
            return range(len(self.bounds.names) + 1)
        if variable.sort == OPAQUE:
            return range(_OPAQUES + 1)
        if not variable.sort.smt:
            if variable in condition.free:
                raise Inexact
            return (0,)
        pending, found = [condition], {0}
        for term in pending:
            pending += (arg for arg in term.args if arg not in pending)
            found.update([term.data] if term.op == "literal" and term.sort == variable.sort else [])
        near = {value + step for value in (*found, *self.integers) for step in (-1, 0, 1)}
        if max(found) - min(found) <= _WIDEST:
            return near.union(range(min(found), max(found)))
        if any(term.op in ("<=", "mod") and variable in term.free for term in pending):
            raise Inexact  # it may hold throughout a range between those
        return near


def _without_marks(extra: Term) -> Term:
    """Return a choice's condition without what only keeps it apart from other choices."""
    marks = (p for p in logic.conjuncts(extra) if p.op == "apply" and p.data.name == "some")
    return logic.all_of(set(logic.conjuncts(extra)).difference(marks))


def _candidates(variable: Term, formula: Term) -> Iterable[int] | None:
    """Return values among which are all of a variable that satisfy a formula, if it tells them."""
    found = logic.alternatives(variable, formula)
    if found is not None and all(term.op == "literal" for term in found):
        return [int(term.data) for term in found]
    if formula.op == "or":
        each = [_candidates(variable, part) for part in formula.args]
        return None if None in each else list(itertools.chain(*filter(None, each)))
    lows, highs = list[int](), list[int]()
    for part in logic.conjuncts(formula):
        bound = part.args[0] if part.op == "not" else part
        sides = bound.args if bound.op == "<=" else ()
        if variable in sides and any(side.op == "literal" for side in sides):
            below, strict = sides[0] is variable, part.op == "not"
            limit = sides[below].data + strict * (1 if below else -1)
            (highs if below != strict else lows).append(limit)
        elif part is not formula and (inner := _candidates(variable, part)) is not None:
            return inner
    if lows and highs and min(highs) - max(lows) > _WIDEST:
        raise Inexact
    return range(max(lows), min(highs) + 1) if lows and highs else None
