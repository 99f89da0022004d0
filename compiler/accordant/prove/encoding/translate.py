"""Translates the model's terms to Z3's, for the attempts that give Z3 quantified formulas.

Sorts of the model become uninterpreted sorts, enums Z3's enumerations, and integers Z3's. A
variable is a constant of its name and sort, which Z3 binds where it is quantified. So a term has
the same translation wherever it occurs; a task and the hypotheses use different names (see
`obligations`). Sums must be abstracted first: see `sums`.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, assert_never

import z3

from accordant.model.term import (
    BOOL,
    INT,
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
)

_OPERATIONS = {"+": z3.Z3_mk_add, "-": z3.Z3_mk_sub, "*": z3.Z3_mk_mul}
_DIVISIONS = {"//": z3.Z3_mk_div, "%": z3.Z3_mk_mod}
"""For a positive divisor these round down, as Python does."""

_KEPT = 20_000  # translated arithmetic terms


class Translator:
    """Translates terms in one Z3 context, which holds all declarations once."""

    def __init__(self, members: Mapping[Sort, Sequence[Element]]) -> None:
        """`members` are the elements of the enum sorts."""
        self.context = z3.Context()
        self.label = ""  # the name of new quantifiers, under which a profile counts their instances
        self._members = members
        self._sorts: dict[Sort, Any] = {BOOL: z3.BoolSort(self.context)}
        self._elements: dict[Element, Any] = {}
        self._symbols: dict[Symbol, Any] = {}
        self._variables: dict[Var, Any] = {}
        self._computed: dict[Term, Any] = {}

    def sort(self, sort: Sort) -> Any:
        """Return the Z3 sort."""
        found = self._sorts.get(sort)
        if found is None:
            if sort in self._members:
                elements = self._members[sort]
                names = [f"{sort}.{element.name}" for element in elements]
                found, constants = z3.EnumSort(str(sort), names, ctx=self.context)
                self._elements.update(zip(elements, constants, strict=True))
            elif sort == INT:
                found = z3.IntSort(self.context)
            else:
                found = z3.DeclareSort(str(sort), self.context)
            self._sorts[sort] = found
        return found

    def symbol(self, symbol: Symbol) -> Any:
        """Return the Z3 declaration of a symbol."""
        found = self._symbols.get(symbol)
        if found is None:
            signature = [self.sort(s) for s in (*symbol.arguments, symbol.result)]
            found = z3.Function(symbol.name, *signature)
            self._symbols[symbol] = found
        return found

    def variable(self, variable: Var) -> Any:
        """Return the Z3 constant for a variable."""
        found = self._variables.get(variable)
        if found is None:
            found = z3.Const(f"{variable.name}!{variable.sort}", self.sort(variable.sort))
            self._variables[variable] = found
        return found

    def _application(self, symbol: Symbol, arguments: Sequence[Any]) -> Any:
        """Return a symbol applied to translated arguments.

        The arguments have the right sorts, since the model was checked, so this bypasses the check
        in Z3's Python API, which would take most of the time.
        """
        made = z3.Z3_mk_app(self.context.ref(), self.symbol(symbol).ast, *_array(arguments))
        return (z3.BoolRef if symbol.result == BOOL else z3.ExprRef)(made, self.context)

    def _joined(self, make: Callable[..., Any], operands: Sequence[Term]) -> Any:
        """Return a conjunction or disjunction, made by a function of Z3 as `_application` does."""
        given = [self.term(operand) for operand in operands]
        return z3.BoolRef(make(self.context.ref(), *_array(given)), self.context)

    def term(self, term: Term) -> Any:
        """Translate a term or formula."""
        match term:
            case Var():
                return self.variable(term)
            case Truth(value=value):
                return z3.BoolVal(value, self.context)
            case Element(sort=sort):
                self.sort(sort)
                return self._elements[term]
            case Apply(symbol=symbol, arguments=arguments):
                return self._application(symbol, [self.term(argument) for argument in arguments])
            case Equal(left=left, right=right) | Iff(left=left, right=right):
                one, other = self.term(left), self.term(right)
                made = z3.Z3_mk_eq(self.context.ref(), one.as_ast(), other.as_ast())
                return z3.BoolRef(made, self.context)
            case Not(operand=operand):
                inner = self.term(operand)
                return z3.BoolRef(z3.Z3_mk_not(self.context.ref(), inner.as_ast()), self.context)
            case And(operands=operands):
                return self._joined(z3.Z3_mk_and, operands)
            case Or(operands=operands):
                return self._joined(z3.Z3_mk_or, operands)
            case Implies(left=left, right=right):
                return z3.Implies(self.term(left), self.term(right))
            case Ite(condition=condition, then=then, otherwise=otherwise):
                parts = [self.term(part) for part in (condition, then, otherwise)]
                made = z3.Z3_mk_ite(self.context.ref(), *(part.as_ast() for part in parts))
                return (z3.BoolRef if term.sort == BOOL else z3.ExprRef)(made, self.context)
            case Quantified(kind=kind, variables=variables, body=body):
                bound = [self.variable(variable) for variable in variables]
                quantify = z3.ForAll if kind == "forall" else z3.Exists
                return quantify(bound, self.term(body), qid=self.label)
            case Number(value=value):
                return z3.IntVal(value, self.context)
            case Arithmetic() | AtMost():
                return self._arithmetic(term)
            case Sum() | Operation() | Join():
                raise ValueError("sums, lists and maps must be encoded before they are translated")
        assert_never(term)

    def clause(
        self, variables: Sequence[Var], body: Term, triggers: Sequence[Sequence[Term]], weight: int
    ) -> Any:
        """Translate a universal formula that is instantiated where one of its triggers occurs."""
        # `MultiPattern` drops its references to its arguments before Z3 reads them: hold them here.
        held = [[self.term(term) for term in trigger] for trigger in triggers]
        return z3.ForAll(
            [self.variable(variable) for variable in variables],
            self.term(body),
            weight=weight,
            patterns=[z3.MultiPattern(*terms) for terms in held],
            qid=self.label,
        )

    def _arithmetic(self, term: Arithmetic | AtMost) -> Any:
        """Translate as `_application` does. Lemmas about sums repeat many terms, so keep them."""
        found = self._computed.get(term)
        if found is None:
            if len(self._computed) > _KEPT:
                self._computed.clear()
            context, sides = self.context.ref(), [self.term(term.left), self.term(term.right)]
            left, right = (side.as_ast() for side in sides)
            if isinstance(term, AtMost):
                found = z3.BoolRef(z3.Z3_mk_le(context, left, right), self.context)
            elif term.operator in _DIVISIONS:
                found = z3.ExprRef(_DIVISIONS[term.operator](context, left, right), self.context)
            else:
                made = _OPERATIONS[term.operator](context, *_array(sides))
                found = z3.ExprRef(made, self.context)
            self._computed[term] = found
        return found


def assume(solver: Any, formula: Any, label: str | None = None) -> None:
    """Have a solver assume a translated formula, copied into the solver's own context.

    `label`: what the formula is called in the core of a proof; None: it is in no core.
    """
    context = solver.ctx.ref()
    copy = z3.BoolRef(z3.Z3_translate(formula.ctx_ref(), formula.as_ast(), context), solver.ctx)
    if label is None:
        z3.Z3_solver_assert(context, solver.solver, copy.as_ast())
        return
    name = z3.Z3_mk_string_symbol(context, label)
    atom = z3.BoolRef(z3.Z3_mk_const(context, name, z3.Z3_mk_bool_sort(context)), solver.ctx)
    z3.Z3_solver_assert_and_track(context, solver.solver, copy.as_ast(), atom.as_ast())


def _array(terms: Sequence[Any]) -> tuple[int, Any]:
    """Return the number of terms and the terms, as Z3's functions take them."""
    return len(terms), (z3.Ast * len(terms))(*[term.as_ast() for term in terms])
