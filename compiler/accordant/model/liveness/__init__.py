"""The parts of the trusted rule for `eventually`. Start at `fairness.py` and `liveness_rule.py`."""
