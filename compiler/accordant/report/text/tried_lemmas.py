"""The text of `try-lemmas`."""

from collections.abc import Iterable, Iterator

from accordant.document.lemmas import LemmaTrial, Tried
from accordant.report.text.layout import WIDTH, wrapped


def verdict_lines(verdicts: Iterable[Tried]) -> Iterator[str]:
    """Yield each verdict, with its execution or its step."""
    for one in verdicts:
        yield f"{one.name}: {one.status}"
        yield from (f"  {line}" for line in one.text)


def trial_lines(document: LemmaTrial) -> Iterator[str]:
    """Yield the verdicts on the lemmas and the claims, what to do next, and the whole verdict."""
    yield from verdict_lines(document.lemmas)
    if document.claims:
        yield from ("", "The spec's claims, with these lemmas:")
    for claim in document.claims:
        if claim.status == "proved" and claim.needs:
            yield f"{claim.name}: proved, using {', '.join(claim.needs)}"
        else:
            yield from verdict_lines([claim])
    yield from (f"error: {problem}" for problem in document.problems)
    yield from ("", *wrapped(f"Next: {_next(document)}", WIDTH))
    proved = [
        f"{sum(one.status == 'proved' for one in verdicts)} of {len(verdicts)} {title}"
        for title, verdicts in (("lemmas", document.lemmas), ("claims", document.claims))
    ]
    yield f"{document.status}: {' and '.join(proved)} are proved; the file is unchanged"


def _next(document: LemmaTrial) -> str:
    claims = {claim.status for claim in document.claims}
    proved = ", ".join(one.name for one in document.lemmas if one.status == "proved")
    if "refuted" in claims:
        return "the spec violates a claim of its own, so no lemma can help. Run `accordant verify`."
    if document.problems or "vacuous" in claims:
        return "run `accordant verify`, which says what else is wrong with the spec."
    if claims <= {"proved"} and proved:
        return f"add {proved} to the spec, and run `accordant verify`."
    keep = f"add {proved} to the spec. " if proved else ""
    statuses = claims | {one.status for one in document.lemmas}
    if "not inductive" in statuses:
        return f"{keep}Say in a further lemma why the state before a failing step cannot happen."
    if "unknown" in statuses:
        return (
            f"{keep}What is unknown may still hold. `--no-quick` and `--timeout` allow more work. "
            "If that does not help, `accordant verify` names the step that needs an `assert`."
        )
    return "the spec needs none of these lemmas. Run `accordant verify`."
