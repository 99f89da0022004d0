"""The whole of a spec: its declarations in the order in which they depend on each other.

Types come first, then messages and the like, variables, definitions, handlers and properties.
A message's channels are part of what it is, but are known only once all handlers are checked.
So a spec is checked twice: first to see who sends what to whom, then for good. One pass is enough
for a spec without messages, unless its code or definitions speak of the variables of tasks.
"""

from collections.abc import Callable, Iterator, Sequence
from typing import Literal, cast

from msgspec.structs import replace

from accordant.diagnostics import Code, Diagnostics, Label, Source, Span
from accordant.syntax import parse, tree
from accordant.typecheck.claims import liveness_proofs, objects
from accordant.typecheck.claims.facts import fact
from accordant.typecheck.claims.scenarios import scenario
from accordant.typecheck.claims.temporal import check_handlers, check_history
from accordant.typecheck.code.handlers import role_handlers
from accordant.typecheck.code.routines import Routines
from accordant.typecheck.environment import clocks, groups, links, settings, thresholds
from accordant.typecheck.environment.byzantine import (
    check_speaks_of_correct_nodes,
    most_faulty,
    with_forgeries,
)
from accordant.typecheck.environment.channels import Traffic, handling, senders, tellers
from accordant.typecheck.environment.constants import assumption
from accordant.typecheck.environment.time_bounds import check_bounds
from accordant.typecheck.fragments import among
from accordant.typecheck.mode import Mode
from accordant.typecheck.names.declarations import Declarations, gather
from accordant.typecheck.names.imports import Resolved, check_captures, resolve
from accordant.typecheck.names.mentions import nodes
from accordant.typecheck.names.nesting import DEEPEST, HOPELESS, check_nesting
from accordant.typecheck.names.resolve import Types
from accordant.typecheck.names.suggestions import listing
from accordant.typecheck.names.symbols import Symbols
from accordant.typecheck.names.uses import Uses
from accordant.typecheck.rules.active_domain import with_guards
from accordant.typecheck.rules.finiteness import check_finiteness, uses_integers
from accordant.typecheck.rules.lengths import check_lengths
from accordant.typecheck.rules.neighbours import (
    check_formula_counting,
    check_initial_counting,
)
from accordant.typecheck.tasks.names import with_call_type
from accordant.typecheck.tasks.rules import check_declarations, check_fresh
from accordant.typecheck.tasks.whole import Rewrite
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.error_type import ERROR, broken
from accordant.typecheck.tree.types import (
    BOOL,
    EnumType,
    MapType,
    OpaqueType,
    OrderedType,
    QuorumType,
    RecordType,
    RoleType,
    SetType,
    Type,
    UnionType,
    has_default,
)
from accordant.typecheck.values.defaults import Defaults
from accordant.typecheck.values.expressions import Expressions
from accordant.typecheck.warnings.long_ranges import report_long_ranges
from accordant.typecheck.warnings.stalled_timers import report_stalled_timers
from accordant.typecheck.warnings.starvation import report_starvation
from accordant.typecheck.warnings.unused import report_unused

_DEFAULT_DELAY = (150, 300)
_VariableKind = Literal["durable", "volatile", "const", "ghost"]
_PropertyKind = Literal["safety", "invariant", "fact", "assume", "possible", "eventually"]


def check(
    protocol: tree.Protocol, source: Source, diagnostics: Diagnostics, known: Sequence[Source] = ()
) -> checked.Protocol | None:
    """Resolve the names and find the types of a spec.

    Every mistake is added to `diagnostics`; the result is None if there was one. Warnings are
    added too, and only where there is no mistake. Imported files among `known` are not read again.
    """
    return survey(protocol, source, diagnostics, known)[0]


def survey(
    protocol: tree.Protocol, source: Source, diagnostics: Diagnostics, known: Sequence[Source] = ()
) -> tuple[checked.Protocol | None, Declarations]:
    """Check a spec like `check`, and return its declarations too, with the uses of all names.

    They are there whatever the mistakes, as far as the checker could follow.
    """
    unresolved = Diagnostics()
    resolved = resolve(protocol, source, unresolved, known)
    protocol = with_call_type(resolved.protocol)
    too_large = Diagnostics()
    check_nesting(protocol, too_large, HOPELESS)
    check_lengths(protocol, too_large)
    try:
        if not too_large.has_errors:
            return _surveyed(protocol, source, diagnostics, unresolved, resolved)
    except RecursionError:
        check_nesting(protocol, too_large, DEEPEST)
        if not too_large.has_errors:
            raise
    unresolved.items += too_large.items
    return _surveyed(replace(protocol, declarations=()), source, diagnostics, unresolved, resolved)


def _surveyed(
    protocol: tree.Protocol,
    source: Source,
    diagnostics: Diagnostics,
    unresolved: Diagnostics,
    resolved: Resolved,
) -> tuple[checked.Protocol | None, Declarations]:
    final, result = _passes(protocol, source, postpone=True)
    if final.diagnostics.has_errors and (final.has_postponed or not final.is_first):
        # The errors to report are all those of the first pass that has any.
        final, result = _passes(protocol, source, postpone=False)
    check_captures(resolved, final.declarations, unresolved)
    found = unresolved if unresolved.has_errors else final.diagnostics  # others follow from these
    final.declarations.files = resolved.files
    result = replace(result, imports=tuple(resolved.files))
    if not found.has_errors:
        result = replace(result, integers=uses_integers(result))
        check_finiteness(with_guards(result), found)
        check_handlers(result, found)
        check_bounds(result, found)
        objects.check_marked(result, found)
        check_fresh(result, found)
    diagnostics.items.extend(found.sorted())
    if found.has_errors:
        return None, final.declarations
    diagnostics.items.extend(final.symbols.warnings.values())
    report_unused(result, final.declarations, diagnostics)
    report_stalled_timers(result, diagnostics)
    report_starvation(result, diagnostics)
    report_long_ranges(result, diagnostics)
    return result, final.declarations


def _passes(
    protocol: tree.Protocol, source: Source, *, postpone: bool
) -> tuple[_ProtocolCheck, checked.Protocol]:
    """Return the final pass and its result, or those of the first pass with an error."""
    final = _ProtocolCheck(protocol, source, None)
    result = final.run(postpone=postpone)
    # A handler is copied for each role that sends to it, and each copy may send something new.
    while final.symbols.shares_handlers and not final.diagnostics.has_errors:
        if final.symbols.traffic == final.channels:
            break
        final = _ProtocolCheck(protocol, source, final.symbols.traffic, is_complete=False)
        result = final.run(postpone=postpone)
    if final.symbols.is_provisional and not final.diagnostics.has_errors:
        final = _ProtocolCheck(protocol, source, final.symbols.traffic)
        result = final.run(result)
    return final, result


def loop_guesses(known: checked.Protocol) -> list[checked.Expression]:
    """Return `Rewrite.loop_guesses` for a checked spec. Few proofs need them, so it has none."""
    written = parse(known.source, Diagnostics()) if known.tasks else None
    if written is None:
        return []
    whole = with_call_type(resolve(written, known.source, Diagnostics(), known.imports).protocol)
    loops = (node for node in nodes(whole) if isinstance(node, tree.For))
    if not any(isinstance(part, tree.AwaitExpression) for loop in loops for part in nodes(loop)):
        return []
    final, _ = _passes(whole, known.source, postpone=True)
    return [*final.rewrite.loop_guesses()]


def uses_in(fragment: tree.Protocol, source: Source, known: Declarations) -> Uses:
    """Return what the names in a part of a spec refer to, without checking the rest anew.

    `fragment` has the declarations that are meant, of a role only the parts that are. All that they
    can refer to is taken from the spec as it was `known` before.
    """
    check = _ProtocolCheck(among(fragment, known.protocol), source, None)
    check.run()
    return check.declarations.uses


def vocabulary(
    protocol: tree.Protocol, known: checked.Protocol
) -> tuple[Symbols, Callable[[tree.PropertyDeclaration], checked.Property]]:
    """Return the symbols of a checked spec, and a function that checks one more property.

    Types, functions and definitions are those of `protocol`; all else is taken from `known`.
    """
    check = _ProtocolCheck(with_call_type(protocol), known.source, Traffic())
    symbols = check.symbols
    symbols.messages = {one.name: one for one in known.messages}
    symbols.requests = {one.name: one for one in known.requests}
    symbols.outputs = {one.name: one for one in known.outputs}
    symbols.questions = {one.name: one for one in known.questions}
    symbols.constants = {one.name: one for one in known.constants}
    symbols.ghosts = {one.name: one for one in (*known.constants, *known.ghosts) if not one.arity}
    symbols.claims = list(known.linearizables)
    for role in (*known.roles, *known.objects):
        symbols.variables[role.type.name] = {one.name: one for one in role.variables}
        symbols.timers[role.type.name] = {one.name: one for one in role.timers}
        symbols.states[role.type.name] = {one.name: one for one in role.states}
        if role.group is not None:
            symbols.groups[role.type.name] = role.group
    return symbols, check.claim


def _is_empty_map(value: tree.Expression | None, type_: Type) -> bool:
    """Whether an initial value is `{}` for a whole map, and not for each of its entries."""
    entry = type_
    while isinstance(entry, MapType):
        entry = entry.value
    empty = isinstance(value, tree.SetExpression) and not value.elements
    return empty and isinstance(type_, MapType) and not isinstance(entry, SetType)


class _ProtocolCheck:
    """One pass over a spec; `traffic` is what the pass before saw, if it found no mistake."""

    def __init__(
        self,
        protocol: tree.Protocol,
        source: Source,
        traffic: Traffic | None,
        *,
        is_complete: bool = True,
    ) -> None:
        self.protocol = protocol
        self.source = source
        self.diagnostics = Diagnostics()
        self.declarations: Declarations = gather(protocol, self.diagnostics)
        self.symbols = Symbols(
            self.declarations,
            Types(self.declarations, self.diagnostics),
            self.diagnostics,
            traffic is not None and is_complete,
            senders(self.declarations.roles()),
        )
        self.is_first = traffic is None
        self.has_postponed = False
        self.channels = Traffic() if traffic is None else traffic
        self.symbols.definition = self._definition
        self._routines = Routines(self.symbols)
        self.symbols.routine = self._routines.get
        self._defaults = Defaults(self.symbols)
        self.symbols.default = self._defaults.of_field
        self._definitions: dict[str, checked.Definition | None] = {}
        self._open: list[str] = []  # definitions whose bodies are being checked

    def claim(self, declaration: tree.PropertyDeclaration) -> checked.Property:
        """Check a property that need not be one of the spec's."""
        return self._property(declaration, {})

    def run(
        self, earlier: checked.Protocol | None = None, *, postpone: bool = False
    ) -> checked.Protocol:
        """Check everything; the result means something only if no error was recorded.

        The `earlier` pass has found the variables of tasks, which formulas can read. With
        `postpone`, a pass that another must follow leaves out the properties, which send nothing.
        """
        check_declarations(self.declarations, self.diagnostics)
        named = self._types()
        network = links.network(self.protocol, self.diagnostics)
        self._signatures(network)
        self._constants()
        sequential = [objects.plain(d, self.diagnostics) for d in self.declarations.objects()]
        for role in (*self.declarations.roles(), *sequential):
            self._role_parts(role)
        self.symbols.claims += objects.claims(self.symbols)
        ghosts = self._ghosts()
        if earlier is not None:
            self.symbols.ghosts |= {v.name: v for v in earlier.ghosts if v not in ghosts}
            self.symbols.tasks = earlier.tasks
            for known in earlier.roles:
                own = self.symbols.variables[known.type.name]
                own |= {v.name: v for v in known.variables if v.name not in own}
        parameters = self._parameters()
        quorums = self._quorums()
        byzantine = [most_faulty(self.symbols, d) for d in self.declarations.byzantine.values()]
        for declaration in self.declarations.names.values():
            if isinstance(declaration, tree.DefinitionDeclaration):
                self._definition(declaration, declaration.name.span)
        roles = [self._role(role) for role in self.declarations.roles()]
        self.rewrite = rewrite = Rewrite(self.symbols, roles)
        specifications = tuple(map(self._object, sequential))
        if postpone and not self.diagnostics.has_errors:
            self.has_postponed = self.symbols.is_provisional
        claims = dict[str, checked.Property]()
        for name, claim in self.declarations.properties.items():
            if claim.kind != "linearizable" and not self.has_postponed:
                claims[name] = self._property(claim, claims)
        properties = [*claims.values()]
        scenarios = [scenario(self.symbols, d) for d in self.declarations.scenarios.values()]
        defaults = self._defaults.finish()
        self._routines.finish()
        definitions = tuple(
            found
            for name in self.declarations.names
            if (found := self._definitions.get(name)) is not None
        )
        result = checked.Protocol(
            name=self.protocol.name.text,
            doc=self.protocol.doc,
            source=self.source,
            enums=tuple(t for t in named if isinstance(t, EnumType)),
            opaques=tuple(t for t in named if isinstance(t, OpaqueType)),
            ordereds=tuple(t for t in named if isinstance(t, OrderedType)),
            records=tuple(t for t in named if isinstance(t, RecordType)),
            messages=tuple(self.symbols.messages.values()),
            requests=tuple(self.symbols.requests.values()),
            outputs=tuple(self.symbols.outputs.values()),
            questions=tuple(self.symbols.questions.values()),
            parameters=parameters,
            quorums=quorums,
            facts=tuple(p for p in properties if p.kind == "fact"),
            definitions=definitions,
            ghosts=ghosts,
            roles=tuple(settings.with_questions(self.symbols, role) for role in rewrite.roles),
            properties=tuple(p for p in properties if p.kind not in ("fact", "assume")),
            docs=self._docs(),
            span=self.protocol.span,
            scenarios=tuple(found for found in scenarios if found is not None),
            byzantine=tuple(found for found in byzantine if found is not None),
            assumptions=tuple(p for p in properties if p.kind == "assume"),
            unions=tuple(t for t in named if isinstance(t, UnionType)),
            network=network,
            clocks=clocks.declared(self.protocol, self.diagnostics),
            constants=tuple(self.symbols.constants.values()),
            objects=specifications,
            linearizables=tuple(self.symbols.claims),
            defaults=defaults,
            previous=tuple(one.path for one in self.protocol.previous),
        )
        # Cycles would wait for the collector.
        del self.symbols.definition, self.symbols.routine, self.symbols.default
        return rewrite.added_to(result)

    # --- types and signatures ---

    def _types(self) -> list[Type]:
        return [
            self.symbols.types.named(declaration.name)
            for name, declaration in self.declarations.names.items()
            if self.symbols.types.is_type(name)
        ]

    def _docs(self) -> tuple[tuple[str, str], ...]:
        return tuple(
            (name, declaration.doc)
            for name, declaration in self.declarations.names.items()
            if declaration.doc is not None
            and isinstance(
                declaration,
                tree.EnumDeclaration
                | tree.OpaqueDeclaration
                | tree.OrderedDeclaration
                | tree.CounterDeclaration
                | tree.RecordDeclaration
                | tree.UnionDeclaration,
            )
        )

    def _role_types(self, names: list[str]) -> tuple[RoleType, ...]:
        return tuple(RoleType(name, self.declarations.names[name].span) for name in names)

    def _signatures(self, network: checked.Network | None) -> None:
        symbols = self.symbols
        roles = self.declarations.roles()
        requesters, telling = handling(roles, "request"), tellers(roles)
        for d in self.declarations.signatures("message"):
            fields = symbols.types.fields(d.fields, "a message", compound=True)
            name = d.name.text
            order, reliable = links.of_message(d, network, self.diagnostics)
            seen = self.channels.channels(name)
            channels = tuple(with_forgeries(symbols, self.protocol, name, one) for one in seen)
            symbols.messages[name] = checked.Message(
                name, fields, channels, d.doc, d.span, order, reliable
            )
        for d in self.declarations.signatures("request"):
            fields = symbols.types.fields(d.fields, "a request", compound=True)
            name = d.name.text
            handled_by = self._role_types(requesters.get(name, []))
            symbols.requests[name] = checked.Request(name, fields, handled_by, d.doc, d.span)
        for d in self.declarations.signatures("output"):
            fields = symbols.types.fields(d.fields, "an output", compound=True)
            name = d.name.text
            made_by = self._role_types(telling.get(name, []))
            symbols.outputs[name] = checked.Output(name, fields, made_by, d.doc, d.span, d.volatile)
        for d in self.declarations.signatures("ask"):
            fields = symbols.types.fields(d.fields, "a question", compound=False)
            result: Type = ERROR
            if d.result is not None:
                result = symbols.types.value(d.result, "an answer", collections=False)
            name = d.name.text
            setting = settings.declared(d, self.diagnostics)
            symbols.questions[name] = checked.Question(
                name, fields, result, d.doc, d.span, setting=setting
            )

    # --- variables, timers, states ---

    def _role_parts(self, role: tree.RoleDeclaration) -> None:
        name = role.name.text
        type_ = RoleType(name, role.span)
        if role.never_crashes and role.stops:
            self.diagnostics.error(
                Code.NEVER_CRASHES,
                f"{name} can't both never crash and stop when it crashes",
                role.name.span,
                "remove `never crashes`, or `stops`",
            )
        if role.group is not None:
            self.symbols.groups[name] = groups.declared_type(self.symbols, role.group)
        timers: dict[str, checked.Timer] = {}
        for timer in role.timers:
            fields = self.symbols.types.fields(timer.fields, "a timer", compound=False)
            delay, tuned = settings.delay(self.symbols, timer.delay or _DEFAULT_DELAY)
            if not 0 <= delay[0] <= delay[1]:
                self.diagnostics.error(
                    Code.BAD_DELAY,
                    f"`after {delay[0]} to {delay[1]}` is not a range of delays",
                    timer.span,
                    "both are milliseconds, and the minimum comes first",
                )
            timers.setdefault(
                timer.name.text,
                checked.Timer(timer.name.text, type_, fields, delay, timer.doc, timer.span, tuned),
            )
        self.symbols.timers[name] = timers
        states: dict[str, checked.State] = {}
        for state in role.states:
            states.setdefault(
                state.name.text, checked.State(state.name.text, state.doc, state.span)
            )
        self.symbols.states[name] = states
        variables: dict[str, checked.Variable] = {}
        for declaration in role.variables:
            variables.setdefault(declaration.name.text, self._variable(declaration, type_))
        self.symbols.variables[name] = variables

    def _variable(
        self, declaration: tree.VariableDeclaration, role: RoleType | None
    ) -> checked.Variable:
        type_ = self.symbols.types.variable(declaration)
        initial: checked.Expression | None = None
        if _is_empty_map(declaration.initial, type_):
            declaration = replace(declaration, initial=None)
        if declaration.kind == "const" and declaration.initial is not None:
            self.diagnostics.error(
                Code.BAD_INITIAL_VALUE,
                f"`{declaration.name.text}` is constant: its value is given when a node is created",
                declaration.initial.span,
                "leave the value out, or declare the variable without `const`",
            )
        elif declaration.initial is not None:
            value_type = type_
            while isinstance(value_type, MapType):  # the value of every key
                value_type = value_type.value
            place = Expressions(self.symbols, self.symbols.scope(None), Mode.INITIAL, role)
            initial = place.check(declaration.initial, value_type)
            check_initial_counting(declaration.name.text, initial, self.diagnostics)
        elif declaration.kind != "const" and not broken(type_) and not has_default(type_):
            of_each = " of every key" if isinstance(type_, MapType) else ""
            help = f"write `{declaration.name.text}: {type_} = …` with the value{of_each}"
            if isinstance(type_, RoleType | OpaqueType):  # no value of it is known beforehand
                help = f"write `{declaration.name.text}: option {type_}`, which begins as `none`"
            self.diagnostics.error(
                Code.NO_DEFAULT_VALUE,
                f"`{declaration.name.text}` needs an initial value: {type_} has no default",
                declaration.span,
                help,
            )
        group = None if role is None else self.symbols.groups.get(role.name)
        return checked.Variable(
            role,
            declaration.name.text,
            type_ if group is None else MapType(group, type_),
            cast("_VariableKind", declaration.kind),
            initial,
            declaration.doc,
            declaration.span,
            len(declaration.parameters),
            grouped=group is not None,
        )

    def _constants(self) -> None:
        for declaration in self.declarations.names.values():
            if isinstance(declaration, tree.VariableDeclaration) and declaration.kind == "const":
                variable = self._variable(declaration, None)
                self.symbols.constants[variable.name] = variable
                if not declaration.parameters:
                    self.symbols.ghosts[variable.name] = variable

    def _ghosts(self) -> tuple[checked.Variable, ...]:
        for declaration in self.declarations.names.values():
            if isinstance(declaration, tree.VariableDeclaration) and declaration.kind == "ghost":
                variable = self._variable(declaration, None)
                self.symbols.ghosts[variable.name] = variable
        return tuple(v for v in self.symbols.ghosts.values() if v.kind == "ghost")

    # --- numbers ---

    def _parameters(self) -> tuple[checked.ProtocolParameter, ...]:
        return tuple(
            checked.ProtocolParameter(
                d.name.text,
                None if d.assumption is None else thresholds.assumption(self.symbols, d.assumption),
                d.doc,
                d.span,
            )
            for d in self.declarations.names.values()
            if isinstance(d, tree.ParameterDeclaration)
        )

    def _quorums(self) -> tuple[checked.Quorum, ...]:
        found = []
        for d in self.declarations.names.values():
            if isinstance(d, tree.QuorumDeclaration):
                type_ = self.symbols.types.named(d.name)
                if isinstance(type_, QuorumType):
                    threshold = thresholds.threshold(self.symbols, d, type_.of)
                    found.append(checked.Quorum(type_, threshold, d.doc, d.span))
        return tuple(found)

    # --- formulas ---

    def _definition(
        self, declaration: tree.DefinitionDeclaration, use: Span
    ) -> checked.Definition | None:
        """Return a definition, checked when it is first asked for."""
        name = declaration.name.text
        if name in self._open:
            circle = [*self._open[self._open.index(name) :], name]
            self.diagnostics.error(
                Code.CIRCULAR_DEFINITION,
                f"`{name}` is defined recursively",
                use,
                " uses ".join(f"`{n}`" for n in circle) if len(circle) > 2 else None,
                (Label(declaration.name.span, "defined here"),),
            )
            return None
        if name in self._definitions:
            return self._definitions[name]
        self._open.append(name)
        scope = self.symbols.scope(None)
        parameters = tuple(
            scope.bind(
                p.name,
                self.symbols.types.resolve(p.type, "the parameters of a definition"),
                self.diagnostics,
            )
            for p in declaration.parameters
        )
        body = Expressions(self.symbols, scope, Mode.FORMULA, None).check(declaration.body, BOOL)
        check_formula_counting(body, self.diagnostics)
        self._open.pop()
        found = checked.Definition(
            name, parameters, body, declaration.doc, declaration.span, declaration.history
        )
        if found.history:
            check_history(found, self.diagnostics)
        self._definitions[name] = found
        return found

    def _property(
        self, declaration: tree.PropertyDeclaration, earlier: dict[str, checked.Property]
    ) -> checked.Property:
        proof: tuple[checked.ProofStep, ...] = ()
        if declaration.kind == "fact":
            body = fact(self.symbols, declaration.body)
        elif declaration.kind == "assume":
            body = assumption(self.symbols, declaration.body)
        else:
            scope = self.symbols.scope(None)
            steps = declaration.kind in ("safety", "invariant")
            place = Expressions(self.symbols, scope, Mode.FORMULA, None, steps=steps)
            body = place.check(declaration.body, BOOL)
            check_formula_counting(body, self.diagnostics)
            check_speaks_of_correct_nodes(self.symbols, body)
            proof = tuple(liveness_proofs.steps(place, body, declaration.proof, earlier))
        idle = tuple(self._idle(declaration))
        return checked.Property(
            cast("_PropertyKind", declaration.kind),
            declaration.name.text,
            body,
            declaration.doc,
            declaration.span,
            tuple(
                role
                for name in declaration.without
                if name not in idle and isinstance(role := self.symbols.types.role(name), RoleType)
            ),
            tuple(name.text for name in idle),
            declaration.stable,
            declaration.always,
            tuple(dict.fromkeys(name.text for name in declaration.fair if self._can_be_fair(name))),
            proof,
            tuple(word.span for word in declaration.on_demand),
        )

    def _can_be_fair(self, name: tree.Name) -> bool:
        """Whether a name is a request, or a question with few answers; report it if not."""
        if name.text not in self.symbols.questions:
            return self.symbols.request(name) is not None
        question = self.symbols.question(name)
        if question is None or question.result == BOOL or isinstance(question.result, EnumType):
            return True
        self.diagnostics.error(
            Code.TYPE_MISMATCH,
            f"`{name.text}` cannot be fair: its answer is neither a `bool` nor an enum",
            name.span,
            "a fair question gets each answer again and again; ask a `bool` question first",
        )
        return False

    def _idle(self, declaration: tree.PropertyDeclaration) -> Iterator[tree.Name]:
        """Yield the names of timers that an `eventually` does without, and `recover`."""
        for name in declaration.without if declaration.kind == "eventually" else ():
            owners = [role for role, own in self.symbols.timers.items() if name.text in own]
            if owners:
                self.declarations.note_part(name, owners[0], "timer")
            if owners or name.text == "recover":
                yield name

    # --- roles ---

    def _role(self, role: tree.RoleDeclaration) -> checked.Role:
        name = role.name.text
        type_ = RoleType(name, role.span)
        return checked.Role(
            type=type_,
            single=role.single,
            never_crashes=role.never_crashes,
            variables=tuple(self.symbols.variables[name].values()),
            timers=tuple(self.symbols.timers[name].values()),
            states=tuple(self.symbols.states[name].values()),
            initial_state=self._initial_state(role),
            state_durable=role.durable_state is not None,
            handlers=role_handlers(self.symbols, role, type_),
            doc=role.doc,
            span=role.span,
            stops=role.stops,
            service=role.service,
            bucket=role.is_bucket,
            group=self.symbols.groups.get(name),
        )

    def _object(self, declaration: tree.RoleDeclaration) -> checked.Role:
        mark = len(self.diagnostics.items)
        found = self._role(declaration)
        settings.check_shared(found, self.diagnostics)
        if len(self.diagnostics.items) == mark and not self._routines.failed:
            objects.check_operations(found, self.diagnostics)
        return found

    def _initial_state(self, role: tree.RoleDeclaration) -> str | None:
        """Return the initial state; report it if there is not exactly one."""
        initial = [state for state in role.states if state.initial]
        if role.durable_state is not None and not role.states:
            self.diagnostics.error(
                Code.BAD_STATE_DECLARATION,
                f"{role.name.text} declares no states that could be durable",
                role.durable_state,
                "a variable is made durable where it is declared: `durable x: T`",
            )
        if role.states and not initial:
            self.diagnostics.error(
                Code.BAD_STATE_DECLARATION,
                f"no state of {role.name.text} is the initial one",
                role.states[0].name.span,
                f"write `state {role.states[0].name.text} (initial)`",
            )
        for second in initial[1:]:
            self.diagnostics.error(
                Code.BAD_STATE_DECLARATION,
                f"{role.name.text} has a second initial state",
                second.name.span,
                f"only one of {listing(state.name.text for state in initial)} can be initial",
                (Label(initial[0].name.span, "the first is here"),),
            )
        return initial[0].name.text if initial else None
