"""The lemmas of the last run on a file, which the next run tries first, also after an edit.

They are only hints: the edited spec is compiled with them and verified like any other. The
obligations that failed are kept too. They are the likeliest to fail again, so they come first.
"""

import os
import re
from collections.abc import Sequence, Set
from dataclasses import replace
from functools import lru_cache, partial

from msgspec import Struct, structs

from accordant.cache import Cache, key_of
from accordant.frontend import Compiled
from accordant.model.claims import names_of
from accordant.model.stable_names import by_position
from accordant.model.system import Model
from accordant.model.term import Term
from accordant.pipeline.proof.lemmas import with_those_that_compile
from accordant.prove.lemmas import Declaration
from accordant.verdict import Key, Proved, Report

_NAME = re.compile(r"\w+")


class LastRun(Struct, frozen=True):
    """The `lemmas` that a run has proved. `claims` is a digest of the properties that it had.

    `inferred`: they are from inference, and not all read off the code.
    `sufficed`: they completed the proof. `names`: those of the spec's variables, types and so on.
    """

    lemmas: tuple[Declaration, ...] = ()
    claims: str = ""
    inferred: bool = False
    sufficed: bool = False
    names: frozenset[str] = frozenset()

    def has_claims_of(self, one: Compiled) -> bool:
        """Whether only the code of a spec has changed since."""
        return self.claims == _claims(one)


def recall(one: Compiled, cache: Cache | None) -> LastRun:
    """Return what is recorded for the file of a spec. The lemmas follow a change of one name."""
    found = None if cache is None else cache.get(_key(one), LastRun)
    if found is None:
        return LastRun()
    names = _names(one)
    match [*found.names - names], [*names - found.names]:
        case [old], [new]:
            lemmas = tuple(_renamed(lemma, old, new) for lemma in found.lemmas)
            return structs.replace(found, lemmas=lemmas)
    return found


def of_saved(one: Compiled, lemmas: tuple[Declaration, ...]) -> LastRun:
    """Return the record that the lemmas of a proof file stand for."""
    inferred = not all(lemma.derived for lemma in lemmas)
    return LastRun(lemmas, inferred=inferred, sufficed=True, names=_names(one))


def _renamed(lemma: Declaration, old: str, new: str) -> Declaration:
    rename = partial(_NAME.sub, lambda word: new if word[0] == old else word[0])
    return replace(lemma, text=rename(lemma.text), term=rename(lemma.term))


def record(
    one: Compiled,
    cache: Cache | None,
    lemmas: Sequence[Declaration],
    *,
    inferred: bool,
    sufficed: bool = True,
) -> None:
    """Record the lemmas of a run. Those of a failed one do not replace a whole proof."""
    if cache is not None and (sufficed or not recall(one, cache).sufficed):
        cache.put(_key(one), LastRun(tuple(lemmas), _claims(one), inferred, sufficed, _names(one)))


def record_failures(one: Compiled, cache: Cache | None, report: Report) -> None:
    """Record the obligations that a run has not proved, if it or the one before had any."""
    failed = [r.obligation.key for r in report.obligations if not isinstance(r.verdict, Proved)]
    if cache is not None and (failed or failed_obligations(one, cache)):
        cache.put(f"failures of {_key(one)}", failed)


def failed_obligations(one: Compiled, cache: Cache | None) -> frozenset[Key]:
    """Return the obligations that the last run on a file did not prove."""
    found = None if cache is None else cache.get(f"failures of {_key(one)}", list[Key])
    return frozenset(found or ())


def record_proved(model: Model, cache: Cache | None, names: Set[str]) -> None:
    """Record that the cache has proofs of some claims, so that nobody searches for their bugs."""
    if cache is not None and names and not names <= (known := proved_claims(model, cache)):
        stable = _stable_names(model)
        cache.put(_proved_key(model), [stable[name] for name in stable if name in known | names])


def proved_claims(model: Model, cache: Cache | None) -> frozenset[str]:
    """Return the claims of this very model that an earlier run has proved."""
    stored = (cache and cache.get(_proved_key(model), set[str])) or ()
    return frozenset(name for name, stable in _stable_names(model).items() if stable in stored)


def _stable_names(model: Model) -> dict[str, str]:
    return by_position(names_of(model))


@lru_cache(maxsize=1)
def _proved_key(model: Model) -> str:
    return key_of("proved claims", model.without_instances)


def earlier_formulas(one: Compiled, cache: Cache | None) -> tuple[Term, ...]:
    """Return what the inferred lemmas of the last run say about the spec as it is now."""
    last = recall(one, cache)
    if not last.inferred:
        return ()
    spec, lemmas = with_those_that_compile(one, [*last.lemmas])
    names = {lemma.name for lemma in lemmas}
    return tuple(claim.formula for claim in spec.model.properties if claim.name in names)


def _key(one: Compiled) -> str:
    return key_of("last run", os.path.abspath(one.source.path), one.model.name)


def _names(one: Compiled) -> frozenset[str]:
    declared = [symbol.declared for symbol in one.model.symbols]
    declared += (declaration.sort.name for declaration in one.model.sorts)
    return frozenset(_NAME.findall(" ".join(declared)))


def _claims(one: Compiled) -> str:
    return key_of([claim.formula for claim in one.model.properties])
