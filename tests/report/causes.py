"""Small specs, each with a cause that its picture must show."""

CRASH = """\
protocol Once
request Take
message Acquire
message Granted

role Server single:
    given: bool
    on Acquire when not given:
        given := true
        reply Granted

role Client:
    durable holding: bool
    on request Take: send Acquire to Server
    on Granted: holding := true

safety exclusive:
    forall a, b: Client: a.holding and b.holding implies a = b
"""

NOT_INDUCTIVE = CRASH.replace("    given: bool", "    durable given: bool")

LASSO = """\
protocol Refusal
message Ask
message No

role Server single never crashes:
    on Ask: reply No

role Client never crashes:
    done: bool
    timer retry
    on start: arm retry
    on timeout retry:
        send Ask to Server
        arm retry
    on No: done := false

eventually finishes:
    forall c: Client: true leads to c.done
"""

LOST = """\
protocol Lost
message Hello

role Server single never crashes:
    greeted: bool
    on Hello: greeted := true

role Client single never crashes:
    on start: send Hello to Server

eventually arrives: true leads to Server.greeted
"""
