"""The page of metrics, from the calls in the runtime that create them.

A node creates only the metrics that its spec and options need, so this reads the source text. Such
a call must have its name, help text and labels as literals; any other raises `ValueError`.
"""

import ast
from collections.abc import Iterator

from docs.tooling.reference.markdown import ROOT, table

_KINDS = {
    "Counter": "counter",
    "CounterMetricFamily": "counter",
    "Gauge": "gauge",
    "GaugeMetricFamily": "gauge",
    "Histogram": "histogram",
    "HistogramMetricFamily": "histogram",
}


def page() -> Iterator[str]:
    """Yield the blocks of the page."""
    yield "# Metrics"
    yield (
        "A [node](runtime/node.md) with a `metrics` address serves the following metrics to "
        "Prometheus, as far as they apply to its spec and its application. In the names, `PREFIX` "
        "stands for `accordant_kv` for the key-value store, `accordant_service` for a service on "
        "Raft, and `accordant_replicated` for a replicated class. The metrics that begin with "
        "`accordant_sharded` come from the [sharded store](../products/sharding.md#groups) instead."
    )
    rows = [
        row
        for path in (ROOT / "runtime/accordant_runtime").rglob("*.py")
        for row in metrics_in(path.read_text("utf-8"))
    ]
    yield table(
        ("metric", "type", "labels", "meaning"), sorted(rows, key=lambda row: row[0].lower())
    )


def metrics_in(source: str) -> Iterator[tuple[str, str, str, str]]:
    """Yield the name, type, labels and help text of each metric that a module creates."""
    if "prometheus_client" not in source:
        return
    nodes = list(ast.walk(ast.parse(source)))
    imported = {
        alias.name
        for node in nodes
        if isinstance(node, ast.ImportFrom) and (node.module or "").startswith("prometheus_client")
        for alias in node.names
    }
    for node in nodes:
        if isinstance(node, ast.Call) and ast.unparse(node.func) in imported & _KINDS.keys():
            kind = _KINDS[ast.unparse(node.func)]
            suffix = "_total" if kind == "counter" else ""
            labels = ", ".join(f"`{label}`" for label in _labels(node))
            yield f"`{_name(node.args[0])}{suffix}`", kind, labels, ast.literal_eval(node.args[1])


def _name(node: ast.expr) -> str:
    match node:
        case ast.Constant(value=str(name)):
            return name
        case ast.JoinedStr(values=[ast.FormattedValue(), ast.Constant(value=str(ending))]):
            return f"PREFIX{ending}"
        case _:
            raise ValueError(f"the name of a metric must be a literal: {ast.unparse(node)}")


def _labels(call: ast.Call) -> list[str]:
    """Return the labels, without optional ones after a `*`, which the help text describes."""
    for keyword in call.keywords:
        if keyword.arg in ("labels", "labelnames"):
            if not isinstance(keyword.value, ast.List):
                raise ValueError(f"the labels of a metric must be a list: {ast.unparse(call)}")
            fixed = (one for one in keyword.value.elts if not isinstance(one, ast.Starred))
            return [ast.literal_eval(label) for label in fixed]
    return []
