"""The rules beyond types, which give every accepted spec a meaning in the model and in code.

Read `decide_first` first: it has the rule that shapes every handler.
"""
