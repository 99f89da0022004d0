/* --- states to learn from ------------------------------------------------------------------------

   Random executions, of which states are handed over as they are. This text stands in place of the
   visit: no state is entered anywhere, and each value is a bit of its own.

   Left to chance, an execution uses up the ballots of a small instance before one is finished, and
   then all nodes soon know all there is to know. So each has habits: how often it takes which action,
   and which parts of the state stay as they are, as if nodes were slow or cut off (Groce and others,
   Swarm Testing, 2012). And executions go on from the states that were new: in which a bit has
   changed, for the first time while a certain other one was set, or was not (Lipovetzky and Geffner,
   Width and Serialization of Classical Planning Problems, 2012). */

#define ROWS ((1 << 22) / W)                    /* beyond 64 MiB changes share their rows */
#define STEP 512                                /* words that take as long to compare as one step */
#define SUCCESSOR 16                            /* and as one possible step */
#define ROUND 20000                             /* steps after which it is seen how much was new */

static Worker worker;
static struct { u64 seed; u32 power; } habit;   /* one of 2^power bits is frozen, or none */
static struct { u32 count, word[W]; u8 has[W]; } used; /* all other words of the state are zero */
static double weight[FUNCTIONS];
static struct { u32 count, word[W]; u64 bits[W]; } change; /* what the chosen step turns over */
typedef struct { u64 sum; struct { u64 ever, always; } set[W]; } Met;
static Met *met;                                /* of a change: what was set then; see `meet` */
static u64 compared;                            /* words in `meet`, and what took as long */
static u64 context[W];                          /* bits beside each of which a change is another one */

static u64 some_bits(void) { return scrambled(worker.random += 0x9E3779B97F4A7C15ull); }
static u32 below(u32 count) { return (some_bits() >> 32) * count >> 32; }

/* The bits of a word that no step changes. */
static u64 frozen(u32 i) {
    u64 all = habit.power ? ~0ull : 0;
    for (u32 j = 0; j < habit.power; j++) all &= scrambled(habit.seed + 8 * i + j);
    return all;
}

static void use(u32 i) {
    if (!used.has[i]) used.has[i] = 1, used.word[used.count++] = i;
}

/* Take note of a possible step; in the end each is the chosen one with the same chance. */
void successor(Worker *w, u64 *t, u32 action) {
    u32 count = 0, word[W];
    u64 bits[W], hindered = 0;
    compared += SUCCESSOR;
    EACH_WORD(i, &w->dirty) {
        if (t[i] == w->s[i]) continue;
        word[count] = i, bits[count] = t[i] ^ w->s[i];
        hindered |= bits[count++] & frozen(i);
    }
    undo(w, t);
    if (!count || hindered || below(++w->seen)) return;
    for (change.count = count; count--;) change.word[count] = word[count], change.bits[count] = bits[count];
}

void left_range(Worker *w, u64 *t) { undo(w, t); }
void look_at_clock(Worker *w) {}               /* these executions are limited by their steps */

/* `unasked`: of each action, whether a node takes it of its own accord. Those disturb. */
static void new_habits(const u8 *unasked) {
    u32 calm = below(5);
    habit.seed = some_bits(), habit.power = below(4) ? 2 + below(4) : 0;
    for (u32 i = 0; i < FUNCTIONS; i++)
        weight[i] = 1.0 / (1 << (below(3) ? below(3) : below(12)) + calm * unasked[actions[i].number]);
}

static void begin_in(const u64 *state, const u8 *unasked) {
    memcpy(worker.s, state, W * 8), memcpy(worker.t, state, W * 8);
    while (used.count) used.has[used.word[--used.count]] = 0;
    for (u32 i = 0; i < W; i++)
        if (state[i]) use(i);
    new_habits(unasked);
}

/* Take one random step, if there is one that changes the state. */
static int step(void) {
    double left[FUNCTIONS], sum = 0;            /* sums of few powers of two are exact */
    for (u32 i = 0; i < FUNCTIONS; i++) sum += left[i] = weight[i];
    for (worker.seen = 0; !worker.seen;) {
        if (sum == 0) return 0;
        u32 i = 0;
        for (double at = sum * below(1 << 20) / (1 << 20); (at -= left[i]) >= 0;) i++;
        sum -= left[i], left[i] = 0;
        actions[i].take(&worker);
    }
    for (u32 k = 0; k < change.count; k++)
        use(change.word[k]), worker.t[change.word[k]] = worker.s[change.word[k]] ^= change.bits[k];
    return 1;
}

/* Note the state beside a change; not zero if a bit is set for the first time, or is not. Most words
   are zero, so a sum over the others tells whether all is still there that always was. */
static u64 meet(u64 number) {
    Met *row = met + number % ROWS;
    u64 fresh = 0, sum = 1;
    compared += used.count;
    for (u32 k = 0; k < used.count; k++) {
        u64 j = used.word[k], s = worker.s[j];
        fresh |= s & ~row->set[j].ever, row->set[j].ever |= s;
        sum += row->set[j].always = row->sum ? row->set[j].always & s : s;
    }
    for (u32 j = 0; row->sum && sum != row->sum && j < W; j++)
        if (row->set[j].always && !used.has[j]) row->set[j].always = 0;
    fresh |= sum ^ row->sum, row->sum = sum;
    return fresh;
}

/* Whether the last step has led to something new. */
static int is_new(void) {
    u64 fresh = 0;
    for (u32 k = 0; k < change.count; k++)
        for (u64 some = change.bits[k] & worker.s[change.word[k]]; some; some &= some - 1) {
            u64 i = change.word[k] * 64 + FIRST(some);
            fresh |= meet(i);
            for (u32 n = 0; n < used.count; n++)
                for (u64 j = used.word[n], other = context[j] & worker.s[j]; other; other &= other - 1)
                    fresh |= meet(i + 64ull * W * (1 + j * 64 + FIRST(other)));
        }
    return fresh != 0;
}

/* Tell changes apart by more bits; return whether there were any left. */
static int widen(int times) {
    for (u32 i = 0; i < W; i++) context[i] |= times >= 3 ? ~0ull : some_bits() & some_bits();
    return times <= 3;
}

/* Add new states to the `count` of `states`, for so many `steps` or until hardly any is new; return
   how many there are then. Where there is no more `room` they take the places of others, but not of
   those that were given. */
u64 discover(u64 seed, const u8 *unasked, u64 *states, u64 count, u64 room, u64 steps) {
    worker.random = scrambled(seed), compared = 0;
    memset(context, 0, sizeof context);
    met = calloc(ROWS, sizeof *met);
    u32 *spent = calloc(room, sizeof(u32));     /* steps on the way to a state: they use values up */
    u64 given = count, found = 0;
    for (u64 taken = 0, next = ROUND, widened = 0; met && spent && taken + compared / STEP < steps; taken++) {
        if (taken >= next) {
            if (found < ROUND / 200 && !widen(widened++) && found < 4) break;
            found = 0, next += ROUND;
        }
        int far = !below(32);
        u32 from = below(far ? given : count), other = below(count);
        if (spent[other] < spent[from]) from = other;
        u32 depth = spent[from];
        begin_in(states + (u64)from * W, unasked);
        for (u32 left = 1 + below(far ? 64 : 12); left && step(); left--, taken++, depth++) {
            if (!is_new()) continue;
            u64 to = count < room ? count++ : given + below(room - given);
            memcpy(states + to * W, worker.s, W * 8);
            spent[to] = depth, found++;
        }
    }
    free(met), free(spent);
    return count;
}

/* Take executions from the `count` states of `starts`, of up to `steps` steps each, and put one of
   `every` states into `to`, until there are `room`; return how many there are. */
u64 roam(u64 seed, const u8 *unasked, const u64 *starts, u64 count, u32 steps, u32 every, u64 *to, u64 room) {
    worker.random = scrambled(seed);
    u64 found = 0;
    for (u64 tries = 0; tries < room && found < room; tries++) {
        begin_in(starts + (u64)below(count) * W, unasked);
        for (u32 left = 1 + below(steps); left && found < room && step(); left--)
            if (!below(every)) memcpy(to + found++ * W, worker.s, W * 8);
    }
    return found;
}

/* For `count` bits of the state from the bit `first` on: in which of the states they are set. Each
   gets a row of `size` bytes. */
void gather(const u64 *states, u64 number, u32 first, u32 count, u8 *to, u64 size) {
    for (u64 i = 0; i < number; i++)
        for (u32 j = first; (j = next_bit(states + i * W, j, first + count)) < first + count; j++)
            to[(j - first) * size + i / 8] |= 1 << i % 8;
}
