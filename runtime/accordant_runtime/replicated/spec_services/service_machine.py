"""A spec's service as a state machine: its generated code, applied in the order of the log.

commands.py has the requests and replies. A reply has the index of the last applied entry,
by which callers notice a restored backup. An entry does the same on every replica, because

- `now` is the entry's time, or the latest one before it if that is later,
- `fresh` values follow from the command's random seed,
- a `pick` takes the candidate with the least encoding, whatever order the module has them in,
- the state names the version of the spec, and a replica that lacks it stops,
- an upgrade names its migration and the defaults of added fields, and a replica that has others
  stops.
"""

import json
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from hashlib import sha256
from itertools import chain, count
from typing import Any, Final
from uuid import UUID

from accordant_runtime.codec import Json
from accordant_runtime.contract import Module, Role, Write
from accordant_runtime.replicated.errors import ReplicaError, described
from accordant_runtime.replicated.log.batch import (
    Applied,
    Arguments,
    BatchError,
    Header,
    read_commands,
)
from accordant_runtime.replicated.spec_services import commands
from accordant_runtime.replicated.spec_services.commands import REQUESTS, About, Nodes
from accordant_runtime.replicated.spec_services.rows import NewerValue, Rows, View, decoded, encoded
from accordant_runtime.services import stored_values
from accordant_runtime.services.declaration import Declaration, declared_with
from accordant_runtime.services.identity import Identity
from accordant_runtime.services.indexing.memory_indexes import MemoryIndexes, pick_rank
from accordant_runtime.services.list_values import share_appends
from accordant_runtime.services.spellings.compared import Spellings, merged
from accordant_runtime.versions import MigrationError, upgrade_from

OTHER_STATE: Final = "the cluster no longer has the state that this node has used"
"""The reason of a refusal, by which callers recognize it."""
RECORD: Final = ""
"""In the place of a kept output's name, it marks the record of a call."""
_SPELLINGS: Final = "(spellings)"
"""In the place of a variable's name, it marks an entry of the register of spellings."""

_CALLS_BEFORE_REBUILD: Final = 1000
"""After so many calls without a write by the previous version, the code is kept in memory again."""


class Machine:
    """The service `name`, for which this server has `modules` by their hashes.

    `about` is None until the first caller has come. `dormant` are the encoded rows of variables
    that only another version has, and `outputs` those that callers wanted kept. `adopted` is the
    index at which the version last changed. `previous_nodes` are the nodes of the previous version,
    as long as its callers run their own code.
    """

    def __init__(self, modules: Mapping[str, Module], name: str, index: int) -> None:
        self._modules, self._name = modules, name
        self.index, self.applied = index, Applied()
        self.time = self.adopted = 0
        self.about: About | None = None
        self.rows: Rows = {}
        self.dormant: list[Json] = []
        self.spellings: Spellings = {}
        self.outputs: list[Json] = []
        self.previous_nodes: Nodes | None = None
        self.declaration: Declaration
        self._view: View
        self._indexes: MemoryIndexes  # of the newest version; the previous one scans
        self._previous: View | None = None
        self._code: Role | None = None  # None after a write by the previous version
        self._calls_without_code = 0

    def become(self, about: About, rows: Iterable[Json], previous_nodes: Nodes | None) -> None:
        """Run another version on encoded rows. If that raises, nothing has changed."""
        identity = about.identity
        declaration = self._declared(identity, identity.versions[-1], about.nodes)
        own: Rows = {}
        dormant = []
        spellings: Spellings = {}
        previous = None
        if previous_nodes is not None:
            old = self._declared(identity, identity.versions[-2], previous_nodes)
            _check_defaults(old, declaration, identity)
            previous = View(old, declaration, own)
        for row in rows:
            if declaration.is_bucket and row[0] == "keys":
                continue  # they follow from the objects, whose types may have grown since
            if row[0] in declaration.variables:
                write = decoded(declaration, *row)
                own[write.variable, write.keys] = write.value
            elif previous is not None and row[0] in previous.declaration.variables:
                write = decoded(previous.declaration, *row)
                previous.own[write.variable, write.keys] = write.value
            elif row[0] == _SPELLINGS:
                spellings[row[1][0]] = row[2]
            else:
                dormant.append(row)
        code = _code_of(declaration, own)
        self._indexes = MemoryIndexes(declaration, code, own)
        self._code = code
        self._view = View(declaration, declaration, own)
        self._previous = previous
        self.about = about
        self.declaration = declaration
        self.rows = own
        self.dormant = dormant
        self.spellings = spellings
        self.previous_nodes = previous_nodes

    def encoded_rows(self) -> Iterator[Json]:
        """Return the present rows of all variables. Later calls do not change the result."""
        if self.about is None:
            return iter(())
        previous = self._previous
        others = encoded(previous.declaration, previous.own.copy()) if previous else ()
        entries = ([_SPELLINGS, [digest], entry] for digest, entry in self.spellings.copy().items())
        return chain(encoded(self.declaration, self.rows.copy()), others, self.dormant, entries)

    def _declared(self, identity: Identity, spec: str, nodes: Nodes) -> Declaration:
        if (module := self._modules.get(spec)) is None or identity.service != self._name:
            raise ReplicaError(
                f"the cluster runs {identity.protocol}.{identity.service} in version {spec:.12}, "
                f"which this server lacks; add its module to --app service:MODULE,…:"
                f"{identity.service}"
            )
        return declared_with(module, self._name, identity.admitted[spec], nodes)

    def apply(
        self, index: int, body: object, header: Header | None, batch: Sequence[Arguments] | None
    ) -> list[bytes] | None:
        """Apply the next entry; `ReplicaError` if this replica cannot."""
        self.index = index
        if header is None or not isinstance(body, bytes):
            return None
        try:
            batch = read_commands(body) if batch is None else batch
        except BatchError:
            return None
        self.time = max(self.time, header.time)
        if not self.applied.add(header):
            return None
        if any(len(command) != 4 or (command[0], command[1]) not in REQUESTS for command in batch):
            raise ReplicaError(
                f"entry {index} of the log is of another application, or of a later Accordant"
            )
        return [self._reply(command, writes=True) for command in batch]

    def read(self, batch: Sequence[Arguments], now: int) -> list[bytes]:
        """Answer commands that neither change the state nor read the clock."""
        return [self._reply(command, writes=False) for command in batch]

    def _reply(self, command: Arguments, *, writes: bool) -> bytes:
        format_, kind, seed, data = command
        try:
            request = commands.decode_request(REQUESTS[format_, kind], data)
            answer = self._answer(request, seed, writes)
        except ReplicaError, MemoryError, RecursionError:
            raise  # which may happen on this replica alone
        except Exception as error:
            answer = commands.Refused(described(error))
        return commands.encode_reply(commands.Reply(answer, self.index))

    def _answer(self, request: commands.Request, seed: bytes, writes: bool) -> commands.Answer:
        if isinstance(request, commands.Calls):
            return self._serve(request, seed, writes)
        if isinstance(request, commands.Register):
            return self._register(request) if writes else commands.Refused("it must be logged")
        if not isinstance(request, commands.Describe) and writes and request.expected == self.about:
            try:
                self._adopt(request)
            except MigrationError as error:
                return commands.Refused(
                    f"{error}. Its state is unchanged, and the old version can still use it"
                )
        return commands.Described(self.about)

    def _register(self, request: commands.Register) -> commands.Answer:
        if self.about is None or self.about.identity.instance != request.instance:
            return commands.Refused(OTHER_STATE)
        entries = {
            digest: merged(self.spellings.get(digest, ()), offered, are_stored=request.are_stored)
            for digest, offered in request.offers.items()
        }
        self.spellings |= entries
        return commands.Outcomes([commands.Returned(entries)])

    def _adopt(self, request: commands.Adopt | commands.Upgrade) -> None:
        before, new = self.about, request.new
        if isinstance(request, commands.Upgrade):
            rolls = request.expected.identity.versions[-1] in new.identity.admitted
            self.become(new, self._migrated(request), request.expected.nodes if rolls else None)
        else:
            same = before is not None and before.identity.versions == new.identity.versions
            self.become(new, self.encoded_rows(), self.previous_nodes if same else None)
        self.adopted = self.index if before else 0

    def _migrated(self, request: commands.Upgrade) -> Iterator[Json]:
        """Return the encoded rows after an upgrade. Raises `MigrationError`."""
        old, name, identity = self.declaration, self._name, request.new.identity
        new = self._declared(identity, identity.versions[-1], request.new.nodes)
        upgrade = upgrade_from(new.module, old.module.SPEC_SHA256)
        if upgrade is None or upgrade.digest != request.digest:
            raise ReplicaError(
                f"the cluster upgrades {name} to version {identity.versions[-1]:.12}, and this "
                "server's module has another migration or none; give it the callers' module"
            )
        _check_defaults(old, new, identity)
        before = [old.module.Write(*at, value) for at, value in self.rows.items()]
        after = upgrade.running(old.module).migrate(
            name, name, new.cluster, {}, before, (old.cluster, {})
        )
        others = (row for row in self.encoded_rows() if row[0] not in new.variables)
        return chain(encoded(new, {(one.variable, one.keys): one.value for one in after}), others)

    def _serve(self, request: commands.Calls, seed: bytes, writes: bool) -> commands.Answer:
        about = self.about
        if about is None or about.identity.instance != request.instance:
            return commands.Refused(OTHER_STATE)
        if request.spec not in about.identity.admitted:
            reason = "it was upgraded, and no proof lets this version go on; use the new one"
            return commands.Refused(reason)
        if isinstance(request, commands.ReadState):
            self._code = self._code or _code_of(self.declaration, self.rows)  # a bucket's keys
            return commands.WholeState([*self.encoded_rows()], self.outputs)
        is_newest = request.spec == about.identity.versions[-1]
        view = self._view if is_newest or self._previous is None else self._previous
        numbers = count()

        def fresh(*_: str) -> str:
            digest = sha256(b"%b%d" % (seed, next(numbers))).digest()
            return str(UUID(bytes=digest[:16], version=4))

        keep = request.keep_outputs
        return commands.Outcomes(
            [self._run(view, one, fresh, keep, writes) for one in request.calls]
        )

    def _code_in_memory(self, view: View) -> Role | None:
        """Return the code that holds the whole state, if the calls of a version can use it."""
        if view is not self._view:
            return None
        if self._code is None:
            self._calls_without_code += 1
            if self._calls_without_code > _CALLS_BEFORE_REBUILD:
                self._code = _code_of(self.declaration, self.rows)
        return self._code

    def _run(
        self, view: View, call: Json, fresh: Callable[[], str], keep: bool, writes: bool
    ) -> commands.Outcome:
        declaration, codec = view.declaration, view.declaration.codec
        code = self._code_in_memory(view)
        touched = False

        def pick(choices: Sequence[Any]) -> Any:
            return min(choices, key=lambda candidate: pick_rank(codec, candidate))

        try:
            name, given = call
            if (operation := declaration.operations.get(name)) is None:
                return commands.Refused(f"it was upgraded to a version without `{name}`; use that")
            if (operation.changes or operation.clock) and not writes:
                return commands.Failed(f"`{name}` must go through the log")
            shapes = zip(operation.parameters.values(), given, strict=True)
            arguments = tuple([codec.decode(shape, value) for shape, value in shapes])
            running = code or view.code()
            if view is self._view:
                self._indexes.attach(running)
                touched = operation.changes
            ran = declaration.run(running, name, arguments, now=self.time, pick=pick, fresh=fresh)
            result = codec.encode(ran.result)
            if keep and (record := declaration.record(name, arguments, self.time, ran)):
                self.outputs += [*map(codec.encode_message, ran.outputs), {RECORD: record}]
        except MemoryError, RecursionError:
            raise
        except NewerValue as error:
            return commands.Refused(str(error))
        except Exception as error:
            if touched:  # the rows are as before the call
                self._code = code and _code_of(declaration, self.rows)
                self._indexes.undo(self._code or view.code())
            return commands.Failed(f"it raised {described(error)}")
        if code is not None:
            self._store(ran.writes)
            share_appends(code, ran.writes)
            self._indexes.finish(ran.writes)
        elif ran.writes:
            stored = view.store(ran.writes)
            self._indexes.attach(self._view.code())
            self._indexes.finish(stored)
            if view is self._previous:
                self._code = None
                self._calls_without_code = 0
        return commands.Returned(result)

    def _store(self, writes: Iterable[Write]) -> None:
        for one in writes:
            if one.initial:
                self.rows.pop((one.variable, one.keys), None)
            else:
                self.rows[one.variable, one.keys] = one.value


def _check_defaults(old: Declaration, new: Declaration, identity: Identity) -> None:
    """Refuse a module that would give the rows of `old` other added fields than the cluster does.

    A default is no part of a version, so two modules with one hash can differ in it.
    """
    for variable in old.variables.keys() & new.variables.keys():
        recorded = identity.records_of(variable)
        if not recorded:
            continue
        own = stored_values.grown(new.module, old.variables[variable], new.variables[variable], {})
        for path, fields in own.items():
            for name, default in fields.added.items():
                if (used := recorded[path].added[name]) != default:
                    raise ReplicaError(
                        f"the cluster has added the field `{name}` to `{variable}` with the "
                        f"default {json.dumps(used)}, and this server's module has "
                        f"{json.dumps(default)}; give it the module that made the upgrade"
                    )


def _code_of(declaration: Declaration, rows: Rows) -> Role:
    """Return the code that holds some rows. A bucket's keys are first derived from its objects."""
    if declaration.is_bucket and "keys" in declaration.variables:  # see `stored_variables`
        objects = {at: value for at, value in rows.items() if at[0] == "objects"}
        keys = {("keys", at[1]): True for at, value in objects.items() if value is not None}
        rows.clear()
        rows.update(objects | keys)
    write = declaration.module.Write
    return declaration.code([write(*at, value) for at, value in rows.items()])
