"""The outputs that no claim mentions. The code could make them at any time, with any values."""

from accordant.mutation.marks import marks_of
from accordant.typecheck.tree import checked, find_nodes


def unclaimed_outputs(protocol: checked.Protocol) -> list[checked.Output]:
    """Return the outputs that the code makes, and of which no claim, assert or scenario speaks."""
    asserts = tuple(find_nodes.find(checked.Assert, protocol.roles))
    claims = checked.walk((protocol.properties, protocol.scenarios, asserts))
    subjects = (node.subject for node in claims if isinstance(node, checked.Sent))
    mentioned = {subject.name for subject in subjects if isinstance(subject, checked.Output)}
    mentioned.update(one.name for claim in protocol.linearizables for one in claim.outputs)
    for site in protocol.calls:  # the checker makes these for each `await`
        mentioned.update((site.call, site.returns))
    mentioned.update(one.returns for one in protocol.public)
    return [one for one in protocol.outputs if one.roles and one.name not in mentioned]


def unaccepted_outputs(protocol: checked.Protocol) -> list[str]:
    """Return the names of those among them that no comment `# unclaimed: REASON` accepts."""
    outputs = unclaimed_outputs(protocol)
    marks = marks_of(protocol.source) if outputs else []
    given = [mark for mark in marks if mark.reason]
    return [one.name for one in outputs if not any(mark.accepts(one.span) for mark in given)]
