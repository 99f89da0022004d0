"""The derived model: a protocol that also records the history of a bounded number of operations.

Each operation takes the next free *slot*, which keeps its request, its key and its first answer,
and which operations had been answered when it began. A request that would need a further slot is
not possible. The claim becomes an invariant: no output was unexpected, and some order of the slots
explains their answers. That order is a disjunction over all of them, in which the object's actions
are composed, so every engine for finite instances checks it like any other invariant.

An operation without an answer may be anywhere in the order after its request, or nowhere. In one
step the request comes before the outputs, so operations that meet in a step are concurrent.

Every field is stored as a set of rows: one for a plain value, at most one for an option. That needs
no blanks, which would break the symmetry of an instance.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from itertools import combinations_with_replacement

from msgspec.structs import replace

from accordant.model.formulas.forms import Names, rename, transform
from accordant.model.formulas.substitute import exists_conjunction
from accordant.model.formulas.tags import blank_of
from accordant.model.layout import SignatureLayout, leaves
from accordant.model.sorts import OpaqueSort, RoleSort, SetSort
from accordant.model.system import (
    Action,
    Effect,
    Elements,
    FieldParameters,
    Linearizability,
    Model,
    Property,
    Requested,
    Update,
)
from accordant.model.term import (
    BOOL,
    FALSE,
    TRUE,
    Apply,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    disjunction,
    equal,
    exists,
    forall,
    implication,
    negation,
)

type _Row = tuple[Term, ...]
type _Field = _Row | Elements
type _State = Mapping[Symbol, Update]
"""The object's symbols, each as a term over the operations that were applied so far."""


OPERATIONS = 3
"""Operations in the largest instances: a write and two reads that disagree about it need three."""

MOST_OPERATIONS = 5
"""The invariant grows with the factorial of the number of slots."""


def with_slots(model: Model, claim: Linearizability, operations: int) -> Model:
    """Return the model with the claim as a safety property, for so many operations at most."""
    return _Slots(model, claim, operations).model()


def with_losses(model: Model, claim: Linearizability) -> Model | None:
    """Return the model in which each request of an operation loses the messages in flight.

    Its executions are executions of the model, and far fewer: the messages of earlier operations
    do not multiply the states of later ones. None if no message is on a link that may lose it.
    """
    kept = {link.message for link in model.links if link.order != "any"}
    lost = [h.symbol for m in model.messages if m.name not in kept for h in m.histories]

    def losing(action: Action) -> Action:
        if not (isinstance(action.trigger, Requested) and action.trigger.request in claim.requests):
            return action
        updates = {update.symbol: update for update in action.updates}
        for symbol in lost:
            row = tuple(Var(f"lost {i}", sort) for i, sort in enumerate(symbol.arguments))
            old = updates.get(symbol, Update(symbol, row, FALSE))
            value = transform(old.value, lambda atom: FALSE if atom.symbol in lost else atom)
            updates[symbol] = replace(old, value=value)
        return replace(action, updates=tuple(updates.values()))

    return replace(model, actions=tuple(map(losing, model.actions))) if lost else None


def progress_of(model: Model, claim: Linearizability, operations: int) -> dict[str, Property]:
    """Return for each request a property of the derived model that fails once it is answered."""
    slots = _Slots(model, claim, operations)
    return {
        name: Property("invariant", f"no answer to {name} in {claim.name}", negation(answered))
        for name, answered in slots.answers().items()
    }


class _Slots:
    def __init__(self, model: Model, claim: Linearizability, operations: int) -> None:
        self._model, self._claim, self._slots = model, claim, range(operations)
        self._requests = {r.name: r for r in model.requests if r.name in claim.requests}
        self._outputs = {o.name: o for o in model.outputs if o.name in claim.outputs}
        self._faulty = {byzantine.role: byzantine.faulty for byzantine in model.byzantine}
        self._symbols: dict[Symbol, None] = {}
        self._names = Names()

    def model(self) -> Model:
        model, claim = self._model, self._claim
        actions = tuple(map(self._recording, model.actions))
        state = {update.symbol: update for update in claim.initial}
        holds = conjunction((negation(self._flag("wrong")), self._explained(state, self._slots)))
        initial = (Update(s, self._row(s.arguments), FALSE) for s in self._symbols)
        return replace(
            model,
            symbols=(*model.symbols, *self._symbols),
            initial=(*model.initial, *initial),
            actions=actions,
            properties=(*model.properties, Property("safety", claim.name, holds, claim.span)),
        )

    # --- the symbols -----------------------------------------------------------------------------

    def _fresh(self, variable: Var) -> Var:
        return self._names.fresh("slot value", variable.sort)

    def _row(self, sorts: Sequence[Sort]) -> tuple[Var, ...]:
        return tuple(self._names.fresh("slot value", sort) for sort in sorts)

    def _flag(self, name: str, row: _Row = ()) -> Apply:
        sorts = tuple(column.sort for column in row)
        symbol = Symbol(f"{self._claim.name}: {name}", sorts, BOOL, mutable=True)
        self._symbols[symbol] = None
        return Apply(symbol, row)

    def _is(self, slot: int, signature: SignatureLayout) -> Apply:
        return self._flag(f"{slot} is {signature.name}")

    def _key(self, slot: int, row: _Row) -> Apply:
        return self._flag(f"{slot} of {'any' if self._claim.by else row[0].sort}", row)

    def _stored(self, slot: int, signature: SignatureLayout, field: int, row: _Row) -> Apply:
        name = signature.fields[field].name
        if name == self._claim.by:
            optional = signature.fields[field].optional
            return self._flag(f"{slot} of some", row) if optional else self._key(slot, row)
        return self._flag(f"{slot} {signature.name}.{name}", row)

    def _before(self, earlier: int, later: int) -> Apply:
        return self._flag(f"{earlier} before {later}")

    def _used(self, slot: int) -> Term:
        return disjunction(self._is(slot, request) for request in self._requests.values())

    def answers(self) -> dict[str, Term]:
        return {
            name: disjunction(
                conjunction((self._is(slot, request), self.answered(slot))) for slot in self._slots
            )
            for name, request in self._requests.items()
        }

    def answered(self, slot: int) -> Term:
        return disjunction(self._is(slot, output) for output in self._outputs.values())

    # --- fields as sets of rows ------------------------------------------------------------------

    def _has(self, field: _Field, row: _Row) -> Term:
        if isinstance(field, Elements):
            return rename(field.formula, self._fresh, dict(zip(field.variables, row, strict=True)))
        return conjunction(equal(a, b) for a, b in zip(row, field, strict=True))

    def _sorts(self, field: _Field) -> list[Sort]:
        return [c.sort for c in (field.variables if isinstance(field, Elements) else field)]

    def _matches(self, field: _Field, other: Callable[[_Row], Term]) -> Term:
        """Return the formula that the rows of which `other` holds are those of the field."""
        if not isinstance(field, Elements):
            return other(field)
        one, two = self._row(self._sorts(field)), self._row(self._sorts(field))
        return conjunction(
            (
                forall(one, implication(self._has(field, one), other(one))),
                forall(two, implication(other(two), self._has(field, two))),
            )
        )

    def _key_of(self, signature: SignatureLayout, fields: Sequence[_Field], node: Var) -> _Field:
        names = [field.name for field in signature.fields]
        return (node,) if self._claim.by is None else fields[names.index(self._claim.by)]

    def _has_key(self, slot: int, signature: SignatureLayout, key: _Field) -> Term:
        if self._claim.by is None:
            assert not isinstance(key, Elements)
            return self._key(slot, key)
        index = [field.name for field in signature.fields].index(self._claim.by)
        same = self._matches(key, lambda row: self._stored(slot, signature, index, row))
        return conjunction((self._used(slot), same)) if isinstance(key, Elements) else same

    def _is_answer(self, slot: int, effect: Effect, *, keyed: bool) -> Term:
        """Return the formula that an output is the answer in a slot; `keyed`: with its key."""
        output = self._outputs[effect.name]
        return conjunction(
            (
                self._is(slot, output),
                *(
                    self._matches(field, partial(self._stored, slot, output, i))
                    for i, field in enumerate(effect.fields)
                    if keyed or output.fields[i].name != self._claim.by
                ),
            )
        )

    def _renamed(self, effect: Effect, change: Callable[[Term], Term] = lambda t: t) -> Effect:
        """Return an effect with variables of its own, and `change` applied to its terms."""
        names: dict[Var, Term] = {v: self._fresh(v) for v in effect.rounds}

        def term(old: Term, more: Mapping[Var, Term] = {}) -> Term:
            return change(rename(old, self._fresh, {**names, **more}))

        def field(old: _Field) -> _Field:
            if not isinstance(old, Elements):
                return tuple(map(term, old))
            row = self._row(self._sorts(old))
            return Elements(row, term(old.formula, dict(zip(old.variables, row, strict=True))))

        rounds, fields = tuple(names.values()), tuple(map(field, effect.fields))
        return replace(effect, rounds=rounds, condition=term(effect.condition), fields=fields)

    # --- recording -------------------------------------------------------------------------------

    def _recording(self, action: Action) -> Action:
        if action.raises:
            return action
        updates: dict[Symbol, Update] = {}
        trigger, guard = action.trigger, action.guard
        if isinstance(trigger, Requested) and trigger.request in self._requests:
            guard = conjunction((guard, self._begin(action, trigger, updates)))
        answers = [e for e in action.effects if e.kind == "output" and e.name in self._outputs]
        if faulty := self._faulty.get(action.node.sort):
            correct = negation(Apply(faulty, (action.node,)))
            answers = [replace(e, condition=conjunction((correct, e.condition))) for e in answers]
        if answers:
            self._end(action.node, answers, updates)
        return replace(action, guard=guard, updates=(*action.updates, *updates.values()))

    def _gain(self, updates: dict[Symbol, Update], atom: Apply, when: Term) -> None:
        """Let an atom over variables become true."""
        row = tuple(v for v in atom.arguments if isinstance(v, Var))
        old = updates.get(atom.symbol, Update(atom.symbol, row, atom))
        when = rename(when, self._fresh, dict(zip(row, old.formals, strict=True)))
        updates[atom.symbol] = replace(old, value=disjunction((old.value, when)))

    def _begin(self, action: Action, trigger: Requested, updates: dict[Symbol, Update]) -> Term:
        """Record a request; return the condition that there is a slot for it."""
        request, fields = self._requests[trigger.request], list(map(self._given, trigger.fields))
        key = self._key_of(request, fields, action.node)
        same = (self._has_key(slot, request, key) for slot in self._slots)
        retry = FALSE if self._claim.by is None else disjunction(same)
        for slot in self._slots:
            previous = self._used(slot - 1) if slot else TRUE
            new = conjunction((negation(retry), previous, negation(self._used(slot))))
            self._gain(updates, self._is(slot, request), new)
            for earlier in range(slot):
                ended = conjunction((new, self.answered(earlier)))
                self._gain(updates, self._before(earlier, slot), ended)
            for index, field in enumerate(fields):
                row = self._row(self._sorts(field))
                atom = self._stored(slot, request, index, row)
                self._gain(updates, atom, conjunction((new, self._has(field, row))))
            if self._claim.by is None:  # the node's earlier operation gets no answer any more
                node = self._fresh(action.node)
                atom, here = self._key(slot, (node,)), equal(node, action.node)
                value = disjunction((conjunction((here, new)), conjunction((negation(here), atom))))
                updates[atom.symbol] = Update(atom.symbol, (node,), value)
        return disjunction((retry, negation(self._used(self._slots[-1]))))

    def _given(self, field: FieldParameters) -> _Field:
        if field.present is None:
            return field.variables
        row = self._row([variable.sort for variable in field.variables])
        return Elements(row, conjunction((field.present, self._has(field.variables, row))))

    def _end(self, node: Var, answers: Sequence[Effect], updates: dict[Symbol, Update]) -> None:
        """Record the first answer of each operation, and any output that is not that answer."""
        so_far = dict(updates)

        def key(effect: Effect) -> _Field:
            return self._key_of(self._outputs[effect.name], effect.fields, node)

        def hits(slot: int, effect: Effect) -> Term:
            return self._after(self._has_key(slot, self._outputs[effect.name], key(effect)), so_far)

        def happens(effect: Effect, *conditions: Term) -> Term:
            return exists_conjunction(effect.rounds, (effect.condition, *conditions))

        wrong: list[Term] = []
        for effect in map(self._renamed, answers):
            output, expected = self._outputs[effect.name], []
            for slot in self._slots:
                first = negation(self.answered(slot))
                same = self._is_answer(slot, effect, keyed=False)
                expected.append(conjunction((hits(slot, effect), disjunction((first, same)))))
                self._gain(
                    updates, self._is(slot, output), happens(effect, first, hits(slot, effect))
                )
                for index, field in enumerate(effect.fields):
                    if output.fields[index].name != self._claim.by:
                        row = self._row(self._sorts(field))
                        new = happens(effect, first, hits(slot, effect), self._has(field, row))
                        self._gain(updates, self._stored(slot, output, index, row), new)
            wrong.append(happens(effect, negation(disjunction(expected))))
        for pair in combinations_with_replacement(answers, 2):
            if pair[0] is pair[1] and not pair[0].rounds:
                continue
            one, other = map(self._renamed, pair)
            alike: Term = FALSE
            if one.name == other.name:
                alike = conjunction(map(self._equal, one.fields, other.fields))
            both = (one.condition, other.condition, self._equal(key(one), key(other)))
            wrong.append(exists_conjunction((*one.rounds, *other.rounds), (*both, negation(alike))))
        self._gain(updates, self._flag("wrong"), disjunction(wrong))

    def _equal(self, one: _Field, other: _Field) -> Term:
        return self._matches(one, lambda row: self._has(other, row))

    def _after(self, term: Term, updates: _State) -> Term:
        def value(atom: Apply) -> Term:
            if (update := updates.get(atom.symbol)) is None:
                return atom
            given = dict(zip(update.formals, atom.arguments, strict=True))
            return rename(update.value, self._fresh, given)

        return transform(term, value)

    # --- the invariant ---------------------------------------------------------------------------

    def _explained(self, state: _State, left: Sequence[int]) -> Term:
        """Return the formula that some order of the slots that are `left` explains them."""
        ways = [negation(disjunction(map(self.answered, left)))]
        for slot in left:
            rest = [other for other in left if other != slot]
            first = [negation(self._before(other, slot)) for other in left if other < slot]
            actions = self._claim.operations
            reads = [self._applied(slot, a, state, None) for a in actions if not a.updates]
            cases = [self._applied(slot, a, state, rest) for a in actions if a.updates]
            if reads:
                following = self._explained(state, rest)
                cases.append(conjunction((self.answered(slot), disjunction(reads), following)))
            ways.append(conjunction((*first, disjunction(cases))))
        return disjunction(ways)

    def _applied(
        self, slot: int, action: Action, state: _State, rest: Sequence[int] | None
    ) -> Term:
        """Return the formula that a slot is this operation, and explained in a state of the object.

        So are the `rest` after it, if they are given.
        """
        assert isinstance(action.trigger, Requested)
        request = self._requests[action.trigger.request]
        names = {variable: self._fresh(variable) for variable in action.parameters}

        def here(term: Term) -> Term:
            return self._after(rename(term, self._fresh, names), state)

        parts: list[Term] = []
        for index, field in enumerate(action.trigger.fields):
            row = tuple(names[variable] for variable in field.variables)
            stored = self._stored(slot, request, index, row)
            if field.present is None:
                parts.append(stored)
            else:
                parts.append(equal(names[field.present], self._some(row, stored)))
                parts.append(self._determined(row, stored))
        for content in action.contents:
            row, formula = tuple(names[v] for v in content.variables), here(content.formula)
            parts.append(formula if content.value is not None else self._determined(row, formula))
        answers = [self._renamed(effect, here) for effect in action.effects]
        right = disjunction(
            exists_conjunction(e.rounds, (e.condition, self._is_answer(slot, e, keyed=True)))
            for e in answers
        )
        parts += [here(action.guard), implication(self.answered(slot), right)]
        if rest:
            after = dict(state)
            for update in action.updates:
                row = self._row(update.symbol.arguments)
                value = rename(
                    update.value, self._fresh, dict(zip(update.formals, row, strict=True))
                )
                after[update.symbol] = Update(update.symbol, row, here(value))
            parts.append(self._explained(after, rest))
        return conjunction((self._is(slot, request), exists_conjunction([*names.values()], parts)))

    def _some(self, row: Sequence[Var], formula: Term) -> Term:
        others = {variable: self._fresh(variable) for variable in row}
        return exists(others.values(), rename(formula, self._fresh, others))

    def _determined(self, row: Sequence[Var], formula: Term) -> Term:
        """Return that `row` satisfies a formula if any does; else it is blank where it can be."""
        absent = negation(self._some(row, formula))
        return disjunction((formula, conjunction((absent, *self._blank(row)))))

    def _blank(self, row: Sequence[Var]) -> Iterator[Term]:
        for variable in row:
            if variable.sort != BOOL:
                declaration = self._model.sort(variable.sort.name)
                named = isinstance(declaration, OpaqueSort | RoleSort | SetSort)
                if not named and (blank := blank_of(declaration)) is not None:
                    yield equal(variable, blank)


def begins_operation(claim: Linearizability, action: Action) -> bool:
    """Whether an action handles a request that is an operation of the claim's object."""
    return isinstance(action.trigger, Requested) and action.trigger.request in claim.requests


def identifier_sorts(model: Model, claim: Linearizability) -> tuple[Sort, ...]:
    """Return the sorts of the columns of the field that identifies an operation."""
    request = next(r for r in model.requests if r.name in claim.requests)
    return tuple(s for f in request.fields if f.name == claim.by for s in leaves(f.shape))
