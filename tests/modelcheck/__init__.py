"""Model checking of finite instances."""
