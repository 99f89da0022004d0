"""Checks sequential code: async handlers, async procedures and operations."""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, replace

from msgspec import structs

from accordant.diagnostics import Code, Diagnostics, Label, Span
from accordant.syntax import tree
from accordant.typecheck.claims import formulas
from accordant.typecheck.code import assignments
from accordant.typecheck.code.loops import resolve_loops
from accordant.typecheck.code.skipped_passes import Skip
from accordant.typecheck.code.statements import Statements
from accordant.typecheck.environment import groups, settings
from accordant.typecheck.names.declarations import is_service, kind_of
from accordant.typecheck.names.implicit_names import let_names, without_unused_names
from accordant.typecheck.names.mentions import nodes
from accordant.typecheck.names.suggestions import suggest_or_list
from accordant.typecheck.names.symbols import Symbols
from accordant.typecheck.rules import undefined
from accordant.typecheck.tasks import control
from accordant.typecheck.tasks.iteration import Cursor
from accordant.typecheck.tasks.names import numbered
from accordant.typecheck.tree import checked, terms, walk
from accordant.typecheck.tree.error_type import ERROR, broken
from accordant.typecheck.tree.types import INT, RoleType, Type
from accordant.typecheck.values import integers, lists

type _Bind = Callable[[Type | None], checked.Pattern | None]
"""Binds the names for a result of some type, or for none."""


def result_type(symbols: Symbols, declaration: tree.ProcedureDeclaration) -> Type | None:
    """Return what an operation or an async procedure returns."""
    written = declaration.result
    return None if written is None else symbols.types.value(written, "a result")


def operation(symbols: Symbols, service: tree.RoleDeclaration, name: str) -> control.Operation:
    """Return the signature of an operation that a service has."""
    declared = next(one for one in service.operations if one.name.text == name)
    fields = symbols.types.fields(declared.parameters, "an operation", compound=True)
    if (group := symbols.groups.get(service.name.text)) is not None:
        own = numbered("group", [field.name for field in fields])
        fields = (checked.Field(own, group, declared.name.span), *fields)
    type_ = RoleType(service.name.text, service.span)
    return control.Operation(type_, name, fields, result_type(symbols, declared), declared.span)


def _awaits(node: object) -> bool:
    return any(isinstance(part, tree.AwaitExpression) for part in nodes(node))


def _exits(body: tuple[tree.Statement, ...], *, only_by_if: bool = False) -> bool:
    """Whether no path reaches the end of a block."""
    match body[-1] if body else None:
        case tree.Return() | tree.Jump():
            return True
        case tree.If(branches=branches, otherwise=otherwise):
            blocks = [otherwise or (), *(branch.body for branch in branches)]
        case tree.Match(cases=cases) if not only_by_if:  # its cases are exhaustive
            blocks = [case.body for case in cases]
        case tree.Try(body=tried, otherwise=caught) if not only_by_if:
            blocks = [tried, caught]
        case _:
            return False
    return all(_exits(block, only_by_if=only_by_if) for block in blocks)


def _reads(tests: Iterable[checked.Expression]) -> Iterator[tuple[checked.Variable, Span]]:
    for part in (part for test in tests for part in walk.everything(test)):
        if isinstance(part, checked.Read):
            yield part.variable, part.span


def _names_an_element(skip: Skip) -> bool:
    """Whether a pass has a `let` like `let x = xs[i]`, whose index must be proved in range.

    A parallel loop cannot compute `min` or `max`, so passes with those do not count.
    """
    values = [one.value for one in walk.all_statements(skip.body) if isinstance(one, checked.Let)]
    has_extreme = any(isinstance(part, checked.Best) for part in checked.walk(skip.body))
    return any(map(undefined.is_possible, values)) and not has_extreme


@dataclass(frozen=True, slots=True)
class Sequential(Statements):
    """`Statements`, with those of sequential code. `result` is what `return` must give."""

    rebinds: bool = True
    result: Type | None = None
    looping: bool = False

    def _statement(self, node: tree.Statement) -> checked.Statement | None:
        match node:
            case tree.Await(value=value):
                return self._await(value, lambda _: None)
            case tree.Let(value=tree.AwaitExpression() as value):
                return self._await(value, lambda type_: self._result(node, value, type_))
            case tree.Return(value=tree.AwaitExpression() | tree.FreshExpression()):
                return self.by_way_of_let(node)
            case (
                tree.Assign(value=tree.AwaitExpression(), operator=":=")
                | tree.Assign(value=tree.FreshExpression())
            ):
                return self.by_way_of_let(node)
            case tree.Return():
                return self._return(node)
            case tree.Jump(word=word) if self.looping:
                return control.Jump((), node.span, word=word)
            case tree.While():
                with self.code.scope.nested():
                    self._forget(node.body)
                    condition = self.code.condition(node.condition)
                    body = replace(self, looping=True).block(node.body)
                    return control.While((condition,), node.span, body)
            case tree.Try():
                return self._try(node)
            case tree.For() if _awaits(node.body):
                return self._each(node)
            case tree.For():
                plain = Statements(self.symbols, self.role, self.code, self.sender, self.ghostly)
                return replace(plain, event=self.event, parallel=True).statement(node)
            case _:
                return Statements._statement(self, node)

    def _fail(self, message: str, span: Span, help_: str | None, *labels: Label) -> control.Broken:
        self.code.error(Code.BAD_TASK, message, span, help_, labels)
        return control.Broken((), span)

    def _forget(self, body: tuple[tree.Statement, ...]) -> None:
        """Go on at a place that may follow an `await`, and any part of a block."""
        scope = self.code.scope
        scope.known = scope.known.in_any_state().without_locals(
            assignments.assigned(self.code, body)
        )

    def _return(self, node: tree.Return) -> checked.Statement:
        if node.value is None and self.result is not None:
            return self._fail(f"this must return a {self.result}", node.span, "add the value")
        if node.value is not None and self.result is None:
            self.code.infer(node.value, ERROR)
            help_ = (
                "an operation or async procedure declares its result after its parameters, as in "
                "`f(x: T): R:`; a handler reports one with `output`"
            )
            return self._fail("nothing can be returned here", node.value.span, help_)
        value = node.value and self.result and self.code.check(node.value, self.result)
        return control.Jump((value,) if value else (), node.span, word="return")

    # --- await ---

    def _result(
        self, let: tree.Let, node: tree.AwaitExpression, type_: Type | None
    ) -> checked.Pattern:
        if type_ is None:
            help_ = f"write `{node.span.text}` on a line of its own"
            self._fail(f"`{node.call.span.text}` returns nothing", node.span, help_)
        return self.result_pattern(let, type_ or ERROR)

    def _await(self, node: tree.AwaitExpression, bind: _Bind) -> checked.Statement:
        present = self.code.scope.known.in_any_state().present
        found = self._awaited(node, bind)
        return (
            structs.replace(found, present=present) if isinstance(found, control.Waiting) else found
        )

    def _awaited(self, node: tree.AwaitExpression, bind: _Bind) -> checked.Statement:
        call, declarations = node.call, self.symbols.declarations
        self._offer(call)
        if not isinstance(call, tree.CallExpression):
            bind(ERROR)
            help_ = f"write `await {call.span.text}(…)`"
            return self._fail("only a call can be awaited", call.span, help_)
        if call.node is not None and call.node.span.text != "self":
            return self._call(node, call, call.node, bind)
        name = call.function.text
        declared = declarations.routine(self.role.name, name)
        if node.repeated:
            help_ = "only a call to a service can be repeated; write a `while` loop with `try`"
            self._fail(f"`{name}` can't be awaited `until answered`", node.span, help_)
        if isinstance(declared, tree.ProcedureDeclaration) and declared.asynchronous:
            return self._inline(node, call, declared, bind)
        if declared is None and name == "sleep":
            bind(None)
            return self._sleep(node, call)
        bind(ERROR)
        if declared is not None:
            help_ = "remove `await`, or declare it `async procedure`"
            label = Label(declared.name.span, "declared here")
            return self._fail(f"`{name}` is not async", call.span, help_, label)
        offering = (s for s in declarations.roles() for o in s.operations if o.name.text == name)
        help_ = next(
            (f"name its service: `await {s.name.text}.{call.span.text}`" for s in offering),
            "await an operation of a service, an `async procedure`, or `sleep(50, 100)`",
        )
        return self._fail(f"{self.role} has no async procedure `{name}`", call.span, help_)

    def _offer(self, call: tree.Expression) -> None:
        """Note for editors what can be awaited in the place of an unfinished call."""
        declarations = self.symbols.declarations
        match call:
            case tree.NameExpression(name=name) | tree.CallExpression(function=name, node=None):
                roles = list(declarations.roles())
                own = (p for r in roles if r.name.text == self.role.name for p in r.procedures)
                found = [r.name for r in roles if r.service]
                found += (p.name for p in own if p.asynchronous)
                declarations.uses.unknown(name, (*(one.text for one in found), "sleep"))
            case tree.FieldExpression(subject=subject, field=name):
                if service := groups.service_of(self.code, subject):
                    declarations.uses.unknown(name, (one.name.text for one in service.operations))
            case _:
                pass

    def _call(
        self,
        node: tree.AwaitExpression,
        call: tree.CallExpression,
        subject: tree.Expression,
        bind: _Bind,
    ) -> checked.Statement:
        declarations, name = self.symbols.declarations, call.function
        written = groups.service_name(subject) or tree.Name(subject.span.text, subject.span)
        service = declarations.names.get(written.text)
        if not is_service(service):
            bind(ERROR)
            known = [role.name.text for role in declarations.roles() if role.service]
            what = "not" if service is None else f"{kind_of(service)}, not"
            help_ = "declare `service NAME:` with its operations; nodes exchange messages"
            if known and service is None:
                help_ = suggest_or_list(written.text, known, "services")
            return self._fail(f"`{written.text}` is {what} a service", written.span, help_)
        declarations.note(written)
        own = {one.name.text: one for one in service.operations}
        if name.text not in own:
            bind(ERROR)
            if service.library is not None and not own:  # that has been reported
                return control.Broken((), node.span)
            declarations.uses.unknown(name, own)
            message = f"{service.name.text} has no operation `{name.text}`"
            return self._fail(message, name.span, suggest_or_list(name.text, own, "operations"))
        declarations.uses.note(name, own[name.text].name.span)
        called = operation(self.symbols, service, name.text)
        group = groups.named(self.code, subject, called.service)
        parameters = tuple((field.name, field.type) for field in called.fields[len(group) :])
        arguments = group + self.code.arguments(
            name.text, parameters, call.arguments, call.span, own[name.text].name.span
        )
        pattern = bind(called.result)
        return control.Call(
            arguments, node.span, operation=called, pattern=pattern, repeated=node.repeated
        )

    def _inline(
        self,
        node: tree.AwaitExpression,
        call: tree.CallExpression,
        declared: tree.ProcedureDeclaration,
        bind: _Bind,
    ) -> checked.Statement:
        self.symbols.declarations.uses.note(call.function, declared.name.span)
        procedure = self.symbols.routine(declared, self.role, call.function.span)
        result = result_type(self.symbols, declared)
        if not isinstance(procedure, checked.Procedure):
            bind(result)
            return control.Broken((), node.span)
        parameters = tuple((p.name, p.type) for p in procedure.parameters)
        arguments = self.code.arguments(
            procedure.name, parameters, call.arguments, call.span, procedure.span
        )
        pattern, returns = bind(result), result is not None
        return control.Inline(
            arguments,
            node.span,
            procedure.body,
            procedure=procedure,
            pattern=pattern,
            returns=returns,
        )

    def _sleep(self, node: tree.AwaitExpression, call: tree.CallExpression) -> checked.Statement:
        values = [self.code.check(one, INT) for one in call.arguments]
        delays = [settings.name_of(value) or integers.constant(value) for value in values]
        known = [delay for delay in delays if delay is not None]
        if known == delays and len(known) in (1, 2):
            delay, tuned = settings.widest(self.code.symbols, (known[0], known[-1]))
            if 0 <= delay[0] <= delay[1]:
                return control.Sleep((), node.span, delay=delay, tuned=tuned)
        help_ = (
            "write constant milliseconds or the name of a `setting`, the minimum first: "
            "`await sleep(50, 100)`. For a computed time, loop: `while now < end: await sleep(50)`"
        )
        self.code.error(Code.BAD_DELAY, "this is not a range of delays", call.span, help_)
        return control.Broken((), node.span)

    def _try(self, node: tree.Try) -> checked.Statement:
        scope, name = self.code.scope, node.exception
        if name is None or name.text != "Unknown":
            help_ = "that is the only exception; an operation reports a failure in its result"
            self._fail("a `try` needs `except Unknown:`", (name or node).span, help_)
        if not _awaits(node.body):
            help_ = "only a call can have an unknown outcome: remove the `try`"
            self._fail("nothing in this `try` awaits", node.span, help_)
        body, names = self.open_block(node.body)
        self._forget(node.body)
        otherwise = self.block(node.otherwise)
        offered = names if _exits(node.otherwise) else []
        for binding in offered:
            scope.keep(binding)
        # Released specs have kept these names whether they use them or not, and their hashes stay.
        kept: list[checked.Binding] = []
        if _exits(node.otherwise, only_by_if=True):
            lets = without_unused_names(body, scope.settled)
            kept += (binding for one in lets for binding in let_names(one))
        return control.Try(
            (),
            node.span,
            body,
            otherwise,
            kept=frozenset(binding.number for binding in kept),
            offered=frozenset(binding.number for binding in offered),
        )

    # --- loops ---

    def _each(self, node: tree.For) -> checked.Statement:
        """Return a `for` that awaits as a `while` over what remains of its collection."""
        code, span, written = self.code, node.domain.span, node.domain
        pattern, index = node.pattern, None
        if isinstance(written, tree.CallExpression) and written.function.text == "enumerate":
            parts = pattern.parts if isinstance(pattern, tree.TuplePattern) else ()
            if (
                len(parts) == 2
                and len(written.arguments) == 1
                and not code.is_declared("enumerate")
            ):
                (index, pattern), written = parts, written.arguments[0]
        domain = lists.as_list(code, written, "`enumerate`") if index else code.as_set(written)
        type_ = formulas.element_of(code, domain, written, "`for` iterates over")
        cursor = Cursor(code.scope, domain, type_, span)
        mark = len(code.diagnostics.items)
        with code.scope.nested():
            names = code.pattern(pattern, type_)
            number = None if index is None else code.pattern(index, INT)
            self._forget(node.body)
            first = cursor.advance(names, number)
            body = replace(self, looping=True).block(node.body)
        if broken(type_):
            return control.Broken((), span)
        skip = None if len(code.diagnostics.items) > mark else self.skip_of(body, node)
        over = cursor.traversal(names)
        if skip is None:
            loop = control.While((cursor.more,), node.span, (*first, *body), over=over)
            return control.Block((), span, (*cursor.start, loop))
        find, passes, moves = cursor.skipping(skip, names, number)
        done = checked.Branch(
            terms.negated(cursor.more), (control.Jump((), span, word="break"),), span
        )
        steps = (find, *self._skipped(passes, skip), *moves, checked.If((done,), (), span))
        always = checked.BoolValue(True, span)
        loop = control.While((always,), node.span, (*steps, *first, *body), skips=True, over=over)
        return control.Block((), span, (*cursor.start, loop))

    def _skipped(self, passes: checked.For, skip: Skip) -> tuple[checked.Statement, ...]:
        """Return the loop over the skipped elements, unless it does nothing or has errors."""
        inner = list(walk.all_statements(passes.body))
        help_ = "write `await sleep(0)` on this path, to take one element per step"
        for variable, span in _reads(skip.tests):
            for write in (s for s in inner if isinstance(s, checked.Assign)):
                if write.variable == variable:
                    message = f"`{variable.name}` decides whether a pass awaits"
                    label = Label(write.span, "and a pass that does not await changes it here")
                    return (self._fail(message, span, help_, label),)
        conflicts = Diagnostics()
        resolve_loops((passes,), self.code.scope, conflicts)
        for conflict in conflicts.items:
            advice = f"passes that do not await run in parallel: {help_}"
            self.code.error(conflict.code, conflict.message, conflict.span, advice, conflict.labels)
        is_idle = all(isinstance(one, checked.If | checked.Let) for one in inner)
        return () if is_idle and not _names_an_element(skip) else (passes,)
