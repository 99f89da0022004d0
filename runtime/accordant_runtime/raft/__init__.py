"""Administration of a running cluster: Raft's voters, learners and leader, and its backups."""
