"""Random specs with services whose roles read settings, in values and in delays."""

from tests.fuzz.service_specs import ServiceSpec

_DECLARATIONS = "setting level: -1 to 1 default 0\nsetting pause: 5 to 20 default 10\n"


class SettingSpec(ServiceSpec):
    def __init__(self, random):
        self._in_role = False
        super().__init__(random)
        self.text = self.text.replace("every 10 to 20", "every pause")
        self.text = self.text.replace("sleep(10, 20)", "sleep(10, pause)") + _DECLARATIONS

    def role(self):
        self._in_role = True
        lines = super().role()
        self._in_role = False
        delay = self.random.choice(("pause", "10 to pause"))
        return [
            *lines,
            f"    timer alarm after {delay}",
            "    on timeout alarm when level > 0: arm alarm",
        ]

    def value(self, type_, place, depth=2):
        if self._in_role and depth < 2 and type_ == "bool" and self.chance(0.3):
            return "(level = 0)"
        if self._in_role and type_ == "int" and self.chance(0.5):
            return "(level + 1)"
        return super().value(type_, place, depth)
