"""The indexed path of a service is validated, and mutants of it and of its indexes are not."""

import re
from functools import cache

import pytest
from accordant.describe.validation import validation
from accordant.emit import emit
from accordant.emit.indexing import searches
from accordant.emit.indexing.indexes import Indexes
from accordant.validation.validator import validate

from tests.compiling import compile_text

pytestmark = pytest.mark.ci

STORE = """protocol P
opaque Key
request Go(key: Key, n: int)
service Store:
    {variables}
    operation go(key: Key, n: int): {result}:
        {body}
role Client:
    async on request Go(key, n): await Store.go(key, n)
"""
VARIABLES = {
    "open": "set Key",
    "done": "set Key",
    "due": "map Key to int",
    "rank": "map Key to int",
    "pairs": "set (Key, int)",
    "members": "map Key to set Key",
    "logs": "map Key to list int",
    "log": "list int",
}


def operation(result, *lines):
    """Return a spec with one operation, and only the variables that it uses."""
    body = "\n        ".join(lines)
    used = (name for name in VARIABLES if re.search(rf"\b{name}\b", body))
    variables = "\n    ".join(f"{name}: {VARIABLES[name]}" for name in used)
    return STORE.format(variables=variables, result=result, body=body)


def module_for(text):
    return emit(compile_text(text).protocol, spec_path="p.accord", proved=False)


def verdict(text, module):
    spec = compile_text(text)
    return validate(module, spec.protocol, spec.model)


SPECS = {
    "first": operation("option Key", "return first k in open - done where due[k] <= n by due[k]"),
    "min": operation(
        "int", "return min({due[k] for k in open - done where due[k] <= n}, default=0)"
    ),
    "any": operation("bool", "return any(due[k] <= n for k in members[key])"),
    "size": operation("int", "return size({k in open where due[k] < n or k in done})"),
    "later part": operation(
        "(int, int)",
        "return min({(rank[k], due[k]) for k in open where due[k] <= n}, default=(0, 0))",
    ),
    "unequal": operation("bool", "return any(k != key for k in open)"),
    "guard": operation("bool", "return any(n > 0 and due[k] = n for k in open)"),
    "pick": operation(
        "bool", "if members[key] = {}: return false", "pick k in members[key]", "return k in done"
    ),
    "written": operation("bool", "due[key] := n", "return any(due[k] > 3 for k in open)"),
    "helper": operation("bool", "return any(due[k] > n for (k, m) in pairs)"),
    "loop": operation(
        "option Key",
        "for k in done: due[k] := size(members[k])",
        "return first k in members[key] by due[k]",
    ),
    "lists": operation(
        "bool",
        "logs[key] += [size({k in open where len(logs[k]) > n})]",
        "return any(logs[k] = log for k in open)",
    ),
    "assigned": operation(
        "int", "open += {k for k in {key} where size(open) < n}", "return size(open)"
    ),
}


@cache
def emitted(name):
    return module_for(SPECS[name])


@pytest.mark.slow(but=["helper", "lists"])
@pytest.mark.parametrize("name", SPECS)
def test_a_search_is_validated_with_its_index(name):
    found = verdict(SPECS[name], emitted(name))
    assert found.status == "validated"
    assert "Store.indexes" in [check.title for check in found.checks]
    assert "the runtime's indexes" in validation(found.checks).trusted


DIFFERENT = {
    "a strict bound": ("any", '("<=", n)', '("<", n)'),
    "a reversed bound": ("min", '[("<=", n)]', '[(">", n)]'),
    "another key": ("min", "[self.due.get(_element, 0)]]", "[self.due.get(_element, 0) + 1]]"),
    "another order": ("min", '"ascending"', '"descending"'),
    "a filter less": ("min", " and _element not in self.done", ""),
    "a stricter filter": ("written", "> 3:", "> 4:"),
    "another group": ("guard", "(0, [n], 0", "(0, [n + 1], 0"),
    "another guard": ("guard", "if n > 0 else None", "if n > 1 else None"),
    "any element for the first": ("min", 'find("first"', 'find("any"'),
    "a bound on the wrong part": ("later part", "(0, [], 1,", "(0, [], 0,"),
    "a query less": ("size", ', (1, [], 0, [(">=", n)])', ""),
    "overlapping queries": ("size", '(">=", n)', '(">=", n - 1)'),
    "another excluded value": ("unequal", '[("!=", key)]', "[]"),
}
"""A spec, a text of its module, and what replaces that wherever it occurs."""


def mutant(name, old, new):
    module = emitted(name)
    assert old in module
    return verdict(SPECS[name], module.replace(old, new))


@pytest.mark.slow(but=["a strict bound", "another guard"])
@pytest.mark.parametrize("name", DIFFERENT)
def test_a_wrong_query_or_entry_differs(name):
    found = mutant(*DIFFERENT[name])
    assert found.status == "differs"
    assert all("with indexes" in c.difference.event for c in found.checks if c.difference)


STALE = "a write that its `reads` omit"
UNTRACKED = "may not be its changes so far"
REFUSED = {
    "a dependency less": ("written", ', {"variable": "due", "row": [[0]]}', "", STALE),
    "another row": ("any", '"row": [[0], [1]]', '"row": [[1], [0]]', "not computed for each row"),
    "another group of a helper": ("helper", '"keys": 1', '"keys": 0', STALE),
    "another source": ("min", '"source": "open"', '"source": "due"', "that `due` lacks"),
    "rows that are not stored": ("unequal", "if _element in self.open", "if True", "`open` lacks"),
    "untracked writes": ("written", "self._index.tracked(writes)", "writes", UNTRACKED),
    "no counters": ("size", '"counts": "ranges"', '"counts": "groups"', "needs counters"),
    "no order": ("any", '"ascending"', '"equality"', "needs an order"),
    "no such index": ("any", "(0, [key]", "(7, [key]", "has no index 7"),
    "a malformed table": ("any", '"ascending"', '"upwards"', "is malformed"),
    "an old answer": ("any", "self._index.find(", "not self._index.find(", "the attribute `find`"),
}
"""The same, and why the runtime may then not keep the contract."""


@pytest.mark.slow(but=["a dependency less"])
@pytest.mark.parametrize("name", REFUSED)
def test_an_index_that_the_runtime_cannot_keep_is_not_validated(name):
    *edit, reason = REFUSED[name]
    found = mutant(*edit)
    assert any(reason in check.reason for check in found.checks)
    assert found.status in ("unsupported", "differs")


@pytest.mark.slow
def test_a_search_between_a_noted_write_and_its_change_is_not_validated(monkeypatch):
    monkeypatch.setattr(Indexes, "with_searches_first", lambda _, statements: statements)
    found = verdict(SPECS["assigned"], module_for(SPECS["assigned"]))
    assert any(UNTRACKED in check.reason for check in found.checks)


MAPPED = {
    "any": operation("bool", "return any(d = n for d in {due[k] for k in open} - {0})"),
    "min": operation("int", "return min({m + 1 for (k, m) in pairs where k = key} - n, default=0)"),
    "let": operation("int", "let rest = {due[k] for k in open} - n", "return max(rest, default=0)"),
}


@pytest.mark.regression
@pytest.mark.parametrize("name", MAPPED)
def test_elements_in_place_of_the_values_made_of_them_differ(name, monkeypatch):
    text = MAPPED[name]
    assert verdict(text, module_for(text)).status == "validated"
    monkeypatch.setattr(searches, "_maps_elements", lambda _: False)
    assert verdict(text, module_for(text)).status == "differs"
