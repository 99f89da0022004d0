"""How a protocol's types, variables and messages become sorts, symbols and axioms.

Read `storage` first.
"""
