"""A spec's `object` as the model of a client history, whose values are decoded without loss."""

from collections.abc import Hashable, Mapping, Sequence
from itertools import count
from typing import Any, cast

from accordant_runtime.codec import CodecError, Json
from accordant_runtime.contract import Message, Module
from accordant_runtime.history.builtin import (
    Call,
    Keyed,
    acknowledges,
    require_acknowledgement,
    spread,
)
from accordant_runtime.history.formats import Entry
from accordant_runtime.history.model import ModelError
from accordant_runtime.history.values import Literal, Shown, bare, shown
from accordant_runtime.plain_json import PlainCodec, find_name, folded
from accordant_runtime.types import (
    ClassShape,
    ListShape,
    OpaqueShape,
    OptionShape,
    Shape,
    TupleShape,
    UnionShape,
)

from accordant.conformance.sequential import Sequential, State


class _ExactCodec(PlainCodec):
    """Refuses what `PlainCodec` would drop. An opaque value becomes its canonical text."""

    def decode(self, shape: Shape, data: Json) -> Any:
        if isinstance(shape, OpaqueShape) and data is not None:
            return shown(data)
        if isinstance(shape, OptionShape):
            return super().decode(shape, data)
        unordered = isinstance(data, Literal) and data.suffix == "}"
        if unordered and isinstance(shape, ListShape | TupleShape | ClassShape):
            raise CodecError(f"{shown(data):.200} has no order, but its type in the spec has one")
        data = bare(data)
        value = super().decode(shape, str(data) if isinstance(data, str) else data)
        if isinstance(value, frozenset) and len(value) != len(data):
            raise CodecError(f"{shown(data):.200} has an element twice, but should be a set")
        return value

    def _case(self, shape: UnionShape, data: Json) -> Any:
        label = data.get("type") if isinstance(data, dict | frozendict) else None
        if isinstance(label, str) and (name := find_name(label, shape.names)):
            own = find_name("type", shape.cases[shape.names.index(name)].names)
            data = {name: {key: part for key, part in data.items() if own or key != "type"}}
        return super()._case(shape, data)

    def _record(self, shape: ClassShape, data: Json) -> Any:
        if isinstance(data, dict | frozendict) and len(data) > len(shape.names):
            used = {find_name(name, data) for name in shape.names}
            extra = next(key for key in data if key not in used)
            raise CodecError(f"`{shape.make.__name__}` has no field `{extra:.40}`")
        return super()._record(shape, data)


class ObjectModel(Keyed):
    """The requests of `code`, each with its possible `outputs`, as the `history` spells them.

    The field `by` identifies an operation; it is numbered here, and not compared. The history's
    keys are the field `key` if a request has one, and otherwise select independent objects.
    """

    def __init__(
        self,
        module: Module,
        code: Sequential,
        outputs: Mapping[str, Sequence[str]],
        by: str | None,
        history: Sequence[Entry],
    ) -> None:
        self._module, self._codec = module, _ExactCodec(module)
        self._code, self._outputs, self._by = code, outputs, by
        self._takes_key = any("key" in self._fields(module.REQUESTS[name]) for name in outputs)
        super().__init__(keyed=False)
        self.initial: Hashable = code.initial
        self._requests: dict[tuple[str, tuple[object, ...]], Message] = {}
        self._texts: dict[Message, Shown] = {}
        self._numbers = count(1)
        self.prepare(history)

    def knows(self, name: str) -> bool:
        """Whether the object has a request."""
        return find_name(name, self._outputs) is not None

    def prepare(self, entries: Sequence[Entry]) -> None:
        """Find the history's keys, and its names for the requests."""
        super().prepare(() if self._takes_key else entries)
        self._names = {name: find_name(name, self._outputs) for name in {e.name for e in entries}}
        self.reads = frozenset(n for n, own in self._names.items() if own in self._code.reads)

    def call(self, entry: Entry, is_event: bool) -> Call:
        """Translate an entry; raise `ModelError`."""
        if (name := self._names[entry.name]) is None:
            raise ModelError(
                f"the object has no `{entry.name:.40}`; it has {', '.join(self._outputs)}"
            )
        known = {} if self._by is None else {self._by: next(self._numbers)}
        key = {"key": entry.key[0]} if entry.key and self._takes_key else {}
        request = self._message(self._module.REQUESTS[name], entry.arguments, known | key, is_event)
        values = map(shown, self._codec.encode_fields(request).values())
        arguments = (*(() if self._takes_key else self._key(entry)), *values)
        self._requests[entry.name, arguments] = request
        if entry.responded is None:
            return arguments, None
        output, result = self._output(name, entry)
        class_ = self._module.OUTPUTS[output]
        if not self._has_value(output):
            has_value = bool({*self._fields(type(request))} - {*known, *key})
            require_acknowledgement(entry, result, is_event and has_value)
            result = []
        return arguments, self._text(self._message(class_, result, known, is_event=True))

    def step(
        self, state: Hashable, name: str, arguments: tuple[object, ...]
    ) -> tuple[Hashable, object]:
        """Do one operation."""
        after, output = self._code.apply(cast(State, state), self._requests[name, arguments])
        assert output is not None  # an object has no guards
        return after, self._text(output)

    def _output(self, request: str, entry: Entry) -> tuple[str, list[Any]]:
        """Return the output that a result stands for, and the value of its fields."""
        outputs, result = self._outputs[request], entry.result
        if len(outputs) == 1 and self._has_value(outputs[0]):
            return outputs[0], result
        match [*map(bare, result)]:
            case [str(label)] if name := find_name(label, outputs):
                return name, []
            case [dict(one)] if len(one) == 1 and (name := find_name(next(iter(one)), outputs)):
                return name, list(one.values())
        if len(outputs) == 1:
            return outputs[0], result
        # A value that would be dropped must not be one that says otherwise, such as `false`.
        if (name := find_name(f"{request}Ok", outputs)) and (
            self._has_value(name) or acknowledges(result, entry.arguments)
        ):
            return name, result
        raise ModelError(
            f'the result must name one of the outputs {", ".join(outputs)}, as "NAME" or '
            f'{{"NAME": VALUE}}; any other value needs a field in an output `{request}Ok`'
        )

    def _message(
        self, class_: Any, values: list[Any], known: dict[str, Any], is_event: bool
    ) -> Message:
        names = [name for name in self._fields(class_) if name not in known]
        wanted, given = {*map(folded, names)}, {*map(folded, known)}
        match [*map(bare, values)]:
            case [dict(named)] if names and {*map(folded, named)} - given == wanted:
                fields = {k: v for k, v in named.items() if folded(k) not in given}
                if "key" in known and shown(named.get("key", known["key"])) != shown(known["key"]):
                    raise ModelError("the field `key` differs from the operation's key")
            case _:
                values = spread(values, names, f"`{class_.__name__}`", is_event)
                fields = dict(zip(names, values, strict=True))
        own = {name: known[name] for name in self._fields(class_) if name in known}
        try:
            return self._codec.decode_fields(class_, fields | own)
        except CodecError as error:
            raise ModelError(str(error)) from None

    def _has_value(self, output: str) -> bool:
        return bool({*self._fields(self._module.OUTPUTS[output])} - {self._by})

    def _fields(self, class_: Any) -> list[str]:
        return [name.rstrip("_") or name for name in self._codec.types.of_class(class_).names]

    def _text(self, output: Message) -> Shown:
        if output not in self._texts:
            fields = self._codec.encode_fields(output)
            values = ", ".join(shown(fields[name]) for name in fields if name != self._by)
            self._texts[output] = Shown(self._codec.name(output) + (values and f"({values})"))
        return self._texts[output]
