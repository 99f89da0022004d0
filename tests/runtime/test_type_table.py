"""The table `TYPES`: what it states, and what is refused."""

import ast
from collections.abc import Hashable
from enum import EnumType
from pathlib import Path
from typing import Any, get_args

import pytest
from accordant_runtime.annotations import from_annotation
from accordant_runtime.calls import services
from accordant_runtime.contract import shared_fields
from accordant_runtime.load import LoadError
from accordant_runtime.types import MapShape, NodeShape, OpaqueShape, SetShape, TupleShape, Types

from tests.emit.building import SPECS, emitted, loaded
from tests.runtime.building import PAXOS, module_of


def derive_table(module: Any) -> dict[str, tuple[Any, ...]]:
    """Return the table, except for the roles' variables: Python discards their annotations."""

    def fields(subject: Any, *skipped: str) -> dict[str, Any]:
        found = getattr(subject, "__annotations__", {}).items()
        return {name: from_annotation(text) for name, text in found if name not in skipped}

    table: dict[str, tuple[Any, ...]] = {}
    for role in module.ROLES:
        nodes = module.Cluster.__annotations__[module.CLUSTER_FIELDS[role]]
        table[from_annotation(nodes)[1]] = ("node", role)
    table["NodeId"] = ("node", *module.ROLES)
    for name, value in vars(module).items():
        if value is int or (value is Hashable and name != "Hashable"):
            table[name] = ("counter" if value is int else "opaque",)
        elif isinstance(value, EnumType):
            table[name] = ("enum",)
        elif isinstance(value, type) and issubclass(value, tuple):
            table[name] = ("ordered", *fields(value, "number").values())
    for kind in ("record", "message", "request", "output", "timer", "question"):
        for name, class_ in getattr(module, f"{kind.upper()}S").items():
            answer = [from_annotation(module.ANSWERS[name])] if kind == "question" else []
            table[class_.__name__] = (kind, fields(class_), *answer)
    for class_ in module.ROLES.values():
        handlers = (method for name, method in vars(class_).items() if name.startswith("on_"))
        events = (fields(h).get(p) for h in handlers for p in ("message", "request", "timer"))
        constants = fields(class_.__init__, "id", "cluster", "durable", "return")
        handles = [event for event in dict.fromkeys(events) if event]
        table[class_.__name__] = ("role", {"constants": constants, "handles": handles})
    return table


def with_lists(entry: Any) -> Any:
    """Return a derived entry with `tuple[T, ...]` as a list."""
    match entry:
        case ("tuple", element, "..."):
            return "list", with_lists(element)
        case tuple():
            return tuple(map(with_lists, entry))
        case dict():
            return {name: with_lists(part) for name, part in entry.items()}
    return entry


@pytest.mark.ci
@pytest.mark.slow(but=["tests/emit/specs/data.accord", "tests/emit/specs/nesting.accord"])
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
            if services(module):  # the handlers of tasks have other names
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


def test_a_spec_that_declares_the_name_keeps_it(tmp_path: Path) -> None:
    spec = tmp_path / "clash.accord"
    spec.write_text(
        "protocol Clash\nopaque list\nrequest TYPES(value: list)\n\n"
        "role Node:\n    last: option list\n\n"
        "    on request TYPES(value):\n        last := some value\n"
    )
    module = module_of(spec)
    request = module.REQUESTS["TYPES"]
    assert request.__name__ == "TYPES"
    assert Types(module).of_class(request).parts == (OpaqueShape("list_"),)
