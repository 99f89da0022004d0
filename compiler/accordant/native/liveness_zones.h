/* Zones for liveness, which leave out no execution.

   Each clock has a matrix of its own, of what it read at the instants, in whole milliseconds. So what
   a node measures is exact. A bound in one matrix implies a slightly weaker one in the others, which
   allows for rounding and for any rates within the drift, however they vary. The matrix of
   REAL_CLOCK is not rounded. If clocks are ALIGNED, they all gain the same whole milliseconds; that
   leaves out executions, and serves only to find counterexamples.

   A reading for which there is no instant left becomes *vague*: it is only known to be earlier than
   all instants. A value that is no reading plus an offset below 2^38 is vague too, and of NO_CLOCK.
   A comparison with a vague value goes either way, unless that knowledge decides it. Vague values
   have three ages; at the last they are LONG_AGO: each clock exceeds their magnitude by that much,
   and outweighs them in every comparison. */

#define ORIGIN (NEXT + 1)

#define VAGUE_TAGS (CLOCKS * (NEXT + 1))
#define VAGUE(clock, age) ((Int)(1 + VAGUE_TAGS + 3 * (clock) + (age)) << 40)
#define NO_CLOCK CLOCKS
#define LONG_AGO (1ll << 38)

INLINE int is_long_ago(Int value) { return tag_of(value) >= VAGUE_TAGS && (tag_of(value) - VAGUE_TAGS) % 3 == 2; }

/* Divide by a positive number, rounding down. That makes no magnitude greater. */
INLINE Int divided(Int value, Int by) {
    return tag_of(value) < 0 ? value / by - (value % by < 0) : VAGUE(NO_CLOCK, 2 * is_long_ago(value));
}

static int has_origin(u64 flags, int m, int v) { return (flags & PLACED(m)) != 0; }

/* Return the bound on a difference of readings of the clock `to`, given one of the clock `from`.

   Readings are whole numbers, whose difference is less than one away from the exact difference. That
   of the other clock is greater or less by at most the ratio of their rates. */
static Int implied(int from, int to, Int bound) {
    if (ALIGNED) return bound;
    Wide exact = (bound >> 1) + (from != REAL_CLOCK && bound & 1), steady = (SLOW_RATE + FAST_RATE) / 2;
    Wide gained = to == REAL_CLOCK ? steady : exact > 0 ? FAST_RATE : SLOW_RATE;
    Wide measured = from == REAL_CLOCK ? steady : exact > 0 ? SLOW_RATE : FAST_RATE;
    Wide most = exact * gained / measured + (exact * gained % measured > 0);
    int strict = to == REAL_CLOCK;
    return most >= FAR ? NO_BOUND : most <= -FAR ? -2 * FAR + 1 : 2 * (Int)most + !strict;
}

/* Give the matrix `to` what `from` implies; return whether that is anything new. */
static int transfer(Case *c, int from, int to) {
    int narrowed = 0;
    for (int i = 0; i <= NEXT; i++)
        for (int j = 0; j <= NEXT && !c->empty; j++) {
            if (i == j || c->bound[from][i][j] == NO_BOUND) continue;
            Int bound = implied(from, to, c->bound[from][i][j]);
            if (bound >= c->bound[to][i][j]) continue;
            if (sum_of(bound, c->bound[to][j][i]) < 1) c->empty = 1;
            else constrain(c->bound[to], i, j, bound), narrowed = 1;
        }
    return narrowed;
}

/* Transfer from some matrices until nothing is new. To stop earlier only adds executions. */
static void reconcile(Case *c, u32 narrowed) {
    for (int turn = 0; narrowed && turn < 4 * CLOCKS; turn++) {
        int from = __builtin_ctz(narrowed);
        narrowed &= narrowed - 1;
        for (int to = 0; to < CLOCKS; to++)
            if (to != from && transfer(c, from, to)) narrowed |= 1u << to;
    }
}

static void narrow(Case *c, int m, int i, int j, Int bound) {
    constrain(c->bound[m], i, j, bound);
    reconcile(c, 1u << m);
}

/* Decide whether `rest` plus the sum of some values times their factors is at most zero, or is zero. */
static int compare_exact(Worker *w, u64 key, int equal, int count, const Int *factors, const Int *values, Int rest) {
    Case *c = w->cases;
    Int own[CLOCKS][NEXT + 1] = {{0}};
    Wide a[VARIABLES] = {0}, limit = -(Wide)rest;
    int clock = -1;
    for (int k = 0; k < count; k++) {
        int tag = tag_of(values[k]);
        limit -= (Wide)factors[k] * offset_of(values[k]);
        if (tag >= 0) own[tag / (NEXT + 1)][tag % (NEXT + 1)] += factors[k];
    }
    for (int n = 0; n < CLOCKS; n++)
        for (int v = 0; v <= NEXT; v++) {
            if (!own[n][v]) continue;
            if (clock >= 0 && clock != n) return guessed(c, key);
            clock = n, a[v] = own[n][v], a[ORIGIN] -= own[n][v];
        }
    if (clock < 0) return equal ? limit == 0 : limit >= 0;
    load_zone(c);
    if (a[ORIGIN] && !(c->flags & PLACED(clock))) constrain(c->bound[clock], ORIGIN, EARLIEST(c->flags), 1);
    u32 depth = c->depth;
    int holds = at_most(c, clock, a, limit);
    if (holds && equal) {
        for (int v = 0; v < VARIABLES; v++) a[v] = -a[v];
        holds = at_most(c, clock, a, -limit);
    }
    if (a[ORIGIN] && c->depth != depth) c->flags |= PLACED(clock);
    return holds;
}

/* The same for `sign` times a sum that may have vague values, by the greatest that they can be. */
static int compare_vague(Worker *w, u64 key, int sign, int count, const Int *factors, const Int *values, Int rest) {
    Int scaled[count + 1], greatest[count + 1];
    int clock = -1, signs = 0;
    for (int k = 0; k < count; k++)
        if (tag_of(values[k]) >= 0 && tag_of(values[k]) < VAGUE_TAGS) clock = tag_of(values[k]) / (NEXT + 1);
    for (int k = 0; k < count; k++) {
        int tag = tag_of(values[k]) - VAGUE_TAGS, own = tag / 3;
        scaled[k] = sign * factors[k], greatest[k] = values[k];
        if (tag < 0) continue;
        if (clock < 0 || (own == NO_CLOCK && tag % 3 < 2)) return guessed(w->cases, key);
        signs |= scaled[k] > 0 ? 1 : 2;
        greatest[k] = offset_of(values[k]) + (tag % 3 < 2 ? READING(own, EARLIEST(w->cases->flags))
                                                          : READING(own == NO_CLOCK ? clock : own, 0) - LONG_AGO);
    }
    if (signs == 3) return guessed(w->cases, key);
    int holds = compare_exact(w, 0, 0, count, scaled, greatest, sign * rest);
    return holds == (signs == 1) ? holds : guessed(w->cases, key);
}

/* Return the factor of the present reading in a sum, if all else in it is plain or LONG_AGO; or zero. */
static Int present_factor(int count, const Int *factors, const Int *values) {
    Int sum = 0;
    for (int k = 0, present = -1; k < count; k++) {
        int tag = tag_of(values[k]);
        if (tag < 0 || is_long_ago(values[k])) continue;
        if (tag >= VAGUE_TAGS || tag % (NEXT + 1) % NEXT || (present >= 0 && tag != present)) return 0;
        present = tag, sum += factors[k];
    }
    return sum;
}

/* `key`, unless it is zero, stands for the compared terms and the values of their variables. */
static int compare(Worker *w, u64 key, int equal, int count, const Int *factors, const Int *values, Int rest) {
    for (int k = 0; k < count; k++)
        if (tag_of(values[k]) >= VAGUE_TAGS) {
            Int present = present_factor(count, factors, values);
            if (present) return !equal && present < 0;
            return compare_vague(w, key, 1, count, factors, values, rest) &&
                   (!equal || compare_vague(w, scrambled(key), -1, count, factors, values, rest));
        }
    return compare_exact(w, key, equal, count, factors, values, rest);
}

/* Begin a tick: there is a later instant. One clock may read the same while another moves on. */
static void begin_tick(Case *c) {
    load_zone(c);
    for (int m = 0; m < CLOCKS; m++) constrain(c->bound[m], 0, NEXT, ALIGNED || CLOCKS == 1 ? 0 : 1);
}

/* Return the `used` instants for which there is room. If the tick `counts`, decide whether time
   `passes` in it: the earliest variable that was within CAP of the present is dropped, or no longer
   is, and vague values get older. The first clock measures the age of an instant; CAP is so large that
   the others then exceed all their constants.

   If time diverges, infinitely many ticks meet the first condition. Some of these are far enough apart
   that whatever was vague at one is LONG_AGO at the next. So time passes infinitely often. */
static u32 kept_instants(Case *c, u32 used, int counts) {
    u32 kept = used & ~AGING;
    while (__builtin_popcount(kept) >= INSTANTS) kept ^= 1u << (31 - __builtin_clz(kept));
    int clock = 0, v = EARLIEST(c->flags);
    while (v >= 0 && c->bound[0][v][0] <= -2 * CAP) v--;
    for (int m = 0; m < CLOCKS; m++)
        if (c->flags & PLACED(m) && c->bound[m][ORIGIN][0] > -2 * CAP) clock = m, v = ORIGIN;
    c->passes = counts;
    if (counts && (v == ORIGIN || kept >> v & 1)) {
        Wide age[VARIABLES] = {0};
        age[NEXT] = 1, age[v] = -1, c->passes = !at_most(c, clock, age, CAP);
    }
    if (c->passes && used & AGING) c->passes = decide(c, 0);
    return kept;
}

INLINE u32 instant_bit(Int value) {
    int tag = tag_of(value);
    return tag < 0 ? 0 : tag < VAGUE_TAGS ? 1u << tag % (NEXT + 1) : AGING * ((tag - VAGUE_TAGS) % 3 < 2);
}

INLINE Int renumbered(const Case *c, Int value, const int *to) {
    int tag = tag_of(value), clock = tag / (NEXT + 1), instant = tag % (NEXT + 1);
    if (tag < 0 || tag >= VAGUE_TAGS) return value + ((Int)(c->passes && instant_bit(value)) << 40);
    return offset_of(value) + (to[instant] ? READING(clock, to[instant]) : VAGUE(clock, 0));
}
