"""How much work is spent on a proof that fails, in a full run and with `--quick`.

Read `policy` first.
"""
