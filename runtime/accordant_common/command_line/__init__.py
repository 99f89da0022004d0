"""What the command lines of the compiler and of the runtime have in common."""
