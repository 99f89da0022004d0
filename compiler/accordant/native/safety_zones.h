/* Zones for safety; safety_zones.py says which executions they cover. There is one matrix, of real
   times. A clock gains its rate in milliseconds in PERIOD units of real time. */

#define ORIGIN(clock) (NEXT + 1 + (clock))

static void narrow(Case *c, int m, int i, int j, Int bound) { constrain(c->bound[m], i, j, bound); }

static int has_origin(u64 flags, int m, int v) { return (flags & PLACED(v - ORIGIN(0))) != 0; }

static Int rate_of(Case *c, int clock) {
    if (clock == REAL_CLOCK || SLOW_RATE == FAST_RATE) return (SLOW_RATE + FAST_RATE) / 2;
    if (!(c->flags & RATED(clock))) c->flags |= RATED(clock) | FAST(clock) * decide(c, 0), c->changed = 1;
    return c->flags & FAST(clock) ? FAST_RATE : SLOW_RATE;
}

/* Decide whether `rest` plus the sum of some values times their factors is at most zero, or is zero. */
static int compare(Worker *w, int equal, int count, const Int *factors, const Int *values, Int rest) {
    Case *c = w->cases;
    Int own[CLOCKS][NEXT + 1] = {{0}}, whole[CLOCKS] = {0};
    Wide a[VARIABLES] = {0}, limit = -(Wide)rest;
    u32 clocks = 0, origins = 0;
    for (int k = 0; k < count; k++) {
        int tag = tag_of(values[k]);
        limit -= (Wide)factors[k] * offset_of(values[k]);
        if (tag >= 0) own[tag / (NEXT + 1)][tag % (NEXT + 1)] += factors[k];
    }
    for (int n = 0; n < CLOCKS; n++) {
        for (int v = 0; v <= NEXT; v++) whole[n] += own[n][v], clocks |= (u32)(own[n][v] != 0) << n;
        origins |= (u32)(whole[n] != 0) << n;
    }
    if (!clocks) return equal ? limit == 0 : limit >= 0;
    if (equal && origins & (origins - 1)) return note_limit(BY_OFFSETS), 0;
    load_zone(c);
    for (int n = 0; n < CLOCKS; n++) {
        if (!(clocks >> n & 1)) continue;
        Wide rate = !limit && clocks == 1u << n ? 1 : rate_of(c, n);
        for (int v = 0; v <= NEXT; v++) a[v] += rate * own[n][v];
        a[ORIGIN(n)] = -rate * whole[n];
        if (whole[n] && !(c->flags & PLACED(n))) constrain(c->bound[0], ORIGIN(n), EARLIEST(c->flags), 1);
    }
    u32 depth = c->depth;
    int holds;
    if (origins & (origins - 1)) {              /* clocks are far apart: the one that is ahead decides */
        int first = __builtin_ctz(origins);
        for (int n = first + 1; n < CLOCKS; n++) {
            Wide order[VARIABLES] = {0};
            order[ORIGIN(n)] = 1, order[ORIGIN(first)] = -1;
            if (origins >> n & 1 && at_most(c, 0, order, 0)) first = n;
        }
        note_limit(BY_OFFSETS), holds = a[ORIGIN(first)] > 0;
    } else if ((holds = at_most(c, 0, a, limit * PERIOD)) && equal) {
        for (int v = 0; v < VARIABLES; v++) a[v] = -a[v];
        holds = at_most(c, 0, a, -limit * PERIOD);
    }
    for (int n = 0; n < CLOCKS && c->depth != depth; n++) c->flags |= PLACED(n) * (origins >> n & 1);
    return holds;
}

/* Begin a tick: there is a later instant. */
static void begin_tick(Case *c) { load_zone(c), constrain(c->bound[0], 0, NEXT, 0); }

INLINE u32 kept_instants(Case *c, u32 used, int counts) { return used; }

INLINE u32 instant_bit(Int value) { return tag_of(value) < 0 ? 0 : 1u << tag_of(value) % (NEXT + 1); }

INLINE Int renumbered(const Case *c, Int value, const int *to) {
    int tag = tag_of(value);
    return tag < 0 ? value : offset_of(value) + READING(tag / (NEXT + 1), to[tag % (NEXT + 1)]);
}
