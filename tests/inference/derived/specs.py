"""Small specs that each need one kind of derived lemma, with edits that make them false."""

GUARD = """protocol Guard
request Put(n: int)
service Db:
    value: int
    operation put(n: int): value := n
role Node:
    async on request Put(n) when n > 0:
        await sleep(10)
        await Db.put(n)
safety not_negative: Db.value >= 0
"""

ONE_WRITER = """protocol OneWriter
request Go
request Reset
role Node:
    busy: bool
    other: bool
    async on request Go:
        busy := true
        await sleep(10)
        assert busy
        busy := false
    on request Reset: other := false
"""

GROWING = """protocol Growing
request Go
request Bump
output Read(n: int)
service Db:
    value: int
    operation read(): int = value
    operation bump(): value += 1
role Node:
    async on request Go:
        let n = await Db.read()
        await sleep(10)
        output Read(n)
    async on request Bump: await Db.bump()
safety past: forall n: int: output Read(n) implies n <= Db.value
"""

WRITTEN_ONCE = """protocol WrittenOnce
opaque Value
request Put(v: Value)
request Get
output Got(v: Value)
service Db:
    cell: option Value
    operation put(v: Value):
        if cell is none: cell := some v
    operation get(): option Value = cell
role Node:
    async on request Put(v): await Db.put(v)
    async on request Get:
        let found = await Db.get()
        if found is some v: output Got(v)
safety same: forall v, w: Value: output Got(v) and output Got(w) implies v = w
"""

APPENDED = """protocol Appended
request Add(n: int)
message Entry(index: int, n: int)
role Source single:
    durable log: list int
    on request Add(n):
        broadcast Entry(len(log), n) to Sink
        log += [n]
role Sink:
    durable next: int
    on Entry(index, n) from source when index = next: next += 1
safety behind: forall s: Sink: s.next <= len(Source.log)
"""

PROVENANCE = """protocol Provenance
opaque Item
request Offer(item: Item)
request Flush
message Offered(item: Item)
message Taken(item: Item)
role Node:
    held: set Item
    on request Offer(item): broadcast Offered(item) to Node
    on Offered(item) from peer: held += item
    on request Flush:
        for item in held: broadcast Taken(item) to Node
safety offered: forall i: Item: sent Taken(i) implies sent Offered(i)
"""

FRESH = """protocol Fresh
opaque Id
request Go
output Done(id: Id)
service Db:
    done: set Id
    operation finish(id: Id): done += id
role Node:
    async on request Go:
        let id = fresh Id
        await sleep(10)
        assert id not in Db.done
        await Db.finish(id)
"""

UNION = """protocol Tagged
counter Seq
union Entry: Mark, Data(at: Seq)
request Go
service Db:
    top: Seq
    last: option Entry
    operation next(): Seq:
        top += 1
        return top
    operation put(entry: Entry): last := some entry
role Node:
    async on request Go:
        let at = await Db.next()
        let entry = Data(at)
        await sleep(10)
        await Db.put(entry)
safety drawn: forall at: Seq: Db.last = some Data(at) implies at <= Db.top
"""

KEYED = """protocol Keyed
request Pay(account: bool, amount: int)
service Db:
    paid: map bool to int
    operation pay(account: bool, amount: int): paid[account] += amount
role Node:
    async on request Pay(account, amount) by account when amount >= 0:
        await sleep(10)
        await Db.pay(account, amount)
safety not_negative: forall a: bool: Db.paid[a] >= 0
"""

ABSENT = """protocol Absent
request Go
role Node:
    cached: option int
    async on request Go:
        if cached is some n: cached := some (n + 1)
        else:
            await sleep(10)
            assert cached is none
            cached := some 0
"""

TWO_LOCALS = """protocol TwoLocals
opaque Key
opaque Value
request Put(key: Key, value: Value)
output Stored(key: Key, value: Value)
service Db:
    cells: map Key to option Value
    operation put(key: Key, value: Value): Value:
        if cells[key] is some old: return old
        cells[key] := some value
        return value
role Node:
    async on request Put(key, value):
        let stored = await Db.put(key, value)
        await sleep(10)
        output Stored(key, stored)
safety there: forall k: Key, v: Value: output Stored(k, v) implies Db.cells[k] = some v
"""

STAGES = """protocol Stages
opaque Id
enum Status: Missing, Open, Closed
request Create(id: Id, price: int)
request Close(id: Id)
output Quoted(id: Id, price: int)
service Db:
    status: map Id to Status = Missing
    prices: map Id to int
    operation create(id: Id, price: int): int:
        if status[id] = Missing:
            status[id] := Open
            prices[id] := price
        return prices[id]
    operation close(id: Id):
        if status[id] = Open: status[id] := Closed
role Node:
    async on request Create(id, price):
        let quoted = await Db.create(id, price)
        output Quoted(id, quoted)
    async on request Close(id): await Db.close(id)
safety created: forall i: Id: output Quoted(i, _) implies Db.status[i] != Missing
"""

PRICES = (
    STAGES + "safety same: forall i: Id, p: int: output Quoted(i, p) implies p = Db.prices[i]\n"
)

PICKED = """protocol Picked
opaque Id
request Add(id: Id)
request Take
output Taken(id: Id)
service Db:
    known: set Id
    waiting: set Id
    operation add(id: Id):
        known += id
        waiting += id
    operation take(): option Id:
        if waiting = {}: return none
        pick id in waiting
        waiting -= id
        return some id
role Node:
    async on request Add(id): await Db.add(id)
    async on request Take:
        if await Db.take() is some id: output Taken(id)
safety was_added: forall i: Id: output Taken(i) implies i in Db.known
"""

TOTALS = """\
protocol Totals
opaque Id
request Buy(id: Id, price: int, quantity: int)
service Till:
    totals: map Id to option int
    revenue: int
    operation order(id: Id, price: int, quantity: int):
        totals[id] := some (price * quantity + price)
    operation pay(id: Id):
        if totals[id] is some total: revenue += total
role Front:
    async on request Buy(id, price, quantity) when price >= 0 and quantity > 0:
        await Till.order(id, price, quantity)
        await Till.pay(id)
safety no_loss: Till.revenue >= 0
"""

FACTS = {
    "the sign of a computed value": (TOTALS, (" and quantity > 0", "")),
    "two locals": (TWO_LOCALS, ("Stored(key, stored)", "Stored(key, value)")),
    "an enum that moves forward": (STAGES, ("status[id] := Closed", "status[id] := Missing")),
    "an entry written in one stage": (PRICES, ("    prices[id] := price", "prices[id] := price")),
    "an element that was picked": (PICKED, ("        known += id\n", "")),
    "a failed match": (
        ABSENT,
        ("await sleep(10)", "cached := some 1\n            await sleep(10)"),
    ),
    "a guard": (GUARD, (" when n > 0", "")),
    "one writer": (ONE_WRITER, ("other := false", "busy := false")),
    "a growing variable": (GROWING, ("value += 1", "value := 1 - value")),
    "an entry written once": (WRITTEN_ONCE, ("if cell is none: cell", "cell")),
    "an appended list": (APPENDED, ("Entry(len(log), n)", "Entry(len(log) + 1, n)")),
    "a message that was sent": (
        PROVENANCE,
        (
            ": broadcast Offered(item) to Node",
            ":\n        held += item\n        if false: broadcast Offered(item) to Node",
        ),
    ),
    "a fresh value": (FRESH, ("await sleep(10)", "await Db.finish(id)")),
    "a union": (UNION, ("Data(at)\n", "Data(at + 1)\n")),
    "a task with a key": (KEYED, (" when amount >= 0", "")),
}

LATE_CALL = """protocol LateCall
request Go
request Grow
service Db:
    even: int
    copy: int
    operation grow(): even += 2
    operation read(): int = even
    operation store(n: int): copy := n
role Node:
    async on request Grow: await Db.grow()
    async on request Go:
        let n = await Db.read()
        invariant n % 2 = 0
        await Db.store(n + 2)
invariant source_is_even: Db.even % 2 = 0
safety copy_is_even: Db.copy % 2 = 0
"""

ANSWER = """protocol Answer
request Go
request Grow
service Db:
    even: int
    operation grow(): even += 2
    operation read(): int = even
role Node:
    copy: int
    async on request Grow: await Db.grow()
    async on request Go: copy := await Db.read()
invariant source_is_even: Db.even % 2 = 0
safety copy_is_even: forall n: Node: n.copy % 2 = 0
"""

ROW_EXISTS = """protocol RowExists
opaque Id
record Row(uses: int, revoked: bool)
request Create(id: Id)
request Revoke(id: Id)
service Db:
    rows: map Id to option Row
    operation create(id: Id):
        if id not in rows: rows[id] := some Row(0, false)
    operation revoke(id: Id): bool:
        if id not in rows: return false
        rows[id].revoked := true
        return true
role Node:
    async on request Create(id): await Db.create(id)
    async on request Revoke(id) by id:
        let ok = await Db.revoke(id)
        invariant ok implies id in Db.rows and Db.rows[id].revoked
"""

RULES = {
    "a row's field": (ROW_EXISTS, ("return false", "return true")),
    "a late call": (LATE_CALL, ("Db.store(n + 2)", "Db.store(n + 1)")),
    "an answer": (ANSWER, ("int = even", "int = even + 1")),
}

_PART = """protocol Part
opaque Name
enum Item: Good, Bad
union Entry: Empty, Named(name: Name), Number(n: int)
request Go
request Put(x: {type})
service Db:
    even: int
    data: {type} = {initial}
    copy: int
    kept: {type} = {initial}
    operation put(x: {type}):
        even += 2
        if {of_x}: data := x
    operation read(): (int, {type}) = (even, data)
    operation store(n: int, x: {type}):
        copy := n
        kept := x
role Node:
    async on request Put(x): await Db.put(x)
    async on request Go:
        let (n, x) = await Db.read()
        invariant n % 2 = 0 and {of_x}
        await Db.store(n, x)
invariant source_is_good: Db.even % 2 = 0 and {of_data}
safety copy_is_good: Db.copy % 2 = 0 and {of_kept}
"""


def _with_part(type_, initial, claim):
    """Return a spec whose answer and late call have a part of some type, and its false twin."""
    claims = {f"of_{name}": f"({claim.format(f'Db.{name}')})" for name in ("data", "kept")}
    of_x = f"({claim.format('x')})"
    text = _PART.format(type=type_, initial=initial, of_x=of_x, **claims)
    return text, ("= (even, data)", "= (even + 1, data)")


def _with_unsent_part(type_, initial, claim):
    """As `_with_part`, but the late call does not get that part."""
    text, edit = _with_part(type_, initial, claim)
    text = text.replace(f"store(n: int, x: {type_})", "store(n: int)")
    return text.replace("store(n, x)", "store(n)").replace("        kept := x\n", ""), edit


PARTS = {
    "an option in an answer": _with_part("option int", "none", "{} is some k implies k % 2 = 0"),
    "an unused option in an answer": _with_unsent_part("option Name", "none", "true"),
    "an unused map in an answer": _with_unsent_part("map Item to option int", "{}", "true"),
    "a union in an answer that is not passed on": _with_unsent_part(
        "Entry", "Empty", "{} is Number(k) implies k % 2 = 0"
    ),
    "a set in an answer": _with_part("set Item", "{}", "Bad not in {}"),
    "a map in an answer": _with_part("map Item to int", "{}", "{}[Bad] % 2 = 0"),
}

INTERFERENCE = """protocol Interference
request Go
request Clear
service Db:
    ready: bool
    turns: int
    operation prepare(): ready := true
    operation clear():
        turns += 2
        if turns % 2 = 1: ready := false
role Node:
    async on request Go:
        await Db.prepare()
        invariant Db.ready
    async on request Clear: await Db.clear()
"""
