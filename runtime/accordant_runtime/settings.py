"""A spec's settings: numbers that the operator gives to each node when it starts.

A step asks for a setting like for any answer, and the driver gives it. Nothing stores it.
"""

from collections.abc import Callable, Hashable, Mapping
from dataclasses import dataclass
from random import Random

from accordant_runtime.contract import Arm, Message, Module, optional_table


@dataclass(frozen=True, slots=True)
class Setting:
    """The range of a setting, with both ends, and its value where none is given."""

    low: int
    high: int
    default: int

    def nearest(self, value: int) -> int:
        """Return the value that a step uses if it is given this one."""
        return max(self.low, min(value, self.high))


def declared_settings(module: Module) -> dict[str, Setting]:
    """Return the settings of a module, by name."""
    table = optional_table(module, "SETTINGS") or {}
    return {name: Setting(**entry) for name, entry in table.items()}


def setting_values(module: Module, given: Mapping[str, object]) -> dict[str, int]:
    """Return the value of each setting; `ValueError` if one that is given is not allowed."""
    declared = declared_settings(module)
    values = {name: setting.default for name, setting in declared.items()}
    for name, value in given.items():
        if name not in declared:
            known = ", ".join(declared) or "none"
            raise ValueError(f"{module.PROTOCOL} has no setting {name!r}; it has: {known}")
        low, high = declared[name].low, declared[name].high
        if type(value) is not int or not low <= value <= high:
            raise ValueError(
                f"the setting `{name}` must be a whole number from {low} to {high}, not {value!r}"
            )
        values[name] = value
    return values


class TunedTimers:
    """The timers whose delays depend on settings. Their `Arm` allows for all values."""

    def __init__(self, module: Module) -> None:
        table = optional_table(module, "TUNED_TIMERS") or {}
        self._arm = module.Arm
        self._ends: dict[type, list[int | str]] = {
            class_: table[f"{role}.{timer}"]
            for (role, timer), class_ in module.TIMERS.items()
            if f"{role}.{timer}" in table
        }

    def __bool__(self) -> bool:
        return bool(self._ends)

    def delay(
        self, timer: Message, low: int, high: int, value_of: Callable[[str], int]
    ) -> tuple[int, int]:
        """Return the part of a range of delays that a node's settings leave to a timer."""
        ends = self._ends.get(type(timer))
        if ends is None:
            return low, high
        first, last = (value_of(end) if isinstance(end, str) else end for end in ends)
        least = max(low, min(first, high))
        return least, max(least, min(last, high))

    def narrowed(self, effect: Arm, value_of: Callable[[str], int]) -> Arm:
        """Return an effect with the delay that a node's settings give."""
        if type(effect.timer) not in self._ends:
            return effect
        low, high = self.delay(effect.timer, effect.low, effect.high, value_of)
        narrower: Arm = self._arm(effect.timer, low, high, effect.if_idle)
        return narrower


class RandomSettings:
    """The settings of simulated nodes. Each process of each node has its own, fixed by the seed."""

    def __init__(self, module: Module, seed: object) -> None:
        self._declared = declared_settings(module)
        self._seed = seed
        self._drawn: dict[tuple[Hashable, str], int] = {}

    def __contains__(self, name: str) -> bool:
        return name in self._declared

    def value(self, process: Hashable, name: str) -> int:
        """Return the default, an end of the range, or a value between, more often a low one."""
        if (process, name) not in self._drawn:
            setting, random = self._declared[name], Random(f"{self._seed}:{process}:{name}")
            between = setting.low + int((setting.high - setting.low + 1) ** random.random()) - 1
            candidates = (setting.default, setting.low, setting.high, setting.nearest(between))
            self._drawn[process, name] = random.choice(candidates)
        return self._drawn[process, name]
