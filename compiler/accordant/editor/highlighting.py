"""Semantic highlighting: each word by what it refers to, which no pattern of letters can tell."""

import re
from collections.abc import Iterator
from typing import Final

from lsprotocol import types

from accordant.editor.analysis import Analysis
from accordant.editor.capabilities import TOKENS
from accordant.editor.entities import Kind
from accordant.syntax.words import WORD_TYPES
from accordant.typecheck.values.builtins import BUILTINS

_Type = types.SemanticTokenTypes
_KINDS: Final = {
    Kind.PROTOCOL: _Type.Namespace,
    Kind.TYPE: _Type.Type,
    Kind.ENUM: _Type.Enum,
    Kind.MEMBER: _Type.EnumMember,
    Kind.RECORD: _Type.Struct,
    Kind.UNION: _Type.Enum,
    Kind.CASE: _Type.EnumMember,
    Kind.FIELD: _Type.Parameter,
    Kind.MESSAGE: _Type.Event,
    Kind.REQUEST: _Type.Event,
    Kind.OUTPUT: _Type.Event,
    Kind.QUESTION: _Type.Function,
    Kind.PARAMETER: _Type.Variable,
    Kind.QUORUM: _Type.Type,
    Kind.DEFINITION: _Type.Function,
    Kind.FUNCTION: _Type.Function,
    Kind.PROCEDURE: _Type.Function,
    Kind.CONSTANT: _Type.Variable,
    Kind.PROPERTY: _Type.Function,
    Kind.ROLE: _Type.Class,
    Kind.OBJECT: _Type.Class,
    Kind.SERVICE: _Type.Class,
    Kind.OPERATION: _Type.Function,
    Kind.VARIABLE: _Type.Property,
    Kind.GHOST: _Type.Property,
    Kind.TIMER: _Type.Event,
    Kind.STATE: _Type.EnumMember,
    Kind.SCENARIO: _Type.Function,
    Kind.LOCAL: _Type.Variable,
}
_NUMBERS: Final = {type_: number for number, type_ in enumerate(TOKENS)}
_DECLARATION: Final = 1

_PHRASE: Final = re.compile(
    r"^(?P<a>upgrades?)(?= +(?:invariant|from)\b)|^ *on +(?P<b>upgrade|rollback)(?=:)"
    r"|^const [^=#\n]*:[^=#\n]*[\w)] +(?P<c>default)\b|^ +(?P<d>public)(?= +operation\b)",
    re.MULTILINE,
)
"""The words that are keywords only in a phrase."""

_PART: Final = re.compile(r'(?P<doc>"""[\s\S]*?(?:"""|\Z))|(?P<comment>#[^\n]*)|(?P<word>\w+)')


def highlighted(analysis: Analysis) -> list[int]:
    """Return the tokens of a text, five numbers each, as the protocol has them."""
    numbers: list[int] = []
    before_line, before = 1, 0
    text = analysis.text
    for line, column, length, kind, modifiers in _tokens(analysis):
        start = text.position((line, column)).character
        units = text.position((line, column + length)).character - start
        if line != before_line:
            before = 0
        numbers += (line - before_line, start - before, units, _NUMBERS[kind], modifiers)
        before_line, before = line, start
    return numbers


def _tokens(analysis: Analysis) -> Iterator[tuple[int, int, int, _Type, int]]:
    """Yield line, column, length, type and modifiers of each token."""
    text = analysis.text
    names = {} if analysis.declarations is None else analysis.declarations.uses.names
    built_in = {} if analysis.declarations is None else analysis.declarations.uses.words
    phrases = {found.start(found.lastgroup or 0) for found in _PHRASE.finditer(text.source.text)}
    for part in _PART.finditer(text.source.text):
        line, column = text.place_at(part.start())
        if part.lastgroup == "comment":
            yield line, column, len(part[0]), _Type.Comment, 0
        elif part.lastgroup == "doc":
            for number, piece in enumerate(part[0].split("\n")):
                if piece:
                    yield line + number, 1 if number else column, len(piece), _Type.String, 0
        else:
            use = names.get((line, column))
            own = analysis.entities.get((line, column))
            entity = own if use is None else analysis.declared_at(use.declared)
            if entity is not None:
                modifiers = _DECLARATION if entity is own else 0
                yield line, column, len(part[0]), _KINDS[entity.kind], modifiers
            elif part[0].isdecimal():
                yield line, column, len(part[0]), _Type.Number, 0
            elif part[0].upper() in WORD_TYPES or part.start() in phrases:
                yield line, column, len(part[0]), _Type.Keyword, 0
            elif part[0] in BUILTINS and (line, column) in built_in:
                yield line, column, len(part[0]), _Type.Function, 0
