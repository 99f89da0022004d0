"""The wording of what a proof announces while it runs."""

from collections.abc import Callable

from accordant.prove.observer import Exhausted, News, StillOpen
lazy from accordant.describe.proofs.next_line import early_note


def in_words(warn: Callable[[str], None]) -> Callable[[News], None]:
    """Return an observer's `announce` that passes a note on to `warn`."""
    return lambda news: warn(_note(news))


def _note(news: News) -> str:
    match news:
        case Exhausted(claims, seconds):
            return (
                f"note: inference has run out of candidates for {', '.join(sorted(claims))}. Only "
                f"the search for a bug goes on, for up to {seconds:.0f} s; `--search` shortens it."
            )
        case StillOpen(model, obligation, part):
            return early_note(model, obligation, part)
    return news
