"""The report of `verify` as text."""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from itertools import groupby
from textwrap import shorten
from typing import Final

from accordant.document.common import Execution
from accordant.document.proofs import (
    Assumption,
    Counterexample,
    Fact,
    Linearizability,
    ModelChecked,
    Obligation,
    Property,
    Scenario,
    Verification,
)
from accordant.report.text import independent_checks
from accordant.report.text.assumptions import claim_lines, covered_sizes
from accordant.report.text.counterexample import HINT, short_lines
from accordant.report.text.failure import (
    CUT_SHORT,
    HEIGHT,
    Block,
    addition_lines,
    failure_lines,
    fitted,
    provisional_parts,
)
from accordant.report.text.instances import (
    MONOTONE,
    NOT_CHECKED,
    deep_text,
    duration,
    execution_lines,
    left_out,
    limits,
    linearizability_text,
    listed,
    note_lines,
    note_texts,
    seen,
    skipped,
    under,
    with_lemmas,
)
from accordant.report.text.layout import WIDTH, wrapped
from accordant.report.text.liveness import repair_lines, unproved_lines, unshown_lines
from accordant.report.text.obligations import profile_lines, undecided, violation
from accordant.report.text.outlines import WAITING_NOTE, is_waiting, joined, outline_of
from accordant.report.text.plurals import plural
from accordant.report.text.upgrade import upgrade_lines

COUNTED: Final[Mapping[str, str]] = {
    "solver": "proved by the solver",
    "cache": "proved earlier (cached)",
    "untouched": "unaffected by the action",
    "refuted": "refuted",
    "unknown": "unknown",
}
"""What reports call the obligations of each outcome."""

TAUTOLOGY: Final = "true in every state, and so of any code"

_NOT_A_CLAIM: Final = (
    "correct it; or if it is a lemma, such as one about a function, call it an `invariant`"
)

_VERDICTS: Final = {
    "not inductive": "not proved (not inductive)",
    "nothing claimed": "nothing claimed, so nothing is proved",
}
_SECTIONS: Final = {"safety": "safety", "invariant": "invariants", "assertion": "assertions"}

_RESEND: Final = (
    "  Resend them from a timer. Declare them `reliable` only if the real system guarantees it."
)

_PROVISIONAL: Final = (
    "Provisional: the search continues, and may find lemmas that exclude this step."
)
_INTERRUPTED: Final = "Provisional: a longer search might have found lemmas that exclude this step."

_PROVISIONAL_HEIGHT: Final = 22
"""With the progress bar, this fits a terminal of 24 lines."""

_PROVISIONAL_WIDTH: Final = 80

_SHOWN: Final = 3
"""How many failed obligations are shown in full, if fewer claims have one. The rest are listed."""

_FOLDED: Final = ("quorums", "invariants", "assertions", "scenarios")
_LONG: Final = 8
"""Without details, these sections count the claims that need no attention, if they are longer."""

type _Verdict = Fact | Property | ModelChecked | Scenario


def verify_lines(document: Verification, details: bool = False, width: int = WIDTH) -> list[str]:
    """Return the report, whose last line is the verdict. Each unfinished one extends the last.

    Without `details`, a failed proof gets a summary of one screen in place of the list of verdicts.
    So that list is held back until a claim is refuted or all properties are proved. Long lists are
    folded, and one counterexample is shown, in short.
    """
    lines, upgrade = [f"{document.file}: {document.protocol}"], document.upgrade
    held = is_held_back(document, details)
    if (open_ := document.not_decided) is not None:
        lines += (*_verdicts(document, details), *Block("not decided", open_, 4, ",").lines(width))
        left = f"; {plural(len(open_), 'claim')} not decided" * bool(open_)
        last = f"unknown: the check of {document.protocol} was interrupted{left}"
        lines += fitted(provisional_parts(document, _INTERRUPTED, width), width, HEIGHT)
        return [*lines, *_executions(document, details, width), "", last]
    if document.status == "unfinished":
        return lines if held else [*lines, *_verdicts(document, details)]
    if upgrade is not None and not upgrade.declared:
        lines = []
    elif held and document.failure is not None:
        lines += failure_lines(document, document.failure, width, hint=True)
        lines += (*addition_lines(document.failure), "", _conclusion(document))
    else:
        lines += (
            *_verdicts(document, details),
            *_rest(document, details, width),
            "",
            _conclusion(document),
        )
    if upgrade is not None:
        lines += (*[""] * upgrade.declared, *upgrade_lines(document, upgrade, details, width))
    if document.upgrade_skipped:
        lines.insert(-1, "The upgrade was not checked.")
    if (check := document.check) is not None:
        *lines, last = lines
        gap = [lines.pop()] if lines[-1:] == [""] else []
        last = last if check.doubt is None else f"unknown: {document.protocol}: {check.doubt}"
        lines += (*gap, *(f"  {line}" for line in independent_checks.lines(check)), *gap, last)
    return lines


def provisional_lines(document: Verification) -> list[str]:
    """Return what is known of a spec so far, to be shown while the work on it continues."""
    names: dict[str, list[str]] = {}
    for one in _summarised(document):
        label: str = "undecided" if one.status == "unknown" else one.status
        if isinstance(one, Scenario) and one.status == "does not happen":
            label = "impossible"
        limit = " (in small instances)" if one.status == "holds" else ""
        names.setdefault(label, []).append(one.name + limit)
    left = (outline_of(name) or name for name in document.not_decided or ())
    names["not yet"] = [*dict.fromkeys(left)]
    blocks = [Block(label, own, 2, ",") for label, own in names.items()]
    width = _PROVISIONAL_WIDTH
    step = provisional_parts(document, _PROVISIONAL, width) or [*_failed_proof(document, width)]
    return fitted(["So far:", *blocks, *step, ""], width, _PROVISIONAL_HEIGHT)


def _failed_proof(document: Verification, width: int) -> Iterator[Block | str]:
    """Yield why the first liveness proof fails, with a block for each part of its state."""
    for one in document.eventualities:
        proof = one.proof
        if proof and proof.failure and not proof.waits_for and one.status != "refuted":
            text = f"The proof of {one.name} {proof.outcome}: {proof.failure}"
            yield from ("", *wrapped(text, width))
            parts: dict[str, list[str]] = {}
            label = ""
            for line in (proof.counterexample or "").splitlines():
                if line.startswith(" "):
                    parts.setdefault(label, []).append(line.strip())
                else:
                    label = line
            yield from (Block(label, items, _PROVISIONAL_HEIGHT) for label, items in parts.items())
            return


def is_held_back(document: Verification, details: bool) -> bool:
    """Whether the text omits the list of verdicts, since a failed proof has a summary instead."""
    return not details and not is_refuted(document) and _has_unproved(document)


def is_refuted(document: Verification) -> bool:
    """Whether any verdict so far is negative."""
    return any(one.status in ("refuted", "does not happen") for one in document.verdicts())


def _has_unproved(document: Verification) -> bool:
    proved = {one.name for one in document.properties if one.status in ("proved", "vacuous")}
    return any(claim.name not in proved for claim in document.claims)


def _verdicts(document: Verification, details: bool) -> Iterator[str]:
    """Yield the lines on each verdict, under the heading of its section."""
    verdicts = document.verdicts() if details else _summarised(document)
    entries = (_entry(document, one, details) for one in verdicts)
    sections = [(name, [*group]) for name, group in groupby(entries, lambda entry: entry[0])]
    growing = document.status == "unfinished" and document.not_decided is None and not details
    has_outlines = any(outline_of(claim.name) for claim in document.claims)
    for name, group in sections:
        folds = name in _FOLDED and not details
        complete = name != "scenarios" and len(document.properties) >= len(document.claims) > 0
        is_open = name == sections[-1][0] or (name != "quorums" and has_outlines)
        if folds and growing and is_open and not complete:
            return  # its length is not known yet
        counts = Counter(words for _, words, _ in group if words and folds and len(group) > _LONG)
        counts = Counter({words: count for words, count in counts.items() if count > 2})
        yield f"  {name}"
        yield from (
            f"    {line}" for _, words, lines in group if words not in counts for line in lines
        )
        for words, count in counts.items():
            label = f"all {count}" if count == len(group) else f"{count} others"
            yield f"    {f'{label} (--details lists them)':<42} {words}"


def _summarised(document: Verification) -> Iterator[_Verdict]:
    """Yield the verdicts on what the spec states, with one for each outline.

    An implicit or inferred quorum fact is among them only if it is not proved.
    """
    derived = _derived(document)
    outlines = joined(document.properties)
    for one in document.verdicts():
        if isinstance(one, Fact) and one.status == "proved" and not document.states(one):
            continue
        is_later = (
            one.kind == "assertion" if isinstance(one, Property) else not isinstance(one, Fact)
        )
        if is_later:  # the outlines follow the named invariants
            yield from outlines
            outlines = []
        if one.name not in derived and not outline_of(one.name):
            yield one
    yield from outlines


def _derived(document: Verification) -> set[str]:
    """Return the names of the lemmas that were read off the code."""
    return {node.name for node in document.graph if node.derived}


def _entry(document: Verification, one: _Verdict, details: bool) -> tuple[str, str, Iterable[str]]:
    """Return a verdict's section, its words if it may be counted with others, and its lines."""
    match one:
        case Fact(cause="not_checked"):
            return "quorums", NOT_CHECKED, [f"{one.title:<42} {NOT_CHECKED}"]
        case Scenario(cause="not_checked"):
            return "scenarios", NOT_CHECKED, [f"{one.name:<42} {NOT_CHECKED}"]
        case Fact():
            return "quorums", "proved" * (one.status == "proved"), _fact(one, document.quorums)
        case Property():
            words, plain = _property(document, one), one.status != "refuted" and not one.fails
            warnings = (f"  warning: {warning}" for warning in one.warnings)
            advice = [f"  {_NOT_A_CLAIM}"] if one.status == "vacuous" else []
            return (
                _SECTIONS[one.kind],
                words * plain,
                [f"{one.name:<42} {words}", *warnings, *advice],
            )
        case ModelChecked():
            section = "possible" if one in document.possibilities else "eventually"
            section = "linearizable" if isinstance(one, Linearizability) else section
            return section, "", _model_checked(document, one, details)
        case Scenario():
            return "scenarios", "happen" * (one.status == "happens"), _scenario(one)


def _fact(one: Fact, quorums: list[str]) -> Iterator[str]:
    labels = (one.title, *(f"{quorum}: {MONOTONE}" for quorum in quorums))
    width = max(42, *(len(label) + 1 for label in labels))
    yield f"{one.title:<{width}} {one.status}{'' if one.reason is None else f': {one.reason}'}"
    if one.explanation is not None:
        yield f"  {one.explanation}"
    if one.threshold is not None:
        yield f"  the threshold is {one.threshold}"


def _property(document: Verification, one: Property) -> str:
    if one.status == "vacuous":
        return f"vacuous: {TAUTOLOGY}"
    if one.cause == "not_checked":
        return NOT_CHECKED
    words = one.status + under(one.depends_on_assumptions) + with_lemmas(one.lemmas)
    if one.status == "unknown":
        words = "not proved" if one.fails else "not proved: depends on an unproved claim"
        # The search ends at the first refuted claim, so it says nothing of the others.
        is_cut_short = any(other.status == "refuted" for other in document.properties)
        if one.checked is not None and not is_cut_short:
            words += "; no violating execution was found"
    return words


def _instances(one: ModelChecked, details: bool) -> Iterator[str]:
    """Yield the instances of a verdict. Of many, those that it decides are folded by size."""
    plain = sorted((i for i in one.instances if not i.lacks), key=lambda i: i.states)
    has_attempt = one.unshown is not None or one.proof is not None
    folds = not details and (one.status != "unknown" or has_attempt)
    small = plain[:-2] if plain[3:] and folds else []
    yield from (seen(instance) for instance in one.instances if instance not in small)
    yield from [f"and {len(small)} instances with fewer states"] * bool(small)
    more = one.skipped[1:] if one.skipped[2:] and not details else []
    yield from (skipped(instance) for instance in one.skipped if instance not in more)
    yield from [f"skipped {len(more)} more instances"] * bool(more)


def _model_checked(document: Verification, one: ModelChecked, details: bool) -> Iterator[str]:
    if one.cause == "not_checked":
        yield f"{one.name:<42} {NOT_CHECKED}"
        return
    if isinstance(one, Linearizability):
        name, words = (
            f"{one.name}: {one.object}",
            linearizability_text(one) + under(one.depends_on_assumptions),
        )
        remarks = one.remarks
    else:
        name = one.title
        words = one.status if one.reason is None else f"{one.status}: {one.reason}"
        if one.status == "holds":
            words = f"holds in these instances{one.within}; not a proof for every number of nodes"
        remarks = [*_instances(one, details)]
        if one.deep is not None:
            remarks.append(f"no counterexample from deep states: {deep_text(one.deep)}")
        if one.proof is not None and one.proof.failure is None:
            count = plural(one.proof.obligations, "obligation")
            words = f"proved ({count})" if details else "proved"
        elif one.proof is not None and one.status != "refuted":
            failure = f"its proof {one.proof.outcome}: {one.proof.failure}"
            remarks += failure.replace(". ", ".\n").splitlines()
            remarks += (f"  {line}" for line in (one.proof.counterexample or "").splitlines())
            remarks += repair_lines(one.proof)
        if one.unshown is not None:
            remarks += unshown_lines(one.name, one.unshown)
        elif one.status == "unknown" and one.proof is None and one in document.eventualities:
            remarks += [] if _has_unproved(document) else unproved_lines(one.name)
        if one.outline is not None and details:
            remarks.append("append this outline to the claim, and finish it:")
            remarks += one.outline.splitlines()
    yield f"{name:<42} {words}"
    yield from (f"  {line}" for line in (*remarks, *claim_lines(document, one, details)))
    if one.warning is not None:
        yield f"  warning: {one.warning.text}"
    yield from (f"  warning: {caution}" for caution in one.cautions)
    if one.next is not None:
        yield f"  next: {one.next}"
    if one.next_caveat is not None:
        yield f"        {one.next_caveat}"


def _scenario(one: Scenario) -> Iterator[str]:
    if one.status == "happens":
        violates = "" if one.violates is None else f", and violates {one.violates}"
        yield f"{one.name:<42} happens ({plural(one.steps or 0, 'step')}){violates}"
    elif one.status == "unknown":
        yield f"{one.name:<42} unknown: {one.reason}"
    else:
        yield f"{one.name:<42} does not happen"
        if one.impossible is not None:
            yield f"  {one.impossible}: {one.impossible_text}"
        yield f"  {one.reason} ({one.searched})"


def assumption_lines(assumptions: Iterable[Assumption]) -> list[str]:
    """Return a line for each assumption."""
    return [f"line {a.place.line}: {a.meaning or a.text}" for a in dict.fromkeys(assumptions)]


def counts(document: Verification) -> dict[str, int]:
    """Return the number of obligations by outcome."""
    found = Counter[str](one.by or one.status for one in document.obligations)
    return {words: found[outcome] for outcome, words in COUNTED.items() if found[outcome]}


def _rest(document: Verification, details: bool, width: int) -> Iterator[str]:
    for heading, lines in (
        ("assumed, and provided by the runtime", [one.text for one in document.environment]),
        ("assumed, not proved", assumption_lines(document.assumptions)),
    ):
        yield from (f"  {heading}", *(f"    {line}" for line in lines)) if lines else ()
    if derived := _derived(document):
        listed_ = "" if details else " (--details lists them)"
        yield f"  {plural(len(derived), 'lemma')} derived from the code{listed_}"
    for node in document.graph if details else ():
        if node.derived:
            yield f"    {node.name:<42} {'proved' if node.status == 'proved' else 'not proved'}"
            formula = node.text.removeprefix(f"invariant {node.name}: ")
            yield f"      {formula or '(the language cannot state it)'}"
    if details:
        parts = ", ".join(f"{count} {words}" for words, count in counts(document).items())
        yield f"  {plural(len(document.obligations), 'obligation')}{parts and f': {parts}'}"
    if document.profile is not None:
        yield from profile_lines(document.profile, width)
    if details:
        yield from (f"  {one.severity}: {one.message}" for one in document.findings)
    else:
        yield from _findings(document, width)
    if outputs := document.unclaimed_outputs:
        noun = "outputs" if outputs[1:] else "output"
        advice = "`accordant coverage` shows what else is open"
        yield f"  no claim mentions the {noun} {listed(outputs)}; {advice}"
    yield from (executions := [*_executions(document, details, width)])
    failed = [(one, one.counterexample) for one in document.obligations if one.counterexample]
    refuted = {one.name for one in document.verdicts() if one.status == "refuted"}
    if not details:  # beside an execution, a state that may be unreachable only misleads
        refuted |= derived
        failed = [(one, state) for one, state in failed if one.name not in refuted]
    # Each claim gets one step before any gets a second.
    first = {one.name: one for one, _ in reversed(failed)}
    failed.sort(key=lambda pair: first[pair[0].name] is not pair[0])
    shown = 0 if HINT in executions and is_refuted(document) else max(_SHOWN, len(first))
    is_provisional = document.failure is not None and document.failure.provisional
    for index, (one, state) in enumerate(failed[:shown]):
        note = wrapped(CUT_SHORT, width) if is_provisional else []
        yield from ("", *note, f"{violation(one)}:", *state.text.splitlines())
        if all(one.name != other.name for other, _ in failed[:index]):
            yield from _reachability(document, one, state)
    if more := [violation(one) for one, _ in failed[shown:]]:
        kind = "more provisional step" if is_provisional else "more failing step"
        yield from ("", f"  and {plural(len(more), kind)}:")
        named = max(_SHOWN, len(first) - shown)
        cut = more[named:] if more[named + 1 :] and not details else []
        yield from (f"    {line}" for line in more[: len(more) - len(cut)])
        yield from [f"    and {len(cut)} others"] * bool(cut)
    if details or document.status != "refuted":  # a bug comes first
        yield from undecided(document, () if details else document.inferred, details=details)
    unchecked = (one.name for one in _summarised(document) if one.cause == "not_checked")
    if (name := next(filter(str.isidentifier, unchecked), "")) and document.selected != [name]:
        end = (
            "A violation ends the run"
            if document.failure is None
            else "A failing step ends a quick round"
        )
        yield from wrapped(f"{end}. To check another claim, use `--only {name}`.", width)
    if document.inference_notes:
        yield from ("", *(f"  {line}".rstrip() for line in document.inference_notes))
    if document.failure is not None and (document.failure.additions or details):
        yield from ("", *wrapped(f"Next: {document.failure.advice}", width))
        yield from (f"    {document.failure.command}", *addition_lines(document.failure))


def _findings(document: Verification, width: int) -> Iterator[str]:
    """Yield the errors and notes. Those on actions that one search has not seen are joined."""
    unseen: dict[str, list[str]] = {}
    for one in document.findings:
        subject, verb, bound = one.message.partition(" was never ")
        if one.kind == "unseen_action" and verb:
            unseen.setdefault(bound, []).append(subject)
        elif one.kind != "on_demand":
            yield f"  {one.severity}: {one.message}"
    for bound, subjects in unseen.items():
        bound = shorten(
            bound, 140, placeholder=" …; `--details` has the rest)", break_on_hyphens=False
        )
        text = f"note: {listed(subjects)} {'were' if subjects[1:] else 'was'} never {bound}"
        yield from wrapped(text, width, "  ", " " * 8)
    yield from (f"  note: {text}" for text in note_texts(document.on_demand))


def _errors_first(
    groups: list[list[Property | ModelChecked]],
) -> list[list[Property | ModelChecked]]:
    """Put first the executions in which code raises, such as by an index out of range.

    The model continues past such a step, but a node does not. So another counterexample that is no
    shorter may only show what the model makes of the missing value.
    """

    def length(group: list[Property | ModelChecked]) -> int:
        execution = group[0].execution
        return 0 if execution is None else len(execution.steps)

    def is_early_error(group: list[Property | ModelChecked]) -> bool:
        errors = ("index in range", "non-zero divisor", "non-empty set for")
        raises = any(one.name.startswith(errors) for one in group)
        return raises and length(group) <= length(groups[0])

    return sorted(groups, key=lambda group: not is_early_error(group))


def _executions(document: Verification, details: bool, width: int) -> Iterator[str]:
    """Yield each counterexample once, and the execution of a scenario that was selected.

    That of an invariant is shown only if it was selected, or if there is no other. Without
    `details`, that holds for all claims but the first.
    """

    def steps(execution: Execution) -> Iterator[str]:
        if details:
            return execution_lines(execution)
        return short_lines(execution, document.file, (), width=width)

    quiet = {p.name for p in document.properties if p.kind == "invariant"} - {*document.selected}
    groups: list[list[Property | ModelChecked]] = []
    claims: list[Property | ModelChecked] = [*document.properties, *document.linearizabilities]
    derived = _derived(document)
    claims = [one for one in claims if details or one.name not in derived]
    for one in (one for one in (*claims, *document.liveness) if one.execution is not None):
        if same := next((g for g in groups if g[0].execution == one.execution), None):
            if all(other.name != one.name for other in same):  # a line can be in several steps
                same.append(one)
        else:
            groups.append([one])
    groups = _errors_first(groups)
    shown = [g for g in groups if any(one.name not in quiet for one in g)] or groups[:1]
    asked = {*document.selected, *(one.name for one in document.properties if one.others)}
    if not details:
        shown = [g for g in shown if any(one.name in asked for one in g)] or shown[:1]
    for group in shown:
        yield from _counterexample(document, group, details, width)
    for goal in document.possibilities:
        if (stuck := goal.warning) is not None:
            yield (
                f"\nwarning: if the messages in flight are lost after this execution, {goal.name} "
                f"is unreachable ({stuck.searched}):"
            )
            yield from steps(stuck.execution)
            yield from ("", _RESEND)
    for claim in document.linearizabilities:
        if claim.misplaced is not None:
            yield f"\nthe marks of {claim.name} do not explain the last output of this execution:"
            yield from steps(claim.misplaced)
    explained = {outline_of(one.name) or one.name for group in shown for one in group}
    if hidden := [
        (one.name, one.execution)
        for group in groups
        for one in group
        if one.execution and (outline_of(one.name) or one.name) not in explained
    ]:
        yield "\nalso violated (`--only NAME` shows the counterexample):"
        yield from (f"  {name} ({plural(len(found.steps), 'step')})" for name, found in hidden)
    for scenario in document.scenarios:
        if scenario.name in document.selected and scenario.execution is not None:
            if any(group[0].execution == scenario.execution for group in shown):
                yield f"\n{scenario.name} is matched by the same execution"
            else:
                yield f"\n{scenario.name} is matched by this execution ({scenario.searched}):"
                yield from execution_lines(scenario.execution)
    yield from ("", HINT) if shown and not details else ()


def _counterexample(
    document: Verification, group: list[Property | ModelChecked], details: bool, width: int
) -> Iterator[str]:
    """Yield the execution that refutes some claims, and their further counterexamples."""
    first, names = group[0], " and ".join(one.name for one in group)
    verb = "are" if group[1:] else "is"
    lasso = first.lasso if isinstance(first, ModelChecked) else None
    if lasso is not None:
        yield f"\n{names} {verb} violated by this fair execution ({first.searched}):"
    elif first in document.possibilities:
        yield f"\nafter this execution {names} is unreachable ({first.searched}):"
    else:
        yield f"\n{names} {verb} violated by this execution ({first.searched}):"
    assert first.execution is not None
    if details:
        yield from execution_lines(first.execution, ending=lasso.text if lasso else "")
    else:
        witnesses = (one.witness for one in group)
        yield from short_lines(first.execution, document.file, witnesses, lasso, width)
    yield from note_lines(one.text for one in first.excluded_by)
    yield from note_lines(first.notes if isinstance(first, Property) else ())
    if any(is_waiting(one.name) for one in group):
        yield from note_lines([WAITING_NOTE])
    for one in group:
        for other in one.others if isinstance(one, Property) else ():
            yield f"\nanother counterexample to {one.name}, {other.difference}:"
            short = short_lines(other, document.file, (), width=width)
            yield from execution_lines(other) if details else short
            yield from note_lines(fault.text for fault in other.excluded_by)


def _reachability(document: Verification, one: Obligation, state: Counterexample) -> Iterator[str]:
    """Answer the question that decides what to do next: can that state be reached?"""
    known = (*document.properties, *(c.marks for c in document.linearizabilities if c.marks))
    claim = next((claim for claim in known if claim.name == one.name), None)
    asked = f"  Is a violation of {one.name} reachable?"
    if claim is not None and claim.execution is not None:
        steps = plural(len(claim.execution.steps), "step")
        yield f"  This state may be unreachable, but an execution of {steps} violates {one.name}."
        if not state.real:
            yield "  That is another violation: this state needs quorums that cannot exist."
            yield "  To exclude it, the proof needs a `fact` about these quorums."
        return
    searched = None if claim is None else claim.searched
    if searched is not None:
        yield f"{asked} No violation was found: {searched}."
    if not state.real:
        yield (
            "  No invariant is missing: no small state like this exists with quorums that meet the"
        )
        yield "  thresholds. The proof needs a `fact` about these quorums."
    elif searched is not None:
        yield "  If it is unreachable, the proof needs another invariant that excludes this state."


def _conclusion(document: Verification) -> str:
    """Return the verdict on the spec by itself, with its limits."""
    status, seconds = document.status, document.seconds
    if document.upgrade is not None:
        status, seconds = document.upgrade.versions[-1].status, document.upgrade.spec_seconds
    verdict = _verdict(document, status) + limits(document, status)
    return f"{verdict}{left_out(document)} {duration(document, seconds)}"


def _verdict(document: Verification, status: str) -> str:
    name, verdict = document.protocol, _VERDICTS.get(status, status)
    if status == "proved":
        verdict += under(document.depends_on_assumptions)
    if status == "nothing claimed" and document.on_demand:
        verdict = "nothing claimed except on demand, so nothing is proved"
    if status == "vacuous" and not document.has_no_execution:
        names = [one.name for one in document.properties if one.status == "vacuous"]
        verb = "are" if names[1:] else "is"
        return f"{verdict}: {listed(names)} {verb} true of any code, and cannot fail in {name}"
    if status == "vacuous":
        return f"{verdict}: {name} has no execution, so every property holds trivially"
    if status == "unreachable handler":
        dead = ", ".join(one.name for one in document.findings if one.kind == "dead_action")
        return f"{verdict}: nothing is refuted, but {dead} of {name} can never run"
    if selected := ", ".join(document.selected):
        if status == "kept":
            premise = "if all properties hold before the step (not proved here)"
            return f"kept by {selected} of {name}, {premise}"
        return (
            f"{verdict}: only {selected}{' and its dependencies' * (status == 'proved')} in {name}"
        )
    if status == "proved" and document.roles:
        return f"{verdict}: {name}, {covered_sizes(document)}"
    return f"{verdict}: {name}"
