"""Documents for tests: small, and with everything in them that could go wrong."""

from accordant.report.html.document import (
    Change,
    Claim,
    Document,
    Execution,
    PageStep,
    Part,
    Region,
    Spec,
)

NASTY = (
    "</script><script>document.title='taken'</script><img src=x onerror=alert(1)> "
    "\"'&amp; \u202eevil"
)
"""Markup, both quotes, an entity, and a mark that turns the direction of what follows."""

SPEC = f"""protocol Ping  # {NASTY}
role Node:
    on Ask from n:
        reply Answer
safety heard:
    true
"""


def ping(steps: int = 4) -> Execution:
    """Return an execution in which `b1` answers what `a1` asks, again and again."""
    made: list[PageStep] = []
    for index in range(0, steps, 2):
        before, after = str(index // 2), str(index // 2 + 1)
        sent = index - 1 if index else None
        made += [
            PageStep("a1", "message", f"Answer({before})", "Answer", "b1", sent,
                 changes=(Change("a1.count", before, after),)),
            PageStep("b1", "message", f"Ask({after})", "Ask", "a1", index,
                 changes=(Change("b1.seen", before, after),), records=(NASTY,), lines=(3, 4)),
        ]  # fmt: skip
    return Execution(
        title=f"heard is broken {NASTY}",
        tone="bad",
        nodes={"Client": ("a1",), "Server": ("b1",)},
        initial={"a1.count": "0", "b1.seen": "0", "b1.name": NASTY},
        steps=tuple(made[:steps]),
        ending="heard is false here",
        ending_lines=(5, 6),
    )


def document(execution: Execution | None = None, spec: str = SPEC) -> Document:
    """Return a document with one part."""
    claims = (
        Claim("Safety", "heard", "bad", "refuted", (NASTY,), (5, 6), ("asked",), execution=0),
        Claim("Invariants", "asked", "good", "proved", lines=(2, 2)),
    )
    regions = (
        Region("claim", "asked", (2, 2), ("heard",)),
        Region("handler", "Node.on_ask", (3, 4), ("asked",), ("heard",)),
    )
    part = Part(
        title=f"Ping{NASTY}",
        tone="bad",
        verdict="refuted",
        summary=NASTY,
        claims=claims,
        executions=(execution or ping(),),
        spec=Spec(f"{NASTY}.accord", spec, regions),
        text=NASTY,
    )
    return Document("verify", "1.0", (part,))
