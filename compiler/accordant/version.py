"""Which version this is; the package takes it from here."""

VERSION = "0.11.0"
