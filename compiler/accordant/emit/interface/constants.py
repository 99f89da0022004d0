"""What a spec assumes of constants, as a function that says which nodes break it.

A node knows its own constants alone, so whoever has those of all nodes asks: the simulator, and
what starts a cluster or a node of it. The function goes through the nodes as the formula does. What
stands outermost behind `forall` becomes its loops, so that it can tell of which nodes it is not so.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any, Final, get_args

from msgspec.structs import replace

from accordant.emit.code.expressions import Code, Expressions, Generator, ranges
from accordant.emit.python.precedence import Strength
from accordant.emit.python.text import comment, declared_at, docstring, literal
from accordant.emit.scopes import Names
from accordant.typecheck.rules import undefined
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.types import BoolType, RecordType, RoleType, Type
from accordant.typecheck.tree.walk import everything, expanded, parts, rewritten

_Loops = list[tuple[str, Type]]
"""The names that loops bind, each with the type that its loop goes through."""

_CONDITIONS: Final[dict[type, tuple[str, ...]]] = {
    checked.Not: ("operand",),
    checked.Logical: ("left", "right"),
    checked.Quantified: ("body",),
    checked.QuantifiedIn: ("body",),
}
"""The fields that are conditions and not operands, besides each that is called `condition`."""


def broken_assumptions(protocol: checked.Protocol, names: Names, place: str) -> list[str]:
    """Return the function; none if nothing is assumed of constants."""
    if not protocol.assumptions:
        return []
    classes = [names.role(role.type) for role in protocol.roles]
    writer = _Writer.of(protocol, names)
    lines = ["", ""]
    lines.append(
        f"def broken_assumptions(nodes: Mapping[NodeId, {' | '.join(classes)}])"
        " -> list[tuple[str, tuple[NodeId, ...]]]:"
    )
    doc = "Return what the spec assumes of constants and these nodes break, with who they are."
    lines += docstring(doc, "    ")
    for role, class_ in zip(protocol.roles, classes, strict=True):
        text = writer.nodes[role.type.name]
        if text != "nodes":
            chosen = f"id: node for id, node in nodes.items() if isinstance(node, {class_})"
            lines.append(f"    {text} = {{{chosen}}}")
    lines.append("    broken: list[tuple[str, tuple[NodeId, ...]]] = []")
    for assumption in protocol.assumptions:
        line = declared_at(assumption.span, protocol.source, place)
        lines.append(comment(line, "    "))
        for loops, condition in writer.failures(_with_conditions(assumption.body)):
            who = [name for name, type_ in loops if isinstance(type_, RoleType)]
            members = f"({', '.join(who)}{',' if len(who) == 1 else ''})"
            depth = 4
            for name, type_ in loops:
                lines.append(" " * depth + f"for {name} in {writer.domain(type_)}:")
                depth += 4
            lines.append(" " * depth + f"if {condition}:")
            lines.append(
                " " * (depth + 4) + f"broken.append(({literal(assumption.name)}, {members}))"
            )
    return [*lines, "    return broken"]


@dataclass(slots=True)
class _Writer(Expressions):
    """Writes formulas over the constants of all nodes.

    `nodes` are the texts of the nodes of each role, by identity; `visible` the names in use.
    """

    nodes: dict[str, str] = field(default_factory=dict)
    visible: list[str] = field(default_factory=list)

    @staticmethod
    def of(protocol: checked.Protocol, names: Names) -> _Writer:
        """Return a writer for the protocol's assumptions."""
        initials = {
            (role.type.name, variable.name): variable.initial
            for role in protocol.roles
            for variable in role.variables
        }
        texts: dict[str, str] = {}
        visible = [*names.globals, "nodes", "broken"]
        for role in protocol.roles:
            text = "nodes"
            while len(protocol.roles) > 1 and text in visible:
                text = f"{names.nodes_of(role.type)}_{text}"
            texts[role.type.name] = text
            visible.append(text)
        first = protocol.roles[0].type
        cluster = "next(iter(nodes.values())).cluster"
        quorums = {quorum.type.name: quorum for quorum in protocol.quorums}
        return _Writer(
            names, first, quorums, initials, cluster=cluster, nodes=texts, visible=visible
        )

    def failures(self, node: checked.Expression) -> Iterator[tuple[_Loops, str]]:
        """Yield when a part of the formula is not so, under the loops that it needs."""
        match node:
            case checked.Logical(operator="and", left=left, right=right) if not _unwraps(right):
                yield from self.failures(left)
                yield from self.failures(right)
            case checked.Quantified(kind="forall", bindings=bindings, body=body):
                own = self.bind(bindings)
                for loops, condition in self.failures(body):
                    yield [*own, *loops], condition
                self.leave(own)
            case checked.CallDefinition() if not _indexes_in(node.arguments):
                self.define(node)
                yield from self.failures(node.definition.body)
            case checked.Logical(operator="implies", left=left, right=right):
                premise = self.code(left).above(Strength.OR)
                yield [], f"{premise} and {self.negation(right).above(Strength.OR)}"
            case _:
                yield [], self.negation(node).text

    def domain(self, type_: Type) -> str:
        """Return what a loop goes through."""
        if isinstance(type_, RoleType):
            return self.nodes[type_.name]
        return Expressions.domain(self, type_)

    def generator(self, node: Generator) -> str:
        """Return a generator expression, whose names hide nothing."""
        loops = self.bind(tuple(one.binding for one in ranges(node)))
        for one, (name, _) in zip(ranges(node), loops, strict=True):
            if one.parts is not None:
                self.refer(one.parts, name)
        text = Expressions.generator(self, node)
        self.leave(loops)
        return text

    def bind(self, bindings: tuple[checked.Binding, ...]) -> _Loops:
        """Name what a quantifier binds, so that it hides nothing."""
        found: _Loops = []
        for binding in bindings:
            name = binding.name.lstrip("_") or "each"
            while name in self.visible:
                name += "_"
            self.visible.append(name)
            self.locals[binding.number] = name
            found.append((name, binding.type))
        return found

    def leave(self, loops: _Loops) -> None:
        """Forget the names that were bound last."""
        if loops:
            del self.visible[-len(loops) :]

    def define(self, node: checked.CallDefinition) -> None:
        """Let the parameters of a definition stand for its arguments."""
        texts = [self.code(argument).atom for argument in node.arguments]
        for parameter, text in zip(node.definition.parameters, texts, strict=True):
            self.locals[parameter.number] = text

    def variable(self, node: checked.Read) -> str:
        """Return the attribute that holds a constant of any node."""
        assert node.node is not None
        role = node.node.type
        assert isinstance(role, RoleType)
        attribute = self.names.variable(role, node.variable.name)
        return f"{self.nodes[role.name]}[{self.code(node.node).text}].{attribute}"

    def negation(self, node: checked.Expression) -> Code:
        """Return the negation; that of a condition with an undefined operand is true."""
        if _is_partial(node):
            return Code(f"not {self.code(node).text}", Strength.NOT)
        return Expressions.negation(self, node)

    def code(self, node: checked.Expression) -> Code:
        """Return an expression over the constants of any node."""
        code = self.unguarded(node)
        return Code(f"_defined(lambda: {code.text})") if _is_partial(node) else code

    def unguarded(self, node: checked.Expression) -> Code:
        """Return an expression that raises for an index out of range or a divisor of 0."""
        match node:
            case checked.SingleNode(type=role):
                return Code(f"next(iter({self.nodes[role.name]}))")
            case checked.OwnerOf(type=role, subject=subject):
                first = f"next(iter({self.nodes[role.name]}))"
                return Code(f"{self.code(subject).atom}.owner or {first}", Strength.OR)
            case checked.Quantified(kind=kind, bindings=bindings, body=body):
                loops = self.bind(bindings)
                rounds = "".join(f" for {name} in {self.domain(t)}" for name, t in loops)
                text = f"{_function(kind)}({self.code(body).text}{rounds})"
                self.leave(loops)
                return Code(text)
            case checked.QuantifiedIn(kind=kind, binding=binding, domain=domain, body=body):
                through = self.elements(domain).above(Strength.OR)
                loops = self.bind((binding,))
                ((name, _),) = loops
                if node.parts is not None:
                    self.refer(node.parts, name)
                text = f"{_function(kind)}({self.code(body).text} for {name} in {through})"
                self.leave(loops)
                return Code(text)
            case checked.CallDefinition():
                if _indexes_in(node.arguments):
                    return self.after(node.arguments, expanded(node))
                self.define(node)
                return self.code(node.definition.body)
            case checked.Call():
                return self.after(node.arguments, node.value)
            case _:
                return Expressions.code(self, node)

    def after(self, arguments: tuple[checked.Expression, ...], body: checked.Expression) -> Code:
        """Return the body of a call, which raises if an argument does."""
        outer = dict(self.locals)
        first = [self.code(argument).text for argument in arguments if _may_raise(argument)]
        value = self.code(body)
        self.locals = outer
        return Code(f"({', '.join(first)}, {value.text})[-1]") if first else value

    def refer(self, pattern: checked.Pattern, value: str) -> None:
        """Let the names of a pattern stand for the parts of a value."""
        if isinstance(pattern, checked.BindPattern):
            self.locals[pattern.binding.number] = value
        elif isinstance(pattern, checked.TuplePattern):
            for index, part in enumerate(pattern.parts):
                place = f"{value}[{index}]"
                if isinstance(pattern.type, RecordType):
                    name = pattern.type.fields[index][0]
                    place = f"{value}.{self.names.field(self.names.type(pattern.type), name)}"
                self.refer(part, place)


def _indexes_in(nodes: tuple[checked.Expression, ...]) -> bool:
    return any(map(undefined.is_partial, checked.walk(nodes)))


def _with_conditions(formula: checked.Expression) -> checked.Expression:
    """Return a formula in which Boolean values that stand as conditions, `flags[0]`, are calls."""

    def condition(part: checked.Expression) -> checked.Expression:
        if _is_condition(part) or not _may_raise(part):
            return part
        return checked.Call(part.type, None, (), part, part.span)

    def rule(node: Any) -> Any:
        if isinstance(node, checked.CallDefinition):
            definition = replace(node.definition, body=_with_conditions(node.definition.body))
            return replace(node, definition=definition)
        fields = {f: getattr(node, f, None) for f in _CONDITIONS.get(type(node), ("condition",))}
        changed = {name: condition(part) for name, part in fields.items() if part is not None}
        return replace(node, **changed) if changed else node

    return condition(rewritten(formula, rule))


def _is_condition(node: checked.Expression) -> bool:
    kinds = (*get_args(checked.Condition), checked.Call)
    return type(node) in kinds and isinstance(node.type, BoolType)


def _may_raise(node: checked.Expression) -> bool:
    """Whether a value may be undefined. A condition is false instead."""
    own = undefined.is_partial(node)
    return own or (not _is_condition(node) and any(map(_may_raise, parts(node))))


def _is_partial(node: checked.Expression) -> bool:
    """Whether `node` is the smallest condition around a value that may be undefined."""
    return _is_condition(node) and any(map(_may_raise, parts(node)))


def _function(kind: str) -> str:
    return "all" if kind == "forall" else "any"


def _unwraps(node: checked.Expression) -> bool:
    """Whether a conjunct reads a content, and so may be evaluated only after the one before it."""
    return any(isinstance(part, checked.Content) for part in everything(node))
