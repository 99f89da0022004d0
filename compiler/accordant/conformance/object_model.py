"""A spec's `object` as the model of a client history, whose values are plain JSON."""

from __future__ import annotations

from collections.abc import Hashable, Mapping, Sequence
from itertools import count
from typing import Any, cast

from accordant_runtime.codec import CodecError
from accordant_runtime.contract import Message, Module
from accordant_runtime.history.builtin import Call, Keyed, Shown, shown, spread
from accordant_runtime.history.formats import Entry
from accordant_runtime.history.model import ModelError
from accordant_runtime.plain_json import PlainCodec, find_name, folded

from accordant.conformance.sequential import Sequential, State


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
        self._module, self._codec = module, PlainCodec(module)
        self._code, self._outputs, self._by = code, outputs, by
        self._takes_key = any("key" in self._fields(module.REQUESTS[name]) for name in outputs)
        super().__init__(any(entry.key for entry in history) and not self._takes_key)
        self.initial: Hashable = code.initial
        self._names = {name: find_name(name, outputs) for name in {e.name for e in history}}
        self.reads = frozenset(name for name, own in self._names.items() if own in code.reads)
        self._requests: dict[tuple[str, tuple[object, ...]], Message] = {}
        self._texts: dict[Message, Shown] = {}
        self._numbers = count(1)

    def call(self, entry: Entry, is_event: bool) -> Call:
        """Translate an entry; raise `ModelError`."""
        if (name := self._names[entry.name]) is None:
            raise ModelError(f"the object has no `{entry.name}`; it has {', '.join(self._outputs)}")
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
        if not set(self._fields(class_)) - known.keys():
            result = []  # an acknowledgement, which may repeat the request's value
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
        if len(outputs) == 1:
            return outputs[0], result
        match result:
            case [str(label)] if name := find_name(label, outputs):
                return name, []
            case [dict(one)] if len(one) == 1 and (name := find_name(next(iter(one)), outputs)):
                return name, list(one.values())
        if name := find_name(f"{request}Ok", outputs):
            # A value that would be dropped must not be one that says otherwise, such as `false`.
            plain = [*map(shown, ([], [None], [True], ["ok"], entry.arguments))]
            if {*self._fields(self._module.OUTPUTS[name])} - {self._by} or shown(result) in plain:
                return name, result
        raise ModelError(
            f'the result must name one of the outputs {", ".join(outputs)}, as "NAME" or '
            f'{{"NAME": VALUE}}; any other value needs a field in an output `{request}Ok`'
        )

    def _message(
        self, class_: Any, values: list[Any], known: dict[str, Any], is_event: bool
    ) -> Message:
        names = [name for name in self._fields(class_) if name not in known]
        match values:
            case [dict(named)] if names and {*map(folded, named)} >= {*map(folded, names)}:
                fields = named
            case _:
                values = spread(values, names, f"`{class_.__name__}`", is_event)
                fields = dict(zip(names, values, strict=True))
        try:
            return self._codec.decode_fields(class_, fields | known)
        except CodecError as error:
            raise ModelError(str(error)) from None

    def _fields(self, class_: Any) -> list[str]:
        return [name.rstrip("_") or name for name in self._codec.types.of_class(class_).names]

    def _text(self, output: Message) -> Shown:
        if output not in self._texts:
            fields = self._codec.encode_fields(output)
            values = ", ".join(shown(fields[name]) for name in fields if name != self._by)
            self._texts[output] = Shown(self._codec.name(output) + (values and f"({values})"))
        return self._texts[output]
