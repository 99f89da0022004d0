"""Outcomes as a JUnit or SARIF document."""

from collections.abc import Mapping
from pathlib import Path

from accordant.report.ci.outcome import Outcome
from accordant.version import VERSION
lazy from accordant.library.explanations import explanations
lazy from accordant.report.ci.junit import junit
lazy from accordant.report.ci.sarif import Rule, sarif

RULES: Mapping[str, str] = {
    "safety": "A safety property holds in every reachable state.",
    "invariant": "An invariant holds initially, and every action preserves it.",
    "assertion": "An assertion holds whenever its handler reaches it.",
    "fact": "A fact about quorums holds for every number of nodes that the spec allows.",
    "action": "An action preserves every property.",
    "possible": "A goal remains reachable from every reachable state.",
    "eventually": "A liveness property holds in every fair execution.",
    "scenario": "A scenario has a matching execution.",
    "inconsistent": "The assumptions of a spec are consistent.",
    "no_initial_state": "There is an initial state.",
    "vacuity_unknown": "An initial state is found within the time limit.",
    "out_of_time": "Every check ends within the time limit.",
    "dead_action": "Every action is reachable.",
    "on_demand": "A liveness property is checked only when it is named.",
    "unseen_action": "Every action occurs in a small instance or a scenario.",
    "redundant": "An invariant does not follow from the others.",
    "nothing_claimed": "A spec has a claim to check.",
    "contradicted": "The timer delays of a spec satisfy its assumptions.",
    "one_way": "The requested number of different counterexamples is found.",
    "unmet_premise": "The premise of a safety property can hold.",
    "unclaimed": "A claim notices each small edit of the code.",
    "lemma_only": "A claim, and not only a lemma, notices each small edit of the code.",
    "undecided_edit": "It is known whether a claim notices an edit of the code.",
    "unclaimed_output": "A claim mentions each output.",
    "unclaimed_mark": "A comment `# unclaimed: REASON` accepts a finding.",
    "upgrade": "The safety properties hold while a cluster changes its version.",
    "claims": "A spec has a claim to check.",
    "module": "A generated module is up to date.",
    "validation": "Generated code takes only the steps of its model.",
    "proof_check": "The proof checker and the interpreter confirm the verdicts.",
    "invariants": "The inferred invariants prove the safety properties.",
    "exploration": "Instances are explored completely.",
    "conformance": "Every step of the code conforms to the model.",
    "answers": "A cluster responds after the faults have ended.",
    "writes": "No acknowledged write is lost.",
    "deaths": "No node exits unexpectedly.",
    "linearizable": "The client history is linearizable.",
    "usage": "The input of a command is valid.",
    "interrupted": "A command runs to completion.",
}
"""What is judged, by the rule of an outcome; diagnostics go by their codes."""


def document(
    format: str, outcomes: list[Outcome], exit_code: int, subject: str | None, root: Path
) -> str:
    """Return `junit` or `sarif` text. Paths are relative to `root`; `subject` is the main input."""
    if format == "junit":
        return junit(outcomes)

    rules = {name: Rule(title) for name, title in RULES.items()}
    for code, known in explanations().items():
        rules[code] = Rule(known.title, known.plain, known.text)
    return sarif(
        outcomes, version=VERSION, root=root, rules=rules, exit_code=exit_code, subject=subject
    )
