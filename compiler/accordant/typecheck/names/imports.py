"""`import`: types, functions, constants, definitions and services from other files.

Imported declarations are checked as part of the importing spec, and keep their own source for
diagnostics. Only those that the spec uses, directly or not, are taken, so a library adds nothing
else to the model. `syntax/library_services.py` copies the services.
"""

import os
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple, TypeGuard

from msgspec.structs import replace

from accordant.diagnostics import Code, Diagnostics, Label, Source, Span, SpecError
from accordant.syntax import load, parse, tree
from accordant.syntax.library_files import imported_path
from accordant.syntax.library_services import (
    Importable,
    Library,
    Offer,
    libraries,
    names_of,
    offers,
    with_services,
)
from accordant.typecheck.names.declarations import Declarations, Declared, kind_of
from accordant.typecheck.names.mentions import mentions, names
from accordant.typecheck.names.suggestions import suggest
from accordant.typecheck.values import builtins

_LONGEST_CHAIN = 100
_BUILT_IN = frozenset((*builtins.NAMES, "int"))


@dataclass(frozen=True, slots=True)
class Resolved:
    """A spec with its imported declarations first.

    `files` are all that were read, each with the spec's own `import` that leads to it. `private`
    are their declarations that give a value and can't be imported, by path and name.
    """

    protocol: tree.Protocol
    files: dict[Source, Span]
    private: dict[tuple[str, str], Declared] = field(default_factory=dict)


def resolve(
    protocol: tree.Protocol, source: Source, diagnostics: Diagnostics, known: Sequence[Source] = ()
) -> Resolved:
    """Read what a spec imports. Files among `known` are not read again."""
    if not protocol.imports:
        return Resolved(protocol, {})
    loader = _Loader(diagnostics, known)
    offered, services = loader.offered(protocol, source)
    used = _needed(offered, mentions(protocol))
    protocol, shared = with_services(protocol, services, diagnostics)
    declarations = (*{id(d): d for d in (*used, *shared)}.values(), *protocol.declarations)
    built_in = {
        name.text: d
        for d in declarations
        if not isinstance(d, tree.ByzantineDeclaration)
        for name in names(d)
        if name.text in loader.built_in.get(name.span.source.path, ())
    }
    for other in declarations:
        if _is_importable(other) and (user := built_in.get(other.name.text)):
            diagnostics.error(
                Code.DUPLICATE_NAME,
                f"`{other.name.text}` would replace the built-in that the imported "
                f"`{user.name.text}` uses",
                other.name.span,
                "give it another name",
            )
    return Resolved(replace(protocol, declarations=declarations), loader.files, loader.private)


def check_captures(resolved: Resolved, declarations: Declarations, found: Diagnostics) -> None:
    """Report the names in imported code that mean something `private` in their own file.

    The checker has taken another file's declaration of that name for it.
    """
    uses = {(use.span.source.path, use.text): use for use in declarations.across_files.values()}
    for key, use in uses.items():
        if (meant := resolved.private.get(key)) is not None:
            file = Path(use.span.source.path).name
            found.error(
                Code.DUPLICATE_NAME,
                f"`{use.text}` would replace {kind_of(meant)} of {file}, which imported code uses",
                declarations.names[use.text].name.span,
                f"{kind_of(meant)} can't be imported: declare it only here, or pass the value as "
                "an argument",
                (Label(meant.name.span, "declared here"), Label(use.span, "and used here")),
            )


def imported(source: Source) -> tuple[Source, ...]:
    """Return the files that a spec imports, directly or not, as far as they can be read."""
    protocol = parse(source, Diagnostics()) if "import" in source.text else None
    return () if protocol is None else tuple(resolve(protocol, source, Diagnostics()).files)


def _is_importable(declaration: tree.Declaration) -> TypeGuard[Importable]:
    if isinstance(declaration, tree.VariableDeclaration):
        return declaration.kind == "const"
    return isinstance(declaration, Importable)


def _is_private(declaration: tree.Declaration) -> TypeGuard[Declared]:
    """Whether it is a parameter, setting, question or ghost.

    Roles, messages and outputs are not: imported code speaks of the spec's own by their names.
    """
    if isinstance(declaration, tree.SignatureDeclaration):
        return declaration.kind == "ask"
    if isinstance(declaration, tree.VariableDeclaration):
        return declaration.kind == "ghost"
    return isinstance(declaration, tree.ParameterDeclaration)


def _needed(offered: Sequence[Importable], names: Iterable[str]) -> list[Importable]:
    """Return the declarations of `names`, and all that these mention, in their order."""
    wanted, taken = set(names), set[int]()
    while more := [d for d in offered if id(d) not in taken and wanted.intersection(names_of(d))]:
        taken.update(map(id, more))
        wanted.update(mentions(tuple(more)))
    return [declaration for declaration in offered if id(declaration) in taken]


class _Exports(NamedTuple):
    """What a file declares and imports, and its own services."""

    declarations: list[Importable]
    services: dict[str, Library]


class _Loader:
    def __init__(self, diagnostics: Diagnostics, known: Sequence[Source]) -> None:
        self.files: dict[Source, Span] = {}
        self.built_in: dict[str, frozenset[str]] = {}  # in each file, by its path
        self.private: dict[tuple[str, str], Declared] = {}
        self._diagnostics = diagnostics
        self._known = {source.path: source for source in known}
        self._exports: dict[str, _Exports | None] = {}  # by real path
        self._open: list[tuple[Source, tree.Import]] = []

    def offered(
        self, protocol: tree.Protocol, source: Source
    ) -> tuple[list[Importable], list[Offer]]:
        """Return what the imports of a file make available, each declaration once."""
        found: dict[int, Importable] = {}
        services: list[Offer] = []
        for one in protocol.imports:
            self._open.append((source, one))
            exports = self._exported(source, one)
            self._open.pop()
            if exports is not None:
                found |= {id(d): d for d in self._selected(one, exports)}
                services += offers(one, exports.services)
        return list(found.values()), services

    def _selected(self, one: tree.Import, file: _Exports) -> list[Importable]:
        exports = file.declarations
        known = [name for declaration in exports for name in names_of(declaration)]
        known += file.services
        for name in one.names:
            if name.text not in known:
                self._diagnostics.error(
                    Code.BAD_IMPORT,
                    f"`{'.'.join(one.path)}` has no type, function, constant, definition or "
                    f"service `{name.text}`",
                    name.span,
                    suggest(name.text, known)
                    or "roles, messages and properties can't be imported, and a service only "
                    "from a file that has its operations",
                )
        return _needed(exports, (name.text for name in one.names)) if one.names else exports

    def _exported(self, importer: Source, one: tree.Import) -> _Exports | None:
        """Return what a file declares and imports; None after an error."""
        path = imported_path(importer, one, self._known)
        real = os.path.realpath(path)
        chain = [os.path.realpath(source.path) for source, _ in self._open]
        if real in chain:
            circle = [*(source.path for source, _ in self._open[chain.index(real) :]), str(path)]
            self._diagnostics.error(
                Code.BAD_IMPORT,
                f"import cycle: {' imports '.join(Path(file).name for file in circle)}",
                one.span,
                "move the declarations that they share into a file of their own",
            )
            return None
        if len(chain) > _LONGEST_CHAIN:
            self._diagnostics.error(
                Code.BAD_IMPORT,
                f"more than {_LONGEST_CHAIN} files import each other in a chain",
                one.span,
                "merge some of the files, or let the spec import them directly",
            )
            return None
        if real not in self._exports:
            self._exports[real] = self._read(path, one)
        return self._exports[real]

    def _read(self, path: Path, one: tree.Import) -> _Exports | None:
        try:
            source = self._known.get(str(path)) or load(path)
        except SpecError as error:
            (problem,) = error.diagnostics
            help_ = "leave out `.accord`" if one.path[-1] == "accord" else problem.help
            self._diagnostics.error(Code.BAD_IMPORT, problem.message, one.span, help_)
            return None
        self.files[source] = self._open[0][1].span
        syntax = Diagnostics()
        protocol = parse(source, syntax)
        self._diagnostics.items += syntax.items
        if protocol is None or syntax.has_errors:
            return None
        own = [d for d in protocol.declarations if _is_importable(d)]
        visible = [*self.offered(protocol, source)[0], *own]
        self.built_in[source.path] = _BUILT_IN.difference(*map(names_of, visible))
        private = filter(_is_private, protocol.declarations)
        self.private |= {(source.path, d.name.text): d for d in private}
        return _Exports(visible, libraries(protocol, visible))
