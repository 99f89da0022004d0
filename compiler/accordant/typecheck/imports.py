"""`import`: types, functions, constants and definitions from other files.

Imported declarations are checked as part of the importing spec, and keep their own source for
diagnostics. Only those that the spec uses, directly or not, are taken, so a library adds nothing
else to the model.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TypeAlias, TypeGuard

from msgspec.structs import replace

from accordant.diagnostics import Code, Diagnostics, Source, Span, SpecError
from accordant.syntax import load, parse, tree
from accordant.typecheck import builtins
from accordant.typecheck.mentions import mentions
from accordant.typecheck.suggestions import suggest

_Importable: TypeAlias = (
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
_LONGEST_CHAIN = 100
_BUILT_IN = frozenset((*builtins.NAMES, "int"))


@dataclass(frozen=True, slots=True)
class Resolved:
    """A spec with its imported declarations first.

    `files` are all that were read, each with the spec's own `import` that leads to it.
    """

    protocol: tree.Protocol
    files: dict[Source, Span]


def resolve(
    protocol: tree.Protocol, source: Source, diagnostics: Diagnostics, known: Sequence[Source] = ()
) -> Resolved:
    """Read what a spec imports. Files among `known` are not read again."""
    if not protocol.imports:
        return Resolved(protocol, {})
    loader = _Loader(diagnostics, known)
    used = _needed(loader.offered(protocol, source), mentions(protocol))
    declarations = (*used, *protocol.declarations)
    built_in = {name: d for d in used for name in mentions(d) if name in loader.built_in[id(d)]}
    for other in declarations:
        if _is_importable(other) and (user := built_in.get(other.name.text)):
            diagnostics.error(
                Code.DUPLICATE_NAME,
                f"`{other.name.text}` would replace the built-in that the imported "
                f"`{user.name.text}` uses",
                other.name.span,
                "give it another name",
            )
    return Resolved(replace(protocol, declarations=declarations), loader.files)


def imported(source: Source) -> tuple[Source, ...]:
    """Return the files that a spec imports, directly or not, as far as they can be read."""
    protocol = parse(source, Diagnostics()) if "import" in source.text else None
    return () if protocol is None else tuple(resolve(protocol, source, Diagnostics()).files)


def _is_importable(declaration: tree.Declaration) -> TypeGuard[_Importable]:
    if isinstance(declaration, tree.VariableDeclaration):
        return declaration.kind == "const"
    return isinstance(declaration, _Importable)


def _names(declaration: _Importable) -> list[str]:
    if isinstance(declaration, tree.EnumDeclaration | tree.UnionDeclaration):
        return [name.text for name in (declaration.name, *declaration.members)]
    return [declaration.name.text]


def _needed(offered: Sequence[_Importable], names: Iterable[str]) -> list[_Importable]:
    """Return the declarations of `names`, and all that these mention, in their order."""
    wanted, taken = set(names), set[int]()
    while more := [d for d in offered if id(d) not in taken and wanted.intersection(_names(d))]:
        taken.update(map(id, more))
        wanted.update(mentions(tuple(more)))
    return [declaration for declaration in offered if id(declaration) in taken]


class _Loader:
    def __init__(self, diagnostics: Diagnostics, known: Sequence[Source]) -> None:
        self.files: dict[Source, Span] = {}
        self.built_in: dict[int, frozenset[str]] = {}  # in the file of each declaration
        self._diagnostics = diagnostics
        self._known = {source.path: source for source in known}
        self._exports: dict[str, list[_Importable] | None] = {}  # by real path
        self._open: list[tuple[Source, tree.Import]] = []

    def offered(self, protocol: tree.Protocol, source: Source) -> list[_Importable]:
        """Return what the imports of a file make available, each declaration once."""
        found: dict[int, _Importable] = {}
        for one in protocol.imports:
            self._open.append((source, one))
            exports = self._exported(source, one)
            self._open.pop()
            if exports is not None:
                found |= {id(d): d for d in self._selected(one, exports)}
        return list(found.values())

    def _selected(self, one: tree.Import, exports: list[_Importable]) -> list[_Importable]:
        known = [name for declaration in exports for name in _names(declaration)]
        for name in one.names:
            if name.text not in known:
                self._diagnostics.error(
                    Code.BAD_IMPORT,
                    f"`{'.'.join(one.path)}` has no type, function, constant or definition "
                    f"`{name.text}`",
                    name.span,
                    suggest(name.text, known) or "roles, messages and properties can't be imported",
                )
        return _needed(exports, (name.text for name in one.names)) if one.names else exports

    def _exported(self, importer: Source, one: tree.Import) -> list[_Importable] | None:
        """Return what a file declares and imports; None after an error."""
        path = Path(importer.path).parent.joinpath(*one.path).with_suffix(".accord")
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

    def _read(self, path: Path, one: tree.Import) -> list[_Importable] | None:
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
        visible = [*self.offered(protocol, source), *own]
        built_in = _BUILT_IN.difference(*map(_names, visible))
        self.built_in.update({id(declaration): built_in for declaration in own})
        return visible
