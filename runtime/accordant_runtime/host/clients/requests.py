"""Which requests and answers a node can be given: what its application says, and what tests say."""

from typing import Final

from accordant_runtime.calls import client_requests
from accordant_runtime.contract import Message, Module, NodeId
from accordant_runtime.host.application import RequestError
from accordant_runtime.integers import show
from accordant_runtime.module_copies import adopted
from accordant_runtime.payload_boundary import Boundary
from accordant_runtime.payloads import PayloadError
from accordant_runtime.types import NodeShape, Types, inside
from accordant_runtime.wire.fragments import DEFAULT_MESSAGE_LIMIT
from accordant_runtime.wire.messages import Checker
from accordant_runtime.wire.values import Nodes, UnfitError

LARGEST: Final = DEFAULT_MESSAGE_LIMIT // 2
"""The most bytes of a request, unless a node is told otherwise: it may go with others."""


class Requests:
    """The requests of `module` in a cluster of `members`."""

    def __init__(self, module: Module, members: Nodes) -> None:
        self._module = module
        self._boundary = Boundary(module)
        self._types = types = Types(module)
        self._checkers = {
            class_: Checker(types.of_class(class_), members)
            for class_ in client_requests(module).values()
        }
        self._takers: dict[type, list[str]] = {}
        self._answers = {
            site.answered: Checker(types.of_class(site.answered), members)
            for site in types.calls.sites.values()
            if any(isinstance(shape, NodeShape) for shape in inside(types.of_class(site.returns)))
        }

    def check_answer(self, request: Message) -> None:
        """Raise `RequestError` if a service's answer names a node that is not a member."""
        try:
            if (checker := self._answers.get(type(request))) is not None:
                checker.size(request, DEFAULT_MESSAGE_LIMIT)
        except UnfitError as error:
            raise RequestError(str(error)) from None

    def names_nodes(self, request: Message) -> bool:
        """Whether this is a request whose type contains nodes."""
        return type(request) in self._checkers and any(
            isinstance(shape, NodeShape) for shape in inside(self._types.of_class(type(request)))
        )

    def normalize(
        self, request: Message, limit: int = LARGEST, *, packed: bool = False
    ) -> tuple[Message, int]:
        """Return the request with exactly the declared types, and how many bytes it has.

        Its payloads are packed, unless they are `packed` already. Raises `RequestError` if it is
        no request, holds a value that its type has no room for, or has more bytes than `limit`.
        """
        if type(request) not in self._checkers:
            request = adopted(request, self._module)
        checker = self._checkers.get(type(request))
        if checker is None:
            name = type(request).__name__
            text = f"{show(request):.80} is not a request of {self._module.PROTOCOL}"
            if any(class_.__name__ == name for class_ in self._checkers):
                text += f": its class is from another module or version; use `node.module.{name}`"
            raise RequestError(text)
        try:
            return checker.normalize(request if packed else self._boundary.pack(request), limit)
        except (UnfitError, PayloadError) as error:
            raise RequestError(str(error)) from None

    def check(
        self,
        node: NodeId,
        role: str,
        request: Message,
        *,
        packed: bool = False,
        limit: int = LARGEST,
    ) -> Message:
        """Raise `RequestError` if a node of `role` cannot be given a request, or never takes it.

        One that it takes in another state only is none of these. Returns it normalized.
        """
        request, _ = self.normalize(request, limit, packed=packed)
        takes = self._roles_taking(type(request))
        if role not in takes:
            name = type(request).__name__
            raise RequestError(
                f"{node}: the role {role} has no handler for {name}, which is handled by "
                f"{' and '.join(takes) or 'no role'}"
            )
        return request

    def _roles_taking(self, request: type) -> list[str]:
        if request not in self._takers:
            roles = self._module.ROLES.items()
            takers = [name for name, class_ in roles if self._types.handlers(class_, request)]
            self._takers[request] = takers
        return self._takers[request]


class Answers:
    """The answers to the questions of `module`, of at most `limit` bytes each."""

    def __init__(self, module: Module, members: Nodes, limit: int = LARGEST) -> None:
        self._limit = limit
        self._pack = Boundary(module).pack_answer
        self._checkers = {name: Checker(s, members) for name, s in Types(module).answers().items()}

    def check(self, name: str, answer: object) -> object:
        """Return the answer to a question, normalized; `RequestError` if its type is wrong."""
        try:
            packed = _with_tuples(self._pack(name, answer))
            return self._checkers[name].normalize(packed, self._limit)[0]
        except (UnfitError, PayloadError, RecursionError) as error:
            raise RequestError(f"the answer to {name}: {error}") from None


def _with_tuples(value: object) -> object:
    """Return an answer with tuples for its Python lists, as a request makes of its fields."""
    if type(value) is list or type(value) is tuple:
        return tuple(map(_with_tuples, value))
    return value
