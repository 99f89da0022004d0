"""The queue's earlier versions."""

from pathlib import Path

FIRST_QUEUE = Path(__file__).parents[1] / "released/c13b8567/generated/job_queue.py"
"""The module as it was released. It has a fixed lease, and its workers take any open job."""

SECOND_QUEUE = Path(__file__).parents[1] / "released/9c1ecc1c/generated/job_queue.py"
"""The next released module. It has dead letters, but neither suspects nor pages."""
