"""The case that the usual argument leaves open, as formulas of the spec."""

import re
from collections.abc import Iterable, Iterator

from accordant.inference.liveness.usual.outline import StepPrinter
from accordant.inference.liveness.usual.queue import Queue
from accordant.inference.liveness.usual.search import OpenCase
from accordant.inference.liveness.usual.tables import Tables
from accordant.model.calls import CallSite
from accordant.model.layout import symbols_in
from accordant.model.system import Action, Eventuality, Model, Requested
from accordant.model.term import Sort, Term, conjunction, conjuncts, implication
from accordant.verdict import Gap


def gap_of(model: Model, claim: Eventuality, tables: Tables, queue: Queue, case: OpenCase) -> Gap:
    """Return a case with the lemmas that would exclude it, as far as the language can state it."""
    printer = StepPrinter(model, claim, tables)

    def texts(formulas: Iterable[Term]) -> tuple[str, ...]:
        return tuple(dict.fromkeys(filter(None, map(printer.formula, formulas))))

    outlines = []
    for site in _sites(model, case.dropped):
        local = _local(model, site, queue.subject.sort)
        goal = printer.formula(claim.after, {queue.subject: local}) if local else None
        if goal and len(claim.variables) == 1:
            outlines.append((site.span.line, f"invariant {goal}"))
    unmet = [part for part in conjuncts(conjunction(case.unmet)) if part not in case.state]
    invariant = ""
    if unmet and all(columns == 1 for _, columns in claim.names):
        names = {one: name for one, (name, _) in zip(claim.variables, claim.names, strict=True)}
        lemma = printer.formula(implication(conjunction(case.state), conjunction(unmet)))
        invariant = f"forall {printer.declared(claim.variables, names)}: {lemma}" if lemma else ""
    return Gap(texts(case.state), case.dropped, tuple(outlines), texts(case.unmet), invariant)


def _sites(model: Model, action: Action | None) -> Iterator[CallSite]:
    """Yield the awaits at which an action's operation is called."""
    if action is not None and isinstance(trigger := action.trigger, Requested):
        own = {(s.service, s.operation) for s in model.calls if trigger.request in s.requests}
        yield from (site for site in model.calls if (site.service, site.operation) in own)


def _local(model: Model, site: CallSite, sort: Sort) -> str | None:
    """Return the task's local that a call mentions, if just one has a value of some sort."""
    task = next(one for one in model.tasks if (one.role, one.name) == (site.role, site.task))
    role = next(one for one in model.roles if one.name == site.role)
    names = {
        variable.name.rpartition(".")[2]
        for variable in role.variables
        if variable.name in task.variables
        for symbol in symbols_in(variable.stored)
        if sort in (*symbol.arguments[1 + task.keys :], symbol.result)
    }
    names.intersection_update(re.findall(r"\w+", site.span.text.partition("(")[2]))
    return names.pop() if len(names) == 1 else None
