"""Actions as TLA+ definitions: guards, primed variables, and the priority among handlers."""

from collections.abc import Iterator, Sequence

from accordant.export import notation as tla
from accordant.export.notation import Expression
from accordant.export.terms import Plan, Scope, Translator, exists
from accordant.finite.domains import inputs
from accordant.finite.steps import event_fields, event_inputs
from accordant.model import term as t
from accordant.model.formulas import forms
from accordant.model.system import Action, Content, Update
from accordant.model.term import BOOL, Apply, Symbol, Term, Var, conjuncts, free_variables


def definition(name: str, parameters: Sequence[Expression], body: Expression) -> str:
    """Return `name(parameters) == body`."""
    return tla.under(tla.beside(tla.call(name, *parameters).text, " =="), body.text)


def accepts(action: Action) -> Symbol:
    """Return the operator that says whether a handler accepts an event at a node."""
    sorts = tuple(v.sort for v in (action.node, *event_inputs(action)))
    return Symbol(f"{action.name} accepts", sorts, BOOL, mutable=False, kind="observer")


def competes(earlier: Action, action: Action) -> bool:
    """Whether an earlier handler may accept the same event: no guards plainly conflict."""
    own, theirs = ((one.node, *event_inputs(one)) for one in (action, earlier))
    names = dict[Var, Term](zip(theirs, own, strict=True))
    facts = dict[Term, Term]()
    for part in (p for p in conjuncts(action.guard) if free_variables(p) <= {*own}):
        if type(part) is t.Equal and type(part.right) is t.Element:
            facts[part.left] = part.right
        else:
            facts |= {part.operand: t.FALSE} if type(part) is t.Not else {part: t.TRUE}
    for taker in earlier.takers:
        parts = (p for p in conjuncts(taker.guard) if free_variables(p) <= {*theirs})
        plain = (p for p in parts if t.Quantified not in map(type, t.subterms(p)))
        if all(forms.replace(forms.instantiate(p, names), facts) != t.FALSE for p in plain):
            return True
    return False


def acceptance(writer: Translator, action: Action) -> str:
    """Return the definition of `accepts`."""
    event = (action.node, *event_inputs(action))
    scope = writer.bind(event, {})
    cases = [exists(_plan(writer, one, one.guard, (), scope)[0]) for one in action.takers]
    name = writer.words.symbol(accepts(action)).text
    return definition(name, [scope[v] for v in event], tla.junction("\\/", cases))


def step(
    writer: Translator, action: Action, earlier: Sequence[Action], variables: Sequence[Symbol]
) -> str:
    """Return the definition of an action, which leaves to `earlier` handlers what they accept."""
    event = (action.node, *event_inputs(action))
    guard = t.conjunction((action.enabling, *(t.Not(Apply(accepts(e), event)) for e in earlier)))
    read = [t.exists(u.formals, t.Equal(u.value, u.value)) for u in action.updates]
    read += (assertion.formula for assertion in action.assertions)
    outer = writer.bind((action.node,), {})
    plan, scope = _plan(writer, action, guard, read, outer)
    effects = [
        tla.call("Assert", writer.term(writer.distinct(a.formula), scope), _string(a.name))
        for a in action.assertions
    ]
    for update in action.updates:
        name = Expression(f"{writer.words.symbol(update.symbol).text}'")
        effects.append(tla.compare(name, "=", value_of(writer, update, scope)))
    if same := [writer.words.symbol(s) for s in variables if s not in action.changed]:
        effects.append(tla.prefixed("UNCHANGED", tla.row(same)))
    name = Expression(writer.words.name(("action", action.name), action.name))
    return definition(name.text, [outer[action.node]], exists(plan, effects))


def _string(text: str) -> Expression:
    return Expression('"' + text.replace("\\", "\\\\").replace('"', '\\"') + '"')


def _plan(
    writer: Translator, action: Action, guard: Term, read: Sequence[Term], scope: Scope
) -> tuple[Plan, Scope]:
    """Return the plan for the parameters that a guard and further terms need."""
    used = set[Var]().union(*map(free_variables, (guard, *read)))
    contents: list[Content] = []
    for content in reversed(action.contents):
        if not used.isdisjoint(content.variables):
            used |= {*content.variables, *free_variables(content.formula)}
            contents.insert(0, Content(content.variables, writer.distinct(content.formula)))
    defined = {*scope, *(v for content in contents for v in content.variables)}
    variables = [p for p in action.parameters if p in used and p not in defined]
    # The guard says nothing of an absent option's content; a stored one is within the range.
    optional = (v for field in event_fields(action) if field.present for v in field.variables)
    ranged = {v for v in optional if v.sort in writer.words.unbounded}
    ranged.update(inputs(action, writer.words.unbounded))
    parts = conjuncts(writer.distinct(guard))
    return writer.plan(variables, parts, scope, contents=contents, in_range=ranged)


def value_of(writer: Translator, update: Update, scope: Scope) -> Expression:
    """Return the whole value that an update gives its symbol."""
    formals = tuple(map(writer.fresh, update.formals))
    value = forms.rename(
        update.value, writer.fresh, dict(zip(update.formals, formals, strict=True))
    )
    return _table(writer, update.symbol, (), formals, value, scope)


def _table(
    writer: Translator,
    symbol: Symbol,
    keys: tuple[Term, ...],
    formals: tuple[Var, ...],
    value: Term,
    scope: Scope,
) -> Expression:
    """Return the new value at some `keys`, with `EXCEPT` if only one entry below them changes."""
    words, path, depth = writer.words, keys, writer.words.keys(symbol)
    while len(path) < depth and (
        key := next(_changed(formals[0], value, Apply(symbol, (*path, *formals)), scope), None)
    ):
        path, value, formals = (
            (*path, key),
            forms.instantiate(value, {formals[0]: key}),
            formals[1:],
        )
    if path != keys:
        written = [writer.term(key, scope) for key in path]
        old = tla.indexed(words.symbol(symbol), *written[: len(keys)]).text
        head = tla.beside(old, " EXCEPT ", tla.indexed(Expression("!"), *written[len(keys) :]).text)
        new = _table(writer, symbol, path, formals, value, scope)
        return Expression(tla.beside("[", tla.under(f"{head} =", new.at(tla.OPERATOR), "]")))
    if len(keys) < depth:
        inner = writer.bind(formals[:1], scope)
        new = _table(writer, symbol, (*keys, formals[0]), formals[1:], value, inner)
        return tla.function(tla.within(inner[formals[0]], words.sort(formals[0].sort)), new)
    return writer.rows(formals, value, scope) if formals else writer.term(value, scope)


def _changed(formal: Var, value: Term, old: Term, scope: Scope) -> Iterator[Term]:
    """Yield the keys such that `value` is the `old` one wherever `formal` is another."""
    for part in t.subterms(value):
        if type(part) is t.Equal and formal in (part.left, part.right):
            key = part.right if part.left == formal else part.left
            others: dict[Term, Term] = {
                t.Equal(formal, key): t.FALSE,
                t.Equal(key, formal): t.FALSE,
            }
            if free_variables(key) <= scope.keys() and forms.replace(value, others) == old:
                yield key
