"""What any example needs to run as a program."""
