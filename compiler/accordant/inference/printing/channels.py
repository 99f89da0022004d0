"""Which of the relations of a message a formula of the language refers to."""

from collections.abc import Iterator, Sequence

from accordant.inference.language import ANY
from accordant.model.layout import History, SignatureLayout


def has_other_receivers(signature: SignatureLayout, history: History) -> bool:
    """Whether the same role also sends the message to a role other than that of a broadcast."""
    return any(
        other.sender == history.sender and other.broadcast_to != history.broadcast_to
        for other in signature.histories
    )


def meant(signature: SignatureLayout, like: History, row: Sequence[str]) -> Iterator[History]:
    """Yield the relations that a record may be in: `like` one, wherever the `row` is not `ANY`."""
    options = (
        text for field, text in zip(signature.fields, row[2:], strict=False) if field.optional
    )
    said = [place for place, text in enumerate((*row[:2], *options)) if text != ANY]

    def form(history: History) -> list[object]:
        whole = (history.sender, history.receiver or history.broadcast_to, *history.present)
        return [whole[place] for place in said]

    return (history for history in signature.histories if form(history) == form(like))
