"""Static slicing of models: cone-of-influence reduction.

The *cone of influence* of some symbols is the least set that has them, and everything that an
update of one of its members reads. No value in the cone depends on a symbol outside it, so the
updates of those symbols can be dropped. There are two reductions, which differ in the guards.

`relevant` puts what *all* guards read into the cone. Two states that agree on the cone then enable
the same steps, with successors that agree on it again: they are bisimilar. So safety, liveness and
counterexamples carry over in both directions. The verdicts of model checking and conformance
checking depend on this.

`Slice` keeps only the actions that write to the cone or assert something, and `weakened` also drops
conditions. Each execution of the model is, without some symbols, columns and steps, an execution of
the result. So an invariant of the result is one of the model, but a counterexample need not be.
These two are not trusted: inference searches in them, and its lemmas are verified on the model.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence, Set
from itertools import islice
from typing import Any

from msgspec import Struct
from msgspec.structs import astuple, replace

from accordant.model.clocks import rounded
from accordant.model.formulas.forms import Names, rebuild, transform
from accordant.model.formulas.substitute import bound_variables
from accordant.model.layout import (
    Flat,
    Leaf,
    Product,
    RoleLayout,
    SignatureLayout,
    Stored,
    StoredMap,
    StoredProduct,
    leaves,
    symbols_in,
)
from accordant.model.sorts import ListSort, MapSort, RoleSort
from accordant.model.system import (
    Action,
    Content,
    Forged,
    Model,
    Received,
    Requested,
    Ticked,
    TimedOut,
    Update,
)
from accordant.model.term import (
    BOOL,
    INT,
    TRUE,
    Apply,
    AtMost,
    Equal,
    Iff,
    Not,
    Quantified,
    Sort,
    Sum,
    Symbol,
    Term,
    Var,
    conjunction,
    conjuncts,
    exists,
    free_among,
    free_variables,
    subterms,
    symbols_of,
)

type _Field = tuple[str, str, int]
"""A column of a message, request or output: its name, that of the field, and the field's leaf."""

type _Edge = tuple[Set[Symbol], Set[Symbol]]
"""A dependency: a cone with any of the first symbols has all of the second."""


def _cone(roots: Iterable[Symbol], edges: Sequence[_Edge]) -> set[Symbol]:
    """Return the symbols that are reachable from some roots."""
    cone, frontier = set[Symbol](), set(roots)
    while frontier:
        cone |= frontier
        frontier = {s for any_of, all_of in edges if any_of & frontier for s in all_of} - cone
    return cone


def _symbols(terms: Iterable[Term]) -> set[Symbol]:
    return set[Symbol]().union(*map(symbols_of, terms))


def _terms(action: Action) -> Iterator[Term]:
    yield action.guard
    yield from (one.formula for one in action.contents)
    yield from (one.formula for one in action.assertions)
    yield from (update.value for update in action.updates)


# --- slices with the same steps ------------------------------------------------------------------


def relevant(model: Model, asked: Iterable[Symbol]) -> frozenset[Symbol]:
    """Return the cone of influence of the symbols that are `asked` for, and of all guards.

    The formula of an option's content constrains parameters, so it counts as a guard.
    """
    roots, edges = set(asked), list[_Edge]()
    for action in model.actions:
        options = (content.formula for content in action.contents if content.value is None)
        roots |= _symbols(action.unfolded(action.guard, *options))
        edges += (({u.symbol}, _symbols(action.unfolded(u.value))) for u in action.updates)
    return frozenset(_cone(roots, edges))


def ghosts(model: Model) -> set[Symbol]:
    """Return the symbols of ghost variables."""
    return {
        symbol
        for role in (*model.roles, model.ghosts)
        for variable in role.variables
        if variable.kind == "ghost"
        for symbol in symbols_in(variable.stored)
    }


def steps_only(model: Model) -> Model:
    """Return the model without properties, and without the ghosts that no step depends on.

    Those are not needed to decide whether a step conforms, and some grow with the whole history.
    """
    dropped = ghosts(model)
    observed = {symbol for action in model.actions for symbol in action.changed} - dropped
    observed |= _symbols(c.formula for action in model.actions for c in action.contents)
    dropped -= relevant(model, observed)
    actions = tuple(
        replace(
            action,
            updates=tuple(u for u in action.updates if u.symbol not in dropped),
            assertions=tuple(a for a in action.assertions if not symbols_of(a.formula) & dropped),
        )
        for action in model.actions
    )
    model = replace(model, actions=actions, properties=())
    return model if model.positions is None else without_links(model)


def without_links(model: Model) -> Model:
    """Return the model on default links, unless a step depends on what is in flight.

    The caller must check the order and number of deliveries itself. A queue does that in constant
    time, whereas the model compares each position with all others.
    """
    actions = []
    for action in model.actions:
        hidden = {v for v in action.fresh if v.sort == model.positions}
        if isinstance(trigger := action.trigger, Received):
            hidden.update(trigger.copy)
            trigger = replace(trigger, copy=())
        plain = replace(
            action,
            trigger=trigger,
            parameters=tuple(v for v in action.parameters if v not in hidden),
            fresh=tuple(v for v in action.fresh if v not in hidden),
            guard=conjunction(c for c in conjuncts(action.guard) if not free_among(hidden, c)),
            updates=tuple(u for u in action.updates if u.symbol.kind != "pending"),
        )
        if any(symbol.kind == "pending" for symbol in _symbols(_terms(plain))):
            return model
        actions.append(plain)
    return replace(model, actions=tuple(actions), links=(), positions=None)


def without_unused_quorums(model: Model) -> Model:
    """Return the model without the sorts of quorums that only facts mention.

    A run lists all quorums of nodes, which is impossible once many have joined. A protocol that
    admits them uses only the quorums of a set, and those are counted.
    """
    used: set[Sort] = set()
    seen: set[int] = set()
    waiting: list[object] = [model.actions, model.initial, model.properties, model.roles]
    waiting += [model.ghosts, model.linearizabilities]
    while waiting:
        if isinstance(part := waiting.pop(), Sort):
            used.add(part)
        elif isinstance(part, Struct | tuple) and id(part) not in seen:
            seen.add(id(part))
            waiting += part if isinstance(part, tuple) else astuple(part)
    unused = {quorum.sort for quorum in model.quorums} - used
    return replace(
        model,
        sorts=tuple(one for one in model.sorts if one.sort not in unused),
        symbols=tuple(one for one in model.symbols if unused.isdisjoint(one.arguments)),
        quorums=tuple(one for one in model.quorums if one.sort not in unused),
        axioms=tuple(
            one
            for one in model.axioms
            if all(unused.isdisjoint(symbol.arguments) for symbol in symbols_of(one.formula))
        ),
        facts=(),
    )


def without_timed_invariants(model: Model) -> Model:
    """Return the model without the invariants that read clocks, which estimates may violate."""
    clocks = {symbol for symbol in model.symbols if symbol.kind == "clock"}
    kept = (p for p in model.properties if p.kind == "safety" or not clocks & symbols_of(p.formula))
    return replace(model, properties=tuple(kept))


# --- slices with more executions, for inference --------------------------------------------------


def weakened(model: Model) -> Model:
    """Return the model with default links and without clocks, unless a claim needs their state."""
    for kinds in (("pending",), ("clock", "deadline")):
        gone = {symbol for symbol in model.symbols if symbol.kind in kinds}
        forget = _guessing if model.tasks and "clock" in kinds else _forgetting
        actions = tuple(forget(a, gone, model.positions) for a in model.actions if gone)
        if gone and gone.isdisjoint(_cone_of_claims(weaker := replace(model, actions=actions))):
            model = weaker
    return model


def _forgetting(action: Action, gone: Collection[Symbol], positions: Sort | None) -> Action:
    """Return an action that does not wait for some symbols, and guesses what tests of them say."""
    positions = positions if any(symbol.kind == "pending" for symbol in gone) else None
    names, guesses = Names(p.name for p in action.parameters), dict[Term, Var]()

    def reads(term: Term) -> bool:
        return any(
            part.sort == positions or (isinstance(part, Apply) and part.symbol in gone)
            for part in subterms(term)
        )

    def guessed(term: Term) -> Term:
        test = isinstance(term, Apply | AtMost | Equal) and term.sort == BOOL
        if test and reads(term) and free_variables(term) <= {*action.parameters}:
            return guesses.setdefault(term, names.fresh("guess", BOOL))
        return rebuild(term, guessed)

    guard = conjunction(part for part in conjuncts(action.guard) if not reads(part))
    updates = tuple(
        replace(u, value=guessed(u.value)) for u in action.updates if u.symbol not in gone
    )
    parameters = (*action.parameters, *guesses.values())
    return replace(action, guard=guard, updates=updates, parameters=parameters)


def _guessing(action: Action, gone: Collection[Symbol], positions: Sort | None) -> Action:
    """Return an action that guesses clocks, and all tests of them, quantified ones included.

    An operation may test its clock in a branch, or before a `pick`, so the guard keeps whatever
    else it says. Assertions about time are left to the verification.
    """
    names, guesses = Names(p.name for p in action.parameters), dict[Term, Var]()

    def reads(term: Term) -> bool:
        return any(not symbols_of(one).isdisjoint(gone) for one in action.unfolded(term))

    def guessed(term: Term) -> Term:
        test = isinstance(term, Apply | AtMost | Equal | Quantified) and term.sort == BOOL
        if (test or rounded(term)) and reads(term) and free_variables(term) <= {*action.parameters}:
            return guesses.get(term) or guesses.setdefault(term, names.fresh("guess", term.sort))
        return rebuild(term, guessed)

    defined = {content.formula: content for content in action.contents if content.value is not None}
    contents = {
        formula: Content.defining(content.variables[0], guessed(value))
        for formula, content in defined.items()
        if (value := content.value) is not None
    }
    parts = (
        contents[p].formula if p in contents else guessed(p)
        for p in conjuncts(action.guard)
        if p in contents or not (reads(p) and isinstance(p, Apply | AtMost | Equal))
    )
    guard = conjunction(part for part in parts if symbols_of(part).isdisjoint(gone))
    kept = (update for update in action.updates if update.symbol not in gone)
    updates = tuple(replace(update, value=guessed(update.value)) for update in kept)
    return replace(
        action,
        guard=guard,
        updates=updates,
        contents=tuple(contents.get(content.formula, content) for content in action.contents),
        assertions=tuple(one for one in action.assertions if not reads(one.formula)),
        parameters=(*action.parameters, *guesses.values()),
    )


def _needed(action: Action, live: Collection[Symbol]) -> Action:
    """Return an action with the updates of some symbols, and the values that it then uses.

    These are contents, and fresh values. There always is a fresh value, so what the guard says of
    an unused one decides nothing.
    """
    updates = tuple(update for update in action.updates if update.symbol in live)
    fresh = {part: free_variables(part) & {*action.fresh} for part in conjuncts(action.above)}
    terms = (*(a.formula for a in action.assertions), *(u.value for u in updates))
    used, known = set[Var]().union(*map(free_variables, terms)), None
    while used != known:
        known = {*used}
        guard = [p for p in conjuncts(action.guard) if not fresh.get(p) or fresh[p] & used]
        contents = tuple(c for c in action.contents if not used.isdisjoint(c.variables))
        used.update(*map(free_variables, (*guard, *(content.formula for content in contents))))
    return replace(action, guard=conjunction(guard), updates=updates, contents=contents)


def _actions(model: Model, live: Collection[Symbol]) -> list[Action]:
    actions = (_needed(action, live) for action in model.actions)
    return [action for action in actions if action.updates or action.assertions]


def _cone_of_claims(model: Model) -> set[Symbol]:
    """Return the symbols on which the properties and assertions depend.

    A guard counts only if its action matters. The symbols of one signature, or of one indivisible
    part of a variable, stay together, so that the layouts of the slice are well formed.
    """
    claims = [one.formula for one in model.properties]
    claims += (term for action in _actions(model, ()) for term in _terms(action))
    edges: list[_Edge] = [({u.symbol}, symbols_of(u.value)) for u in model.initial]
    for action in model.actions:
        edges += (({s}, _symbols(_terms(_needed(action, {s})))) for s in action.changed)
    variables = (v for role in (*model.roles, model.ghosts) for v in role.variables)
    groups = [set(symbols_in(part)) for v in variables for part in _parts(v.stored)]
    groups += ({h.symbol for h in signature.histories} for signature in _signatures(model))
    return _cone(_symbols(claims), [*edges, *((group, group) for group in groups)])


def _parts(stored: Stored) -> Iterator[Stored]:
    """Yield the parts of a variable that can be left out one by one: the fields of records."""
    if isinstance(stored, StoredMap):
        yield from _parts(stored.value)
    elif isinstance(stored, StoredProduct) and stored.names:
        yield from (inner for part in stored.parts for inner in _parts(part))
    else:
        yield stored


def _signatures(model: Model) -> tuple[SignatureLayout, ...]:
    return (*model.messages, *model.requests, *model.outputs)


class Slice:
    """The `model` without what no claim depends on; with `fields`, also without unread fields."""

    def __init__(self, model: Model, *, fields: bool = True) -> None:
        self._unread = {
            (signature.name, field.name, leaf)
            for signature in _signatures(model)
            for field in signature.fields
            for leaf, is_plain in enumerate(_plain(field.shape))
            if fields and is_plain and not field.optional and signature.histories
        }
        while True:
            self._columns = dict(self._unread_columns(model))
            actions = tuple(replace(a, updates=self._unwritten(a.updates)) for a in model.actions)
            unwritten = replace(model, actions=actions)
            self._live = _cone_of_claims(unwritten)
            actions = tuple(_actions(unwritten, self._live))
            scopes = [[*_terms(a)] for a in actions] + [[p.formula] for p in model.properties]
            if not (read := {field for terms in scopes for field in self._read(terms)}):
                break
            self._unread -= read
        self._short = {
            symbol: replace(symbol, arguments=_without(symbol.arguments, columns))
            for symbol, columns in self._columns.items()
        }
        self._whole = {short: symbol for symbol, short in self._short.items()}
        self.model = self._sliced(replace(model, actions=actions))

    def back(self, formula: Term) -> Term:
        """Return a formula about the slice as one about the whole model."""

        def widened(atom: Apply) -> Term:
            if (symbol := self._whole.get(atom.symbol)) is None:
                return atom
            more = {i: Var(f"unread {i}", symbol.arguments[i]) for i in self._columns[symbol]}
            rest = iter(atom.arguments)
            row = (more[i] if i in more else next(rest) for i in range(len(symbol.arguments)))
            return exists(more.values(), Apply(symbol, tuple(row)))

        return transform(formula, widened)

    # --- unread fields ------------------------------------------------------------------------

    def _unread_columns(self, model: Model) -> Iterator[tuple[Symbol, dict[int, _Field]]]:
        for signature in _signatures(model):
            for history in signature.histories:
                places = signature.split(history, range(len(history.symbol.arguments)))
                columns = {
                    column: (signature.name, field.name, leaf)
                    for field, _, payload in places
                    for leaf, column in enumerate(payload)
                    if (signature.name, field.name, leaf) in self._unread
                }
                if columns:
                    yield history.symbol, columns

    def _unwritten(self, updates: Iterable[Update]) -> tuple[Update, ...]:
        """Return updates that send every value in the unread columns."""

        def freed(term: Term, formals: Collection[Term]) -> Term:
            atom = term.operand if isinstance(term, Not) else term
            if atom in formals or (isinstance(term, Equal | Iff) and term.left in formals):
                return TRUE
            return term if isinstance(term, Apply) else rebuild(term, lambda t: freed(t, formals))

        return tuple(
            replace(u, value=freed(u.value, [u.formals[i] for i in self._columns[u.symbol]]))
            if u.symbol in self._columns
            else u
            for u in updates
        )

    def _read(self, terms: Sequence[Term]) -> Iterator[_Field]:
        """Yield the unread fields for which some terms have more than a variable of its own."""
        parts = [part for term in terms for part in subterms(term)]
        uses = Counter(part for part in parts if isinstance(part, Var))
        uses.update(v for part in parts if isinstance(part, Sum) for v in part.variables)
        for atom in (part for part in parts if isinstance(part, Apply)):
            for column, field in self._columns.get(atom.symbol, {}).items():
                if not isinstance(value := atom.arguments[column], Var) or uses[value] > 1:
                    yield field

    def _term(self, term: Term) -> Term:
        def narrowed(atom: Apply) -> Term:
            if atom.symbol not in self._short:
                return atom
            row = _without(atom.arguments, self._columns[atom.symbol])
            return Apply(self._short[atom.symbol], row)

        return transform(term, narrowed)

    def _update(self, update: Update) -> Update:
        formals = _without(update.formals, self._columns.get(update.symbol, ()))
        symbol = self._short.get(update.symbol, update.symbol)
        return Update(symbol, formals, self._term(update.value))

    # --- the slice ----------------------------------------------------------------------------

    def _sliced(self, model: Model) -> Model:
        live = self._live
        timed = any(symbol.kind in ("clock", "deadline") for symbol in live)
        linked = any(symbol.kind == "pending" for symbol in live)
        steps = (a for a in model.actions if timed or not isinstance(a.trigger, Ticked))
        actions = [*map(self._narrowed, steps)]
        properties = tuple(replace(p, formula=self._term(p.formula)) for p in model.properties)
        initial = tuple(self._update(u) for u in model.initial if u.symbol in live)
        terms = [term for action in actions for term in _terms(action)]
        terms += (*(p.formula for p in properties), *(u.value for u in initial))
        sorts = {part.sort for term in terms for part in subterms(term)}
        sorts.update(variable.sort for term in terms for variable in bound_variables(term))
        sorts.update(sort for update in initial for sort in update.symbol.arguments)
        sorts.update(action.node.sort for action in actions)
        sorts.update(sort for quorum in model.quorums for sort in (quorum.sort, quorum.of))
        sorts = _closed(model, {BOOL, *sorts, *(d.sort for d in model.sorts_of(RoleSort))})
        symbols = (self._short.get(s, s) for s in model.symbols if s in live or not s.mutable)
        kept = dict.fromkeys(s for s in symbols if sorts.issuperset((*s.arguments, s.result)))
        for signature in _signatures(model):
            self._unread.update(
                (signature.name, field.name, leaf)
                for field in signature.fields
                if not signature.histories or signature.histories[0].symbol not in live
                for leaf, sort in enumerate(leaves(field.shape))
                if sort not in sorts
            )
        signatures = {signature.name: signature for signature in _signatures(model)}
        return replace(
            model,
            sorts=tuple(d for d in model.sorts if d.sort in sorts),
            symbols=tuple(kept),
            axioms=tuple(
                axiom
                for axiom in model.axioms
                if kept.keys() >= symbols_of(axiom.formula)
                and sorts.issuperset(part.sort for part in subterms(axiom.formula))
            ),
            initial=initial,
            actions=tuple(self._action(action, sorts, signatures) for action in actions),
            properties=properties,
            roles=tuple(_role(role, kept) for role in model.roles),
            ghosts=_role(model.ghosts, kept),
            messages=tuple(map(self._signature, model.messages)),
            requests=tuple(map(self._signature, model.requests)),
            outputs=tuple(map(self._signature, model.outputs)),
            timers=model.timers if timed else (),
            clocks=model.clocks if timed else None,
            links=model.links if linked else (),
            positions=model.positions if linked else None,
        )

    def _narrowed(self, action: Action) -> Action:
        """Return an action without unread columns, and without what takes no part in proofs."""
        guard = self._term(action.guard)

        def among(formula: Term) -> Term:
            return conjunction(p for p in conjuncts(self._term(formula)) if p in conjuncts(guard))

        return replace(
            action,
            guard=guard,
            updates=tuple(map(self._update, action.updates)),
            contents=tuple(replace(c, formula=self._term(c.formula)) for c in action.contents),
            assertions=tuple(replace(a, formula=self._term(a.formula)) for a in action.assertions),
            assumption=among(action.assumption),
            sets=among(action.sets),
            above=among(action.above),
            **dict.fromkeys(("conditions", "arming", "restarts", "effects"), ()),
            **dict.fromkeys(("branches", "questions", "compared"), ()),
        )

    def _action(
        self, action: Action, sorts: Collection[Sort], signatures: Mapping[str, SignatureLayout]
    ) -> Action:
        """Return an action without the parameters that it no longer needs."""
        used = {action.node}.union(*map(free_variables, _terms(action)))
        trigger = action.trigger
        if isinstance(trigger, Received | Forged | Requested):
            name = trigger.request if isinstance(trigger, Requested) else trigger.message
            fields = []
            for layout, own in zip(signatures[name].fields, trigger.fields, strict=True):
                gone = [
                    i for i in range(len(own.variables)) if (name, layout.name, i) in self._unread
                ]
                if len(gone) < len(own.variables) or not gone:
                    fields.append(replace(own, variables=_without(own.variables, gone)))
            trigger = replace(trigger, fields=tuple(fields))
        if isinstance(trigger, TimedOut):
            known = (f for f in trigger.fields if all(v.sort in sorts for v in f.variables))
            trigger = replace(trigger, fields=tuple(known))
        if isinstance(trigger, Received):
            trigger = replace(trigger, copy=tuple(v for v in trigger.copy if v in used))
            used.add(trigger.sender)
        if isinstance(trigger, Forged) and trigger.receiver is not None:
            used.add(trigger.receiver)
        if isinstance(trigger, Received | Forged | Requested | TimedOut):
            used.update(v for f in trigger.fields for v in (*f.variables, f.present) if v)
        choices = tuple(c for c in action.choices if not used.isdisjoint(c.variables))
        used.update(v for one in choices for v in one.variables)
        used.update(v for one in action.contents for v in one.variables)
        return replace(
            action,
            trigger=trigger,
            choices=choices,
            parameters=tuple(p for p in action.parameters if p in used),
            fresh=tuple(p for p in action.fresh if p in used),
        )

    def _signature(self, signature: SignatureLayout) -> SignatureLayout:
        fields = []
        for field in signature.fields:
            every = range(len(leaves(field.shape)))
            keep = ((signature.name, field.name, leaf) not in self._unread for leaf in every)
            if (shape := _flat(field.shape, keep)) is not None:
                fields.append(replace(field, shape=shape))
        histories = (
            replace(history, symbol=self._short.get(history.symbol, history.symbol))
            for history in signature.histories
            if history.symbol in self._live
        )
        return replace(signature, fields=tuple(fields), histories=tuple(histories))


def _without[Item](row: Sequence[Item], places: Collection[int]) -> tuple[Item, ...]:
    return tuple(item for place, item in enumerate(row) if place not in places)


def _plain(shape: Flat) -> Iterator[bool]:
    """Yield for each column whether it is outside all options and unions."""
    if isinstance(shape, Product):
        yield from (flag for part in shape.parts for flag in _plain(part))
    else:
        yield from [isinstance(shape, Leaf)] * len(leaves(shape))


def _closed(model: Model, sorts: set[Sort]) -> set[Sort]:
    """Return some sorts and those that their declarations mention."""
    more = {*sorts}
    for one in (declaration for declaration in model.sorts if declaration.sort in sorts):
        more.update(sort for symbol in one.symbols for sort in (*symbol.arguments, symbol.result))
        more.update(leaves(one.element) if isinstance(one, ListSort) else ())
        more.update((*leaves(one.key), *one.value_sorts) if isinstance(one, MapSort) else ())
        more.update((INT,) if isinstance(one, ListSort) else ())
    return sorts if more == sorts else _closed(model, more)


def _flat(shape: Flat, keep: Iterator[bool]) -> Flat | None:
    """Return a shape with some of its columns; None if none is left."""
    if isinstance(shape, Product) and shape.parts:
        return _product(shape, lambda part: _flat(part, keep))
    return shape if all([*islice(keep, len(leaves(shape)))]) else None


def _stored(stored: Stored, kept: Collection[Symbol]) -> Stored | None:
    """Return the layout of a variable with some of its symbols; None if none is left."""
    if isinstance(stored, StoredMap):
        value = _stored(stored.value, kept)
        return None if value is None else replace(stored, value=value)
    if isinstance(stored, StoredProduct):
        return _product(stored, lambda part: _stored(part, kept))
    return stored if all(symbol in kept for symbol in symbols_in(stored)) else None


def _product[P: (Product, StoredProduct)](whole: P, change: Callable[[Any], object]) -> P | None:
    parts = [*map(change, whole.parts)]
    gone = [place for place, part in enumerate(parts) if part is None]
    if len(gone) == len(parts):
        return None
    return replace(whole, parts=_without(parts, gone), names=_without(whole.names, gone))


def _role(role: RoleLayout, kept: Collection[Symbol]) -> RoleLayout:
    layouts = ((variable, _stored(variable.stored, kept)) for variable in role.variables)
    return replace(role, variables=tuple(replace(v, stored=s) for v, s in layouts if s is not None))
