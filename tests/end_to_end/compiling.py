"""From the text of a spec to everything that is made of it."""

from dataclasses import dataclass

from accordant.diagnostics import Code, Source, SpecError
from accordant.frontend import compile_source
from accordant.model.system import Model
from accordant.pipeline.files.modules import module_of
from accordant.typecheck.tree import checked
from accordant_runtime.contract import Module


@dataclass(frozen=True)
class Built:
    """A spec, its model, and its module in memory."""

    text: str
    protocol: checked.Protocol
    model: Model

    def module(self) -> Module:
        return module_of(self.protocol)


def too_large(text: str) -> bool:
    """Whether the checker has nothing against the text but that a handler writes too much."""
    try:
        compile_source(Source("random.accord", text))
    except SpecError as error:
        return {d.code for d in error.diagnostics} == {Code.TOO_LARGE}
    return False


def build(text: str, name: str = "random.accord") -> Built | None:
    """Return what the text is compiled to; None if the checker has something against it."""
    try:
        found = compile_source(Source(name, text))
    except SpecError:
        return None
    return Built(text, found.protocol, found.model)
