"""A participant of two-phase commit as a Python object, with its storage in the harness.

accordant simulate two_phase_commit --play Participant=participant.py:Participant
"""

from typing import Any

from accordant.testing.model_based import Context


class Participant:
    """Votes as its application says, and asks for the decision until it knows it."""

    def __init__(self, node: Context) -> None:
        self.node = node
        self.status = dict(node.stored)
        for transaction, status in self.status.items():
            if status == "Prepared":
                self.inquire(transaction)

    def handle(self, src: str, body: dict[str, Any]) -> None:
        """Handle a message or a timeout."""
        kind, transaction = body["type"], body.get("timer", body)["transaction"]
        status = self.status.get(transaction)
        if kind == "Prepare" and status is None:
            self.vote(transaction, src)
        elif kind == "DoCommit" and status == "Prepared":
            self.finish(transaction, "Committed")
        elif kind == "DoAbort" and status in (None, "Prepared"):
            self.finish(transaction, "Aborted")
        elif kind == "timeout" and status == "Prepared":
            self.inquire(transaction)

    def vote(self, transaction: str, coordinator: str) -> None:
        """Ask the application, make the vote durable, and only then send it."""
        if self.node.ask("can_commit", transaction=transaction):
            self.save(transaction, "Prepared")
            self.node.send(coordinator, "Yes", transaction=transaction)
            self.node.set_timer("inquire", 400, transaction=transaction)
        else:
            self.finish(transaction, "Aborted")
            self.node.send(coordinator, "No", transaction=transaction)

    def inquire(self, transaction: str) -> None:
        """Ask for the decision, now and again later."""
        self.node.send(self.node.roles["Coordinator"][0], "Inquire", transaction=transaction)
        self.node.set_timer("inquire", 400, transaction=transaction)

    def finish(self, transaction: str, status: str) -> None:
        """Tell the application the outcome."""
        self.save(transaction, status)
        self.node.output("Finished", transaction=transaction, status=status)

    def save(self, transaction: str, status: str) -> None:
        """Change a status durably."""
        self.status[transaction] = status
        self.node.store(transaction, status)
