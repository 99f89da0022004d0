"""A certificate's evidence in the proof file, where it has more than the prover's unsat core."""

from collections.abc import Iterable, Mapping

from msgspec.structs import replace

from accordant.cache.hints import RECHECK, Hints, Key
from accordant.model.stable_names import by_formula, by_position
from accordant.proofcheck.certificate import Evidence
from accordant.proofcheck.obligations import Obligation


def saved_evidence(hints: Hints, obligations: Iterable[Obligation]) -> dict[str, Evidence]:
    """Return what the file offers, by the names of the obligations."""
    found: dict[str, Evidence] = {}
    for obligation in obligations:
        if (evidence := hints.get(_key(obligation), Evidence)) is not None:
            own = {stable: name for name, stable in _names(obligation).items()}
            found[obligation.name] = _renamed(evidence, own)
    return found


def save_evidence(
    hints: Hints, obligations: Iterable[Obligation], found: Mapping[str, Evidence]
) -> None:
    """Record the evidence for some obligations, which is given by their names."""
    for obligation in obligations:
        if (evidence := found.get(obligation.name)) is not None:
            hints.put(_key(obligation), _renamed(evidence, _names(obligation)))


def _key(obligation: Obligation) -> Key:
    where = obligation.name.removeprefix(f"{obligation.claim} ").removeprefix("in ")
    claim = by_formula(obligation.claim, obligation.formula)
    return where, _assertions(obligation).get(obligation.claim, claim), RECHECK


def _assertions(obligation: Obligation) -> dict[str, str]:
    action = obligation.step.action
    return {} if action is None else by_position(one.name for one in action.assertions)


def _names(obligation: Obligation) -> dict[str, str]:
    """Return the name in the file of each hypothesis."""
    names = {name: by_formula(name, formula) for name, formula in obligation.hypotheses.items()}
    return names | {name: one for name, one in _assertions(obligation).items() if name in names}


def _renamed(evidence: Evidence, names: Mapping[str, str]) -> Evidence:
    return replace(evidence, uses=tuple(names[name] for name in evidence.uses if name in names))
