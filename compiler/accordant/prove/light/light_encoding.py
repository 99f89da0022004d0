"""The light encoding: formulas of the model as SMT-LIB text, with almost no rewriting.

Most obligations of a service are easy. Preparing one for the prover's other encodings takes far
longer than solving it, so this one leaves all the work to Z3. It is trusted like they are.

- Sorts are uninterpreted, enums are datatypes, and integers are integers.
- An update such as `balance(c) := if c = customer then 0 else balance(c)` is a macro. A goal that
  uses the macro in place of the symbol is its own weakest precondition.
- A role with a single node is one constant, and nothing is quantified over it.
- A set inside another value has an uninterpreted sort and a relation for membership. A test for
  membership in a computed set is spelled out: `x in a + {y}` becomes `x in a or x = y`. Such a set
  equals another one if both have the same members.
- Lists, maps as values, sizes, sums and nonlinear terms are uninterpreted functions. Of a sum it is
  only known that it is not positive or negative unless one of its summands is.

Options are expected as `columns` writes them, though any model is encoded soundly.

Why it is sound. Suppose that a step of the model violates an obligation. Give each uninterpreted
sort and function its real meaning in the state before the step. A sum is then the function of its
arguments that it is in that state, and its law holds. Every formula has the value that it has in
the model, so the query is satisfiable. Hence `unsat` shows that there is no such step. SMT-LIB's
arrays would not do for sets: a quantifier over them also ranges over infinite sets, which the model
does not have.

A name says all that is known of its bearer: a symbol's has its signature, and a macro's has a
digest of its definition. Variables are numbered. So two equal texts are the same formula in any
model, and a text can be the key of a cached proof.
"""

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from hashlib import sha256
from typing import Any, Final, assert_never
from urllib.parse import quote

from accordant.model.formulas.forms import members, rebuild
from accordant.model.layout import leaves
from accordant.model.sorts import MapSort
from accordant.model.system import Action, Model, Update
from accordant.model.term import (
    BOOL,
    INT,
    TRUE,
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
    exists,
    free_among,
    implication,
    is_nonlinear,
)

_OPERATORS: Final = {"+": "+", "-": "-", "*": "*", "//": "div", "%": "mod"}
"""A divisor is positive, so `div` and `mod` round down as Python does."""

_QUOTED: Final = re.compile(r"\|[^|]*\|")


@dataclass(frozen=True, slots=True)
class Formula:
    """Some SMT-LIB `text`, and the mutable symbols that it `reads` in the state before the step.

    Unless it `is_exact`, it has an uninterpreted function for something that has a meaning. A model
    of it then need not be a state. The macro for a set has another one for its `membership`.
    The `laws` are true of its sums.
    """

    text: str
    reads: frozenset[Symbol]
    is_exact: bool
    laws: frozenset[str] = frozenset()
    membership: Formula | None = None


@dataclass(slots=True)
class _Uses:
    """What is noted while a formula is written. The symbols of `updates` are read after a step."""

    updates: Mapping[Symbol, Formula]
    reads: set[Symbol] = field(default_factory=set)
    is_exact: bool = True
    laws: set[str] = field(default_factory=set)

    def of(self, text: str) -> Formula:
        return Formula(text, frozenset(self.reads), self.is_exact, frozenset(self.laws))

    def add(self, part: Formula) -> str:
        self.reads |= part.reads
        self.is_exact &= part.is_exact
        self.laws |= part.laws
        return part.text


_Names = Mapping[Var, str]

_NONE: Final[Mapping[Any, Any]] = {}


def digest(*texts: str) -> str:
    """Return a digest of some texts."""
    return sha256("\n".join(texts).encode()).hexdigest()


class LightEncoding:
    """Writes formulas. `declarations` has the commands that these need, and only ever grows."""

    def __init__(self, model: Model) -> None:
        self.declarations: list[str] = []
        self._members = members(model)
        self._singles = model.singles
        self.sets = {
            one.sort: leaves(one.key)
            for one in model.sorts
            if isinstance(one, MapSort) and one.value is None
        }
        """The sorts of the sets inside other values, each with the columns of its elements."""
        self._declared: dict[str, str] = {}
        """The command that declares each name."""
        self._needed: dict[str, tuple[str, ...]] = {}
        self._sorts: dict[Sort, str] = {BOOL: "Bool", INT: "Int"}
        self._symbols: dict[Symbol, str] = {}

    def formula(
        self, term: Term, names: _Names = _NONE, updates: Mapping[Symbol, Formula] = _NONE
    ) -> Formula:
        """Write a formula whose free variables have `names`, as it is after some `updates`."""
        uses = _Uses(updates)
        return uses.of(self._term(term, names, 0, uses))

    def needed_for(self, texts: Iterable[str]) -> list[str]:
        """Return only the declarations that some texts need, in an order that these determine."""
        return [*dict.fromkeys(command for text in texts for command in self._commands(text))]

    def _commands(self, text: str) -> tuple[str, ...]:
        if text not in self._needed:
            own = dict.fromkeys(map(self._declared.__getitem__, _QUOTED.findall(text)))
            parts = (part for one in own if one != text for part in (*self._commands(one), one))
            self._needed[text] = tuple(dict.fromkeys(parts))
        return self._needed[text]

    def parameters(self, action: Action | None) -> dict[Var, str]:
        """Return a constant for each parameter of an action."""
        parameters = () if action is None else action.parameters
        return {
            parameter: self._function(f"parameter {position}", (), parameter.sort)
            for position, parameter in enumerate(parameters)
        }

    def guard(self, action: Action | None, names: _Names) -> Formula:
        """Write that an action is enabled, and that its parameters are the contents of options."""
        if action is None:
            return self.formula(TRUE)
        parts = [action.guard]
        for content in action.contents:
            if content.value is None:  # the variables may be anything if the option is empty
                is_present = exists(content.variables, content.formula)
                parts.append(implication(is_present, content.formula))
            else:
                parts.append(content.formula)
        uses = _Uses({})
        return uses.of(_call("and", ["true", *(self._term(p, names, 0, uses) for p in parts)]))

    def macro(self, update: Update, names: _Names) -> Formula:
        """Define a macro for a symbol's value after a step. The text is the macro's name."""
        formals, inner = self._bind(update.formals, names, 0)
        uses = _Uses({})
        body = self._term(update.value, inner, len(update.formals), uses)
        value = uses.of(self._define(formals, update.symbol.result, body))
        if update.symbol.result not in self.sets:
            return value
        columns, element = self._any_element(update.symbol.result, len(update.formals))
        uses = _Uses({})
        body = self._member(update.value, element, inner, len(update.formals) + len(element), uses)
        return replace(value, membership=uses.of(self._define(f"{formals} {columns}", BOOL, body)))

    def _define(self, formals: str, result: Sort, body: str) -> str:
        definition = f"({formals}) {self._sort(result)} {body}"
        name = f"|next {digest(definition)}|"
        self._declare(name, f"(define-fun {name} {definition})")
        return name

    # --- terms --------------------------------------------------------------------------------

    def _term(self, term: Term, names: _Names, depth: int, uses: _Uses) -> str:
        """`depth` is the number of variables that are bound around the term."""

        def call(head: str, *operands: Term) -> str:
            return _call(head, [self._term(one, names, depth, uses) for one in operands])

        if term.sort in self._singles:
            return self._function("the", (), term.sort)
        match term:
            case Var():
                return names[term]
            case Apply():
                return call(self._read(term.symbol, uses), *term.arguments)
            case Equal() if term.left.sort in self.sets:
                return self._equal_sets(term, names, depth, uses)
            case Equal() | Iff():
                return call("=", term.left, term.right)
            case Not():
                return call("not", term.operand)
            case And():
                return call("and", *term.operands)
            case Or():
                return call("or", *term.operands)
            case Implies():
                return call("=>", term.left, term.right)
            case Ite():
                return call("ite", term.condition, term.then, term.otherwise)
            case Quantified():
                variables = [v for v in term.variables if v.sort not in self._singles]
                bound, inner = self._bind(variables, names, depth)
                body = self._term(term.body, inner, depth + len(variables), uses)
                return f"({term.kind} ({bound}) {body})" if variables else body
            case Truth():
                return "true" if term.value else "false"
            case Element():
                return _element(self._sort(term.sort), term)
            case Number():
                return _number(term.value)
            case AtMost():
                return call("<=", term.left, term.right)
            case Arithmetic() if not is_nonlinear(term):
                return call(_OPERATORS[term.operator], term.left, term.right)
            case Arithmetic():  # Z3 does not count its steps on products of variables
                uses.is_exact = False
                head = self._function(f"nonlinear {_OPERATORS[term.operator]}", (INT, INT), INT)
                return call(head, term.left, term.right)
            case Operation(operator="contains") if term.arguments[0].sort in self.sets:
                element = [self._term(one, names, depth, uses) for one in term.arguments[1:]]
                return self._member(term.arguments[0], element, names, depth, uses)
            case Operation():
                uses.is_exact = False
                sorts = [argument.sort for argument in term.arguments]
                head = self._function(f"list {term.operator} {term.position}", sorts, term.sort)
                return call(head, *term.arguments)
            case Sum() | Join():
                uses.is_exact = False
                head, arguments = self._binder(term, uses)
                return call(head, *arguments)
        assert_never(term)

    def _member(
        self, set_: Term, element: Sequence[str], names: _Names, depth: int, uses: _Uses
    ) -> str:
        """Write that a set has an `element`, which is given by the texts of its columns."""

        def text(term: Term) -> str:
            return self._term(term, names, depth, uses)

        def member_of(part: Term) -> str:
            return self._member(part, element, names, depth, uses)

        match set_:
            case Operation(operator="empty"):
                return "false"
            case Operation(operator="entry"):
                pairs = zip(map(text, set_.arguments), element, strict=True)
                return _call("and", ["true", *(_call("=", pair) for pair in pairs)])
            case Operation(operator="+"):
                return _call("or", [*map(member_of, set_.arguments)])
            case Ite():
                branches = member_of(set_.then), member_of(set_.otherwise)
                return _call("ite", [text(set_.condition), *branches])
            case Join():
                variables = [v for v in set_.variables if v.sort not in self._singles]
                bound, inner = self._bind(variables, names, depth)
                body = self._member(set_.body, element, inner, depth + len(variables), uses)
                return f"(exists ({bound}) {body})" if variables else body
            case Apply() if (macro := uses.updates.get(set_.symbol)) and macro.membership:
                return _call(uses.add(macro.membership), [*map(text, set_.arguments), *element])
        relation = self._function("member", (set_.sort, *self.sets[set_.sort]), BOOL)
        return _call(relation, [text(set_), *element])

    def _equal_sets(self, term: Equal, names: _Names, depth: int, uses: _Uses) -> str:
        """Write that two sets are equal: by their members, if one of them is computed."""
        own = _Uses(uses.updates)
        sides = [self._term(side, names, depth, own) for side in children(term)]
        if own.is_exact:
            return uses.add(own.of(_call("=", sides)))
        bound, element = self._any_element(term.left.sort, depth)
        depth += len(element)
        sides = [
            self._member(side, element, names, depth, uses) for side in (term.left, term.right)
        ]
        return f"(forall ({bound}) {_call('=', sides)})" if bound else _call("=", sides)

    def _any_element(self, sort: Sort, depth: int) -> tuple[str, list[str]]:
        """Return the text that binds the columns of a set's element, and their names."""
        columns = [Var(f"column {n}", column) for n, column in enumerate(self.sets[sort])]
        bound, names = self._bind(columns, {}, depth)
        return bound, [names[column] for column in columns]

    def _read(self, symbol: Symbol, uses: _Uses) -> str:
        if (macro := uses.updates.get(symbol)) is not None:
            return uses.add(macro)
        if symbol.mutable:
            uses.reads.add(symbol)
        if symbol not in self._symbols:
            label = f"{'state' if symbol.mutable else 'rigid'} {_escaped(symbol.name)}"
            self._symbols[symbol] = self._function(label, symbol.arguments, symbol.result)
        return self._symbols[symbol]

    def _binder(self, term: Sum | Join, uses: _Uses) -> tuple[str, list[Term]]:
        """Return a function for a sum or comprehension, and the terms to apply it to.

        These are the parts of the body that are the same for all summands, and the function is
        named after the text of the rest. So a step keeps the function unless it writes the table.
        """
        arguments: dict[Var, Term] = {}

        def shape(part: Term, bound: frozenset[Var]) -> Term:
            if not isinstance(part, Truth | Number | Element) and not free_among(bound, part):
                formal = Var(f"argument {len(arguments)}", part.sort)
                arguments[formal] = part
                return formal
            if isinstance(part, Quantified | Sum | Join):
                bound = bound.union(part.variables)
            return rebuild(part, lambda child: shape(child, bound))

        general = shape(term.body, frozenset(term.variables))
        formals, outer = self._bind([*arguments], {}, 0)
        bound, inner = self._bind(term.variables, outer, len(arguments))
        body = self._term(general, inner, len(arguments) + len(term.variables), uses)
        label = f"{'sum' if isinstance(term, Sum) else 'join'} {digest(formals, bound, body)}"
        head = self._function(label, [formal.sort for formal in arguments], term.sort)
        if isinstance(term, Sum):
            total = _call(head, [*outer.values()])
            signs = (f"(=> ({s} {total} 0) (exists ({bound}) ({s} {body} 0)))" for s in "<>")
            law = _call("and", [*signs])
            uses.laws.add(f"(forall ({formals}) (! {law} :pattern ({total})))" if formals else law)
        return head, [*arguments.values()]

    def _bind(self, variables: Sequence[Var], names: _Names, depth: int) -> tuple[str, _Names]:
        """Return the text that binds some variables, and the names that are in scope there."""
        numbered = [(variable, f"x{depth + n}") for n, variable in enumerate(variables)]
        text = " ".join(f"({name} {self._sort(variable.sort)})" for variable, name in numbered)
        return text, {**names, **dict(numbered)}

    # --- declarations -------------------------------------------------------------------------

    def _sort(self, sort: Sort) -> str:
        if sort in self._sorts:
            return self._sorts[sort]
        if (elements := self._members.get(sort)) is None:
            name = f"|sort {_escaped(sort.name)}|"
            self._declare(name, f"(declare-sort {name} 0)")
        else:
            name = f"|enum {_escaped(sort.name)} {digest(*(e.name for e in elements))[:32]}|"
            cases = " ".join(f"({_element(name, element)})" for element in elements)
            self._declare(name, f"(declare-datatypes (({name} 0)) (({cases})))")
            self._declared |= {_element(name, one): self._declared[name] for one in elements}
        self._sorts[sort] = name
        return name

    def _function(self, label: str, arguments: Iterable[Sort], result: Sort) -> str:
        signature = f"({' '.join(map(self._sort, arguments))}) {self._sort(result)}"
        name = f"|{label} {digest(signature)[:32]}|"
        self._declare(name, f"(declare-fun {name} {signature})")
        return name

    def _declare(self, name: str, command: str) -> None:
        if name not in self._declared:
            self._declared[name] = command
            self.declarations.append(command)


def _call(head: str, arguments: Sequence[str]) -> str:
    return f"({head} {' '.join(arguments)})" if arguments else head


def _element(sort: str, element: Element) -> str:
    return f"|{_escaped(element.name)} of {sort[1:]}"


def _number(value: int) -> str:
    """Write an integer. Python refuses to print one with thousands of decimal digits at once."""
    if value < 0:
        return f"(- {_number(-value)})"
    high, low = divmod(value, 10**1000)
    return f"(+ (* {_number(high)} {10**1000}) {low})" if high else str(low)


def _escaped(name: str) -> str:
    """Return a name in ASCII without spaces or bars. Different names stay different."""
    return quote(name, safe="", errors="surrogatepass")
