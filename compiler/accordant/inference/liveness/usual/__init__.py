"""The usual argument why no job of a queue gets stuck. Nothing here is trusted.

Attempts run out, a deadline passes, the jobs ahead leave, and each await ends. `queue` and `tasks`
read the possible steps of such a proof off the model, and `guesses` states them. `search` finds an
order in which they hold, and asks `oracle` about each. `outline` prints the result.
"""
