"""Actions that are compiled once for all instances of a model.

Inference samples up to a dozen instances, and the compiler takes longer for each than the sampling.
Their C differs in little but numbers: sizes, strides, offsets and tables. So these become elements
of an array that the function is given, and what is left, the *template*, is compiled once in a
process. An action whose loops are arranged differently in some instance gets another template.

With integers, lists or maps, tables are part of the support code, so nothing is shared.
"""

import ctypes
import re
import threading
from array import array
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from accordant.native.build import load
from accordant.native.source import Roaming, roaming_head

_VARIES = re.compile(
    r"\b(?:(?P<table>T\d+)|(?P<name>[vmrLbip]\d+)|(?P<mask>0x[0-9a-f]+)ull"
    r"|(?P<fixed>END\(\d+|while\(0|(?<=:)0|(?<=!=)0|(?<=[\w|]=)[01](?=;))|(?P<number>\d+))\b"
)
"""Matches the parts of an action's C that differ between instances.

These are tables, generated names, bit masks and numbers. The `fixed` ones stay literal, such as the
0 of `while(0)`.
"""

_LEVEL = "-Og"
"""Compiles in half the time of -O1. Most of the sampling's time is spent in walk.h and roam.c."""

_CAPACITY = 4_000
"""The most templates that a process caches."""

_compiled: dict[str, int] = {}
_lock = threading.Lock()


@dataclass(frozen=True, slots=True)
class Loaded:
    """The `address` of a compiled template, and its `constants` in one instance."""

    address: int
    constants: array[int]


def load_actions(program: Roaming) -> list[Loaded]:
    """Return the compiled functions of an instance, in their order. Raises `NoCompiler`."""
    bodies = [function.text[function.text.index("{") :] for function in program.functions]
    if not program.layout.any_size:
        head = f"#define RANGES {len(program.layout.ranged)}\n{program.common}"
        return [Loaded(address, array("Q")) for address in _compile(head, bodies)]
    templates = [template(body, program.arrays) for body in bodies]
    with _lock:
        if len(_compiled) > _CAPACITY:
            _compiled.clear()
        if new := [*dict.fromkeys(text for text, _ in templates if text not in _compiled)]:
            _compiled.update(zip(new, _compile("", new), strict=True))
        return [Loaded(_compiled[text], constants) for text, constants in templates]


def template(body: str, arrays: Mapping[str, Sequence[int]]) -> tuple[str, array[int]]:
    """Return C that reads its numbers and tables from an array `k`, and that array."""
    constants = array("Q")
    names: dict[str, str] = {}

    def slot(*values: int) -> int:
        constants.extend(values)
        return len(constants) - len(values)

    tables: dict[int, str] = {}

    def replaced(found: re.Match[str]) -> str:
        text = found[0]
        match found.lastgroup:
            case "name":
                return names.setdefault(text, f"{text[0]}{len(names)}")
            case "table":
                tables[place := slot(0)] = text
                return f"(k+k[{place}])"
            case "mask":
                return f"((u64)k[{slot(int(found['mask'], 16))}])"
            case "number":
                return f"((int)k[{slot(int(text))}])"
            case _:
                return "END(0" if text.startswith("END") else text

    text = _VARIES.sub(replaced, body)
    starts = {name: slot(*arrays[name]) for name in dict.fromkeys(tables.values())}
    for place, name in tables.items():
        constants[place] = starts[name]
    return text, constants


def _compile(common: str, bodies: Sequence[str]) -> list[int]:
    """Return the addresses of functions with these bodies. A library is never unloaded."""
    texts = (f"void f{i}(Worker*w,const Int*restrict k){body}\n" for i, body in enumerate(bodies))
    library = load([f"{roaming_head()}{common}\n{''.join(texts)}"], level=_LEVEL)
    found = (ctypes.cast(library[f"f{i}"], ctypes.c_void_p).value for i in range(len(bodies)))
    return [address or 0 for address in found]
