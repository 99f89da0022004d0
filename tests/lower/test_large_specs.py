"""Work on specs that grow along one axis, counted in calls, and long chains of operators."""

import cProfile
import gc
import tracemalloc
from contextlib import suppress

import pytest
from accordant.diagnostics import Source, SpecError
from accordant.emit import emit
from accordant.frontend import compile_source
from accordant.typecheck.tree import checked

SERVICE = "protocol P\nopaque K\nservice S:\n    m: map K to int\n"


def each(count, text, separator="\n"):
    return separator.join(text.replace("#", str(number)) for number in range(count))


def fields(count):
    return (
        f"{SERVICE.replace('to int', 'to option R')}    operation bump(k: K):\n"
        f"        if k not in m: return\n{each(count, '        m[k].f# += 1')}\n"
        f"record R({each(count, 'f#: int', ', ')})"
    )


def awaits(count):
    return (
        f"{SERVICE}    operation add(k: K): m[k] += 1\nrequest Go(k: K)\n"
        f"role W:\n    async on request Go(k):\n{each(count, '        await S.add(k)')}"
    )


def cases(count):
    return (
        f"{SERVICE}    operation add(k: K, e: E):\n        match e:\n"
        f"{each(count, '            case M#: m[k] += 1')}\nenum E: {each(count, 'M#', ', ')}"
    )


def added(expression):
    return f"{SERVICE}    operation add(k: K, a: int): m[k] += {expression}\n"


def compiled(text):
    return compile_source(Source("large.accord", text))


def calls(text):
    gc.collect()  # or the destructors of what other tests have left would be counted
    with cProfile.Profile() as profile, suppress(SpecError):
        compiled(text)
    return sum(entry.callcount for entry in profile.getstats())


@pytest.mark.ci
@pytest.mark.parametrize(("spec", "factor"), [(fields, 4), (awaits, 2.1), (cases, 2.6)])
def test_work_for_a_spec_of_twice_the_size(spec, factor):
    """An update of a field builds the whole record, and a case excludes all earlier ones."""
    compiled(spec(2))
    assert calls(spec(30)) < factor * calls(spec(15))


def test_a_walk_visits_the_fields_of_a_record_type_once():
    nodes = [*checked.walk(compiled(fields(8)).protocol)]
    assert sum(isinstance(node, checked.RecordType) for node in nodes) == 1


@pytest.mark.ci
def test_too_many_awaits_are_refused_before_they_are_lowered():
    with pytest.raises(SpecError, match="too many `await`s"):
        compiled(awaits(501))


@pytest.mark.ci
@pytest.mark.parametrize(
    ("text", "message"),
    [(fields(101), "copy more than 10,000 fields"), (cases(501), "more than 1,000 statements")],
    ids=["fields", "cases"],
)
def test_long_code_is_refused_before_it_is_checked(monkeypatch, text, message):
    monkeypatch.delattr("accordant.typecheck.code.assignments._new_value")
    with pytest.raises(SpecError, match=message):
        compiled(text)


@pytest.mark.ci
@pytest.mark.parametrize(
    ("before", "after"), [("(", " + 0)"), ("{", "}"), ("- ", ""), ("1 if true else ", "")]
)
def test_deep_nesting_is_refused_in_little_memory(before, after):
    compiled(added("1"))
    tracemalloc.start()
    try:
        with pytest.raises(SpecError, match="more than 120 levels"):
            compiled(added(f"{before * 1500}1{after * 1500}"))
        assert tracemalloc.get_traced_memory()[1] < 10_000_000
    finally:
        tracemalloc.stop()


def returned(type_, expression):
    """Return the generated code of a function of `a`."""
    text = (
        f"protocol P\nrequest Go(a: int)\nfunction f(a: int): {type_} = {expression}\n"
        f"role N:\n    v: {type_}\n    on request Go(a): v := f(a)\n"
    )
    source = emit(compiled(text).protocol, spec_path="large.accord", proved=False)
    return next(f"def f({rest}" for rest in source.split("\ndef f(")[1:]).partition("\n\n\n")[0]


@pytest.mark.ci
@pytest.mark.parametrize(
    ("type_", "expression"),
    [
        ("bool", each(301, "a != 2 * #", " and ")),
        ("bool", each(301, "(a == 2 * #)", " or ")),
        ("int", each(67, "a - # - (a + 1) + 3 * a", " + ")),
        ("int", each(200, "(a + #)", " - ")),
    ],
    ids=["and", "or", "sum", "difference"],
)
def test_a_flat_chain_is_not_nesting(type_, expression):
    names = {}
    exec(returned(type_, expression.replace("==", "=")), names)
    for a in (0, 1, 300, 599, 600):
        assert names["f"](a) == eval(expression)


def test_elements_of_a_set_are_not_added_up():
    with pytest.raises(SpecError, match="too many values are added to"):
        returned("set int", "{a} + " + each(130, "#", " + "))
