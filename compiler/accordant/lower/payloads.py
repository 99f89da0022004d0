"""Data abstraction: payloads, which a protocol copies and compares, become opaque types.

Lowering gives a record or union a column for each of its parts, and a list or integer brings its
theory along. That makes every obligation harder, although the proof never looks inside the value.
`abstract` returns the protocol with an opaque type in place of each such use of a type.

The uses are found by unification-based type inference (Robert O'Callahan and Daniel Jackson,
Lackwit, 1997). Each occurrence of a type is a variable, and two are unified wherever a value can
flow from one to the other, or is compared with it. So one use of `int` can be a payload while
another is not. All occurrences of a declared record or union are one variable.

Code may still build a payload or take it apart. For a payload `P` of type `T`, a literal becomes a
constant and another constructor a function into `P`. What reads a part first applies a function
from `P` to `T`. All these are shared constants of the protocol, of which nothing is assumed.

Why it is sound. A proof holds for every non-empty set as an opaque type, finite or not, and for all
values of the constants. Take the values of `T` for `P`, the real literals and constructors for
theirs, the identity from `P` to `T`, and the default of `T`, if it has one, for the blank of `P`.
Then each expression has the value that it has in the spec, so both protocols have the same
executions, and each claim means the same. The abstraction only adds interpretations. In detail:

- *Cardinality.* Nothing says that `P` is infinite or that two of its values differ. A claim that
  needs `T` to be finite, or large, fails in the abstraction.
- *Defaults.* A variable without an initial value starts at the blank, as do the entries of a map.
  The literals `0` and `[]` are the blank too.
- *Sizes, sums and quantifiers,* in claims and in assumptions, range over the same values. A sum has
  the same summands, so finitely many are not zero, as the laws about sums require.
- *Picks* are any choice in the model. `min` and `max` need the order, so they keep `T`.
- *Liveness.* The same executions are fair, and the proof rule takes no opaque type to be finite.
- *Upgrades.* The composition of the versions is abstracted, and not each version. So a conversion
  between different payloads is code that takes one apart and builds the other.
- *Vacuity.* An execution of the abstraction need not be one of the spec. So counterexamples, the
  initial state and the handlers that can never run are also looked for in the spec's own model.

Which types are chosen affects only whether a proof is found; see `_Inference.payloads`.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any, Final, assert_never

from msgspec.structs import replace

from accordant.diagnostics import Span
from accordant.typecheck.rules.finiteness import uses_integers
from accordant.typecheck.tree import checked, types, walk
from accordant.typecheck.tree.types import Type
from accordant.typecheck.values.maps import is_default

_DECLARED: Final = (types.RecordType, types.UnionType)
_PAYLOADS: Final = (*_DECLARED, types.ListType, types.IntType)
_CONSTRUCTORS: Final = (checked.RecordValue, checked.UnionValue, checked.ListValue)
_SIGNATURES: Final = (
    checked.Message,
    checked.Request,
    checked.Output,
    checked.Question,
    checked.Timer,
)


def abstract(protocol: checked.Protocol) -> checked.Protocol | None:
    """Return the protocol with opaque payloads and without scenarios; None if it has no payload."""
    inference = _Inference()
    bare = replace(protocol, scenarios=(), defaults=(), records=(), unions=(), outlines=())
    typed = walk.mapped(bare, inference.rule)
    payloads = inference.payloads(typed)
    if not payloads:
        return None
    solution = _Solution(payloads, protocol.span)
    found = walk.mapped(typed, solution.rule)
    used = {one for one in checked.walk(found) if isinstance(one, (*_DECLARED, types.OpaqueType))}
    declared = {old: new for old, new in solution.declared.items() if new in used}
    found = replace(
        found,
        opaques=(*found.opaques, *(t for t in solution.opaques.values() if t in used)),
        records=tuple(declared[t] for t in protocol.records if t in declared),
        unions=tuple(declared[t] for t in protocol.unions if t in declared),
        constants=(*found.constants, *solution.constants.values()),
    )
    return replace(found, integers=found.integers and uses_integers(found))


class _Use:
    """A type variable: a node of a union-find forest, with a variable for each part of its type."""

    def __init__(self, type_: Type, parts: Sequence[_Use]) -> None:
        self.type, self.parts, self.parent = type_, parts, self

    @property
    def root(self) -> _Use:
        use = self
        while use.parent is not use:
            use.parent = use.parent.parent
            use = use.parent
        return use

    def components(self) -> Iterator[_Use]:
        yield self
        for part in self.parts:
            yield from part.components()


@dataclass(frozen=True)
class _Coercion:
    """Stands for the map of a `Lookup`: the function that `opens` a value of `use` or builds it."""

    use: _Use
    opens: bool


def _parts(type_: Type) -> Sequence[Type]:
    match type_:
        case types.RecordType(fields=fields):
            return [part for _, part in fields]
        case types.UnionType(cases=parts) | types.TupleType(parts=parts):
            return parts
        case types.OptionType(content=part) | types.SetType(part) | types.ListType(part):
            return (part,)
        case types.MapType(key=key, value=value):
            return key, value
        case (
            types.BoolType()
            | types.IntType()
            | types.EnumType()
            | types.RoleType()
            | types.OpaqueType()
            | types.OrderedType()
            | types.QuorumType()
        ):
            return ()
        case _:
            assert_never(type_)


class _Inference:
    """Puts variables in place of the types of a tree, and a coercion wherever one may be needed.

    The nodes are then ill-typed for Python, which is why they are `Any`.
    """

    def __init__(self) -> None:
        self._named: dict[object, _Use] = {}
        self._concrete: list[_Use] = []
        self._opened: list[_Use] = []
        self._computed: list[_Use] = []

    def payloads(self, protocol: Any) -> list[_Use]:
        """Return the variables that are to be opaque.

        Candidates come from the environment, or are records and unions in messages. A proof needs
        the structure of what a claim takes apart or builds, and of an integer that is computed and
        computed with. What code takes apart is only worth hiding if a claim quantifies over it.
        """
        nodes = [*checked.walk((protocol.roles, protocol.objects))]
        variables = [*protocol.constants, *(v for role in protocol.roles for v in role.variables)]
        given = [field.type for request in protocol.requests for field in request.fields]
        given += [question.result for question in protocol.questions]
        given += [variable.type for variable in variables if variable.kind == "const"]
        sent = (field.type for message in protocol.messages for field in message.fields)
        candidates = [part for use in given for part in use.components()]
        candidates += [p for use in sent for p in use.components() if isinstance(p.type, _DECLARED)]

        claims = [p for p in protocol.properties if p.proof or p.kind in ("safety", "invariant")]
        claims += [*protocol.facts, *protocol.assumptions]
        claims += [node for node in nodes if isinstance(node, checked.Assert)]
        concrete, bound = {use.root for use in self._concrete}, set[_Use]()
        for node in checked.walk(tuple(claims)):
            if isinstance(node, checked.Binding):
                bound.update(part.root for part in _use_of(node).components())
            elif isinstance(node, checked.Lookup) and isinstance(node.map, _Coercion):
                varies = (isinstance(x, checked.Local | checked.Read) for x in checked.walk(node))
                if node.map.opens or any(varies):
                    concrete.add(node.map.use.root)
        opened = {use.root for use in self._opened}
        concrete |= (opened - bound) | (opened & {use.root for use in self._computed})
        roots = dict.fromkeys(use.root for use in candidates if isinstance(use.type, _PAYLOADS))
        return [use for use in roots if use not in concrete]

    # --- variables ---

    def _new(self, type_: Type) -> _Use:
        if isinstance(type_, _DECLARED) and type_ in self._named:
            return self._named[type_]
        use = _Use(type_, [self._new(part) for part in _parts(type_)])
        if isinstance(type_, _DECLARED):
            self._named[type_] = use
        if isinstance(type_, types.UnionType):
            self._concrete += use.parts  # a case is no value
        return use

    def _of(self, key: object, type_: Type) -> _Use:
        """Return the variable of a declaration, of which the tree may have several copies."""
        if (key, type_) not in self._named:
            self._named[key, type_] = self._new(type_)
        return self._named[key, type_]

    def _keep(self, *uses: _Use) -> None:
        self._concrete += (part for use in uses for part in use.components())

    def _unify(self, one: _Use, other: _Use) -> None:
        if one.root is other.root:
            return
        if one.type != other.type:  # such as a quorum and a set
            self._keep(one, other)
            return
        other.root.parent = one.root
        for pair in zip(one.parts, other.parts, strict=True):
            self._unify(*pair)

    def _flow(self, uses: Iterable[_Use], nodes: Iterable[Any]) -> None:
        """Unify variables with those of expressions or patterns, of which some may be None."""
        for use, node in zip(uses, nodes, strict=True):
            if node is not None:
                self._unify(use, _use_of(node))

    def _same(self, use: _Use, *nodes: Any) -> None:
        self._flow([use] * len(nodes), nodes)

    def _structure(self, use: _Use) -> _Use:
        """Return a variable with the same parts that is not opaque itself."""
        self._concrete.append(structure := _Use(use.type, use.parts))
        return structure

    def _open(self, node: Any, *fields: str) -> Any:
        """Return a node that reads the structure of the expressions in some of its fields."""
        for field in fields:
            value = getattr(node, field)
            if value is not None and isinstance(value.type.type, _PAYLOADS):
                self._opened.append(use := value.type)
                opened = _lookup(self._structure(use), _Coercion(use, opens=True), value)
                node = replace(node, **{field: opened})
        return node

    def _built(self, node: Any) -> Any:
        """Return an expression whose node makes the structure of its value."""
        use = node.type
        if isinstance(node, _CONSTRUCTORS):
            if any(types.has_collection(_use_of(part).type) for part in walk.parts(node)):
                self._concrete.append(use)  # a constant function can take no collection
        elif not isinstance(node, checked.IntValue):
            self._computed.append(use)
        return _lookup(use, _Coercion(use, opens=False), replace(node, type=self._structure(use)))

    # --- rules ---

    def rule(self, node: Any) -> Any:
        """Return a node with variables for its types, given that its children have theirs."""
        match node:
            case checked.Binding():
                return replace(node, type=self._of(node.number, node.type))
            case checked.Variable():
                use = entry = self._of((node.role, node.name), node.type)
                if node.initial is not None:  # it may be that of all entries
                    own = _use_of(node.initial).type
                    while entry.type != own and isinstance(entry.type, types.MapType):
                        entry = entry.parts[1]
                    self._same(entry, node.initial)
                return replace(node, type=use)
            case _ if isinstance(node, _SIGNATURES):
                key = type(node), getattr(node, "role", None), node.name
                fields = [replace(f, type=self._of((key, f.name), f.type)) for f in node.fields]
                if isinstance(node, checked.Question):
                    node = replace(node, result=self._of(key, node.result))
                return replace(node, fields=tuple(fields))
            case checked.Function():  # lowering reads only what a call means
                return replace(
                    node, parameters=(), body=self.rule(checked.BoolValue(True, node.span))
                )
            case checked.Procedure():
                return replace(node, parameters=(), body=())
            case checked.IsCase(case=case) if not case.fields:
                union = _use_of(node.subject).type
                assert isinstance(union, types.UnionType)
                literal = self.rule(checked.UnionValue(union, case, (), node.span))
                return self.rule(checked.Compare("=", node.subject, literal, node.span))
            case checked.Local() | checked.Read() | checked.Field():
                return node
            case _:
                uses = {
                    n: self._new(getattr(node, n)) for n in ("type", "case") if hasattr(node, n)
                }
                return self._constrained(replace(node, **uses))

    def _constrained(self, node: Any) -> Any:
        """Unify what a node lets flow. The types of a node without a rule stay as they are."""
        use: Any = getattr(node, "type", None)
        match type(node):
            case checked.RecordValue:
                self._flow(use.parts, node.parts)
                return self._built(node)
            case checked.UnionValue:
                self._flow(node.case.parts, node.parts)
                return self._built(node)
            case checked.ListValue:
                self._same(use.parts[0], *node.elements)
                return self._built(node)
            case checked.ListOf:
                self._concrete.append(use)
                self._same(use.parts[0], node.element)
            case checked.IntValue | checked.Size:
                return self._built(node)
            case checked.Arithmetic:
                return self._built(self._open(node, "left", "right"))
            case checked.Sum | checked.PendingSum:
                return self._built(self._open(node, "element"))
            case checked.Length:
                return self._built(self._open(node, "list"))
            case checked.FieldOf:
                self._unify(use, node.subject.type.parts[node.index])
                return self._open(node, "subject")
            case checked.IsCase:
                return self._open(node, "subject")
            case checked.Content:
                if isinstance(node.subject.type.type, types.OptionType):
                    self._unify(use, node.subject.type.parts[0])
                return self._open(node, "subject")
            case checked.Element:
                self._unify(use, node.list.type.parts[0])
                return self._open(node, "list", "index")
            case checked.Member:
                self._same(self._element(node.set), node.element)
                return self._open(node, "set")
            case checked.Range | checked.QuantifiedIn | checked.PickFrom:
                self._same(node.binding.type, node.parts)
                if node.domain is not None:
                    self._same(self._element(node.domain), node.binding)
                return self._open(node, "domain")
            case checked.For:
                self._same(self._element(node.domain), node.pattern)
                return self._open(node, "domain")
            case checked.Compare if node.operator in ("=", "!="):
                self._same(node.left.type, node.right)
            case checked.Compare if node.left.type.type == types.INT:
                return self._open(node, "left", "right")
            case checked.Concat | checked.IsPrefix:
                self._concrete.append(node.left.type)
                self._same(node.left.type, node.right, *[node] * (type(node) is checked.Concat))
            case checked.Slice:
                self._concrete.append(use)
                self._same(use, node.list)
                return self._open(node, "start", "stop")
            case checked.Updated:
                self._concrete.append(use)
                self._flow((use, use.parts[-1]), (node.subject, node.value))
                if isinstance(use.type, types.ListType):
                    return self._open(node, "key")
                self._same(use.parts[0], node.key)
            case checked.Best:
                self._concrete.append(node.set.type)
                self._same(self._element(node.set), node, node.default, node.each.binding)
                self._keep(use if node.key is None else node.key.type)
            case checked.TupleValue | checked.TuplePattern:
                self._concrete.append(use)
                self._flow(use.parts, node.parts)
            case checked.SomeValue:
                self._same(use.parts[0], node.content)
            case checked.SetValue:
                self._same(use.parts[0], *node.elements)
            case checked.SetOf:
                self._same(use.parts[0], node.element)
            case checked.Keys:
                self._unify(use.parts[0], node.map.type.parts[0])
            case checked.MapOf:
                self._flow(use.parts, (node.each.binding, node.element))
            case checked.Comprehension if len(node.bindings) == 1:
                self._same(use.parts[0], *node.bindings)
            case checked.Comprehension:
                self._concrete.append(use.parts[0])
                self._flow(use.parts[0].parts, node.bindings)
            case checked.Changed:
                self._same(use, node.set)
                self._change(use, node)
            case checked.Lookup:
                self._flow(node.map.type.parts, (node.key, node))
            case checked.Conditional:
                self._same(use, node.then, node.otherwise)
            case checked.Call:
                self._same(use, node.value)
            case checked.CallDefinition:
                self._flow(map(_use_of, node.definition.parameters), node.arguments)
            case checked.Match:
                self._same(node.subject.type.parts[0], node.pattern)
            case checked.Let:
                self._same(node.value.type, node.pattern)
            case checked.Assign | checked.Clear:
                place = node.variable.type
                for key in node.keys:
                    self._same(place.parts[0], key)
                    place = place.parts[1]
                if isinstance(node, checked.Clear):
                    self._same(place.parts[0], node.pattern)
                else:
                    self._change(place, node)
            case checked.MessageEvent | checked.RequestEvent | checked.TimeoutEvent:
                self._flow(map(_use_of, _signature(node).fields), node.patterns)
            case checked.AskValue:
                self._flow(map(_use_of, node.question.fields), node.arguments)
                self._unify(use, node.question.result)
            case checked.Armed:
                asks = isinstance(node.event, checked.Question)
                answer = [node.event.result] if asks else []
                self._flow([*map(_use_of, node.event.fields), *answer], node.arguments)
            case checked.Linearize:
                self._same(self._of(("by", node.claim), node.operation.type.type), node.operation)
            case checked.Linearizable:
                for field in (f for one in (*node.requests, *node.outputs) for f in one.fields):
                    if field.name == node.by:
                        self._same(self._of(("by", node.name), field.type.type), field)
            case checked.NoneValue | checked.EmptyMap | checked.IgnorePattern | checked.IsSome:
                pass
            case checked.Perform:  # its body binds the arguments
                pass
            case _:
                if hasattr(node, "arguments") and (signature := _signature(node)):
                    self._flow(map(_use_of, signature.fields), node.arguments)
                else:
                    self._keep(*map(_use_of, walk.parts(node)))
                self._keep(*[use] * isinstance(use, _Use))
        return node

    def _element(self, container: Any) -> _Use:
        use: _Use = container.type
        return use.parts[0] if use.parts else self._new(types.element_type(use.type))

    def _change(self, place: _Use, node: Any) -> None:
        self._same(place.parts[0] if node.operator in ("add", "remove") else place, node.value)


def _use_of(node: Any) -> _Use:
    typed: Any = node.binding if isinstance(node, checked.BindPattern) else node
    use: _Use = typed.type
    return use


def _signature(node: Any) -> Any:
    """Return the message, request, output or timer that a node is about, if there is one."""
    parts = (getattr(node, name) for name in node.__struct_fields__)
    return next((part for part in parts if isinstance(part, _SIGNATURES)), None)


def _lookup(type_: Any, function: Any, argument: checked.Expression) -> checked.Lookup:
    return checked.Lookup(type_, function, argument, argument.span)


class _Solution:
    """Puts types in place of the variables, and constants in place of the payloads' coercions."""

    def __init__(self, payloads: Sequence[_Use], span: Span) -> None:
        self._payloads, self._span = {use: n for n, use in enumerate(payloads, 1)}, span
        self.opaques: dict[_Use, types.OpaqueType] = {}
        self.declared: dict[Type, Any] = {}
        self.constants: dict[str, checked.Variable] = {}

    def rule(self, node: Any) -> Any:
        """Return a node of an ordinary tree, given that its children are."""
        if not (isinstance(node, checked.Lookup) and isinstance(node.map, _Coercion)):
            return walk.with_fields(node, lambda x: self._type(x) if isinstance(x, _Use) else x)
        use, value, span = node.map.use.root, node.key, node.span
        if use not in self._payloads:
            return value
        opaque, parts = self._type(use), walk.parts(value)
        if node.map.opens:
            return self._applied(f"content of {opaque}", value, self._type(node.type))
        if not parts and is_default(value):  # the blank, which an empty map has at any key
            empty = checked.EmptyMap(types.MapType(types.BOOL, opaque), span)
            return _lookup(opaque, empty, checked.BoolValue(True, span))
        if isinstance(value, checked.IntValue):
            return self._constant(f"{opaque} {value.value}", opaque)
        if not isinstance(value, _CONSTRUCTORS):  # a computed integer
            return self._applied(f"{opaque} of", value, opaque)
        case = value.case.name if isinstance(value, checked.UnionValue) else f"of {len(parts)}"
        if not parts:
            return self._constant(f"{opaque} {case}", opaque)
        row = checked.TupleValue(types.TupleType(tuple(part.type for part in parts)), parts, span)
        return self._applied(f"{opaque} {case}", row, opaque)

    def _applied(self, name: str, argument: checked.Expression, result: Type) -> checked.Lookup:
        return _lookup(result, self._constant(name, types.MapType(argument.type, result)), argument)

    def _constant(self, name: str, type_: Type) -> checked.Read:
        variable = checked.Variable(None, name, type_, "const", None, None, self._span)
        return checked.Read(None, self.constants.setdefault(name, variable), self._span)

    def _type(self, use: Any) -> Any:
        type_, root = use.type, use.root
        if root in self._payloads:
            opaque = types.OpaqueType(f"{type_} payload {self._payloads[root]}", self._span)
            return self.opaques.setdefault(root, opaque)
        parts = tuple(map(self._type, use.parts))
        if isinstance(type_, types.RecordType):
            fields = tuple(zip((name for name, _ in type_.fields), parts, strict=True))
            return self.declared.setdefault(type_, replace(type_, fields=fields))
        if isinstance(type_, types.UnionType):
            return self.declared.setdefault(type_, replace(type_, cases=parts))
        if isinstance(type_, types.TupleType):
            return types.TupleType(parts)
        return type(type_)(*parts) if parts else type_
