"""Translation validation: a proof that a generated module takes exactly the steps of its model.

Nothing here imports the emitter. `validator.validate` is the entry, and `result` has its results.

A proof is about the model, but users run the Python. Take a handler with `votes += voter`. Its
method is executed symbolically on a node whose `votes` is an unknown set, and the model's action is
evaluated on the same set. The solver must then show that both accept the same events, and end with
the same variables, messages and stored data. If the emitter forgot the durable write, or wrote `>=`
for `>`, that fails for some state.

Read `world` for the unknown state, `python.nodes` for the code's side, `actions` for the model's,
and `obligations` for the comparison.
"""
