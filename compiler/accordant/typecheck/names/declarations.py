"""Declared names: who declares what, before any type is looked at.

All declarations at the top of a spec share one space of names, whatever their kind, so that a
name means one thing wherever a reader meets it. Properties, facts and scenarios have a space of
their own (they are named on the command line, and properties in scenarios), members and cases
one an enum or union, and variables, timers and states one a role.
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Literal, TypeGuard

from accordant.diagnostics import Code, Diagnostics, Label, Source, Span
from accordant.syntax import tree
from accordant.typecheck.names.uses import Uses

_ALWAYS_RESERVED = {"self", "zero", "_"}
_RESERVED_FOR_PARAMETERS = {"size", "total"}
_RESERVED_FOR_TYPES = {"bool", "Bool"}
_DECLARED_STATE = "state"  # a node stores and reports its present state under this name
RESERVED = frozenset(
    _ALWAYS_RESERVED | _RESERVED_FOR_PARAMETERS | _RESERVED_FOR_TYPES | {_DECLARED_STATE}
)
"""Names that some things can't have, though they are no keywords.

docs/reference/specs/language.md lists them.
"""

Declared = (
    tree.OpaqueDeclaration
    | tree.OrderedDeclaration
    | tree.CounterDeclaration
    | tree.EnumDeclaration
    | tree.RecordDeclaration
    | tree.UnionDeclaration
    | tree.SignatureDeclaration
    | tree.ParameterDeclaration
    | tree.QuorumDeclaration
    | tree.DefinitionDeclaration
    | tree.FunctionDeclaration
    | tree.VariableDeclaration
    | tree.RoleDeclaration
)


@dataclass(slots=True)
class Declarations:
    """The declarations of a spec by name, and their uses; of two with one name the first counts."""

    protocol: tree.Protocol
    names: dict[str, Declared] = field(default_factory=dict)
    properties: dict[str, tree.PropertyDeclaration] = field(default_factory=dict)
    scenarios: dict[str, tree.ScenarioDeclaration] = field(default_factory=dict)
    members: dict[str, list[tree.EnumDeclaration | tree.UnionDeclaration]] = field(
        default_factory=dict
    )
    byzantine: dict[str, tree.ByzantineDeclaration] = field(default_factory=dict)  # by role
    uses: Uses = field(default_factory=Uses)
    files: dict[Source, Span] = field(default_factory=dict)  # imported, and by which `import`
    # The declarations that have a field with a default, named as in `checked.Default`.
    with_defaults: list[tuple[str, tuple[tree.Parameter, ...]]] = field(default_factory=list)
    # The uses of top-level names that are declared in another file than the one that uses them.
    across_files: dict[Span, tree.Name] = field(default_factory=dict)
    _parts: dict[tuple[str, str], dict[str, Span]] = field(default_factory=dict)
    _routines: dict[str, dict[str, Routine]] = field(default_factory=dict)

    def defaulted(self, name: str, fields: Sequence[str]) -> dict[str, tree.Parameter]:
        """Return the fields with a default of what has this name and these fields."""
        return {
            one.name.text: one
            for owner, own in self.with_defaults
            if owner.rpartition(".")[2] == name and [f.name.text for f in own] == list(fields)
            for one in own
            if one.default is not None
        }

    def roles(self) -> list[tree.RoleDeclaration]:
        """Return the roles, in source order."""
        return [d for d in self.names.values() if is_role(d)]

    def objects(self) -> list[tree.RoleDeclaration]:
        """Return the sequential objects, in source order."""
        return [d for d in self.names.values() if is_object(d)]

    def signatures(self, kind: str) -> list[tree.SignatureDeclaration]:
        """Return the messages, requests, outputs or questions, in source order."""
        return [
            d
            for d in self.names.values()
            if isinstance(d, tree.SignatureDeclaration) and d.kind == kind
        ]

    def note(self, name: tree.Name) -> None:
        """Note a use of what is declared at the top of the spec, if it is."""
        declaration = self.names.get(name.text)
        if declaration is not None:
            self.uses.note(name, declaration.name.span)
            if name.span.source.path != declaration.name.span.source.path:
                self.across_files[name.span] = name

    def note_part(
        self,
        name: tree.Name,
        whole: str,
        kind: Literal["variable", "timer", "state"] = "variable",
    ) -> None:
        """Note a use of a part of `whole`: of a role, what `kind` says; a record's field."""
        if (whole, kind) not in self._parts:
            parts = reversed(self._parts_of(whole, kind))
            self._parts[whole, kind] = {part.text: part.span for part in parts}
        if (span := self._parts[whole, kind].get(name.text)) is not None:
            self.uses.note(name, span)

    def note_stem(self, name: tree.Name, declared: Span) -> None:
        """Note a name that is made of a declared one, as `swap_2` and `swap_answer` of `swap`."""
        if re.fullmatch(rf"{re.escape(declared.text)}(_\d+)?(_answer)?", name.text):
            self.uses.note(name, declared)

    def note_call(self, service: tree.Name, label: tree.Name) -> None:
        """Note a use of a service, and of the operation in a name for one of its calls."""
        self.note(service)
        if is_service(declared := self.names.get(service.text)):
            for operation in sorted(declared.operations, key=lambda one: len(one.name.text)):
                self.note_stem(label, operation.name.span)

    def _parts_of(self, whole: str, kind: str) -> list[tree.Name]:
        parts: list[tree.Name] = []
        match self.names.get(whole):
            case tree.RoleDeclaration() as role:
                if kind == "variable":
                    parts += [variable.name for variable in role.variables]
                elif kind == "timer":
                    parts += [timer.name for timer in role.timers]
                else:
                    parts += [state.name for state in role.states]
            case tree.RecordDeclaration(fields=fields):
                parts += [field_.name for field_ in fields]
            case tree.EnumDeclaration(members=members) | tree.UnionDeclaration(members=members):
                parts += members
            case _:
                pass
        return parts

    def routine(self, role: str, name: str) -> Routine | None:
        """Return a function or procedure of a role."""
        declaration = self.names.get(role)
        if role not in self._routines and isinstance(declaration, tree.RoleDeclaration):
            self._routines[role] = {r.name.text: r for r in reversed(routines_of(declaration))}
        return self._routines.get(role, {}).get(name)

    def role_variable(
        self, name: str
    ) -> tuple[tree.RoleDeclaration, tree.VariableDeclaration] | None:
        """Return the first role's variable of that name, with its role."""
        for role in self.roles():
            for variable in role.variables:
                if variable.name.text == name:
                    return role, variable
        return None


def is_role(declaration: Declared | None) -> TypeGuard[tree.RoleDeclaration]:
    """Whether a declaration is `role R`."""
    return isinstance(declaration, tree.RoleDeclaration) and not declaration.sequential


def is_object(declaration: Declared | None) -> TypeGuard[tree.RoleDeclaration]:
    """Whether a declaration is `object O`."""
    return isinstance(declaration, tree.RoleDeclaration) and declaration.sequential


def is_service(declaration: Declared | None) -> TypeGuard[tree.RoleDeclaration]:
    """Whether a declaration is `service S`, which counts among the roles."""
    return isinstance(declaration, tree.RoleDeclaration) and declaration.service


Routine = tree.FunctionDeclaration | tree.ProcedureDeclaration


def routines_of(role: tree.RoleDeclaration) -> list[Routine]:
    """Return the functions and procedures of a role, in source order."""
    found: list[Routine] = [*role.functions, *role.procedures]
    return sorted(found, key=lambda routine: routine.span.line)


def kind_of(declaration: Declared) -> str:
    """Return the noun for a declaration, with its article."""
    match declaration:
        case tree.OpaqueDeclaration():
            return "an opaque type"
        case tree.OrderedDeclaration():
            return "an ordered type"
        case tree.CounterDeclaration():
            return "a counter"
        case tree.EnumDeclaration():
            return "an enum"
        case tree.RecordDeclaration():
            return "a record"
        case tree.UnionDeclaration():
            return "a union"
        case tree.SignatureDeclaration(kind="message"):
            return "a message"
        case tree.SignatureDeclaration(kind="request"):
            return "a request"
        case tree.SignatureDeclaration(kind="output"):
            return "an output"
        case tree.SignatureDeclaration(setting=tree.SettingRange()):
            return "a setting"
        case tree.SignatureDeclaration():
            return "a question"
        case tree.ParameterDeclaration():
            return "a parameter"
        case tree.QuorumDeclaration():
            return "a quorum"
        case tree.DefinitionDeclaration():
            return "a history" if declaration.history else "a definition"
        case tree.FunctionDeclaration(kind=kind):
            return "a constant" if kind == "const" else "a function"
        case tree.VariableDeclaration(kind="const"):
            return "a function" if declaration.parameters else "a shared constant"
        case tree.VariableDeclaration():
            return "a ghost variable"
        case tree.RoleDeclaration(service=True):
            return "a service"
        case tree.RoleDeclaration():
            return "an object" if declaration.sequential else "a role"


def gather(protocol: tree.Protocol, diagnostics: Diagnostics) -> Declarations:
    """Collect the declared names, and report those declared twice or reserved."""
    found = Declarations(protocol, uses=Uses(path=protocol.span.source.path))
    for declaration in protocol.declarations:
        if isinstance(declaration, tree.ByzantineDeclaration):
            before = found.byzantine.setdefault(declaration.role.text, declaration)
            if before is not declaration:
                diagnostics.error(
                    Code.BAD_FAULTS,
                    f"the number of faulty nodes of {declaration.role.text} is declared twice",
                    declaration.span,
                    "remove one of the two",
                    (Label(before.span, "the first is here"),),
                )
            continue
        name = declaration.name
        if isinstance(declaration, tree.PropertyDeclaration | tree.ScenarioDeclaration):
            other = found.properties.get(name.text) or found.scenarios.get(name.text)
            if other is not None:
                noun = "property" if isinstance(other, tree.PropertyDeclaration) else "scenario"
                duplicate(name, other.name, noun, diagnostics)
            elif isinstance(declaration, tree.PropertyDeclaration):
                found.properties[name.text] = declaration
            else:
                found.scenarios[name.text] = declaration
            continue
        first = found.names.get(name.text)
        if first is not None:
            duplicate(name, first.name, kind_of(first), diagnostics)
            continue
        reserved = _ALWAYS_RESERVED | _RESERVED_FOR_TYPES
        if isinstance(declaration, tree.ParameterDeclaration):
            reserved = reserved | _RESERVED_FOR_PARAMETERS
        _refuse_reserved(name, reserved, diagnostics)
        found.names[name.text] = declaration
        match declaration:
            case tree.EnumDeclaration(members=members) | tree.UnionDeclaration(members=members):
                cases = declaration.cases if isinstance(declaration, tree.UnionDeclaration) else ()
                stray = [case.name for case in cases if case.name.text == "case"]
                for word in stray:
                    message, help_ = "`case` belongs in a `match`", "list the cases by name alone"
                    diagnostics.error(Code.RESERVED_NAME, message, word.span, help_)
                named = (member for member in members if member not in stray)
                distinct(named, "case" if cases else "member", diagnostics)
                for case in cases:
                    _refuse_reserved(case.name, _ALWAYS_RESERVED, diagnostics)
                    distinct((f.name for f in case.fields), "field", diagnostics)
                for member in dict.fromkeys(member.text for member in members):
                    found.members.setdefault(member, []).append(declaration)
            case tree.RecordDeclaration(fields=fields) | tree.SignatureDeclaration(fields=fields):
                distinct((f.name for f in fields), "field", diagnostics)
            case tree.VariableDeclaration(parameters=parameters):
                distinct((p.name for p in parameters), "parameter", diagnostics)
            case tree.RoleDeclaration():
                _gather_role(declaration, diagnostics)
            case _:
                pass
    found.with_defaults += (
        (owner, fields) for owner, fields in _with_fields(found) if any(f.default for f in fields)
    )
    _note_purposes(found, diagnostics)
    for role in (*found.roles(), *found.objects()):
        for variable in role.variables:
            ghost = found.names.get(variable.name.text)
            if isinstance(ghost, tree.VariableDeclaration) and not ghost.parameters:
                duplicate(variable.name, ghost.name, kind_of(ghost), diagnostics)
        variables = {variable.name.text: variable.name for variable in role.variables}
        for name in (routine.name for routine in routines_of(role)):
            _refuse_reserved(name, _ALWAYS_RESERVED, diagnostics)
            if name.text in variables:
                duplicate(name, variables[name.text], "variable", diagnostics)
            elif (first := found.names.get(name.text)) and name.text != protocol.call_type:
                duplicate(name, first.name, kind_of(first), diagnostics)
    return found


def _with_fields(found: Declarations) -> Iterator[tuple[str, tuple[tree.Parameter, ...]]]:
    for name, declaration in found.names.items():
        match declaration:
            case tree.UnionDeclaration(cases=cases):
                yield from ((f"{name}.{case.name.text}", case.fields) for case in cases)
            case tree.RecordDeclaration() | tree.SignatureDeclaration(result=None):
                yield name, declaration.fields
            case _:
                pass


def _note_purposes(found: Declarations, diagnostics: Diagnostics) -> None:
    """Find the properties that ghosts are there for."""
    for declaration in found.protocol.declarations:
        if not isinstance(declaration, tree.VariableDeclaration) or declaration.purpose is None:
            continue
        purpose = declaration.purpose
        if purpose.text in found.properties:
            found.uses.note(purpose, found.properties[purpose.text].name.span)
            continue
        found.uses.unknown(purpose, found.properties)
        diagnostics.error(
            Code.UNKNOWN_NAME,
            f"there is no property `{purpose.text}`",
            purpose.span,
            "name the safety property or invariant that the ghost serves",
        )


def _gather_role(role: tree.RoleDeclaration, diagnostics: Diagnostics) -> None:
    distinct((v.name for v in role.variables), "variable", diagnostics)
    distinct((t.name for t in role.timers), "timer", diagnostics)
    distinct((s.name for s in role.states), "state", diagnostics)
    routines = (*routines_of(role), *role.operations)
    distinct((r.name for r in routines), "a function or procedure", diagnostics)
    for variable in role.variables:
        _refuse_reserved(variable.name, _ALWAYS_RESERVED, diagnostics)
        if role.states and variable.name.text == _DECLARED_STATE:
            diagnostics.error(
                Code.RESERVED_NAME,
                f"{role.name.text} declares states, so it can't have a variable `state`",
                variable.name.span,
                "a node stores and reports its present state under this name; choose another one",
                (Label(role.states[0].name.span, "its first state"),),
            )
    for timer in role.timers:
        distinct((f.name for f in timer.fields), "field", diagnostics)


def distinct(names: Iterable[tree.Name], noun: str, diagnostics: Diagnostics) -> None:
    """Report each name that occurs a second time."""
    first: dict[str, tree.Name] = {}
    for name in names:
        if name.text in first:
            duplicate(name, first[name.text], noun, diagnostics)
        else:
            first[name.text] = name


def duplicate(name: tree.Name, first: tree.Name, noun: str, diagnostics: Diagnostics) -> None:
    """Report that `name` was declared before, as `first`."""
    article = noun if " " in noun else f"a {noun}"
    diagnostics.error(
        Code.DUPLICATE_NAME,
        f"`{name.text}` is declared twice",
        name.span,
        help="give one of them another name",
        labels=(Label(first.span, f"it is {article} here"),),
    )


def _refuse_reserved(name: tree.Name, reserved: set[str], diagnostics: Diagnostics) -> None:
    if name.text in reserved:
        diagnostics.error(
            Code.RESERVED_NAME,
            f"`{name.text}` is reserved and can't be declared",
            name.span,
            help="choose another name",
        )
