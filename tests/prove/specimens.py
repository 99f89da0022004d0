"""Models to prove and search: the specs of the checkout, and texts made from them."""

from functools import cache

from accordant.model.system import Axiom, Model
from accordant.modelcheck.bugs.bug_search import SearchOptions, ViolationSearch
from accordant.verdict import NotReached, Reachable

from tests.compiling import ROOT, model_of


def model_of_file(name: str) -> Model:
    """Return the model of a spec of the checkout."""
    return model_of(text_of(name))


def text_of(name: str) -> str:
    """Return the text of a spec of the checkout."""
    return (ROOT / "specs" / name).read_text(encoding="utf-8")


@cache
def shortest_execution(name: str) -> tuple[Model, Reachable | NotReached]:
    """Return the model of a flawed spec, and what the search finds against its agreement."""
    model = model_of_file(f"flawed/{name}.accord")
    return model, ViolationSearch(model, SearchOptions(seconds=120)).find_violation("agreement")


def facts_of(model: Model) -> tuple[Axiom, ...]:
    """Return the facts of a model that are formulas, as axioms."""
    return tuple(
        Axiom(fact.name, fact.formula, "fact", fact.span)
        for fact in model.facts
        if fact.formula is not None
    )


SHARED_GHOST = '''
protocol Turns
    """Two kinds of steps that touch one ghost of the protocol."""

ghost turns: set Worker
ghost rounds: bool

message Go

role Worker:
    busy: bool

    on request Start when not busy:
        busy := true
        turns += self
        broadcast Go to Worker

    on Go from other when busy and other != self:
        rounds := exists w: Worker: w in turns and w != self
        turns -= other
        busy := false

request Start

safety quiet:
    rounds implies exists w: Worker: w in turns
'''

ASSERTING = '''
protocol Counting
    """An assertion that the third step breaks."""

ordered Tick

message Next(tick: Tick)

role Clock single:
    durable now: Tick = zero

    on timeout beat:
        pick later in Tick where later > now
        now := later
        broadcast Next(later) to Watch

    timer beat

role Watch:
    seen: option Tick

    on Next(tick):
        assert seen is none or seen = some tick
        seen := some tick
'''
