"""Claims about which inference finds no lemmas."""

from collections.abc import Iterator

from accordant.describe.spellings.spelling import Spelling
from accordant.typecheck.tree import checked, walk
from accordant.typecheck.tree.checked import Protocol


def missing_ghosts(protocol: Protocol) -> Iterator[Spelling]:
    """Yield where a claim asks about the past in a way that no variable records.

    `not repeated(…)` is left out, since its proof only needs to know what has happened once.
    """
    nodes = [node for claim in protocol.properties for node in walk.everything(claim.body)]
    negations = (node for node in nodes if isinstance(node, checked.Not))
    denied = [part for node in negations for part in walk.conjuncts(node.operand)]
    advice = (
        "inference finds no lemmas with `before` or `repeated`. If the proof needs one, write it "
        "yourself: an `invariant` can use both. Or let the step of the later event note in a "
        "`ghost` whether the earlier one has happened, and state the claim about that ghost."
    )
    for node in nodes:
        if isinstance(node, checked.Recalled) and (len(node.events) > 1 or node not in denied):
            yield Spelling(node.span, advice)
