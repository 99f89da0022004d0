"""Gives the bound variables of a spec other names, so that those of claims and handlers clash."""

import re

from accordant.diagnostics import SpecError

from tests.compiling import model_of

GENERATED = ("node", "sender", "halting", "row", "value", "key", "a", "i", "k", "m", "n", "q", "x")
"""Names that the compiler gives to variables of its own."""

_BLOCK = re.compile(
    r"(?m)^(?=[a-z]|    (?:(?:async )?on|operation|procedure|every|durable|timer|invariant) )"
)
_BINDERS = (
    r"\b(?:forall|exists|for|let|pick|first) ([a-z_][\w, ]*?)(?::| in | =)",
    r"\{(\w+) in ",
    r"\bon (?:request |timeout )?\w+\(([\w, ]+)\)",
)


def _bound(block):
    lists = (names for binder in _BINDERS for names in re.findall(binder, block))
    return sorted({name.strip() for names in lists for name in names.split(",")} - {"_"})


def renamed(text, rng):
    """Return a spec with the same meaning, in which all blocks draw from the same few names."""
    blocks = _BLOCK.split(re.sub(r"(?m)#.*$", "", text))
    written = sorted({name for block in blocks for name in _bound(block)})
    names = [one for one in GENERATED if one not in written]
    rng.shuffle(names)
    for index, block in enumerate(blocks):
        bound = _bound(block)
        free = [one for one in names if one not in re.findall(r"\w+", block)]
        for name, new in zip(rng.sample(bound, len(bound)), free, strict=False):
            before = blocks[index]
            blocks[index] = re.sub(rf"(?<![\w.]){name}\b", new, before)
            try:
                model_of("".join(blocks))
            except SpecError:  # the name is also a field's, or the new one a variable's
                blocks[index] = before
    return "".join(blocks)
