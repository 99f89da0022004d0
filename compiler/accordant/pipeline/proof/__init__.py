"""The inside of a proof, which the commands in `pipeline` share.

Begin with `stages/scheduler.py`, which has the loop of a proof. `claims.py` decides the claims of
one model, and `induction.py` its obligations.
"""
