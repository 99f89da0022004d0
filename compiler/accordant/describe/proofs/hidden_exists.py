"""The words of an invariant that mean an `exists` without saying so, and their other spelling."""

import re
from collections.abc import Iterator
from typing import Final

from accordant.diagnostics import Span
from accordant.model.layout import History
from accordant.model.system import Model
from accordant.model.term import Apply, Implies, Not, Quantified, Term, children

_ARGUMENTS: Final = r"(?:\((?P<arguments>(?:[^()]|\((?:[^()]|\([^()]*\))*\))*)\))?"
_NODE: Final = r"\s+(?:\w|\.|\[[^\]]*\])+"
_NODES: Final = rf"(?P<sender>\s+(?:from|at){_NODE})?(?P<receiver>\s+to{_NODE})?"
_DEFINITION: Final = re.compile(r"^definition (\w+).*(?:\n[ \t].*)*", re.MULTILINE)


def hidden_exists(model: Model) -> Iterator[tuple[str, str]]:
    """Yield the name of each claim that concludes such words, with a sentence about them."""
    layouts = (*model.messages, *model.requests, *model.outputs)
    histories = {one.symbol: one for layout in layouts for one in layout.histories}
    for claim in model.properties:
        for row, hidden in _concluded(claim.formula, is_positive=True):
            if claim.span is not None and row.symbol in histories:
                history = histories[row.symbol]
                for sentence in _quoted(claim.span, history, hidden):
                    yield claim.name, sentence


def _concluded(formula: Term, *, is_positive: bool) -> Iterator[tuple[Apply, set[int]]]:
    """Yield the rows that a formula says exist, each with the columns that it leaves open."""
    if is_positive and isinstance(formula, Quantified) and formula.kind == "exists":
        row = formula.body
        while isinstance(row, Quantified | Implies):  # these name the contents of options
            row = children(row)[-1]
        if isinstance(row, Apply):
            yield row, {n for n, one in enumerate(row.arguments) if one in formula.variables}
    for position, part in enumerate(children(formula)):
        is_denied = isinstance(formula, Not) or (isinstance(formula, Implies) and position == 0)
        yield from _concluded(part, is_positive=is_positive != is_denied)


def _quoted(claim: Span, history: History, hidden: set[int]) -> Iterator[str]:
    """Yield a sentence on the last words that leave these columns open, if there are any."""
    symbol = history.symbol
    nodes = 1 + (history.receiver is not None)
    lacks = 0 in hidden, nodes > 1 and 1 in hidden, any(n >= nodes for n in hidden)
    pattern = re.compile(rf"\b{symbol.kind}\s+{symbol.declared}\b{_ARGUMENTS}{_NODES}")
    definitions = _DEFINITION.finditer(claim.source.text)
    texts = [one[0] for one in definitions if re.search(rf"\b{one[1]}\b", claim.text)]
    for found in reversed([*pattern.finditer("\n".join((*texts, claim.text)))]):
        has_wildcard = bool(re.search(r"\b_\b", found["arguments"] or ""))
        if lacks == (not found["sender"], nodes > 1 and not found["receiver"], has_wildcard):
            sender = "from SENDER" if symbol.kind == "sent" else "at NODE"
            spelled = re.sub(r"\b_\b", "VALUE", found[0].removesuffix(found["receiver"] or ""))
            spelled += f" {sender}" * lacks[0] + (found["receiver"] or " to RECEIVER" * lacks[1])
            yield (
                f"`{_on_one_line(found[0])}` in line {claim.line} hides an `exists`, which is hard "
                f"for the solver. Write `{_on_one_line(spelled)}` with terms for the capitals."
            )
            return


def _on_one_line(text: str) -> str:
    return " ".join(text.split())
