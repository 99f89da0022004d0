/* Zones as difference bound matrices (David Dill, Timing Assumptions and Verification of Finite-State
   Concurrent Systems, 1989). zones.py translates the model, and says which executions are covered.

   An *instant* is a real time at which steps are taken: 0 is the present, and greater ones are
   earlier. The *origin* of a clock is the real time at which it read zero. A zone has an upper bound
   on the difference of any two of these variables, and a state stands for all their values within
   the bounds. A *reading* is a clock at an instant, plus an offset.

   A comparison that can come out either way splits the zone. So whatever compares readings runs
   once for each *case*: a path of decisions, in depth-first order.

   For liveness, no execution is left out (LOOSE). A reading for which there is no instant left
   becomes *vague*: it is only known to be earlier than all instants. A value that is no reading plus
   an offset below 2^38 is vague too, and of NO_CLOCK. A comparison with a vague value goes either way,
   unless that knowledge decides it. Vague values have three ages; at the last they are LONG_AGO:
   each clock exceeds their magnitude by that much, and outweighs them in every comparison.

   Written for the instance: INSTANTS, CLOCKS, ZONE (the first word of the zone in a state), CAP, and
   the rates. A clock gains its rate in milliseconds in PERIOD units of real time. */

#define NEXT INSTANTS                           /* the instant after a tick */
#define ORIGIN(clock) (INSTANTS + 1 + (clock))
#define VARIABLES ORIGIN(CLOCKS)
#define CELL(i, j) (ZONE + 1 + ((i) - ((i) > NEXT)) * (VARIABLES - 1) + (j) - ((j) > NEXT))

/* A value is a tag times 2^40, plus a signed offset. Tag 0 is a plain value; `tag_of` subtracts 1. */
#define READING(clock, instant) ((Int)(1 + (clock) * (NEXT + 1) + (instant)) << 40)
INLINE int tag_of(Int value) { return ((value + (1ll << 39)) >> 40) - 1; }  /* -1: no reading */

#define VAGUE_TAGS (CLOCKS * (NEXT + 1))
#define VAGUE(clock, age) ((Int)(1 + VAGUE_TAGS + 3 * (clock) + (age)) << 40)
#define NO_CLOCK CLOCKS
#define LONG_AGO (1ll << 38)
#define AGING (1u << 30)                        /* among instants: a vague value is not yet LONG_AGO */
INLINE Int offset_of(Int value) { return value - (Int)(tag_of(value) + 1) * (1ll << 40); }

INLINE int is_long_ago(Int value) { return tag_of(value) >= VAGUE_TAGS && (tag_of(value) - VAGUE_TAGS) % 3 == 2; }

/* Divide by a positive number, rounding down. That makes no magnitude greater. */
INLINE Int divided(Int value, Int by) {
    return tag_of(value) < 0 ? value / by - (value % by < 0) : VAGUE(NO_CLOCK, 2 * is_long_ago(value));
}

/* A bound is twice a difference, plus one if it may be reached. Stored, NO_BOUND is zero. */
#define NO_BOUND (1ll << 62)
#define FAR (1ll << 55)
#define MOST_DECISIONS 48
#define MOST_CASES (1 << 16)
typedef __int128 Wide;

/* The first word of a zone has the number of its earliest instant, and three bits for each clock. */
#define EARLIEST(flags) ((int)((flags) & 15))
#define RATED(clock) (16ull << 3 * (clock))     /* it has a rate; that is chosen when it first matters */
#define FAST(clock) (32ull << 3 * (clock))
#define PLACED(clock) (64ull << 3 * (clock))    /* the zone has its origin; likewise */

typedef struct Case {
    const u64 *s;
    struct Case *outer;
    u64 path, flags, guesses[MOST_DECISIONS];
    u32 depth, number;
    int loaded, changed, passes;
    Int bound[VARIABLES][VARIABLES];
} Case;

INLINE void begin_case(Case *c) { c->depth = c->loaded = c->changed = c->passes = 0, c->flags = c->s[ZONE]; }

/* Advance to the next path; return whether there is one. */
static int next_case(Worker *w, Case *c) {
    while (c->depth && c->path >> (c->depth - 1) & 1) c->depth--;
    if (c->depth && ++c->number == MOST_CASES) note_limit(BY_RANGE), c->depth = 0;
    if (!c->depth) return w->cases = c->outer, 0;
    c->path = (c->path & ((1ull << (c->depth - 1)) - 1)) | 1ull << (c->depth - 1);
    return begin_case(c), 1;
}

#define EACH_CASE(...) {                                                                           \
    Case c_; c_.s = s, c_.outer = w->cases, c_.path = c_.number = 0, w->cases = &c_, begin_case(&c_); \
    do { w->lost = 0; __VA_ARGS__ } while (next_case(w, &c_)); }

static int decide(Case *c, u64 guess) {
    if (c->depth == MOST_DECISIONS) return note_limit(BY_RANGE), 1;
    c->guesses[c->depth] = guess;
    return !(c->path >> c->depth++ & 1);
}

/* Decide what a zone cannot keep. In one case, equal `keys` other than zero get the same answer. */
static int guessed(Case *c, u64 key) {
    for (u32 k = 0; key && k < c->depth; k++)
        if (c->guesses[k] == (key | 1)) return !(c->path >> k & 1);
    return decide(c, key ? key | 1 : 0);
}

static void load_zone(Case *c) {
    if (c->loaded) return;
    c->loaded = 1;
    for (int i = 0; i < VARIABLES; i++)
        for (int j = 0; j < VARIABLES; j++)
            c->bound[i][j] = i == j ? 1 : i == NEXT || j == NEXT ? NO_BOUND : c->s[CELL(i, j)] ^ NO_BOUND;
}

INLINE Int sum_of(Int a, Int b) { return a == NO_BOUND || b == NO_BOUND ? NO_BOUND : a + b - ((a | b) & 1); }

/* Add a bound on i - j that is consistent with the zone, and restore its canonical form. */
static void constrain(Case *c, int i, int j, Int bound) {
    for (int x = 0; x < VARIABLES; x++) {
        Int part = sum_of(c->bound[x][i], bound);
        for (int y = 0; y < VARIABLES && part != NO_BOUND; y++) {
            Int whole = sum_of(part, c->bound[j][y]);
            if (whole < c->bound[x][y]) c->bound[x][y] = whole;
        }
    }
}

/* Whether the sum of `a` times the variables, whose factors add up to zero, is always at most
   `limit`, or always below it. Each positive factor is paired off with negative ones, in both orders.
   That is exact for up to four variables, and otherwise errs towards no. */
static int always(const Case *c, const Wide *a, int sign, Wide limit, int below) {
    for (int backwards = 0; backwards < 2; backwards++) {
        Wide left[VARIABLES], most = 0;
        int strict = 0, bounded = 1, pairs = 0;
        for (int v = 0; v < VARIABLES; v++) left[v] = sign * a[v];
        for (int i = 0; i < VARIABLES; i++)
            for (int k = 0; k < VARIABLES && left[i] > 0; k++) {
                int j = backwards ? VARIABLES - 1 - k : k;
                if (left[j] >= 0) continue;
                Wide part = left[i] < -left[j] ? left[i] : -left[j];
                left[i] -= part, left[j] += part, pairs++;
                bounded &= c->bound[i][j] != NO_BOUND, strict |= !(c->bound[i][j] & 1);
                if (bounded) most += part * (c->bound[i][j] >> 1);
            }
        if (bounded && (most < limit || (most == limit && (strict || !below)))) return 1;
        if (pairs < 2) break;
    }
    return 0;
}

/* Decide whether that sum is at most `limit`. A zone can keep the decision only if it is about a
   difference. Otherwise both cases keep the whole zone, which adds executions and loses none. */
static int at_most(Case *c, const Wide *a, Wide limit) {
    if (always(c, a, 1, limit, 0)) return 1;
    if (always(c, a, -1, -limit, 1)) return 0;
    int i = 0, j = 0, count = 0;
    u64 guess = scrambled(limit);
    for (int v = 0; v < VARIABLES; v++) {
        if (a[v]) count++, *(a[v] > 0 ? &i : &j) = v;
        guess = scrambled(guess + a[v]);
    }
    Wide most = limit / a[i] - (limit % a[i] < 0);
    if (count == 2 && -FAR < most && most < FAR) {
        Int bound = 2 * (Int)most + 1;
        if (sum_of(bound, c->bound[j][i]) < 1) return 0;
        int holds = decide(c, 0);
        holds ? constrain(c, i, j, bound) : constrain(c, j, i, 1 - bound);
        return c->changed = 1, holds;
    }
    return guessed(c, guess | 1);
}

static Int rate_of(Case *c, int clock) {
    if (clock == REAL_CLOCK || SLOW_RATE == FAST_RATE) return (SLOW_RATE + FAST_RATE) / 2;
    if (!(c->flags & RATED(clock))) c->flags |= RATED(clock) | FAST(clock) * decide(c, 0), c->changed = 1;
    return c->flags & FAST(clock) ? FAST_RATE : SLOW_RATE;
}

/* Decide whether `rest` plus the sum of some values times their factors is at most zero, or is zero. */
static int compare_exact(Worker *w, u64 key, int equal, int count, const Int *factors, const Int *values, Int rest) {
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
    if (LOOSE && origins & (origins - 1)) return guessed(c, key);
    if (equal && origins & (origins - 1)) return note_limit(BY_OFFSETS), 0;
    load_zone(c);
    for (int n = 0; n < CLOCKS; n++) {
        if (!(clocks >> n & 1)) continue;
        Wide rate = !limit && clocks == 1u << n ? 1 : rate_of(c, n);
        for (int v = 0; v <= NEXT; v++) a[v] += rate * own[n][v];
        a[ORIGIN(n)] = -rate * whole[n];
        if (whole[n] && !(c->flags & PLACED(n))) constrain(c, ORIGIN(n), EARLIEST(c->flags), 1);
    }
    u32 depth = c->depth;
    int holds;
    if (origins & (origins - 1)) {              /* clocks are far apart: the one that is ahead decides */
        int first = __builtin_ctz(origins);
        for (int n = first + 1; n < CLOCKS; n++) {
            Wide order[VARIABLES] = {0};
            order[ORIGIN(n)] = 1, order[ORIGIN(first)] = -1;
            if (origins >> n & 1 && at_most(c, order, 0)) first = n;
        }
        note_limit(BY_OFFSETS), holds = a[ORIGIN(first)] > 0;
    } else if ((holds = at_most(c, a, limit * PERIOD)) && equal) {
        for (int v = 0; v < VARIABLES; v++) a[v] = -a[v];
        holds = at_most(c, a, -limit * PERIOD);
    }
    for (int n = 0; n < CLOCKS && c->depth != depth; n++) c->flags |= PLACED(n) * (origins >> n & 1);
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
    for (int k = 0; LOOSE && k < count; k++)
        if (tag_of(values[k]) >= VAGUE_TAGS) {
            Int present = present_factor(count, factors, values);
            if (present) return !equal && present < 0;
            return compare_vague(w, key, 1, count, factors, values, rest) &&
                   (!equal || compare_vague(w, scrambled(key), -1, count, factors, values, rest));
        }
    return compare_exact(w, key, equal, count, factors, values, rest);
}

/* Begin a tick: there is a later instant. */
static void begin_tick(Case *c) { load_zone(c), constrain(c, 0, NEXT, 0); }

/* Return the `used` instants for which there is room. If the tick `counts`, decide whether time
   `passes` in it: the earliest variable that was within CAP of the present is dropped, or no longer
   is, and vague values get older.

   If time diverges, infinitely many ticks meet the first condition. Some of these are far enough apart
   that whatever was vague at one is LONG_AGO at the next. So time passes infinitely often. */
static u32 kept_instants(Case *c, u32 used, int counts) {
    u32 kept = used & ~AGING;
    while (LOOSE && __builtin_popcount(kept) >= INSTANTS) kept ^= 1u << (31 - __builtin_clz(kept));
    int v = VARIABLES - 1;
    while (v >= 0 && !((v > NEXT ? c->flags & PLACED(v - ORIGIN(0)) : v <= EARLIEST(c->flags)) &&
                       c->bound[v][0] > -2 * CAP)) v--;
    c->passes = counts;
    if (counts && (v > NEXT || kept >> v & 1)) {
        Wide age[VARIABLES] = {0};
        age[NEXT] = 1, age[v] = -1, c->passes = !at_most(c, age, CAP);
    }
    if (c->passes && used & AGING) c->passes = decide(c, 0);
    return kept;
}

/* End a tick. Only the instants in `used` are kept, and `to` gets their new numbers; 0 if they are too
   many. Bounds beyond CAP are extrapolated, which adds executions and leaves finitely many zones. */
static int end_tick(Case *c, u32 used, int *to) {
    int from[VARIABLES], count = 0;
    if (__builtin_popcount(used) >= INSTANTS) return note_limit(BY_INSTANTS), 0;
    for (int v = 0; v < VARIABLES; v++) from[v] = v > NEXT && c->flags & PLACED(v - ORIGIN(0)) ? v : -1;
    from[0] = NEXT;
    for (int v = 0; v < INSTANTS; v++)
        if ((to[v] = used >> v & 1 ? ++count : 0)) from[count] = v;
    Int old[VARIABLES][VARIABLES];
    memcpy(old, c->bound, sizeof old);
    for (int i = 0; i < VARIABLES; i++)
        for (int j = 0; j < VARIABLES; j++) {
            Int bound = i == j ? 1 : from[i] < 0 || from[j] < 0 ? NO_BOUND : old[from[i]][from[j]];
            c->bound[i][j] = bound > 2 * CAP + 1 ? NO_BOUND : bound < -2 * CAP ? -2 * CAP : bound;
        }
    for (int k = 0; k < VARIABLES; k++)
        for (int i = 0; i < VARIABLES && from[k] >= 0; i++)
            for (int j = 0; j < VARIABLES && from[i] >= 0; j++) {
                Int bound = sum_of(c->bound[i][k], c->bound[k][j]);
                if (bound < c->bound[i][j]) c->bound[i][j] = bound;
            }
    c->flags = c->flags >> 4 << 4 | count;
    return c->changed = 2;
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

INLINE int has_variable(u64 flags, int v) { return v < NEXT || (v > NEXT && flags & PLACED(v - ORIGIN(0))); }

/* End a step with the zone of its case. One that only narrows the zone leads nowhere new. */
static void end_case(Worker *w, u64 *t, u32 action) {
    Case *c = w->cases;
    if (w->lost) return left_range(w, t);
    int differs = c->changed != 1;
    if (SMALL) differs |= memcmp(t, c->s, W * 8) != 0;
    else EACH_WORD(i, &w->dirty) differs |= t[i] != c->s[i];
    if (!differs) return undo(w, t);
    if (c->changed) {
        load_zone(c), write_bits(w, t, ZONE * 64, ~0ull, c->flags);
        for (int i = 0; i < VARIABLES; i++)
            for (int j = 0; j < VARIABLES; j++) {
                if (i == j || i == NEXT || j == NEXT) continue;
                int kept = has_variable(c->flags, i) && has_variable(c->flags, j);
                u64 stored = kept ? c->bound[i][j] ^ NO_BOUND : 0;
                if (stored != t[CELL(i, j)]) write_bits(w, t, CELL(i, j) * 64, ~0ull, stored);
            }
    }
    successor(w, t, action), w->lost = 0;
}
