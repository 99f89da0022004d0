"""What the effects of a step do: said here once, for all that drive nodes.

A step returns its effects as data. What becomes of them in a simulation, in a replay or in a real
process is up to a `World`; which effect is what, in which order they happen, what is left of them
when the node crashes in the step, and how a question gets its answer, is the same everywhere:

- `Persist` comes first. Until it has happened, nothing else has.
- Outputs are stored with it, so that they are told again after a crash (`outbox.py`).
- A crash after it takes all else with it: messages never left, nobody was told, no timer runs.
- A question stands alone, and nothing has happened yet: the same step is taken again, with the
  answer.

simulation/network.py says which messages may be delivered, and node.py which timers may fire.
"""

from collections.abc import Callable
from typing import Any, Protocol

from accordant_common.errors import AccordantError

from accordant_runtime.contract import (
    Arm,
    Disarm,
    Effects,
    Message,
    Module,
    Persist,
    Role,
    Send,
    Tell,
    question_of,
)
from accordant_runtime.step import Handled, call


class ContractError(AccordantError):
    """A module did something that the contract excludes; the message says what."""


class World[N_contra](Protocol):
    """What the effects of a node's steps act on; `N` is what the world knows a node by."""

    def persist(self, node: N_contra, effect: Persist, /) -> None:
        """Make writes durable, together."""

    def send(self, node: N_contra, effect: Send, /) -> None:
        """Send a message; the network may lose it."""

    def tell(self, node: N_contra, effect: Tell, /) -> None:
        """Tell the node's application."""

    def arm(self, node: N_contra, effect: Arm, /) -> None:
        """Start a timer, or restart a running one unless the effect is `if_idle`."""

    def disarm(self, node: N_contra, effect: Disarm, /) -> None:
        """Stop a timer."""


class FragileWorld[N_contra](World[N_contra], Protocol):
    """A world in which a node may crash within a step."""

    def lose(self, node: N_contra, effect: Send, /) -> None:
        """Learn of a message that has never left."""

    def withhold(self, node: N_contra, effect: Tell, /) -> None:
        """Learn of an output that was stored, but not told."""


type CarryOut[N] = Callable[[N, Effects], None]
"""Carries out the effects of a step of a node, in their order."""


def carrier[N](module: Module, world: World[N]) -> CarryOut[N]:
    """Return what carries out the effects of `module` in `world`.

    It is called for every step. That each kind of effect has a place of its own from which it is
    called makes it as fast as if the caller had all this in its loop.
    """
    send, persist, tell = world.send, world.persist, world.tell
    arm, disarm = world.arm, world.disarm
    send_type, persist_type, tell_type = module.Send, module.Persist, module.Tell
    arm_type, disarm_type = module.Arm, module.Disarm

    def carry_out(node: N, effects: Effects) -> None:
        effect: Any
        for effect in effects:
            kind = effect.__class__
            if kind is send_type:
                send(node, effect)
            elif kind is persist_type:
                persist(node, effect)
            elif kind is arm_type:
                arm(node, effect)
            elif kind is tell_type:
                tell(node, effect)
            elif kind is disarm_type:
                disarm(node, effect)
            else:
                raise ContractError(f"{effect!r} is not an effect, or does not stand alone")

    return carry_out


class Interrupted[N]:
    """A world in which the node crashes in the step, as soon as its writes are durable."""

    def __init__(self, world: FragileWorld[N]) -> None:
        self.persist = world.persist
        self.send = world.lose
        self.tell = world.withhold

    def arm(self, node: N, effect: Arm) -> None:
        """Do nothing: no timer outlives a crash."""

    def disarm(self, node: N, effect: Disarm) -> None:
        """Do nothing, as with `arm`."""


class Questions:
    """The questions of a module, and the steps that ask them."""

    def __init__(self, module: Module) -> None:
        self._ask = module.Ask
        self._names = {class_: name for name, class_ in module.QUESTIONS.items()}

    def asked(self, effects: Effects | None) -> tuple[str, Message] | None:
        """Return what a step asks before it happens, with the answer's key; None if nothing."""
        if not effects or effects[0].__class__ is not self._ask:
            return None
        question = effects[0].question  # type: ignore[attr-defined]
        name = self._names[question.__class__]
        if len(effects) > 1:
            raise ContractError(f"the question `{name}` does not stand alone")
        return getattr(effects[0], "key", "") or name, question

    def settle(
        self,
        code: Role,
        step: Handled,
        effects: Effects | None,
        answers: dict[str, object],
        answer: Callable[[str, Message], object],
    ) -> Effects | None:
        """Go on with a step that may have asked something, until it has all the answers it needs.

        `effects` are what `code` has returned with `answers`. Those that `answer` gives, for a
        question and its name, are added to them.
        """
        while (asked := self.asked(effects)) is not None:
            key, question = asked
            if key in answers:
                raise ContractError(f"the question `{key}` is asked again after its answer")
            answers[key] = answer(question_of(key), question)
            effects = call(code, step, answers)
        return effects
