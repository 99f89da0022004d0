"""A failed proof in short: what is proved, what was checked, what is open, and what next."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from msgspec.structs import replace

from accordant.document.proofs import FailingStep, Failure, Node, Verification
from accordant.report.text.instances import NOT_CHECKED, deep_lines
from accordant.report.text.layout import WIDTH as WIDTH
from accordant.report.text.layout import cut, wrapped
from accordant.report.text.obligations import violation
from accordant.report.text.outlines import is_of_late_call, outline_of
from accordant.report.text.plurals import plural
from accordant.report.text.undecided import undecided_lines

HEIGHT: Final = 27
"""Lines at most, without further open claims. Title and verdict make that 30."""

CUT_SHORT: Final = "Provisional: time ran out in the search for lemmas that may exclude this step."

_MOST: Final = 46
"""Lines at most with these. Title and verdict make that 50."""

_NAMED: Final = 12
"""Lines at most for the further failing steps whose states there is no room for."""

_LABEL: Final = 14
"""The column in which the text after a label starts."""

_STATUSES: Final = ("proved", "blocked", "open", "refuted")
"""From the best to the worst."""

_HINT: Final = (
    "`--details` prints all verdicts and states; `--report FILE` draws the proof's graph."
)


@dataclass(slots=True)
class Block:
    """A label and its items, which fill at most `height` lines. An empty `separator` is a break."""

    label: str
    items: Sequence[str]
    height: int
    separator: str = ";"

    def lines(self, width: int) -> list[str]:
        """Return the lines. If the items do not fit, the last line counts those left out."""
        room = width - _LABEL
        lines = packed(self.items, room, self.separator)
        for kept in range(min(len(self.items) - 1, self.height * room), 0, -1):
            if len(lines) <= self.height:
                break
            more = f"and {len(self.items) - kept} more"
            lines = packed([*self.items[:kept], more], room, self.separator)
        if len(lines) > self.height:  # one item is too long
            lines = lines[: self.height]
            lines[-1] = cut(lines[-1], room)
        if lines and len(self.label) >= _LABEL - 2:  # such as the place in another file
            return [f"  {self.label.rstrip()}", *_labelled("", lines)]
        return _labelled(self.label, lines)


def _labelled(label: str, lines: Sequence[str]) -> list[str]:
    return [f"  {'' if n else label:<{_LABEL - 2}}{line}" for n, line in enumerate(lines)]


def packed(items: Sequence[str], room: int, separator: str = ";") -> list[str]:
    """Return the items in lines of some width. An empty `separator` is a line break."""
    lines: list[str] = []
    separator = separator and (";" if any(", " in x for x in items) else separator)
    for number, item in enumerate(items, 1):
        item += separator * (number < len(items))
        if lines and separator and len(lines[-1]) + len(item) < room:
            lines[-1] += f" {item}"
        else:
            lines += wrapped(item, room)
    return lines


def failure_lines(
    report: Verification, failure: Failure, width: int = WIDTH, hint: bool = False
) -> list[str]:
    """Return the summary. With `hint`, it names the options of `verify` that show more."""
    steps = report.failing_steps
    failing = {claim_name(step.claim) for step in steps}
    undecided = undecided_lines([o for o in failure.undecided if o.claim not in failing], width)
    ending = ["", *wrapped(f"Next: {failure.advice}", width), f"    {failure.command}"]
    ending = [*[""] * bool(undecided), *undecided, *ending, *wrapped(_HINT, width) * hint]

    def summary(with_state: int) -> list[str]:
        parts: list[Block | str] = [*_status(report, failure)]
        if steps:
            note = wrapped(CUT_SHORT, width) if failure.provisional else []
            parts += ["", *note, *step_parts(report, steps[0], width)]
        further = [*_other_steps(report, steps[1:], with_state, failure.provisional, width)]
        height = HEIGHT + len(further) + len(undecided) + bool(undecided)
        return [*fitted([*parts, *further], width, min(height, _MOST) - len(ending)), *ending]

    # The step of each open claim matters more than its state.
    lines = summary(len(steps))
    for with_state in reversed(range(len(steps))):
        if len(lines) >= _MOST:
            lines = summary(with_state)
    return lines


def _other_steps(
    report: Verification,
    steps: Sequence[FailingStep],
    with_state: int,
    provisional: bool,
    width: int,
) -> Iterator[str]:
    """Yield the failing steps of further claims: the first ones in a few lines, the rest in one."""
    for step in steps[:with_state]:
        heading = "Provisional, too: " if provisional else "Also, "
        yield from ("", *wrapped(f"{heading}{broken(step)}:", width))
        heights = {"step": 2, "before": 4, "state": 4, "after": 2}
        for block in _state_blocks(report, step):
            if block.label in heights:
                block.height = heights[block.label]
                yield from block.lines(width)
    if rest := [broken(step) for step in steps[with_state:]]:
        yield from ("", *Block("also", rest, _NAMED, "").lines(width))


def _is_lemma(node: Node) -> bool:
    """Whether a claim is nowhere in the spec, so that its name says nothing to the reader."""
    return node.inferred and not _is_of_outline(node)


def _formula(name: str, declaration: str) -> str:
    return re.sub(rf"^\w+ {re.escape(name)}:", "", declaration).strip()


def provisional_parts(report: Verification, note: str, width: int) -> list[Block | str]:
    """Return the failing steps of an unfinished run after a note on them, if there are any."""
    if (step := report.provisional) is None:
        return []
    others = Block("also", [broken(other) for other in report.other_provisional], 6, "")
    return ["", *wrapped(note, width), *step_parts(report, step, width), others]


def fitted(parts: Sequence[Block | str], width: int, height: int) -> list[str]:
    """Return the lines of some parts, whose blocks are shortened until they fit, if they can."""

    def lines(part: Block | str) -> list[str]:
        return [part] if isinstance(part, str) else part.lines(width)

    blocks = [part for part in parts if isinstance(part, Block)]
    while sum(len(lines(part)) for part in parts) > height:
        # The state before the step is what the reader has to judge, so it is shortened last.
        tallest = max(blocks, key=lambda b: len(lines(b)) / (3 if b.label == "before" else 1))
        if len(lines(tallest)) <= 1:
            break
        tallest.height = len(lines(tallest)) - 1
    return [line for part in parts for line in lines(part)]


def addition_lines(failure: Failure | None, margin: str = "") -> Iterator[str]:
    """Yield the declarations that the advice says to add, each after an empty line."""
    for one in () if failure is None else failure.additions:
        yield from ("", *(margin + line for line in one.text.splitlines()))


def _status(report: Verification, failure: Failure) -> Iterator[Block]:
    nodes = sorted(_with_joined_outlines(report.graph), key=_importance)
    kinds = report.properties, report.linearizabilities, report.liveness, report.scenarios
    unchecked = [one.name for kind in kinds for one in kind if one.cause == "not_checked"]
    yield Block("proved", [*_proved(report, nodes)] or ["nothing"] * (not unchecked), 2, ",")
    if lines := sorted({one.place.line for one in report.depends_on_assumptions}):
        yield Block("assuming", [f"line {line}" for line in lines], 1, ",")
    stated = [node for node in nodes if not _is_lemma(node)]
    failing = {claim_name(step.claim) for step in report.failing_steps}
    open_ = [node for node in stated if node.status == "open"]
    yield Block("open", [_open(report, node) for node in open_ if node.name in failing], 2, ",")
    undecided = [node.name for node in open_ if node.name not in failing]
    if lemmas := sum(_is_lemma(node) and node.status == "open" for node in nodes):
        undecided.append(f"{plural(lemmas, 'lemma')} that could not be proved again")
    yield Block("undecided", undecided, 2, ",")
    blocked = [node.name for node in stated if node.status == "blocked"]
    yield Block("blocked", blocked, 2, ",")
    others = [
        *((r.name, r.status) for r in report.linearizabilities if r.status != "proved"),
        *((r.name, "lossless" if r.warning else r.status) for r in report.liveness),
        *((r.name, r.status) for r in report.scenarios),
    ]
    yield Block(NOT_CHECKED, unchecked, 1, ",")
    others = [other for other in others if other[0] not in unchecked]
    words = {"holds": "holds in small instances", "unknown": "is undecided"}
    words["lossless"] = "holds in small instances, unless messages are lost"
    others.sort(key=lambda other: other[1] not in ("unknown", "lossless"))
    yield Block("also", [f"{name} {words.get(s, s)}" for name, s in others], 1)
    if failure.inference:
        yield Block("inference", [f"gave up: {failure.inference}"], 2)
    else:
        yield Block("inference", report.inference_notes, 2)
    yield Block("checked", [_checked(failure)], 4, "")
    if failure.checked is not None and failure.checked.deep is not None:
        yield Block("searched", [*deep_lines(failure.checked.deep)], 4, "")
    notes = [f.message for f in report.findings if f.undecided or f.severity == "error"]
    notes += (f.message for f in report.findings if f.kind == "failed_search")
    if failure.cut_short:
        notes.append("the time limit was reached while derived lemmas were selected")
    notes += (f"{fact.title}: {fact.status}" for fact in report.facts if fact.status != "proved")
    notes += (
        f"the marks of {one.name} do not explain an execution"
        for one in report.linearizabilities
        if one.misplaced is not None
    )
    yield Block("note", notes, 2)


def _importance(node: Node) -> int:
    return ("safety", "assertion", "invariant", "fact").index(node.kind)


def _proved(report: Verification, nodes: Sequence[Node]) -> Iterator[str]:
    """Yield the safety properties by name, and the rest by name or by number."""
    proved = [node for node in nodes if node.status == "proved" and node.kind != "fact"]
    yield from (node.name for node in proved if node.kind == "safety")
    for kind in ("invariant", "assertion"):
        names = [node.name for node in proved if node.kind == kind and not node.inferred]
        yield from names if 0 < len(names) <= 3 else [plural(len(names), kind)] * bool(names)
    if inferred := sum(node.inferred and not node.derived for node in proved):
        yield plural(inferred, "inferred invariant")
    if derived := sum(node.derived for node in proved):
        yield plural(derived, "derived lemma")
    if facts := sum(fact.status == "proved" and report.states(fact) for fact in report.facts):
        yield plural(facts, "quorum fact")


def _is_of_outline(node: Node) -> bool:
    """Whether a claim is derived from an outline, for an answer under way or a delayed call."""
    return node.derived and node.line is not None


def name_for_users(node: Node) -> str:
    """Return the name of a claim. One that is derived from an outline is named after that."""
    if _is_of_outline(node) and is_of_late_call(node.name):
        return f"invariant at line {node.line} while a call is delayed"
    if _is_of_outline(node):
        return f"invariant at line {node.line} while the answer to a call is under way"
    return node.name


def claim_name(node: Node) -> str:
    """Return the name of a claim, which is the same for all that stand for one outline."""
    if _is_of_outline(node):
        return f"invariant at line {node.line}"
    return outline_of(node.name) or node.name


def _with_joined_outlines(nodes: Sequence[Node]) -> Iterator[Node]:
    """Yield the claims, with one in the place of all that stand for the same outline."""
    outlines: dict[int, list[Node]] = {}
    for node in nodes:
        if node.line is not None and (_is_of_outline(node) or outline_of(node.name)):
            outlines.setdefault(node.line, []).append(node)
        else:
            yield node
    for line, own in sorted(outlines.items()):
        worst = max(own, key=lambda node: _STATUSES.index(node.status))
        yield replace(
            worst,
            name=f"invariant at line {line}",
            kind="invariant",
            inferred=False,
            derived=False,
            open=[action for node in own for action in node.open],
        )


def _open(report: Verification, node: Node) -> str:
    """Return the name of a claim, with the number of actions that are known to break it."""
    names = {one.name for one in report.graph if claim_name(one) == node.name}
    refuted = (one for one in report.obligations if one.status == "refuted")
    count = len({one.action for one in refuted if one.name in names})
    return f"{node.name} (for {count} different actions)" if count > 1 else node.name


def _checked(failure: Failure) -> str:
    """Return among which executions none violates the open claims."""
    if failure.checked is None:
        return "no instance: there was no search for a violating execution"
    text = f"No violation was found: {failure.searched}"
    return text if len(text) <= 160 else cut(text, 160)


def broken(step: FailingStep) -> str:
    """Return the sentence that says which claim a step breaks."""
    return violation(replace(step.obligation, name=name_for_users(step.claim)))


def step_parts(report: Verification, step: FailingStep, width: int) -> Iterator[Block | str]:
    """Yield a failing step with its claim and the relevant state."""
    node = step.claim
    yield from wrapped(f"{broken(step)}:", width)
    if claim := _formula(node.name, node.text):
        yield Block("inferred" if node.line is None else f"line {node.line}", [claim], 5)
    yield from _state_blocks(report, step)


def _state_blocks(report: Verification, step: FailingStep) -> Iterator[Block]:
    shown = step.relevant
    yield Block("where", shown.where, 3)
    before = shown.before_in_words or shown.before or ["any state"]
    yield Block("before" if shown.step else "state", before, 12)
    if step.obligation.action is not None:
        handlers = {a.name: a.place for a in report.actions if ".on_" in a.name}
        place = handlers.get(step.obligation.action)
        yield Block("step", [shown.step + ("" if place is None else f"  (line {place.line})")], 2)
    yield Block("after", shown.after_in_words or shown.after, 4)
    if not _is_of_outline(step.claim):  # the variables of a derived lemma are not in the spec
        yield Block("false for", shown.instance, 2, ",")
