"""The runtime's contract with generated modules, and the simulator."""
