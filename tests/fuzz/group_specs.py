"""Random specs whose services have an instance for each group."""

import re

from accordant.describe.counterexamples.scenario import scenario_text

from tests.fuzz.first_specs import FirstSpec
from tests.fuzz.walks import walks


class GroupSpec(FirstSpec):
    """The groups of `S` are the colors. Each use of it names one, and its code reads `self`."""

    def __init__(self, random):
        super().__init__(random)
        self.text = re.sub(r"\bS\.(?!op)|(?<=delayed\()S\.", self.any_group, self.text)

    def any_group(self, _):
        return f"S[{self.random.choice(('Red', 'Blue'))}]."

    def service(self, name):
        head, *body = super().service(name)
        if name != "S":
            return [head, *body]
        body = [re.sub(r"\bnow\b", "1", line) for line in body]
        body = [line.replace("[Red]", "[self]") if self.chance(0.5) else line for line in body]
        return ["service S by Color:", *body]

    def wait(self, place, calls=False):
        known = [name for name, type_ in place.names.items() if type_ == "Color"]
        chosen = f"Red if {self.value('bool', place, 0)} else Blue"
        group = self.random.choice(["Red", "Blue", chosen, chosen, *known])
        return [
            line.replace("await S.", f"await S[{group}].") for line in super().wait(place, calls)
        ]

    def assignment(self, place):
        if place.kind != "operation" or self.chance(0.7):
            return super().assignment(place)
        rows, count = self.table(place)
        key = self.name("k")
        cleared = self.random.choice((rows, count))
        lines = [
            f"{count}[Red] := ({count}[Blue] + 1) % 3",
            self.random.choice(
                (f"{cleared} := {{}}", f"clear {cleared}[{key}] where {count}[{key}] != 1")
            ),
        ]
        self.random.shuffle(lines)
        return lines


def as_import(text):
    """Return a spec that imports `S` with two type parameters, and the file `shared.accord`."""
    service = re.search(r"service S by Color:\n((?: .*\n)+)", text)
    body = re.sub(r"\bint\b", "Number", service[1]).replace("Color", "Shade")
    instance = "from shared import Shared\nservice S by Color: Shared of Color, int\n"
    library = f"protocol Library\nopaque Shade\nopaque Number\nservice Shared:\n{body}"
    return text.replace(service[0], instance), library


def with_scenario(spec):
    """Return the text of a spec with one of its random executions as the scenario `walk`."""
    texts = (scenario_text(spec.model, one, "walk", None) for one in walks(spec.model, 1, 4))
    return spec.source.text + max(texts, key=lambda text: text.count("]."))
