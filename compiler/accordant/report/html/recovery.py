"""Plots of how long simulated runs took to recover, as SVG."""

from collections.abc import Iterable, Iterator
from typing import Final

from accordant.document.runs import Distribution, Liveness
from accordant.report.html.document import Picture

_WIDTH: Final = 270
_HEIGHT: Final = 160


def recovery_plots(claims: Iterable[Liveness]) -> Iterator[Picture]:
    """Yield for each claim the share of the runs that have recovered, by time and by messages."""
    for claim in claims:
        for values, unit in (
            (claim.milliseconds, "simulated milliseconds"),
            (claim.messages, "messages delivered"),
        ):
            if values is not None:
                svg = (
                    '<svg xmlns="http://www.w3.org/2000/svg" width="350" height="240" '
                    f'font-family="sans-serif" font-size="12" fill="#444">'
                    f"{_plot(values, unit)}</svg>"
                )
                yield Picture(f"{claim.name}: runs recovered since the network became stable", svg)


def _plot(values: Distribution, unit: str) -> str:
    """Return a cumulative distribution with its axes."""
    magnitude = 10 ** max(0, len(str(values.max // 4)) - 1)
    tick = next(n * magnitude for n in (1, 2, 5, 10) if 5 * n * magnitude >= values.max)
    ticks = range(0, max(values.max, 1) + tick, tick)

    def text(x: float, y: float, anchor: str, content: str) -> str:
        return f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}">{content}</text>'

    def x(value: int) -> float:
        return _WIDTH * value / ticks[-1]

    def y(percent: int) -> float:
        return _HEIGHT * (1 - percent / 100)

    parts = [text(x(value), _HEIGHT + 18, "middle", f"{value:,}") for value in ticks]
    parts.append(text(_WIDTH / 2, _HEIGHT + 40, "middle", unit))
    for percent in (0, 50, 90, 100):
        parts.append(f'<path d="M0 {y(percent):.0f}H{_WIDTH}" stroke="#ddd"/>')
        parts.append(text(-8, y(percent) + 4, "end", f"{percent}%"))
    curve = "".join(f"H{x(value):.1f}V{y(p):.1f}" for p, value in enumerate(values.percentiles))
    parts.append(f'<path d="M0 {_HEIGHT}{curve}" fill="none" stroke="#2563eb" stroke-width="2"/>')
    return f'<g transform="translate(50 24)">{"".join(parts)}</g>'
