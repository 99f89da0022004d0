"""What a verdict assumes: one entry for everything in a model that removes executions.

Reports, module headers, certificates and the proof checker all take their list from here. The
list is relative to the execution model of docs/reference/specs/language.md, in which any node can
crash and restart with its durable variables, and the network can lose, duplicate and reorder
messages.

`tests/model/test_assumptions.py` fails for a field of the model or a keyword of the language that
has neither an entry nor a reason why it needs none.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from decimal import Decimal
from pathlib import PurePath
from typing import Final, Literal

from accordant.diagnostics import Span
from accordant.model.layout import RoleLayout
from accordant.model.system import Eventuality, Model, Possibility
from accordant.model.term import Sum, subterms
from accordant.model.text import show_condition, show_linear
from accordant.model.thresholds import Boolean, Comparison, quantities

_LINKS: Final = {
    "at most once": "never duplicated",
    "fifo": "in order per pair of nodes, without duplicates or gaps",
    "reliable": "eventually delivered if sender and receiver stay up",
}


@dataclass(frozen=True, slots=True)
class Assumed:
    """One assumption of all claims: its `text` in the spec, and its `meaning` if that differs.

    If the runtime provides it, `provided` says with what. It may restrict the number of nodes of
    the roles that it `counts`.
    """

    span: Span
    text: str
    meaning: str | None = None
    provided: Literal["links", "clocks", "constants"] | None = None
    counts: tuple[str, ...] = ()

    @property
    def statement(self) -> str:
        """The assumption on one line."""
        return " ".join((self.meaning or self.text).split())


def of_model(model: Model) -> list[Assumed]:
    """Return what all claims of a model assume."""
    found = (
        *_links(model),
        *_clocks(model),
        *_constants(model),
        *_roles(model),
        *_parameters(model),
        *written(model, model.assumed),
        *_identifiers(model),
        *_questions(model),
        *_services(model),
        *_fresh(model),
    )
    return list(dict.fromkeys(found))


def of_start(model: Model) -> Iterator[Assumed]:
    """Yield that each service begins in its initial state, which an audit of its rows can replace.

    Only the report of `verify` has these. The header of a module and a certificate describe a proof
    from the initial state by definition, and are compared with those that were made earlier.
    """
    for name in model.services:
        meaning = f"{name} begins in its initial state, or with rows that pass `accordant audit`"
        yield Assumed(_keyword(model, name, "service"), f"service {name}", meaning)


def of_claim(model: Model, claim: Eventuality | Possibility, *, proved: bool) -> list[str]:
    """Return what a liveness claim assumes besides, each as `assumes TOPIC: …`."""
    if isinstance(claim, Possibility):
        return list(_cooperation(model))
    found = [*_fairness(model, claim), *_restarts(model, claim), *_fair_inputs(model, claim)]
    return [*found, *_calls(model, claim), *_stable_network(model, claim, proved)]


def statements(
    model: Model,
    proved: Iterable[Eventuality] = (),
    checked: Iterable[Eventuality | Possibility] = (),
    upgrades: Iterable[Model] = (),
) -> list[str]:
    """Return the whole list as lines, for the liveness claims that are `proved` or `checked`.

    `upgrades` are compositions with earlier versions. Files are named without their directories,
    so the lines are the same wherever they are made.
    """
    own = of_model(model)
    lines = [f"{_place(one.span)}: {one.statement}" for one in own]
    known = {one.statement for one in own}
    for one in (one for composed in upgrades for one in of_model(composed)):
        if one.statement not in known:
            known.add(one.statement)
            lines.append(f"{_place(one.span)}, for the upgrade: {one.statement}")
    claims = defaultdict[str, list[str]](list)
    for group, is_proved in ((proved, True), (checked, False)):
        for claim in group:
            for text in of_claim(model, claim, proved=is_proved):
                claims[text].append(f"`{claim.name}`")
    for text, names in claims.items():
        subject = f"each of {_listed(names)}" if len(names) > 1 else names[0]
        lines.append(f"{subject} {text}")
    return list(dict.fromkeys(lines))


def written(model: Model, spans: Iterable[Span]) -> Iterator[Assumed]:
    """Yield the entries for some places of an `assume`, or of a `linearizable` with `by`."""
    meanings = {claim.span: claim.assumption for claim in reversed(model.linearizabilities)}
    for span in spans:
        yield Assumed(span, span.text, meanings.get(span), counts=_counted(model, span))


def _counted(model: Model, span: Span) -> tuple[str, ...]:
    """Return the roles whose number of nodes an `assume` may restrict.

    One about constants may do so by any mention of nodes, as when it asks for two different ones.
    One in a handler only delays a step, unless it counts nodes.
    """
    axioms = (one for one in model.axioms if one.origin == "assumption" and one.span == span)
    terms = [term for axiom in axioms for term in subterms(axiom.formula)]
    sorts = {term.sort for term in terms}
    for action in model.actions:
        parts = [part for part, place in action.conditions if place == span]
        terms += (term for part in action.unfolded(*parts) for term in subterms(part))
    sorts.update(v.sort for term in terms if isinstance(term, Sum) for v in term.variables)
    return tuple(role.name for role in model.roles if role.sort in sorts and not role.single)


# --- all claims --------------------------------------------------------------------------------


def _links(model: Model) -> Iterator[Assumed]:
    messages = defaultdict[str, list[str]](list)
    spans: dict[str, Span | None] = {}
    for link in model.links:
        for word in (link.order, "reliable") if link.reliable else (link.order,):
            if word != "any":
                messages[word].append(link.message)
                spans.setdefault(word, link.span)
    for word, names in messages.items():
        which = "all messages" if len(names) == len(model.messages) else ", ".join(names)
        text = f"{word} links for {which}: {_LINKS[word]}"
        yield Assumed(_known(spans[word]), text, provided="links")


def _clocks(model: Model) -> Iterator[Assumed]:
    if (clocks := model.clocks) is None:
        return
    percent = (Decimal(100 * clocks.drift[0]) / clocks.drift[1]).normalize()
    texts = [f"clocks drift at most {percent:f} percent (monitored), and timers never fire early"]
    if clocks.skew is not None:
        texts.append(f"any two clocks differ by at most {clocks.skew} ms (monitored)")
    if clocks.late is not None:
        texts.append(f"timers fire at most {clocks.late} ms after their highest delay (monitored)")
    if clocks.within is not None:
        text = f"messages are delivered within {clocks.within} ms or never (monitored)"
        if names := ", ".join(link.message for link in model.links if link.reliable):
            text += f"; {names} within that time, unless sender or receiver stops"
        texts.append(text)
    yield from (Assumed(_known(clocks.span), text, provided="clocks") for text in texts)


def _constants(model: Model) -> Iterator[Assumed]:
    if shared := [variable for variable in model.ghosts.variables if variable.kind == "const"]:
        text = f"all nodes agree on {', '.join(variable.name for variable in shared)}"
        yield Assumed(_known(shared[0].span), text, provided="constants")


def _roles(model: Model) -> Iterator[Assumed]:
    for role in _own_roles(model):
        clauses, meanings = [], []
        if role.single:
            clauses.append("single")
            meanings.append(f"there is exactly one {role.name} node")
        if role.failure != "restarts":
            clauses.append(role.failure)
            subject = "it" if role.single else f"a node of {role.name}"
            stops = role.failure == "stops"
            meanings.append(f"{subject} {'never returns after a crash' if stops else role.failure}")
        if clauses:
            text = f"role {role.name} {' '.join(clauses)}"
            yield Assumed(_keyword(model, role.name, "role"), text, ", and ".join(meanings))
    for faulty in model.byzantine:
        span = _known(faulty.span)
        meaning = f"the number of Byzantine {faulty.role} nodes has {show_condition(faulty.limit)}"
        match faulty.limit:
            case Boolean(operator="or", operands=(Comparison(operator="<=", right=most), _)):
                meaning = f"at most {show_linear(most)} of the {faulty.role} nodes are Byzantine"
            case _:
                pass
        yield Assumed(span, span.text, f"{meaning}, and none can impersonate another node")


def _parameters(model: Model) -> Iterator[Assumed]:
    for one in model.assumptions:
        if one.condition != Boolean("true", ()):
            totals = (q.name for q in quantities(one.condition) if q.kind == "total")
            text = show_condition(one.condition)
            yield Assumed(_known(one.span), text, counts=tuple(dict.fromkeys(totals)))


def _identifiers(model: Model) -> Iterator[Assumed]:
    claims = (claim for claim in model.linearizabilities if claim.by is not None)
    return written(model, (_known(claim.span) for claim in claims))


def _questions(model: Model) -> Iterator[Assumed]:
    for name, span in _of_application(model):
        yield Assumed(span, span.text, f"asking `{name}` has no effect, and may be repeated")


def _of_application(model: Model) -> list[tuple[str, Span]]:
    """Return the questions that the application answers."""
    of_driver = {*model.fresh_questions, *dict(model.settings)}
    return [(name, span) for name, span in model.questions if name not in of_driver]


def _services(model: Model) -> Iterator[Assumed]:
    for name in model.services:
        span = _keyword(model, name, "service")
        yield Assumed(
            span,
            f"service {name}",
            f"each operation of {name} is a durable, serializable transaction, "
            + (
                "and other code writes there only through its public operations"
                if any(one.service == name for one in model.public)
                else "and nobody else writes there"
            ),
        )
        if any(one.grouped for one in model.uses if one.service == name):
            same = f"all nodes reach the same instance of {name} under the name of a group"
            yield Assumed(span, f"service {name}", same)
        if any(site.lands for site in model.calls if site.service == name):
            late = f"a call to {name} with an unknown outcome runs at most once, at any later time"
            yield Assumed(span, f"service {name}", late)


def _fresh(model: Model) -> Iterator[Assumed]:
    """Yield an entry where `fresh` first makes a value of a type."""
    first: dict[str, Span] = {}
    for name, span in model.questions:
        if name in model.draws:
            first.setdefault(span.text, span)
    for text, span in first.items():
        yield Assumed(span, text, f"`{text}` never gives a value that was used")


# --- liveness ----------------------------------------------------------------------------------


def _cooperation(model: Model) -> Iterator[str]:
    granted = []
    of_calls = {name for site in model.calls for name in site.requests}
    if any(request.name not in of_calls for request in model.requests):
        granted.append("any request can be made")
    if _of_application(model):
        granted.append("a question can get any answer")
    if model.settings:
        granted.append("a setting can take any value in its range")
    if model.calls:
        granted.append("a call can have any outcome")
    if model.timers:
        granted.append("any timer can fire, armed or not")
    if model.messages:
        granted.append("every message that was sent can still arrive")
    if granted:
        yield f"assumes cooperation: {'; '.join(granted)}"


def _fairness(model: Model, claim: Eventuality) -> Iterator[str]:
    lossy = bool(model.messages) and not claim.stable
    parts = ["crashes and duplicates end" if lossy else "crashes end"]
    parts.append("nodes start" if model.lacks_recovery(claim) else "nodes come up")
    if model.timers:
        parts.append("armed timers fire")
    if model.clocks is not None:
        parts.append("time passes")
    if lossy:
        parts.append("a message that is resent for ever arrives")
    excused = [
        name for name in claim.without if name != "recover" or not model.lacks_recovery(claim)
    ]
    exceptions = f"; nothing is required of {_listed(excused)}" if excused else ""
    yield f"assumes fairness: {', '.join(parts)}{exceptions}"


def _restarts(model: Model, claim: Eventuality) -> Iterator[str]:
    if not model.lacks_recovery(claim):
        return
    excused = {*model.recovering, *claim.without}
    roles = (role for role in _own_roles(model) if role.failure == "restarts")
    if names := [role.name for role in roles if role.name not in excused]:
        yield (
            f"assumes restarts: {_listed(names)} nodes must restart after a crash, "
            "since only roles with `on recover` may stay down"
        )


def _fair_inputs(model: Model, claim: Eventuality) -> Iterator[str]:
    requests = {request.name for request in model.requests}
    for name in claim.fair:
        if name in requests:
            meaning = "a node that keeps accepting this request eventually receives it"
        else:
            meaning = "a question that is asked infinitely often gets each possible answer"
        yield f"assumes a fair `{name}`: {meaning}"


def _calls(model: Model, claim: Eventuality) -> Iterator[str]:
    if model.calls and claim.stable:
        yield (
            "assumes fast services: calls take no time, and none is unknown or lands late; "
            "try `simulate --call-time MS`"
        )
    elif model.calls:
        yield (
            "assumes answers: every awaited call ends, and a call that is repeated for ever "
            "with the same arguments gets answers"
        )


def _stable_network(model: Model, claim: Eventuality, proved: bool) -> Iterator[str]:
    if not claim.stable:
        return
    yield (
        "assumes a stable network: faults end, messages arrive before timers fire, "
        "and timers keep to their declared delays"
    )
    yield from _quiet_network(model)
    yield (
        "assumes instant steps: steps take no time, "
        "which hides livelocks in which two timers always fire together"
    )
    timers = model.timers
    if not proved and any(b.is_random and a.delay[1] < b.delay[0] for a in timers for b in timers):
        yield "assumes random delays: a slower timer does not win the same race for ever"


def _quiet_network(model: Model) -> Iterator[str]:
    """Yield what waits on a stable network. The call of a public operation does not."""
    exempt = {name for site in model.calls for name in site.requests}
    exempt.update(one.request for one in model.public)
    waiting = ["requests"] if any(one.name not in exempt for one in model.requests) else []
    waiting += ["timers"] if model.timers else []
    if waiting and (model.messages or model.calls):
        until = "until no message or call is in flight"
        yield f"assumes a quiet network: {_listed(waiting)} wait {until}"


# --- places and words --------------------------------------------------------------------------


def _own_roles(model: Model) -> list[RoleLayout]:
    return [role for role in model.roles if role.name not in model.services]


def _known(span: Span | None) -> Span:
    assert span is not None, "lowering gives each declaration its place"
    return span


def _keyword(model: Model, role: str, word: str) -> Span:
    """Return the place of the word that begins the declaration of a role or service."""
    span = _known(model.sort(role).span)
    return Span(span.source, span.line, span.column, span.line, span.column + len(word))


def _place(span: Span) -> str:
    return f"{PurePath(span.source.path).name}:{span.line}"


def _listed(names: Sequence[str]) -> str:
    *others, last = names
    return f"{', '.join(others)} and {last}" if others else last
