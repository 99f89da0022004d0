"""A spec with invariants that nobody wrote, and the cache of these."""

import json
import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import starmap

from msgspec import structs

from accordant.cache import Cache, key_of
from accordant.diagnostics import Severity, Source, SpecError
from accordant.frontend import Compiled, compile_source
from accordant.model.history import invariant_name
from accordant.model.system import Model, Property
from accordant.model.term_json import FormulaReader
from accordant.prove.lemmas import Declaration, spec_words, text_of
from accordant.verdict import Inferred

_ONE = re.compile(
    r"(?:#[^\r\n]*\n)?"
    r"(?:(?:invariant|fact) (\w+):|(?:history|definition) (\w+)[(:]|quorum (\w+) of )"
    r"[^\r\n]*\n(?: [^\r\n]*\n)*"
)
"""One declaration, and nothing else. The group that matches is its name."""

_INFERRED = "inferred invariants"
"""What they are called in the cache."""

DERIVED = "derived lemmas"
"""The same for the lemmas that were read off the code."""

_COMPILATIONS = 4
"""How often the lemmas are compiled, each time without those that had an error."""


def extended(one: Compiled, invariants: Sequence[Declaration]) -> Compiled:
    """Return the spec as it is with some invariants more in its model; see `compiled_with`."""
    return replace(compiled_with(one, invariants), protocol=one.protocol)


def compiled_with(one: Compiled, invariants: Sequence[Declaration]) -> Compiled:
    """Return the spec as it is with some invariants more; these have no place in its file.

    Raises `ValueError` unless each is one invariant, fact, history or definition: other text could
    change its claims. So could a name that the spec uses, such as that of a built-in function.
    """
    spec = _with_texts(one, [lemma for lemma in invariants if not lemma.term])
    terms = [lemma for lemma in invariants if lemma.term]
    if not terms:
        return spec
    reader = FormulaReader(spec.model)
    added = (_property(spec.model, reader, lemma) for lemma in terms)
    properties = (*spec.model.properties, *added)
    return replace(spec, model=structs.replace(spec.model, properties=properties))


def _property(model: Model, reader: FormulaReader, lemma: Declaration) -> Property:
    if any(claim.name == lemma.name for claim in model.properties):
        raise ValueError(f"the spec already uses the name {lemma.name}")
    return Property("invariant", lemma.name, reader.formula(json.loads(lemma.term)))


def _with_texts(one: Compiled, invariants: Sequence[Declaration]) -> Compiled:
    if not invariants:
        return one
    check_single(invariants)
    auxiliary = [declaration.name for declaration in invariants if declaration.is_auxiliary]
    if auxiliary and (clashes := spec_words(one.model, one.source.text) & {*auxiliary}):
        raise ValueError(f"the spec already uses the name {min(clashes)}")
    text = f"{one.source.text.rstrip()}\n\n{text_of(invariants)}"
    more = compile_source(Source(one.source.path, text), one.protocol.imports)
    names = {*claim_names(invariants)}
    asked = names | {p.name for p in one.model.properties}  # the marks' only if `one` has it
    supports = dict(zip(claim_names(invariants), (d.supports for d in invariants), strict=True))
    properties = tuple(
        structs.replace(p, span=None, supports=supports.get(p.name, ())) if p.name in names else p
        for p in more.model.with_marks.properties
        if p.name in asked
    )
    wanted = {scenario.name for scenario in one.model.scenarios}
    scenarios = tuple(scenario for scenario in more.model.scenarios if scenario.name in wanted)
    facts = tuple(structs.replace(f, span=None) if f.name in names else f for f in more.model.facts)
    model = structs.replace(more.model, properties=properties, facts=facts, scenarios=scenarios)
    return Compiled(one.source, more.protocol, model, one.warnings)


def with_those_that_compile(
    one: Compiled, lemmas: list[Declaration]
) -> tuple[Compiled, list[Declaration]]:
    """Return the spec with those of some lemmas that compile, such as by having their guards.

    If an edit has changed the sorts in a term, the lemma's text may still compile.
    """
    reader = FormulaReader(one.model)
    terms: dict[str, Property] = {}
    for lemma in (lemma for lemma in lemmas if lemma.term):
        with suppress(ValueError):
            terms[lemma.name] = _property(one.model, reader, lemma)
    lemmas = [lemma if lemma.name in terms else replace(lemma, term="") for lemma in lemmas]
    spec, compiled = _with_texts_that_compile(one, [x for x in lemmas if x.text and not x.term])
    if terms:
        properties = (*spec.model.properties, *terms.values())
        spec = replace(spec, model=structs.replace(spec.model, properties=properties))
    return spec, [lemma for lemma in lemmas if lemma.term or lemma in compiled]


def _with_texts_that_compile(
    one: Compiled, lemmas: list[Declaration]
) -> tuple[Compiled, list[Declaration]]:
    first = len(one.source.text.rstrip().split("\n")) + 2
    for _ in range(_COMPILATIONS):
        try:
            return _with_texts(one, lemmas), lemmas
        except SpecError as error:
            errors = (found.span for found in error.diagnostics if found.severity is Severity.ERROR)
            wrong = {span.line for span in errors if span.source.path == one.source.path}
            kept, line = [], first
            for lemma in lemmas:
                end = line + lemma.text.count("\n") + 1
                if wrong.isdisjoint(range(line, end)):
                    kept.append(lemma)
                line = end
            lemmas = kept if kept != lemmas else []
        except ValueError:
            break
    return one, []


def lemmas_of(inferred: Inferred, texts: Iterable[tuple[str, str]]) -> list[Declaration]:
    """Return the lemmas of a report that have some names and `texts`."""
    terms = dict(inferred.terms)
    return [Declaration(name, text, term=terms.get(name, "")) for name, text in texts]


def terms_of(lemmas: Iterable[Declaration]) -> tuple[tuple[str, str], ...]:
    """Return the name and the term of each lemma that has one."""
    return tuple((lemma.name, lemma.term) for lemma in lemmas if lemma.term)


def claim_names(declarations: Sequence[Declaration]) -> tuple[str, ...]:
    """Return the names that the properties and facts of declarations have in the model."""
    return tuple(invariant_name(d.name) if d.is_auxiliary else d.name for d in declarations)


def check_single(invariants: Sequence[Declaration]) -> None:
    """Raise `ValueError` unless each text is one declaration with its name."""
    for declaration in invariants:
        found = _ONE.fullmatch(declaration.text)
        if found is None or declaration.name not in found.groups():
            raise ValueError(f"{declaration.name} is not one invariant")


def remembered(
    one: Compiled, cache: Cache | None, kind: str = _INFERRED, *, needs_texts: bool = False
) -> tuple[Declaration, ...]:
    """Return the invariants that were found for a spec before, if it compiles with them."""
    for found in stored(one.model, cache, kind):
        if needs_texts and not all(lemma.text for lemma in found):
            continue
        with suppress(SpecError, ValueError):
            extended(one, found)
            return found
    return ()


def stored(
    model: Model, cache: Cache | None, kind: str = _INFERRED
) -> Iterator[tuple[Declaration, ...]]:
    """Yield the sets of invariants that are remembered for a model."""
    for entries in () if cache is None else cache.near(_key(model, kind)):
        with suppress(ValueError, TypeError):
            parts = sorted(map(json.loads, entries))
            found = tuple(
                Declaration(name, text, derived=derived, term=term)
                for _, name, text, derived, term in parts
            )
            check_single([lemma for lemma in found if not lemma.term])
            yield found


def keep(
    model: Model, invariants: Sequence[Declaration], cache: Cache | None, kind: str = _INFERRED
) -> None:
    """Remember the invariants of a model."""
    if cache is not None and invariants:
        cache.store(_key(model, kind), starmap(_entry, enumerate(invariants)))


def _entry(number: int, lemma: Declaration) -> str:
    return json.dumps([number, lemma.name, lemma.text, lemma.derived, lemma.term])


def _key(model: Model, kind: str) -> str:
    return key_of(kind, model.without_instances)
