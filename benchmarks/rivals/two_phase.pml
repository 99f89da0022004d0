/* The model of tests/native/two_phase_tla.accord. Sets of participants are bit masks. */
#include "sizes.h"

#define EVERYONE ((1 << RM) - 1)
#define IN(set, r) ((set) >> (r) & 1)
#define WORKING(r) (!IN(ready | committed | aborted, r))

unsigned ready : RM;
unsigned committed : RM;
unsigned aborted : RM;
unsigned prepared : RM;      /* of whom the manager has heard */
unsigned sent_prepared : RM;
bit done, sent_commit, sent_abort;

inline finish(r, into, other) {
    into = into | 1 << r;
    other = other & ~(1 << r);
    ready = ready & ~(1 << r);
    assert(committed == 0 || aborted == 0)
}

#define PARTICIPANT(r, _) \
    :: d_step { !done && IN(sent_prepared & ~prepared, r) -> prepared = prepared | 1 << r } \
    :: d_step { WORKING(r) -> ready = ready | 1 << r; sent_prepared = sent_prepared | 1 << r } \
    :: d_step { WORKING(r) || (sent_abort && !IN(aborted, r)) -> finish(r, aborted, committed) } \
    :: d_step { sent_commit && !IN(committed, r) -> finish(r, committed, aborted) }

active proctype all() {
end:
    do
    :: d_step { !done && prepared == EVERYONE -> done = 1; sent_commit = 1 }
    :: d_step { !done -> done = 1; sent_abort = 1 }
    EACH_RM(PARTICIPANT, _)
    od
}
