"""Finding the instances of a clause that are false in a model of some ground formulas.

The model has a value for each term that occurs in these. A predicate is false of other rows. An
instance that needs another value of a function counts as false, and as one that makes new terms.
"""

from collections.abc import Callable, Iterator, Mapping, Set
from dataclasses import dataclass, field
from typing import Any, Final

from accordant.certify.clauses import Clause, Clauses
from accordant.proofcheck.smtlib import Expr, Signature

type Row = tuple[Any, ...]
type Evaluator = Callable[[Mapping[str, Any]], Any]

_INFIX: Final = {"=": "==", "iff": "==", "div": "//", "mod": "%"}


@dataclass
class Tables:
    """The known rows of each function, and for each value of each sort the best term."""

    rows: dict[str, dict[Row, Any]] = field(default_factory=dict)
    terms: dict[str, dict[Any, tuple[int, Expr]]] = field(default_factory=dict)
    steps: int = 0


class Joins:
    """Evaluates terms in the `tables`, which the caller refills for each model."""

    def __init__(self, signature: Signature, clauses: Clauses, given: Set[str]) -> None:
        """A law is only applied to the known rows of the `given` functions."""
        self._signature, self._clauses, self._given = signature, clauses, given
        self.tables = Tables({name: {} for name in signature.functions})
        self._tables = {name: f"t{number}" for number, name in enumerate(signature.functions)}
        self._scope = {self._tables[name]: rows for name, rows in self.tables.rows.items()}
        self._plans: dict[Clause, list[tuple[Expr, list[Evaluator]]]] = {}

    def evaluator(self, term: Expr) -> Evaluator:
        """Return the function from the values of variables to that of a term."""
        found: Evaluator = eval(f"lambda v: {self._python(term)}", self._scope)
        return found

    def _python(self, term: Expr) -> str:
        head, *rest = (term,) if isinstance(term, str) else term
        parts, name = [self._python(part) for part in rest], str(head)
        if name in self._signature.orders.values():
            return f"({parts[0]} < {parts[1]})"
        if name in self._tables:
            row, table = f"({''.join(f'{part},' for part in parts)})", self._tables[name]
            is_predicate = self._signature.functions[name][1] == "Bool"
            return f"{table}.get({row}, False)" if is_predicate else f"{table}[{row}]"
        if not parts:
            constant = {"true": "True", "false": "False"}.get(name, repr(name))
            return (
                f"v[{name!r}]"
                if name in self._clauses.sorts
                else name
                if name.isdecimal()
                else constant
            )
        if name == "ite":
            return f"({parts[1]} if {parts[0]} else {parts[2]})"
        if name == "=>":
            return f"(not {parts[0]} or {parts[1]})"
        if name in ("div", "mod"):  # a clause may be tested before its divisor is
            return f"({parts[0]} {_INFIX[name]} max({parts[1]}, 1))"
        if len(parts) == 1:
            return f"({name} {parts[0]})"
        return f"({f' {_INFIX.get(name, name)} '.join(parts)})"

    def _plan(self, clause: Clause) -> list[tuple[Expr, list[Evaluator]]]:
        """Return what binds the variables in turn, and the literals that can then be tested."""
        variables, functions = self._clauses.variables, self._signature.functions
        sources: list[Expr] = []
        if clause.is_law:
            sources += (x for x in subterms(clause.literals) if x[0] in self._given)
        premises = (x[1] for x in clause.literals if x[0] == "not" and x[1][0] in functions)
        sources += (x for x in premises if x[0] not in self._signature.orders.values())
        waiting, known, plan = list(clause.literals), set[str](), []
        for source in ("", *sources, *variables(clause.literals)):
            new = {
                x
                for x in (source[1:] if isinstance(source, tuple) else [source])
                if isinstance(x, str)
            }
            if not source or (new & self._clauses.sorts.keys()) - known:
                known |= new
                ready = [x for x in waiting if known.issuperset(variables(x))]
                waiting = [x for x in waiting if x not in ready]
                plan.append((source, [*map(self.evaluator, ready)]))
        return plan

    def violations(self, clause: Clause) -> Iterator[tuple[dict[str, Any], bool]]:
        """Yield values with which a clause is not true, and whether they make new terms."""
        if clause not in self._plans:
            self._plans[clause] = self._plan(clause)
        plan, tables, sorts = self._plans[clause], self.tables, self._clauses.sorts

        def extensions(source: Expr, known: dict[str, Any]) -> Iterator[dict[str, Any]]:
            if isinstance(source, str):
                values = tables.terms[sorts[source]] if source else ()
                yield from ({**known, source: value} for value in values) if source else (known,)
                return
            places = [(i, x) for i, x in enumerate(source[1:]) if isinstance(x, str) and x in sorts]
            every = source[0] in self._given and clause.is_law
            for row, value in tables.rows[str(source[0])].items():
                if (every or value) and all(known.get(x, row[i]) == row[i] for i, x in places):
                    yield known | {x: row[i] for i, x in places}

        def search(
            level: int, known: dict[str, Any], new: bool
        ) -> Iterator[tuple[dict[str, Any], bool]]:
            if level == len(plan):
                yield known, new
                return
            source, literals = plan[level]
            for values in extensions(source, known):
                tables.steps += 1
                unknown = new
                for literal in literals:
                    try:
                        if literal(values):
                            break
                    except KeyError:
                        unknown = True
                else:
                    yield from search(level + 1, values, unknown)

        return search(0, {}, False)


def subterms(terms: tuple[Expr, ...]) -> Iterator[Expr]:
    """Yield some terms and their arguments, the inner ones first."""
    for term in terms:
        yield from subterms(term[1:]) if isinstance(term, tuple) else ()
        yield term
