"""Independent participants of two-phase commit, for model-based testing."""
