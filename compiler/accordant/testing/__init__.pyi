from accordant.testing.campaign import Plan, run_campaign
from accordant.testing.model_based import Context, PlayError
from accordant.testing.state_machine import protocol_machine

__all__ = ["Context", "Plan", "PlayError", "protocol_machine", "run_campaign"]
