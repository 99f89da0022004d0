"""Translation validation: a proof that a generated module takes exactly the steps of its model.

Nothing here imports the emitter. `validator.validate` is the entry, and `result` has its results.
"""
