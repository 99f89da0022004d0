"""Python's limits on the nesting of a module, as errors in the spec."""

import re
from collections.abc import Callable
from functools import wraps
from typing import Concatenate, Final, cast

from accordant.diagnostics.too_deep import too_deep
from accordant.typecheck.tree import checked

_DEEP_LINE: Final = "\n" + " " * 4 * 20
"""Python allows 20 nested loops and 100 levels of indentation. Most modules have no such line."""

_INLINED: Final = re.compile(r"\b(?:all|any|tuple|list|set)\(")
"""Python compiles a generator in such a call twice, so nested ones take exponential time."""

_MESSAGE: Final = "the generated code would be nested more deeply than Python allows"


def within_limits[**P](
    emit: Callable[Concatenate[checked.Protocol, P], str],
) -> Callable[Concatenate[checked.Protocol, P], str]:
    """Make a function that writes a module raise `SpecError` if Python could not load that."""

    @wraps(emit)
    def limited(protocol: checked.Protocol, *arguments: P.args, **options: P.kwargs) -> str:
        try:
            text = emit(protocol, *arguments, **options)
            if _DEEP_LINE in text:
                compile(_INLINED.sub(r"_\g<0>", text), "module", "exec", dont_inherit=True)
        except RecursionError:
            raise too_deep(protocol, _MESSAGE) from None
        except SyntaxError as error:
            if not error.msg.startswith("too many "):  # any other is a bug in the generator
                raise
            raise too_deep(protocol, _MESSAGE) from None
        return text

    return cast(Callable[Concatenate[checked.Protocol, P], str], limited)
