"""Assembles the C program of an instance: its sizes, its actions and claims, and a search.

A large protocol is split into two files, which are compiled in parallel.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache
from importlib.resources import files
from math import prod
from struct import iter_unpack

from accordant.finite.domains import Structure, collection_sorts, has_ticks, with_own_integers
from accordant.finite.steps import HandlerPriority
from accordant.model.sorts import IntegerSort, MapSort
from accordant.model.system import Forged, Model, Requested, Ticked, TimedOut
from accordant.model.term import BOOL, INT, Sort, Symbol, Term, symbols_of
from accordant.native.actions import Actions, Function
from accordant.native.build import TooLarge
from accordant.native.layout import WORD, Cells, Layout
from accordant.native.symmetry import most_elements
from accordant.native.writer import Writer
from accordant.native.zones import Zones

_CLOCKS = "this search has no clocks"
"""Why a model in which time passes is not compiled as it is: it has to become `Zones` first."""

_PARTS = ("states.h", "symmetry.h", "covered.h", "search.h", "checkpoint.h")
"""The headers of the explicit-state search, in the order of their dependencies."""

_WORDS = 1 << 14
"""The most words of a dense state. With states of 128 KiB, too few fit to find anything."""

_DENSE = 1 << 8
"""The number of words above which states are stored sparsely; see steps.h."""

_SPARSE_WORDS = 1 << 20
"""The most words of a sparse state. Each worker holds two of them in full."""

_INPUTS = 1 << 10
"""Values of one action's inputs up to which states may be sparse. Each value gives a successor
of every state, and with thousands of them a sparse search does not get far."""

_INPUTS_WITH_LISTS = 1 << 16
"""The same with lists or maps, whose states are nearly always too large to be dense."""

_RANGE = 1 << 30
"""The most values of a range of lists or maps; each is an `int` in C."""

_TICK, _SYMMETRIC_TICK, _LIST_TICK, _ZONE_WORD = 5e-8, 1.2e-7, 3e-7, 8e-9
"""The work of a tick (see `Program`), and what each word of a zone adds."""

_COMPILATION = 1e-5
"""The work of compiling one character."""

NO_INLINING = "#define INLINE static inline\n"
"""A text that begins with this compiles several times as fast, unless it is optimized."""

_SEARCH = 6_000
"""Characters of actions and claims that take as long to compile as the search. With more, there
are two files."""


@dataclass(frozen=True)
class Program:
    """An instance as C: where its states lie, the names of its claims by number, and the files.

    `tick`: the work of one step of the optimized search, or of one round of a loop in a guard.
    `actions`: the number of each function's action. `priority`: see `Actions`.
    """

    layout: Layout
    claims: tuple[str, ...]
    files: tuple[str, ...]
    tick: float = _TICK
    actions: tuple[int, ...] = ()
    priority: HandlerPriority | None = None

    @property
    def compilation(self) -> float:
        """The work of compiling it. It counts even if the result is cached."""
        return sum(len(text) * _COMPILATION for text in self.files)


def write(
    model: Model,
    start: Structure,
    *,
    claims: Collection[str] | None = None,
    kept: Collection[Symbol] | None = None,
    symmetric: Collection[Sort] = (),
    priority: bool | HandlerPriority = True,
    sparse: bool | None = None,
    zones: Zones | None = None,
) -> Program:
    """Return the program of the instance that begins in `start`. Raises `TooLarge`.

    `claims`: the names of the properties and assertions to check, all if None. `kept`, `zones`: see
    `Layout`. `symmetric`: the sorts for symmetry reduction; see `symmetric_sorts`. `priority`: the
    order of handlers. True means that the first to accept an event takes it, as in generated
    code, and False that any may. `sparse`: whether only the non-zero words of a state are stored;
    by default, if it is large.
    """
    layout = Layout(model, start, kept, symmetric, zones=zones)
    if sparse is None:
        sparse = _is_sparse(layout)
    elements = sum(map(layout.size, symmetric))
    sizes = {"SYMMETRIC": int(bool(elements)), "ELEMENTS": elements}
    sizes["ABOUT"] = max(1, most_elements(model, layout.start, symmetric))
    sizes["DEPTH"] = 1 + len(model.sorts_of(MapSort))

    def main(writer: Writer) -> str:
        telling = _array("const u64 telling[FULL]", _words(layout, _scalar_bits(layout), sparse))
        parts = (_text(name) for name in _PARTS if zones or name != "covered.h")
        return "".join((telling, _symmetry(writer) if elements else "", *parts))

    return _checking(layout, claims, priority, sparse, sizes, main)


def _is_sparse(layout: Layout) -> bool:
    most = _INPUTS_WITH_LISTS if layout.ranged else _INPUTS
    return layout.words > _DENSE and _inputs(layout.model, layout) <= most


def _checking(
    layout: Layout,
    claims: Collection[str] | None,
    priority: bool | HandlerPriority,
    sparse: bool,
    sizes: Mapping[str, int],
    search: Callable[[Writer], str],
) -> Program:
    """Return a program with the actions, the claims and the initial state, and then a `search`."""
    model = layout.model
    check_size(layout, sparse)
    formulas = {p.name: p.formula for p in model.properties if claims is None or p.name in claims}
    asserted = (a.name for action in model.actions for a in action.assertions)
    names = (*formulas, *(name for name in asserted if claims is None or name in claims))
    numbers = {name: number for number, name in enumerate(names)}
    writer = Writer(layout, sparse)
    if priority is True:
        priority = HandlerPriority(model)
    actions = Actions(writer, priority or None, numbers)
    functions = _functions(model, actions)
    judge = _judge(writer, formulas, numbers)
    sizes = {"CLAIMS": len(names), **sizes}
    if sparse:
        sizes |= {"SPARSE": 1, "FEW": 0}
    changed = [action.changed for action in model.actions]
    touched = [[numbers[n] for n, f in formulas.items() if symbols_of(f) & c] for c in changed]
    touched.append(list(numbers.values()))
    words = len(names) // WORD + 2
    main = "".join(
        (
            _array("const u64 touches[ACTIONS+1][CW]", _claims(touched, words)),
            _array(
                "const u64 first_state[FULL]", _words(layout, layout.pack(layout.start), sparse)
            ),
            search(writer),
        )
    )
    common = _common(writer, actions.takers)
    tick = _SYMMETRIC_TICK if sizes["SYMMETRIC"] else _TICK
    tick = _LIST_TICK if layout.ranged else tick
    tick += _ZONE_WORD * layout.zones.words if layout.zones else 0.0
    texts = _files(layout, sizes, common, functions, judge, main)
    numbered = tuple(function.number for function in functions)
    return Program(layout, names, texts, tick, numbered, priority or None)


@dataclass(frozen=True)
class Roaming:
    """The actions of an instance for roam.c: their `functions`, and what these look into.

    `common` is C that has to precede them; it includes the `arrays`.
    """

    layout: Layout
    functions: Sequence[Function]
    common: str
    arrays: Mapping[str, Sequence[int]]


def write_roaming(model: Model, start: Structure) -> Roaming:
    """Return the actions for random executions of an instance. Raises `TooLarge`.

    Each handler that accepts an event may take it, as proofs have it.
    """
    spread = [
        s
        for s, c in with_own_integers(start).carriers.items()
        if len(c) < (WORD // 2 if s == INT else WORD)
    ]
    plain = not model.sorts_of(IntegerSort) and not collection_sorts(model)
    layout = Layout(model, start, None, spread, any_size=plain)
    check_size(layout)
    writer = Writer(layout)
    functions = _functions(model, Actions(writer, None, {}))
    return Roaming(layout, functions, _common(writer), writer.arrays)


def roaming_head(*names: str) -> str:
    """Return steps.h for templates and any dense state, followed by some other files."""
    sizes = {"W": _WORDS, "LISTED": 1, "FEW": 0, "TEMPLATES": 1}
    sizes |= dict.fromkeys(("ACTIONS", "CLAIMS", "SYMMETRIC", "ELEMENTS"), 0)
    defined = "".join(f"#define {name} {size}\n" for name, size in sizes.items())
    return defined + "".join(map(_text, ("steps.h", *names)))


@dataclass(frozen=True)
class Labels:
    """Where the labels of a step lie in its successor; see graph.h.

    `lasts`: for each action that is a step, whether it may be part of a cycle. `awaited`: a bit for
    each event that must be taken even if it is not sent again; `finite`: for each that is taken
    only finitely often unless it is. `always`: whether the goal has to last. `monotone`: bits of a
    state that only enable steps, if the graph is to leave out states that have fewer than another.
    """

    first: int
    events: int
    rows: int
    lasts: tuple[bool, ...]
    awaited: int
    finite: int = 0
    always: bool = False
    monotone: int = 0


def write_graph(layout: Layout, labels: Labels) -> Program:
    """Return the program that builds the labelled state graph of an instance."""
    writer = Writer(layout)
    enabled = range(labels.first, labels.first + labels.events)
    first = {symbol for symbol, cells in layout.cells.items() if cells.start in enabled}
    priority = HandlerPriority(layout.model)
    actions = Actions(writer, priority, {}, first)
    functions = _functions(layout.model, actions)
    sizes = {"CLAIMS": 0, "SYMMETRIC": 0, "ELEMENTS": 0, "FEW": layout.words}
    sizes |= {"LABELS": labels.first, "EVENTS": labels.events, "ROWS": labels.rows}
    sizes |= {"STEPS": len(labels.lasts), "ALWAYS": int(labels.always)}
    for number, (action, lasts) in enumerate(zip(layout.model.actions, labels.lasts, strict=False)):
        if lasts and isinstance(action.trigger, Ticked):
            sizes["LASTING_TICK"] = number
    main = (
        _array("const u64 first_state[W]", _words(layout, layout.pack(layout.start)))
        + _array("const u64 awaited[W]", _words(layout, labels.awaited))
        + _array("const u64 finitely[W]", _words(layout, labels.finite))
        + _array("const u64 monotone[W]", _words(layout, labels.monotone))
        + _array("const u8 lasts[STEPS+1]", (str(int(x)) for x in (*labels.lasts, False)))
        + _text("graph.h")
    )
    common = _common(writer, actions.takers)
    texts = _files(layout, sizes, common, functions, "", main)
    return Program(layout, (), texts, priority=priority)


def _functions(model: Model, actions: Actions) -> list[Function]:
    return [f for pair in enumerate(model.actions) for f in actions.functions(*pair)]


def _common(writer: Writer, takers: Sequence[str] = ()) -> str:
    """Return what the functions that `writer` has written need."""
    zones = writer.layout.zones
    text = (_text("values.h") if writer.uses_pool else "") + writer.tables
    return (
        text
        + (_text("zones.h") + _text("safety_zones.h") + zones.text if zones else "")
        + "\n".join(takers)
    )


def _files(
    layout: Layout,
    sizes: Mapping[str, int],
    common: str,
    functions: Sequence[Function],
    judge: str,
    main: str,
) -> tuple[str, ...]:
    """Return the files of a program: each has what is `common`, and the first one `main`."""
    sizes = {
        "W": layout.words,
        "ACTIONS": len(layout.model.actions),
        "FUNCTIONS": len(functions),
        "SYMBOLS": len(layout.cells),
        "RANGES": len(layout.ranged),
        "ZONE": layout.zone,
        "LASTING_TICK": -1,
        **(layout.zones.sizes if layout.zones else {}),
        **sizes,
    }
    head = "".join(f"#define {name} {size}\n" for name, size in sizes.items()) + _text("steps.h")
    head += "".join(f"SHARED void {f.name}(Worker*w);\n" for f in functions)
    calls = _array(
        "const Numbered actions[FUNCTIONS]", (f"{{{f.name},{f.number}}}" for f in functions)
    )
    first, *others = _balanced(f"{head}\n{common}", [*(f.text for f in functions), judge])
    return first + calls + _text("sampling.h") + main, *others


def _inputs(model: Model, layout: Layout) -> int:
    """Return the most combinations of field values that an event other than a message has."""
    events = (
        a.trigger for a in model.actions if isinstance(a.trigger, Requested | TimedOut | Forged)
    )
    sorts = (
        [v.sort for field in event.fields for v in (*field.variables, field.present) if v]
        for event in events
    )
    return max((prod(map(layout.size, row)) for row in sorts), default=1)


def check_size(layout: Layout, sparse: bool = False) -> None:
    """Raise `TooLarge` if the model still has clocks, or its states are too large to search."""
    if has_ticks(layout.model):
        raise TooLarge(_CLOCKS)
    for sort in sorted(layout.ranged, key=str):
        if layout.size(sort) > _RANGE:
            raise TooLarge(f"`{sort}` has more than {_RANGE:,} values at this size")
    if layout.words > (_SPARSE_WORDS if sparse else _WORDS):
        raise TooLarge(f"a state of this size has {layout.bits:,} bits")


@lru_cache
def _text(name: str) -> str:
    return files(__package__).joinpath(name).read_text(encoding="utf-8")


def _judge(writer: Writer, formulas: Mapping[str, Term], numbers: Mapping[str, int]) -> str:
    """Return the C function that checks the properties whose bits are set in `ask`."""
    each = "{}" if writer.layout.zones is None else "EACH_CASE({})"
    tests = "".join(
        f"if(ask[{numbers[name] // WORD}]>>{numbers[name] % WORD}&1)"
        + each.format(f"if(!{writer.formula(term, {})})broken(w,print,{numbers[name]});")
        + "\n"
        for name, term in formulas.items()
    )
    return f"void judge(Worker*w,const u64*s,u64 print,const u64*ask){{\n{tests}}}\n"


def _balanced(head: str, texts: Sequence[str]) -> list[str]:
    """Return one file, or for a large program two that take equally long to compile."""
    if sum(map(len, texts)) <= _SEARCH:
        return ["\n".join((head, *texts, ""))]
    first, second = list[str](), list[str]()
    for text in sorted(texts, key=len, reverse=True):
        longer = _SEARCH + sum(map(len, first)) > sum(map(len, second))
        (second if longer else first).append(text)
    return ["\n".join((head, *part, "")) for part in (first, second)]


def _array(declaration: str, values: Iterable[str]) -> str:
    return f"static {declaration}={{{','.join(values)}}};\n"


def _claims(rows: Iterable[Iterable[int]], words: int) -> Iterator[str]:
    """Yield, for each row of numbers, the words with these bits."""
    for numbers in rows:
        bits = sum(1 << number for number in numbers)
        yield f"{{{','.join(_hex(bits, word) for word in range(words))}}}"


def _hex(bits: int, word: int) -> str:
    return f"{hex(bits >> word * WORD & (1 << WORD) - 1)}ull"


def _scalar_bits(layout: Layout) -> int:
    """Return the bits of the variables other than sets, of nodes and of the protocol itself."""
    bits = 0
    for symbol, cells in layout.cells.items():
        is_variable = symbol.holder or not symbol.arguments
        if is_variable and (symbol.result != BOOL or symbol.unique):
            bits |= (1 << cells.width * cells.count) - 1 << cells.start
    return bits


def _words(layout: Layout, bits: int, sparse: bool = False) -> Iterator[str]:
    """Yield the initializers of a state in full: its first word, and those that are not zero."""
    words = [n for (n,) in iter_unpack("<Q", bits.to_bytes(layout.words * 8, "little"))]
    held = {i: word for i, word in enumerate(words) if word}
    for i in tuple(held) if sparse else ():
        summary = layout.words + i // WORD
        held[summary] = held.get(summary, 0) | 1 << i % WORD
    return (f"[{i}]={word:#x}ull" for i, word in ({0: 0} | held).items())


def _symmetry(writer: Writer) -> str:
    """Return the tables for symmetry.h: the sort of each element, and of each column."""
    layout, about, same_sort = writer.layout, writer.collections.about, ["0"]
    for sort, first in layout.first_elements.items():
        same_sort += [str(first)] * layout.size(sort)
    return _array("const u8 same_sort[ELEMENTS+1]", same_sort) + _cell_table(layout, about)


def _cell_table(layout: Layout, about: Callable[[Sort], int]) -> str:
    """Return the C table of each symbol's position, with a code for the sort of each column."""
    n = max([16, *(len(cells.sizes) + 1 for cells in layout.cells.values())])
    return (
        "typedef struct{u32 start,width,rows;u8 columns;"
        f"u32 sizes[{n}],strides[{n}];short about[{n}];}}Cells;\n"
    ) + _array("const Cells cells[SYMBOLS]", (_cells(c, about) for c in layout.cells.values()))


def _cells(cells: Cells, about: Callable[[Sort], int]) -> str:
    sorts: Sequence[Sort] = cells.symbol.arguments
    sizes, strides, width, rows = cells.sizes, cells.strides, cells.width, cells.count
    if cells.spread:  # the value is one more column
        sorts, sizes = (*sorts, cells.symbol.result), (*sizes, width)
        strides = (*(stride * width for stride in strides), 1)
        width, rows = 1, rows * width
    lists = (sizes, strides, [about(sort) for sort in sorts])
    shown = ",".join("{" + (",".join(map(str, values)) or "0") + "}" for values in lists)
    return f"{{{cells.start},{width},{rows},{len(sizes)},{shown}}}"
