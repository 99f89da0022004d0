/* The main loop of the breadth-first search, and the functions that engine.py calls. */

void broken(Worker *w, u64 print, u32 claim) {
    pthread_mutex_lock(&E.lock);
    Hit hit = {print, claim, w->action};
    for (u32 i = 0; i < KEPT_HITS; i++) {       /* the least ones, in order */
        Hit *kept = &E.hits[claim][i];
        if (kept->print == hit.print) break;
        if (!kept->print || hit.print < kept->print) {
            Hit other = *kept;
            *kept = hit;
            if (!other.print) break;
            hit = other;
        }
    }
    E.hit = 1;
    pthread_mutex_unlock(&E.lock);
}

INLINE void settle(Worker *w, const u64 *t, u64 print, u64 from, u64 names, u32 action, u64 words) {
    if (!enter(print, from)) return;
    w->all += names;
    w->found++;
    if (CLAIMS) {
        w->action = action;
        judge(w, t, print, asked[action]);
    }
    if (!SMALL && E.width) ROUNDS(SPARSE ? D : W);
    if (is_in_beam(t, print)) store(w, t, print, words);
}

static void settle_next(Worker *w) {
    Waiting *next = &w->waiting[w->head++ % WAITING];
    settle(w, next->state, next->print, next->from, next->names, next->action, next->words);
}

static void list_successor(Worker *w, const u64 *t, u64 print, u32 action);

/* The fingerprint of the state after a step; 0 if it is known to be visited. */
static u64 print_after(Worker *w, const u64 *t, u64 *names) {
    u64 raw = w->raw;
#if SMALL
    Words differing = {{0}}, *changed = &differing;
    for (u32 i = 0; i < W; i++) differing.bits[0] |= (u64)(t[i] != w->s[i]) << i;
#else
    const Words *changed = &w->dirty;
#endif
    EACH_WORD(i, changed) if (t[i] != w->s[i]) raw ^= of_word(w->s[i], i) ^ of_word(t[i], i);
    if (raw == w->raw) return w->print;
#if SYMMETRIC
    u64 *recent = &w->recent[raw % RECENT];
    if (*recent == raw && w->mode == SEARCH) return 0;
    *recent = raw;
    u64 sums[ELEMENTS + 1];
    memcpy(sums, w->facts, sizeof sums);
    EACH_WORD(i, changed) {
        count_facts(sums, w->s[i] & ~t[i], i, -1);
        count_facts(sums, t[i] & ~w->s[i], i, 1);
    }
    return symmetric_print(t, sums, w, names);
#else
    return raw ? raw : 1;
#endif
}

/* A run ends when a worker has used its `quota` of ticks, so with one worker always at the same state.
   One state can have more steps than that. It is left among them, and taken again from the first one
   later, with twice as many ticks before it may be left, so that it comes to its end some time. At the
   deadline it is left in any case. */
void look_at_clock(Worker *w) {
    if (w->mode == LIST) return;
    int late = seconds() > E.deadline;
    if (w->ticks < w->quota && !late) return;
    E.stop = 1;
    u64 taken = w->ticks - w->begun;
    if (taken < w->least && !late) return;
    if (taken > w->least / 2) w->least = taken * 2;
    longjmp(w->late, 1);
}

INLINE void end_step(Worker *w, u64 *t) {
    undo(w, t);
    tick(w);
}

void note_limit(u64 why) { if (why & ~E.limited) __atomic_fetch_or(&E.limited, why, __ATOMIC_RELAXED); }

void left_range(Worker *w, u64 *t) { note_limit(BY_RANGE), end_step(w, t); }

#if ZONE < W
#define COVERED is_covered
#else
#define COVERED(w, t) 0
#endif

void successor(Worker *w, u64 *t, u32 action) {
    u64 names = 1, print = print_after(w, t, &names);
    w->generated++;
    if (!E.ran[action]) E.ran[action] = 1;      /* threads share it, so it is written only once */
    if (w->mode != SEARCH) {
        list_successor(w, t, print, action);
    } else if (print && print != w->print && !COVERED(w, t)) {
        u64 level = E.depth + 1 < LAST_TAG ? E.depth + 1 : LAST_TAG;
        u64 from = level << TAG_SHIFT | (w->print & FROM);
        if (QUEUED) {                           /* its slot is prefetched meanwhile */
            __builtin_prefetch(&E.table[print & E.mask], 1);
            if (w->tail - w->head == WAITING) settle_next(w);
            Waiting *last = &w->waiting[w->tail++ % WAITING];
            last->print = print, last->from = from, last->names = names, last->action = action;
            last->words = FIRST_WORDS(w);
            memcpy(last->state, t, sizeof last->state);
        } else {
            settle(w, t, print, from, names, action, FIRST_WORDS(w));
        }
    }
    end_step(w, t);
}

static u64 empty_print;                         /* of the state whose words are all zero */

/* Prepare the incremental fingerprints of the successors of `s`. */
static void prepare_hash(Worker *w) {
    w->raw = !SYMMETRIC ? w->print : SMALL ? fingerprint(w->s) : empty_print;
    if (SYMMETRIC && !SMALL) EACH_WORD(i, &w->held) w->raw ^= of_word(0, i) ^ of_word(w->s[i], i);
#if SYMMETRIC
    if (SMALL) return sum_facts(w->facts, w->s);
    memset(w->facts, 0, sizeof w->facts);
    EACH_WORD(i, &w->held) count_facts(w->facts, w->s[i], i, 1);
#endif
}

/* Take all steps that are possible in `s`. */
static void take_all(Worker *w) {
    w->begun = w->ticks;
    prepare_hash(w);
    for (u32 i = 0; i < FUNCTIONS; i++) {
        w->action = actions[i].number;
        actions[i].take(w);
    }
}

/* --- the search ------------------------------------------------------------------------- */

static Block *next_block(void) {
    u64 i = __atomic_fetch_add(&E.taken, 1, __ATOMIC_RELAXED);
    return i < E.now.count ? E.now.all[i] : 0;
}

static void *work(void *argument) {
    Worker *w = argument;
    u32 round = 0;
    if (setjmp(w->late)) {
        w->in->at = w->again;
        E.stop = 1;
    }
    while (!E.stop) {
        if (!w->in) {
            w->in = next_block();
            if (!w->in) break;
            if (!load_block(w->in)) {
                E.problem = DISK;
                E.stop = 1;
                break;
            }
        }
        Block *block = w->in;
        while (block->at < block->used && !E.stop) {
            w->again = block->at;
            block->at = load(w, block->data + block->at) - block->data;
            take_all(w);
            if (w->found >= 256 || block->at == block->used) {
                u64 count = __atomic_add_fetch(&E.count, w->found, __ATOMIC_RELAXED);
                w->found = 0;
                if (count > E.mask / 8 * 5) E.full = E.stop = 1;
                if (count >= E.limit) E.problem = LIMIT, E.stop = 1;
            }
            w->ticks += E.per_state + w->effort / 16, w->effort %= 16;
            w->ticks += w->rounds / ROUNDS_PER_TICK, w->rounds %= ROUNDS_PER_TICK;
            if (w->ticks >= w->quota || (++round % 64 == 0 && seconds() > E.deadline)) E.stop = 1;
            if (E.hit && E.hurry) E.stop = 1;
        }
        if (block->at == block->used) {
            w->in = 0;
            if (E.keep) {
                block->at = 0;
                pthread_mutex_lock(&E.lock);
                add_block(&E.kept, block);
                pthread_mutex_unlock(&E.lock);
            } else
                free_block(block);
        }
    }
    while (w->head != w->tail) settle_next(w);
    __atomic_add_fetch(&E.count, w->found, __ATOMIC_RELAXED);
    w->found = 0;
    return 0;
}

static int level_is_done(void) {
    for (int i = 0; i < E.threads; i++)
        if (E.workers[i]->in) return 0;
    return E.taken >= E.now.count;
}

static void next_level(void) {
    for (int i = 0; i < E.threads; i++) {
        Worker *w = E.workers[i];
        if (w->out) add_block(&E.next, w->out);
        w->out = 0;
    }
    Blocks old = E.now;
    E.now = E.next;
    E.next = old;
    E.next.count = 0;
    E.taken = 0;
    if (E.width) {
        if (E.narrowed && E.level_states < E.width / 4 * 3) E.spread *= 2;
        memset(E.met, 0, E.width / 8);
    }
    E.begun = E.count;
    E.level_states = 0;
    for (u64 i = 0; i < E.now.count; i++) E.level_states += E.now.all[i]->states;
    if (E.level_states) E.depth++;
}

/* End every later `run` at most `time` seconds from now. */
void set_deadline(double time) { E.deadline = seconds() + time; }

/* The ticks of the last run: those of its busiest worker, less the quota. */
Int overrun(void) {
    Int most = INT64_MIN;
    for (int i = 0; i < E.threads; i++) {
        Int over = E.workers[i]->ticks - E.workers[i]->quota;
        if (over > most) most = over;
    }
    return most;
}

/* Search for `ticks` more; return why it stopped. After HIT the level is complete, unless
   `hurry` is set. */
int run(u64 ticks, u64 per_state, int hurry) {
    for (int i = 0; i < E.threads; i++) E.workers[i]->quota = E.workers[i]->ticks + ticks;
    E.per_state = per_state, E.hurry = hurry;
    for (;;) {
        if (E.hit && (hurry || level_is_done())) return HIT;
        if (level_is_done()) {
            next_level();
            if (!E.level_states) return DONE;
        }
        E.stop = E.full = E.problem = 0;
        in_parallel(work, E.level_states >= 512);
        if (E.problem) return E.problem;
        if (E.full && !grow()) return MEMORY;
        if ((overrun() >= 0 || seconds() > E.deadline) && !(E.hit && level_is_done())) return RUNNING;
    }
}

static void check_initial(void) {
    E.workers[0]->action = ACTIONS;
    judge(E.workers[0], first_state, E.first, asked[ACTIONS]);
}

int begin(u64 table_memory, u64 frontier_memory, int threads, int file, int keep, u64 limit,
          u64 width) {
    memset(&E, 0, sizeof E);
    pthread_mutex_init(&E.lock, 0);
    E.deadline = 1e300;
    E.most = table_memory;
    E.frontier_memory = frontier_memory;
    E.threads = threads = ZONE < W ? 1 : threads;
    E.file = file;
    E.keep = keep;
    E.limit = limit;
    E.width = (width + 63) / 64 * 64;           /* `met` has whole words */
    E.spread = 1;
    if (width) E.met = calloc(E.width / 64, 8);
    E.mask = PART - 1;
    E.table = new_table(E.mask + 1);
    memcpy(asked, touches, sizeof asked);
#if SYMMETRIC
    prepare_facts();
#endif
    for (int i = 0; i < threads; i++) {
        E.workers[i] = calloc(1, sizeof(Worker) + 256);
        E.workers[i]->least = MANY;
    }
    if (!E.table) return 0;
    Worker *w = E.workers[0];
    u64 print = print_of_state(first_state, &w->all);
    empty_print = 0;
    for (u32 i = 0; i < W; i++) {
        empty_print ^= of_word(0, i);
        if (first_state[i]) add_word(&w->dirty, i);
    }
    E.first = print;
    enter(print, 1);
    store(w, first_state, print, FIRST_WORDS(w));
    no_words(&w->dirty);
    E.count = 1;
    w->found = 0;
    check_initial();
    next_level();
    E.depth = 0;
    return 1;
}

void end(void) {
    for (int i = 0; i < E.threads; i++) {
        if (E.workers[i]->in) free_block(E.workers[i]->in);
        if (E.workers[i]->out) free_block(E.workers[i]->out);
        free_pool(&E.workers[i]->pool);
        free(E.workers[i]);
    }
    for (u64 i = E.taken; i < E.now.count; i++) free_block(E.now.all[i]);
    for (u64 i = 0; i < E.next.count; i++) free_block(E.next.all[i]);
    for (u64 i = 0; i < E.kept.count; i++) free_block(E.kept.all[i]);
    free(E.met), free(E.now.all), free(E.next.all), free(E.kept.all);
#if ZONE < W
    forget_covers();
#endif
#if SYMMETRIC
    forget_facts();
#endif
    if (E.table) munmap(E.table, (E.mask + 1) * sizeof(Slot));
    memset(&E, 0, sizeof E);
}

/* --- queries ----------- */

void numbers(u64 *to) {
    u64 generated = 0, found = 0, all = 0;
    for (int i = 0; i < E.threads; i++)
    {
        Worker *w = E.workers[i];
        generated += w->generated, all += w->all, found += w->out ? w->out->states : 0;
    }
    for (u64 i = 0; i < E.next.count; i++) found += E.next.all[i]->states;
    to[0] = E.count, to[1] = generated, to[2] = E.depth, to[3] = E.level_states, to[4] = found;
    to[5] = (E.mask + 1) * sizeof(Slot) + E.in_memory, to[6] = E.file_end;
    to[7] = all;
    to[8] = E.dropped, to[9] = E.narrowed, to[10] = E.limited;
}

int has_run(u32 action) { return E.ran[action]; }

u64 print_of(const u64 *s) {
    u64 names;
    return print_of_state(s, &names);
}

/* The parent's fingerprint; 0 for the initial state or an unknown one. */
u64 state_before(u64 print) {
    for (u64 i = print & E.mask; E.table[i].print; i = (i + 1) & E.mask)
        if (E.table[i].print == print) {
            u64 from = E.table[i].from & FROM;
            if (print == E.first) return 0;
            for (u64 j = from & E.mask; E.table[j].print; j = (j + 1) & E.mask)
                if ((E.table[j].print & FROM) == from) return E.table[j].print;
            return 0;
        }
    return 0;
}

/* The states in which a claim is broken, each with the action that led there; how many. */
u32 hits_of(u32 claim, u64 *prints, u32 *by) {
    u32 count = 0;
    for (; count < KEPT_HITS && E.hits[claim][count].print; count++)
        prints[count] = E.hits[claim][count].print, by[count] = E.hits[claim][count].action;
    return count;
}

/* Clear the hits. `ignored` claims (one bit each) are no longer checked. */
void resume(const u64 *ignored) {
    memset(E.hits, 0, sizeof E.hits);
    E.hit = 0;
    for (u32 a = 0; a <= ACTIONS; a++)
        for (u32 i = 0; i < CW; i++) asked[a][i] &= ~ignored[i];
    if (!E.workers[0]->generated) check_initial();
}

static void list_successor(Worker *w, const u64 *t, u64 print, u32 action) {
    if (w->wanted && print != w->wanted) return;
    if (w->seen < w->capacity) {
        memcpy(w->list + w->seen * W, t, W * 8);
        w->list_actions[w->seen] = action;
    }
    w->seen++;
}

static void set_state(Worker *w, const u64 *s) {
    w->print = print_of(s);
    no_words(&w->dirty), no_words(&w->held);
    for (u32 i = 0; i < W; i++) {
        set_word(w->s, i, s[i]);
        if (!SMALL) set_word(w->t, i, s[i]);
        if (s[i]) add_word(&w->held, i);
    }
    prepare_hash(w);
}

/* The states after each step from `s`, with the numbers of the actions; how many there are. If a
   fingerprint is `wanted`, only those that have it. */
u64 successors(const u64 *s, u64 *states, u32 *by, u64 capacity, u64 wanted) {
    Worker *w = calloc(1, sizeof(Worker));
    w->mode = LIST, w->list = states, w->list_actions = by, w->capacity = capacity, w->wanted = wanted;
    set_state(w, s);
    take_all(w);
    u64 count = w->seen;
    free_pool(&w->pool);
    free(w);
    return count;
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
