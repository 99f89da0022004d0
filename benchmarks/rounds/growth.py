"""A service of any size: tables of accounts, each with two operations, two tasks and a claim."""

_HEAD = """protocol Accounts
opaque Id
record Account(balance: int, limit: int, owner: Id)
"""

_REQUESTS = """request Open{n}(id: Id, limit: int)
request Charge{n}(id: Id, amount: int)
output Charged{n}(id: Id, ok: bool)
"""

_OPERATIONS = """    accounts{n}: map Id to option Account
    operation open{n}(id: Id, limit: int):
        if id not in accounts{n}: accounts{n}[id] := some Account(0, limit, id)
    operation charge{n}(id: Id, amount: int): bool:
        if id not in accounts{n}: return false
        if accounts{n}[id].balance + amount > accounts{n}[id].limit: return false
        accounts{n}[id].balance += amount
        return true
"""

_TASKS = """    async on request Open{n}(id, limit) by id when limit > 0:
        await Db.open{n}(id, limit) until answered
    async on request Charge{n}(id, amount) by id when amount > 0:
        let ok = await Db.charge{n}(id, amount)
        output Charged{n}(id, ok)
"""

_CLAIM = """safety within{n}:
    forall id in Db.accounts{n}: 0 <= Db.accounts{n}[id].balance <= Db.accounts{n}[id].limit
"""


def service_with(operations: int) -> str:
    """Return a spec with so many operations, whose proof needs derived lemmas about each."""

    def each(part: str) -> str:
        return "".join(part.format(n=n) for n in range(max(1, operations // 2)))

    service = f"service Db:\n{each(_OPERATIONS)}"
    return f"{_HEAD}{each(_REQUESTS)}{service}role Api:\n{each(_TASKS)}{each(_CLAIM)}"
