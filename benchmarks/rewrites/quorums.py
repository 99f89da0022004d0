"""The rewrite that spells a quorum test as a comparison of sizes."""

from accordant.syntax import tree
from accordant.typecheck.names.mentions import mentions

from benchmarks.rewrites.editor import Editor, NotApplicable, every


def counted_quorums(spec: Editor) -> None:
    """Replace `s includes Q` by the threshold of `Q`, as in `2 * size(s) > size(Server)`."""

    def count(quorum: tree.QuorumDeclaration) -> None:
        name = quorum.name.text
        tests = [
            test
            for test in every(tree.BinaryExpression, spec.tree)
            if test.operator == "includes" and [*mentions(test.right)] == [name]
        ]
        if not tests:
            raise NotApplicable(f"nothing tests `{name}`")
        for call in every(tree.CallExpression, quorum.threshold):  # `total R`
            spec.put(call, "size({})", call.arguments[0])
        for word in every(tree.NameExpression, quorum.threshold):
            if word.name.text in ("size", "total"):
                spec.put(word, "size({})", "{0}" if word.name.text == "size" else "{1}")
        template = f"({spec.text(quorum.threshold)})"
        for test in tests:
            if test.base is None:
                spec.put(test, template, test.left, quorum.role)
            else:
                within = template.replace("{0}", "({1}) - (({1}) - ({0}))")
                spec.put(test, within, test.left, test.base)
        declared = f"quorum {name} of {quorum.role.text}: {quorum.threshold.span.text}"
        needed = [*mentions(spec.tree)].count(name) > 1 + len(tests)
        spec.put(quorum, "{}", declared if needed else "")

    spec.each(every(tree.QuorumDeclaration, spec.tree), count, "it has no quorum")
