"""Whether what a played node did is one step of the model.

Every tolerated difference is a behaviour that the model has anyway, so its safety carries over:

- A message is sent again. On a default link, the network may duplicate it.
- An output is repeated during recovery. Outputs are delivered at least once across a crash.
- A timer is set in addition, or is not cancelled. What the node does when it fires is checked.
- With `omissions`, a message is not sent, unless its link is fifo or reliable: the network may lose
  it. Or a timer is not set: it never fires.
"""

from collections import Counter
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from accordant_runtime.contract import Link

from accordant.conformance.effects import Occurrence


@dataclass(frozen=True, slots=True)
class Behaviour:
    """A step of a played node in the model's terms.

    `done` are its messages and outputs, and `timers` are running after it, each as its `arm`. With
    `private_timers` running, any timer of the spec may be implemented by one of them. The step
    is the timeout of the spec's timer `fired`, or a `private_timeout`, or neither. With clocks,
    `deadlines` say when the timers fire that it has set.
    """

    done: tuple[Occurrence, ...]
    timers: frozenset[Occurrence]
    private_timers: bool
    recovering: bool
    fired: Occurrence | None = None
    private_timeout: bool = False
    deadlines: tuple[tuple[Occurrence, int], ...] = ()


def visible(occurrences: Iterable[Occurrence]) -> tuple[Occurrence, ...]:
    """Return the messages and outputs."""
    return tuple(one for one in occurrences if one.kind in ("send", "output"))


def armed_after(running: Iterable[Occurrence], due: Iterable[Occurrence]) -> set[Occurrence]:
    """Return the timers that run after the effects `due`, each as its `arm`."""
    armed = set(running)
    for one in due:
        if one.kind == "disarm":
            armed.discard(one._replace(kind="arm"))
        elif one.kind not in ("send", "output"):
            armed.add(one._replace(kind="arm"))
    return armed


@dataclass(frozen=True, slots=True)
class Rules:
    """The comparison. `links` are by the name of a message, where they are not the default."""

    links: Mapping[str, Link]
    omissions: bool

    def may_lose(self, message: str) -> bool:
        """Whether the node may leave a message unsent or unhandled."""
        return self.omissions and not self.links.get(message, Link()).durable

    def differences(
        self, behaviour: Behaviour, due: Sequence[Occurrence], earlier: Container[Occurrence]
    ) -> Iterator[str]:
        """Yield how a behaviour differs from the effects `due`, after the node's `earlier` ones."""
        done, wanted = Counter(behaviour.done), Counter(visible(due))
        for one in done - wanted:
            if one not in wanted and one not in earlier:
                yield f"unexpected `{one}`"
            elif one.kind == "output" and not behaviour.recovering:
                yield f"repeated `{one}`"
            elif one.kind == "send" and self.links.get(one.name, Link()).once:
                yield f"repeated `{one}` on a link without duplicates"
        for one in wanted - done:
            if one.kind == "output" or not self.may_lose(one.name):
                yield f"missing `{one}`"
        if not self.omissions and not behaviour.private_timers:
            for timer in sorted(armed_after((), due) - behaviour.timers, key=str):
                yield f"missing `{timer}`"
