"""What the server offers an editor, said before the compiler is loaded."""

from typing import Final

from lsprotocol import types

VERIFY: Final = "accordant.verify"
CANCEL: Final = "accordant.cancel"
SHOW: Final = "accordant.showExecution"
REPORT: Final = "accordant.openReport"

_Type = types.SemanticTokenTypes
TOKENS: Final = (
    _Type.Namespace,
    _Type.Type,
    _Type.Class,
    _Type.Enum,
    _Type.EnumMember,
    _Type.Struct,
    _Type.Event,
    _Type.Function,
    _Type.Property,
    _Type.Parameter,
    _Type.Variable,
    _Type.Keyword,
    _Type.Comment,
    _Type.String,
    _Type.Number,
)
"""What a word can be; a token's type is the number of one of these."""
LEGEND: Final = types.SemanticTokensLegend(
    [type_.value for type_ in TOKENS], [types.SemanticTokenModifiers.Declaration.value]
)
