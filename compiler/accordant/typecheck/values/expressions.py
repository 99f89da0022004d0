"""Expressions: names resolved, types found.

Types flow both ways. `check` is given the type that the surroundings demand and reports a
mismatch; `infer` finds a type, with at most a hint from the surroundings. The hint decides
what `none`, `{}`, `zero` and a name that several enums share stand for.

Where an expression stands decides what it may do: see `mode`.
"""

from dataclasses import dataclass
from typing import Final, assert_never

from accordant.diagnostics import Code, Fix, Label
from accordant.syntax import tree
from accordant.typecheck.claims import formulas, linearization_points
from accordant.typecheck.context import Context, all_of
from accordant.typecheck.environment import clocks, groups, links, settings
from accordant.typecheck.mode import Mode
from accordant.typecheck.names.declarations import is_object, kind_of
from accordant.typecheck.names.suggestions import NOTHING, suggest
from accordant.typecheck.tasks import formulas as task_formulas
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.error_type import ERROR, agree, broken, failure
from accordant.typecheck.tree.types import (
    BOOL,
    INT,
    EnumType,
    ListType,
    MapType,
    OptionType,
    OrderedType,
    RecordType,
    RoleType,
    SetType,
    TupleType,
    Type,
    UnionType,
)
from accordant.typecheck.values import (
    access,
    builtins,
    calls,
    first_choice,
    generators,
    lists,
    maps,
    numerals,
    operators,
    patterns,
    python_hints,
)

_VALUES: Final = ("a parameter", "a constant", "a shared constant")
_EMPTY: Final[dict[type, str]] = {
    ListType: "write `[]`",
    SetType: "write `{}`",
    MapType: "write `{}`",
}


@dataclass(frozen=True, slots=True)
class Expressions(Context):
    """Checks the expressions of one place: says which rule each kind of them goes by."""

    def infer(self, node: tree.Expression, hint: Type | None = None) -> checked.Expression:
        """Return the expression, of whatever type it has; `hint` is what would fit here."""
        found = self.container(node, hint)
        if isinstance(found.type, OptionType) and found.type.content == hint:
            found = self.content(found)
        if not (self.mode is Mode.FORMULA and node.span in self.sides):  # see `_comparison`
            maps.require_whole(self, found)
        return found

    def container(self, node: tree.Expression, hint: Type | None = None) -> checked.Expression:
        """Like `infer`, where a map is not used as a whole, so that any map variable may stand."""
        if (about_tasks := task_formulas.special(self, node, hint)) is not None:
            return about_tasks
        match node:
            case tree.AwaitExpression() | tree.FreshExpression():
                return self._misplaced(node)
            case tree.FirstExpression():
                return first_choice.first(self, node)
            case tree.NameExpression():
                return self._name(node, hint)
            case tree.BoolLiteral(value=value):
                return checked.BoolValue(value, node.span)
            case tree.NoneLiteral():
                if isinstance(hint, OptionType):
                    return checked.NoneValue(hint, node.span)
                return self._untyped(node, "`none`", "an option", hint)
            case tree.SomeExpression(content=content):
                wanted = hint.content if isinstance(hint, OptionType) else None
                value_ = self.infer(content, wanted)
                type_ = self.symbols.types.option_of(value_.type, content.span)
                return checked.SomeValue(type_, value_, node.span)
            case tree.TupleExpression(parts=parts):
                hints: list[Type | None] = [None] * len(parts)
                if isinstance(hint, TupleType) and len(hint.parts) == len(parts):
                    hints = list(hint.parts)
                values = tuple(self.infer(p, h) for p, h in zip(parts, hints, strict=True))
                return checked.TupleValue(
                    TupleType(tuple(value.type for value in values)), values, node.span
                )
            case tree.SetExpression():
                return self._set(node, hint)
            case tree.ListExpression():
                return self._list(node, hint)
            case tree.ListBuilder(generator=generator):
                return generators.list_of(self, generator, node.span, hint)
            case tree.SliceExpression():
                return lists.sliced(self, node, hint)
            case tree.MapExpression():
                return maps.literal(self, node, hint)
            case tree.MapBuilder():
                return generators.map_of(self, node, hint)
            case tree.FieldExpression():
                return access.field_of(self, node, hint)
            case tree.IndexExpression():
                return access.lookup(self, node)
            case tree.CallExpression():
                return self._call(node, hint)
            case tree.AskExpression():
                return self._ask(node)
            case tree.BinaryExpression(operator="before") if links.is_ordering(node):
                return links.ahead(self, node)
            case tree.UnaryExpression() | tree.BinaryExpression():
                return operators.operation(self, node, hint)
            case tree.IsExpression():
                with self.scope.nested():
                    return operators.test(self, node)
            case tree.IntLiteral(value=number):
                if isinstance(hint, OrderedType):
                    return numerals.literal(self, number, hint, node.span)
                return checked.IntValue(number, node.span)
            case tree.AggregateExpression():
                return builtins.aggregate(self, node, hint)
            case tree.SetBuilder(generator=generator):
                return generators.set_of(self, generator, node.span, hint)
            case tree.ConditionalExpression():
                return self._conditional(node, hint)
            case tree.Generator() | tree.Lambda():
                return self.error(
                    Code.UNSUPPORTED_TYPE,
                    "this is not a value",
                    node.span,
                    "write a set as `{e for x in s}`, and a list as `[e for x in xs]`"
                    if isinstance(node, tree.Generator)
                    else "only the `key` of `min` and `max` can be a `lambda`",
                )
            case tree.KeywordArgument(name=name):
                if hint is not None and broken(hint):
                    return failure(node.span)
                return self.error(
                    Code.UNKNOWN_FIELD,
                    f"`{name.text}=` can't name an argument here",
                    name.span,
                    f"remove it, or put the value in parentheses: `({node.value.span.text})`",
                )
            case tree.Quantifier():
                return formulas.quantifier(self, node)
            case tree.Comprehension():
                return generators.comprehension(self, node)
            case tree.SentExpression(kind="pending"):
                return links.pending(self, node)
            case tree.SentExpression(kind="invoked" | "linearized"):
                return linearization_points.operation(self, node)
            case tree.SentExpression():
                return formulas.sent(self, node)
            case tree.SurvivesExpression():
                return self.error(
                    Code.BAD_FACT,
                    "`survives` is allowed only as the whole body of a fact",
                    node.span,
                    f"write `fact NAME: {node.quorum.text} survives …`",
                )
            case _:
                assert_never(node)

    def needs_context(self, node: tree.Expression) -> bool:
        """Whether the type of an expression depends on what stands around it."""
        return task_formulas.is_label(self, node) or Context.needs_context(self, node)

    def _misplaced(self, node: tree.AwaitExpression | tree.FreshExpression) -> checked.Expression:
        word = "await" if isinstance(node, tree.AwaitExpression) else "fresh"
        help_ = f"first write `let value = {node.span.text}`"
        help_ += "; only async handlers and procedures can await" if word == "await" else ""
        return self.error(Code.BAD_TASK, f"`{word}` is not allowed here", node.span, help_)

    def condition(self, node: tree.Expression) -> checked.Expression:
        """Return a condition of code; its matches bind names in the present scope."""
        match node:
            case tree.BinaryExpression(operator="and", left=left, right=right):
                first = self.condition(left)
                second = operators.joint(self, first, node) or self.condition(right)
                return checked.Logical("and", first, second, node.span)
            case tree.IsExpression(subject=subject, pattern=tree.SomePattern() as pattern):
                found = all_of(self.unwrapped(operators.option(self, subject), pattern, node.span))
                self.scope.learn(found)
                return found
            case tree.BinaryExpression(
                operator="=",
                left=left,
                right=tree.SomeExpression(
                    content=tree.NameExpression(name=name) as content
                ) as some,
            ) if not self.is_known(name.text):
                self.infer(left)
                match_ = f"{left.span.text} is {some.span.text}"
                unknown = self._unknown(content, f"to bind its content, write `{match_}`")
                self.scope.forgiven.add(name.text)
                return unknown
            case _:
                return self.matching(node)

    def matching(self, node: tree.Expression) -> checked.Expression:
        """Return a condition; names in its patterns become aliases in the present scope."""
        match node:
            case tree.BinaryExpression(operator="and", left=left, right=right):
                first = self.matching(left)
                second = operators.joint(self, first, node) or self.matching(right)
                return checked.Logical("and", first, second, node.span)
            case tree.IsExpression():
                found = operators.test(self, node)
            case _:
                found = self.check(node, BOOL)
        self.scope.learn(found)
        return found

    def matched(self, value: checked.Expression, pattern: tree.Pattern) -> list[checked.Expression]:
        """Return the conditions under which a value matches; names become aliases of its parts."""
        return patterns.matched(self, value, pattern)

    # --- names ---

    def _name(self, node: tree.NameExpression, hint: Type | None) -> checked.Expression:
        name = node.name.text
        uses = self.symbols.declarations.uses
        local = self.scope.find(name)
        if local is not None:
            uses.note(node.name, local.span)
            return self.scope.value_of(local, node.span)
        if name == "_" and self.wildcards is not None and hint is not None:
            self.wildcards.append(self.scope.anonymous("any", hint, node.span))
            return checked.Local(self.wildcards[-1], node.span)
        if name == "self" and self.role is not None:
            if is_object(self.symbols.declarations.names[self.role.name]):
                help_ = "if an operation depends on a node, make that a field of the request"
                return self.error(Code.BAD_OBJECT, "an object is not a node", node.span, help_)
            if self.role.name in self.symbols.groups:
                uses.word(node.name, self.symbols.groups[self.role.name])
                return groups.self_(self, node.span)
            uses.word(node.name, self.role)
            return checked.SelfNode(self.role, node.span)
        if name == "zero":
            if isinstance(hint, OrderedType):
                uses.word(node.name, hint)
                return checked.Zero(hint, node.span)
            if hint == INT:
                message = "`zero` is a value of an ordered type, and this should be of type int"
                return self.error(Code.TYPE_MISMATCH, message, node.span, "write `0`")
            return self._untyped(node, "`zero`", "a value of an ordered type", hint)
        variable = None
        if self.role is not None:
            variable = self.symbols.variables.get(self.role.name, {}).get(name)
        if variable is not None and self.role is not None:
            self.symbols.declarations.note_part(node.name, self.role.name)
            own = checked.SelfNode(self.role, node.span)
            return access.read(self, own, variable, node.span, groups.own(self, node.span))
        if name in self.symbols.ghosts:
            self.symbols.declarations.note(node.name)
            return access.read(self, None, self.symbols.ghosts[name], node.span)
        if self.symbols.earlier and isinstance(hint, EnumType) and name in hint.members:
            return checked.EnumValue(hint, name, node.span)  # perhaps of the other version
        if name in self.symbols.declarations.members:
            return self._member(tree.CallExpression(node.name, (), node.span), hint)
        uses.want(node.name, hint)
        return self._global_name(node, hint)

    def _member(self, node: tree.CallExpression, hint: Type | None) -> checked.Expression:
        """Return a member of an enum or a case of a union; a bare name has no arguments."""
        name = node.function.text
        owners = self.symbols.declarations.members[name]
        if hint is not None and broken(hint):
            return failure(node.span)
        if node.arguments:
            owners = [owner for owner in owners if isinstance(owner, tree.UnionDeclaration)]
        if isinstance(hint, EnumType | UnionType):
            owners = [owner for owner in owners if owner.name.text == hint.name] or owners
        if len(owners) > 1:
            only_enums = all(isinstance(owner, tree.EnumDeclaration) for owner in owners)
            return self.error(
                Code.CANNOT_INFER_TYPE,
                f"`{name}` is a value of several {'enums' if only_enums else 'types'}",
                node.span,
                "use it where the type is known, such as in a comparison with a variable, or after "
                "`let NAME: TYPE =`",
                tuple(Label(owner.name.span, "one of them") for owner in owners),
            )
        type_ = self.symbols.types.named(owners[0].name)
        if isinstance(type_, UnionType):
            return patterns.construct(self, node, type_)
        if not isinstance(type_, EnumType):
            return failure(node.span)
        self.symbols.declarations.note_part(node.function, type_.name)
        return checked.EnumValue(type_, name, node.span)

    def _global_name(self, node: tree.NameExpression, hint: Type | None) -> checked.Expression:
        """Return what a name that is no variable and no enum's value stands for."""
        name = node.name.text
        declaration = self.symbols.declarations.names.get(name)
        self.symbols.declarations.note(node.name)
        match declaration:
            case tree.RoleDeclaration(sequential=True):
                message = f"`{name}` is an object, not a value"
                help_ = f"a formula can read its variables: `{name}.VARIABLE`"
                return self.error(Code.UNKNOWN_NAME, message, node.span, help_)
            case tree.RoleDeclaration(single=True):
                return checked.SingleNode(RoleType(name, declaration.span), node.span)
            case tree.RoleDeclaration() if isinstance(hint, RoleType):
                return self.error(
                    Code.UNKNOWN_NAME,
                    f"`{name}` is a role of many nodes, not one node",
                    node.span,
                    f"only the name of a role declared `role {name} single:` means its node",
                    (Label(declaration.name.span, "declared here"),),
                )
            case tree.RoleDeclaration() | tree.EnumDeclaration():
                return checked.Every(SetType(self.symbols.types.named(node.name)), node.span)
            case tree.DefinitionDeclaration():
                return self._call(tree.CallExpression(node.name, (), node.span))
            case tree.FunctionDeclaration():
                return calls.constant(self, node, declaration, hint)
            case tree.SignatureDeclaration(setting=tree.SettingRange()):
                return settings.read(self, declaration, node.span)
            case tree.ParameterDeclaration():
                return checked.IntName("parameter", name, None, node.span)
            case tree.VariableDeclaration(parameters=(_, *_)):
                message = f"`{name}` is a function, not a value"
                return self.error(Code.UNKNOWN_NAME, message, node.span, f"call it: `{name}(…)`")
            case None if name == "now" and clocks.is_meant(self):
                own = None if self.role is None else checked.SelfNode(self.role, node.span)
                return clocks.now(self, own, node.name, node.span)
            case None:
                return self._unknown(node)
            case _:
                return self.error(
                    Code.UNKNOWN_NAME,
                    f"`{name}` is {kind_of(declaration)}, not a value",
                    node.span,
                    f"a set of nodes is tested with `… includes {name}`"
                    if isinstance(declaration, tree.QuorumDeclaration)
                    else f"write a case by its name alone, such as `{declaration.members[0].text}`"
                    if isinstance(declaration, tree.UnionDeclaration)
                    else None,
                    (Label(declaration.name.span, "declared here"),),
                )

    def _unknown(self, node: tree.NameExpression, help_: str | None = None) -> checked.Expression:
        """Report a name that nothing has; `help_` is for one that is near to no other."""
        name = node.name.text
        if name == "self":
            return self.error(
                Code.UNKNOWN_NAME,
                "`self` is available only in handlers",
                node.span,
                "in a property, quantify over the nodes: `forall n: Role: …`",
            )
        if name in self.scope.forgiven:
            return failure(node.span)
        if name in self.scope.matched:
            return self.error(
                Code.PATTERN_NOT_ALLOWED,
                f"`{name}` has a value only where its pattern is known to match",
                node.span,
                "use it after `and` or `implies`, or in the branch that the pattern guards",
                (Label(self.scope.matched[name].span, "bound here"),),
            )
        if name == "_":
            help_ = "`_` belongs in a pattern, as in `e is Put(_, v)`, or in an argument of `sent`"
        if self.is_state(node):
            return self.no_value(node, f"test it with `… is {name}`, enter it with `become {name}`")
        if self.role is not None and self.symbols.declarations.routine(self.role.name, name):
            message = f"`{name}` must be called"
            return self.error(Code.UNKNOWN_NAME, message, node.span, f"write `{name}(…)`")
        owned = self.symbols.declarations.role_variable(name)
        if owned is not None:
            role, variable = owned
            if self.mode is Mode.INITIAL:
                return access.bad_initial_value(self, node.span, variable.name.span)
            letter, word = role.name.text[0].lower(), "exists" if self.expects else "forall"
            help_ = (
                f"name the node: `{word} {letter}: {role.name.text}: … {letter}.{name} …`"
                if self.mode is Mode.FORMULA
                else "a node reads only its own variables; send the value in a message"
            )
            if role.group is not None and self.mode is Mode.FORMULA:
                help_ = f"name the instance: `{role.name.text}[g].{name}`"
            return self.error(
                Code.FOREIGN_VARIABLE,
                f"`{name}` is a variable of {role.name.text}"
                + ("" if self.role is None else f", not of {self.role.name}"),
                node.span,
                help_,
                (Label(variable.name.span, "declared here"),),
            )
        for object_ in self.symbols.declarations.objects():
            if name in self.symbols.variables.get(object_.name.text, {}):
                message = f"`{name}` is a variable of the object {object_.name.text}"
                help_ = f"a formula can read it as `{object_.name.text}.{name}`"
                return self.error(Code.FOREIGN_VARIABLE, message, node.span, help_)
        if name in NOTHING:
            return self.error(
                Code.UNKNOWN_NAME,
                f"`{name}` is not defined here",
                node.span,
                Fix.of("an option that has no value is `none`", "none"),
            )
        known = [*self.scope.names(), *self.symbols.declarations.members, "zero", "true", "false"]
        if self.role is not None:
            known += ["self", *self.symbols.variables.get(self.role.name, {})]
            known += ["now"] if clocks.are_declared(self) else []
        if self.mode is Mode.FORMULA:
            known += self.symbols.ghosts
        declared = self.symbols.declarations.names.items()
        known += [n for n, d in declared if kind_of(d) in _VALUES]
        known += [r.name.text for r in self.symbols.declarations.roles() if r.single]
        if self.mode is Mode.FORMULA:
            known += [object_.name.text for object_ in self.symbols.declarations.objects()]
        choices = [*known, *self._functions(), *builtins.NAMES]
        self.symbols.declarations.uses.unknown(node.name, choices)
        advice = suggest(name, known) or help_ or clocks.advice(self, name) or links.advice(name)
        if advice is None and self.expects:
            advice = f"for some value, write `exists {name}: TYPE: …`"
        elif advice is None and self.mode is Mode.FORMULA and len(name) == 1:
            advice = f"to quantify over it, write `forall {name}: TYPE: …`"
        return self.error(Code.UNKNOWN_NAME, f"`{name}` is not defined here", node.span, advice)

    def _untyped(
        self, node: tree.Expression, what: str, category: str, hint: Type | None
    ) -> checked.Expression:
        """Report a literal that does not fit its surroundings, or has none to go by."""
        if hint is not None and broken(hint):
            return failure(node.span)
        if hint is not None:
            return self.error(
                Code.TYPE_MISMATCH,
                f"this should be of type {hint}, but {what} is {category}",
                node.span,
                _EMPTY.get(type(hint)) if category.startswith("an empty") else None,
            )
        return self.error(
            Code.CANNOT_INFER_TYPE,
            f"can't infer the type of {what} here",
            node.span,
            f"{what} is {category}; use it where a type is known, such as in a comparison with a "
            "variable, or after `let NAME: TYPE =`",
        )

    # --- values ---

    def _set(self, node: tree.SetExpression, hint: Type | None) -> checked.Expression:
        if node.elements:
            wanted = hint.element if isinstance(hint, SetType) else None
            type_, elements = lists.elements(self, node.elements, wanted)
            return checked.SetValue(SetType(type_), elements, node.span)
        if isinstance(hint, SetType):
            return checked.SetValue(hint, (), node.span)
        if isinstance(hint, MapType):
            type_ = self.symbols.types.map_of(hint.key, hint.value, node.span, "an expression")
            return checked.EmptyMap(type_, node.span)
        return self._untyped(node, "`{}`", "an empty set", hint)

    def _list(self, node: tree.ListExpression, hint: Type | None) -> checked.Expression:
        if node.elements:
            wanted = hint.element if isinstance(hint, ListType) else None
            type_, elements = lists.elements(
                self, node.elements, ERROR if hint == ERROR else wanted
            )
            return checked.ListValue(ListType(type_), elements, node.span)
        if isinstance(hint, ListType):
            return checked.ListValue(hint, (), node.span)
        return self._untyped(node, "`[]`", "an empty list", hint)

    def _conditional(
        self, node: tree.ConditionalExpression, hint: Type | None
    ) -> checked.Expression:
        inner, otherwise = self.asking(False), None
        if self.needs_context(node.then) and not self.needs_context(node.otherwise):
            with self.scope.nested():
                self.scope.learn(self.glance(node.condition), False)
                otherwise = inner.beside(inner.infer(node.otherwise, hint), [node.then])
        with self.scope.nested():
            condition = self.matching(node.condition)
            then = inner.infer(node.then, hint if otherwise is None else otherwise.type)
            content = self.content(then)
        if otherwise is None:
            with self.scope.knowing(self.scope.known.given(condition, False)):
                if content is not then and not inner.fits(node.otherwise, then.type):
                    then = content
                otherwise = inner.infer(node.otherwise, then.type)
        if not agree(then.type, otherwise.type):
            return self.mismatch(node.otherwise, otherwise, then.type)
        return checked.Conditional(then.type, condition, then, otherwise, node.span)

    def _call(self, node: tree.CallExpression, hint: Type | None = None) -> checked.Expression:
        function = calls.call(self, node)
        if function is not None:
            return function
        name = node.function.text
        declaration = self.symbols.declarations.names.get(name)
        owners = self.symbols.declarations.members.get(name, ())
        if any(isinstance(owner, tree.UnionDeclaration) for owner in owners) and (
            isinstance(hint, UnionType)
            or not isinstance(declaration, tree.RecordDeclaration | tree.DefinitionDeclaration)
        ):
            return self._member(node, hint)
        self.symbols.declarations.note(node.function)
        match declaration:
            case tree.RecordDeclaration():
                type_ = self.symbols.types.named(node.function)
                if not isinstance(type_, RecordType):
                    return failure(node.span)
                parts = self.arguments(
                    name, type_.fields, node.arguments, node.span, declaration.name.span
                )
                return checked.RecordValue(type_, parts, node.span)
            case tree.DefinitionDeclaration():
                return formulas.call(self, node, declaration)
            case tree.VariableDeclaration(kind="const") if declaration.parameters:
                return calls.shared(self, node, declaration)
            case tree.QuorumDeclaration():
                return self.error(
                    Code.UNKNOWN_NAME,
                    f"`{name}` is a quorum, not a function",
                    node.span,
                    f"write `votes includes {name}`, or `votes includes {name} of members` to "
                    "count only within a set",
                )
            case tree.SignatureDeclaration(setting=tree.SettingRange()):
                message = f"`{name}` is a setting, not a function"
                return self.error(Code.BAD_SETTING, message, node.span, f"write `{name}`")
            case tree.SignatureDeclaration(kind="ask"):
                return self.error(
                    Code.UNKNOWN_NAME,
                    f"`{name}` is a question to the application",
                    node.span,
                    f"write `ask {name}(…)`",
                    (Label(declaration.name.span, "declared here"),),
                )
            case tree.SignatureDeclaration(kind=kind):
                word = {"message": "sent", "request": "requested", "output": "output"}[kind]
                return self.error(
                    Code.UNKNOWN_NAME,
                    f"`{name}` is {kind_of(declaration)}, not a value",
                    node.span,
                    f"in a formula, write `{word} {name}(…)`",
                    (Label(declaration.name.span, "declared here"),),
                )
            case _:
                built_in = builtins.call(self, node, hint)
                if built_in is not None:
                    return built_in
                if isinstance(hint, UnionType) and name[0].isupper():
                    patterns.unknown(self, node.function, hint)
                    return failure(node.span)
                known = [*self._functions(), *builtins.NAMES]
                self.symbols.declarations.uses.unknown(node.function, known)
                return self.error(
                    Code.UNKNOWN_NAME,
                    f"there is no function, record or definition `{name}`",
                    node.function.span,
                    builtins.advice(name)
                    or python_hints.FUNCTIONS.get(name)
                    or suggest(name, known)
                    or clocks.advice(self, name)
                    or links.advice(name),
                )

    def _functions(self) -> list[str]:
        """Return the names of what is written with arguments."""
        names = self.symbols.declarations.names
        role = None if self.role is None else names[self.role.name]
        own = role.functions if isinstance(role, tree.RoleDeclaration) else ()
        kinds = (tree.RecordDeclaration, tree.DefinitionDeclaration, tree.FunctionDeclaration)
        cases = [c for d in names.values() if isinstance(d, tree.UnionDeclaration) for c in d.cases]
        found = [d.name.text for d in (*names.values(), *own, *cases) if isinstance(d, kinds)]
        found += [name for name in self.symbols.constants if name not in self.symbols.ghosts]
        return [*found, "deadline"] if clocks.are_declared(self) else found

    def _ask(self, node: tree.AskExpression) -> checked.Expression:
        if self.mode is Mode.FORMULA:
            return self.error(
                Code.CODE_IN_FORMULA,
                "a formula can't ask the application",
                node.span,
                "ask in a handler, and keep the answer in a variable",
            )
        question = self.symbols.question(node.question)
        if question is None:
            return failure(node.span)
        if question.setting is not None:
            message = f"`{question.name}` is a setting, not a question"
            return self.error(Code.BAD_SETTING, message, node.span, f"write `{question.name}`")
        if not self.asks:
            self.error(
                Code.NOT_EXECUTABLE,
                "a question can't be asked here",
                node.span,
                f"ask in a condition, or first write `let answer = ask {question.name}(…)`",
            )
        parameters = tuple((f.name, f.type) for f in question.fields)
        values = self.asking(False).arguments(
            question.name, parameters, node.arguments, node.span, question.span
        )
        return checked.AskValue(question.result, question, values, node.span)
