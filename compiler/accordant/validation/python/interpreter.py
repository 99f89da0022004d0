"""Symbolic execution of the statements and expressions of the subset."""

import ast
import builtins as python
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from functools import lru_cache, partial
from typing import Final

from accordant.validation import algebra, functions, logic
from accordant.validation.logic import FALSE, NO_NODE, TAG, TRUE, ZERO, Term, negate
from accordant.validation.python import builtins, operations
from accordant.validation.python.builtins import Arguments, Routine
from accordant.validation.python.heap import fills_cache
from accordant.validation.python.library import Encoder, Library, Stored
from accordant.validation.python.loops import Machine
from accordant.validation.python.operations import Table
from accordant.validation.python.paths import Outcome, PathEnded
from accordant.validation.python.source import (
    Class,
    Source,
    Unsupported,
    check_function,
    is_type,
    outside,
)
from accordant.validation.values import (
    EMPTY_MAP,
    NONE,
    UNBOUND,
    Atom,
    Constant,
    Item,
    Items,
    Loop,
    Object,
    Product,
    Reference,
    Stream,
    Value,
    View,
    cases,
    choice,
    number,
    truth_value,
)

_DEPTH: Final = 40
"""How deep calls may nest. The language has no recursion."""

_Comprehension = ast.ListComp | ast.SetComp | ast.DictComp | ast.GeneratorExp


@dataclass(slots=True)
class _Frame:
    """A call: its local names, the paths that have returned, and how many loops are open."""

    names: frozenset[str] = frozenset()
    exits: list[Outcome] = field(default_factory=list)
    loops: int = 0


@dataclass(frozen=True, slots=True)
class Call:
    """A finished call of a method, with the heap before and after it."""

    name: str
    arguments: Arguments
    before: Mapping[int, Value]
    after: Mapping[int, Value]
    result: Value


class Interpreter(Machine):
    """Runs the code of a module. `calls` are those that the outermost function has made."""

    def __init__(self, source: Source) -> None:
        super().__init__()
        self.source = source
        self.calls: list[Call] = []
        self._frames = [_Frame()]
        self._library = Library(self, lambda given: self.call(self._global("note"), given))

    # --- calls ---------------------------------------------------------------------------------

    def call(self, callee: Value, given: Arguments) -> Value:
        """Call a function, a method or a class."""
        match callee:
            case Constant(value=Routine(call=call)):
                return call(given)
            case Constant(value=Class(kind="record" | "tuple") as class_):
                return self._record(class_, given)
            case Constant(value=Class(kind="object") as class_) if "__init__" in class_.methods:
                new = self.allocate(Object(class_, dict.fromkeys(class_.slots, UNBOUND)))
                result = self._run(class_.methods["__init__"], given, new)
                self.need(
                    TRUE if result is NONE else FALSE, "TypeError: `__init__` returns a value"
                )
                return new
        raise Unsupported("a call of something that is no function")

    def _run(self, function: ast.FunctionDef, given: Arguments, *own: Value) -> Value:
        if len(self._frames) > _DEPTH:
            raise outside(function, "recursion")
        signature = function.args
        if function.decorator_list and function is self.source.functions.get(function.name):
            raise outside(function)  # it holds an earlier version
        if signature.posonlyargs or signature.kwarg or (signature.vararg and signature.args):
            raise outside(function)
        defaults = [None] * (len(signature.args) - len(signature.defaults)) + [*signature.defaults]
        named = {a.arg: d for a, d in zip(signature.kwonlyargs, signature.kw_defaults, strict=True)}
        if signature.vararg is not None and not own:
            bound = self._bound({}, named, replace(given, items=(), journal=False))
            whole = self._tuple(given.items, given.journal, ordered=False)
            bound[signature.vararg.arg] = whole
        else:
            parameters = {a.arg: d for a, d in zip(signature.args, defaults, strict=True)}
            bound = self._bound(
                parameters, named, Arguments.of(*own, *given.positional, **given.keywords)
            )
        condition, variables, line, before = self.condition, self.variables, self.line, self.heap
        frame = _Frame(frozenset((*bound, *_locals(function))))

        def body() -> None:
            self.variables = bound
            self.block(function.body)
            self._leave(NONE)

        self._frames.append(frame)
        self.attempt(TRUE, body)
        self._frames.pop()
        result = self.join([(self.since(condition, end.condition), end) for end in frame.exits])
        self.variables, self.line = variables, line
        if len(self._frames) == 2:
            self.calls.append(Call(function.name, given, dict(before), dict(self.heap), result))
        return result

    def _bound(
        self,
        positional: Mapping[str, ast.expr | None],
        named: Mapping[str, ast.expr | None],
        given: Arguments,
    ) -> dict[str, Value]:
        """Match arguments to parameters, which have their defaults."""
        found, every = (
            dict(zip(positional, given.positional, strict=False)),
            {**positional, **named},
        )
        unknown = given.keywords.keys() - (every.keys() - found.keys())
        if len(found) < len(given.positional) or unknown:
            self.fail("TypeError: unexpected arguments")
        found.update(given.keywords)
        for name, default in every.items():
            if name not in found:
                found[name] = self.constant(default or self.fail("TypeError: a missing argument"))
        return found

    def _leave(self, value: Value) -> None:
        if self._frames[-1].loops:
            raise Unsupported("`return` in a loop is outside the subset of Python", foreign=True)
        self._frames[-1].exits.append(Outcome(self.condition, {}, self.heap, value))
        raise PathEnded

    def _record(self, class_: Class, given: Arguments) -> Value:
        if "_" in class_.fields:
            raise Unsupported(f"constructing `{class_.name}`")
        fields = self._bound(class_.fields, {}, given)
        if "__post_init__" in class_.methods:
            new = self.allocate(Object(class_, fields))
            self._run(class_.methods["__post_init__"], Arguments(()), new)
            fields = {name: self.part(new, name) for name in class_.fields}
        return Product(tuple(fields[name] for name in class_.fields), class_)

    # --- names and attributes ------------------------------------------------------------------

    def constant(self, node: ast.expr) -> Value:
        """Evaluate an expression outside all functions. All steps share it, so it is frozen."""
        variables, line, self.variables = self.variables, self.line, {}
        self._frames.append(_Frame())
        try:
            value = self.value(node)
        finally:
            self._frames.pop()
            self.variables, self.line = variables, line
        if isinstance(value, Reference):
            return Constant(Table({})) if not algebra.items_of(self.content(value)) else UNBOUND
        return self.immutable(value)

    def _global(self, name: str) -> Value:
        source = self.source
        if name in source.classes:
            return Constant(source.classes[name])
        if name in source.functions:
            return Constant(Routine(name, partial(self._run, source.functions[name])))
        if name in source.library:
            return self._library.routine(name)
        if name in source.constants:
            return self._defined(self.constant(source.constants[name]), name)
        if (qualified := source.imports.get(name, name)) in builtins.NAMES:
            return builtins.builtin(self, qualified)
        if name in source.names or name in vars(python):
            raise Unsupported(f"`{name}` is outside the subset of Python", foreign=True)
        return self.fail(f"NameError: `{name}`")

    def _defined(self, value: Value, name: str) -> Value:
        missing = logic.any_of(test for test, case in cases(value) if case is UNBOUND)
        self.fault(
            missing, "unsupported", f"`{name}` has no value here, or one from another iteration"
        )
        if missing is FALSE:
            return self.narrowed(value)
        found = choice(case for case in cases(value) if case[1] is not UNBOUND)
        if not cases(found):
            raise PathEnded
        return self.narrowed(found)

    def _is_global(self, node: ast.expr) -> bool:
        while isinstance(node, ast.Attribute):
            node = node.value
        local = self._frames[-1].names | self.variables.keys()
        return isinstance(node, ast.Name) and node.id not in local

    def attribute(self, subject: Value, name: str) -> Value:
        """Return an attribute of a value that is no `Choice`."""
        content = self.peek(subject) if isinstance(subject, Reference) else subject
        match content:
            case Object(class_=class_, slots=slots):
                assert isinstance(subject, Reference)
                if name in slots:
                    return self._defined(self.part(subject, name), name)
                if name in class_.getters:
                    return self._run(class_.getters[name], Arguments(()), subject)
                match class_.attributes.get(name):  # no accepted code assigns to a class
                    case ast.Constant(value=None):
                        return NONE
            case Product(class_=Class() as class_):
                if name in class_.fields:
                    return self.narrowed(content.parts[list(class_.fields).index(name)])
            case Constant(value=Class(kind="enum") as enum) if name in enum.members:
                return Atom(logic.literal(enum.members[name], TAG), enum.name)
            case Constant(value=Encoder() as encoder):
                return Constant(Routine(name, partial(self._library.method, encoder, name)))
            case Constant() | Atom() | View():
                raise Unsupported(f"the attribute `{name}` of this value")
            case _:
                return Constant(Routine(name, partial(self._method, subject, name)))
        if name in class_.methods:
            method = class_.methods[name]
            return Constant(Routine(name, lambda given: self._run(method, given, subject)))
        raise Unsupported(f"the attribute `{name}` of `{class_.name}`")

    def _method(self, subject: Value, name: str, given: Arguments) -> Value:
        if given.keywords:
            raise Unsupported(f"keywords for the method `{name}`")
        return operations.method(self, subject, name, given.positional)

    def set_attribute(self, subject: Value, name: str, value: Value) -> None:
        """Assign an attribute of a value that is no `Choice`."""
        content = self.peek(subject) if isinstance(subject, Reference) else subject
        if isinstance(content, Object) and content.class_.kind == "object":
            assert isinstance(subject, Reference)
            if name in content.class_.setters:
                self._run(content.class_.setters[name], Arguments.of(value), subject)
                return
            if name in content.slots:
                self.store(subject, name, value)
                return
        raise Unsupported(f"an assignment to the attribute `{name}` of this value")

    # --- statements ----------------------------------------------------------------------------

    def block(self, statements: Iterable[ast.stmt]) -> None:
        """Run statements."""
        for statement in statements:
            self.line = statement.lineno
            if not self._tests_another_class(statement):
                self._statement(statement)

    def _tests_another_class(self, statement: ast.stmt) -> bool:
        """Whether a statement is `if isinstance(x, C)`, and `x` is a record of another class.

        Such a statement does nothing. Dispatch has one for each kind of event, and to execute them
        all for each event would take most of the time in a large module.
        """
        if (test := self.source.class_tests.get(statement)) is None:
            return False
        name, class_ = test
        value = self.variables.get(name)
        if not isinstance(value, Product) or value.class_ is None or value.class_ is class_:
            return False
        local = self._frames[-1].names
        hidden = "isinstance" in local or "isinstance" in self.variables
        return not (hidden or class_.name in local or class_.name in self.variables)

    def _statement(self, node: ast.stmt) -> None:
        match node:
            case ast.Pass() | ast.Expr(value=ast.Constant()):
                pass
            case ast.AnnAssign(target=ast.Name(), value=None):
                pass
            case ast.Expr(value=value):
                self.value(value)
            case ast.AnnAssign(annotation=ast.Name(id="Writes"), value=ast.Dict(keys=[])):
                self._assign(node.target, self.allocate(Stream((), mutable=True, journal=True)))
            case (
                ast.Assign(targets=[target], value=value)
                | ast.AnnAssign(target=target, value=ast.expr() as value)
            ):
                self._assign(target, self.value(value))
            case ast.AugAssign():
                self._augment(node)
            case ast.Delete(targets=[ast.Subscript(value=subject, slice=index)]):
                whole, key = self.value(subject), self.value(index)
                self.each(whole, lambda one: operations.delete(self, one, key))
            case ast.If(test=test, body=body, orelse=otherwise):
                self.branch(
                    self.test(test), partial(self.block, body), partial(self.block, otherwise)
                )
            case ast.For(target=target, iter=source, body=body, orelse=[]):
                self._loop(target, self.value(source), body, partial(self.block, body))
            case ast.Return(value=result):
                self._leave(NONE if result is None else self.value(result))
            case ast.Assert(test=test):
                self.need(self.test(test), "AssertionError")
            case ast.Raise(exc=error):
                self.fail("an exception" if error is None else ast.unparse(error).partition("(")[0])
            case _:
                raise outside(node)

    def _assign(self, target: ast.expr, value: Value) -> None:
        match target:
            case ast.Name(id=name):
                self.variables[name] = value
                self.note_choice(name, value)
            case ast.Attribute(value=subject, attr=name):
                self.each(self.value(subject), lambda one: self.set_attribute(one, name, value))
            case ast.Subscript(value=subject, slice=index):
                whole, key = self.value(subject), self.value(index)
                self.each(whole, lambda one: self.put(one, key, value))
            case ast.Tuple(elts=targets):
                self.each(value, partial(self._unpack, targets))
            case _:
                raise outside(target)

    def put(self, subject: Value, key: Value, value: Value) -> None:
        """Carry out `subject[key] = value`."""
        operations.put(self, subject, key, value)

    def _unpack(self, targets: list[ast.expr], value: Value) -> None:
        if not isinstance(value, Product) or not value.is_tuple or len(value.parts) != len(targets):
            raise Unsupported("unpacking a value that is no tuple of that length")
        for target, part in zip(targets, value.parts, strict=True):
            self._assign(target, part)

    def _augment(self, node: ast.AugAssign) -> None:
        def update(old: Value, write: Callable[[Value], None]) -> None:
            operand = self.value(node.value)

            def combine(left: Value, right: Value) -> Value:
                if not isinstance(left, Reference):
                    return operations.binary(self, node.op, left, right)
                operations.in_place(self, node.op, left, right)
                return left

            write(self.each(old, lambda a: self.each(operand, partial(combine, a))))

        def of(subject: Value, target: ast.Attribute | ast.Subscript) -> None:
            if isinstance(target, ast.Attribute):
                write = partial(self.set_attribute, subject, target.attr)
                update(self.attribute(subject, target.attr), write)
            else:
                key = self.value(target.slice)
                write = partial(operations.put, self, subject, key)
                update(operations.subscript(self, subject, key), write)

        target = node.target
        if isinstance(target, ast.Name):
            update(self.value(target), partial(self._assign, target))
        else:
            self.each(self.value(target.value), lambda subject: of(subject, target))

    def _loop(
        self,
        target: ast.expr,
        source: Value,
        nodes: Iterable[ast.AST],
        body: Callable[[], None],
        partly: bool = False,
    ) -> None:
        """Run a loop. What it assigns has no value at the start of an iteration, nor afterwards."""
        own, frame = _assigned((target, *nodes), augmented=False), self._frames[-1]

        def forget() -> None:
            self.variables.update(dict.fromkeys(own, UNBOUND))

        def visit(element: Value) -> None:
            self._assign(target, element)
            body()
            forget()

        forget()
        frame.loops += 1
        try:
            match source:
                case Constant(value=Stored() as stored):
                    rows = stored.take()
                    for one in rows:
                        there = FALSE if one.encoding is None else one.loop.condition
                        self.fault(there, "unsupported", f"`{one.variable}` is not decoded")
                    self.repeat([one.loop for one in rows], visit)
                case _:
                    self.for_each(source, visit, partly)
        finally:
            frame.loops -= 1

    # --- expressions ---------------------------------------------------------------------------

    def test(self, node: ast.expr) -> Term:
        """Return the truth of an expression."""
        if isinstance(node, ast.BoolOp):
            return functions.truth(
                self._connective(node.op, node.values, lambda n: Atom(self.test(n)))
            )
        return self._truth(self.value(node))

    def _truth(self, value: Value) -> Term:
        return functions.truth(
            self.each(value, lambda one: Atom(functions.truth(self.snapshot(one))))
        )

    def _connective(
        self, operator: ast.boolop, nodes: list[ast.expr], evaluate: Callable[[ast.expr], Value]
    ) -> Value:
        first = evaluate(nodes[0])
        if len(nodes) == 1:
            return first
        holds, conjunction = self._truth(first), isinstance(operator, ast.And)
        if isinstance(first, Atom) and first.term is holds:
            first = truth_value(not conjunction)
        rest = partial(self._connective, operator, nodes[1:], evaluate)
        return self.branch(holds if conjunction else negate(holds), rest, lambda: first)

    def value(self, node: ast.expr) -> Value:
        """Evaluate an expression."""
        match node:
            case ast.Constant(value=value):
                return _literal(node, value)
            case ast.Name(id=name):
                if self._is_global(node):
                    return self._global(name)
                return self._defined(self.variables.get(name, UNBOUND), name)
            case ast.Attribute(value=subject, attr=name):
                if self._is_global(node) and self.source.qualified(node) in builtins.NAMES:
                    return builtins.builtin(self, self.source.qualified(node))
                return self.each(self.value(subject), lambda one: self.attribute(one, name))
            case ast.Call():
                return self._call(node)
            case ast.Subscript(value=subject, slice=ast.Slice(lower=low, upper=high, step=None)):
                whole = self.value(subject)
                start, stop = (None if end is None else self.value(end) for end in (low, high))
                return self.each(whole, lambda one: operations.sliced(self, one, start, stop))
            case ast.Subscript(value=subject, slice=index):
                whole, key = self.value(subject), self.value(index)
                return self.each(whole, lambda one: operations.subscript(self, one, key))
            case ast.NamedExpr(target=target, value=inner):
                self._assign(target, found := self.value(inner))
                return found
            case ast.BoolOp(op=connective, values=nodes):
                return self._connective(connective, nodes, self.value)
            case ast.IfExp(test=test, body=then, orelse=otherwise):
                branches = partial(self.value, then), partial(self.value, otherwise)
                return self.branch(self.test(test), *branches)
            case ast.UnaryOp(op=ast.Not(), operand=operand):
                return Atom(negate(self.test(operand)))
            case ast.UnaryOp(op=ast.USub(), operand=operand):
                return Atom(
                    logic.minus(
                        ZERO, operations.integer(operations.operand(self, self.value(operand)))
                    )
                )
            case ast.BinOp(left=left, op=operator, right=right):
                a, b = self.value(left), self.value(right)
                binary = partial(operations.binary, self, operator)
                return self.each(a, lambda one: self.each(b, partial(binary, one)))
            case ast.Compare(left=left, ops=operators, comparators=others):
                return self._compare(self.value(left), operators, others)
            case ast.Tuple() | ast.List() | ast.Set() | ast.Dict():
                return self._display(node)
            case ast.ListComp() | ast.SetComp() | ast.DictComp():
                return self._comprehension(node)
        raise outside(node)

    def _compare(self, left: Value, operators: list[ast.cmpop], others: list[ast.expr]) -> Value:
        right = self.value(others[0])
        holds = operations.compare(self, operators[0], self.narrowed(left), self.narrowed(right))
        if len(operators) == 1:
            return Atom(holds)
        rest = partial(self._compare, right, operators[1:], others[1:])
        return self.branch(holds, rest, lambda: truth_value(False))

    def _key(self, node: ast.expr) -> Value:
        """Evaluate the key of `min` or `max`, or a summand: the only places for a `lambda`."""
        if not isinstance(node, ast.Lambda):
            return self.value(node)
        name = ast.unparse(node.args)
        if not name.isidentifier() or _assigned((node.body,)):
            raise outside(node)
        body = partial(self.value, node.body)
        return Constant(
            Routine("lambda", lambda one: self._scoped({name: one.positional[0]}, body))
        )

    def _scoped(self, names: Mapping[str, Value], run: Callable[[], Value]) -> Value:
        """Evaluate something with names that hide the function's own."""
        hidden = {name: self.variables[name] for name in names if name in self.variables}
        self.variables.update(names)
        found = run()
        self.variables = {n: v for n, v in self.variables.items() if n not in names} | hidden
        return found

    def _call(self, node: ast.Call) -> Value:
        name = self.source.qualified(node.func) if self._is_global(node.func) else ""
        start, cells, lazy = len(self.changes), set(self.heap), False
        match name, node.args:
            case "typing.cast", [type_, value] if not node.keywords:
                names = (part for part in ast.walk(type_) if isinstance(part, ast.Name))
                if not is_type(type_) or not all(map(self._is_global, names)):
                    raise outside(type_)
                return self.value(value)  # `concrete.load` evaluates the type
            case "isinstance", [value, classes]:
                given = Arguments.of(self.value(value), self._classes(classes))
                callee = self.value(node.func)
            case _, [ast.GeneratorExp() as generator] if name in builtins.CONSUMERS:
                callee, lazy = self.value(node.func), True
                given = Arguments.of(self._comprehension(generator, name in ("all", "any")))
            case _:
                callee = self.value(node.func)
                given = self._arguments(node.args)
        evaluate = self._key if name in ("min", "max") else self.value
        for keyword in node.keywords:
            if keyword.arg is None or (lazy and _assigned((keyword.value,))):
                raise outside(node)
            own = (evaluate if keyword.arg == "key" else self.value)(keyword.value)
            given = replace(given, keywords={**given.keywords, keyword.arg: own})
        found = self.each(callee, lambda one: self.call(one, given))
        if lazy or "key" in given.keywords:  # Python runs these at other times, or less often
            for change in self.changes[start:]:
                if change.cell in cells and not fills_cache(change):
                    raise Unsupported("a generator or a key changes an object")
        return found

    def _classes(self, node: ast.expr) -> Value:
        if isinstance(node, ast.BinOp) and isinstance(node.op, ast.BitOr):
            return Product((self._classes(node.left), self._classes(node.right)))
        return self.value(node)

    def _arguments(self, nodes: list[ast.expr]) -> Arguments:
        items, journal = list[Item | Loop](), False
        for node in nodes:
            if not isinstance(node, ast.Starred):
                items.append(Item(TRUE, self.value(node)))
            elif isinstance(value := self.value(node.value), View) and value.journal:
                items += algebra.items_of(self.snapshot(value.sources[0]))
                journal = True
            else:
                items += operations.kept(self, value)
        return Arguments(tuple(items), journal=journal)

    def _kept(self, items: Items) -> Items:
        return tuple(
            Item(item.condition, self.immutable(item.value)) if isinstance(item, Item) else item
            for item in items
        )

    def _tuple(self, items: Items, journal: bool, ordered: bool = True) -> Value:
        if not journal and all(isinstance(i, Item) and i.condition is TRUE for i in items):
            return operations.tuple_of(items)
        items = self._kept(items)
        return (
            operations.tuple_of(items)
            if ordered and not journal
            else Stream(items, journal=journal)
        )

    def _display(self, node: ast.Tuple | ast.List | ast.Set | ast.Dict) -> Value:
        if isinstance(node, ast.Dict):
            return self._dict(node)
        given = self._arguments(node.elts)
        if isinstance(node, ast.Tuple):
            return self._tuple(given.items, given.journal)
        if given.journal:
            raise Unsupported("iteration over the noted writes")
        whole = Stream(self._kept(given.items))
        content = whole if isinstance(node, ast.List) else operations.set_of(self, whole)
        return self.allocate(replace(content, mutable=True))

    def _dict(self, node: ast.Dict) -> Value:
        names = [key.value for key in node.keys if isinstance(key, ast.Constant)]
        texts = [name for name in names if isinstance(name, str) and name]
        if texts and len(texts) == len(node.keys):
            values = ((TRUE, self.immutable(self.value(value))) for value in node.values)
            return Constant(Table(dict(zip(texts, values, strict=True))))
        table = self.allocate(replace(EMPTY_MAP, mutable=True))
        for number_, (key, value) in enumerate(zip(node.keys, node.values, strict=True)):
            if key is not None:
                operations.put(self, table, self.value(key), self.value(value))
            elif number_ == 0:
                self.heap[table.cell] = replace(
                    builtins.map_of(self, self.value(value)), mutable=True
                )
            else:
                raise outside(node)
        return table

    def _comprehension(self, node: _Comprehension, partly: bool = False) -> Value:
        """Evaluate a comprehension; a generator is evaluated at once, like a list."""
        first = self.value(node.generators[0].iter)
        is_dict = isinstance(node, ast.DictComp)
        result = self.allocate(replace(EMPTY_MAP if is_dict else Stream(()), mutable=True))

        def produce() -> None:
            if isinstance(node, ast.DictComp):
                if node.value is None:  # `{**each for …}`
                    raise outside(node)
                operations.put(self, result, self.value(node.key), self.value(node.value))
            else:
                element = Item(TRUE, self.immutable(self.value(node.elt)))
                self.update(result, "append", Stream((element,)))

        def clause(index: int, source: Value | None = None) -> None:
            if index == len(node.generators):
                return produce()
            own = node.generators[index]
            if own.is_async:
                raise outside(node)

            def body() -> None:
                tests = ast.BoolOp(ast.And(), own.ifs)
                self.branch(self.test(tests) if own.ifs else TRUE, partial(clause, index + 1))

            inner = [part for part in ast.walk(node) if isinstance(part, ast.NamedExpr)]
            return self._loop(own.target, source or self.value(own.iter), inner, body, partly)

        def run() -> Value:
            clause(0, first)
            return result

        names = _assigned(one.target for one in node.generators)
        self._scoped(dict.fromkeys(names, UNBOUND), run)
        if isinstance(node, ast.SetComp):
            return self.allocate(replace(operations.set_of(self, result), mutable=True))
        return result


@lru_cache(maxsize=4096)
def _locals(function: ast.FunctionDef) -> list[str]:
    check_function(function)
    return _assigned(function.body)


def _literal(node: ast.expr, value: object) -> Value:
    match value:
        case None:
            return NONE
        case bool():
            return truth_value(value)
        case int():
            return number(value)
        case str():
            return Constant(value) if value else Atom(NO_NODE)
    raise outside(node)


def _assigned(nodes: Iterable[ast.AST], augmented: bool = True) -> list[str]:
    """Return the names that code binds in its function, and so not in its comprehensions."""
    found: dict[str, None] = {}
    pending = list(nodes)
    for node in pending:
        match node:
            case ast.Name(ctx=ast.Store() | ast.Del(), id=name):
                found[name] = None
            case ast.comprehension():
                pending += (node.iter, *node.ifs)
            case ast.AugAssign(target=ast.Name()) if not augmented:
                pending.append(node.value)
            case ast.FunctionDef() | ast.AsyncFunctionDef() | ast.ClassDef() | ast.alias():
                raise outside(node)
            case ast.ExceptHandler() | ast.pattern():
                raise outside(node, "this statement")
            case _:
                pending += ast.iter_child_nodes(node)
    return list(found)
