"""How models and proofs grow with a spec: `python -m benchmarks.scaling [KIND…]`.

Each kind repeats one construct. A row has the model's symbols, the subterms of its actions and of
its obligations, and the CPU time to compile and verify it.
"""

import argparse
import time
from collections.abc import Iterable, Iterator

from accordant.diagnostics import Source
from accordant.frontend import compile_source
from accordant.model.system import Model
from accordant.model.term import Term, children
from accordant.pipeline.proof.lemmas.claims import VerifyOptions, decide_claims
from accordant.prove.hypotheses.used_assumptions import work_of

_STATEMENTS = {
    "max": "if c{i} > x: x := c{i}",
    "toggle": "if b{i}: flag := not flag",
    "let": "let l{next} = (l{i} iff b{i}) or (l{i} and flag)\nflag := l{next}",
    "entry": "if c{i} > table[x]: table[x] := c{i}",
    "set": "if b{i}: seen += c{i}\nelse: seen -= c{i}",
    "map": "if b{i}:\n    table[c{i}] := x\n    table[x] := c{i}",
    "option": "if best is some v{i} and v{i} < c{i}: best := some c{i}",
}

KINDS = (*_STATEMENTS, "options")


def spec(kind: str, size: int) -> str:
    """Return a correct spec that repeats a construct `size` times."""
    if kind == "options":
        return _options(size)
    body = "\n".join(_STATEMENTS[kind].format(i=i, next=i + 1) for i in range(size))
    constants = [f"const c{i}: T" for i in range(size) if f"c{i}" in body]
    constants += [f"const b{i}: bool" for i in range(size) if f"b{i}" in body]
    lines = [
        *constants,
        "durable done: bool",
        "durable flag: bool",
        "durable x: T",
        "durable best: option T = some zero",
        "durable seen: set T",
        "durable table: map T to T",
        "on request Go:",
        *(f"    {line}" for line in ("let l0 = flag", *body.splitlines(), "done := true")),
    ]
    claim = {
        "max": "n.done implies n.x >= n.c0",
        "entry": "n.done implies n.table[n.x] >= n.c0",
        "option": "n.best is some",
    }.get(kind, "(n.flag or n.x in n.seen or n.table[n.x] != zero) implies n.done")
    role = "".join(f"    {line}\n" for line in lines)
    head = "protocol Big\nordered T\nrequest Go\nrole Node:\n"
    return f"{head}{role}safety s: forall n: Node: {claim}\n"


def _options(size: int) -> str:
    fields = ", ".join(f"f{i}: option V" for i in range(size))
    names = ", ".join(f"f{i}" for i in range(size))
    first = "some v" + ", _" * (size - 1)
    return f"""protocol Big
opaque V
request Put({fields})
message M({fields})
output O({fields})
role Node:
    durable known: set V
    on request Put({names}):
        if f0 is some v: known += v
        broadcast M({names}) to Node
    on M({names}): output O({names})
safety s: forall v: V: output O({first}) implies exists n: Node: v in n.known
invariant i: forall v: V, n: Node: sent M({first}) from n implies v in n.known
"""


def _subterms(terms: Iterable[Term]) -> int:
    return sum(1 + _subterms(children(term)) for term in terms)


def _action_terms(model: Model) -> Iterator[Term]:
    for action in model.actions:
        yield action.guard
        yield from (content.formula for content in action.contents)
        yield from (update.value for update in action.updates)


def sizes(model: Model) -> tuple[int, int, int]:
    """Return the number of symbols, of subterms in actions, and of subterms in obligations."""
    formulas = (formula for task in work_of(model, ()).tasks for formula in task.formulas)
    return len(model.symbols), _subterms(_action_terms(model)), _subterms(formulas)


def main() -> None:
    """Print a row for each kind and size."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("kinds", nargs="*", metavar="KIND", help=", ".join(KINDS))
    parser.add_argument("--sizes", nargs="+", type=int, default=[6, 12, 24])
    parser.add_argument("--timeout", type=float, default=60.0, help="seconds for each spec")
    options = parser.parse_args()
    if not set(options.kinds) <= set(KINDS):
        parser.error(f"the kinds are {', '.join(KINDS)}")
    print("| kind | size | symbols | action terms | obligation terms | CPU seconds | verdict |")
    print("| --- " * 7 + "|")
    for kind in options.kinds or KINDS:
        for size in options.sizes:
            start = time.process_time()
            model = compile_source(Source("big.accord", spec(kind, size))).model
            report = decide_claims(model, VerifyOptions(timeout=options.timeout, search=False))
            seconds = f"{time.process_time() - start:.1f}"
            row = (kind, size, *sizes(model), seconds, report.status)
            print(f"| {' | '.join(map(str, row))} |", flush=True)


if __name__ == "__main__":
    main()
