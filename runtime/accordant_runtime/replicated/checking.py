"""`check`: tests that a replica which is restored from a snapshot behaves like the original.

The original and the copies run in fresh interpreters with different hash seeds. Each imports the
class once, and forks for every run, so that no run sees what another has left in a variable.
"""

import gc
import os
import pickle
import subprocess
import sys
import time
import traceback
import warnings
from annotationlib import Format, ForwardRef
from collections.abc import Callable, Collection, Iterable, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field
from functools import cache
from importlib import import_module
from importlib.util import module_from_spec, spec_from_file_location
from random import Random
from types import UnionType
from typing import (
    IO,
    Annotated,
    Any,
    Final,
    NewType,
    TypeAliasType,
    TypeVar,
    get_args,
    get_origin,
    get_type_hints,
)
from unittest import mock

from accordant_common.introspection import signature
from accordant_common.processes import pipe_for_answers, python

from accordant_runtime.payloads import PayloadError
from accordant_runtime.replicated.classes import Class, mismatch, versions
from accordant_runtime.replicated.errors import (
    CheckFailed,
    ClassError,
    ReplicaError,
    described,
    outcome,
)
from accordant_runtime.replicated.log.batch import Header, pack
from accordant_runtime.replicated.user_objects import bytecode, shapes
from accordant_runtime.replicated.user_objects import encoding as state
from accordant_runtime.replicated.user_objects.objects import INVOKE, ObjectSnapshots, image_of

_SEEDS: Final = 1, 2, 3
"""Hash seeds: of the original, and of its copies."""
_RESTORES: Final = 20
"""At most so many snapshots of one run are restored."""
_START: Final = 1_800_000_000_000
"""The log's time of the first call. Each later one is a second later."""
_AHEAD: Final = 40_000_000
"""Seconds by which `time.time` is ahead in each further interpreter: over a year."""
_NO_CALL: Final = "", b"", ""
"""Stands for a read that another replica has answered."""
_ANSWERED: Final = 99
"""The exit code of a fork, unless the user's code has ended it."""
_IMPORTABLE: Final = "define the class, or the function that makes it, at the top level of a module"
_importing = False

type _Call = tuple[str, bytes, str]
"""A method, its encoded arguments, and the call as text. An attribute has no arguments."""


@dataclass
class _Step:
    """What a replica shows after a call, or before the first. `problem` ends a run."""

    result: object = None  # comparable
    shown: str = ""
    raised: bool = False
    state: dict[str, bytes] = field(default_factory=dict)
    snapshot: bytes = b""
    outside: dict[str, str] = field(default_factory=dict)
    problem: str = ""


class _Imported(BaseException):
    """Ends the import of a script that calls `check` at its top level."""


def check(
    class_: Callable[[], object],
    calls: Any = None,
    *,
    examples: int = 50,
    harmless: Collection[str] = (),
) -> None:
    """Raise `CheckFailed` if replicas of a class can differ, in their results or their state.

    `calls` is a list of calls such as `("place", "tea")` or `mock.call.place(item="tea")`, or a
    Hypothesis strategy for one call. By default they are drawn from the methods' annotations.
    `examples` is the number of drawn sequences. Raises `ClassError` if the class cannot be tested,
    or if `start` would refuse it with the same `harmless`.

    It also finds reads that change the state, values that cannot be saved, and results that depend
    on a clock, randomness or the order of a set.

    Define the class at the top level of its module, because the check imports it in new Python
    processes. Your test's patches and mocks do not apply there. Only the newest version of the
    class is tested.
    """
    if _importing:
        raise _Imported
    newest = next(iter(versions(class_).values()))
    with ExitStack() as stack:
        comparison = _Comparison(newest, [_interpreter(stack, class_, seed) for seed in _SEEDS])
        if isinstance(calls, Iterable):
            problem = comparison.problem(map(comparison.encoded, calls))
        else:
            problem = _search(comparison, newest, calls, examples)
    if problem:
        raise CheckFailed(problem)
    newest.refuse_hazards(harmless)
    if untested := sorted(name for name, returned in comparison.returned.items() if not returned):
        advice = "pass `calls` with arguments that fit"
        warnings.warn(f"every call of {', '.join(untested)} raised; {advice}", stacklevel=2)


class _Comparison:
    """Compares runs. `returned` says of each method that was called whether it ever returned."""

    def __init__(self, class_: Class, interpreters: Sequence[Callable[..., list[_Step]]]) -> None:
        self._class, (self._original, *self._copies) = class_, interpreters
        self.returned: dict[str, bool] = {}

    def encoded(self, call: Any) -> _Call:
        """Return a call of the user's as it is sent; `TypeError` if it does not fit."""
        class_ = self._class
        if isinstance(call, type(mock.call)):
            name, positional, named = call
        elif isinstance(call, tuple | list) and call and isinstance(call[0], str):
            name, positional, named = call[0], call[1:], {}
        else:
            raise TypeError(f"expected a call such as ('add', 1), not {call!r}")
        if name not in class_.methods:
            raise TypeError(f"{class_.name} has no public method `{name}`")
        if reason := mismatch(class_.methods[name], len(positional), tuple(named)):
            raise TypeError(f"{class_.name}.{name}(): {reason}")
        shown = [*map(repr, positional), *(f"{key}={one!r}" for key, one in named.items())]
        return name, state.dumps([list(positional), named]), f"{name}({', '.join(shown)})"

    def problem(self, given: Iterable[_Call]) -> str | None:
        """Return how a replica can differ after these calls, if it can."""
        calls = list(given)
        starts = {len(calls) * part // _RESTORES for part in range(_RESTORES + 1)}
        calls += [(name, b"", name) for name in sorted(self._class.values)]
        steps = self._original(b"", 0, calls)
        for (name, arguments, _), step in zip(calls, steps[1:], strict=False):
            if arguments:
                self.returned[name] = self.returned.get(name, False) or not step.raised
        if steps[-1].problem:
            return _report(steps[-1].problem, calls[: len(steps) - 1], None, steps[-1])
        writes = [call if call[0] in self._class.writes else _NO_CALL for call in calls]
        runs = [(0, run, calls) for run in self._copies]
        runs += ((start, self._copies[start % 2], calls) for start in sorted(starts - {0}))
        runs.append((0, self._original, writes))
        for start, run, own in runs:
            copy = run(steps[start].snapshot if start else b"", start, own)
            for end, (one, other) in enumerate(zip(steps[start:], copy, strict=False), start):
                if problem := _difference(one, other, end > start and own[end - 1] != _NO_CALL):
                    problem += " (the copy answers no reads)" * (own is writes)
                    return _report(problem, calls[:end], start, one)
        return None


def _difference(original: _Step, copy: _Step, called: bool) -> str:
    if copy.problem:
        return f"in the copy, {copy.problem}"
    if called and original.result != copy.result:
        return f"the original gives {original.shown}, and the copy {copy.shown}"
    names = sorted({name for name, _ in original.state.items() ^ copy.state.items()})
    return f"the original and the copy differ in `{'`, `'.join(names)}`" if names else ""


def _report(problem: str, calls: Sequence[_Call], start: int | None, last: _Step) -> str:
    lines = [text for _, _, text in calls]
    if start is not None:
        how = "from a snapshot" if start else "as a new object"
        lines.insert(start, f"# the copy starts here, {how}, in another process")
    causes = [
        f"`{name}` is in no snapshot, and is changed at {place}"
        for name, place in last.outside.items()
    ] or ["See `Rules for the class` in docs/protocols/embedding.md"]
    return "\n".join([f"{problem}, after:", *(f"    {line}" for line in lines), *causes])


def _search(comparison: _Comparison, class_: Class, calls: Any, examples: int) -> str | None:
    """Return the problem of the simplest sequence of calls that Hypothesis finds."""
    try:
        import hypothesis
        from hypothesis import strategies as st
    except ModuleNotFoundError:
        raise ModuleNotFoundError("install `hypothesis`, or pass a list of calls") from None
    # Few values, so that later calls meet the keys of earlier ones.
    few = {int: st.integers(0, 5), str: st.sampled_from("abcdef")}

    def values_of(hint: Any) -> Any:
        match hint:
            case ForwardRef(__forward_arg__=text):
                raise NameError(f"`{text}` is not defined at run time")
            case TypeAliasType(__value__=inner) | NewType(__supertype__=inner):
                return values_of(inner)
            case TypeVar(__bound__=bound, __constraints__=choices):
                return st.one_of([*map(values_of, choices or [bound or Any])])
        origin, arguments = get_origin(hint) or hint, get_args(hint)
        if origin is Annotated:
            return values_of(arguments[0])
        if origin is UnionType:
            return st.one_of([*map(values_of, arguments)])
        if origin is frozendict:
            return st.dictionaries(*map(values_of, arguments or (str, Any))).map(frozendict)
        if hint in (Any, object):
            return st.one_of(*few.values())
        return few[hint] if hint in few else st.from_type(hint)

    def drawn(name: str) -> Any:
        method, positional, named = getattr(class_.make(), name), [], {}
        try:
            hints = get_type_hints(method, format=Format.FORWARDREF)
            for one in signature(method).parameters.values():
                values = values_of(hints.get(one.name, Any))
                values.validate()
                if one.kind is one.KEYWORD_ONLY:
                    named[one.name] = values
                elif one.kind is not one.VAR_KEYWORD:
                    positional.append(values)
        except (NameError, hypothesis.errors.HypothesisException) as error:
            raise ClassError(f"cannot draw arguments of `{name}` ({error}); pass `calls`") from None
        return st.builds(getattr(mock.call, name), *positional, **named)

    problem: Callable[[Any], Any] = cache(
        comparison.problem
    )  # else a class that uses randomness would be flaky
    calls = st.one_of(*map(drawn, sorted(class_.methods))) if calls is None else calls
    settings = hypothesis.settings(max_examples=examples, database=None, deadline=None)
    with suppress(hypothesis.errors.NoSuchExample):
        sequences = st.lists(calls.map(comparison.encoded), max_size=12).map(tuple)
        return str(
            problem(hypothesis.find(sequences, problem, settings=settings, random=Random(0)))
        )
    return None


def _interpreter(stack: ExitStack, class_: Any, seed: int) -> Callable[..., list[_Step]]:
    """Start an interpreter, and return a function that calls `_run` in it."""
    name = getattr(class_, "func", class_).__module__
    try:
        setup = name, sys.modules[name].__file__, pickle.dumps(class_)
    except AttributeError, KeyError, pickle.PicklingError:
        raise ClassError(f"another process cannot import {class_!r}; {_IMPORTABLE}") from None
    environment = {**os.environ, "PYTHONHASHSEED": str(seed)}
    pipe = subprocess.PIPE
    process: Any = subprocess.Popen(python(__name__), stdin=pipe, stdout=pipe, env=environment)
    stack.callback(_end, process)
    with suppress(BrokenPipeError):  # the first call reports that it has ended
        process.stdin.write(pickle.dumps(setup))
        process.stdin.flush()

    def run(*arguments: object) -> list[_Step]:
        answer: list[_Step] | str = "it has ended"
        with suppress(EOFError, OSError):
            process.stdin.write(pickle.dumps(arguments))
            process.stdin.flush()
            answer = pickle.load(process.stdout)
        if isinstance(answer, str):
            raise ClassError(f"another process cannot run {class_!r}: {answer}")
        return answer

    return run


def _end(process: subprocess.Popen[bytes]) -> None:
    with suppress(BrokenPipeError), process:  # a request may still be in the pipe's buffer
        process.kill()


def main() -> None:
    """Import a class, and answer each request on standard input in a fork."""
    answers, requests = pipe_for_answers(), os.fdopen(os.dup(0), "rb")
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)  # the user's module must not read the requests
    ahead, clock = _SEEDS.index(int(os.environ["PYTHONHASHSEED"])) * _AHEAD * 10**9, time.time_ns
    time.time_ns, time.time = lambda: clock() + ahead, lambda: (clock() + ahead) / 10**9
    snapshots: ObjectSnapshots | str
    try:
        snapshots = ObjectSnapshots(versions(_imported(*pickle.load(requests))))
        class_ = snapshots.empty(0).class_  # is analysed here, and not again in each fork
        _ = class_.outside, [*map(shapes.declared, bytecode.used_classes(class_.kind))]
    except Exception as error:
        snapshots = f"{described(error)}; {_IMPORTABLE}"
    gc.freeze()
    while requests.peek():
        request = pickle.load(requests)
        if not (child := os.fork()):
            try:
                _answer(
                    answers, snapshots if isinstance(snapshots, str) else _run(snapshots, *request)
                )
                os._exit(_ANSWERED)
            except BaseException:
                traceback.print_exc()
                os._exit(1)
        if os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) != _ANSWERED:
            _answer(answers, "a call has ended the process")


def _answer(answers: IO[bytes], answer: object) -> None:
    answers.write(pickle.dumps(answer))
    answers.flush()


def _imported(name: str, file: str, class_: bytes) -> Any:
    global _importing
    _importing = True
    if name != "__main__":
        with suppress(ImportError, _Imported):  # pytest may have imported the file by its path
            import_module(name)
    if name == "__main__" or name not in sys.modules:
        spec: Any = spec_from_file_location("__mp_main__" if name == "__main__" else name, file)
        sys.modules[name] = sys.modules[spec.name] = module = module_from_spec(spec)
        with suppress(_Imported):
            spec.loader.exec_module(module)
    return pickle.loads(class_)


def _run(
    snapshots: ObjectSnapshots, snapshot: bytes, start: int, calls: Sequence[_Call]
) -> list[_Step]:
    """Return the steps of a replica that starts from a snapshot before `calls[start]`."""
    steps = [_Step()]
    try:
        machine = snapshots.read(snapshot) if snapshot else snapshots.empty(0)
        class_ = machine.class_
        steps[0].state = class_.save(machine.instance, comparing=True)
        for index, (name, arguments, _) in enumerate(calls[start:], start + 1):
            steps.append(step := _Step())
            command = [INVOKE, b"%d" % class_.version, name.encode(), arguments]
            now = _START + 1000 * index
            if writes := name in class_.writes:
                body = pack(Header("", 1, index, index, now), [command])
                [reply] = machine.apply(index, body, None, None) or []
            else:
                [reply] = machine.read([command], now)
            step.result, step.outside = reply, dict(class_.outside.found)
            try:
                step.shown = f"{(value := outcome(reply))!r:.200}"
                with suppress(PayloadError):
                    step.result = state.save({"": value}, comparing=True)
            except Exception as error:
                step.shown, step.raised = f"{described(error):.200}", True
                if arguments and isinstance(error, PayloadError):
                    step.problem = str(error)
                    break
            step.state = class_.save(machine.instance, comparing=True)
            step.snapshot = image_of(machine) if machine.version else b""
            if not writes and step.state != steps[-2].state:
                step.problem = f"reading `{name}` changes the state"
                break
    except (PayloadError, ReplicaError) as error:
        steps[-1].problem = str(error)
    return steps
