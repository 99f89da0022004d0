"""Outcomes as JUnit's XML, which CI servers show as tests: a suite a file, a case a claim."""

from collections.abc import Iterable, Sequence
from xml.etree import ElementTree

from accordant.report.ci.outcome import Outcome, Result, clean

_ELEMENTS: dict[Result, str] = {
    "failed": "failure",
    "unknown": "error",
    "input error": "error",
    "skipped": "skipped",
    "unchecked": "skipped",
}
_REMARKS: tuple[Result, ...] = ("warning", "note", "assumed")


def junit(outcomes: Iterable[Outcome]) -> str:
    """Return the report. What is neither right nor wrong stands in its suite's output."""
    suites: dict[str, list[Outcome]] = {}
    for outcome in outcomes:
        suites.setdefault(outcome.suite, []).append(outcome)
    root = ElementTree.Element("testsuites", name="accordant")
    for name, members in suites.items():
        _suite(root, name, members)
    _count(root, [outcome for members in suites.values() for outcome in members])
    ElementTree.indent(root)
    text = ElementTree.tostring(root, "unicode")
    return f'<?xml version="1.0" encoding="utf-8"?>\n{text}\n'


def _suite(root: ElementTree.Element, name: str, members: Sequence[Outcome]) -> None:
    suite = ElementTree.SubElement(root, "testsuite", name=clean(name))
    _count(suite, members)
    remarks = []
    for outcome in members:
        if outcome.result in _REMARKS:
            remarks.append(f"{outcome.result}: {_located(outcome)}")
            continue
        attributes = {
            "classname": clean(f"{name}.{outcome.rule}"),
            "name": clean(outcome.name),
            "time": f"{outcome.seconds:.3f}",
        }
        if outcome.place is not None:
            attributes |= {"file": clean(outcome.place.file), "line": str(outcome.place.line)}
        case = ElementTree.SubElement(suite, "testcase", attributes)
        element = _ELEMENTS.get(outcome.result)
        if element is not None:
            message = clean(outcome.message)
            found = ElementTree.SubElement(case, element, message=message, type=outcome.rule)
            found.text = clean("\n\n".join(filter(None, (_located(outcome), outcome.details))))
        elif outcome.details or outcome.message:
            text = "\n\n".join(filter(None, (outcome.message, outcome.details)))
            ElementTree.SubElement(case, "system-out").text = clean(text)
    if remarks:
        ElementTree.SubElement(suite, "system-out").text = clean("\n".join(remarks))


def _located(outcome: Outcome) -> str:
    place = outcome.place
    where = "" if place is None else f"{place.file}:{place.line}: "
    return where + outcome.message


def _count(element: ElementTree.Element, members: Sequence[Outcome]) -> None:
    cases = [outcome for outcome in members if outcome.result not in _REMARKS]
    found = [_ELEMENTS.get(outcome.result) for outcome in cases]
    element.set("tests", str(len(cases)))
    element.set("failures", str(found.count("failure")))
    element.set("errors", str(found.count("error")))
    element.set("skipped", str(found.count("skipped")))
    element.set("time", f"{sum(outcome.seconds for outcome in cases):.3f}")
