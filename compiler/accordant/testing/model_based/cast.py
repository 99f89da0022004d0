"""Who plays which node, and the module in which these nodes forward their steps."""

import os
import re
import shlex
import shutil
import signal
import tempfile
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path
from types import ModuleType
from typing import Any, Final, cast

from accordant_common.processes import interrupts_later
from accordant_runtime.calls import draws, services
from accordant_runtime.contract import METHODS, Effects, Module, NodeId, Role
from accordant_runtime.membership import nodes
from accordant_runtime.types import Types

from accordant.testing.model_based.connection import Implementation, PlayError
from accordant.testing.model_based.memo import Memo, Memoized
from accordant.testing.model_based.node import PlayedNode, PrivateTimer
from accordant.testing.model_based.objects import Context, factory_of, imported_factory
from accordant.testing.model_based.programs import Program

TIMEOUT: Final = 10.0
"""The default time limit of a played node's step, in seconds."""

type Player = str | Sequence[str | os.PathLike[str]] | Callable[[Context], Any]
"""A command line, `FILE.py:CLASS`, `MODULE:CLASS`, the arguments of a command, or a class."""


def implementation_of(name: str, given: Player) -> Implementation:
    """Return the code that is to play the role or node `name`. Raises `PlayError`."""
    if callable(given):
        return factory_of(given)
    if isinstance(given, str):
        found = re.fullmatch(r"(.+\.py|[\w.]+):(\w+)", given)
        if found and (" " not in given or os.path.isfile(found[1])):
            return imported_factory(found[1], found[2])
        try:
            given = shlex.split(given)
        except ValueError as error:
            raise PlayError(f"--play {name}: cannot split the command: {error}") from None
    parts = given if isinstance(given, Sequence) else ()
    if parts and all(isinstance(part, str | os.PathLike) for part in parts):
        return Program(tuple(os.fspath(part) for part in parts))
    raise PlayError(f"--play {name}: expected a command or FILE.py:CLASS")


def with_small_integers(module: Module) -> Module:
    """Return a copy of a module whose random integers, and their sums, are exact as doubles."""
    _, *literals = Types(module).table.get("int", ("integer",))
    return _with_types(module, {"int": ("small integer", *literals)})


def _with_types(original: Module, types: Mapping[str, object]) -> Module:
    """Return a copy of a module with these entries in its type table."""
    table, module = Types(original).table, ModuleType(original.__name__)
    names = vars(module)
    names.update(vars(original))
    name = next((name for name, value in names.items() if value is table), "TYPES")
    names[name] = {**table, **types}
    return cast(Module, module)


@contextmanager
def ending_with(end: Callable[[], None]) -> Iterator[None]:
    """Call `end` after the body, also if a signal terminates this process."""

    def terminate(number: int, frame: object) -> None:
        end()
        signal.signal(number, signal.SIG_DFL)
        signal.raise_signal(number)

    fatal = []
    if threading.current_thread() is threading.main_thread():
        signals = signal.SIGTERM, signal.SIGHUP
        fatal = [n for n in signals if signal.getsignal(n) is signal.SIG_DFL]
    for number in fatal:
        signal.signal(number, terminate)
    try:
        yield
    finally:
        end()
        for number in fatal:
            signal.signal(number, signal.SIG_DFL)


class Cast:
    """The played nodes of a generated module. `players` are by the name of a role or a node.

    `module` is the one to run, and `generated` the original. A played node takes a step by calling
    `on_step`, which the monitor sets. `nodes` are those of the current run. `memos` is set
    while the runs have the same cluster and constants, and need not be real.
    """

    def __init__(
        self, generated: Module, players: Mapping[str, Player], timeout: float = TIMEOUT
    ) -> None:
        if not isinstance(players, Mapping) or not players:
            raise PlayError("play: expected a mapping from roles or nodes to their code")
        if services(generated) or draws(generated):
            uses = f"{generated.PROTOCOL} uses {'a service' if services(generated) else '`fresh`'}"
            raise PlayError(f"{uses}, which --play does not support yet")
        self.generated = generated
        self.players = {name: implementation_of(name, given) for name, given in players.items()}
        self.timeout = timeout
        self.nodes: dict[NodeId, PlayedNode | Memoized] = {}
        self.memos: dict[NodeId, Memo] | None = None
        self.on_step: Callable[[], Effects] = list
        self._directory: Path | None = None
        self.module = self._module()

    def check(self, cluster: Any) -> None:
        """Raise `PlayError` unless every player has a node in the cluster."""
        known = (*self.generated.ROLES, *nodes(self.generated, cluster))
        for name in self.players:
            if name not in known:
                raise PlayError(
                    f"--play: no role or node is called `{name}`; there are: {', '.join(known)}"
                )

    def played(self, cluster: Any) -> dict[NodeId, str]:
        """Return the played nodes of a cluster, with their roles."""
        members = nodes(self.generated, cluster).items()
        return {id: role for id, role in members if self._player(id, role) is not None}

    def _player(self, id: NodeId, role: str) -> Implementation | None:
        return self.players.get(id) or self.players.get(role)

    def begin(self, cluster: Any, code: Mapping[NodeId, Role]) -> None:
        """Begin a run: every played node is new, and has an empty directory."""
        self.end()
        with interrupts_later():
            self._directory = Path(tempfile.mkdtemp(prefix="accordant-play-"))
        for number, (id, node) in enumerate(code.items()):
            if (player := self._player(id, node.ROLE)) is not None:
                (own := self._directory / str(number)).mkdir()
                played = PlayedNode(self.module, cluster, node, player, own, self.timeout)
                memo = None if self.memos is None else self.memos.setdefault(id, Memo())
                self.nodes[id] = played if memo is None else Memoized(played, memo)

    def end(self) -> None:
        """Kill the played nodes and remove their directories."""
        with interrupts_later():
            while self.nodes:
                self.nodes.popitem()[1].close()
            if self._directory is not None:
                shutil.rmtree(self._directory, ignore_errors=True)
                self._directory = None

    def running(self) -> AbstractContextManager[None]:
        """End the played nodes after the body, also if a signal terminates this process."""
        return ending_with(self.end)

    def _module(self) -> Module:
        """Return a copy of the module with forwarding roles, and with private timers."""
        generated, timer = self.generated, PrivateTimer.__name__
        types = {"timer text": ("opaque",), timer: ("timer", {"text": "timer text"})}
        module = _with_types(generated, types)
        names = vars(module)
        private = {(role, "(private)"): PrivateTimer for role in generated.ROLES}
        names["TIMERS"] = {**generated.TIMERS, **private}
        names["ROLES"] = {name: self._role(class_) for name, class_ in generated.ROLES.items()}
        return module

    def _role(self, generated: Any) -> type:
        """Return the class of a role. Played nodes keep only the constants of the generated one."""

        def new(class_: type, id: NodeId, /, *arguments: Any, **constants: Any) -> object:
            if self._player(id, generated.ROLE) is None:
                return generated(id, *arguments, **constants)
            return object.__new__(class_)

        def forward(*_: object, **__: object) -> Effects:
            return self.on_step()

        members = {"__new__": new, **dict.fromkeys(METHODS, forward)}
        return type(generated.__name__, (generated,), members)
