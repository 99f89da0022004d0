"""Imported services: `service Db: Locks of Id` is a copy of the `Locks` in another file.

The types after `of` replace the opaque types that the service uses, in the order of their
declarations. The copy brings the claims of its file that are about this service alone, under names
like `Db_writes_are_locked`. Nothing of that is trusted: it is checked and proved as if the spec had
declared it.

A record, function or definition that depends on a replaced type, or on the service, differs between
two instances. So each gets its own copy, with the same prefix. With `by Group`, each claim is made
for all groups, and the definitions that read the service get the group as their first parameter.

A name must mean in the copy what it means in its file. `holder[name] is some other` binds `other`
there, so it still does if a spec replaces the holder's type by an enum with such a member.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any

from msgspec import Struct
from msgspec.structs import astuple, replace

from accordant.diagnostics import Code, Diagnostics, Label, Span
from accordant.diagnostics.placed import preorder
from accordant.syntax import tree

Importable = (
    tree.OpaqueDeclaration
    | tree.OrderedDeclaration
    | tree.CounterDeclaration
    | tree.EnumDeclaration
    | tree.RecordDeclaration
    | tree.UnionDeclaration
    | tree.FunctionDeclaration
    | tree.DefinitionDeclaration
    | tree.VariableDeclaration  # a shared constant
)
"""What an import provides as it is."""


class Library(Struct, frozen=True):
    """A `service` of an imported `file`, in which some importable declarations are `visible`."""

    service: tree.RoleDeclaration
    file: tree.Protocol
    visible: tuple[Importable, ...]

    def needs(self, node: object) -> list[Importable]:
        """Return the declarations that a part of the file uses, directly or not, in their order."""
        wanted = _references(node)
        while True:
            found = [one for one in self.visible if not wanted.isdisjoint(names_of(one))]
            if (more := _references(tuple(found))) <= wanted:
                return found
            wanted |= more

    def parameters(self) -> list[str]:
        """Return the types that an instance can replace."""
        used = self.needs(self.service)
        return [one.name.text for one in used if isinstance(one, tree.OpaqueDeclaration)]

    def claims(self) -> Iterator[tree.PropertyDeclaration]:
        """Yield the invariants and safety properties about the service, and not its callers."""
        own = self.service.name.text
        others = _declared(self.file).difference(*map(names_of, self.visible)) - {own}
        for one in self.file.declarations:
            if isinstance(one, tree.PropertyDeclaration) and one.kind in ("invariant", "safety"):
                used = _references((one, *self.needs(one)))
                if own in used and used.isdisjoint({*others, "delayed"}):
                    yield one

    def hiding_names(self) -> Iterator[tree.Name]:
        """Yield the inner names that hide a top-level one, such as a constant of a third file.

        Names are copied by their spelling, so the uses of the two could not be told apart.
        """
        top_level = {one.name.text for one in self.visible}
        for routines in (self.service.functions, self.service.procedures):
            yield from (one.name for one in routines if one.name.text in top_level)
        values = {one.name.text for one in self.visible if _is_value(one)}
        parts: list[tree.RoleDeclaration | tree.PropertyDeclaration | Importable]
        parts = [self.service, *self.claims()]
        parts += self.needs(tuple(parts))
        for one in parts:
            is_own = one.span.source == self.file.span.source
            if is_own and not isinstance(one, tree.RecordDeclaration | tree.UnionDeclaration):
                inner = (name for name in _binders(one) if name is not one.name)
                yield from (name for name in inner if name.text in values)


class Offer(Struct, frozen=True):
    """A service that a spec can use under a `name`, because of the import at `span`."""

    name: str
    library: Library
    span: Span


def offers(one: tree.Import, services: Mapping[str, Library]) -> list[Offer]:
    """Return those of a file's services that an import provides."""
    wanted = [name.text for name in one.names] or services
    return [Offer(name, services[name], one.span) for name in wanted if name in services]


def names_of(declaration: Importable) -> list[str]:
    """Return the name of a declaration, and those of its members."""
    if isinstance(declaration, tree.EnumDeclaration | tree.UnionDeclaration):
        return [name.text for name in (declaration.name, *declaration.members)]
    return [declaration.name.text]


def libraries(file: tree.Protocol, visible: Sequence[Importable]) -> dict[str, Library]:
    """Return the services for which a file declares operations. `Bucket` is always built in."""
    roles = (one for one in file.declarations if isinstance(one, tree.RoleDeclaration))
    return {
        one.name.text: Library(one, file, tuple(visible))
        for one in roles
        if one.service and one.operations and one.library is None and one.name.text != "Bucket"
    }


def with_services(
    spec: tree.Protocol, offered: Sequence[Offer], diagnostics: Diagnostics
) -> tuple[tree.Protocol, list[Importable]]:
    """Return a spec with its instances filled in, and the declarations that they use unchanged."""
    declarations: list[tree.Declaration] = []
    shared: list[Importable] = []
    for one in (*_used_directly(spec, offered), *spec.declarations):
        if isinstance(one, tree.RoleDeclaration) and (library := _meant(one, offered, diagnostics)):
            instance = _Instance(one, library)
            declarations += instance.declarations()
            shared += instance.shared
        else:
            declarations.append(one)
    return replace(spec, declarations=tuple(declarations)), shared


def _used_directly(spec: tree.Protocol, offered: Sequence[Offer]) -> Iterator[tree.RoleDeclaration]:
    """Yield `service Locks: Locks` if a spec has `Locks.take(…)`, and no `Locks` of its own."""
    used = _references(spec.declarations) - _declared(spec) if offered else set()
    for offer in {one.name: one for one in offered if one.name in used}.values():
        service = offer.library.service
        yield replace(service, span=offer.span, library=service.name, group=None)


def _meant(
    written: tree.RoleDeclaration, offered: Sequence[Offer], diagnostics: Diagnostics
) -> Library | None:
    """Return the imported service of which a role is an instance, unless that is an error."""
    found = [one.library for one in offered if written.library and one.name == written.library.text]
    if not found:
        return None
    library = found[0]
    name = library.service.name
    parameters = library.parameters()
    if len({one.file.span.source.text for one in found}) > 1:
        span = written.span
        message = f"several imported files have a service `{name.text}`"
        help_ = "list what you need from each: `from FILE import NAME`"
    elif len(written.arguments) > len(parameters):
        span = written.arguments[len(parameters)].span
        message = f"too many types for `{name.text}`"
        help_ = f"they replace the opaque types that it uses: {', '.join(parameters) or 'none'}"
    elif written.group is not None and library.service.group is not None:
        span = written.group.span
        message = f"`{name.text}` already has groups"
        help_ = "remove `by`"
    elif any(one.role == name.text for one in library.file.migrations):
        span = written.span
        message = f"`{name.text}` has a migration, so it can't be imported"
        help_ = "a migration belongs to one upgrade of one spec: copy the service into this spec"
    elif (hiding := next(library.hiding_names(), None)) is not None:
        span = written.span
        message = f"`{name.text}` can't be imported: its `{hiding.text}` hides a top-level name"
        help_ = "give one of them another name"
        name = hiding
    else:
        return library
    diagnostics.error(Code.BAD_IMPORT, message, span, help_, (Label(name.span, "declared here"),))
    return None


class _Instance:
    """Copies a library's service for the declaration that is `written` in a spec."""

    def __init__(self, written: tree.RoleDeclaration, library: Library) -> None:
        self._written = written
        self._service = library.service
        self._claims = list(library.claims())
        self._members = {name for one in library.visible for name in names_of(one)[1:]}
        self._types = dict(zip(library.parameters(), written.arguments, strict=False))
        needs = library.needs((library.service, *self._claims))
        needs = [one for one in needs if one.name.text not in self._types]

        def users(names: Collection[str]) -> list[Importable]:
            return [d for d in needs if not _references((d, *library.needs(d))).isdisjoint(names)]

        own = library.service.name.text
        is_same = written.name.text == own and written.group is None
        self._copied = users(self._types if is_same else [*self._types, own])
        self._names = {one.name.text: self._prefixed(one.name).text for one in self._copied}
        self._by_group = {one.name.text for one in users([own])} if written.group else set()
        self.shared = [one for one in needs if one.name.text not in self._names]
        parts = preorder((*needs, *self._claims, written.name))
        taken = {part.text for part in parts if isinstance(part, tree.Name)}
        self._group = "group"
        while self._group in taken:
            self._group += "_"

    def declarations(self) -> Iterator[tree.Declaration]:
        """Yield the service, the copies of what it uses, and its claims."""
        written = self._written
        service: tree.RoleDeclaration = self._copy(self._service, "self")
        yield replace(
            service,
            name=written.name,
            doc=written.doc or service.doc,
            span=written.span,
            library=written.library,
            arguments=written.arguments,
            group=written.group or service.group,
        )
        for one in (*self._copied, *self._claims):
            copy = replace(self._copy(one, self._group), name=self._prefixed(one.name))
            group = tree.Name(self._group, one.name.span)
            if written.group is not None and isinstance(one, tree.PropertyDeclaration):
                binder = tree.Binder((group,), written.group, group.span)
                body = tree.Quantifier("forall", (binder,), copy.body, copy.body.span)
                copy = replace(copy, body=body)
            elif written.group is not None and one.name.text in self._by_group:
                first = tree.Parameter(group, written.group, group.span)
                copy = replace(copy, parameters=(first, *copy.parameters))
            yield copy

    def _prefixed(self, name: tree.Name) -> tree.Name:
        return tree.Name(f"{self._written.name.text}_{name.text}", name.span)

    def _renamed(self, name: tree.Name) -> tree.Name:
        if name.text == self._service.name.text:
            return tree.Name(self._written.name.text, name.span)
        if (type_ := self._types.get(name.text)) is not None:
            return tree.Name(type_.span.text, type_.span)
        return tree.Name(self._names.get(name.text, name.text), name.span)

    def _copy(self, declaration: Any, group: str) -> Any:
        """Return a declaration in the instance's names. `group` is its name for the group."""
        bound = _bound(declaration)

        def visit(node: Any) -> Any:
            if isinstance(node, tuple):
                return tuple(map(visit, node))
            if not isinstance(node, Struct) or type(node).__module__ != tree.__name__:
                return node
            if isinstance(node, tree.NamePattern):
                text = node.name.text
                return replace(
                    node, always_binds=text not in self._members and not text[0].isupper()
                )
            copy = type(node)(*map(visit, astuple(node)))
            name = _reference(copy, bound)
            return copy if name is None else self._use(copy, name, group)

        return visit(declaration)

    def _use(self, node: Any, name: tree.Name, group: str) -> Any:
        """Return a node that refers to a top-level `name`, as the instance has it."""
        own = tree.NameExpression(tree.Name(group, name.span), name.span)
        renamed = self._renamed(name)
        match node:
            case tree.NamedType() if name.text in self._types:
                return self._types[name.text]
            case tree.NameExpression() if name.text in self._by_group:
                return tree.CallExpression(renamed, (own,), node.span)
            case tree.CallExpression() if name.text in self._by_group:
                return tree.CallExpression(renamed, (own, *node.arguments), node.span)
            case tree.NameExpression() if (
                self._written.group and name.text == self._service.name.text
            ):
                return tree.IndexExpression(replace(node, name=renamed), (own,), node.span)
            case _:
                return type(node)(*(renamed if part is name else part for part in astuple(node)))


def _is_value(declaration: Importable) -> bool:
    """Whether an expression can use a declaration by its bare name, which a local would hide."""
    if isinstance(declaration, tree.FunctionDeclaration):
        return declaration.kind == "const"
    if isinstance(declaration, tree.DefinitionDeclaration | tree.VariableDeclaration):
        return not declaration.parameters
    return False


def _bound(declaration: object) -> set[str]:
    return {name.text for name in _binders(declaration)}


def _binders(declaration: object) -> Iterator[tree.Name]:
    """Yield the names of the variables, parameters and locals in a declaration."""
    for part in preorder(declaration):
        if isinstance(part, tree.NamePattern | tree.Parameter | tree.VariableDeclaration):
            yield part.name
        elif isinstance(part, tree.Binder):
            yield from part.names


def _reference(node: object, bound: Collection[str]) -> tree.Name | None:
    """Return the name by which a node refers to a top-level declaration, if it does."""
    match node:
        case tree.NameExpression(name=name) if name.text in bound:
            return None
        case (
            tree.NamedType(name=name)
            | tree.NameExpression(name=name)
            | tree.CallExpression(function=name, node=None)
            | tree.CasePattern(name=name)
            | tree.StateName(name=name)
            | tree.FreshExpression(type=name)
            | tree.SentExpression(message=name)
        ):
            return name
        case _:
            return None


def _references(node: object) -> set[str]:
    """Return the top-level names that some declarations refer to."""
    if isinstance(node, tuple):
        return set[str]().union(*map(_references, node))
    bound = _bound(node)
    return {name.text for part in preorder(node) if (name := _reference(part, bound))}


def _declared(file: tree.Protocol) -> set[str]:
    """Return the names that a file declares at the top level, apart from those of claims."""
    found: set[str] = set()
    for one in file.declarations:
        if isinstance(one, Importable):
            found.update(names_of(one))
        elif not isinstance(
            one, tree.ByzantineDeclaration | tree.PropertyDeclaration | tree.ScenarioDeclaration
        ):
            found.add(one.name.text)
    return found
