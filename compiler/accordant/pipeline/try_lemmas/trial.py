"""Verifying a spec with candidate lemmas.

Every verdict is that of `verify` on the spec with the candidates appended, so nothing here is
trusted. In particular, what rests on an unproved candidate is not proved.
"""

from collections.abc import Sequence

from accordant.deadline import Deadline
from accordant.describe.proofs.verify import verification
from accordant.describe.tried_lemmas import tried
from accordant.document.lemmas import Tried
from accordant.document.proofs import Verification
from accordant.frontend import Compiled
from accordant.model.claims import assertions_of
from accordant.options.settings import LemmaSettings, VerifySettings
from accordant.pipeline import report_on
from accordant.pipeline.context import Call
from accordant.pipeline.try_lemmas.candidates import Candidate, with_candidates
from accordant.prove.obligations import Observer


def try_lemmas(
    one: Compiled,
    candidates: Sequence[Candidate],
    settings: LemmaSettings,
    call: Call,
    *,
    with_claims: bool = True,
) -> tuple[list[Tried], Verification]:
    """Return a verdict on each candidate, and the report on the spec with those that may be true.

    `with_claims`: the spec's own claims are verified too, and not only as far as lemmas need them.
    """
    deadline, verdicts = Deadline(settings.timeout), dict[str, Tried]()
    # A false lemma is a hypothesis of the other steps, so they are tried again without it.
    while True:
        whole = with_candidates(one, candidates)
        names = [lemma.name for lemma in candidates if lemma.is_claim]
        claims = [fact.name for fact in whole.model.facts]
        claims += (claim.name for claim in (*whole.model.properties, *assertions_of(whole.model)))
        chosen = VerifySettings(
            only=tuple(dict.fromkeys(claims) if with_claims else names),
            quick=settings.quick,
            infer=False,
            search=settings.search,
            timeout=deadline.remaining,
            jobs=settings.jobs,
            cache=settings.cache,
        )
        report = report_on(whole, chosen, None, Observer(call.advance), stops_at_bugs=False)
        document = verification(report, one.source.path)
        verdicts |= {name: tried(document, name, names) for name in names}
        refuted = {name for name in names if verdicts[name].status == "refuted"}
        kept = [lemma for lemma in candidates if lemma.name not in refuted]
        is_decided = all(claim.status in ("proved", "refuted") for claim in document.properties)
        has_more = any((len(refuted) < len(names), with_claims and one.model.properties))
        if len(kept) == len(candidates) or is_decided or not has_more or deadline.remaining <= 0:
            return [*verdicts.values()], document
        candidates = kept
