"""Random specs with services whose handlers have outlines, both true and false ones.

Most hold at their line, since a walk takes no step in which one does not.
"""

from random import Random

from tests.fuzz.service_specs import Place, ServiceSpec, Stuck


class OutlinedSpec(ServiceSpec):
    """Each outline precedes another statement, so no `if` is there only for outlines."""

    def __init__(self, random):
        self.stored: dict[str, str] = {}  # the variables of services, with their types
        self.endings = Random(str(random.getstate()))  # so that they change nothing else
        super().__init__(random)

    def about(self, variables, prefix):
        if prefix != "n.":
            self.stored |= {prefix + name: type_ for name, type_ in variables.items()}
        return super().about(variables, prefix)

    def assignment(self, place):
        return self.outline(place, 0.1) + super().assignment(place)

    def output(self, place):
        return self.outline(place, 0.2) + super().output(place)

    def wait(self, place, calls=False):
        is_ended = place.kind != "operation" and self.endings.random() < 0.2
        end = ["end invariant"] if is_ended else []
        return end + self.outline(place, 0.45) + super().wait(place, calls)

    def loop(self, place):
        return self.outline(place, 0.3) + super().loop(place)

    def outline(self, place: Place, probability: float) -> list[str]:
        """Return an outline with some probability, and the statements that prepare it."""
        if place.kind == "operation" or not self.chance(probability):
            return []
        found = self.one_of(
            (2, lambda: self.of_a_copy(place)),
            (2, lambda: self.of_an_assignment(place)),
            (3, lambda: [f"invariant {' or '.join(self.atom(place) for _ in range(3))}"]),
            (1, lambda: ["invariant {0} or not {0}".format(self.atom(place))]),
        )
        assert isinstance(found, list)
        return found

    def of_a_copy(self, place: Place) -> list[str]:
        name, (variable, type_) = self.name(), self.random.choice(list(place.variables.items()))
        if self.chance(0.3):  # or else only the outline reads it
            place.names[name] = type_
        return [f"let {name} = {variable}", f"invariant {name} = {variable}"]

    def of_an_assignment(self, place: Place) -> list[str]:
        variable, type_ = self.random.choice(list(place.variables.items()))
        value = self.value(type_, Place({}, place.names), 1)
        return [f"{variable} := {value}", f"invariant {variable} = {value}"]

    def atom(self, place: Place) -> str:
        def of_a_service() -> str:
            name, type_ = self.random.choice(list(self.stored.items()))
            return f"({name} {self.random.choice(('=', '!='))} {self.value(type_, place, 1)})"

        def of_all_nodes() -> str:
            name, type_ = self.random.choice(list(place.variables.items()))
            return f"(forall other: N: other.{name} = {self.value(type_, place, 1)})"

        def of_an_output() -> str:
            name, type_ = self.random.choice(list(self.outputs.items()))
            if type_.startswith("set"):
                raise Stuck
            return f"(not output {name}({self.known(type_, place)}))"

        return str(
            self.one_of(
                (2, lambda: self.value("bool", place)),
                (3, of_a_service),
                (1, of_all_nodes),
                (1, of_an_output),
            )
        )
