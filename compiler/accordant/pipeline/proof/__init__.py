"""The inside of a proof, which the commands in `pipeline` share.

Begin with `stages/state.py`, which has the loop over the stages. `claims.py` decides the claims of
one model, and `induction.py` its obligations.
"""
