"""Role classes: state, construction, dispatch, and the methods of the handlers."""

from accordant.emit.code.effects import durability
from accordant.emit.code.expressions import Expressions
from accordant.emit.code.frame import Lines
from accordant.emit.code.handlers import HandlerWriter, rendered
from accordant.emit.code.routines import methods
from accordant.emit.code.traits import has_question
from accordant.emit.data import types
from accordant.emit.data.durable_lists import holds_lists
from accordant.emit.data.durable_sets import holds_sets
from accordant.emit.data.opaque import check_opaques
from accordant.emit.data.values import accepted_constant
from accordant.emit.indexing.indexes import Indexes
from accordant.emit.python.text import comment, comments, declared_at, docstring, literal
from accordant.emit.scopes import Names
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.types import ListType, MapType, OpaqueType, OptionType, SetType, Type


class RoleWriter:
    """Writes the class of one role.

    `place` names the file of the spec in comments.
    """

    def __init__(
        self, protocol: checked.Protocol, role: checked.Role, names: Names, place: str
    ) -> None:
        self.protocol = protocol
        self.role = role
        self.names = names
        self.place = place
        self.variables = [v for v in role.variables if v.kind != "ghost"]
        kept = durability(protocol, role)
        self.sets = [v for v in self.variables if kept.keeps(v) and holds_sets(v)]
        self.lists = [v for v in self.variables if kept.keeps(v) and holds_lists(v)]
        self._entries: dict[str, Type] = {}
        self.handlers = HandlerWriter(protocol, role, names, place)

    def state(self) -> list[str]:
        """Return the lines of the class as far as its constructor."""
        doc = self.role.doc or f"A node of the role {self.role.type.name}."
        return [
            comment(declared_at(self.role.span, self.protocol.source, self.place)),
            f"class {self.names.role(self.role.type)}:",
            *docstring(doc, "    "),
            "",
            f"    ROLE: ClassVar[str] = {literal(self.role.type.name)}",
            *self.table(),
            *self.slots(),
            "",
            *self.constructor(),
            *(line for variable in self.variables for line in self.list_property(variable)),
        ]

    def write(self, events: bool = True) -> list[str]:
        """Return the lines of the class; without `events`, it takes only requests."""
        lines = self.state()
        every = self.step, self.deliver, self.request, self.timeout, self.start, self.recover
        for method in every if events else (self.request,):
            lines += ["", *method()]
        for handler in self.role.handlers:
            lines += ["", *self.handlers.write(handler)]
        if events and self.role.service:
            lines += self.operations()
        else:
            lines += methods(self.handlers)
        if any("self._pick(" in line for line in lines):
            lines += ["", "    def _pick(self, choices: _Sequence[_V]) -> _V:"]
            lines += docstring("Return what a `pick` takes. The simulator tries others.", " " * 8)
            lines += ["        return choices[0]"]
        return lines

    def operations(self) -> list[str]:
        """Return the routines of a service, and its indexes if it has any or reads `now`."""
        indexes = self.handlers.indexes = Indexes(self.role, self.names, self.handlers.expressions)
        lines = methods(self.handlers)
        if indexes.searches or any(map(self.handlers.reads_clock, self.role.handlers)):
            lines += indexes.members()
        return lines

    # --- state ---

    def attributes(self) -> list[tuple[str, str]]:
        """Return the spec's name and the attribute of each variable, the state first."""
        state = [("state", "state")] if self.role.states else []
        return state + [
            (v.name, self.names.variable(self.role.type, v.name)) for v in self.variables
        ]

    def table(self) -> list[str]:
        """Return the table of variables, and the names of any public operations."""
        entries = ", ".join(f"{literal(name)}: {literal(a)}" for name, a in self.attributes())
        lines = [f"    VARIABLES: ClassVar[Mapping[str, str]] = {{{entries}}}"]
        own = (one for one in self.protocol.public if one.service == self.role.type.name)
        if public := [literal(one.operation) for one in own]:
            listed = ", ".join(public) + "," * (len(public) == 1)
            lines.append(f"    PUBLIC: ClassVar[tuple[str, ...]] = ({listed})")
        return lines

    def slots(self) -> list[str]:
        """Return the slots."""
        attributes = ["id", "cluster"]
        for name, attribute in self.attributes():
            buffer = self.names.buffers.get((self.role.type.name, name))
            attributes += [attribute] if buffer is None else [buffer.items, buffer.whole]
        attributes += ["_sets"] if self.sets else []
        attributes += ["_lists"] if self.lists else []
        return [f"    __slots__ = ({', '.join(literal(a) for a in attributes)})"]

    def constructor(self) -> list[str]:
        """Return `__init__`: the initial state, then what was made durable before."""
        constants = [v for v in self.variables if v.kind == "const"]
        parameters = ["self", "id: NodeId", "cluster: Cluster", "durable: Iterable[Write] = ()"]
        if constants:
            parameters.append("*")
        for variable in constants:
            name = self.names.variable(self.role.type, variable.name)
            parameters.append(f"{name}: {types.fixed(variable.type, self.names)}")
        lines = [f"    def __init__({', '.join(parameters)}) -> None:"]
        body = Lines()
        body.add("self.id = id")
        body.add("self.cluster = cluster")
        initial = self.role.initial_state
        if initial is not None:
            state = self.names.state(self.role.type, initial)
            body.add(f"self.state: {self.names.states(self.role.type)} = {state}")
        expressions = self.handlers.expressions()
        for variable in self.variables:
            if variable.doc is not None:
                for line in comments(variable.doc, " " * 8):
                    body.add(line.strip())
            name = self.names.variable(self.role.type, variable.name)
            if variable.kind == "const":
                if (value := accepted_constant(name, variable.type, self.names)) != name:
                    body.add(f"{name} = {value}")
                check_opaques(body, self.names, variable.type, name, variable.name)
                body.add(f"self.{name} = {name}")
                continue
            if self.names.buffer(variable) is None:
                name += f": {types.stored(variable.type, self.names)}"
            body.add(f"self.{name} = {self.initial(variable, expressions)}")
        self.restore(body)
        return lines + rendered(body, 8)

    def list_property(self, variable: checked.Variable) -> list[str]:
        """Return the property that presents a list as a tuple, if it is appended to in place."""
        buffer = self.names.buffer(variable)
        if buffer is None:
            return []
        name = self.names.variable(self.role.type, variable.name)
        type_, items, whole = types.fixed(variable.type, self.names), buffer.items, buffer.whole
        assert isinstance(variable.type, ListType)
        return [
            "",
            f"    {items}: list[{types.fixed(variable.type.element, self.names)}]",
            f"    {whole}: {type_} | None",
            "",
            "    @property",
            f"    def {name}(self) -> {type_}:",
            '        """The list as a tuple, which is made at most once after each append."""',
            f"        if self.{whole} is None:",
            f"            self.{whole} = tuple(self.{items})",
            f"        return self.{whole}",
            "",
            f"    @{name}.setter",
            f"    def {name}(self, items: {type_}) -> None:",
            f"        self.{items} = list(items)",
            f"        self.{whole} = items",
        ]

    def initial(self, variable: checked.Variable, expressions: Expressions) -> str:
        """Return the value that a variable begins with."""
        if isinstance(variable.type, MapType):
            return "{}"
        value = expressions.entry_default(variable)
        assert value is not None, f"{variable.name} has no initial value"
        return value

    def restore(self, body: Lines) -> None:
        """Take over what was durable, in the order in which it was written."""
        keyword = "if"
        writes, default = "durable", self.handlers.expressions().fixed_default
        for variables, attribute, class_ in (
            (self.sets, "self._sets", "_DurableSets"),
            (self.lists, "self._lists", "_DurableLists"),
        ):
            if variables:
                initial = ", ".join(f"{literal(v.name)}: {default(v)}" for v in variables)
                body.add(f"{attribute} = {class_}({{{initial}}})")
                writes = f"{attribute}.restore({writes})"
        body.add(f"for write in {writes}:")
        body.depth += 1
        kept = durability(self.protocol, self.role)
        durable = [v for v in self.variables if kept.keeps(v)]
        if self.role.states and kept.state:
            body.add('if write.variable == "state":')
            body.items.append(
                (
                    body.depth + 1,
                    f"self.state = cast({self.names.states(self.role.type)}, write.value)",
                )
            )
            keyword = "elif"
        for variable in durable:
            body.add(f"{keyword} write.variable == {literal(variable.name)}:")
            body.depth += 1
            self.restore_variable(variable, body)
            body.depth -= 1
            keyword = "elif"
        error = 'raise ValueError(f"{self.ROLE} has no durable variable {write.variable}")'
        if keyword == "if":
            body.add(error)
        else:
            body.add("else:")
            body.items.append((body.depth + 1, error))

    def restore_variable(self, variable: checked.Variable, body: Lines) -> None:
        """Assign a durable write to the variable or its entry."""
        place = f"self.{self.names.variable(self.role.type, variable.name)}"
        type_: Type = variable.type
        index = 0
        while isinstance(type_, MapType):
            key = self.cast(type_.key, f"write.keys[{index}]")
            index += 1
            type_ = type_.value
            if isinstance(type_, MapType):
                entries = f"entries_{index}" if index > 1 else "entries"
                if self._entries.setdefault(entries, type_) != type_:  # a name has one type
                    entries = f"_{entries}_of_{self.names.variable(self.role.type, variable.name)}"
                body.add(f"{entries} = {place}.setdefault({key}, {{}})")
                place = entries
            else:
                place += f"[{key}]"
        value = self.cast(type_, "write.value")
        body.add(f"{place} = set({value})" if isinstance(type_, SetType) else f"{place} = {value}")

    def cast(self, type_: Type, value: str) -> str:
        """Return a stored value with its type; any object may be an opaque value."""
        content = type_.content if isinstance(type_, OptionType) else type_
        if isinstance(content, OpaqueType):
            return value
        return f"cast({types.fixed(type_, self.names)}, {value})"

    # --- dispatch ---

    def method(self, name: str, parameters: str, doc: str, body: Lines) -> list[str]:
        """Return a method for events; `parameters` are those that describe the event."""
        clock = "" if self.protocol.clocks is None else ", *, now: int"
        head = (
            f"def {name}(self{parameters}, answers: Answers = NO_ANSWERS{clock}) -> Effects | None:"
        )
        return [f"    {head}", *docstring(doc, " " * 8), *rendered(body, 8)]

    def step(self) -> list[str]:
        """Return `step`, which takes any event."""
        body = Lines()
        rest = "answers" if self.protocol.clocks is None else "answers, now=now"
        for event, call in (
            ("Delivered", f"self.deliver(event.message, event.sender, {rest})"),
            ("Requested", f"self.request(event.request, {rest})"),
            ("TimedOut", f"self.timeout(event.timer, {rest})"),
            ("Started", f"self.start({rest})"),
        ):
            body.guard(f"isinstance(event, {event})", call)
        body.add(f"return self.recover({rest})")
        return self.method(
            "step",
            ", event: Event",
            "Take one step; None if the event is ignored as things are, and nothing has changed.",
            body,
        )

    def deliver(self) -> list[str]:
        """Return `deliver`."""
        body = Lines()
        by_class: dict[str, list[str]] = {}
        for handler in self.role.handlers:
            if isinstance(handler.event, checked.MessageEvent):
                class_ = self.names.signature(handler.event.message)
                by_class.setdefault(class_, []).append(self.call(handler, "message, sender"))
        self.by_class("message", by_class, body)
        return self.method(
            "deliver",
            ", message: Message, sender: NodeId",
            "Take the step for a message.",
            body,
        )

    def request(self) -> list[str]:
        """Return `request`."""
        body = Lines()
        by_class: dict[str, list[str]] = {}
        for handler in self.role.handlers:
            if isinstance(handler.event, checked.RequestEvent):
                class_ = self.names.signature(handler.event.request)
                by_class.setdefault(class_, []).append(self.call(handler, "request"))
        self.by_class("request", by_class, body)
        return self.method(
            "request",
            ", request: Request",
            "Take the step for a client's request.",
            body,
        )

    def timeout(self) -> list[str]:
        """Return `timeout`."""
        body = Lines()
        by_class: dict[str, list[str]] = {}
        for handler in self.role.handlers:
            if isinstance(handler.event, checked.TimeoutEvent):
                class_ = self.names.timer(handler.event.timer)
                by_class.setdefault(class_, []).append(self.call(handler, "timer"))
        self.by_class("timer", by_class, body)
        return self.method(
            "timeout",
            ", timer: Timer",
            "Take the step for a timer that has run out.",
            body,
        )

    def start(self) -> list[str]:
        """Return `start`."""
        return self.without_data("start", checked.StartEvent, "Take the node's first step.")

    def recover(self) -> list[str]:
        """Return `recover`."""
        doc = "Take the first step after a crash."
        return self.without_data("recover", checked.RecoverEvent, doc)

    def without_data(self, name: str, event: type, doc: str) -> list[str]:
        """Return a method for an event that carries nothing."""
        body = Lines()
        handlers = [handler for handler in self.role.handlers if isinstance(handler.event, event)]
        self.first_enabled([self.call(handler, "") for handler in handlers], body)
        return self.method(name, "", doc, body)

    def call(self, handler: checked.Handler, arguments: str) -> str:
        """Return the call of a handler."""
        given = [arguments] if arguments else []
        if has_question(handler):
            given.append("answers")
        if self.handlers.reads_clock(handler):
            given.append("now")
        return f"self.{self.names.handler(self.role.type, handler.name)}({', '.join(given)})"

    def by_class(self, subject: str, calls: dict[str, list[str]], body: Lines) -> None:
        """Write the dispatch on the class of what has come."""
        incoming: tuple[checked.Message | checked.Request, ...]
        incoming = (*self.protocol.messages, *self.protocol.requests)
        fields = {self.names.signature(declared): declared.fields for declared in incoming}
        for class_, handlers in calls.items():
            body.add(f"if isinstance({subject}, {class_}):")
            body.depth += 1
            for field in fields.get(class_, ()):
                name = self.names.field(class_, field.name)
                check_opaques(body, self.names, field.type, f"{subject}.{name}", f"{class_}.{name}")
            self.first_enabled(handlers, body)
            body.depth -= 1
        body.add("return None")

    def first_enabled(self, calls: list[str], body: Lines) -> None:
        """Write that the first of the handlers that is enabled takes the step."""
        match calls:
            case []:
                body.add("return None")
            case [single]:
                body.add(f"return {single}")
            case [first, *others]:
                body.add(f"effects = {first}")
                for call in others:
                    body.add("if effects is None:")
                    body.items.append((body.depth + 1, f"effects = {call}"))
                body.add("return effects")
