"""Scenarios: who takes part, which step follows which, and what a name in them stands for.

A name that is not a node's stands for a value. It is bound where it is first written, at the type
that its place has, and means the same value from then on, in later steps and in the expectation.

A line about a call gives a step for each `await` of its operation. Steps with the same span are
thus alternatives, of which an execution takes one.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Literal, cast

from accordant.diagnostics import Code, Label, Span
from accordant.syntax import tree
from accordant.typecheck.environment import groups
from accordant.typecheck.environment.channels import handlers
from accordant.typecheck.mode import Mode
from accordant.typecheck.names.suggestions import listing, suggest_or_list
from accordant.typecheck.names.symbols import Symbols
from accordant.typecheck.rules.neighbours import (
    check_formula_counting,
    is_literal,
    with_named_literals,
)
from accordant.typecheck.tree import checked, terms
from accordant.typecheck.tree.error_type import ERROR, broken, failure
from accordant.typecheck.tree.types import (
    BOOL,
    EnumType,
    OptionType,
    RecordType,
    RoleType,
    TupleType,
    Type,
    UnionType,
    has_collection,
)
from accordant.typecheck.tree.walk import everything
from accordant.typecheck.values import keyword_arguments
from accordant.typecheck.values.expressions import Expressions
from accordant.typecheck.values.patterns import case_named

_LITERALS = (checked.IntValue, checked.BoolValue, checked.EnumValue, checked.Local)


def scenario(symbols: Symbols, declaration: tree.ScenarioDeclaration) -> checked.Scenario | None:
    """Return a scenario; None if it lacks what it can't be without."""
    place = Expressions(symbols, symbols.scope(None), Mode.FORMULA, None, expects=True)
    return _ScenarioCheck(symbols, declaration, place).run()


@dataclass(slots=True)
class _ScenarioCheck:
    symbols: Symbols
    declaration: tree.ScenarioDeclaration
    place: Expressions
    nodes: dict[str, checked.Binding] = field(default_factory=dict)
    values: list[checked.Binding] = field(default_factory=list)
    literals: list[checked.Expression] = field(default_factory=list)  # what some `values` equal

    def run(self) -> checked.Scenario | None:
        items = self.declaration.items
        first_step = next((i for i, x in enumerate(items) if not isinstance(x, tree.Instance)), 0)
        instances = [item for item in items if isinstance(item, tree.Instance)]
        for late in items[first_step:]:
            if isinstance(late, tree.Instance):
                self._error("`with` must come before the first step", late.span, "move it up")
        for instance in instances:
            for binder in instance.nodes:
                self._take_part(binder)
        parameters = self._parameters(instances)
        self._complete()
        constants = self._constants(instances)
        steps: list[checked.GivenStep | checked.OpenSteps] = []
        for item in items:
            match item:
                case tree.GivenStep(service=tree.Name()):
                    steps += self._calls(item)
                case tree.GivenStep():
                    step = self._step(item)
                    if step is not None:
                        steps.append(step)
                case tree.OpenSteps():
                    named = [self._node(name) for name in item.nodes]
                    nodes = tuple(node for node in named if node is not None)
                    steps.append(checked.OpenSteps(nodes or tuple(self.nodes.values()), item.span))
                case tree.Instance() | tree.Expected():
                    pass
        expectation = self._expectation()
        if expectation is None:
            return None
        return checked.Scenario(
            self.declaration.name.text,
            tuple(self.nodes.values()),
            tuple(self.values),
            parameters,
            tuple(steps),
            expectation,
            self.declaration.doc,
            self.declaration.name.span,
            self.declaration.items[-1].span,
            constants,
        )

    def _error(
        self, message: str, span: Span, help_: str | None = None, labels: tuple[Label, ...] = ()
    ) -> None:
        self.symbols.diagnostics.error(Code.BAD_SCENARIO, message, span, help_, labels)

    # --- who takes part ---

    def _take_part(self, binder: tree.Binder) -> None:
        role: Type = ERROR
        if isinstance(binder.type, tree.NamedType):
            role = self.symbols.types.role(binder.type.name) or ERROR
        else:
            self._error("`with` names nodes", binder.type.span, "write `with a, b: Role`")
        for name in binder.names:
            self.nodes[name.text] = self.place.scope.bind(name, role, self.symbols.diagnostics)

    def _parameters(self, instances: list[tree.Instance]) -> tuple[tuple[str, int], ...]:
        declared = {
            name: d
            for name, d in self.symbols.declarations.names.items()
            if isinstance(d, tree.ParameterDeclaration)
        }
        given: dict[str, int] = {}
        uses = self.symbols.declarations.uses
        for name, value in (pair for instance in instances for pair in instance.parameters):
            self.symbols.declarations.note(name)
            if name.text not in declared:
                uses.unknown(name, declared)
                help_ = suggest_or_list(name.text, declared, "parameters")
                message = f"there is no parameter `{name.text}`"
                self.symbols.diagnostics.error(Code.UNKNOWN_NAME, message, name.span, help_)
            elif name.text in given:
                self._error(f"`{name.text}` has a value already", name.span, "remove one of them")
            given.setdefault(name.text, value)
        for name_, declaration in declared.items():
            if name_ not in given:
                self._error(
                    f"the scenario gives no value for `{name_}`",
                    self.declaration.name.span,
                    f"write `with {name_} = 1`, or another number",
                    (Label(declaration.name.span, "declared here"),),
                )
        return tuple((name, given.get(name, 0)) for name in declared)

    def _constants(
        self, instances: list[tree.Instance]
    ) -> tuple[tuple[checked.Read, checked.Expression], ...]:
        found: dict[tuple[int, str], tuple[checked.Read, checked.Expression]] = {}
        for item in (item for instance in instances for item in instance.constants):
            read, written = self.place.infer(item.constant), item.constant.span
            if broken(read.type):
                continue
            if not (
                isinstance(read, checked.Read)
                and isinstance(read.node, checked.Local)
                and read.variable.kind == "const"
            ):
                help_ = "`with` sets only what a role declares with `const`"
                self._error(f"`{written.text}` is not a constant of a node", written, help_)
                continue
            value = self.place.check(item.value, read.type)
            key = read.node.binding.number, read.variable.name
            if key in found:
                self._error(f"`{written.text}` has a value already", written, "remove one of them")
            elif isinstance(value, _LITERALS):
                found[key] = read, value
            elif not broken(value.type):
                self._error(
                    "`with` sets a constant to an integer, a Boolean, an enum's value or a node",
                    item.value.span,
                    f"add `{item.span.text}` to `expect` instead",
                )
        return tuple(found.values())

    def _complete(self) -> None:
        """Report roles without nodes. The node of a single role is there under the role's name."""
        for role in self.symbols.declarations.roles():
            type_ = RoleType(role.name.text, role.span)
            own = [binding for binding in self.nodes.values() if binding.type == type_]
            if role.single and not own:
                name = role.name.text
                self.nodes[name] = self.place.scope.define(name, type_, role.name.span)
            elif role.single and len(own) > 1:
                self._error(
                    f"{type_} is a `single` role",
                    own[1].span,
                    "name one at most",
                    (Label(role.name.span, "declared `single`"),),
                )
            elif not own and not any(broken(binding.type) for binding in self.nodes.values()):
                self._error(
                    f"no {type_} is in the scenario",
                    self.declaration.name.span,
                    f"write `with {role.name.text[0].lower()}: {type_}`; a scenario names all the "
                    "nodes that there are",
                    (Label(role.name.span, "declared here"),),
                )

    def _node(self, name: tree.Name) -> checked.Binding | None:
        found = self.nodes.get(name.text)
        if found is not None:
            self.symbols.declarations.uses.note(name, found.span)
        else:
            self.symbols.declarations.uses.unknown(name, self.nodes)
            self.symbols.diagnostics.error(
                Code.UNKNOWN_NAME,
                f"no node `{name.text}` is in the scenario",
                name.span,
                suggest_or_list(name.text, self.nodes, "nodes")
                if self.nodes
                else f"write `with {name.text}: Role` before the first step",
            )
        return found

    # --- steps ---

    def _step(self, item: tree.GivenStep) -> checked.GivenStep | None:
        node = self._node(item.node)
        sender = None if item.sender is None else self._node(item.sender)
        role = ERROR if node is None else node.type
        if item.event is None:
            if isinstance(role, RoleType):
                self._require_event(item, role)
            word = cast("Literal['start', 'recover', 'crash']", item.kind)
            return None if node is None else checked.GivenStep(node, word, (), None, item.span)
        event: checked.Message | checked.Request | checked.Timer | None
        public = self.symbols.call_requests.get(f"{role}.{item.event.name.text}")
        match item.kind:
            case "message" | "forge":
                event = self.symbols.message(item.event.name)
            case "request" if public is not None and node is not None:
                self.symbols.declarations.note_call(
                    tree.Name(str(role), item.node.span), item.event.name
                )
                return checked.GivenStep(
                    node, public, self._values(item.event, public), None, item.span
                )
            case "request":
                event = self.symbols.request(item.event.name)
            case _:
                event = None
                if isinstance(role, RoleType):
                    event = self.symbols.timer(role, item.event.name)
        if event is None or node is None:
            for argument in item.event.arguments:
                self._value(argument, ERROR)
            return None
        forged = item.kind == "forge"
        if isinstance(role, RoleType) and forged:
            self._require_faults(item, event, role)
        elif isinstance(role, RoleType):
            self._require_handler(item, event, role, sender)
        values = self._values(item.event, event)
        return checked.GivenStep(node, event, values, sender, item.span, forged)

    def _calls(self, item: tree.GivenStep) -> list[checked.GivenStep]:
        """Return `n: S.f(a) runs`, or another event of a call, for each `await` that it can be."""
        assert item.service is not None
        assert item.event is not None
        symbols, node = self.symbols, self._node(item.node)
        sites = [] if node is None else self._sites(item, node)
        if node is None or not sites:
            return []
        call = sites[0]
        if item.kind not in (events := _events(call)):
            help_ = f"end the line with one of {listing(events)}"
            self._error(f"`{item.kind}` is no event of this call", item.span, help_)
            return []
        fields = symbols.call_requests[call.unknown].fields[call.keys :]
        given = () if item.group is None else (item.group,)
        if not groups.are_counted_right(self.place, call.service, len(given), item.service.span):
            return []
        group = [None if _is_any(one) else self._value(one, fields[0].type) for one in given]
        label = f"{item.service.text}.{item.event.name.text}"
        signature = checked.Request(label, fields[len(group) :], (), None, call.span)
        arguments = (*group, *self._values(item.event, signature))
        at = node if item.kind in ("answered", "unknown") else self._node(item.service)
        if at is None:
            return []
        caller = checked.Local(node, item.span)
        steps = []
        for site in sites:
            request, keys = symbols.call_requests[_events(site)[item.kind]], (None,) * site.keys
            first = {"runs": (caller, *keys), "delayed": (None, caller, *keys), "lands": (None,)}
            values = (*first.get(item.kind, keys), *arguments)
            values += (None,) * (len(request.fields) - len(values))
            steps.append(checked.GivenStep(at, request, values, None, item.span))
        return steps

    def _sites(self, item: tree.GivenStep, node: checked.Binding) -> list[checked.CallSite]:
        """Return each `await` of the operation that a step names, or the one called `f_2`."""
        assert item.service is not None
        assert item.event is not None
        label, symbols = f"{item.service.text}.{item.event.name.text}", self.symbols
        symbols.declarations.note_call(item.service, item.event.name)
        own = [call for call in symbols.calls if call.role == str(node.type)]
        sites = [call for call in own if f"{call.service}.{call.operation}" == label]
        sites = sites or [call for call in own if call.label == label]
        if not sites and not symbols.diagnostics.has_errors:
            labels = [call.label for call in own]
            help_ = f"its calls are {listing(labels)}" if own else "name the node that calls"
            self._error(f"no task of {node.type} awaits {label}", item.span, help_)
        return sites

    def _require_faults(
        self,
        item: tree.GivenStep,
        event: checked.Message | checked.Request | checked.Timer,
        role: RoleType,
    ) -> None:
        """Report a forged message of a role that has no faulty nodes, or never sends such."""
        if role.name not in self.symbols.declarations.byzantine:
            self._error(
                f"no {role} is ever faulty",
                item.span,
                f"declare it: `byzantine at most f of {role}`",
            )
        elif role.name not in self.symbols.senders.get(event.name, []):
            self._error(
                f"no {role} sends `{event.name}`, so a faulty one can't either",
                item.span,
                "a faulty node sends what its role can send, with any values",
                (Label(event.span, "declared here"),),
            )

    def _require_event(self, item: tree.GivenStep, role: RoleType) -> None:
        """Report a start, recovery or crash that is no step of the role."""
        declaration = self.symbols.declarations.names[role.name]
        assert isinstance(declaration, tree.RoleDeclaration)
        label = (Label(declaration.name.span, "declared here"),)
        if item.kind == "crash":
            if declaration.never_crashes:
                self._error(f"{role} never crashes", item.span, "remove the step", label)
        elif not any(own.event.kind in (item.kind, "every") for own, _ in handlers(declaration)):
            self._error(
                f"{role} has no handler `on {item.kind}`, so this is not a step",
                item.span,
                "remove it: the node is up without it",
                label,
            )

    def _require_handler(
        self,
        item: tree.GivenStep,
        event: checked.Message | checked.Request | checked.Timer,
        role: RoleType,
        sender: checked.Binding | None,
    ) -> None:
        declaration = self.symbols.declarations.names[role.name]
        assert isinstance(declaration, tree.RoleDeclaration)
        if item.kind == "timeout" and all(t.name.text != event.name for t in declaration.timers):
            return  # of `every` or `sleep`
        if not any(
            handler.event.kind == item.kind
            and handler.event.name is not None
            and handler.event.name.text == event.name
            for handler, _ in handlers(declaration)
        ):
            word = "" if item.kind == "message" else f"{item.kind} "
            self._error(
                f"no handler of {role} takes {word}`{event.name}`",
                item.span,
                f"write `on {word}{event.name}(…)` in {role}, or remove the step",
                (Label(event.span, "declared here"),),
            )
        elif sender is not None and self.symbols.channels_known:
            assert isinstance(event, checked.Message)
            if not broken(sender.type) and not any(
                channel.sender == sender.type and channel.receiver == role
                for channel in event.channels
            ):
                ways = listing(f"{c.sender} to {c.receiver}" for c in event.channels)
                self._error(
                    f"no {sender.type} sends `{event.name}` to {role}",
                    item.span,
                    f"it travels from {ways}" if ways else None,
                    (Label(event.span, "declared here"),),
                )

    def _values(
        self, written: tree.Message, event: checked.Message | checked.Request | checked.Timer
    ) -> tuple[checked.Expression | None, ...]:
        if not written.arguments:
            return (None,) * len(event.fields)
        parameters = tuple((f.name, f.type) for f in event.fields)
        arguments = keyword_arguments.in_order(
            self.place, event.name, parameters, written.arguments, written.span, compares=False
        )
        if arguments is None:
            return (None,) * len(event.fields)
        if len(arguments) != len(event.fields):
            self.place.wrong_count(event.name, parameters, len(arguments), written.span, event.span)
            for argument in arguments:
                self._value(argument, ERROR)
            return (None,) * len(event.fields)
        return tuple(
            None
            if _is_any(argument)
            else self._field(argument, declared.name, declared.type, event.name, event.span)
            for argument, declared in zip(arguments, event.fields, strict=True)
        )

    def _value(self, node: tree.Expression, type_: Type) -> checked.Expression:
        """Return what is written for a value of `type_`; a name not known yet is bound to it."""
        if isinstance(node, tree.CallExpression):
            name = node.function
            made = case_named(type_, name.text) if isinstance(type_, UnionType) else type_
            if isinstance(made, RecordType) and made.name == name.text:
                ordered = keyword_arguments.in_order(
                    self.place, made.name, made.fields, node.arguments, node.span, compares=False
                )
                if ordered is None:
                    return failure(node.span)
                node = tree.CallExpression(name, ordered, node.span, node.node)
        match node:
            case tree.NameExpression(name=name) if name.text == "_":
                return checked.Local(self.place.scope.anonymous("_", type_, name.span), node.span)
            case tree.NameExpression(name=name) if self._is_new(name.text):
                if isinstance(type_, OptionType):
                    return self.place.error(
                        Code.BAD_SCENARIO,
                        f"`{name.text}` stands for a value, and this is an option",
                        node.span,
                        f"write `some {name.text}`, `none` or `_`",
                    )
                if isinstance(type_, EnumType):
                    return self.place.error(
                        Code.UNKNOWN_NAME,
                        f"{type_} has no value `{name.text}`",
                        node.span,
                        suggest_or_list(name.text, type_.members, "values"),
                    )
                binding = self.place.scope.bind(name, type_, self.symbols.diagnostics)
                self.values.append(binding)
                return checked.Local(binding, node.span)
            case tree.SomeExpression(content=content) if isinstance(type_, OptionType):
                return checked.SomeValue(type_, self._value(content, type_.content), node.span)
            case tree.TupleExpression(parts=parts) if isinstance(type_, TupleType) and len(
                parts
            ) == len(type_.parts):
                inner = tuple(self._value(p, t) for p, t in zip(parts, type_.parts, strict=True))
                return checked.TupleValue(type_, inner, node.span)
            case tree.TupleExpression(parts=parts) | tree.CallExpression(arguments=parts) if (
                isinstance(type_, RecordType)
                and (isinstance(node, tree.TupleExpression) or node.function.text == type_.name)
                and len(parts) == len(type_.fields)
            ):
                if isinstance(node, tree.CallExpression):
                    self.symbols.declarations.note(node.function)
                return checked.RecordValue(type_, self._fields(parts, type_), node.span)
            case tree.CallExpression(function=name, arguments=parts, node=None) if (
                isinstance(type_, UnionType)
                and (case := case_named(type_, name.text)) is not None
                and len(parts) == len(case.fields)
            ):
                self.symbols.declarations.note_part(name, type_.name)
                return checked.UnionValue(type_, case, self._fields(parts, case), node.span)
            case (
                tree.NameExpression()
                | tree.NoneLiteral()
                | tree.BoolLiteral()
                | tree.IntLiteral()
                | tree.UnaryExpression(operator="-", operand=tree.IntLiteral())
            ):
                return failure(node.span) if broken(type_) else self._fixed(node, type_)
            case _ if broken(type_):
                return failure(node.span)
            case _:
                return self.place.error(
                    Code.BAD_SCENARIO,
                    f"this is not a value of type {type_} that a step can name",
                    node.span,
                    "write a name, which stands for some value, or `_` for any",
                )

    def _fields(
        self, nodes: Sequence[tree.Expression], record: RecordType
    ) -> tuple[checked.Expression, ...]:
        """Return what is written for the fields of a record, or of a union's case."""
        return tuple(
            self._field(node, name, type_, record.name, record.span)
            for node, (name, type_) in zip(nodes, record.fields, strict=True)
        )

    def _field(
        self, node: tree.Expression, name: str, type_: Type, owner: str, declared: Span
    ) -> checked.Expression:
        """Like `_value`, but an error names the field, and what it belongs to."""
        with self.place.in_field(name, owner, declared, also=Code.BAD_SCENARIO):
            return self._value(node, type_)

    def _fixed(self, node: tree.Expression, type_: Type) -> checked.Expression:
        """Return a literal, a constant or a known name, if the model has a term for it."""
        value = self.place.check(node, type_)
        inner = value.content if isinstance(value, checked.SomeValue) else value
        plain = isinstance(inner, checked.Local | checked.NoneValue) or not has_collection(
            inner.type
        )
        if plain and not any(isinstance(part, checked.Neighbour) for part in everything(value)):
            return value
        expected = (one.what for one in self.declaration.items if isinstance(one, tree.Expected))
        if is_literal(value) and not any(isinstance(what, tree.Name) for what in expected):
            name = checked.Local(self.place.scope.anonymous("value", type_, node.span), node.span)
            self.values.append(name.binding)
            self.literals.append(terms.equals(name, value))
            return name
        return self.place.error(
            Code.BAD_SCENARIO,
            f"this is not a value of type {type_} that a step can name",
            node.span,
            f"write a name such as `x`, and add `x = {node.span.text}` to `expect`",
        )

    def _is_new(self, name: str) -> bool:
        members = self.symbols.declarations.members
        if isinstance(self.symbols.declarations.names.get(name), tree.FunctionDeclaration):
            return False
        return name != "zero" and name not in members and self.place.scope.find(name) is None

    # --- what is expected ---

    def _expectation(self) -> checked.Expression | str | None:
        """Return what holds at the end, or the name of the property that does not."""
        items = self.declaration.items
        expected = [item for item in items if isinstance(item, tree.Expected)]
        if not expected:
            self._error(
                "the scenario has no `expect` line",
                self.declaration.name.span,
                "end it with `expect e`, where `e` is a formula, or `expect violation of p`",
            )
            return None
        if expected[0] is not items[-1]:
            help_ = "put the steps before it, and join the expectations with `and`"
            self._error("`expect` is the last line of a scenario", expected[0].span, help_)
        what = expected[0].what
        if isinstance(what, tree.Name):
            return self._violated(what)
        formula = with_named_literals(self.place.scope, self.place.check(what, BOOL))
        check_formula_counting(formula, self.symbols.diagnostics)
        return terms.all_of((*self.literals, formula), formula.span) if self.literals else formula

    def _violated(self, name: tree.Name) -> str:
        known = {
            property_: d
            for property_, d in self.symbols.declarations.properties.items()
            if d.kind in ("safety", "invariant", "linearizable")
        }
        if name.text not in known:
            self.symbols.declarations.uses.unknown(name, known)
            other = self.symbols.declarations.properties.get(name.text)
            self.symbols.diagnostics.error(
                Code.UNKNOWN_NAME,
                f"there is no safety property or invariant `{name.text}`",
                name.span,
                suggest_or_list(name.text, known, "properties"),
                () if other is None else (Label(other.name.span, f"this is a `{other.kind}`"),),
            )
        else:
            self.symbols.declarations.uses.note(name, known[name.text].name.span)
        return name.text


def _events(call: checked.CallSite) -> dict[str, str]:
    """Return the requests that stand for the events of a call, by the words of a scenario."""
    events = {"runs": call.runs, "answered": call.answered, "unknown": call.unknown}
    if call.delayed and call.lands:
        events |= {"delayed": call.delayed, "lands": call.lands}
    return events


def _is_any(node: tree.Expression) -> bool:
    return isinstance(node, tree.NameExpression) and node.name.text == "_"
