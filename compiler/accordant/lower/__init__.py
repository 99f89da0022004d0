"""From a checked spec to a model: each handler, run on symbols, becomes one action.

For example, take this handler of a `Voter`:

    on Ask from candidate when voted = none:
        voted := some candidate
        reply Vote

Its action has the parameters `self` and `candidate`. In outline:

    guard    sent.Ask(candidate) and not exists c. voted(self, c)
    updates  voted(n, c)      :=  if n = self then c = candidate else voted(n, c)
             sent.Vote(n, c)  :=  sent.Vote(n, c) or (n = self and c = candidate)

Read `state` for how variables and messages become such symbols, `terms` for what an expression
evaluates to, `actions` for statements, and `protocol` for how the model is put together.
"""
