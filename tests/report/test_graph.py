"""The proof graph in a browser."""

from types import SimpleNamespace

import pytest
from accordant.document.proofs import Node, Obligation
from accordant.report.html.document import Document, GraphNode, NextStep, Part
from accordant.report.html.proof import graph_of
from accordant.report.html.write import html

from tests.report.browser import needs_browser, see

COUNT = 120


def node(number):
    """Lemmas that need each other in cycles, and a last one that nothing needs."""
    needs = {(number * 3 + k) % (COUNT - 1) for k in (1, 2, 3)} - {number}
    status, tone = ("open", "bad") if number == 7 else ("proved", "good")
    return GraphNode(
        name=f"<b>lemma_{number}",
        kind="invariant" if number else "safety",
        inferred=False,
        status=status,
        tone=tone,
        text=f"formula {number}",
        needs=tuple(f"<b>lemma_{other}" for other in sorted(needs)),
        open=("Node.on_vote",) * (number == 7),
        execution=None,
    )


@pytest.mark.slow
@needs_browser
def test_a_large_cyclic_graph_is_drawn_without_overlaps(tmp_path):
    graph = tuple(map(node, range(COUNT)))
    advice = NextStep(graph[7].name, {"before": ("x = 1",)}, "Run:", "accordant infer x")
    part = Part("Large", "bad", "not inductive", graph=graph, next=advice)
    script = """
      const all = (what) => [...document.querySelectorAll(what)];
      const boxes = all(".lemma rect").map((e) => e.getBoundingClientRect());
      const apart = (a, b) =>
        a.right <= b.left || b.right <= a.left || a.bottom <= b.top || b.bottom <= a.top;
      const about = () => document.querySelector(".about").textContent;
      const first = about();
      all(".lemma")[0].dispatchEvent(new MouseEvent("click"));
      return {
        boxes: boxes.length,
        apart: boxes.every((a, i) => boxes.slice(0, i).every((b) => apart(a, b))),
        edges: [all(".edge").length, all(".edge.tree").length, all(".edge.needs").length],
        open: all(".lemma.bad title").map((e) => e.textContent),
        about: [first, about()],
        command: document.querySelector(".next pre").textContent,
      };
    """
    seen = see(html(Document("verify", "0", (part,))), script, tmp_path)
    assert (seen["boxes"], seen["apart"]) == (COUNT, True)
    assert seen["edges"] == [sum(len(one.needs) for one in graph), COUNT - 2, 3]
    assert seen["open"] == ["<b>lemma_7: open"]
    assert "formula 7Not proved for Node.on_vote." in seen["about"][0]
    assert "formula 0Needs<b>lemma_1" in seen["about"][1]
    assert seen["command"] == "accordant infer x"


def test_the_assertions_of_a_handler_share_a_node():
    def claim(name, kind, status, needs=(), open_=()):
        return Node(name, kind, False, status, "", list(needs), list(open_))

    data = SimpleNamespace(
        failure=None,
        actions=[],
        obligations=[Obligation("assertion", name, "N.on_go", 0.0, "proved") for name in "ab"],
        graph=[
            claim("safe", "safety", "blocked", ["a", "b"]),
            claim("a", "assertion", "proved", ["lemma"]),
            claim("b", "assertion", "open", ["a"], ["N.on_go"]),
            claim("lemma", "invariant", "proved"),
        ],
    )
    assert [(n.name, n.status, n.needs) for n in graph_of(data, lambda name: None)] == [
        ("safe", "blocked", ("N.on_go: 2 asserts",)),
        ("N.on_go: 2 asserts", "open", ("lemma",)),
        ("lemma", "proved", ()),
    ]
