/* Lists the steps of one state for sampling.py. It has a worker of its own, and leaves the search alone. */

/* Write the state after each step from `s` to `states`, and the number of its action to `by`. Return how
   many there are, or -1 if there are more than `room` or it takes more than `ticks` to find them. */
int list_steps(const u64 *s, u64 *states, u32 *by, u32 room, u64 ticks) {
    Worker *w = calloc(1, sizeof(Worker));
    if (!w) return -1;
    w->sampling = 1, w->list = states, w->list_actions = by, w->capacity = room, w->look = ticks;
    for (u32 i = 0; i < W; i++) {
        set_word(w->s, i, s[i]);
        if (!SMALL) set_word(w->t, i, s[i]);
    }
    volatile int count = -1;
    if (!setjmp(w->late)) {
        for (u32 f = 0; f < FUNCTIONS; f++) actions[f].take(w);
        count = w->seen;
    }
    free_pool(&w->pool), free(w);
    return count;
}

void sampled_step(Worker *w, u64 *t, u32 action) {
    if (w->seen == w->capacity) longjmp(w->late, 1);
    memcpy(w->list + w->seen * W, t, W * 8);
    w->list_actions[w->seen++] = action;
    undo(w, t);
}
