"""The text form of a model: what `accordant show --model` prints.

It is complete and deterministic, and made for reading: a formula that fits on a line stays on
it, and parentheses stand only where they are needed. From loosest to tightest: quantifiers
(whose body extends as far as it can), `<->`, `->` (to the right), `|`, `&`, `~`, comparisons,
`+` and `-`, then `*`, `//` and `%`.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import assert_never

from accordant.model import term as terms
from accordant.model.sorts import (
    DeclaredSort,
    EnumSort,
    IntegerSort,
    ListSort,
    MapSort,
    OpaqueSort,
    OrderedSort,
    QuorumSort,
    RoleSort,
    SetSort,
)
from accordant.model.system import (
    Action,
    Arithmetic,
    Boolean,
    Choice,
    ClockLayout,
    Comparison,
    Condition,
    Crashed,
    Eventuality,
    Fact,
    FieldParameters,
    Forged,
    GivenField,
    GivenStep,
    Linear,
    Linearizability,
    Model,
    Number,
    OpenSteps,
    Possibility,
    Quantity,
    QuorumLayout,
    Received,
    Recovered,
    Requested,
    Scenario,
    Started,
    Ticked,
    TimedOut,
    Trigger,
    Update,
)
from accordant.model.term import (
    BOOL,
    TRUE,
    And,
    Apply,
    AtMost,
    Element,
    Equal,
    Iff,
    Implies,
    Ite,
    Join,
    Not,
    Operation,
    Or,
    Quantified,
    Sum,
    Symbol,
    Term,
    Truth,
    Var,
)

WIDTH = 100
"""Lines are broken to be no longer than this where that can be done."""

_QUANTIFIER, _IFF, _IMPLIES, _OR, _AND, _NOT, _COMPARISON, _SUM, _PRODUCT, _ATOM = range(10)


def show_term(term: Term, width: int = WIDTH) -> str:
    """Return a term as text, over several lines if it is wider than `width`."""
    return "\n".join(_lines(term, _QUANTIFIER, width))


def show(model: Model) -> str:
    """Return the whole model as text; it ends in a line end."""
    sections = [
        [f"model {model.name}"],
        *_section("sorts", (_sort(d, model.quorums) for d in model.sorts)),
        *_section(
            "assumptions",
            (f"{a.parameter}: {show_condition(a.condition)}" for a in model.assumptions),
        ),
        *_section(
            "faults",
            (f"{b.faulty}: {show_condition(b.limit)}" for b in model.byzantine),
        ),
        *_section(
            "links",
            (f"{k.message}: {'reliable, ' * k.reliable}{k.order}" for k in model.links),
        ),
        *_section("clocks", _clocks(model.clocks)),
        *_section("facts", (line for fact in model.facts for line in _fact(fact))),
        *_section("rigid symbols", (_symbol(s) for s in model.symbols if not s.mutable)),
        *_section("mutable symbols", (_symbol(s) for s in model.symbols if s.mutable)),
        *_section(
            "axioms",
            (
                line
                for axiom in model.axioms
                for line in _named(f"{axiom.origin} {axiom.name}:", axiom.formula, 4)
            ),
        ),
        *_section("initially", (line for u in model.initial for line in _update(u, 4))),
        *(list(_action(action)) for action in model.actions),
        *(list(_named(f"{p.kind} {p.name}:", p.formula, 0)) for p in model.properties),
        *(list(_named(f"possible {_possible(p)}:", p.formula, 0)) for p in model.possibilities),
        *(list(_eventually(e)) for e in model.eventualities),
        *(list(_linearizable(claim)) for claim in model.linearizabilities),
        *(list(_scenario(scenario)) for scenario in model.scenarios),
    ]
    return "\n\n".join("\n".join(section) for section in sections) + "\n"


def _clocks(clocks: ClockLayout | None) -> Iterator[str]:
    if clocks is not None:
        yield f"drift {clocks.drift[0]}/{clocks.drift[1]}, {clocks.units} units per millisecond"
        if clocks.skew:
            yield f"skew {clocks.skew}"
        if clocks.late:
            yield f"timers late {clocks.late}"
        if clocks.within:
            yield f"messages within {clocks.within}"


def _eventually(eventuality: Eventuality) -> Iterator[str]:
    variables = ", ".join(f"{v.name}: {v.sort}" for v in eventuality.variables)
    parts = (eventuality.name, eventuality.provisos, variables and f"for all {variables}")
    yield " ".join(("eventually", *filter(None, parts)))
    yield from _named("    from", eventuality.before, 4)
    yield from _named("    to" + " always" * eventuality.always, eventuality.after, 4)
    for step in eventuality.proof:
        names = ", ".join(f"{v.name}: {v.sort}" for v in step.variables)
        head = " ".join(filter(None, (step.kind, step.name, names)))
        yield from _named(f"    {head}", step.formula, 4)


def _possible(possibility: Possibility) -> str:
    without = ", ".join(possibility.without)
    return f"{possibility.name} without {without}" if without else possibility.name


def _linearizable(claim: Linearizability) -> Iterator[str]:
    yield f"linearizable {claim.name}: {claim.object}{f' by {claim.by}' if claim.by else ''}"
    lines = [line for update in claim.initial for line in _update(update, 4)]
    lines += (line for action in claim.operations for line in _action(action))
    for title, claimed in (("marks", claim.marks), ("lemma", claim.lemma)):
        if claimed is not None:
            lines += _named(f"{title}:", claimed.formula, 4)
    yield from (f"    {line}" for line in lines)


def _scenario(scenario: Scenario) -> Iterator[str]:
    yield f"scenario {scenario.name}"
    settings = [f"{node.name}: {node.sort}" for node in scenario.nodes]
    settings += [f"{name} = {value}" for name, value in scenario.parameters]
    settings += [f"{show_term(read)} = {show_term(value)}" for read, value in scenario.constants]
    yield f"    with {', '.join(settings)}"
    for step in scenario.steps:
        match step:
            case OpenSteps(nodes=nodes):
                yield f"    ... by {', '.join(node.name for node in nodes)}"
            case GivenStep(node=node, actions=actions, sender=sender, fields=fields):
                given = ", ".join(_given(given) for given in fields)
                origin = "" if sender is None else f" from {sender.name}"
                yield f"    {node.name}: {' | '.join(actions)} ({given}){origin}"
    if isinstance(scenario.expectation, str):
        yield f"    violates {scenario.expectation}"
    else:
        yield from _named("    expects", scenario.expectation, 4)


def _given(given: GivenField) -> str:
    if given.present is False:
        return "none"
    columns = ", ".join("_" if c is None else _flat(c, _QUANTIFIER) for c in given.columns)
    return f"some {columns}" if given.present else columns


def _section(title: str, lines: Iterable[str]) -> list[list[str]]:
    indented = [f"    {line}" for line in lines]
    return [[title, *indented]] if indented else []


# --- terms -----------------------------------------------------------------------------------


def _strength(term: Term) -> int:
    """Return how tightly the outermost operator binds."""
    match term:
        case Quantified():
            return _QUANTIFIER
        case Iff():
            return _IFF
        case Implies():
            return _IMPLIES
        case Or():
            return _OR
        case And():
            return _AND
        case Not(operand=Equal() | AtMost()):
            return _COMPARISON
        case Not():
            return _NOT
        case Equal() | AtMost():
            return _COMPARISON
        case terms.Arithmetic(operator=operator):
            return _SUM if operator in ("+", "-") else _PRODUCT
        case Apply(symbol=symbol):
            return _COMPARISON if _infix(symbol) else _ATOM
        case Var() | Truth() | Element() | Ite() | terms.Number() | Sum() | Operation() | Join():
            return _ATOM
    assert_never(term)


def _infix(symbol: Symbol) -> str | None:
    """Return the operator by which an order, or membership of a quorum or set, is written."""
    return {"less": "<", "member": "in"}.get(symbol.kind)


def _flat(term: Term, least: int) -> str:
    """Return a term on one line, in parentheses if it binds less tightly than `least`."""
    text = _flat_open(term)
    return f"({text})" if _strength(term) < least else text


def _flat_open(term: Term) -> str:
    match term:
        case Var(name=name) | Element(name=name):
            return name
        case Truth(value=value):
            return "true" if value else "false"
        case Apply(symbol=symbol, arguments=arguments):
            infix = _infix(symbol)
            if infix is not None:
                element, container = arguments[:-1], _flat(arguments[-1], _ATOM)
                if len(element) == 1:
                    return f"{_flat(element[0], _ATOM)} {infix} {container}"
                columns = ", ".join(_flat(a, _QUANTIFIER) for a in element)
                return f"({columns}) {infix} {container}"
            if not arguments:
                return symbol.name
            return f"{symbol}({', '.join(_flat(a, _QUANTIFIER) for a in arguments)})"
        case Equal(left=left, right=right):
            return f"{_flat(left, _SUM)} = {_flat(right, _SUM)}"
        case terms.Number(value=number):
            return str(number)
        case terms.Arithmetic(operator=sign, left=left, right=right):
            return f"{_flat(left, _strength(term))} {sign} {_flat(right, _strength(term) + 1)}"
        case AtMost(left=left, right=right):
            return f"{_flat(left, _SUM)} <= {_flat(right, _SUM)}"
        case Not(operand=AtMost(left=left, right=right)):
            return f"{_flat(left, _SUM)} > {_flat(right, _SUM)}"
        case Sum(variables=variables, body=body):
            return f"sum({_variables(variables)}. {_flat(body, _QUANTIFIER)})"
        case Join(variables=variables, body=body):
            return f"join({_variables(variables)}. {_flat(body, _QUANTIFIER)})"
        case Operation(operator=function, arguments=arguments):
            name = "concat" if function == "+" else function
            column = f".{term.position}" if term.position else ""
            return f"{name}{column}({', '.join(_flat(a, _QUANTIFIER) for a in arguments)})"
        case Not(operand=Equal(left=left, right=right)):
            return f"{_flat(left, _SUM)} != {_flat(right, _SUM)}"
        case Not(operand=operand):
            return "~" + _flat(operand, _negated(operand))
        case Ite(condition=condition, then=then, otherwise=otherwise):
            arguments = (condition, then, otherwise)
            return f"ite({', '.join(_flat(argument, _QUANTIFIER) for argument in arguments)})"
        case Quantified(body=body):
            return f"{_head(term)} {_flat(body, _QUANTIFIER)}"
        case And() | Or() | Implies() | Iff():
            operator, parts = _operands(term)
            return f" {operator} ".join(_flat(part, least) for part, least in parts)
    assert_never(term)


def _negated(operand: Term) -> int:
    # `~a < b` would be read as `(~a) < b`.
    return _ATOM if _strength(operand) == _COMPARISON else _NOT


def _head(term: Quantified) -> str:
    return f"{term.kind} {_variables(term.variables)}."


def _variables(variables: Iterable[Var]) -> str:
    return ", ".join(f"{v.name}: {v.sort}" for v in variables)


def _operands(term: And | Or | Implies | Iff) -> tuple[str, list[tuple[Term, int]]]:
    """Return the operator, and the operands each with how tightly it must bind."""
    match term:
        case And(operands=operands):
            return "&", [(operand, _NOT) for operand in operands]
        case Or(operands=operands):
            return "|", [(operand, _AND) for operand in operands]
        case Implies(left=left, right=right):
            # A quantifier on the right needs no parentheses: an implication that something
            # could follow stands in parentheses itself.
            least = _QUANTIFIER if isinstance(right, Quantified) else _IMPLIES
            return "->", [(left, _OR), (right, least)]
        case Iff(left=left, right=right):
            return "<->", [(left, _OR), (right, _OR)]
    assert_never(term)


def _lines(term: Term, least: int, width: int) -> list[str]:
    flat = _flat(term, least)
    if len(flat) <= width:
        return [flat]
    if _strength(term) < least:
        inner = _prefixed("(", _lines(term, _QUANTIFIER, width - 2))
        inner[-1] += ")"
        return inner
    match term:
        case Quantified(body=body):
            return [_head(term), *_indented(_lines(body, _QUANTIFIER, width - 4))]
        case Not(operand=operand) if not isinstance(operand, Equal | AtMost):
            return _prefixed("~", _lines(operand, _negated(operand), width - 1))
        case And() | Or() | Implies() | Iff():
            operator, parts = _operands(term)
            margin = len(operator) + 1
            lines: list[str] = []
            for i, (part, strength) in enumerate(parts):
                prefix = f"{operator} " if i else " " * margin
                lines.extend(_prefixed(prefix, _lines(part, strength, width - margin)))
            return lines
        case Ite(condition=condition, then=then, otherwise=otherwise):
            return _call("ite", (condition, then, otherwise), width)
        case Apply(symbol=symbol, arguments=arguments) if arguments and not _infix(symbol):
            return _call(symbol.name, arguments, width)
        case Var() | Truth() | Element() | Apply() | Equal() | Not():
            return [flat]
        case terms.Number() | terms.Arithmetic() | AtMost() | Sum() | Operation() | Join():
            return [flat]
        case _:
            assert_never(term)


def _call(name: str, arguments: Sequence[Term], width: int) -> list[str]:
    lines = [f"{name}("]
    for i, argument in enumerate(arguments):
        inner = _indented(_lines(argument, _QUANTIFIER, width - 5))
        inner[-1] += "," if i < len(arguments) - 1 else ")"
        lines.extend(inner)
    return lines


def _prefixed(prefix: str, lines: list[str]) -> list[str]:
    margin = " " * len(prefix)
    return [(margin if i else prefix) + line for i, line in enumerate(lines)]


def _indented(lines: Iterable[str]) -> list[str]:
    return [f"    {line}" for line in lines]


def _named(name: str, term: Term, margin: int) -> Iterator[str]:
    """Yield `name term`, the term on lines below if it does not fit; `margin` is outside."""
    flat = f"{name} {_flat(term, _QUANTIFIER)}"
    if len(flat) <= WIDTH - margin:
        yield flat
    else:
        yield name
        yield from _indented(_lines(term, _QUANTIFIER, WIDTH - margin - 4))


# --- declarations ----------------------------------------------------------------------------


def _sort(declaration: DeclaredSort, quorums: Sequence[QuorumLayout]) -> str:
    sort = declaration.sort
    match declaration:
        case RoleSort(the=the):
            return f"role {sort}" + (" single" if the is not None else "")
        case OpaqueSort():
            return f"opaque {sort}"
        case OrderedSort(owner=owner):
            if declaration.next is not None:
                return f"counter {sort}"
            return f"ordered {sort}" + (f" owned by {owner.result}" if owner is not None else "")
        case EnumSort(elements=elements):
            return f"enum {sort}: {', '.join(elements)}"
        case QuorumSort():
            for quorum in quorums:
                if quorum.sort == sort:
                    return f"quorum {sort} of {quorum.of}: {show_condition(quorum.threshold)}"
            return f"quorum {sort}"
        case SetSort() | IntegerSort() | ListSort() | MapSort():
            return str(sort)
    assert_never(declaration)


def _symbol(symbol: Symbol) -> str:
    arguments = ", ".join(str(sort) for sort in symbol.arguments)
    if symbol.result != BOOL:
        if not symbol.arguments:
            return f"constant {symbol}: {symbol.result}"
        return f"function {symbol}: {arguments} -> {symbol.result}"
    if symbol.unique:
        split = len(symbol.arguments) - symbol.unique
        given = ", ".join(str(sort) for sort in symbol.arguments[:split])
        content = ", ".join(str(sort) for sort in symbol.arguments[split:])
        return (
            f"partial function {symbol}: {given} -> {content}"
            if given
            else (f"partial constant {symbol}: {content}")
        )
    return f"relation {symbol}: {arguments}" if arguments else f"relation {symbol}"


def _fact(fact: Fact) -> Iterator[str]:
    if fact.formula is not None:
        condition = "".join(f" if there is a {sort}," for sort in fact.vacuous_without)
        yield from _named(f"{fact.name}:{condition}", fact.formula, 4)
    elif fact.crashes is not None:
        crashes = show_linear(fact.crashes)
        yield f"{fact.name}: a {fact.quorum} survives {crashes} crashes"


def _update(update: Update, margin: int) -> Iterator[str]:
    formals = ", ".join(formal.name for formal in update.formals)
    place = f"{update.symbol}({formals})" if formals else update.symbol.name
    yield from _named(f"{place} :=", update.value, margin)


def _action(action: Action) -> Iterator[str]:
    parameters = ", ".join(f"{v.name}: {v.sort}" for v in action.parameters)
    head = f"action {action.name}({parameters})"
    if len(head) <= WIDTH:
        yield head
    else:
        yield f"action {action.name}("
        for parameter in action.parameters:
            yield f"    {parameter.name}: {parameter.sort},"
        yield ")"
    trigger = f"{action.role} {action.node.name}: {_trigger(action.trigger)}"
    if isinstance(action.trigger, Received):
        origin = f"from {action.trigger.sender.name}: {action.trigger.sender.sort}"
        if len(trigger) + len(origin) + 5 > WIDTH:
            yield f"    {trigger}"
            yield f"        {origin}"
        else:
            yield f"    {trigger} {origin}"
    else:
        yield f"    {trigger}"
    for choice in action.choices:
        yield f"    {_choice(choice)}"
    for content in action.contents:
        names = ", ".join(variable.name for variable in content.variables)
        yield from _indented(_named(f"content {names}:", content.formula, 4))
    yield from _indented(_named("guard", action.guard, 4))
    if action.assumption != TRUE:
        yield from _indented(_named("assumption", action.assumption, 4))
    if action.sets != TRUE:
        yield from _indented(_named("sets", action.sets, 4))
    if action.above != TRUE:
        yield from _indented(_named("above", action.above, 4))
    for update in action.updates:
        yield from _indented(_update(update, 4))
    for assertion in action.assertions:
        yield from _indented(_named(f"{assertion.name}:", assertion.formula, 4))


def _choice(choice: Choice) -> str:
    names = ", ".join(variable.name for variable in choice.variables)
    return f"{choice.kind} {choice.name}: {names}"


def _trigger(trigger: Trigger) -> str:
    match trigger:
        case Received(message=message, fields=fields):
            return f"received {message}({_fields(fields)})"
        case Requested(request=request, fields=fields):
            return f"requested {request}({_fields(fields)})"
        case TimedOut(timer=timer, fields=fields):
            return f"timed out {timer}({_fields(fields)})"
        case Started():
            return "started"
        case Recovered():
            return "recovered"
        case Crashed(stops=stops):
            return "stopped" if stops else "crashed"
        case Forged(message=message, role=role, receiver=receiver, fields=fields):
            to = f"all of {role}" if receiver is None else receiver.name
            return f"forged {message}({_fields(fields)}) to {to}"
        case Ticked(amount=amount, fast=fast):
            return f"ticked {amount.name}, fast: {', '.join(v.name for _, v in fast)}"
    assert_never(trigger)


def _fields(fields: Sequence[FieldParameters]) -> str:
    return ", ".join(_field(parameters) for parameters in fields)


def _field(parameters: FieldParameters) -> str:
    names = ", ".join(variable.name for variable in parameters.variables)
    text = names if len(parameters.variables) == 1 else f"({names})"
    return text if parameters.present is None else f"{text} if {parameters.present.name}"


# --- arithmetic ------------------------------------------------------------------------------


def show_condition(condition: Condition) -> str:
    """Return a threshold or assumption as text."""
    match condition:
        case Comparison(operator=operator, left=left, right=right):
            return f"{show_linear(left)} {operator} {show_linear(right)}"
        case Boolean(operator="true"):
            return "true"
        case Boolean(operator="not", operands=operands):
            return f"not ({show_condition(operands[0])})"
        case Boolean(operator=operator, operands=operands):
            return f" {operator} ".join(
                f"({show_condition(operand)})"
                if isinstance(operand, Boolean) and operand.operator in ("and", "or")
                else show_condition(operand)
                for operand in operands
            )
    assert_never(condition)


def show_linear(term: Linear) -> str:
    """Return a linear term as text."""
    match term:
        case Number(value=value):
            return str(value)
        case Quantity(kind=kind, name=name):
            match kind:
                case "size":
                    return "size"
                case "total":
                    return f"total {name}"
                case "parameter":
                    return name
            assert_never(kind)
        case Arithmetic(operator=operator, left=left, right=right):
            return f"{_side(left, operator, False)} {operator} {_side(right, operator, True)}"
    assert_never(term)


def _side(term: Linear, operator: str, right: bool) -> str:
    text = show_linear(term)
    if not isinstance(term, Arithmetic):
        return text
    tight, inner = operator in ("*", "//"), term.operator in ("*", "//")
    needed = (tight and not inner) or (right and tight == inner)
    return f"({text})" if needed else text
