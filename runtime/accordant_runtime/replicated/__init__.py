"""State machines on the generated Raft: replicated classes, locks, and the core of the store."""
