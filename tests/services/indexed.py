"""A service with every form of search, random calls of it, and the same calls on scanning code."""

from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory

from accordant.emit import emit
from accordant_runtime.load import load
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.types import ClassShape, EnumShape, OpaqueShape, OptionShape

from tests.compiling import ROOT, compile_text
from tests.services.test_databases import declared

SEARCHES = (ROOT / "tests/services/specs/searches.accord").read_text("utf-8")
WRITERS = ("add", "add", "add", "put", "put", "join", "pair", "cell", "rate", "delay")


@cache
def _code(text):
    return emit(compile_text(text).protocol, spec_path="a.accord", proved=False)


@cache
def built(text=SEARCHES, *, indexes=True):
    """Return a service; without `indexes`, as an earlier release has built it."""
    code = _code(text)
    with TemporaryDirectory() as directory:
        path = Path(directory, "searches.py")
        path.write_text(code if indexes else code.replace("_INDEXES", "_UNUSED"), "utf-8")
        return declared(load(path))


def random_call(service, random, keys, numbers=range(-3, 9)):
    def value(shape):
        match shape:
            case OpaqueShape():
                return random.choice(keys)
            case EnumShape():
                return random.choice(list(shape.enum))
            case OptionShape():
                return random.choice((None, value(shape.content)))
            case ClassShape():
                return shape.make(random.randrange(4))
            case _:
                return random.choice(numbers)

    name = random.choice([*service.operations, *WRITERS])
    return name, tuple(map(value, service.operations[name].parameters.values()))


class Scanning:
    """The state in memory, on which the generated code scans."""

    def __init__(self, service):
        self.service = service
        self.code = service.code()
        self.writes = []

    def run(self, name, arguments, now=0, picked=(), run=Declaration.run):
        """Return the result of a call that has made some picks, or `AssertionError`."""
        picks = iter(picked)

        def pick(choices):
            chosen = next(picks)
            if chosen not in choices:
                raise LookupError(f"{name} has picked {chosen!r}, which is no candidate")
            return chosen

        try:
            ran = run(self.service, self.code, name, arguments, now=now, pick=pick)
        except AssertionError:
            self.code = self.service.code(self.writes)
            return AssertionError
        self.writes += ran.writes
        return ran.result
