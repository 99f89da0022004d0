"""Gives what arrives at a node the spellings that its state has."""

from collections.abc import Callable, Iterable
from typing import Any, Final

from accordant_runtime.contract import Message, Module, Role
from accordant_runtime.services.spellings.compared import Compared, Spellings, merged, size_of
from accordant_runtime.types import Shape, Types

_SMALL: Final = 500
"""A state of so many values may be read again for a single event."""


class NodeSpellings:
    """The spellings of one node. Nothing is stored, since they follow from its state.

    Spellings that the state has lost stay known until it is read again. That is sound, since any
    spelling will do for a value that the node lacks. A larger state is read less often, so that the
    cost per event is constant.
    """

    def __init__(self, module: Module, role: str, logger: Any) -> None:
        self._module = module
        self._role = role
        self._logger = logger
        self._types = Types(module)
        self._own = Compared(module, [role])
        self._anywhere = Compared(module, module.ROLES)
        self._of_services: dict[str, Compared] = {}
        self._answers = self._types.answers()
        self.detectors = self._detectors(self._own, module.REQUESTS, module.MESSAGES)
        self._matched = self._detectors(self._anywhere, module.REQUESTS, module.OUTPUTS)
        self._known: Spellings = {}
        self._apart: Spellings = {}
        self._warned: set[str] = set()
        self._size: int | None = None  # of the state when it was last read
        self._arrived = 0  # the values since then

    def _detectors(self, compared: Compared, *tables: Any) -> dict[type, Callable[[Any], bool]]:
        shapes = (self._types.of_class(class_) for table in tables for class_ in table.values())
        return {one.make: compared.detector(one) for one in shapes if compared.occur_in(one)}

    def begin(self, code: Role, timers: Callable[[], Iterable[Message]]) -> None:
        """Learn where the state is: in the code, and in the keys of the armed timers."""
        self._code = code
        self._timers = timers

    def _given(self, event: Message) -> Spellings:
        """Return the spellings within an event, of the types that the node compares."""
        detect = self.detectors.get(type(event))
        if detect is None or not detect(event):
            return {}
        return self._own.spellings([(self._types.of_class(type(event)), event)])

    def conflicts(self, event: Message) -> Spellings:
        """Return the values that `admit` would respell, with the node's and the new spellings."""
        given = self._given(event)
        if given and self._should_read(given):
            self._read_state()
        conflicts = {}
        for digest, spellings in given.items():
            known = self._known.get(digest, spellings[:1])
            if (both := merged(known, spellings, are_stored=True)) != known:
                conflicts[digest] = both
        return conflicts

    def compared_by(self, service: str, event: Message) -> Spellings:
        """Return the spellings within an event, of the types that a service compares."""
        if service not in self._of_services:
            self._of_services[service] = Compared(self._module, [service])
        return self._of_services[service].spellings([(self._types.of_class(type(event)), event)])

    def admit(self, event: Message) -> Message:
        """Return a request, outcome or message as it must be stepped."""
        if not (given := self._given(event)):
            return event
        shape = self._types.of_class(type(event))
        if self._should_read(given):
            self._read_state()
        admitted: Message = self._admit(shape, event, given)
        return admitted

    def admit_answer(self, question: str, answer: object) -> object:
        """Like `admit`. It forgets nothing, since the step's event is not in the state yet."""
        shape = self._answers[question]
        if not self._own.names or not (given := self._own.spellings([(shape, answer)])):
            return answer
        if self._size is None:
            self._read_state()
        return self._admit(shape, answer, given)

    def as_held(self, request: Message) -> Message:
        """Return a request with the spellings of the state, to look up its task."""
        detect = self.detectors.get(type(request))
        if detect is None or not detect(request):
            return request
        if self._size is None:
            self._read_state()
        shape = self._types.of_class(type(request))
        held: Message = self._own.respelled(shape, request, self._known)
        return held

    def unspelled(self, message: Message) -> Message:
        """Return a stand-in for a request or an output, whose fields are equal for equal values."""
        return self._stand_in(message, {})

    def as_keyed(self, message: Message) -> Message:
        """Like `unspelled`, but spellings that are known to be different keys stay different."""
        return self._stand_in(message, self._apart)

    def _stand_in(self, message: Message, apart: Spellings) -> Message:
        detect = self._matched.get(type(message))
        if detect is None or not detect(message):
            return message
        shape = self._types.of_class(type(message))
        stand_in: Message = self._anywhere.unspelled(shape, message, apart)
        return stand_in

    def keep_apart(self, owner: str, stored: Spellings) -> None:
        """Learn what a node or service has stored. Several spellings of a value stay different."""
        several = {digest: all_ for digest, all_ in stored.items() if len(all_) > 1}
        for digest, spellings in several.items():
            for table in self._apart, self._known:
                table[digest] = merged(table.get(digest, ()), spellings, are_stored=True)
        if several and owner not in self._warned:
            self._warned.add(owner)
            self._logger.warning(
                "equal values are stored as different keys",
                owner=owner,
                effect="each keeps its own data, and is reached by its exact digits or time zone",
                advice="look for equal decimals or times; "
                "see docs/protocols/embedding.md#equal-payloads",
            )

    def _should_read(self, given: Spellings) -> bool:
        if self._size is None or self._arrived > self._size + _SMALL:
            return True
        differs = any(self._known.get(digest, own) != own for digest, own in given.items())
        return differs and self._size <= self._arrived + _SMALL

    def _read_state(self) -> None:
        held = self._own.held_by(self._code)
        held += [(self._types.of_class(type(timer)), timer) for timer in self._timers()]
        self._known = self._own.spellings(held)
        new = {key: all_ for key, all_ in self._known.items() if key not in self._apart}
        for digest, spellings in self._apart.items():
            self._known[digest] = merged(spellings, self._known.get(digest, ()), are_stored=True)
        self.keep_apart(self._role, new)
        self._size = sum(size_of(*one) for one in held)
        self._arrived = 0

    def _admit(self, shape: Shape, value: Any, given: Spellings) -> Any:
        self._arrived += len(given)
        for digest, spellings in given.items():
            self._known.setdefault(digest, spellings[:1])
        admitted = self._own.respelled(shape, value, self._known)
        if admitted is not value and size_of(shape, admitted) < size_of(shape, value):
            self.keep_apart(self._role, given)  # its sender has them as different keys
            return self._own.respelled(shape, value, self._known)
        return admitted
