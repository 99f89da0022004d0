"""The body of a handler: statements of the language as statements of Python.

One statement becomes one, in the same order, except that effects are collected for the end
of the path (see `effects`).
"""

from typing import assert_never

from accordant.emit.code.conditions import Conditions
from accordant.emit.code.effects import Durability, Place, fits_literal, is_effect, with_stable_keys
from accordant.emit.code.expressions import Code, Expressions
from accordant.emit.code.frame import Lines
from accordant.emit.code.local_lifetimes import Extents
from accordant.emit.code.simplify import (
    Statements,
    asks,
    executable,
    expressions_in,
    locals_in,
    walk,
)
from accordant.emit.code.traits import is_simple, needs_now
from accordant.emit.data import types
from accordant.emit.data.durable_lists import holds_lists
from accordant.emit.data.durable_sets import holds_sets, in_order
from accordant.emit.data.values import thawed
from accordant.emit.python.names import Scope
from accordant.emit.python.precedence import Strength
from accordant.emit.python.text import literal
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.types import (
    ListType,
    MapType,
    OptionType,
    OrderedType,
    SetType,
    Type,
    UnionType,
    components,
)
from accordant.typecheck.tree.walk import all_statements, bindings, conjuncts


class Body(Conditions):
    """Writes the body of one handler: its guard, its statements, and the return of its effects."""

    def __init__(
        self,
        expressions: Expressions,
        scope: Scope,
        durability: Durability,
        guard: checked.Expression | None,
        statements: Statements,
    ) -> None:
        statements = with_stable_keys(statements, durability)
        everything = list(expressions_in(statements))
        if guard is not None:
            everything += walk(guard)
        used = {node.binding.number for node in everything if isinstance(node, checked.Local)}
        super().__init__(expressions, scope, used, Extents(guard, statements))
        self.durability = durability
        self.guard = guard
        self.statements = statements
        self.name_elements(everything)
        self._literal = fits_literal(statements, durability)
        # For handlers that append to lists: durable variables written as a whole on every
        # path, which are read at the end, and whether there are other durable writes.
        self._at_end: list[Place] = []
        self._noted = False
        self._lists: list[str] = []
        if not self._literal:
            self._plan()

    def _plan(self) -> None:
        every_path = [self.durability.place(statement) for statement in self.statements]
        calls = tuple(s for s in all_statements(self.statements) if isinstance(s, checked.Perform))
        in_calls = set(map(self.durability.place, all_statements(calls)))  # these note each write
        at_end = dict.fromkeys(
            place for place in every_path if place and not place.keys and place not in in_calls
        )
        self._at_end = list(at_end)
        self._noted = any(
            self.durability.writes_many(statement)
            or ((place := self.durability.place(statement)) is not None and place not in at_end)
            for statement in all_statements(self.statements)
        )

    # --- the whole ---

    def write(self) -> Lines:
        """Return the lines: the guard, then the statements, then the effects."""
        if self.guard is not None:
            self.require(self.guard)
        if self._literal:
            self.literal_block(self.statements, {}, [])
        else:
            self.appending()
        return self.lines

    def write_procedure(self) -> Lines:
        """Return the lines of a procedure, which adds to its caller's writes and effects."""
        self._literal, self._at_end = False, []
        for statement in self.statements:
            self.statement(statement)
        return self.lines

    def literal_block(
        self, statements: Statements, writes: dict[Place, bool], effects: list[str]
    ) -> None:
        """Write statements whose path ends here, and return its effects.

        `writes` are the durable places written so far, and whether each has its initial value.
        """
        for index, statement in enumerate(statements):
            last = index == len(statements) - 1
            acts = self.durability.acts_within((statement,))
            if last and acts and isinstance(statement, checked.If):
                self.literal_if(statement, writes, effects)
                return
            place = self.durability.place(statement)
            if place is not None:
                writes[place] = self.is_initial(statement)
            if is_effect(statement):
                effects.append(self.effect(statement))
            else:
                self.statement(statement)
        written = [self.written(place, initial) for place, initial in writes.items()]
        persist = [self.persist(written)] if written else []
        self.give_back([*persist, *effects])

    def literal_if(
        self, statement: checked.If, writes: dict[Place, bool], effects: list[str]
    ) -> None:
        """Write an `if` in each of whose branches the path ends."""
        for branch in statement.branches:
            text, unpacked = self.condition(branch.condition)
            self.lines.add(f"if {text}:")
            self.lines.depth += 1
            self.unpack_all(unpacked, branch.body)
            self.literal_block(branch.body, dict(writes), list(effects))
            self.lines.depth -= 1
        self.literal_block(statement.otherwise, writes, effects)

    def give_back(self, effects: list[str]) -> None:
        """Return a list of effects."""
        match effects:
            case [single] if single.startswith("*"):
                self.lines.add(f"return {single[1:]}")
            case _:
                self.lines.add(f"return [{', '.join(effects)}]")

    def appending(self) -> None:
        """Write a handler that appends its effects to lists."""
        acted = any(is_effect(statement) for statement in all_statements(self.statements))
        self._lists = ["writes: Writes = {}"] if self._noted else []
        if acted:
            self._lists.append("effects: Effects = []")
        for statement in self.statements:
            acts = self.durability.acts_within((statement,))
            if acts and not isinstance(statement, checked.If):
                self.begin_lists()
            self.statement(statement)
        fixed = [self.written(place) for place in self._at_end]
        noted = ["*writes.values()"] if self._noted else []
        rest = ["*effects"] if acted else []
        persist = [self.persist([*noted, *fixed])]
        certain = fixed or any(map(self.durability.place, self.statements))
        if certain:
            self.give_back(persist + rest)
            return
        if self._noted:
            self.lines.guard("writes", f"[{', '.join(persist + rest)}]")
        self.lines.add("return effects" if acted else "return []")

    def begin_lists(self) -> None:
        """Write the empty lists of effects and writes, unless they are there."""
        for line in self._lists:
            self.lines.add(line)
        self._lists = []

    # --- effects ---

    def persist(self, writes: list[str]) -> str:
        """Return the effect that makes writes durable."""
        return f"persist({', '.join(writes)})"

    def written(self, place: Place, initial: bool = False) -> str:
        """Return the write of a place's present value, which may be its initial one."""
        return f"Write({self.write_arguments(place, initial)})"

    def write_arguments(self, place: Place, initial: bool) -> str:
        """Return the variable, the keys and the present value of a place."""
        if place.variable is None:
            return '"state", (), self.state'
        keys = self.keys(place.keys)
        if initial:
            return self.initial_arguments(place.variable, keys)
        value = self.expressions.entry(place.variable, place.keys)
        return f"{literal(place.variable.name)}, {keys}, {value}"

    def keys(self, keys: tuple[checked.Expression, ...]) -> str:
        """Return the keys of a write as a tuple."""
        return f"({self.expressions.texts(keys)}{',' if len(keys) == 1 else ''})"

    def initial_arguments(self, variable: checked.Variable, keys: str) -> str:
        """Return the variable, the keys, and that the entry there is as it was at first."""
        value = self.expressions.fixed_default(variable)
        return f"{literal(variable.name)}, {keys}, {value}, initial=True"

    def effect(self, statement: checked.Statement) -> str:
        """Return an effect, as an element of a list."""
        texts = self.expressions.texts
        match statement:
            case checked.Send(message=message, arguments=arguments, receiver=receiver):
                sent = f"{self.names.signature(message)}({texts(arguments)})"
                return f"Send({self.expressions.text(receiver)}, {sent})"
            case checked.Broadcast(message=message, arguments=arguments, role=role):
                sent = f"{self.names.signature(message)}({texts(arguments)})"
                return f"*broadcast(self.cluster.{self.names.nodes_of(role)}, {sent})"
            case checked.Emit(output=output, arguments=arguments):
                return f"Tell({self.names.signature(output)}({texts(arguments)}))"
            case checked.Arm(timer=timer, arguments=arguments):
                low, high = timer.delay
                idle = ", if_idle=True" if statement.if_idle else ""
                return f"Arm({self.names.timer(timer)}({texts(arguments)}), {low}, {high}{idle})"
            case checked.Disarm(timer=timer, arguments=arguments):
                return f"Disarm({self.names.timer(timer)}({texts(arguments)}))"
            case _:
                raise AssertionError(f"{type(statement).__name__} is not an effect")

    # --- statements ---

    def block(
        self, statements: Statements, unpacked: list[tuple[checked.Pattern, str]] | None = None
    ) -> None:
        """Write the body of an `if` or `for`, which first unpacks what its head has matched."""
        self.lines.depth += 1
        start = len(self.lines.items)
        self.unpack_all(unpacked or [], statements)
        for statement in statements:
            self.statement(statement)
        if len(self.lines.items) == start:  # no statement, or a pick that nothing uses
            self.lines.add("pass")
        self.lines.depth -= 1

    def statement(self, statement: checked.Statement) -> None:
        """Write one statement."""
        match statement:
            case checked.Assign() if isinstance(statement.value.type, MapType) and (
                statement.operator == "set"
            ):
                self.assign_map(statement)
            case checked.Assign() if holds_lists(statement.variable):
                self.assign_list(statement)
            case checked.Assign():
                if self.durability.writes_many(statement):
                    self.note_elements(statement)
                self.assign(statement)
                self.note(statement)
            case checked.Perform(procedure=procedure):
                arguments = [self.expressions.fixed(one).text for one in statement.arguments]
                arguments += self.durability.lists(statement.body)
                arguments += ["now"] if needs_now(executable(procedure.body)) else []
                name = self.names.routine(self.expressions.role, procedure.name)
                self.lines.add(f"self.{name}({', '.join(arguments)})")
            case checked.Clear():
                self.clear(statement)
            case checked.Become(state=state):
                self.lines.add(f"self.state = {self.names.state(self.expressions.role, state)}")
                self.note(statement)
            case checked.If():
                self.if_(statement)
            case checked.Let():
                self.let(statement)
            case checked.For():
                self.for_(statement)
            case checked.PickFrom():
                self.pick_from(statement)
            case checked.PickAbove():
                self.pick_above(statement)
            case checked.Require(condition=condition):
                self.require(condition)
            case checked.Assert(condition=condition):
                for part in conjuncts(condition):
                    self.lines.add(f"assert {self.expressions.text(part)}")
            case checked.Linearize():
                pass  # a ghost statement
            case checked.Assume():
                pass  # the environment's business; a comment at the handler says so
            case (
                checked.Send()
                | checked.Broadcast()
                | checked.Emit()
                | checked.Arm()
                | checked.Disarm()
            ):
                effect = self.effect(statement)
                if effect.startswith("*"):
                    self.lines.add(f"effects += {effect[1:]}")
                else:
                    self.lines.add(f"effects.append({effect})")
            case checked.Control():
                raise AssertionError("the checker has replaced it")
            case _:
                assert_never(statement)

    def note(self, statement: checked.Statement) -> None:
        """Note a durable write that does not happen on every path, or not to one place."""
        place = self.durability.place(statement)
        if place is not None and not self._literal and place not in self._at_end:
            arguments = self.write_arguments(place, self.is_initial(statement))
            self.lines.add(f"note(writes, {arguments})")

    def note_elements(self, statement: checked.Assign) -> None:
        """Note the elements that an assignment is about to add to a durable set or remove."""
        variable, expressions = statement.variable, self.expressions
        old = expressions.read(variable, [expressions.text(key) for key in statement.keys])
        place = f"writes, {literal(variable.name)}, {self.keys(statement.keys)}"
        value = expressions.code(statement.value)
        if statement.operator in ("add", "remove"):
            value = Code(f"{{{expressions.fixed(statement.value).text}}}")
        if statement.operator == "set":
            self.note_replacement(place, old, value.atom)
        elif statement.operator in ("add", "union"):
            self.lines.add(f"self._sets.added({place}, {value.atom} - {old})")
        else:
            self.lines.add(f"self._sets.removed({place}, {old}.intersection({value.text}))")

    def note_replacement(self, place: str, old: str, new: str) -> None:
        """Note the elements in which two values of a durable set differ."""
        if new in ("set()", "frozenset()"):
            self.lines.add(f"self._sets.removed({place}, {old})")
        else:
            self.lines.add(f"self._sets.removed({place}, {old} - {new})")
            self.lines.add(f"self._sets.added({place}, {new} - {old})")

    def assign_list(self, statement: checked.Assign) -> None:
        """Write an assignment to a list, and note the changed positions of a durable one."""
        variable, value, expressions = statement.variable, statement.value, self.expressions
        old = expressions.read(variable, [expressions.text(key) for key in statement.keys])
        place = f"writes, {literal(variable.name)}, {self.keys(statement.keys)}"
        durable = self.durability.keeps(variable)
        if isinstance(value, checked.Concat) and expressions.text(value.left) == old:
            more = expressions.text(value.right)
            buffer = self.names.buffer(variable)
            items = old if buffer is None else f"self.{buffer.items}"
            if durable:
                self.lines.add(f"self._lists.appended({place}, len({items}), {more})")
            if statement.keys:
                self.assign(statement)
            elif buffer is not None:
                self.lines.add(f"{items} += {more}")
                self.lines.add(f"self.{buffer.whole} = None")
            else:
                self.lines.add(f"{old} += {more}")
        elif not durable:
            self.assign(statement)
        else:
            new = f"self._lists.replaced({place}, {old}, {expressions.text(value)})"
            if self.is_initial(statement):
                self.lines.add(new)
            self.assign(statement, new)

    def assign_map(self, statement: checked.Assign) -> None:
        """Write an assignment of a whole map, and note the changed entries of a durable one."""
        value = statement.value
        empty = isinstance(value, checked.EmptyMap)
        new = "{}" if empty else self.expressions.code(value).atom
        if self.durability.keeps(statement.variable):
            if not empty and not new.isidentifier():
                name = self.temporary(f"new_{statement.variable.name}")
                type_ = f": {types.fixed(value.type, self.names)}" * _needs_annotation(value)
                self.lines.add(f"{name}{type_} = {new}")
                new = name
            keys = [self.expressions.text(key) for key in statement.keys]
            self.note_entries(statement.variable, keys, new)
        self.assign(statement, new if empty else thawed(new, value.type))

    def note_entries(self, variable: checked.Variable, keys: list[str], new: str) -> None:
        """Note the entries in which the durable map at `keys` differs from `new`."""
        default = str(self.expressions.fixed_default(variable))
        in_parts = holds_sets(variable) or holds_lists(variable)
        entry, give = types.entry_type(variable.type), self.scope.give
        at, after = give("keys of a write", "keys"), give(("after", entry), "after")
        before = give(("before", entry), "before") if in_parts else "_"
        arguments = (
            f"({', '.join(keys)}{',' if len(keys) == 1 else ''})",
            self.expressions.read(variable, keys),
            new,
            str(types.depth(variable.type) - len(keys)),
            f"cast({types.fixed(entry, self.names)}, {default})" if in_parts else default,
        )
        self.lines.add(f"for {at}, {before}, {after} in _changes({', '.join(arguments)}):")
        self.lines.depth += 1
        place = f"writes, {literal(variable.name)}, {at}"
        if holds_sets(variable):
            self.note_replacement(place, before, after)
        elif holds_lists(variable):
            self.lines.add(f"self._lists.replaced({place}, {before}, {after})")
        else:
            initial = f"{after} {'is' if default == 'None' else '=='} {default}"
            plain = {"False": f"not {after}", "True": after}
            self.lines.add(f"note({place}, {after}, {plain.get(default, initial)})")
        self.lines.depth -= 1

    def assign(self, statement: checked.Assign, new: str | None = None) -> None:
        """Write an assignment; `new` is code for the value, if it is not simply the statement's."""
        variable, value = statement.variable, statement.value
        *outer, last = (None, *statement.keys)
        place = f"self.{self.names.variable(self.expressions.role, variable.name)}"
        for key in outer:
            if key is not None:
                place += f".setdefault({self.expressions.fixed(key).text}, {{}})"
        key_text = None if last is None else self.expressions.fixed(last).text
        if statement.operator == "set":
            if self.is_initial(statement):
                # What an entry is that is not there: a map holds no more than it has to.
                self.lines.add(f"{place}.pop({key_text}, None)")
            elif key_text is None and (step := _increment(variable, value)) is not None:
                self.lines.add(f"{place} {step.operator}= {self.expressions.text(step.right)}")
            else:
                target = place if key_text is None else f"{place}[{key_text}]"
                self.lines.add(f"{target} = {new or self.new_value(value)}")
            return
        if key_text is not None:
            default = self.expressions.entry_default(variable)
            place += f".setdefault({key_text}, {default})"
        method = {
            "add": "add",
            "remove": "discard",
            "union": "update",
            "difference": "difference_update",
        }[statement.operator]
        one = statement.operator in ("add", "remove")
        argument = self.expressions.fixed(value) if one else self.expressions.elements(value)
        self.lines.add(f"{place}.{method}({argument.text})")

    def clear(self, statement: checked.Clear) -> None:
        """Write a loop over the keys of the entries to clear, which takes these out of the map.

        Where each is an effect they are in an order that does not depend on the map's.
        """
        variable, pattern = statement.variable, statement.pattern
        type_ = variable.type
        place = f"self.{self.names.variable(self.expressions.role, variable.name)}"
        outer = [self.expressions.fixed(key).text for key in statement.keys]
        for group in outer:
            assert isinstance(type_, MapType)
            type_ = type_.value
            place += f"[{group}]"
        assert isinstance(type_, MapType)
        if isinstance(pattern, checked.BindPattern):
            key = self.bind(pattern.binding)
        else:
            key = self.scope.give(("key", type_.key), "key")
            self.refer(pattern, key)
        row = f"({', '.join((*outer, key))})" if outer else f"({key},)"
        stored = self.expressions.read(variable, outer) if outer else place  # it may have no rows
        keys = f"[{key} for {key} in {stored} if {self.expressions.operand(statement.condition)}]"
        durable = self.durability.writes_many(statement)
        if isinstance(statement.condition, checked.BoolValue) and statement.condition.value:
            if not durable:
                self.lines.add(f"{place}.clear()")
                return
            keys = stored
        self.lines.add(f"for {key} in {in_order(keys, type_.key) if durable else keys}:")
        self.lines.depth += 1
        if durable and holds_lists(variable):
            old, new = f"{place}[{key}]", self.expressions.fixed_default(variable)
            where = f"writes, {literal(variable.name)}, {row}"
            self.lines.add(f"self._lists.replaced({where}, {old}, {new})")
        elif durable and holds_sets(variable):
            self.note_replacement(
                f"writes, {literal(variable.name)}, {row}",
                f"{place}[{key}]",
                str(self.expressions.fixed_default(variable)),
            )
        self.lines.add(f"del {place}[{key}]")
        if durable and not (holds_sets(variable) or holds_lists(variable)):
            self.lines.add(f"note(writes, {self.initial_arguments(variable, row)})")
        self.lines.depth -= 1

    def is_initial(self, statement: checked.Statement) -> bool:
        """Whether an entry of a map, not of a map of maps, is given the value that it began with.

        Any entry of a grouped variable counts, so that a group stores no deleted rows.
        Constants that are written alike are equal; an initial value has nothing else in it.
        """
        return (
            isinstance(statement, checked.Assign)
            and statement.operator == "set"
            and len(statement.keys) == types.depth(statement.variable.type)
            and (len(statement.keys) == 1 or statement.variable.grouped)
            and self.new_value(statement.value)
            == self.expressions.entry_default(statement.variable)
        )

    def new_value(self, value: checked.Expression) -> str:
        """Return a value that a variable may keep: a set is its own, and can be changed."""
        if isinstance(value.type, SetType) and not isinstance(value, checked.SetValue):
            return f"set({self.expressions.text(value)})"
        return self.expressions.text(value)

    def let(self, statement: checked.Let) -> None:
        """Write a `let`; a set that is changed later is kept as it is now."""
        pattern, value = statement.pattern, statement.value
        self.ask_first(value)
        match pattern:
            case checked.BindPattern(binding=binding):
                if not self.is_used(pattern):
                    return
                text = self.expressions.fixed(value).text
                if text in ("None", "frozenset()") or _needs_annotation(value):
                    name = self.bind(binding, binding.number)
                    self.lines.add(f"{name}: {types.fixed(value.type, self.names)} = {text}")
                else:
                    optional = isinstance(value.type, OptionType) and isinstance(
                        value, checked.SomeValue
                    )
                    own = optional or _varies(value.type)
                    form: object = binding.number if own else "plain"
                    self.lines.add(f"{self.bind(binding, form)} = {text}")
            case _:
                self.unpack_value(pattern, value)

    def unpack_value(self, pattern: checked.Pattern, value: checked.Expression) -> None:
        """Bind the names of a pattern to the parts of any value."""
        if not self.is_used(pattern):
            return
        text = self.expressions.text(value)
        if self.target(pattern) is None and not is_simple(value):
            name = self.temporary("whole")
            self.lines.add(f"{name} = {text}")
            text = name
        self.unpack(pattern, text)

    def for_(self, statement: checked.For) -> None:
        """Write a loop, over a snapshot in an order that does not depend on hashes."""
        pattern = statement.pattern
        target = self.target(pattern)
        name = target if target is not None else self.temporary("item")
        self.ask_first(statement.domain)
        narrowed = self.expressions.narrowed
        searched = statement if narrowed is None else narrowed(self.expressions, statement)
        self.lines.add(f"for {name} in {self.expressions.in_order(searched.domain)}:")
        if target is None:
            self.lines.depth += 1
            self.unpack(pattern, name)
            self.lines.depth -= 1
        self.block(statement.body)

    # --- choices ---

    def pick_from(self, statement: checked.PickFrom) -> None:
        """Write the choice of the first element for which the condition holds."""
        name = self.bind(statement.binding)
        self.ask_first(statement.domain)
        if statement.condition is not None:
            self.ask_first(statement.condition)
        if statement.parts is not None:
            self.refer(statement.parts, name)  # in the condition
        choices = self.temporary("choices")
        narrowed = self.expressions.narrowed
        searched = statement if narrowed is None else narrowed(self.expressions, statement)
        domain = self.expressions.in_order(searched.domain)
        if statement.condition is not None:
            condition = self.expressions.operand(statement.condition)
            domain = f"[{name} for {name} in {domain} if {condition}]"
        self.lines.add(f"{choices} = {domain}")
        self.lines.guard(f"not {choices}")
        if self.is_used_beyond(statement):
            varies = self.expressions.role.name in self.names.services
            chosen = f"self._pick({choices})" if varies else f"{choices}[0]"
            if statement.parts is None:
                self.lines.add(f"{name} = {chosen}")
            else:
                self.forget(statement.parts)
                self.unpack(statement.parts, chosen)

    def is_used_beyond(self, pick: checked.PickFrom) -> bool:
        """Whether code reads what is picked elsewhere than in its own condition."""
        own = () if pick.condition is None else tuple(walk(pick.condition))
        everywhere = list(locals_in(self.statements))
        inside = [node for node in own if isinstance(node, checked.Local)]
        numbers = {pick.binding.number}
        if pick.parts is not None:
            numbers |= {binding.number for binding in bindings(pick.parts)}
        return sum(node.binding.number in numbers for node in everywhere) > sum(
            node.binding.number in numbers for node in inside
        )

    def pick_above(self, statement: checked.PickAbove) -> None:
        """Write the choice of the least value above the bounds that this node can make."""
        if statement.binding.number not in self.used:
            return
        type_ = statement.binding.type
        assert isinstance(type_, OrderedType)
        bounds = [self.expressions.code(bound) for bound in statement.bounds]
        if type_.counts:
            top = bounds[0].above(Strength.MULTIPLY)
            if len(bounds) > 1:
                top = f"max({', '.join(bound.text for bound in bounds)})"
            self.lines.add(f"{self.bind(statement.binding)} = {top} + 1")
            return
        numbers = [f"{bound.atom}.number" for bound in bounds]
        top = numbers[0] if len(numbers) == 1 else f"max({', '.join(numbers)})"
        arguments = f"{top} + 1"
        if statement.owner is not None:
            arguments += f", {self.expressions.text(statement.owner)}"
        self.lines.add(f"{self.bind(statement.binding)} = {self.names.type(type_)}({arguments})")

    # --- conditions ---

    def if_(self, statement: checked.If) -> None:
        """Write an `if` after which the path goes on."""
        depth = self.lines.depth
        for index, branch in enumerate(statement.branches):
            keyword = "elif" if index else "if"
            if index and any(asks(branch.condition)):
                self.lines.add("else:")
                self.lines.depth += 1
                keyword = "if"
            text, unpacked = self.condition(branch.condition)
            if index == 0 and self.lines.depth == 0:
                self.begin_lists()
            self.lines.add(f"{keyword} {text}:")
            self.block(branch.body, unpacked)
        if statement.otherwise:
            self.lines.add("else:")
            self.block(statement.otherwise)
        self.lines.depth = depth


def _varies(type_: Type) -> bool:
    """Whether a type checker may infer a narrower type than `type_` for one of its values."""
    return any(isinstance(part, ListType | MapType | UnionType) for part in components(type_))


def _needs_annotation(value: checked.Expression) -> bool:
    """Whether a value is made of literals that do not tell a type checker its type."""
    parts = value.parts if isinstance(value, checked.TupleValue) else ()
    if any(isinstance(part, checked.SomeValue | checked.NoneValue) for part in parts):
        return True
    literals = checked.ListValue | checked.EmptyMap | checked.UnionValue | checked.MapOf
    return _varies(value.type) and any(isinstance(part, literals) for part in walk(value))


def _increment(variable: checked.Variable, value: checked.Expression) -> checked.Arithmetic | None:
    """Return the value if it is the variable plus or minus something."""
    if not isinstance(value, checked.Arithmetic) or value.operator not in ("+", "-"):
        return None
    same = isinstance(value.left, checked.Read) and value.left.variable == variable
    return value if same else None
