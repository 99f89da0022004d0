"""Formulas of the model as text of the spec's language: the inverse of lowering.

The layouts say which variable, message or order a symbol stands for. `Inexpressible` is raised for
a formula that the language cannot express, and which therefore cannot be a lemma.
"""

import re
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from functools import partial
from itertools import count
from typing import assert_never

from accordant.finite.domains import collection_sorts
from accordant.inference.language import ANY as ANY
from accordant.inference.language import (
    UNWRITTEN,
    Links,
    Projection,
    Values,
    column_text,
    has_position,
    parts_of,
    tag_sorts,
    with_blanks,
    witnessed,
)
from accordant.inference.language import Inexpressible as Inexpressible
from accordant.inference.language import some as _some
from accordant.inference.printing.channels import has_other_receivers, meant
from accordant.inference.printing.clocks import deadline_atoms, written_sides
from accordant.inference.printing.membership import Binders, call
from accordant.inference.printing.pending import PendingPrinter
from accordant.inference.printing.stages import stage_atoms
from accordant.inference.printing.tasks import TaskNames
from accordant.inference.printing.variables import Names as Names
from accordant.inference.printing.variables import name_variables as name_variables
from accordant.model.clocks import rounded
from accordant.model.formulas.operations import length, sliced
from accordant.model.layout import (
    Flat,
    History,
    Leaf,
    Product,
    SignatureLayout,
    Stored,
    StoredLeaf,
    StoredMap,
    StoredOption,
    StoredProduct,
    StoredSet,
    StoredVariant,
    VariableLayout,
    leaves,
    symbols_in,
)
from accordant.model.sorts import (
    DeclaredSort,
    EnumSort,
    IntegerSort,
    ListSort,
    MapSort,
    OpaqueSort,
    OrderedSort,
    QuorumSort,
    RoleSort,
    SetSort,
)
from accordant.model.system import Crashed, Model, Recovered, Started
from accordant.model.term import (
    FALSE,
    ONE,
    TRUE,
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
    conjuncts,
    free_variables,
    is_nonlinear,
    negation,
)
from accordant.prove.lemmas import declared_names

type _Atom = Callable[[Sequence[str], bool], str]
"""Prints an atom, or its negation, from the texts of its arguments."""

QUANTIFIER, IFF, IMPLIES, OR, AND, NOT, COMPARISON, VALUE = range(8)
"""Precedence levels, lowest first."""

_LITERALS = 10**18
"""The language has no literal of this size."""

_COMPONENT = re.compile("\1(?P<whole>[^\1]*?)\2(?P<pattern>.*?)\3")
"""Stands for a part of a tuple, until the formula around it has given that a name."""


class FormulaPrinter:
    """Prints the formulas of one model."""

    def __init__(self, model: Model) -> None:
        self.model = model
        self.reserved = declared_names(model)
        self.tasks = TaskNames(model)
        self._parts = (name for i in count(1) if (name := f"part{i}") not in self.reserved)
        self._whole = Values(model, lambda term: self._value(term, {}))
        self._tags, self._collections = tag_sorts(model), collection_sorts(model)
        self._atoms: dict[Symbol, _Atom] = deadline_atoms(model, self._whole)
        self._values: dict[Symbol, Callable[[Sequence[str]], str]] = {}
        self._histories: dict[Symbol, tuple[str, SignatureLayout, History]] = {}
        self._states: set[Symbol] = set()
        self._sets: dict[Symbol, tuple[Callable[[Sequence[str]], str], int]] = {}
        for role in (*model.roles, model.ghosts):
            for variable in role.variables:
                self._variable(variable, role.sort is not None)
        links = self._links = Links(model)
        self._pending = PendingPrinter(
            links, self.reserved, self._records, self.render, self._value
        )
        self._stages = stage_atoms(model, self._whole.text)
        self._atoms |= self._stages
        calls = {s: partial(self.tasks.call, s, self._whole) for s in self.tasks.delayed}
        self._atoms |= calls
        self._sets = {s: at for s, at in self._sets.items() if s not in {*self._stages, *calls}}
        for kind, signatures in (
            ("sent", model.messages),
            ("pending", links.signatures),
            ("requested", model.requests),
            ("output", model.outputs),
        ):
            for signature in signatures:
                for history in signature.histories:
                    self._histories[history.symbol] = kind, signature, history
        self._singles = {sort.name for sort in model.singles}
        self._phases: dict[Sort, set[str]] = {}
        for action in model.actions:
            match action.trigger:
                case Started():
                    self._phases.setdefault(action.node.sort, set()).add("Fresh")
                case Recovered() | Crashed(stops=True):
                    self._phases.setdefault(action.node.sort, set()).add("Down")
                case _:
                    pass
        for declaration in model.sorts:
            self._sort(declaration)
        for byzantine in model.byzantine:
            self._atoms[byzantine.faulty] = lambda row, yes: (
                f"{row[0]} is {'faulty' if yes else 'correct'}"
            )

    # --- symbols ----------------------------------------------------------------------------

    def _sort(self, declaration: DeclaredSort) -> None:
        if declaration.blank is not None:
            self._values[declaration.blank] = _constant(UNWRITTEN)
        match declaration:
            case OrderedSort():
                self._atoms[declaration.less] = lambda row, yes: (
                    f"{row[0]} < {row[1]}" if yes else f"{row[1]} <= {row[0]}"
                )
                self._values[declaration.zero] = lambda row: "zero"
                if declaration.next is not None:
                    self._atoms[declaration.next] = lambda row, yes: (
                        f"{row[1]} {'=' if yes else '!='} {row[0]}.next"
                    )
                if declaration.owner is not None:
                    self._values[declaration.owner] = lambda row: (
                        UNWRITTEN if row[0] == "zero" else f"{row[0]}.owner"  # of unknown type
                    )
            case RoleSort(the=Symbol() as the):
                self._values[the] = lambda row: declaration.sort.name
            case SetSort(member=member) | QuorumSort(member=member):
                element = (
                    declaration.element
                    if isinstance(declaration, SetSort)
                    else Leaf(member.arguments[0])
                )
                self._atoms[member] = lambda row, yes: (
                    f"{self._whole.text(element, row[:-1])} {'in' if yes else 'not in'} {row[-1]}"
                )
            case IntegerSort():
                self._values |= {p: _constant(p.declared) for p in declaration.parameters}
            case RoleSort() | OpaqueSort() | EnumSort() | ListSort() | MapSort():
                pass
            case _:
                assert_never(declaration)

    def _variable(self, variable: VariableLayout, owned: bool) -> None:
        if variable.kind == "control":
            assert isinstance(variable.stored, StoredLeaf)
            self._states.add(variable.stored.symbol)
            return

        def place(row: Sequence[str]) -> str:
            return f"{row[0]}.{variable.name}" if owned else variable.name

        stored = variable.stored
        if variable.arity and isinstance(stored, StoredMap):
            called = call(variable.name, variable.arity, stored.key, self._whole.text)
            self._stored(stored.value, called, len(leaves(stored.key)))
        elif isinstance(stored, StoredMap) and variable.grouped:
            service = next(iter(symbols_in(stored))).arguments[0].name
            self._stored(stored.value, lambda row: f"{service}[{row[1]}].{variable.name}", 2)
        elif isinstance(stored, StoredMap) and (own := self.tasks.mailbox.get(variable.name)):
            self._stored(stored.value, lambda row: f"{row[0]}.{own}", 1)
        else:
            self._stored(stored, place, int(owned))

    def _stored(self, stored: Stored, place: Callable[[Sequence[str]], str], columns: int) -> None:
        """Register printers for the symbols of a variable; `place` prints the first `columns`."""
        match stored:
            case StoredLeaf(symbol=symbol):
                self._values[symbol] = place
                self._atoms[symbol] = lambda row, yes: place(row) if yes else f"not {place(row)}"
            case StoredOption(symbol=symbol, content=content):
                self._atoms[symbol] = lambda row, yes: (
                    f"{place(row)} {'=' if yes else '!='} "
                    + _some(self._whole.text(content, row[columns:]))
                )
            case StoredSet(symbol=symbol, element=element):
                self._sets[symbol] = place, columns
                self._atoms[symbol] = lambda row, yes: (
                    self._whole.text(element, row[columns:])
                    + f" {'in' if yes else 'not in'} {place(row)}"
                )
            case StoredMap(key=key, value=value):
                further = columns + len(leaves(key))

                def entry(row: Sequence[str]) -> str:
                    return f"{place(row)}[{self._key(key, row[columns:further])}]"

                self._stored(value, entry, further)
            case StoredProduct(parts=parts, names=names):
                for number, part in enumerate(parts):
                    own = (
                        _field(place, names[number]) if names else _component(place, number, parts)
                    )
                    self._stored(part, own, columns)
            case StoredVariant(symbols=symbols, shape=shape):
                for position, symbol in enumerate(symbols):
                    self._values[symbol] = _projection(place, shape, position)
            case _:
                assert_never(stored)

    def _key(self, shape: Flat, values: Sequence[str]) -> str:
        text = self._whole.text(shape, values)
        is_tuple = isinstance(shape, Product) and shape.record is None and text.startswith("(")
        return text[1:-1] if is_tuple else text

    # --- formulas ---------------------------------------------------------------------------

    def render(self, term: Term, names: Names, least: int = QUANTIFIER) -> str:
        """Return a formula as text, in parentheses if its precedence is below `least`."""
        text, strength = self._formula(term, names, True)
        if UNWRITTEN in text:
            raise Inexpressible("a part of an option or union")
        return text if strength >= least else f"({text})"

    def can_express(self, *formulas: Term) -> bool:
        """Whether the language can express some formulas, given names for their free variables."""
        try:
            for formula in formulas:
                self.render(formula, name_variables([*free_variables(formula)], ()))
        except Inexpressible:
            return False
        return True

    def declared(self, variables: Sequence[Var], names: Names) -> str:
        """Return variables with their types, as a quantifier has them."""
        if any(variable.sort in self.tasks.sites for variable in variables):
            raise Inexpressible("any value of `awaits`")
        sorts: dict[str, list[str]] = {}
        for variable in variables:
            sorts.setdefault(self._whole.sort_text(variable.sort), []).append(names[variable])
        return ", ".join(f"{', '.join(found)}: {sort}" for sort, found in sorts.items())

    def _formula(self, term: Term, names: Names, yes: bool) -> tuple[str, int]:
        """Return the text of a formula, or of its opposite. Patterns name the parts of tuples."""
        text, held = self._unnamed(term, names, yes)
        tests = []
        while part := _COMPONENT.search(text):
            name = next(self._parts)
            pattern = part["pattern"].replace("?", name)
            tests.append(f"{part['whole']} is ({pattern})")
            text = text.replace(part[0], name)
        if tests and isinstance(term, Quantified) and self._binds_tuple(term, tests, names):
            raise Inexpressible("a part of a tuple")
        return (
            (" and ".join((*tests, text if held >= AND else f"({text})")), AND)
            if tests
            else (text, held)
        )

    def _binds_tuple(self, term: Quantified, tests: Sequence[str], names: Names) -> bool:
        """Whether some patterns mention a variable of a quantifier, and so cannot precede it."""
        bound = name_variables(term.variables, self.reserved.union(names.values()))
        return not {*bound.values()}.isdisjoint(re.findall(r"\w+", " ".join(tests)))

    def _unnamed(self, term: Term, names: Names, yes: bool) -> tuple[str, int]:
        query = self._links.query(term)
        recorded = (
            self._records(term, names) if query is None else self._pending.render(query, names)
        )
        if recorded is not None:
            return (recorded, COMPARISON) if yes else (f"not {recorded}", NOT)
        if (matched := self._matched(term, names, yes)) is not None:
            return matched
        match term:
            case Truth(value=value):
                return ("true" if value == yes else "false"), VALUE
            case Not(operand=operand):
                return self._formula(operand, names, not yes)
            case Var():
                return (names[term] if yes else f"not {names[term]}"), NOT
            case Equal(left=left, right=right):
                return self._equal(left, right, names, yes), COMPARISON
            case AtMost():
                left, right = written_sides(self.model.clocks, term)
                low, high = self._value(left, names), self._value(right, names)
                if isinstance(left, Number) or not (yes or isinstance(right, Number)):
                    return f"{high} {'>=' if yes else '<'} {low}", COMPARISON
                return f"{low} {'<=' if yes else '>'} {high}", COMPARISON
            case Apply(symbol=symbol) if symbol in self._histories:
                return self._record(term, names, frozenset(), yes)
            case Apply(symbol=symbol, arguments=arguments):
                if symbol not in self._atoms:
                    raise Inexpressible(symbol.name)
                text = self._atoms[symbol]([self._value(a, names) for a in arguments], yes)
                return text, NOT if text.startswith("not ") else COMPARISON
            case And(operands=operands) | Or(operands=operands):
                return self._joined(operands, names, isinstance(term, And) == yes, yes)
            case Implies(left=left, right=right):
                if not yes:
                    return self._joined((left, Not(right)), names, True, True)
                given, then = self.render(left, names, OR), self.render(right, names, IMPLIES)
                return f"{given} implies {then}", IMPLIES
            case Iff(left=left, right=right) if yes:
                return " iff ".join(
                    self.render(side, names, IMPLIES) for side in (left, right)
                ), IFF
            case Quantified():
                return self._quantified(term, names, yes)
            case Iff():
                return f"not ({self.render(term, names)})", NOT
            case Operation():
                return self._test(term, names, yes)
            case Ite() | Element() | Number() | Arithmetic() | Sum() | Join():
                raise Inexpressible("a choice")
        assert_never(term)

    def _matched(self, term: Term, names: Names, yes: bool) -> tuple[str, int] | None:
        """Return a conjunction in which equations of columns become equations of whole values."""
        if not (self._tags or self._collections):  # only these have columns without names
            return None
        known: dict[tuple[str, Flat], dict[int, str]] = {}
        texts = []
        equations = {part: self._column_equation(part, names) for part in conjuncts(term)}
        if not any(equations.values()):
            return None
        for part, equation in equations.items():
            if equation is not None:
                column, value = equation
                columns = known.setdefault((column.whole, column.shape), {})
                if columns.setdefault(column.position, value) != value:
                    raise Inexpressible("two values of one column")
            else:
                texts.append(self.render(part, names, AND))
        found = [
            self._pattern(whole, shape, given, names) for (whole, shape), given in known.items()
        ]
        if texts or len(found) > 1:
            texts += (text if held >= AND else f"({text})" for text, held in found)
            found = [(" and ".join(texts), AND)]
        text, held = found[0]
        return (text, held) if yes else (f"not {text}" if held > NOT else f"not ({text})", NOT)

    def _column_equation(self, term: Term, names: Names) -> tuple[Projection, str] | None:
        """Return a column without a field name, and the value that a formula says it has."""
        match term:
            case Equal(left=left, right=right) | Iff(left=left, right=right):
                sides = [(left, right), (right, left)]
            case Not(operand=operand):
                sides = [(operand, FALSE)]
            case _:
                sides = [(term, TRUE)]
        for side, other in sides:
            stored = isinstance(side, Apply) and side.symbol in self._values
            read = isinstance(side, Operation) and side.operator in ("at", "get")
            if (stored or read) and isinstance(column := self._value(side, names), Projection):
                return column, self._value(other, names)
        return None

    def _pattern(
        self, whole: str, shape: Flat, known: Mapping[int, str], names: Names
    ) -> tuple[str, int]:
        """Return that some columns of a value are known; the other parts get new variables."""
        if (case := self._whole.case_test(shape, known)) is not None:
            return f"{whole} is {case}", COMPARISON
        inner, listed = dict(names), list[str]()

        def unknown(part: Flat) -> str:
            variable = Var(f"part {len(inner)}", Sort(self._whole.type_text(part)))
            inner.update(self._binding((variable,), inner))
            listed.append(f"{inner[variable]}: {variable.sort}")
            return inner[variable]

        columns = [known.get(position) for position in range(len(leaves(shape)))]
        text = f"{whole} = {self._whole.text(shape, columns, unknown)}"
        return (f"exists {', '.join(listed)}: {text}", QUANTIFIER) if listed else (text, COMPARISON)

    def _test(self, term: Operation, names: Names, yes: bool) -> tuple[str, int]:
        """Return a formula about a list or map."""
        first, *rest = (self._value(argument, names) for argument in term.arguments)
        match term.operator, self._collections[term.arguments[0].sort]:
            case ("contains", ListSort(element=element) | MapSort(key=element, value=None)):
                member = self._whole.text(element, rest)
                return f"{member} {'in' if yes else 'not in'} {first}", COMPARISON
            case ("prefix", _) if "is_prefix" not in self.reserved:
                text = f"is_prefix({first}, {rest[0]})"
            case ("prefix", _):
                part, whole = term.arguments
                start = sliced(whole, ZERO, length(part))
                return self._equal(part, start, names, yes), COMPARISON
            case _:
                text = self._value(term, names)
        return (text, VALUE) if yes else (f"not {text}", NOT)

    def _operation(self, term: Operation, names: Names) -> str:
        """Return a value. The formula must keep its indexes in range and its bounds from 0 on."""
        texts = [self._value(argument, names) for argument in term.arguments]
        made = term.operator in ("empty", "unit")
        subject = term if made else term.arguments[0]
        first = "" if made else texts[0]
        if isinstance(subject, Operation) and subject.operator == "+":
            first = f"({first})"
        match term.operator, self._collections.get(subject.sort):
            case ("empty", declaration):
                return "[]" if isinstance(declaration, ListSort) else "{}"
            case ("unit", ListSort(element=element)):
                return f"[{self._whole.text(element, texts)}]"
            case ("+", ListSort()):
                return " + ".join(texts)
            case ("slice", _):
                return f"{first}[{texts[1] * (term.arguments[1] != ZERO)}:{texts[2]}]"
            case ("length", ListSort()) if "len" not in self.reserved:
                return f"len({texts[0]})"
            case ("length", MapSort(value=None)) if "size" not in self.reserved:
                return f"size({texts[0]})"
            case ("at", ListSort(element=element)):
                return column_text(f"{first}[{texts[1]}]", element, term.position)
            case ("get", MapSort(key=key, value=value, default=default)) if (
                value is not None and default[term.position] == term.arguments[-1]
            ):
                return column_text(f"{first}[{self._key(key, texts[1:-1])}]", value, term.position)
            case _:
                raise Inexpressible(term.operator)

    def _joined(
        self, operands: Sequence[Term], names: Names, both: bool, yes: bool
    ) -> tuple[str, int]:
        strength = AND if both else OR
        found = [self._formula(operand, names, yes) for operand in operands]
        texts = [text if held >= strength else f"({text})" for text, held in found]
        return (" and " if both else " or ").join(texts), strength

    def _equal(self, left: Term, right: Term, names: Names, yes: bool) -> str:
        if isinstance(left, Apply) and left.symbol in self._states:
            if not isinstance(right, Element):
                raise Inexpressible("a state")
            node = self._value(left.arguments[0], names)
            if left.symbol.kind == "phase":
                if right.name not in self._phases.get(left.arguments[0].sort, ()):
                    raise Inexpressible("a phase")
                if right.name == "Down":
                    return f"{node} is {'down' if yes else 'up'}"
                return f"{node} is new" if yes else f"not {node} is new"
            return f"{node} is {right.name}" if yes else f"not {node} is {right.name}"
        sign = "=" if yes else "!="
        return f"{self._value(left, names)} {sign} {self._value(right, names)}"

    def _value(self, term: Term, names: Names) -> str:
        match term:
            case Sum() | Arithmetic() if (query := self._links.query(term)) is not None:
                return self._pending.render(query, names)
            case Var():
                return UNWRITTEN if term.sort in self._tags else names[term]
            case Element(name=name):
                return UNWRITTEN * (term.sort in self._tags) + name
            case Operation():
                return self._operation(term, names)
            case Truth(value=value):
                return "true" if value else "false"
            case Apply(symbol=symbol, arguments=arguments) if symbol in self._values:
                return self._values[symbol]([self._value(a, names) for a in arguments])
            case Number(value=number) if abs(number) < _LITERALS:
                return str(number)
            case Arithmetic():
                return self._arithmetic(term, names)
            case Sum():
                return self._sum(term, names)
            case Ite(condition=AtMost(left=low, right=high), then=then, otherwise=otherwise):
                function = {(low, high): "min", (high, low): "max"}.get((then, otherwise))
                if function is None or function in self.reserved:
                    raise Inexpressible("a choice")
                return f"{function}({self._value(low, names)}, {self._value(high, names)})"
            case _:
                raise Inexpressible("a value")

    def _arithmetic(self, term: Arithmetic, names: Names) -> str:
        if (clock := rounded(term)) is not None:
            return f"{self._value(clock.arguments[0], names)}.now"
        left, right = self._value(term.left, names), self._value(term.right, names)
        additive = term.operator in "+-"
        if _is_additive(term.right):
            right = f"({right})"
        if isinstance(term.left, Arithmetic) and not (additive or rounded(term.left)):
            left = f"({left})"
        if term.operator == "*" and isinstance(term.right, Number):
            return f"{right} * {left}"
        if is_nonlinear(term) and isinstance(term.right, Arithmetic):
            right = f"({self._value(term.right, names)})"
        return f"{left} {term.operator} {right}"

    def _sum(self, term: Sum, names: Names) -> str:
        """Return a sum as `total R`, `size(s)` or `sum(e for … where c)`."""
        summand, condition = summed(term)
        variables, first = term.variables, term.variables[0]
        if term == Sum((first,), ONE) and first.sort in dict(self.model.role_sorts()):
            return f"total {first.sort}"
        counts = summand == ONE and condition != TRUE and "size" not in self.reserved
        if counts and isinstance(condition, Apply) and condition.symbol in self._sets:
            place, columns = self._sets[condition.symbol]
            keys, element = condition.arguments[:columns], condition.arguments[columns:]
            if element == variables and not any(free_variables(k) & {*variables} for k in keys):
                return f"size({place([self._value(key, names) for key in keys])})"
        inner = self._binding(variables, names)
        where = "" if condition == TRUE else f" where {self.render(condition, inner)}"
        if counts and len(variables) == 1:
            return f"size({{{self.declared(variables, inner)}{where}}})"
        if _COMPONENT.search(value := self._value(summand, inner)):
            raise Inexpressible("a part of a tuple")
        return f"sum({value} for {self.declared(variables, inner)}{where})"

    def _binding(self, variables: Sequence[Var], names: Names) -> Names:
        """Return `names` with unused names for further variables."""
        if has_position(self.model, variables):
            raise Inexpressible("a position")
        return {**names, **name_variables(variables, self.reserved.union(names.values()))}

    def _quantified(self, term: Quantified, names: Names, yes: bool) -> tuple[str, int]:
        body = term.body
        if isinstance(body, Apply) and term.kind == "exists":
            bound = frozenset(term.variables)
            if body.symbol in self._histories:
                return self._record(body, names, bound, yes)
            once = all(body.arguments.count(variable) == 1 for variable in bound)
            if body.symbol in self.tasks.delayed and once:
                row = [ANY if x in bound else self._value(x, names) for x in body.arguments]
                return self._atoms[body.symbol](row, yes), COMPARISON if yes else NOT
            some = self._some_content(body, bound, names, yes)
            if some is not None:
                return some, COMPARISON
        inner = self._binding(term.variables, names)
        binders = Binders(
            self.model, self.reserved, self._sets, self.declared, self.render, self._value
        )
        listed, body = binders.of(term, inner)
        kind = term.kind if yes else ("exists" if term.kind == "forall" else "forall")
        text, _ = self._formula(body, inner, yes)
        return f"{kind} {listed}: {text}", QUANTIFIER

    def _some_content(
        self, atom: Apply, bound: frozenset[Var], names: Names, yes: bool
    ) -> str | None:
        """Return `x != none` or `x = none`, if that is what the formula means."""
        first = len(atom.arguments) - atom.symbol.unique
        content = atom.arguments[first:]
        others = {v for a in atom.arguments[:first] for v in free_variables(a)}
        if first == len(atom.arguments) or atom.symbol in self._stages:
            return None
        if set(content) != bound or others & bound or atom.symbol not in self._atoms:
            return None
        given = {**names, **dict.fromkeys(bound, ANY)}
        text = self._atoms[atom.symbol]([self._value(a, given) for a in atom.arguments], True)
        return f"{text.rsplit(' = some ', 1)[0]} {'!=' if yes else '='} none"

    def _records(self, term: Term, names: Names, nested: bool = True) -> str | None:
        """Return `sent M(a, _)` for a formula that says so of each relation which may have that.

        `nested`: whether `_` may stand for a part of a field.
        """
        rows: dict[History, list[str]] = {}
        cases = term.operands if isinstance(term, Or) else (term,)
        for bound, atom in map(witnessed, cases):
            if not isinstance(atom, Apply) or atom.symbol not in self._histories:
                return None
            kind, signature, history = self._histories[atom.symbol]
            hidden = [a for a in atom.arguments if not free_variables(a).isdisjoint(bound)]
            if len(hidden) != len(bound) or {*hidden} != {*bound}:
                return None
            rows[history] = list(self._places(atom, {**names, **dict.fromkeys(bound, ANY)}, bound))
        vague = {ANY, _some(ANY), "none", *(h.sender.name for h in rows)}
        said = [{*texts} for texts in zip(*rows.values(), strict=False)]
        if any(len(texts) > 1 and not texts <= vague for texts in said):
            return None
        row = [texts.pop() if len(texts) == 1 else ANY for texts in said]
        if len(rows) < len(cases) or {*rows} != {*meant(signature, history, row)}:
            return None
        if not nested and any(text != ANY and re.search(rf"\b{ANY}\b", text) for text in row):
            return None
        sender, receiver, *fields = row
        plain = {ANY} if self._has_several_channels(signature) else {ANY, *self._singles}
        text = f"{kind} {signature.name}" + (f"({', '.join(fields)})" if fields else "")
        text += f" {'from' if kind in ('sent', 'pending') else 'at'} {sender}" * (
            sender not in plain
        )
        return text + f" to {receiver}" * (receiver not in plain)

    def _places(self, atom: Apply, names: Names, bound: Collection[Var]) -> Iterator[str]:
        """Yield the sender, the receiver and the fields of a record."""
        _, _, history = self._histories[atom.symbol]
        yield self._value(atom.arguments[0], names)
        yield ANY if history.receiver is None else self._value(atom.arguments[1], names)
        for field in self._fields(atom, bound):
            yield self._field_text(*field, names)

    def _fields(
        self, atom: Apply, bound: Collection[Var]
    ) -> Iterator[tuple[Flat, bool, tuple[Term, ...]]]:
        """Yield each field's shape, whether it is `some`, and its columns: none for `none`."""
        _, signature, history = self._histories[atom.symbol]
        for field, tag, payload in signature.split(history, atom.arguments):
            if tag is True or tag == TRUE:
                loose = [v for v in bound if atom.arguments.count(v) == 1]
                yield field.shape, field.optional, with_blanks(field.shape, payload, loose)
            elif tag is False or (tag == FALSE and payload == field.blanks):
                yield field.shape, False, ()
            elif all(a in bound and atom.arguments.count(a) == 1 for a in (tag, *payload)):
                yield field.shape, False, payload
            else:
                raise Inexpressible("a tag")

    def _field_text(self, shape: Flat, some: bool, columns: Sequence[Term], names: Names) -> str:
        if not columns:
            return "none"
        hidden = {column for column in columns if isinstance(column, Var) and names[column] == ANY}
        texts = [None if column in hidden else self._value(column, names) for column in columns]
        text = self._whole.text(shape, texts, lambda part: ANY)
        return _some(text) if some else text

    def _record(
        self, atom: Apply, names: Names, bound: frozenset[Var], yes: bool
    ) -> tuple[str, int]:
        """Return the text of a sent message, a request or an output.

        The `bound` variables are existential, and become `_` where that is possible.
        """
        kind, signature, history = self._histories[atom.symbol]
        several = self._has_several_channels(signature)
        fields = 1 + (history.receiver is not None)
        shown, texts = set[Var](), list(self._fields(atom, bound))
        for _, some, part in texts:
            if some or not bound.issuperset(part):
                shown.update(v for a in part for v in free_variables(a) if v in bound)
        counted = [v for a in atom.arguments for v in free_variables(a) if v in bound]
        shown.update(v for v in counted if counted.count(v) > 1)
        if several:  # only the type of a node says which one is meant
            shown.update(v for a in atom.arguments[:fields] for v in free_variables(a))
            shown &= bound
        addressee = None if history.receiver is None else atom.arguments[1]
        if history.broadcast_to is not None and has_other_receivers(signature, history):
            # Only the type of a receiver says which broadcast is meant; every role has a node.
            addressee = Var("any receiver", history.broadcast_to)
            bound |= {addressee}
            shown.add(addressee)
        left = tuple(v for v in bound if v in shown)
        left = tuple(sorted(left, key=lambda v: v.name))
        inner = self._binding(left, names)
        given = {**inner, **{v: ANY for v in bound if v not in shown}}
        parts = [self._field_text(*field, given) for field in texts]
        text = f"{kind} {signature.name}" + (f"({', '.join(parts)})" if parts else "")
        sender = self._value(atom.arguments[0], given)
        if sender != ANY and (several or sender != history.sender.name):
            text += f" from {sender}" if kind == "sent" else f" at {sender}"
        if addressee is not None:
            receiver = self._value(addressee, given)
            if receiver != ANY and (several or receiver != addressee.sort.name):
                text += f" to {receiver}"
        if not left:
            return (text, COMPARISON) if yes else (f"not {text}", NOT)
        listed = self.declared(left, inner)
        if yes:
            return f"exists {listed}: {text}", QUANTIFIER
        return f"forall {listed}: not {text}", QUANTIFIER

    def _has_several_channels(self, signature: SignatureLayout) -> bool:
        return len({(h.sender, h.receiver, h.broadcast_to) for h in signature.histories}) > 1

    def replaceable(self, term: Term) -> frozenset[Var]:
        """Return the variables that can be printed as `_` if they occur nowhere else.

        `sent M(t) to p implies e`, whoever `p` is, says no more than `sent M(t) implies e`.
        """
        atom = term.body if isinstance(term, Quantified) else term
        if isinstance(atom, Apply) and atom.symbol in self.tasks.delayed:
            row, shape = atom.arguments, self.tasks.delayed[atom.symbol][1]
            parts = parts_of(shape, row) if isinstance(shape, Product) else [(shape, [*row])]
            plain = (own[0] for part, own in parts if isinstance(part, Leaf))
            once = frozenset(x for x in plain if isinstance(x, Var) and row.count(x) == 1)
            return once & free_variables(term)
        if not isinstance(atom, Apply) or atom.symbol not in self._histories:
            return frozenset()
        _, signature, history = self._histories[atom.symbol]
        if self._has_several_channels(signature):
            return frozenset()
        nodes = 1 + (history.receiver is not None)
        found = {a for a in atom.arguments[:nodes] if isinstance(a, Var)}
        for field, _, payload in signature.split(history, atom.arguments):
            if isinstance(field.shape, Leaf) and not field.optional:
                found |= {a for a in payload if isinstance(a, Var)}
        return frozenset(found) & free_variables(term)


def summed(term: Sum) -> tuple[Term, Term]:
    """Return the summand of a sum, and the condition under which it counts."""
    match term.body:
        case Ite(condition=condition, then=then, otherwise=otherwise) if otherwise == ZERO:
            return then, condition
        case Ite(condition=condition, then=then, otherwise=otherwise) if then == ZERO:
            return otherwise, negation(condition)
        case _:
            return term.body, TRUE


def _is_additive(term: Term) -> bool:
    return isinstance(term, Arithmetic) and term.operator in "+-"


def _constant(name: str) -> Callable[[Sequence[str]], str]:
    return lambda row: name


def _field(place: Callable[[Sequence[str]], str], name: str) -> Callable[[Sequence[str]], str]:
    return lambda row: f"{place(row)}.{name}"


def _component(
    place: Callable[[Sequence[str]], str], number: int, parts: Sequence[Stored]
) -> Callable[[Sequence[str]], str]:
    pattern = ", ".join("?" if i == number else ANY for i in range(len(parts)))
    return lambda row: f"\1{place(row)}\2{pattern}\3"


def _projection(
    place: Callable[[Sequence[str]], str], shape: Flat, position: int
) -> Callable[[Sequence[str]], str]:
    return lambda row: Projection(place(row), shape, position)
