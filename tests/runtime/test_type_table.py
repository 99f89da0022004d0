"""The table `TYPES`: what it states, what is derived for older modules, and what is refused."""

from __future__ import annotations

import ast
from pathlib import Path
from typing import Any, get_args

import pytest
from accordant_runtime.calls import services
from accordant_runtime.contract import shared_fields
from accordant_runtime.legacy_types import derive_table, from_annotation
from accordant_runtime.load import LoadError
from accordant_runtime.membership import make_cluster
from accordant_runtime.simulation.simulator import simulate
from accordant_runtime.types import MapShape, NodeShape, OpaqueShape, SetShape, TupleShape, Types

from tests.emit.building import SPECS, emitted, loaded
from tests.runtime.building import PAXOS, module_of

WITHOUT_TABLE = [("\nTYPES:", "\n_UNUSED:")]


def with_lists(entry: Any) -> Any:
    """Return a derived entry with `tuple[T, ...]` as a list, which no older module has."""
    match entry:
        case ("tuple", element, "..."):
            return "list", with_lists(element)
        case tuple():
            return tuple(map(with_lists, entry))
        case dict():
            return {name: with_lists(part) for name, part in entry.items()}
    return entry


@pytest.mark.slow_cases("*")
@pytest.mark.default_cases(
    "specs/flawed/raft_install_cuts.accord",
    "specs/flawed/raft_stale_read.accord",
    "specs/tutorial/textbook_raft.accord",
)
@pytest.mark.parametrize("spec", SPECS)
def test_the_table_agrees_with_the_annotations(spec: str) -> None:
    module = loaded(spec)
    Types(module).check()
    derived = derive_table(module)
    roles = {role.__name__ for role in module.ROLES.values()}
    for class_ in ast.parse(emitted(spec)).body:
        if isinstance(class_, ast.ClassDef) and class_.name in roles:
            parts = derived[class_.name][1]
            parts["variables"] = {
                node.target.attr: from_annotation(node.annotation)
                for node in ast.walk(class_)
                if isinstance(node, ast.AnnAssign) and isinstance(node.target, ast.Attribute)
            } | {  # a list that is appended to is a property
                node.name: from_annotation(node.returns)
                for node in class_.body
                if isinstance(node, ast.FunctionDef)
                and "property" in map(ast.unparse, node.decorator_list)
            }
            if services(module):  # the handlers of tasks have names that no older module has
                parts["handles"] = module.TYPES[class_.name][1]["handles"]
            # Constants are drawn in this order, so a seed depends on it.
            assert list(parts["constants"]) == list(module.TYPES[class_.name][1]["constants"])
    for name, alias in vars(module).items():
        if module.TYPES.get(name, ())[:1] == ("union",):
            cases = [case.__name__ for case in get_args(alias) or (alias,)]
            assert list(module.TYPES[name][1].values()) == cases
            derived[name] = module.TYPES[name]
            for case in cases:
                fields = getattr(module, case).__annotations__.items()
                derived[case] = "case", {field: from_annotation(hint) for field, hint in fields}
    if fields := shared_fields(module).values():
        derived["Cluster"] = (
            "cluster",
            {field: shared_type(module.Cluster, field) for field in fields},
        )
    # Annotations do not tell the spec's integer literals.
    assert with_lists(derived) == {
        name: entry for name, entry in module.TYPES.items() if name != "int"
    }


def shared_type(cluster, field):
    """Return the type of a shared constant, from its field or the method that applies it."""
    if (method := getattr(cluster, f"{field}_of", None)) is None:
        return from_annotation(cluster.__annotations__[field])
    return "function", *map(from_annotation, method.__annotations__.values())


def test_shapes_come_from_the_table_alone() -> None:
    module = module_of(PAXOS, [("    value: Value\n", "    value: object\n")])
    types = Types(module)
    value, ballot = OpaqueShape("Value"), types.of("Ballot")
    assert types.of_class(module.MESSAGES["Accept"]).parts == (ballot, value)
    votes = MapShape(TupleShape((ballot, value)), SetShape(NodeShape(("Acceptor",))))
    assert types.variables(module.ROLES["Learner"])["votes"] == votes


def test_a_module_without_the_table_runs_the_same() -> None:
    modules = module_of(PAXOS), module_of(PAXOS, WITHOUT_TABLE)
    new, old = (
        [simulate(module, make_cluster(module), seed, steps=500).outputs for seed in range(10)]
        for module in modules
    )
    assert any(new)
    assert repr(new) == repr(old)


@pytest.mark.parametrize(
    ("old", "new", "problem"),
    [
        ('{"value": "Value"}', '{"value": "Text"}', "unsupported type 'Text'; rebuild"),
        ('{"value": "Value"}', '{"value": ("bag", "Value")}', "unsupported type ('bag', 'Value')"),
        ('{"value": "Value"}', '{"value": ["set"]}', "unsupported type ['set']"),
        ('("set", "AcceptorId")', '("set", "Nobody")', "unsupported type 'Nobody'"),
        ('("opaque",)', '("real", 64)', "unsupported type 'Value' = ('real', 64)"),
        ('("node", "Acceptor")', '("node", "Voter")', "unsupported type 'AcceptorId'"),
        ('"Chosen": ("message", {}),', "", "unsupported type 'Chosen'"),
        ('"constants": {}', '"constants": 0', "unsupported type 'Proposer'"),
        ('{"value": "Value"}', '{"other": "Value"}', "the fields of the class `Propose`"),
        ('("ordered", "ProposerId")', '("ordered", "Ballot")', "contains itself"),
    ],
)
def test_a_wrong_table_is_a_load_error(old: str, new: str, problem: str) -> None:
    with pytest.raises(LoadError) as caught:
        module_of(PAXOS, [(old, new)])
    assert problem in str(caught.value)


def test_an_unknown_annotation_of_an_older_module_is_a_load_error() -> None:
    with pytest.raises(LoadError, match="unsupported type 'float'"):
        module_of(PAXOS, [*WITHOUT_TABLE, ("    value: Value\n", "    value: float\n")])


def test_a_spec_that_declares_the_name_keeps_it(tmp_path: Path) -> None:
    spec = tmp_path / "clash.accord"
    spec.write_text(
        "protocol Clash\nopaque list\nrequest TYPES(value: list)\n\n"
        "role Node:\n    last: option list\n\n"
        "    on request TYPES(value):\n        last := some value\n"
    )
    for module in module_of(spec), module_of(spec, [("\nTYPES_:", "\n_UNUSED:")]):
        request = module.REQUESTS["TYPES"]
        assert request.__name__ == "TYPES"
        assert Types(module).of_class(request).parts == (OpaqueShape("list_"),)
