"""The sweeper's default times, in seconds. The help shows them, even without psycopg."""

from typing import Final

GRACE: Final = 10.0
RETENTION: Final = 86400.0
INTERVAL: Final = 5.0
