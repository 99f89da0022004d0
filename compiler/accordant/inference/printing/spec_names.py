"""The names that a spec declares, which inferred declarations and their variables must avoid."""

from __future__ import annotations

import re

from accordant.model.system import Model

_DECLARATION = re.compile(r"^(?:(?:enum|union)\b(.*(?:\n\s.*)*)|[a-z]+\s+(\w+))", re.MULTILINE)
_REMARK = re.compile(r'""".*?"""|#[^\n]*', re.DOTALL)


def spec_words(model: Model, *imported: str) -> frozenset[str]:
    """Return every word in the code of a spec and its imports; a new top-level name avoids them."""
    spans = (*(p.span for p in model.properties), *(action.span for action in model.actions))
    texts = {span.source.text for span in spans if span is not None} | {*imported}
    words = (word for text in texts for word in re.findall(r"\w+", _REMARK.sub(" ", text)))
    return declared_names(model).union(words)


def declared_names(model: Model) -> frozenset[str]:
    """Return the top-level names of the spec and the members of its enums and unions.

    They are read from its text, since lowering drops definitions and records.
    """
    spans = (*(p.span for p in model.properties), *(action.span for action in model.actions))
    text = next((span.source.text for span in spans if span is not None), "")
    names = {p.name for p in model.properties} | {fact.name for fact in model.facts}
    names |= {declared.sort.name for declared in model.sorts}  # these may be imported
    names |= {member for members in model.enums.values() for member in members}
    for members, name in _DECLARATION.findall(_REMARK.sub(" ", text)):
        names.update(re.findall(r"\w+", members or name))
    return frozenset(names)
