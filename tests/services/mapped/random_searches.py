"""Random operations on a board of cards, with searches in every part of other searches."""

from random import Random

HEAD = """protocol Cards
opaque Id
opaque Lane
opaque Board
enum Heat: Hot, Warm, Cold
record Card(lane: Lane, pos: int, due: option int, done: bool, heat: Heat, parent: option Id)
service Store:
    cards: map Id to option Card
    board: map Lane to option Board
    limit: map Lane to int
    starred: set Id
    pinned: map Lane to set Id
    marks: map Id to int
    function load(l: Lane): int = sum(cards[c0].pos for c0 in cards where cards[c0].lane = l)
    function has_child(id: Id): bool = any(cards[c1].parent = some id for c1 in cards)
    function is_ahead(pos: int, l: Lane): bool = pos > size({c0 in pinned[l] where c0 in starred})
    function weight(id: Id): int = cards[id].pos if id in cards else 0
    public operation put(k: Id, l: Lane, n: int, o: option int, b: bool, h: Heat, p: option Id):
        cards[k] := some Card(l, n, o, b, h, p)
        if b: pinned[l] += k
        else: pinned[l] -= k
    public operation arrange(k: Id, l: Lane, d: option Board, n: int, b: bool):
        board[l] := d
        limit[l] := n
        if b: starred += k
        else: starred -= k
"""
PARAMETERS = "k: Id, l: Lane, m: Lane, d: Board, n: int, o: option int, b: bool"

SIGNS = ("<", "<=", ">", ">=", "=", "!=")
WRITES = (
    *("pass",) * 4,
    "if k in cards: cards[k].lane := l",
    "cards[k] := none",
    "cards[k] := some Card(m, n, o, b, Hot, none)",
    "board[l] := some d",
    "board[m] := none",
    "clear board[x] where x != l",
    "limit[m] := n",
    "limit := {}",
    "starred += k",
    "starred -= k",
)

# In these templates, `{c}` is the id of the innermost card and `{card}` its row. `{o}` and
# `{other}` are those of a search around it.
GROUPS = (
    "{card}.lane = l",
    "board[{card}.lane] = some d",
    "limit[{card}.lane] = n",
    "{card}.parent = some k",
)
TESTS = (
    *GROUPS,
    "{card}.lane = m",
    "{card}.lane != l",
    "{card}.lane in {{l, m}}",
    "{card}.lane = (l if b else m)",
    "(l if {card}.done else m) = {card}.lane",
    "({card}.lane, {card}.pos) = (l, n)",
    "(k in cards and {card}.lane = cards[k].lane)",
    "{card}.pos {sign} n",
    "n - {card}.pos {sign} 1",
    "-2 * {card}.pos {sign} n",
    "{card}.pos * n {sign} 2",
    "{card}.pos // 2 {sign} n",
    "{card}.pos % 3 {sign} n",
    "abs({card}.pos) {sign} n",
    "max({card}.pos, 1) {sign} n",
    "weight({c}) {sign} n",
    "{card}.due = o",
    "{card}.due != o",
    "{card}.due = some n",
    "{card}.due != some n",
    "{card}.due = none",
    "({card}.due is some and {card}.due < n)",
    "(o is some and {card}.pos > o)",
    "b",
    "{card}.done",
    "{card}.done = b",
    "{card}.heat = Hot",
    "{card}.heat in {{Hot, Cold}}",
    "{c} = k",
    "{c} != k",
    "{c} in starred",
    "({card}.parent is some and {card}.parent in starred)",
    "limit[{card}.lane] {sign} n",
    "limit[{card}.lane] {sign} {card}.pos",
    "board[{card}.lane] = board[l]",
    "{card}.lane not in board",
    "load({card}.lane) {sign} n",
    "has_child({c})",
    "is_ahead({card}.pos, l)",
    "is_ahead(n, {card}.lane)",
    "({card}.pos > known if {card}.due is some known else b)",
)
RELATIONS = (
    "{c} != {o}",
    "{card}.lane = {other}.lane",
    "{card}.lane = {other}.lane",
    "{card}.parent = some {o}",
    "{other}.parent = some {c}",
    "{card}.pos {sign} {other}.pos",
    "{card}.pos + {other}.pos {sign} n",
    "{card}.done = {other}.done",
    "{c} in pinned[{other}.lane]",
    "{card}.pos {sign} load({other}.lane)",
    "is_ahead({card}.pos, {other}.lane)",
    "board[{card}.lane] = board[{other}.lane]",
)
# No index has two bounds, so the search around such a one is planned with it inside.
NEIGHBOURS = (
    "{c} != {o} and {card}.pos {sign} {other}.pos",
    "{card}.lane = l and {c} != {o} and {card}.pos {sign} {other}.pos + 1",
    "{card}.lane = {other}.lane and {c} != {o} and {card}.pos {sign} n",
)
NUMBERS = (
    "1",
    "{card}.pos",
    "{card}.pos + 1",
    "-{card}.pos",
    "{card}.pos * {other}.pos",
    "{card}.pos - {other}.pos",
    "limit[{card}.lane]",
    "({card}.pos if {card}.done else n)",
    "weight({c})",
    "load({card}.lane)",
    "size(pinned[{card}.lane])",
)


class Scope:
    """Writes code inside some searches, whose variables are `rows`. It may begin `depth` more."""

    def __init__(self, random: Random, depth: int, rows: tuple[str, ...] = ()) -> None:
        self.random = random
        self.depth = depth
        self.rows = rows

    def inside(self) -> tuple[str, Scope]:
        """Return the variable of a further search, and the scope in it."""
        row = f"c{len(self.rows)}"
        return row, Scope(self.random, self.depth - 1, (*self.rows, row))

    def elements(self, row: str) -> str:
        """Return the range of a search, up to its own condition."""
        lane = f"cards[{self.rows[-1]}].lane" if self.rows else "l"
        sets = ("starred", f"pinned[{lane}]", "starred - k")
        if self.random.random() < 0.7:
            return f"{row} in cards where"
        return f"{row} in {self.random.choice(sets)} where {row} in cards and"

    def nests(self) -> bool:
        return self.depth > 0 and self.random.random() < 0.4

    def filled(self, templates: tuple[str, ...]) -> str:
        own, outer = self.rows[-1], self.random.choice(self.rows[:-1] or self.rows)
        return self.random.choice(templates).format(
            c=own,
            card=f"cards[{own}]",
            o=outer,
            other=f"cards[{outer}]",
            sign=self.random.choice(SIGNS),
        )

    def test(self) -> str:
        if self.nests():
            return self.truth_search()
        is_related = len(self.rows) > 1 and self.random.random() < 0.5
        return self.filled(RELATIONS if is_related else TESTS)

    def condition(self, size: int = 2) -> str:
        if size == 0 or self.random.random() < 0.3:
            return self.test()
        left, right = self.condition(size - 1), self.condition(size - 1)
        return self.random.choice(
            (
                *(f"({left} and {right})",) * 4,
                f"({left} or {right})",
                f"(not ({left}))",
                f"({left} implies {right})",
                f"(({left}) iff ({right}))",
                f"({left} if {self.test()} else {right})",
            )
        )

    def selection(self) -> str:
        """Return a condition that often selects a group, so that a query answers its search."""
        if len(self.rows) > 1 and self.random.random() < 0.4:
            return f"({self.filled(NEIGHBOURS)})"
        condition = self.condition(1 if len(self.rows) > 1 else 2)
        if self.random.random() < 0.4:
            return condition
        related = RELATIONS if len(self.rows) > 1 else ()
        return f"({self.filled((*GROUPS, *related))} and {condition})"

    def number(self) -> str:
        return self.number_search() if self.nests() else self.filled(NUMBERS)

    def truth_search(self) -> str:
        row, inner = self.inside()
        selection = inner.selection()
        bound = self.filled(NUMBERS) if self.rows else "n"
        return self.random.choice(
            (
                f"any({selection} for {row} in cards)",
                f"all({selection} implies {inner.test()} for {row} in cards)",
                f"{{{self.elements(row)} {selection}}} = {{}}",
                f"{bound} {self.random.choice(SIGNS)} {self.number_search()}",
            )
        )

    def number_search(self) -> str:
        row, inner = self.inside()
        selection, number = inner.selection(), inner.number()
        among = f"for {self.elements(row)} {selection}"
        return self.random.choice(
            (
                *(f"sum({number} {among})",) * 2,
                f"sum(({number} if {inner.test()} else 0) {among})",
                f"sum({number} for l{row} in {{l, m}} {among} and cards[{row}].lane = l{row})",
                f"size({{{row} {among}}})",
                f"size({{{row} {among}}} - k)",
            )
        )

    def inner_total(self) -> str:
        """Return the inside of a sum whose only further search is in its filter or its summand."""
        row, _ = self.inside()
        inner = Scope(self.random, 1, (row,))
        return self.random.choice(
            (
                f"{inner.filled(NUMBERS[:4])} for {row} in cards where {inner.truth_search()}",
                f"{inner.number_search()} for {row} in cards where {inner.filled(GROUPS)}",
            )
        )

    def body(self) -> tuple[str, list[str]]:
        """Return the result type and the lines of an operation."""
        row, inner = self.inside()
        selection, test, number = inner.selection(), inner.test(), inner.number()
        chosen = f"{{{self.elements(row)} {selection}}}"
        numbers = f"{{{number} for {row} in cards where {selection}}}"
        type_, *lines = self.random.choice(
            (
                *(("int", f"return {self.number_search()}"),) * 5,
                *(("int", f"return sum({self.inner_total()})"),) * 3,
                ("bool", f"return {self.truth_search()}"),
                ("set Id", f"return {chosen}"),
                ("set int", f"return {numbers}"),
                ("int", f"return {self.random.choice(('min', 'max'))}({numbers}, default=9)"),
                ("int", f"let chosen = {chosen}", "return sum(weight(x) for x in chosen)"),
                # The spec allows any card with the least key, so only the key is returned.
                (
                    "int",
                    f"let best = first {row} in cards where {selection} by {number}",
                    f"if best is some {row} and {row} in cards: return {number}",
                    "return -9",
                ),
                (
                    "int",
                    f"for {row} in cards:",
                    f"    if {selection}: marks[{row}] += {number}",
                    f"    elif {test}: marks[{row}] += 2",
                    "return sum(marks[x] for x in cards)",
                ),
                (
                    "int",
                    f"for {row} in cards:",
                    f"    if not ({selection}): continue",
                    f"    let gain = {number}",
                    f"    if gain > n: marks[{row}] += gain",
                    "return sum(marks[x] for x in cards)",
                ),
                (
                    "int",
                    f"for {row} in cards:",
                    f"    if cards[{row}].due is some due:",
                    f"        if cards[{row}].pos = due and {selection}: marks[{row}] += 1",
                    "return sum(marks[x] for x in cards)",
                ),
                (
                    "int",
                    f"for {row} in {chosen}: cards[{row}].lane := m",
                    f"return {self.number_search()}",
                ),
                (
                    "int",
                    f"for {row} in {chosen}: cards[{row}] := none",
                    f"return {self.number_search()}",
                ),
            )
        )
        return type_, [self.random.choice(WRITES), *lines]


def operations(random: Random, count: int) -> dict[str, str]:
    """Return the texts of some operations by name. Their searches are up to three deep."""
    found = {}
    for number in range(count):
        type_, lines = Scope(random, depth=random.choice((1, 2, 2, 3))).body()
        head = f"    public operation f{number}({PARAMETERS}): {type_}:\n"
        found[f"f{number}"] = head + "".join(f"        {line}\n" for line in lines)
    return found
