"""The names that a spec declares, which inferred declarations and their variables must avoid."""

import re

from accordant.model.system import Model

_DECLARATION = re.compile(r"^(?:(?:enum|union)\b(.*(?:\n\s.*)*)|[a-z]+\s+(\w+))", re.MULTILINE)
_REMARK = re.compile(r'""".*?"""|#[^\n]*', re.DOTALL)


def _code(model: Model, *texts: str) -> str:
    """Return the text of a spec and its imports, without comments and docstrings."""
    spans = [*(p.span for p in model.properties), *(action.span for action in model.actions)]
    spans += model.imports.files
    every = dict.fromkeys((*texts, *(span.source.text for span in spans if span is not None)))
    return "\n".join(_REMARK.sub(" ", text) for text in every)


def spec_words(model: Model, *texts: str) -> frozenset[str]:
    """Return every word in the code of a spec and its imports; a new top-level name avoids them."""
    return declared_names(model).union(re.findall(r"\w+", _code(model, *texts)))


def declared_names(model: Model) -> frozenset[str]:
    """Return the top-level names of a spec and its imports, and the members of enums and unions.

    They are read from the text, since lowering drops definitions and records.
    """
    names = {p.name for p in model.properties} | {fact.name for fact in model.facts}
    names |= {declared.sort.name for declared in model.sorts}
    names |= {member for members in model.enums.values() for member in members}
    for members, name in _DECLARATION.findall(_code(model)):
        names.update(re.findall(r"\w+", members or name))
    return frozenset(names)
