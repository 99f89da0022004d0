"""The names of one generated module: what every declared thing of a spec is called in it."""

import dataclasses
import keyword
from dataclasses import dataclass
from functools import cached_property

from accordant.emit.code.simplify import called, executable
from accordant.emit.python import names
from accordant.emit.python.names import Scope
from accordant.typecheck.names.suggestions import snake_case
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.types import (
    EnumType,
    ListType,
    MapType,
    OrderedType,
    RecordType,
    RoleType,
    Type,
)
from accordant.typecheck.tree.walk import all_statements


@dataclass(frozen=True, slots=True)
class Buffer:
    """A list that is appended to in place: its Python list, and the tuple last made of that."""

    items: str
    whole: str


@dataclass(frozen=True)
class Names:
    """The scopes of a module. Keys are the spec's names, with their kind.

    `module` holds the classes and constants; `identities` the alias for the identities of a role's
    nodes, by the role's name; `cluster` the fields of `Cluster`; `members` the
    members of each enum; `fields` the fields of each message, record and so on, by its class;
    `nodes` the attributes and methods of each role class; `cases` the classes of unions' cases.
    `buffers` has, by role and name, the attributes of each list variable that code appends to.
    `services` are the names of the roles that are services.
    """

    module: Scope
    identities: dict[str, str]
    cluster: Scope
    members: dict[str, Scope]
    fields: dict[str, Scope]
    nodes: dict[str, Scope]
    cases: dict[RecordType, str] = dataclasses.field(default_factory=dict)
    buffers: dict[tuple[str, str], Buffer] = dataclasses.field(default_factory=dict)
    services: frozenset[str] = frozenset()

    def buffer(self, variable: checked.Variable) -> Buffer | None:
        """Return the attributes of a list variable that code appends to; None for any other."""
        return self.buffers.get((str(variable.role), variable.name))

    @cached_property
    def globals(self) -> frozenset[str]:
        """The names that a function of the module may need, and so must not hide."""
        return _globals(self.module)

    def type(self, type_: Type) -> str:
        """Return the class or alias of a declared type, or the class of a union's case."""
        if self.cases and isinstance(type_, RecordType) and type_ in self.cases:
            return self.cases[type_]
        return self.module["type", str(type_)]

    def zero(self, type_: OrderedType) -> str:
        """Return the constant for the least value of an ordered type."""
        return self.module["zero", type_.name]

    def member(self, type_: EnumType, member: str) -> str:
        """Return an enum's member, as it is written in expressions."""
        return f"{self.type(type_)}.{self.members[type_.name][member]}"

    def signature(self, declared: checked.Message | checked.Request | checked.Output) -> str:
        """Return the class of a message, request or output."""
        return self.module["signature", declared.name]

    def question(self, question: checked.Question) -> str:
        """Return the class of a question."""
        return self.module["signature", question.name]

    def answer(self, question: checked.Question) -> str:
        """Return the function that takes the answer to a question."""
        return self.module["answer", question.name]

    def timer(self, timer: checked.Timer) -> str:
        """Return the class of a timer."""
        return self.module["timer", timer.role.name, timer.name]

    def role(self, role: RoleType) -> str:
        """Return the class of a role."""
        return self.module["role", role.name]

    def identity(self, role: RoleType) -> str:
        """Return the type of the identities of a role's nodes."""
        return self.identities[role.name]

    def states(self, role: RoleType) -> str:
        """Return the enum of a role's states."""
        return self.module["states", role.name]

    def state(self, role: RoleType, state: str) -> str:
        """Return a role's state, as it is written in expressions."""
        return f"{self.states(role)}.{self.members[f'{role.name} states'][state]}"

    def nodes_of(self, role: RoleType) -> str:
        """Return the field of `Cluster` with the nodes of a role."""
        return self.cluster["role", role.name]

    def parameter(self, name: str) -> str:
        """Return the field of `Cluster` with a parameter."""
        return self.cluster["parameter", name]

    def shared(self, constant: checked.Variable) -> str:
        """Return the field of `Cluster` with a shared constant."""
        return self.cluster["shared", constant.name]

    def is_applied(self, variable: checked.Variable) -> bool:
        """Whether a variable is a shared function, which the method `<field>_of` applies."""
        return variable.role is None and ("method", variable.name) in self.cluster.given

    def variable(self, role: RoleType, name: str) -> str:
        """Return the attribute of a role's variable."""
        return self.nodes[role.name]["variable", name]

    def handler(self, role: RoleType, name: str) -> str:
        """Return the method of a handler."""
        return self.nodes[role.name]["handler", name]

    def function(self, function: checked.Function) -> str:
        """Return a top-level function."""
        return self.module["function", function.name]

    def routine(self, role: RoleType, name: str) -> str:
        """Return the method of a role's function or procedure."""
        return self.nodes[role.name]["routine", name]

    def field(self, class_: str, name: str) -> str:
        """Return the field of a message, record and so on, by the name of its class."""
        return self.fields[class_][name]


def events(call: checked.CallSite) -> dict[str, str]:
    """Return the names of the hidden requests and outputs of a call site, by their kind."""
    kinds = "call", "runs", "returns", "answered", "unknown", "delayed", "lands"
    return {kind: name for kind in kinds if (name := getattr(call, kind)) is not None}


def hidden_events(protocol: checked.Protocol) -> set[str]:
    """Return the names of the requests and outputs that only a driver makes and sees."""
    of_calls = {name for call in protocol.calls for name in events(call).values()}
    return of_calls | {name for one in protocol.public for name in (one.request, one.returns)}


def hidden(protocol: checked.Protocol) -> dict[tuple[str, ...], str]:
    """Return Python's names for what the rewrite of tasks has declared, by their keys in scopes."""

    def camel(name: str) -> str:
        return names.camel_case(names.identifier(name))

    found: dict[tuple[str, ...], str] = {}
    for call in protocol.calls:
        for kind, name in events(call).items():
            found["signature", name] = camel(name) + "Call" * (kind == "call")
    for one in protocol.public:
        found["signature", one.request] = f"{camel(one.request)}Call"
        found["signature", one.returns] = camel(one.returns)
    found |= {("signature", q.name): camel(q.name) for q in protocol.questions if q.fresh}
    for task in protocol.tasks:
        found["type", f"{task.role}.{task.name}"] = camel(f"{task.role}.{task.name}.awaits")
        for name in task.variables:
            words = (snake_case(part) for part in names.identifier(name).split("_"))
            found["variable", task.role, name] = "_".join(words)
    return found


def build_names(protocol: checked.Protocol, builtins: frozenset[str] = frozenset()) -> Names:
    """Name everything that `protocol` declares. No function hides one of the given `builtins`."""
    # In a class, the names of its methods hide those of the module.
    methods = (handler.name for role in protocol.roles for handler in role.handlers)
    module = Scope(names.BUILTINS, names.IMPORTED, names.PRELUDE, names.NODE, names.FRAME, methods)
    if _computes_sums(protocol):  # other modules keep `sum` as a name of their own
        module.give(("builtin", "sum"), "sum")
    code = checked.walk((protocol.roles, protocol.assumptions))
    if any(isinstance(node, ListType | checked.Interval) for node in code):
        module.give(("builtin", "range"), "range")
    if protocol.clocks is not None:
        module.give(("builtin", "now"), "now")
    if protocol.constants:
        module.give(("builtin", "KW_ONLY"), "KW_ONLY")
    members: dict[str, Scope] = {}
    made = hidden(protocol)
    _name_types(protocol, module, members, made)
    signatures: tuple[checked.Message | checked.Request | checked.Output, ...]
    signatures = (*protocol.messages, *protocol.requests, *protocol.outputs)
    for signature in signatures:
        name = signature.name
        module.give(("signature", name), made.get(("signature", name), name))
    for question in protocol.questions:
        plain = made.get(("signature", question.name)) or names.camel_case(question.name)
        module.give(("signature", question.name), plain, f"{plain}Question")
    for role in protocol.roles:
        module.give(("role", role.type.name), role.type.name)
    for role in protocol.roles:
        _name_parts(role, module, members)
    for question in protocol.questions:
        module.give(("answer", question.name), f"answer_to_{snake_case(question.name)}")
    cases = {
        case: module.give(("case", case), case.name, f"{union.name}{case.name}")
        for union in protocol.unions
        for case in union.cases
    }
    identities = _identities(protocol, module)
    routines = {role.type.name: called(role) for role in protocol.roles}
    for function in (f for functions, _ in routines.values() for f in functions if f.role is None):
        name = names.identifier(function.name)
        module.give(("function", function.name), f"{name}_" if name in builtins else name)
    cluster = Scope(names.FIELD, identities.values())
    for role in protocol.roles:
        cluster.give(("role", role.type.name), snake_case(role.type.name))
    for parameter in protocol.parameters:
        cluster.give(("parameter", parameter.name), parameter.name)
    _name_shared(protocol, module, cluster)
    types = frozenset(name for key, name in module.given.items() if _is_type(key))
    globals_ = _globals(module)
    fields = {
        module["type", record.name]: _fields(types, tuple(name for name, _ in record.fields))
        for record in protocol.records
    }
    for case, class_ in cases.items():
        fields[class_] = _fields(types, tuple(name for name, _ in case.fields))
    for name, declared_fields in (
        *((signature.name, signature.fields) for signature in signatures),
        *((question.name, question.fields) for question in protocol.questions),
    ):
        fields[module["signature", name]] = _fields(
            types, tuple(field.name for field in declared_fields)
        )
    for role in protocol.roles:
        for timer in role.timers:
            fields[module["timer", role.type.name, timer.name]] = _fields(
                types, tuple(field.name for field in timer.fields)
            )
    public = {one.service for one in protocol.public}
    nodes = {
        role.type.name: _name_node(role, module, made, role.type.name in public)
        for role in protocol.roles
    }
    for owner, (functions, procedures) in routines.items():
        for name in (*(f.name for f in functions if f.role), *(p.name for p in procedures)):
            hides = names.identifier(name) in globals_  # in the class's annotations
            nodes[owner].give(("routine", name), f"{name}_" if hides else name)
    buffers = {
        (role.type.name, variable): Buffer(f"_{name}_items", f"_{name}_whole")
        for role in protocol.roles
        for variable in _appended(role)
        # It becomes a property, which would hide a global name in the class's body.
        if (name := nodes[role.type.name]["variable", variable]) not in globals_
    }
    services = frozenset(role.type.name for role in protocol.roles if role.service)
    return Names(module, identities, cluster, members, fields, nodes, cases, buffers, services)


def renamed(protocol: checked.Protocol) -> list[tuple[str, str, str]]:
    """Return the kind, the spec's name and the module's name of what a collision has renamed.

    These are the names that a program which uses the module writes.
    """
    given = build_names(protocol)
    signatures = (
        {message.name: "message" for message in protocol.messages}
        | {request.name: "request" for request in protocol.requests}
        | {output.name: "output" for output in protocol.outputs}
    )
    found, owners, made = [], {}, hidden(protocol)

    def compare(kind: str, written: str, usual: str, name: str, owner: str = "") -> None:
        if name != usual:
            found.append((kind, f"{owner}.{written}" if owner else written, name))

    for key, name in given.module.given.items():
        match key:
            case _ if key in made:
                continue
            case ("signature", str(written)) if written not in signatures:
                compare("question", written, names.camel_case(written), name)
            case ("signature", str(written)):
                compare(signatures[written], written, written, name)
            case (str(kind), str(written)) if kind in ("type", "role"):
                compare(kind, written, written, name)
            case ("case", RecordType(name=written)):
                compare("case", written, written, name)
            case _:
                continue
        owners[name] = written
    for class_, owner in owners.items():
        for field, name in given.fields.get(class_, Scope()).given.items():
            compare("field", str(field), str(field), name, owner)
    for enum in protocol.enums:
        for member in () if ("type", enum.name) in made else enum.members:
            name = given.members[enum.name][member]
            compare("member", member, names.upper_case(member), name, enum.name)
    for owner, scope in (("", given.cluster), *given.nodes.items()):
        for key, name in scope.given.items():
            match key:
                case ("variable", str(written)) if ("variable", owner, written) in made:
                    continue
                case (str(kind), str(written)) if kind in ("parameter", "shared", "variable"):
                    compare(kind.replace("shared", "constant"), written, written, name, owner)
    return found


def _appended(role: checked.Role) -> set[str]:
    """Return the names of the list variables that the code of a role appends to."""
    return {
        statement.variable.name
        for handler in role.handlers
        for statement in all_statements(handler.body)
        if isinstance(statement, checked.Assign)
        and not statement.ghost
        and isinstance(statement.value, checked.Concat)
        and isinstance(statement.value.left, checked.Read)
        and statement.value.left.variable == statement.variable
    }


def _name_shared(protocol: checked.Protocol, module: Scope, cluster: Scope) -> None:
    """Name the shared constants. The checker allows a map only to be indexed, like a function."""
    for constant in protocol.constants:
        name, taken = names.identifier(constant.name), cluster.taken | _globals(module)
        while name in taken or f"{name}_of" in taken or keyword.iskeyword(name):
            name += "_"
        cluster.give(("shared", constant.name), name)
        if isinstance(constant.type, MapType):
            cluster.give(("method", constant.name), f"{name}_of")


def _computes_sums(protocol: checked.Protocol) -> bool:
    if not protocol.integers:
        return False
    handlers = (handler for role in protocol.roles for handler in role.handlers)
    code = tuple((handler.guard, executable(handler.body)) for handler in handlers)
    nodes = checked.walk((code, protocol.assumptions))
    return any(isinstance(node, checked.Sum) for node in nodes)


def _identities(protocol: checked.Protocol, module: Scope) -> dict[str, str]:
    """Name what tells the nodes of one role from those of another; nothing, if there is but one."""
    roles = [role.type.name for role in protocol.roles]
    if len(roles) == 1:
        return {roles[0]: "NodeId"}
    return {role: module.give(("identity", role), f"{role}Id") for role in roles}


def _name_types(
    protocol: checked.Protocol,
    module: Scope,
    members: dict[str, Scope],
    made: dict[tuple[str, ...], str],
) -> None:
    for opaque in protocol.opaques:
        module.give(("type", opaque.name), opaque.name)
    for ordered in protocol.ordereds:
        module.give(("type", ordered.name), ordered.name)
        module.give(("zero", ordered.name), f"{names.upper_case(ordered.name)}_ZERO")
    for enum in protocol.enums:
        module.give(("type", enum.name), made.get(("type", enum.name), enum.name))
        members[enum.name] = _members(enum.members)
    for record in protocol.records:
        module.give(("type", record.name), record.name)
    for union in protocol.unions:
        module.give(("type", union.name), union.name)


def _members(spec_names: tuple[str, ...]) -> Scope:
    scope = Scope()
    for name in spec_names:
        scope.give(name, names.upper_case(name))
    return scope


def _name_parts(role: checked.Role, module: Scope, members: dict[str, Scope]) -> None:
    """Name the timers and states of a role."""
    name = role.type.name
    if role.states:
        module.give(("states", name), f"{name}State")
        members[f"{name} states"] = _members(tuple(state.name for state in role.states))
    for timer in role.timers:
        plain = f"{names.camel_case(timer.name)}Timer"
        module.give(("timer", name, timer.name), plain, f"{name}{plain}")


def _fields(types: frozenset[str], spec_names: tuple[str, ...]) -> Scope:
    """Name fields so that the annotations beside them keep their meaning."""
    scope = Scope(names.FIELD, types)
    for name in spec_names:
        scope.give(name, name)
    return scope


def _globals(module: Scope) -> frozenset[str]:
    return names.BUILTINS | names.IMPORTED | names.PRELUDE | frozenset(module.given.values())


def _is_type(key: object) -> bool:
    return isinstance(key, tuple) and key[0] in ("type", "identity")


def _name_node(
    role: checked.Role, module: Scope, made: dict[tuple[str, ...], str], has_public: bool
) -> Scope:
    """Name the attributes and methods of a role; constants are parameters as well."""
    # Drivers take the attribute `state` for the declared state, so no variable may have it.
    is_taken = bool(role.states) or any(variable.name == "state" for variable in role.variables)
    state = {"state"} if is_taken else set[str]()
    scope = Scope(names.NODE, state, ["PUBLIC"] * has_public)
    parameters = Scope(names.NODE, names.FRAME, state, _globals(module))
    for variable in role.variables:
        if variable.kind == "const":
            name = parameters.give(variable.name, variable.name)
            scope.give(("variable", variable.name), name)
        elif variable.kind != "ghost":
            name = made.get(("variable", role.type.name, variable.name), variable.name)
            scope.give(("variable", variable.name), name)
    for handler in role.handlers:
        scope.give(("handler", handler.name), handler.name)
    return scope
