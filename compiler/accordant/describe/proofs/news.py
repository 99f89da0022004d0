"""The wording of what a proof announces while it runs."""

from collections.abc import Callable

from accordant.prove.obligations import News
lazy from accordant.describe.proofs.next_line import early_note


def in_words(warn: Callable[[str], None]) -> Callable[[News], None]:
    """Return an observer's `announce` that passes a note on to `warn`."""
    return lambda news: warn(_note(news))


def _note(news: News) -> str:
    return news if isinstance(news, str) else early_note(*news)
