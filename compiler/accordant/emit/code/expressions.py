"""Expressions of the language as expressions of Python, each on one line.

Code reads like the spec: the same order of operands, the same names, no parentheses that
Python does not need. `Code` carries how strongly a text holds together, so that whatever
embeds it knows whether parentheses are due.
"""

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Literal, assert_never

from accordant.emit.code.traits import is_constant, is_simple, is_total, needs_cluster, needs_now
from accordant.emit.data import types
from accordant.emit.data.durable_sets import in_order
from accordant.emit.data.values import frozen
from accordant.emit.python.precedence import Strength
from accordant.emit.python.text import literal
from accordant.emit.scopes import Names
from accordant.typecheck.rules import undefined
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.types import (
    EnumType,
    ListType,
    MapType,
    OpaqueType,
    RoleType,
    SetType,
    TupleType,
    Type,
    UnionType,
    element_type,
)
from accordant.typecheck.tree.walk import lookups, rewritten


@dataclass(frozen=True, slots=True)
class Code:
    """An expression of Python."""

    text: str
    strength: Strength = Strength.ATOM

    def above(self, strength: Strength) -> str:
        """Return the text where it must hold together better than `strength`."""
        return self.text if self.strength > strength else f"({self.text})"

    @property
    def atom(self) -> str:
        """The text where it must be one operand."""
        return self.above(Strength.UNARY)


type Generator = checked.Sum | checked.SetOf | checked.ListOf | checked.MapOf
type _Operator = Literal["=", "!=", "<", "<=", ">", ">="]

_MIRRORED: Mapping[_Operator, _Operator] = {
    "=": "=",
    "!=": "!=",
    "<": ">",
    "<=": ">=",
    ">": "<",
    ">=": "<=",
}
_SIGNS = {"=": "==", "!=": "!=", "<": "<", "<=": "<=", ">": ">", ">=": ">="}

_FIXED = (
    *(checked.FieldOf, checked.Local, checked.Call, checked.Every),
    *(checked.Element, checked.Content, checked.Best, checked.Interval),
)
"""Expressions whose value, if it is a set, is a `frozenset`."""

_MAY_RAISE = checked.Updated, checked.Best


@dataclass(slots=True)
class Expressions:
    """Writes the expressions of one handler (or of a role's initial values).

    `locals` are the texts of bindings by number: a local variable, or, inside the condition
    that binds it, where the value comes from.
    """

    names: Names
    role: RoleType
    quorums: dict[str, checked.Quorum]
    initials: dict[tuple[str, str], checked.Expression | None]
    locals: dict[int, str] = field(default_factory=dict)
    cluster: str = "self.cluster"
    keys: Mapping[str, str] = field(default_factory=dict)  # of answers; see `answer_keys`
    narrowed: Callable[[Expressions, Any], Any] | None = None  # in a service; see `Indexes`
    searches: dict[int, Code] = field(default_factory=dict)  # for the locals that `narrowed` makes

    def text(self, node: checked.Expression) -> str:
        """Return the text of an expression that stands alone."""
        return self.code(node).text

    def texts(self, nodes: Sequence[checked.Expression]) -> str:
        """Return fixed values as arguments of a call."""
        return ", ".join(self.fixed(node).text for node in nodes)

    def fixed(self, node: checked.Expression) -> Code:
        """Return an expression whose value nobody can change afterwards."""
        if not isinstance(node.type, SetType) or self.is_fixed(node):
            return self.code(node)
        if isinstance(node, checked.SetValue) and not node.elements:
            return Code("frozenset()")
        return Code(f"frozenset({self.text(node)})")

    def owned(self, node: checked.Expression) -> str:
        """Return an initial value; a set is a new one, which the node can change."""
        first = node
        while isinstance(first, checked.Changed):
            first = first.set
        if isinstance(node.type, SetType) and not isinstance(first, checked.SetValue):
            return f"set({self.text(node)})"
        return self.text(node)

    def is_fixed(self, node: checked.Expression) -> bool:
        """Whether the value of a set expression is a `frozenset`."""
        match node:
            case checked.Read():
                return node.variable.kind == "const"
            case checked.Lookup():
                return not _is_stored(lookups(node)[0])
            case _:
                return isinstance(node, _FIXED)

    def code(self, node: checked.Expression) -> Code:
        """Return an expression."""
        if self.narrowed is not None and not isinstance(node, checked.Compare):
            node = self.narrowed(self, node)
        match node:
            case checked.Local(binding=binding):
                return self.searches.get(binding.number) or Code(self.locals[binding.number])
            case checked.SelfNode():
                return Code("self.id")
            case checked.SingleNode(type=role):
                return Code(f"{self.cluster}.{self.names.nodes_of(role)}[0]")
            case checked.Read(node=None):
                return Code(f"{self.cluster}.{self.names.shared(node.variable)}")
            case checked.Now():
                return Code("now")
            case checked.Read():
                return self.stored(self.variable(node), node.type)
            case checked.BoolValue(value=value):
                return Code(str(value))
            case checked.EnumValue(type=enum, member=member):
                return Code(self.names.member(enum, member))
            case checked.Zero(type=ordered):
                return Code(self.names.zero(ordered))
            case checked.NoneValue():
                return Code("None")
            case checked.SomeValue(content=content):
                return self.fixed(content)
            case checked.TupleValue(parts=parts):
                return Code(f"({self.texts(parts)})")
            case checked.RecordValue(type=record, parts=parts):
                return Code(f"{self.names.type(record)}({self.texts(parts)})")
            case checked.SetValue(elements=elements):
                return Code(f"{{{self.texts(elements)}}}" if elements else "set()")
            case checked.Changed():
                return self.changed(node)
            case checked.FieldOf(subject=subject) if isinstance(subject.type, TupleType):
                return Code(f"{self.code(subject).atom}[{node.index}]")
            case checked.FieldOf(subject=subject, name=name):
                class_ = self.names.type(subject.type)
                return Code(f"{self.code(subject).atom}.{self.names.field(class_, name)}")
            case checked.OwnerOf(type=role, subject=subject):
                owner = f"{self.code(subject).atom}.owner"
                first = f"{self.cluster}.{self.names.nodes_of(role)}[0]"
                return Code(f"{owner} or {first}", Strength.OR)
            case checked.Neighbour():
                return self.neighbour(node)
            case checked.Lookup():
                return self.lookup(node)
            case checked.Not(operand=operand):
                return self.negation(operand)
            case checked.Logical():
                return self.logical(node)
            case checked.Compare():
                return self.compare(node)
            case checked.Member(element=element, set=set_):
                return self.member(element, set_, "in")
            case checked.Includes():
                return self.includes(node)
            case checked.InState(state=state):
                text = f"self.state is {self.names.state(self.role, state)}"
                return Code(text, Strength.COMPARE)
            case checked.IsSome(subject=subject):
                text = f"{self.code(subject).above(Strength.COMPARE)} is not None"
                return Code(text, Strength.COMPARE)
            case checked.QuantifiedIn(kind=kind, binding=binding, domain=domain, body=body):
                function = "all" if kind == "forall" else "any"
                name = self.locals[binding.number]
                domain_text = self.elements(domain).above(Strength.OR)
                return Code(f"{function}({self.text(body)} for {name} in {domain_text})")
            case checked.AskValue(question=question):
                key = self.keys.get(question.name, question.name)
                own = f", {literal(key)}" * (key != question.name)
                return Code(f"{self.names.answer(question)}(answers{own})")
            case checked.IntValue() | checked.IntName():
                return self.threshold(node, "")
            case checked.Arithmetic(operator="-", left=checked.IntValue(value=0)):
                return Code(f"-{self.code(node.right).atom}", Strength.UNARY)
            case checked.Arithmetic():
                return _operation(node.operator, self.code(node.left), self.code(node.right))
            case checked.Call(function=function_):
                if function_ is None:  # the proof shows that its operands are defined
                    return self.code(node.value)
                arguments = [self.fixed(argument).text for argument in node.arguments]
                if function_.role is not None:
                    callee = f"self.{self.names.routine(function_.role, function_.name)}"
                else:
                    callee = self.names.function(function_)
                    arguments += [self.cluster] if needs_cluster(function_) else []
                arguments += ["now"] if needs_now(function_.body) else []
                return Code(f"{callee}({', '.join(arguments)})")
            case checked.Conditional():
                then, condition = self.operand(node.then), self.operand(node.condition)
                text = f"{then} if {condition} else {self.text(node.otherwise)}"
                return Code(text, Strength.CONDITIONAL)
            case checked.SetOf(ranges=[each], condition=None, element=checked.Local() as local) if (
                local.binding == each.binding
                and each.domain is not None
                and (
                    isinstance(each.domain.type, ListType)
                    or isinstance(each.domain, checked.Interval)
                )
            ):
                return Code(f"set({self.elements(each.domain).text})")
            case checked.SetOf():
                return Code(f"{{{self.generator(node)}}}")
            case checked.Every():
                return Code(f"frozenset({self.domain(node.type.element)})")
            case checked.Keys():
                return self.keys_of(node)
            case checked.Best():
                return self.best(node)
            case checked.Extremum():
                return Code(f"{node.kind}({self.texts((node.left, node.right))})")
            case checked.Size(set=checked.Interval(start=start, stop=stop)):
                # `len` of a range overflows beyond 63 bits.
                return Code(f"max({_operation('-', self.code(stop), self.code(start)).text}, 0)")
            case checked.Size():
                return Code(f"len({self.text(node.set)})")
            case checked.Sum():
                return Code(f"sum({self.generator(node)})")
            case checked.ListValue(elements=elements):
                return Code(f"({self.texts(elements)}{',' if len(elements) == 1 else ''})")
            case checked.Concat():
                return _operation("+", self.code(node.left), self.code(node.right))
            case checked.Length():
                return Code(f"len({self.items(node.list).text})")
            case checked.Element():
                return self.element(node)
            case checked.Slice():
                return self.slice(node)
            case checked.IsPrefix():
                return Code(f"_is_prefix({self.texts((node.left, node.right))})")
            case checked.Interval():
                return Code(f"frozenset({self.elements(node).text})")
            case checked.ListOf():
                return Code(f"tuple({self.generator(node)})")
            case checked.EmptyMap():
                return Code("_FrozenMap()")
            case checked.MapOf():
                return self.map_of(node)
            case checked.Updated():
                return self.updated(node)
            case checked.UnionValue():
                return Code(f"{self.names.type(node.case)}({self.texts(node.parts)})")
            case checked.IsCase():
                return Code(f"isinstance({self.text(node.subject)}, {self.names.type(node.case)})")
            case checked.Content():
                return self.content(node)
            case (
                checked.Match()
                | checked.InPhase()
                | checked.IsFaulty()
                | checked.Comprehension()
                | checked.Quantified()
                | checked.Sent()
                | checked.Recalled()
                | checked.CallDefinition()
                | checked.Survives()
                | checked.Pending()
                | checked.Armed()
                | checked.Ahead()
                | checked.PendingSum()
                | checked.Deadline()
                | checked.Age()
                | checked.Operation()
                | checked.QuorumOf()
            ):
                raise AssertionError(f"{type(node).__name__} is not code")
            case _:
                assert_never(node)

    def best(self, node: checked.Best) -> Code:
        """Return `min` or `max` of a set. Ties go to the first element in the order of `pick`."""
        arguments = [self.elements(node.set).text]
        if node.key is not None:
            name = self.locals[node.each.binding.number]
            key = f"key=lambda {name}: {self.text(node.key)}"
            arguments = [self.in_order(node.set), key]
        if node.default is not None:
            arguments.append(f"default={self.fixed(node.default).text}")
        return Code(f"{node.kind}({', '.join(arguments)})")

    def operand(self, node: checked.Expression) -> str:
        """Return the text of an expression where a conditional one needs parentheses."""
        return _at_least(self.code(node), Strength.OR)

    def elements(self, node: checked.Expression) -> Code:
        """Return a set or list that is only iterated or searched, so a range need not be built."""
        if isinstance(node, checked.Interval):
            from_zero = isinstance(node.start, checked.IntValue) and node.start.value == 0
            return Code(f"range({self.texts((node.start, node.stop)[from_zero:])})")
        return self.code(node)

    def in_order(self, node: checked.Expression) -> str:
        """Return the elements of a set or list as a sequence, in a repeatable order."""
        if isinstance(node, checked.Interval) or isinstance(node.type, ListType):
            return _at_least(self.elements(node), Strength.OR)
        return in_order(self.text(node), element_type(node.type))

    def generator(self, node: Generator) -> str:
        """Return the inside of a generator expression or comprehension."""
        text = self.fixed(node.element).text
        if isinstance(node, checked.MapOf):
            text = f"{self.locals[node.each.binding.number]}: {text}"
        for one in ranges(node):
            # A `dict` shows the order of insertion.
            domain = self.source(one, ordered=isinstance(node, checked.MapOf))
            text += f" for {self.locals[one.binding.number]} in {domain}"
        if node.condition is not None:
            text += f" if {self.operand(node.condition)}"
        return text

    def source(self, each: checked.Range, ordered: bool) -> str:
        """Return what a `for` clause iterates."""
        if each.domain is None or isinstance(each.domain, checked.Every):
            return self.domain(each.binding.type)
        if ordered:
            return self.in_order(each.domain)
        return _at_least(self.elements(each.domain), Strength.OR)

    def domain(self, type_: Type) -> str:
        """Return all values of a role, an enum or `bool`."""
        if isinstance(type_, RoleType):
            return f"{self.cluster}.{self.names.nodes_of(type_)}"
        return self.names.type(type_) if isinstance(type_, EnumType) else "(False, True)"

    def neighbour(self, node: checked.Neighbour) -> Code:
        """Return `i.next.next` as `i + 2`, and `i.previous.previous` as `max(i - 2, 0)`."""
        steps = 1
        while isinstance(node.subject, checked.Neighbour) and (
            node.subject.direction == node.direction
        ):
            node = node.subject
            steps += 1
        start = _at_least(self.code(node.subject), Strength.ADD)
        if node.direction == "next":
            return Code(f"{start} + {steps}", Strength.ADD)
        return Code(f"max({start} - {steps}, 0)")

    def changed(self, node: checked.Changed) -> Code:
        """Return a set with something added or removed, which is a new set."""
        change = self.code(node.value)
        if node.operator in ("add", "remove"):
            change = Code(f"{{{self.fixed(node.value).text}}}")
        sign, level = (
            ("|", Strength.BIT_OR) if node.operator in ("add", "union") else ("-", Strength.ADD)
        )
        return Code(f"{_at_least(self.code(node.set), level)} {sign} {change.above(level)}", level)

    # --- lists and unions ---

    def element(self, node: checked.Element) -> Code:
        """Return an element of a list; only a literal index may count from the end."""
        items, index = self.items(node.list), node.index
        if node.from_end:
            return Code(f"{items.atom}[-{node.from_end}]")
        if isinstance(index, checked.IntValue) and index.value >= 0:
            return Code(f"{items.atom}[{index.value}]")
        return Code(f"_at({items.text}, {self.text(index)})")

    def slice(self, node: checked.Slice) -> Code:
        """Return a slice, with spaces where the formatter puts them."""
        start, stop = ("" if at is None else self.operand(at) for at in (node.start, node.stop))
        simple = all(re.fullmatch(r"-?\w*", bound) for bound in (start, stop))
        inside = f"{start}:{stop}" if simple else f"{start} : {stop}".strip()
        part = f"{self.items(node.list).atom}[{inside}]"
        buffered = isinstance(node.list, checked.Read) and self.names.buffer(node.list.variable)
        return Code(f"tuple({part})" if buffered else part)

    def items(self, node: checked.Expression) -> Code:
        """Return a list that is only measured, indexed or sliced, and so need not be a tuple."""
        buffer = self.names.buffer(node.variable) if isinstance(node, checked.Read) else None
        return self.code(node) if buffer is None else Code(f"self.{buffer.items}")

    def content(self, node: checked.Content) -> Code:
        """Return a tested option or union, with a cast where a type checker cannot narrow it."""
        subject = node.subject
        if node.implicit:  # a type checker may or may not follow the test
            return Code(f"_some({self.text(subject)})")
        only_case = isinstance(subject.type, UnionType) and len(subject.type.cases) == 1
        if is_simple(subject) or only_case or isinstance(node.type, OpaqueType):
            return self.code(subject)
        return Code(f"cast({types.fixed(node.type, self.names)}, {self.text(subject)})")

    # --- maps ---

    def variable(self, node: checked.Read) -> str:
        """Return the attribute that holds a variable."""
        return f"self.{self.names.variable(self.role, node.variable.name)}"

    def stored(self, place: str, type_: Type) -> Code:
        """Return the value at a place in a variable; a whole map is copied."""
        return Code(frozen(place, type_, self.names) if isinstance(type_, MapType) else place)

    def updated(self, node: checked.Updated) -> Code:
        """Return a copy of a list or map with one change; changes of `{}` are a literal."""
        changes: list[checked.Updated] = []
        start: checked.Expression = node
        while isinstance(start, checked.Updated):
            changes.insert(0, start)
            start = start.subject
        if isinstance(start, checked.EmptyMap):
            entries = (f"{self.text(one.key)}: {self.fixed(one.value).text}" for one in changes)
            return Code(f"_map({{{', '.join(entries)}}}, {self.absent(node.type)})")
        arguments = self.texts((node.subject, node.key, node.value))
        if isinstance(node.type, MapType):
            return Code(f"_with_entry({arguments}, {self.absent(node.type)})")
        return Code(f"_with_element({arguments})")

    def map_of(self, node: checked.MapOf) -> Code:
        """Return a map comprehension; linters ask for `fromkeys` if all values are the same."""
        each, absent = node.each, self.absent(node.type)
        raises = any(
            isinstance(part, _MAY_RAISE) or undefined.is_partial(part)
            for part in checked.walk(node.element)
        )
        own = {
            binding.number for binding in checked.walk(each) if isinstance(binding, checked.Binding)
        }
        reads = any(
            isinstance(part, checked.Binding) and part.number in own
            for part in checked.walk(node.element)
        )
        if node.condition is None and not raises and not reads:
            keys = self.source(each, ordered=True)
            return Code(f"_map(dict.fromkeys({keys}, {self.fixed(node.element).text}), {absent})")
        return Code(f"_map({{{self.generator(node)}}}, {absent})")

    def keys_of(self, node: checked.Keys) -> Code:
        """Return the keys that have a value. A variable is not copied, and may store `None`."""
        root, given = lookups(node.map)
        if isinstance(root, checked.Read) and _is_stored(root):
            keys = [self.text(key) for key in given]
            entries = self.read(root.variable, keys, self.variable(root))
        else:
            entries = self.code(node.map).atom
        return Code(f"{{_key for _key, _entry in {entries}.items() if _entry is not None}}")

    def absent(self, type_: Type) -> str | None:
        """Return the value of the entries that a map value does not have."""
        assert isinstance(type_, MapType)
        return types.fixed_default(type_.value, self.names)

    def lookup(self, node: checked.Lookup) -> Code:
        """Return a read of a map's entry; it makes no entry where there is none."""
        root, given = lookups(node)
        if isinstance(root, checked.Read) and self.names.is_applied(root.variable):
            key = self.texts(given) if len(given) == 1 else f"({self.texts(given)})"
            return Code(f"{self.cluster}.{self.names.shared(root.variable)}_of({key})")
        if not _is_stored(root):
            absent = self.absent(node.map.type)
            rest = "" if absent == "None" else f", {absent}"
            return Code(f"{self.code(node.map).atom}.get({self.text(node.key)}{rest})")
        assert isinstance(root, checked.Read)
        keys = [self.text(key) for key in given]
        return self.stored(self.read(root.variable, keys, self.variable(root)), node.type)

    def read(self, variable: checked.Variable, keys: Sequence[str], text: str = "") -> str:
        """Return a variable's value at `keys`; `text` is the variable, by default of `self`."""
        text = text or self.entry(variable, ())
        if not keys:
            return text
        *outer, last = keys
        for key in outer:
            text += f".get({key}, {{}})"
        value = "{}" if len(keys) < types.depth(variable.type) else self.entry_default(variable)
        if value is None:
            return f"{text}[{last}]"
        return f"{text}.get({last})" if value == "None" else f"{text}.get({last}, {value})"

    def entry_default(self, variable: checked.Variable) -> str | None:
        """Return the value of a variable's entries that were never assigned."""
        role = variable.role or self.role
        initial = self.initials[role.name, variable.name]
        if initial is not None:
            return self.owned(initial)
        return types.default(variable.type, self.names)

    def fixed_default(self, variable: checked.Variable) -> str | None:
        """Return the same value where nobody can change it afterwards."""
        initial = self.initials[self.role.name, variable.name]
        if initial is not None:
            return self.fixed(initial).text
        return types.fixed_default(types.entry_type(variable.type), self.names)

    def entry(self, variable: checked.Variable, keys: Sequence[checked.Expression]) -> str:
        """Return the place of an entry, which must be there."""
        text = f"self.{self.names.variable(self.role, variable.name)}"
        return text + "".join(f"[{self.text(key)}]" for key in keys)

    # --- logic ---

    def logical(self, node: checked.Logical) -> Code:
        """Return a connective."""
        match node.operator:
            case "and":
                left = self.code(node.left)
                right = self.code(node.right)
                return Code(
                    f"{_at_least(left, Strength.AND)} and {_at_least(right, Strength.AND)}",
                    Strength.AND,
                )
            case "or":
                return self.either(self.code(node.left), self.code(node.right))
            case "implies":
                return self.either(self.negation(node.left), self.code(node.right))
            case "iff":
                left = self.code(node.left)
                right = self.code(node.right)
                return Code(
                    f"{left.above(Strength.COMPARE)} == {right.above(Strength.COMPARE)}",
                    Strength.COMPARE,
                )
            case _:
                assert_never(node.operator)

    def either(self, left: Code, right: Code) -> Code:
        """Return a disjunction."""
        return Code(
            f"{_at_least(left, Strength.OR)} or {_at_least(right, Strength.OR)}", Strength.OR
        )

    def negation(self, node: checked.Expression) -> Code:
        """Return the negation, by the opposite operator where Python has one.

        Order stays as it is written: `not a > b`.
        """
        match node:
            case checked.Not(operand=operand):
                return self.code(operand)
            case checked.Compare(operator="="):
                return self.compare(_with_operator(node, "!="))
            case checked.Compare(operator="!="):
                return self.compare(_with_operator(node, "="))
            case checked.Member(element=element, set=set_):
                return self.member(element, set_, "not in")
            case checked.InState(state=state):
                text = f"self.state is not {self.names.state(self.role, state)}"
                return Code(text, Strength.COMPARE)
            case checked.IsSome(subject=subject):
                text = f"{self.code(subject).above(Strength.COMPARE)} is None"
                return Code(text, Strength.COMPARE)
            case checked.BoolValue(value=value):
                return Code(str(not value))
            case _:
                return Code(f"not {_at_least(self.code(node), Strength.NOT)}", Strength.NOT)

    def compare(self, node: checked.Compare) -> Code:
        """Return a comparison, with a constant on its right."""
        if self.narrowed is not None:
            node = self.narrowed(self, node)
        operator, left, right = node.operator, node.left, node.right
        if is_constant(left) and not is_constant(right):
            operator, left, right = _MIRRORED[operator], right, left
        match right:
            case checked.BoolValue(value=value) if operator in ("=", "!="):
                return self.code(left) if value == (operator == "=") else self.negation(left)
            case checked.NoneValue():
                sign = "is" if operator == "=" else "is not"
            case _:
                sign = _SIGNS[operator]
        text = (
            f"{self.code(left).above(Strength.COMPARE)} {sign} "
            f"{self.code(right).above(Strength.COMPARE)}"
        )
        return Code(text, Strength.COMPARE)

    def member(self, element: checked.Expression, set_: checked.Expression, sign: str) -> Code:
        """Return a test for membership."""
        text = (
            f"{self.fixed(element).above(Strength.COMPARE)} {sign} "
            f"{self.elements(set_).above(Strength.COMPARE)}"
        )
        return Code(text, Strength.COMPARE)

    # --- quorums ---

    def includes(self, node: checked.Includes) -> Code:
        """Return the threshold of a quorum for the size of a set, or of its part in a base."""
        threshold = self.quorums[node.quorum.name].threshold
        if node.base is None:
            return self.threshold(threshold, f"len({self.text(node.set)})")
        total = checked.Size(node.base, node.span)
        relative = rewritten(threshold, lambda n: total if is_total(n, node.quorum) else n)
        return self.threshold(
            relative, f"len({self.code(node.set).atom} & {self.code(node.base).atom})"
        )

    def threshold(self, node: checked.Expression, size: str) -> Code:
        """Return a threshold or a part of it; `size` is the text for the size."""
        if isinstance(node, checked.Size):
            return self.code(node)
        assert isinstance(node, checked.Number | checked.OfNumbers)
        match node:
            case checked.IntValue(value=value):
                return Code(str(value), Strength.UNARY if value < 0 else Strength.ATOM)
            case checked.IntName(kind="size"):
                return Code(size)
            case checked.IntName(kind="total", role=RoleType() as role):
                return Code(f"len({self.cluster}.{self.names.nodes_of(role)})")
            case checked.IntName(name=name):
                return Code(f"{self.cluster}.{self.names.parameter(name)}")
            case checked.Arithmetic(operator=operator, left=left, right=right):
                return _operation(operator, self.threshold(left, size), self.threshold(right, size))
            case checked.Compare(operator=operator, left=left, right=right):
                if is_constant(left) and not is_constant(right):
                    operator, left, right = _MIRRORED[operator], right, left
                left_text = self.threshold(left, size).above(Strength.COMPARE)
                right_text = self.threshold(right, size).above(Strength.COMPARE)
                return Code(f"{left_text} {_SIGNS[operator]} {right_text}", Strength.COMPARE)
            case checked.Logical(operator="and", left=left, right=right):
                parts = (self.threshold(left, size), self.threshold(right, size))
                text = " and ".join(_at_least(part, Strength.AND) for part in parts)
                return Code(text, Strength.AND)
            case checked.Logical(operator="or", left=left, right=right):
                return self.either(self.threshold(left, size), self.threshold(right, size))
            case checked.Logical(operator="implies", left=left, right=right):
                return self.either(
                    self.threshold(checked.Not(left, left.span), size), self.threshold(right, size)
                )
            case checked.Logical(left=left, right=right):  # `iff`
                left_text = self.threshold(left, size).above(Strength.COMPARE)
                right_text = self.threshold(right, size).above(Strength.COMPARE)
                return Code(f"{left_text} == {right_text}", Strength.COMPARE)
            case checked.Not(operand=operand):
                return self.unmet(operand, size)
            case checked.BoolValue(value=value):
                return Code(str(value))
        assert_never(node)

    def unmet(self, node: checked.Expression, size: str) -> Code:
        """Return the negation of a threshold, written as `negation` writes one."""
        match node:
            case checked.Not(operand=operand):
                return self.threshold(operand, size)
            case checked.Compare(operator="="):
                return self.threshold(_with_operator(node, "!="), size)
            case checked.Compare(operator="!="):
                return self.threshold(_with_operator(node, "="), size)
            case _:
                inner = _at_least(self.threshold(node, size), Strength.NOT)
                return Code(f"not {inner}", Strength.NOT)


def _operation(operator: str, left: Code, right: Code) -> Code:
    level = Strength.ADD if operator in ("+", "-") else Strength.MULTIPLY
    return Code(f"{_at_least(left, level)} {operator} {right.above(level)}", level)


def _with_operator(node: checked.Compare, operator: _Operator) -> checked.Compare:
    return checked.Compare(operator, node.left, node.right, node.span)


def _at_least(code: Code, strength: Strength) -> str:
    return code.text if code.strength >= strength else f"({code.text})"


def ranges(node: Generator) -> tuple[checked.Range, ...]:
    """Return the `for` clauses of a generator."""
    return (node.each,) if isinstance(node, checked.ListOf | checked.MapOf) else node.ranges


def _is_stored(node: checked.Expression) -> bool:
    return isinstance(node, checked.Read) and node.node is not None
