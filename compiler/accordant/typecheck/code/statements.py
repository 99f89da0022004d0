"""Statements: one function a kind, from the syntax tree to the checked one."""

import re
from collections.abc import Iterable
from dataclasses import dataclass, replace
from typing import assert_never

from msgspec import structs

from accordant.diagnostics import Code, Label, Span
from accordant.syntax import awaits, tree
from accordant.typecheck.claims import formulas, linearization_points
from accordant.typecheck.code import assignments, clears, outlines, picks, skipped_passes
from accordant.typecheck.environment.channels import statements
from accordant.typecheck.names.declarations import is_service
from accordant.typecheck.names.implicit_names import without_unused_names
from accordant.typecheck.names.mentions import names, nodes
from accordant.typecheck.names.suggestions import suggest
from accordant.typecheck.names.symbols import Symbols
from accordant.typecheck.rules import exhaustive, narrowing
from accordant.typecheck.tasks import control
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.error_type import ERROR, agree, broken, failure
from accordant.typecheck.tree.types import (
    BOOL,
    EnumType,
    ListType,
    OpaqueType,
    OptionType,
    RecordType,
    RoleType,
    SetType,
    TupleType,
    Type,
    UnionType,
)
from accordant.typecheck.values import calls
from accordant.typecheck.values.expressions import Expressions


@dataclass(frozen=True, slots=True)
class Statements:
    """Checks the statements of one handler of `role`.

    `sender` is the node that a reply goes to; None where the event is not a message. `ghostly`: the
    statements depend on a condition that code can't evaluate. `event` is that of the handler.
    """

    symbols: Symbols
    role: RoleType
    code: Expressions
    sender: checked.Binding | None
    ghostly: bool = False
    event: checked.Event | None = None
    parallel: bool = False  # in a `for` that does not await
    rebinds: bool = False  # whether locals can be assigned, which `tasks.segments` rewrites

    def block(self, body: tuple[tree.Statement, ...]) -> tuple[checked.Statement, ...]:
        """Return a block's statements; the names it binds are forgotten at its end."""
        found, _ = self.open_block(body)
        return without_unused_names(found, self.code.scope.settled)

    def open_block(
        self, body: tuple[tree.Statement, ...]
    ) -> tuple[tuple[checked.Statement, ...], list[checked.Binding]]:
        """Return a block's statements with all of their names, and the names known at its end."""
        scope = self.code.scope
        found: list[checked.Statement] = [*scope.settle()]  # the patterns that guard this block
        with scope.nested():
            self._follow(found, scope.known)
            for index, node in enumerate(body):
                before = scope.known
                if isinstance(node, tree.Assert) and node.outline:  # it covers the rest
                    scope.known = before.without_locals(
                        assignments.assigned(self.code, body[index:])
                    )
                statement, bound = self.statement(node), scope.settle()
                new = bound if statement is None else (statement, *bound)
                self._follow(new, before)
                found += new
            return tuple(found), scope.innermost()

    def _follow(self, body: Iterable[checked.Statement], known: narrowing.Known) -> None:
        """Note what is known after some statements, given what was `known` before them."""
        for statement in body:
            known = narrowing.after(statement, known) or known
        self.code.scope.known = known

    def statement(self, node: tree.Statement) -> checked.Statement | None:
        """Return a statement, or None where a mistake leaves nothing of it."""
        found = self._statement(assignments.desugared(self.code, node))
        if isinstance(node, tree.Let) and self.rebinds:
            scope = self.code.scope
            names = (one.name for one in nodes(node.pattern) if isinstance(one, tree.NamePattern))
            scope.assignable.update(filter(None, (scope.find(name.text) for name in names)))
        return found

    def _statement(self, node: tree.Statement) -> checked.Statement | None:
        match node:
            case tree.Jump(word="continue") if self.parallel:
                return control.Jump((), node.span, word="continue")
            case tree.Await() | tree.Return() | tree.Jump() | tree.While() | tree.Try():
                return self._misplaced(node)
            case tree.Let(value=tree.AwaitExpression() as awaited):
                self.code.pattern(node.pattern, ERROR)
                return self._misplaced(tree.Await(awaited, awaited.span))
            case tree.Let(value=tree.FreshExpression() as value):
                return self._fresh(node, value)
            case tree.Assign(value=tree.FreshExpression()):
                return self.by_way_of_let(node)
            case tree.Assign() if not self.parallel and (
                local := assignments.local_of(self.code, node)
            ):
                return assignments.rebind(self.code, node, local)
            case tree.Assign():
                return assignments.assign(self.code, node)
            case tree.Perform():
                return self._perform(node)
            case tree.Clear():
                return clears.clear(self.code, node)
            case tree.If():
                return self._if(node)
            case tree.Match():
                return self._match(node)
            case tree.Let():
                return self._let(node)
            case tree.For():
                return self._for(node)
            case tree.Send():
                return self._send(node)
            case tree.Reply():
                return self._reply(node)
            case tree.Broadcast():
                return self._broadcast(node)
            case tree.Become(state=name):
                state = self.symbols.state(self.role, name)
                return None if state is None else checked.Become(state, node.span)
            case tree.OutputStatement(output=message):
                output = self.symbols.output(message.name)
                if output is None:
                    return self._nothing(message.arguments)
                return checked.Emit(
                    output, self._arguments(message, output.fields, output.span), node.span
                )
            case tree.Pick():
                return picks.pick(self.code, node)
            case tree.Arm(timer=message) | tree.Disarm(timer=message):
                timer = self.symbols.timer(self.role, message.name)
                if timer is None:
                    return self._nothing(message.arguments)
                arguments = self._arguments(message, timer.fields, timer.span)
                if isinstance(node, tree.Arm):
                    return checked.Arm(timer, arguments, node.span, node.if_idle)
                return checked.Disarm(timer, arguments, node.span)
            case tree.Require(condition=condition):
                return checked.Require(self.code.asking(True).condition(condition), node.span)
            case tree.Assert(outline=True):
                # It must hold during later awaits, when the tests of the code no longer do.
                with self.code.scope.knowing(self.code.scope.known.in_any_state()):
                    return outlines.outline(self.code, node)
            case tree.Assert():
                return self._assert(node)
            case tree.Assume(condition=condition):
                return checked.Assume(self.code.as_formula().check(condition, BOOL), node.span)
            case tree.Linearize():
                return linearization_points.linearize(self.code.as_formula(), node, self.event)
            case _:
                assert_never(node)

    def _misplaced(self, node: tree.Statement) -> checked.Statement:
        """Report a statement of sequential code."""
        word = re.findall(r"\w+", node.span.text)[0]
        message = f"`{word}` is allowed only in an async handler or procedure"
        help_ = "write `async on …` or `async procedure`"
        if isinstance(node, tree.Jump) or self.parallel:
            message = f"`{word}` is allowed only in a loop that awaits"
            help_ = "a `for` without `await` covers all elements at once: filter them with an `if`"
            help_ += ", or find one with `any` and `pick`"
        if word == "continue":
            message = "`continue` is allowed only in a loop"
            help_ = "use `if` and `else`"
        elif word == "return" and not self.parallel:
            help_ = "a plain handler has no early exit: use `if` and `else`, or " + help_
        self.code.error(Code.BAD_TASK, message, node.span, help_)
        return control.Broken((), node.span)

    def _perform(self, node: tree.Perform) -> checked.Statement | None:
        found = calls.perform(self.code, node)
        if not (self.parallel and isinstance(found, control.Block)):
            return found
        name = node.call.function.text
        if any(isinstance(one, control.Fresh) for one in control.controls(found.body)):
            return self._fresh_in_loop(f"`{name}` uses `fresh`, which", node.span)
        message = f"`{name}` picks or assigns a local, which a `for` without `await` can't do"
        help_ = "such a loop covers all elements at once: do that before it, and pass the value"
        self.code.error(Code.BAD_TASK, message, node.span, help_)
        return control.Broken((), node.span)

    def _fresh_in_loop(self, what: str, span: Span) -> checked.Statement:
        help_ = "make one value before the loop, and pair it with the loop's variable"
        message = f"{what} is not allowed in a `for` without `await`"
        self.code.error(Code.BAD_TASK, message, span, help_)
        return control.Broken((), span)

    def _fresh(self, node: tree.Let, value: tree.FreshExpression) -> checked.Statement:
        type_ = self.symbols.types.named(value.type)
        pattern = self.result_pattern(node, type_)
        if self.parallel:
            return self._fresh_in_loop("`fresh`", value.span)
        if isinstance(type_, OpaqueType) and not broken(type_):
            return control.Fresh((), value.span, type=type_, pattern=pattern)
        if not broken(type_):
            help_ = "declare `opaque NAME`; for a greater value, write `pick x in T where x > …`"
            self.code.error(Code.BAD_TASK, f"{type_} is not an opaque type", value.type.span, help_)
        return control.Broken((), node.span)

    def by_way_of_let(self, node: tree.Assign | tree.Return) -> checked.Statement:
        """Return a statement whose value is `await …` or `fresh T`, behind a `let` for that."""
        assert node.value is not None
        span = node.value.span
        name = tree.Name("the value", span)
        first = tree.Let(tree.NamePattern(name, span), node.value, span)
        second = structs.replace(node, value=tree.NameExpression(name, span))
        return control.Block((), node.span, self.block((first, second)))

    # --- control ---

    def _if(self, node: tree.If) -> checked.Statement:
        branches, inner = [], self
        for index, branch in enumerate(node.branches):
            place = self.code.asking(True)
            rest = tree.If(node.branches[index:], node.otherwise, node.span)
            if self._is_ghost_only(rest) and not self._is_code(branch.condition):
                place, inner = self.code.as_formula(), replace(self, ghostly=True)
            with self.code.scope.nested():
                condition = place.condition(branch.condition)
                branches.append(checked.Branch(condition, inner.block(branch.body), branch.span))
            self.code.scope.learn(condition, False)  # `block` resets it after this statement
        return checked.If(tuple(branches), inner.block(node.otherwise or ()), node.span)

    def _match(self, node: tree.Match) -> checked.Statement | None:
        diagnostics = self.symbols.diagnostics
        mark = len(diagnostics.items)
        subject = self.code.as_formula().glance(node.subject)
        if broken(subject.type):
            subject = self.code.asking(True).infer(node.subject)
        literals = any(isinstance(case.pattern, tree.LiteralPattern) for case in node.cases)
        compound = UnionType | EnumType | OptionType | TupleType | RecordType
        if not literals and not isinstance(subject.type, compound):
            if not broken(subject.type):
                message = (
                    f"`match` takes a union, enum or option, and this is of type {subject.type}"
                )
                self.code.error(Code.BAD_MATCH, message, node.subject.span, "use `if` and `elif`")
            return None
        for case in node.cases:
            with self.code.scope.nested():
                self.code.matched(subject, case.pattern)
        if len(diagnostics.items) > mark:
            return None
        if not broken(subject.type):  # or else the patterns were not compared with it
            exhaustive.check_cases(node, subject.type, diagnostics)
        if not any(isinstance(part, tree.AskExpression) for part in nodes(node.subject)):
            return self._if(exhaustive.as_if(node))
        help_ = f"first write `let answer = {node.subject.span.text}`, then `match answer:`"
        self.code.error(Code.NOT_EXECUTABLE, "`match` can't ask a question", subject.span, help_)
        return None

    def _is_ghost_only(self, node: tree.If) -> bool:
        """Whether an `if` only assigns ghosts, asserts and linearizes, so it needs no code."""
        for written in statements((node,)):
            statement = assignments.desugared(self.code, written)
            if isinstance(statement, tree.Assign | tree.Clear):
                if not assignments.is_to_ghost(self.code, statement):
                    return False
            elif not isinstance(
                statement, tree.If | tree.Match | tree.Let | tree.For | tree.Assert | tree.Linearize
            ):
                return False
        acts = tree.AskExpression | tree.AwaitExpression | tree.FreshExpression
        return not any(isinstance(part, acts) for part in nodes(node))

    def _is_code(self, condition: tree.Expression) -> bool:
        diagnostics = self.symbols.diagnostics
        mark = len(diagnostics.items)
        with self.code.scope.nested():
            self.code.condition(condition)
        found = len(diagnostics.items) == mark
        del diagnostics.items[mark:]
        return found

    def _let(self, node: tree.Let) -> checked.Statement:
        code = self.code.asking(True)
        type_ = None if node.type is None else self.symbols.types.value(node.type, "a local")
        value = code.infer(node.value) if type_ is None else code.check(node.value, type_)
        return checked.Let(self.code.pattern(node.pattern, type_ or value.type), value, node.span)

    def result_pattern(self, node: tree.Let, type_: Type) -> checked.Pattern:
        """Bind the names of a `let` whose value is `await …` or `fresh T`, and has a type."""
        declared = type_ if node.type is None else self.symbols.types.value(node.type, "a local")
        if not agree(type_, declared):
            message = f"this should be of type {declared}, but it is of type {type_}"
            self.code.error(Code.TYPE_MISMATCH, message, node.value.span, "leave out the type")
        return self.code.pattern(node.pattern, type_)

    def _for(self, node: tree.For) -> checked.Statement:
        pattern: checked.Pattern
        with self.code.scope.nested():
            each = formulas.enumerated(
                self.code, tree.SetBinder(node.pattern, node.domain, node.span)
            )
            if each is not None and each.domain is not None:
                pattern, domain = checked.BindPattern(each.binding), each.domain
            else:
                domain = self.code.as_set(node.domain)
                element = formulas.element_of(self.code, domain, node.domain, "`for` iterates over")
                pattern = self.code.pattern(node.pattern, element)
                self.code.scope.known = self.code.scope.known.taking(pattern, domain)
            body = replace(self, parallel=True, rebinds=False).block(node.body)
        if any(map(skipped_passes.is_continue, control.controls(body))):
            skip = self.skip_of(body, node)
            body = (control.Broken((), node.span),) if skip is None else skip.body
        return checked.For(
            pattern, domain, linearization_points.with_marks_of_reads(body), node.span
        )

    def skip_of(
        self, body: tuple[checked.Statement, ...], loop: tree.For
    ) -> skipped_passes.Skip | None:
        """Return the passes of a loop that do not await, if it has any and is not too large."""
        try:
            return skipped_passes.skip_of(body, loop.span)
        except skipped_passes.TooLargeError:
            message = (
                f"the body of this loop expands to more than {skipped_passes.LARGEST:,} statements"
            )
            help_ = "what follows an `if` with a nested `continue` is copied into each branch: "
            help_ += "join the conditions, as in `if a and b: continue`"
            self.code.error(Code.TOO_LARGE, message, loop.span, help_)
            return None

    def _assert(self, node: tree.Assert) -> checked.Statement:
        """Return an assertion: as code if it can be code, else as a formula."""
        mark = len(self.symbols.diagnostics.items)
        condition = self.code.check(node.condition, BOOL)
        if len(self.symbols.diagnostics.items) == mark:
            return checked.Assert(condition, not (node.ghost or self.ghostly), node.span)
        del self.symbols.diagnostics.items[mark:]
        condition = self.code.as_formula().check(node.condition, BOOL)
        return checked.Assert(condition, False, node.span)

    # --- messages ---

    def _nothing(self, arguments: tuple[tree.Expression, ...]) -> checked.Statement | None:
        """Report the mistakes in arguments of something unknown."""
        for argument in arguments:
            self.code.infer(argument, ERROR)
        return None

    def _arguments(
        self, message: tree.Message, fields: tuple[checked.Field, ...], declared: Span
    ) -> tuple[checked.Expression, ...]:
        self._report_reads_before_await(message.arguments)
        return self.code.arguments(
            message.name.text,
            tuple((f.name, f.type) for f in fields),
            message.arguments,
            message.span,
            declared,
        )

    def _report_reads_before_await(self, arguments: tuple[tree.Expression, ...]) -> None:
        """Report a variable among the arguments to the left of an `await`."""
        for index, argument in enumerate(arguments):
            if not any(map(awaits.is_answer, names(argument))):
                continue
            for earlier in arguments[:index]:
                if narrowing.reads_state(self.code.glance(earlier)):
                    message = f"`{earlier.span.text}` may change during the `await` after it"
                    help_ = "write the `await` in a `let` before this statement"
                    self.code.error(Code.BAD_TASK, message, earlier.span, help_)

    def _send(self, node: tree.Send) -> checked.Statement | None:
        receiver = self.code.content(self.code.infer(node.receiver))
        if isinstance(receiver.type, SetType | ListType) and isinstance(
            receiver.type.element, RoleType
        ):
            role = receiver.type.element
            if isinstance(receiver, checked.Every):
                return self._to_all(node.message, role, node.span)
            each = self.code.scope.anonymous("to node", role, node.receiver.span)
            one = self._sending(node.message, checked.Local(each, node.receiver.span), node.span)
            return one and checked.For(checked.BindPattern(each), receiver, (one,), node.span)
        if not isinstance(receiver.type, RoleType) and not broken(receiver.type):
            receiver = self.code.error(
                Code.TYPE_MISMATCH,
                f"a message is sent to nodes, and this is of type {receiver.type}",
                node.receiver.span,
            )
        return self._sending(node.message, receiver, node.span)

    def _reply(self, node: tree.Reply) -> checked.Statement | None:
        if self.sender is None:
            self.symbols.diagnostics.error(
                Code.NO_REPLY,
                "there is no sender to reply to: the event is not a message",
                node.span,
                "answer a client with `output …`, a node with `send … to n`",
            )
            self._sending(node.message, failure(node.span), node.span)
            return None
        return self._sending(node.message, checked.Local(self.sender, node.span), node.span)

    def _sending(
        self, message: tree.Message, receiver: checked.Expression, span: Span
    ) -> checked.Statement | None:
        found = self.symbols.message(message.name)
        if found is None:
            return self._nothing(message.arguments)
        if isinstance(receiver.type, RoleType):
            self._require_role(receiver.type, span)
            self.symbols.traffic.record(found.name, self.role, receiver.type, broadcast=False)
        arguments = self._arguments(message, found.fields, found.span)
        return checked.Send(found, arguments, receiver, span)

    def _broadcast(self, node: tree.Broadcast) -> checked.Statement | None:
        receiver = tree.NameExpression(node.role, node.role.span)
        is_role = isinstance(
            self.symbols.declarations.names.get(node.role.text), tree.RoleDeclaration
        )
        if not is_role and isinstance(self.code.glance(receiver).type, SetType):
            return self._send(tree.Send(node.message, receiver, node.span))
        return self._to_all(node.message, self._receiving_role(node), node.span)

    def _to_all(
        self, message: tree.Message, role: RoleType | None, span: Span
    ) -> checked.Statement | None:
        found = self.symbols.message(message.name)
        if found is None:
            return self._nothing(message.arguments)
        arguments = self._arguments(message, found.fields, found.span)
        if role is None:
            return None
        self._require_role(role, span)
        self.symbols.traffic.record(found.name, self.role, role, broadcast=True)
        return checked.Broadcast(found, arguments, role, span)

    def _require_role(self, receiver: RoleType, span: Span) -> None:
        if is_service(self.symbols.declarations.names.get(receiver.name)):
            help_ = f"call an operation in an async handler: `await {receiver}.NAME(…)`"
            self.code.error(Code.BAD_SERVICE, "a service receives no messages", span, help_)

    def _receiving_role(self, node: tree.Broadcast) -> RoleType | None:
        name = node.role
        declaration = self.symbols.declarations.names.get(name.text)
        if self.code.scope.find(name.text) is None and not isinstance(
            declaration, tree.QuorumDeclaration
        ):
            return self.symbols.types.role(name)
        labels = () if declaration is None else (Label(declaration.name.span, "declared here"),)
        known = [role.name.text for role in self.symbols.declarations.roles()]
        self.symbols.diagnostics.error(
            Code.UNKNOWN_ROLE,
            f"`broadcast` goes to all nodes of a role, and `{name.text}` is not a role",
            name.span,
            suggest(name.text, known) or "to send to one node, write `send … to n`",
            labels,
        )
        return None
