"""An `await` that a statement evaluates first becomes a `let` before that statement.

So `if not await S.f():` has no meaning of its own. Any other `await` inside an expression stays,
and the checker reports it: what is read before it could change while the task waits.
"""

from collections.abc import Iterator
from typing import Final

from msgspec.structs import replace

from accordant.syntax import tree

_SIMPLE: Final = (tree.NameExpression, tree.IntLiteral, tree.BoolLiteral, tree.NoneLiteral)
_ANSWER: Final = "answer "


def is_answer(name: tree.Name) -> bool:
    """Whether a name stands for an `await` that was moved before its statement."""
    return name.text.startswith(_ANSWER)


def with_plain_awaits(statement: tree.Statement) -> Iterator[tree.Statement]:
    """Yield statements that mean the same. The statement's own blocks have been treated."""
    lets: list[tree.Statement] = []

    def plain(node: tree.Expression) -> tree.Expression:
        match node:
            case tree.AwaitExpression(span=span):
                name = tree.Name(f"{_ANSWER}{span.line} {span.column}", span)
                lets.append(tree.Let(tree.NamePattern(name, span), node, span))
                return tree.NameExpression(name, span)
            case tree.UnaryExpression(operand=operand):
                return replace(node, operand=plain(operand))
            case tree.BinaryExpression(left=left):
                return replace(node, left=plain(left))
            case tree.IsExpression() | tree.FieldExpression() | tree.IndexExpression():
                return replace(node, subject=plain(node.subject))
            case _:
                return node

    def with_plain_argument(message: tree.Message) -> tree.Message:
        """Treat the first argument that is no name or literal. The checker tests the names."""
        arguments = list(message.arguments)
        for index, argument in enumerate(arguments):
            if not isinstance(argument, _SIMPLE):
                arguments[index] = plain(argument)
                break
        return replace(message, arguments=tuple(arguments))

    match statement:
        case tree.OutputStatement(output=output):
            statement = replace(statement, output=with_plain_argument(output))
        case tree.Send() | tree.Reply() | tree.Broadcast():
            statement = replace(statement, message=with_plain_argument(statement.message))
        case tree.If(branches=written, otherwise=otherwise, span=span):
            branches: tuple[tree.Branch, ...] = ()
            for branch in reversed(written):
                if lets:  # the `elif` after this one awaits
                    branches, otherwise = (), (lets.pop(), tree.If(branches, otherwise, span))
                branches = (replace(branch, condition=plain(branch.condition)), *branches)
            statement = tree.If(branches, otherwise, span)
        case tree.While(condition=condition, body=body, span=span):
            branch = tree.Branch(plain(condition), body, span)
            if lets:
                test = tree.If((branch,), (tree.Jump("break", span),), span)
                statement = tree.While(tree.BoolLiteral(True, span), (lets.pop(), test), span)
        case tree.For(domain=domain):
            statement = replace(statement, domain=plain(domain))
        case tree.Match(subject=subject):
            statement = replace(statement, subject=plain(subject))
        case tree.Let() | tree.Return() | tree.Assign(operator=":="):
            if statement.value and not isinstance(statement.value, tree.AwaitExpression):
                statement = replace(statement, value=plain(statement.value))
        case _:
            pass
    yield from (*lets, statement)
