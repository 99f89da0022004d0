"""Rewrites that give a spec payloads in place of its opaque types, and keep its written proof."""

import re
import time
from collections.abc import Collection
from dataclasses import replace
from functools import lru_cache

from accordant.deadline import meter
from accordant.diagnostics import Diagnostics, Source, SpecError
from accordant.frontend import compile_source
from accordant.pipeline.verify import run_stages
from accordant.prove.options import VerifyOptions
from accordant.syntax import parse, tree
from accordant.typecheck import check

from benchmarks.infer import Run
from benchmarks.rewrites.editor import NotApplicable, every

PAYLOADS = {
    "record": ("opaque {0}Key\nrecord {0}(key: {0}Key, amount: int, urgent: bool)", "{0}"),
    "union": (
        "opaque {0}Key\nunion {0}: Skip{0}, Put{0}(key: {0}Key, amount: int), Drop{0}(key: {0}Key)",
        "{0}",
    ),
    "list": ("", "list int"),
    "int": ("", "int"),
}
"""For each kind of payload, what replaces the declaration of an opaque type, and each use of it."""


def safety_only(source: Source) -> Source:
    """Return a spec without its scenarios and liveness claims."""
    lines = [*source.lines]
    for one in _parsed(source).declarations:
        if isinstance(one, tree.ScenarioDeclaration) or (
            isinstance(one, tree.PropertyDeclaration) and one.kind in ("possible", "eventually")
        ):
            _put(lines, one.span.line, "")
            lines = [re.sub(rf"^(ghost .*) for {one.name.text}\b", r"\1", line) for line in lines]
    return Source(source.path, "\n".join(lines) + "\n")


def with_payloads(source: Source, kind: str) -> tuple[Source, dict[str, str]]:
    """Replace the opaque types; also return those for which the language refuses that, and why.

    Types that `fresh` draws are no payloads. Raises `NotApplicable` if the spec has no others. If
    all are refused, the result is the spec that does not compile.
    """
    protocol = check(_parsed(source), source, Diagnostics(), ())
    assert protocol is not None
    drawn = {str(question.result) for question in protocol.questions if question.fresh}
    declared = (one.name.text for one in every(tree.OpaqueDeclaration, _parsed(source)))
    names, refused = [name for name in declared if name not in drawn], dict[str, str]()
    if not names:
        raise NotApplicable("it has no opaque type")
    if _error(whole := _replaced(source, names, kind)):
        errors = {name: _error(_replaced(source, [name], kind)) for name in names}
        refused = {name: error for name, error in errors.items() if error}
    rest = [name for name in names if name not in refused]
    return _replaced(source, rest, kind) if rest else whole, refused


def prove(source: Source, seconds: float, seed: int) -> Run:
    """Check a spec's written proof, without inference, searches or a cache."""
    try:
        one = compile_source(source)
    except SpecError as error:
        return Run(0.0, 0.0, f"refused: {error.diagnostics[0].message}", ())
    one = replace(one, model=one.model.with_marks)
    options = VerifyOptions(
        seconds, seed=seed, search=False, instances=False, objects=False, vacuity=False
    )
    start, work = time.process_time(), meter().done
    report = run_stages(one, options, inference=0.0)
    return Run(time.process_time() - start, 0.0, report.status, (), meter().done - work)


def _replaced(source: Source, names: Collection[str], kind: str) -> Source:
    (declaration, use), parsed, lines = PAYLOADS[kind], _parsed(source), [*source.lines]
    uses = [one.name for one in every(tree.NamedType, parsed) if one.name.text in names]
    for name in sorted(uses, key=lambda name: -name.span.column):
        span, line = name.span, lines[name.span.line - 1]
        before, after = line[: span.column - 1], line[span.end_column - 1 :]
        lines[span.line - 1] = before + use.format(name.text) + after
    for one in every(tree.OpaqueDeclaration, parsed):
        if one.name.text in names:
            _put(lines, one.span.line, declaration.format(one.name.text))
    return Source(source.path, "\n".join(lines) + "\n")


def _put(lines: list[str], number: int, text: str) -> None:
    """Replace the declaration that begins in a line; the others keep their places in the list."""
    end = number
    while end < len(lines) and not re.match(r"[^\s#]", lines[end]):
        end += 1
    lines[number - 1 : end] = [text] + [""] * (end - number)


def _error(source: Source) -> str:
    diagnostics = Diagnostics()
    check(_parsed(source), source, diagnostics, ())
    try:
        diagnostics.raise_errors()
    except SpecError as error:
        return error.diagnostics[0].message
    return ""


@lru_cache(maxsize=4)
def _parsed(source: Source) -> tree.Protocol:
    parsed = parse(source, Diagnostics())
    assert parsed is not None
    return parsed
