"""Runs a mutant and its original on the same events, independently of the validator.

    python -m benchmarks.mutant_replay [--seed 0] NUMBER ...

The numbers are those that `benchmarks.validation_mutants` prints. The events are those that each
node gets in simulations of the original module, with crashes and recovery. For each mutant, the
output says how often the mutated line was reached, and how the results and states compare.
"""

import argparse
import sys
from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field
from functools import cache
from types import FrameType
from typing import Any, Final
from unittest.mock import patch

from accordant import library
from accordant.testing.campaign import Plan, simulate_seed
from accordant.validation.differences.concrete import shown
from accordant_runtime.load import load

from benchmarks.validation_mutants import Mutant, bundled, mutants

_SEEDS: Final = 6
_PARAMETERS: Final = {
    "flexible_paxos": {"q1": 2, "q2": 2},
    "reliable_broadcast": {"Node": 4, "f": 1},
}
_EVENTS: Final = {
    "deliver": ("Delivered", 2),
    "request": ("Requested", 1),
    "timeout": ("TimedOut", 1),
    "start": ("Started", 0),
    "recover": ("Recovered", 0),
}


@dataclass
class Life:
    """The arguments of a node's constructor, and of each of its steps until it crashed."""

    class_: Any
    arguments: tuple[Any, ...]
    constants: dict[str, Any]
    steps: list[tuple[tuple[Any, ...], dict[str, Any]]] = field(default_factory=list)


@cache
def recorded(name: str) -> tuple[Any, list[Life]]:
    """Return a bundled module, and the lives of its nodes in some simulations."""
    module: Any = load(library.module(name))
    lives, current = list[Life](), dict[int, Life]()

    def constructing(original: Callable[..., None]) -> Callable[..., None]:
        def construct(node: Any, own: str, cluster: Any, durable: Any = (), **given: Any) -> None:
            lives.append(Life(type(node), (own, cluster, tuple(durable)), given))
            current[id(node)] = lives[-1]
            original(node, *lives[-1].arguments, **given)

        return construct

    def stepping(original: Callable[..., Any], class_: str, fields: int) -> Callable[..., Any]:
        def step(node: Any, *arguments: Any, **keywords: Any) -> Any:
            event = getattr(module, class_)(*arguments[:fields])
            current[id(node)].steps.append(((event, *map(dict, arguments[fields:])), keywords))
            return original(node, *arguments, **keywords)

        return step

    with ExitStack() as stack:
        for role in module.ROLES.values():
            stack.enter_context(patch.object(role, "__init__", constructing(role.__init__)))
            for method, event in _EVENTS.items():
                wrapped = stepping(getattr(role, method), *event)
                stack.enter_context(patch.object(role, method, wrapped))
        plan = Plan(name, _PARAMETERS.get(name, {}), steps=200)
        for seed in range(_SEEDS):
            simulate_seed(plan, module, seed, None, False)
    return module, lives


def _results(lives: Sequence[Life]) -> list[tuple[Any, str]]:
    """Return each step's result, and the node's variables after the last one."""
    found = []
    for life in lives:
        node = life.class_(*life.arguments, **life.constants)
        results = [node.step(*arguments, **keywords) for arguments, keywords in life.steps]
        state = shown([getattr(node, name) for name in life.class_.VARIABLES.values()])
        found += [(result, state) for result in results]
    return found


def _unordered(effects: Any) -> Any:
    return effects and Counter(p for one in effects for p in getattr(one, "writes", (one,)))


def replay(mutant: Mutant) -> str:
    """Return how a mutant compares with its original."""
    site = mutant.site
    module, lives = recorded(site.module)
    lines = Counter[int]()

    def trace(frame: FrameType, event: str, _: object) -> Any:
        lines[frame.f_lineno] += event == "line"
        return trace

    sys.settrace(lambda frame, *_: trace if frame.f_code.co_name == site.function.name else None)
    try:
        expected = _results(lives)
    finally:
        sys.settrace(None)
    scope = dict[str, Any]()
    exec(compile(mutant.text(site.function), "<mutant>", "exec"), vars(module), scope)
    holder = getattr(module, site.owner) if site.owner else module
    with patch.object(holder, site.function.name, scope[site.function.name]):
        actual = _results(lives)
    verdicts = Counter(
        "same"
        if a == b
        else "in another order"
        if (_unordered(a[0]), a[1]) == (_unordered(b[0]), b[1])
        else "different"
        for a, b in zip(actual, expected, strict=True)
    )
    steps = ", ".join(f"{count} {verdict}" for verdict, count in verdicts.most_common())
    return f"line reached {lines[site.node.lineno]} times; steps: {steps}"


def main(arguments: Sequence[str] | None = None) -> int:
    """Print a line for each mutant."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.mutant_replay")
    parser.add_argument("numbers", nargs="+", type=int, metavar="NUMBER")
    parser.add_argument("--seed", type=int, default=0)
    options = parser.parse_args(arguments)
    sample = mutants(bundled(), max(options.numbers) + 1, options.seed)
    for number in options.numbers:
        print(f"{number:>3} {sample[number].title}\n    {replay(sample[number])}", flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
