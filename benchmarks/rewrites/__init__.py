"""Rewrites that change how a spec is spelled and keep its safety properties true."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Literal

from accordant.diagnostics import Source

from benchmarks.rewrites import handlers, links, numbers, quorums, records, states, unused
from benchmarks.rewrites.editor import Editor, NotApplicable


@dataclass(frozen=True)
class Rewrite:
    """An `edit`, and how the reachable `states` of the result relate to those of the original.

    `same`: an instance has equally many. `equivalent`: the executions correspond, but instances
    cannot be compared. `subset`: each execution of the result corresponds to one of the original.
    """

    edit: Callable[[Editor], None]
    states: Literal["same", "equivalent", "subset"]

    def __call__(self, source: Source) -> Source:
        """Return the rewritten spec, which compiles; raise `NotApplicable` with the reason."""
        editor = Editor(source)
        self.edit(editor)
        return editor.result()


REWRITES = {
    rewrite.edit.__name__: rewrite
    for rewrite in (
        Rewrite(unused.unused_int, "same"),
        Rewrite(unused.unused_list, "same"),
        Rewrite(unused.unused_quorum, "same"),
        Rewrite(unused.unused_clocks, "subset"),
        Rewrite(unused.int_statistic, "equivalent"),
        Rewrite(unused.counter_statistic, "equivalent"),
        Rewrite(numbers.counter_to_int, "equivalent"),
        Rewrite(numbers.int_to_counter, "equivalent"),
        Rewrite(numbers.ordered_to_counter, "same"),
        Rewrite(numbers.counter_to_ordered, "same"),
        Rewrite(numbers.opaque_to_int, "equivalent"),
        Rewrite(states.states_to_enum, "same"),
        Rewrite(states.states_to_int, "equivalent"),
        Rewrite(states.variable_to_states, "same"),
        Rewrite(records.variables_to_record, "same"),
        Rewrite(records.record_to_variables, "same"),
        Rewrite(records.fields_to_record, "same"),
        Rewrite(handlers.split_handlers, "same"),
        Rewrite(handlers.merge_handlers, "subset"),
        Rewrite(links.fifo, "subset"),
        Rewrite(links.at_most_once, "subset"),
        Rewrite(quorums.counted_quorums, "same"),
    )
}

__all__ = ["REWRITES", "NotApplicable", "Rewrite"]
