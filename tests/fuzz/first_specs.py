"""Random specs with services whose operations and handlers choose rows with `first`."""

from tests.fuzz.data_specs import DataSpec


class FirstSpec(DataSpec):
    def assignment(self, place):
        if self.chance(0.5):
            return super().assignment(place)
        rows, count = self.table(place)
        each = self.name("k")
        chosen = self.name()
        key = self.name("k")
        own = f"{rows}[{each}]"
        number = self.value("int", place, 0)
        choice = self.random.choice(
            [
                f"first {each} in {rows} by {own}.number",
                f"first {each} in {rows} where {own}.number <= {number} by {own}.number",
                f"first {each} in {rows} where not {own}.flag by ({count}[{each}], {own}.number)",
                f"first {each} in Color where {count}[{each}] < 2 by {count}[{each}]",
                f"first {each} in [Red, Blue] where {own} is some {key} by -{key}.number",
            ]
        )
        return [
            f"let {chosen} = {choice}",
            f"if {chosen} is some {each}: {count}[{each}] := ({count}[{each}] + 1) % 3",
        ]
