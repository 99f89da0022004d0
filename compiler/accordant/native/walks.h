/* --- random executions --------------------------------------------------------------------------

   Each does without some of the actions and prefers some of the others, and among these those that
   it has taken least (see prove/walks.py). States are entered as in the search, so an execution can
   be read backwards. */

static double chance(Worker *w) {
    w->random ^= w->random << 13, w->random ^= w->random >> 7, w->random ^= w->random << 17;
    return (w->random >> 11) * 0x1p-53;
}

/* Take one random step, if there is one that changes the state. */
static int random_step(Worker *w, const double *weight, double *times) {
    double turn[FUNCTIONS];
    for (u32 i = 0; i < FUNCTIONS; i++)
        turn[i] = weight[i] < 0 ? -1 : times[i] * weight[i] + 0.3 * chance(w);
    for (;;) {
        u32 best = FUNCTIONS;
        for (u32 i = 0; i < FUNCTIONS; i++)
            if (turn[i] >= 0 && (best == FUNCTIONS || turn[i] < turn[best])) best = i;
        if (best == FUNCTIONS) return 0;
        turn[best] = -1;
        w->seen = 0;
        w->action = actions[best].number;
        actions[best].take(w);
        if (w->seen) {
            times[best]++;
            return 1;
        }
    }
}

/* Take random executions of up to `steps` steps until so many `states` are found, a claim is broken,
   or so many executions in a row have found nothing new; return why it ended. */
int walk(u64 seed, u32 steps, u64 states, u32 patience, double time) {
    Worker *w = E.workers[0];
    w->mode = WALK;
    w->random = seed * 0x9E3779B97F4A7C15ull + 0x1234567;
    for (int i = 0; i < 8; i++) chance(w);
    E.until = seconds() + time;
    if (setjmp(w->late)) {
        w->mode = SEARCH;
        return RUNNING;
    }
    int result = DONE;
    for (u32 idle = 0; idle < patience; idle++) {
        double weight[FUNCTIONS], times[FUNCTIONS] = {0}, out = (int)(chance(w) * 3) * 0.2;
        int fair = chance(w) < 0.5;
        for (u32 i = 0; i < FUNCTIONS; i++) {
            double some = chance(w);
            weight[i] = chance(w) < out ? -1 : fair ? 1 : some * some;
        }
        set_state(w, first_state);
        for (u32 i = 0; i < steps && random_step(w, weight, times); i++) {
            u64 from = (u64)LAST_TAG << TAG_SHIFT | (w->print & FROM), print = w->chosen_print;
            set_state(w, w->chosen);
            if (!enter(print, from)) continue;
            idle = 0;
            store(w, w->s, print, FIRST_WORDS(w));
            w->action = w->chosen_action;
            judge(w, w->s, print, asked[ACTIONS]);
            if (++E.count > E.mask / 8 * 5 && !grow()) {
                result = MEMORY;
                goto out;
            }
            if (E.hit || E.count >= states) {
                result = E.hit ? HIT : LIMIT;
                goto out;
            }
        }
        if (seconds() > E.until) {
            result = RUNNING;
            break;
        }
    }
out:
    w->mode = SEARCH;
    return result;
}

/* Keep all states that were found, and say how many. */
u64 keep_all(void) {
    u64 count = 0;
    while (E.taken < E.now.count) add_block(&E.kept, E.now.all[E.taken++]);
    next_level();
    while (E.taken < E.now.count) add_block(&E.kept, E.now.all[E.taken++]);
    for (u64 i = 0; i < E.kept.count; i++) count += E.kept.all[i]->states;
    return count;
}

/* For `count` bits of the state from the bit `first` on: in which of the kept states they are set.
   Each gets a row of `size` bytes. */
void columns(u32 first, u32 count, u8 *to, u64 size) {
    Worker *w = calloc(1, sizeof(Worker));
    u64 state = 0;
    for (u64 i = 0; i < E.kept.count; i++) {
        Block *block = E.kept.all[i];
        if (!load_block(block)) break;
        for (u64 at = 0; at < block->used; state++) {
            at = load(w, block->data + at) - block->data;
            for (u32 j = first; (j = next_bit(w->s, j, first + count)) < first + count; j++)
                to[(j - first) * size + state / 8] |= 1 << state % 8;
        }
    }
    free(w);
}
