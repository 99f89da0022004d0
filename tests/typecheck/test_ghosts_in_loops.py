"""A `let` cannot read a ghost, so a loop that depends on one gets other advice, which works."""

import pytest
from accordant.diagnostics import Source, SpecError
from accordant.frontend import compile_source

SPEC = """\
protocol Chains
request Join
ghost beyond: map Node to set Node
ghost copied: map Node to set Node
ghost further: set Node
role Node:
    on request Join:
"""


@pytest.mark.parametrize(
    ("refused", "advice", "followed"),
    [
        (
            ["for n in Node: beyond[n] += beyond[self]"],
            "copy it there into a ghost of its own, with `:=`",
            ["further := beyond[self]", "for n in Node: beyond[n] += further"],
        ),
        (
            ["for n in Node:", "    beyond[n] += self", "    copied[n] := beyond[n]"],
            "move this statement into a second loop",
            ["for n in Node: beyond[n] += self", "for n in Node: copied[n] := beyond[n]"],
        ),
    ],
    ids=["old value", "new value"],
)
def test_the_advice_can_be_followed(refused, advice, followed):
    def compiled(lines):
        text = SPEC + "".join(f"        {line}\n" for line in lines)
        return compile_source(Source("chains.accord", text))

    with pytest.raises(SpecError) as error:
        compiled(refused)
    (diagnostic,) = error.value.diagnostics
    assert advice in diagnostic.help
    assert "`let`" not in diagnostic.help
    assert compiled(followed).model.actions
