"""Types as written to types as meant, and which types may stand where.

Types nest freely; `types` lists the limits that are enforced here.
"""

from collections.abc import Sequence
from typing import assert_never

from accordant.diagnostics import Code, Diagnostics, Fix, Label, Span
from accordant.syntax import tree
from accordant.typecheck.names.declarations import Declarations, is_object, is_role, kind_of
from accordant.typecheck.names.suggestions import suggest, suggest_or_list
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.error_type import ERROR, broken
from accordant.typecheck.tree.types import (
    BOOL,
    INT,
    Counted,
    EnumType,
    ListType,
    MapType,
    OpaqueType,
    OptionType,
    OrderedType,
    QuorumType,
    RecordType,
    RoleType,
    SetType,
    TupleType,
    Type,
    UnionType,
    components,
    has_collection,
    has_default,
    has_set_or_map,
    is_flat,
)

_TEXT_WORDS = frozenset(("string", "str", "text", "bytes", "char", "uuid"))
_NUMBER_WORDS = {"integer", "nat", "number", "Int", "Nat", "Integer"}
_COLLECTIONS = {"list": "list T", "dict": "map K to V"}
_TYPE_DECLARATIONS = (
    tree.OpaqueDeclaration,
    tree.OrderedDeclaration,
    tree.CounterDeclaration,
    tree.EnumDeclaration,
    tree.RecordDeclaration,
    tree.UnionDeclaration,
    tree.QuorumDeclaration,
    tree.RoleDeclaration,
)


class Types:
    """The resolved types of a spec; each name is resolved once."""

    def __init__(self, declarations: Declarations, diagnostics: Diagnostics) -> None:
        self.declarations = declarations
        self.diagnostics = diagnostics
        self._named: dict[str, Type] = {}
        self._open: list[str] = []  # records and unions whose fields are being resolved

    def is_type(self, name: str) -> bool:
        """Whether `name` names a type."""
        declaration = self.declarations.names.get(name)
        is_declared = isinstance(declaration, _TYPE_DECLARATIONS) and not is_object(declaration)
        return name == "bool" or is_declared

    def named(self, name: tree.Name) -> Type:
        """Return the type called `name`; report it if there is none."""
        if name.text == "bool":
            return BOOL
        if name.text == "int" and not self.is_type("int"):  # a spec may declare its own
            return INT
        self.declarations.note(name)
        if name.text in self._named:
            return self._named[name.text]
        declaration = self.declarations.names.get(name.text)
        resolved: Type
        match declaration:
            case tree.OpaqueDeclaration():
                resolved = OpaqueType(name.text, declaration.span)
            case tree.OrderedDeclaration(owner=owner):
                owner_type = None if owner is None else self.role(owner)
                resolved = OrderedType(name.text, owner_type, declaration.span)
            case tree.CounterDeclaration():
                resolved = OrderedType(name.text, None, declaration.span, counts=True)
            case tree.EnumDeclaration(members=members):
                resolved = EnumType(
                    name.text,
                    tuple(dict.fromkeys(member.text for member in members)),
                    declaration.span,
                )
            case tree.RoleDeclaration(sequential=False):
                resolved = RoleType(name.text, declaration.span)
            case tree.QuorumDeclaration(role=of):
                counted = self._counted(of)
                resolved = (
                    ERROR if counted is None else QuorumType(name.text, counted, declaration.span)
                )
            case tree.RecordDeclaration() | tree.UnionDeclaration() if name.text in self._open:
                resolved = self._recursive(declaration, name)
            case tree.RecordDeclaration() | tree.UnionDeclaration():
                self._open.append(name.text)
                resolved = self._compound(declaration)
                self._open.pop()
            case None:
                return self._unknown_type(name)
            case _:
                self.diagnostics.error(
                    Code.UNKNOWN_TYPE,
                    f"`{name.text}` is {kind_of(declaration)}, not a type",
                    name.span,
                    labels=(Label(declaration.name.span, "declared here"),),
                )
                return ERROR
        self._named[name.text] = resolved
        return resolved

    def _counted(self, name: tree.Name) -> Counted | None:
        """Return the type whose values a quorum is made of; report it if they can't be counted."""
        declaration = self.declarations.names.get(name.text)
        match declaration:
            case tree.OpaqueDeclaration() | tree.EnumDeclaration():
                found = self.named(name)
                assert isinstance(found, EnumType | OpaqueType)
                return found
            case (
                tree.OrderedDeclaration()
                | tree.CounterDeclaration()
                | tree.RecordDeclaration()
                | tree.UnionDeclaration()
                | tree.QuorumDeclaration()
            ):
                self.declarations.note(name)
                self.diagnostics.error(
                    Code.UNSUPPORTED_TYPE,
                    f"a quorum is made of nodes, opaque values or members of an enum, and "
                    f"`{name.text}` is {kind_of(declaration)}",
                    name.span,
                    "declare an `opaque` type that identifies them, and count its values",
                    (Label(declaration.name.span, "declared here"),),
                )
                return None
            case None | tree.VariableDeclaration() if (
                declaration is not None or self.declarations.role_variable(name.text)
            ):
                self.diagnostics.error(
                    Code.UNKNOWN_ROLE,
                    f"a quorum is declared for a role, and `{name.text}` is a value",
                    name.span,
                    f"name the role here, and the set at each use: `votes includes QUORUM of "
                    f"{name.text}`",
                )
                return None
            case _:
                things = (tree.OpaqueDeclaration, tree.EnumDeclaration)
                names = self.declarations.names.items()
                return self.role(name, [n for n, d in names if isinstance(d, things)])

    def _recursive(
        self, declaration: tree.RecordDeclaration | tree.UnionDeclaration, use: tree.Name
    ) -> Type:
        noun = "record" if isinstance(declaration, tree.RecordDeclaration) else "union"
        self.diagnostics.error(
            Code.CIRCULAR_DEFINITION,
            f"{noun} `{use.text}` contains itself",
            use.span,
            help="types can't be recursive: keep the parts in a list or map, and refer to them by "
            "index or key",
            labels=(Label(declaration.name.span, "declared here"),),
        )
        return ERROR

    def _compound(self, declaration: tree.RecordDeclaration | tree.UnionDeclaration) -> Type:
        if isinstance(declaration, tree.RecordDeclaration):
            return self._record(declaration, "a record")
        cases = tuple(self._record(case, "a union") for case in declaration.cases)
        return UnionType(declaration.name.text, cases, declaration.span)

    def _record(self, declaration: tree.RecordDeclaration, inside: str) -> RecordType:
        fields = tuple((f.name.text, self.resolve(f.type, inside)) for f in declaration.fields)
        return RecordType(declaration.name.text, fields, declaration.span)

    def _unknown_type(self, name: tree.Name) -> Type:
        known = [n for n in self.declarations.names if self.is_type(n)]
        self.declarations.uses.unknown(name, ["bool", "int", *known])
        help_ = suggest(name.text, ["bool", "int", *known])
        if name.text in _NUMBER_WORDS:
            help_ = Fix.of("write `int`", "int")
        elif name.text.lower() in _COLLECTIONS:
            help_ = f"write `{_COLLECTIONS[name.text.lower()]}`"
        elif name.text.lower() in _TEXT_WORDS and help_ is None:
            help_ = (
                "there is no string type: declare `opaque Name` for values that are only "
                "tested for equality"
            )
        self.diagnostics.error(
            Code.UNKNOWN_TYPE, f"there is no type `{name.text}`", name.span, help_
        )
        self._named[name.text] = ERROR
        return ERROR

    def role(self, name: tree.Name, others: Sequence[str] = ()) -> RoleType | None:
        """Return the role called `name`; report it and return None if there is none.

        `others`: what else could stand there, and may have been meant.
        """
        self.declarations.note(name)
        declaration = self.declarations.names.get(name.text)
        if is_role(declaration):
            return RoleType(name.text, declaration.span)
        known = [*(role.name.text for role in self.declarations.roles()), *others]
        self.declarations.uses.unknown(name, known)
        if declaration is None:
            self.diagnostics.error(
                Code.UNKNOWN_ROLE,
                f"there is no role `{name.text}`",
                name.span,
                suggest_or_list(name.text, known, "roles and types" if others else "roles"),
            )
        else:
            self.diagnostics.error(
                Code.UNKNOWN_ROLE,
                f"`{name.text}` is {kind_of(declaration)}, not a role",
                name.span,
                labels=(Label(declaration.name.span, "declared here"),),
            )
        return None

    def quorum(self, name: tree.Name) -> QuorumType | None:
        """Return the quorum called `name`; report it and return None if there is none."""
        declaration = self.declarations.names.get(name.text)
        if isinstance(declaration, tree.QuorumDeclaration):
            found = self.named(name)
            return found if isinstance(found, QuorumType) else None
        known = [
            n for n, d in self.declarations.names.items() if isinstance(d, tree.QuorumDeclaration)
        ]
        self.declarations.uses.unknown(name, known)
        if declaration is None:
            self.diagnostics.error(
                Code.UNKNOWN_QUORUM,
                f"there is no quorum `{name.text}`",
                name.span,
                suggest_or_list(name.text, known, "quorums")
                if known
                else f"declare one: `quorum {name.text} of ROLE: 2 * size > total`",
            )
        else:
            self.diagnostics.error(
                Code.UNKNOWN_QUORUM,
                f"`{name.text}` is {kind_of(declaration)}, not a quorum",
                name.span,
                suggest(name.text, known),
                (Label(declaration.name.span, "declared here"),),
            )
        return None

    def resolve(self, expression: tree.TypeExpression, inside: str | None = None) -> Type:
        """Return the type as meant; `inside` names what it is part of, unless it is a variable."""
        match expression:
            case tree.NamedType(name=name):
                return self.named(name)
            case tree.OptionType(content=content):
                return self.option_of(self.resolve(content, "an option"), content.span)
            case tree.SetType(element=element):
                return SetType(self.resolve(element, "a set"))
            case tree.ListType(element=element):
                return ListType(self.resolve(element, "a list"))
            case tree.MapType(key=key, value=value):
                key_type, value_type = self.resolve(key, "a key"), self.resolve(value, inside)
                return self.map_of(key_type, value_type, expression.span, inside)
            case tree.TupleType(parts=parts):
                return TupleType(tuple(self.resolve(part, "a tuple") for part in parts))
            case _:
                assert_never(expression)

    def option_of(self, content: Type, span: Span) -> OptionType:
        """Return `option content`; `none` and `some none` would be one value at run time."""
        if isinstance(content, OptionType) and not broken(content):
            self.unsupported(
                f"the content of an option can't be of type {content}",
                span,
                f"name the cases: `union Slot: Unknown, Empty, Full(value: {content.content})`",
            )
            return OptionType(ERROR)
        return OptionType(content)

    def map_of(self, key: Type, value: Type, span: Span, inside: str | None) -> MapType:
        """Return `map key to value`; `inside` names what it is part of, unless it is a variable."""
        if has_set_or_map(key) and not broken(key):
            self.unsupported(
                f"the key of a map can't be of type {key}",
                span,
                f"a key holds no set or map: keep pairs instead, `set ({key}, {value})`",
            )
            key = ERROR
        if inside is not None and not has_default(value) and not broken(value):
            self.unsupported(
                f"a map in {inside} needs a value for missing keys, and {value} has no default",
                span,
                f"use `map {key} to option {value}`",
            )
            value = ERROR
        return MapType(key, value)

    def unsupported(self, message: str, span: Span, help_: str | None = None) -> None:
        """Report a type that can't stand where it does."""
        self.diagnostics.error(Code.UNSUPPORTED_TYPE, message, span, help_)

    def variable(self, declaration: tree.VariableDeclaration) -> Type:
        """Return the type of a variable; quorums only in ghosts."""
        found = self.resolve(declaration.type)
        if declaration.parameters:
            keys = tuple(self._argument(p.type) for p in declaration.parameters)
            found = MapType(keys[0] if len(keys) == 1 else TupleType(keys), found)
        if declaration.kind != "ghost" and mentions_quorum(found):
            self.unsupported(
                "a quorum can be kept only in a ghost variable",
                declaration.type.span,
                "keep a `set` of nodes and test it with `includes`",
            )
            return ERROR
        maps = (one for one in components(found) if isinstance(one, MapType))
        if declaration.kind == "const" and any(has_collection(one.key) for one in maps):
            help_ = "keep pairs instead, in a `set`"
            self.unsupported("a constant's keys can't hold lists", declaration.type.span, help_)
            return ERROR
        return found

    def _argument(self, expression: tree.TypeExpression) -> Type:
        found = self.value(expression, "an argument of a shared constant")
        if has_collection(found):
            message = f"an argument of a shared constant can't be of type {found}"
            help_ = "pass one element, or declare a `function` with a body"
            self.unsupported(message, expression.span, help_)
            return ERROR
        return found

    def value(
        self,
        expression: tree.TypeExpression,
        what: str,
        *,
        collections: bool = True,
        quorum: bool = False,
    ) -> Type:
        """Return the type of `what`, with sets, maps and quorums only where they are allowed."""
        found = self.resolve(expression, what)
        if broken(found):
            return ERROR
        if not collections and has_set_or_map(found):
            self.unsupported(
                f"{what} can't be of type {found}",
                expression.span,
                "timers and questions hold no set or map: use a list, or one element; the "
                "application can send a set or map in a `request`",
            )
            return ERROR
        if not quorum and mentions_quorum(found):
            self.unsupported(
                f"{what} can't be a quorum",
                expression.span,
                "quorums exist only in formulas and ghost variables",
            )
            return ERROR
        return found

    def flat(
        self,
        expression: tree.TypeExpression,
        what: str,
        *,
        option: bool,
        quorum: bool,
        sets: bool = False,
    ) -> Type:
        """Like `value`, for a flat type, or an option or set where `option` or `sets` allows it."""
        found = self.value(expression, what, quorum=quorum)
        allowed = (option and isinstance(found, OptionType)) or (
            sets and isinstance(found, SetType)
        )
        if broken(found) or is_flat(found) or allowed:
            return found
        choices = ["flat", *["an option"] * option, *["a set"] * sets]
        self.unsupported(
            f"{what} can't be of type {found}",
            expression.span,
            f"it must be {' or '.join(choices)}",
        )
        return ERROR

    def fields(
        self, parameters: tuple[tree.Parameter, ...], what: str, *, compound: bool
    ) -> tuple[checked.Field, ...]:
        """Return the fields of a message, request, output, question or timer.

        `compound`: they may hold sets and maps.
        """
        return tuple(
            checked.Field(
                p.name.text, self.value(p.type, f"a field of {what}", collections=compound), p.span
            )
            for p in parameters
        )


def mentions_quorum(type_: Type) -> bool:
    """Whether a quorum type occurs in `type_`."""
    return any(isinstance(part, QuorumType) for part in components(type_))
