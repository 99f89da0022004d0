"""`python -m accordant_runtime.atomic`."""

import sys

try:
    from accordant_runtime.atomic.command import main
except ImportError as missing:
    if missing.name != "psycopg":
        raise
    print(missing, file=sys.stderr)
    sys.exit(2)

sys.exit(main())
