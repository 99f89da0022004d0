"""Model-based testing."""
