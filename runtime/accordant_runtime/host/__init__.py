"""One node of a generated module as a process: events in, one commit, effects out.

Read `host` first, for the parts of a node, and then `steps`. `options` has its settings and limits.
"""
