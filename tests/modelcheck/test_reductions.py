"""What a graph leaves out decides the verdict of liveness, in one place."""

import importlib
import inspect
import pkgutil
import re

from accordant.modelcheck import liveness
from accordant.modelcheck.liveness.fairness.reductions import STATEMENTS, Bound, Omission, concluded
from accordant.verdict import Explored, Possible, Unknown

PASSED = Possible((Explored("1 Node", 10),))
CRASHES = Bound("up to 2 crashes", "number of crashes")


def functions():
    for found in pkgutil.walk_packages(liveness.__path__, f"{liveness.__name__}."):
        module = importlib.import_module(found.name)
        own = [x for x in vars(module).values() if getattr(x, "__module__", "") == found.name]
        members = [x for one in own if inspect.isclass(one) for x in vars(one).values()]
        yield from filter(inspect.isfunction, (*own, *members))


def test_each_derived_model_states_whether_it_keeps_all_executions():
    deriving = [
        function
        for function in functions()
        if re.search(r"\b(Model|Labelled)\b", str(function.__annotations__.get("return")))
    ]
    assert len(deriving) > 20
    assert [f"{f.__module__}.{f.__qualname__}" for f in deriving if f not in STATEMENTS] == []


def test_a_pass_names_each_bound_once():
    jobs = Bound("up to 3 values of Job", "Job")
    found = concluded(concluded(PASSED, [CRASHES, CRASHES]), [jobs])
    assert found.budget == "up to 2 crashes, and up to 3 values of Job"
    assert found.bounded == ("number of crashes", "Job")
    assert concluded(PASSED, []) == PASSED


def test_an_omission_is_no_pass():
    found = concluded(PASSED, [CRASHES, Omission("time stands still", ("--size", "tick=2"))])
    assert found == Unknown("time stands still", ("--size", "tick=2"))
