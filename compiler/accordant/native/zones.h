/* Zones as difference bound matrices (David Dill, Timing Assumptions and Verification of Finite-State
   Concurrent Systems, 1989). safety_zones.h has the ticks and the comparisons.

   An *instant* is a time at which steps are taken: 0 is the present, and greater ones are earlier.
   The *origin* of a clock is the time at which it read zero. A matrix has an upper bound on the
   difference of any two of these variables, and a state stands for all their values within the
   bounds. A *reading* is a clock at an instant, plus an offset.

   A comparison that can come out either way splits the zone. So whatever compares readings runs
   once for each *case*: a path of decisions, in depth-first order.

   Written for the instance: INSTANTS, CLOCKS, ZONE (the first word of the zone in a state), its
   MATRICES with their ORIGINS, CAP, and the rates. */

#define NEXT INSTANTS                           /* the instant after a tick */
#define VARIABLES (INSTANTS + 1 + ORIGINS)
#define STORED(v) ((v) - ((v) > NEXT))
#define CELL(m, i, j) (ZONE + 1 + ((m) * (VARIABLES - 1) + STORED(i)) * (VARIABLES - 1) + STORED(j))

/* A value is a tag times 2^40, plus a signed offset. Tag 0 is a plain value; `tag_of` subtracts 1. */
#define READING(clock, instant) ((Int)(1 + (clock) * (NEXT + 1) + (instant)) << 40)
INLINE int tag_of(Int value) { return ((value + (1ll << 39)) >> 40) - 1; }  /* -1: no reading */

INLINE Int offset_of(Int value) { return value - (Int)(tag_of(value) + 1) * (1ll << 40); }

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

typedef Int Matrix[VARIABLES][VARIABLES];

typedef struct Case {
    const u64 *s;
    struct Case *outer;
    u64 path, flags, guesses[MOST_DECISIONS];
    u32 depth, number;
    int loaded, changed, empty;                  /* changed: 1 if narrowed, 2 by a tick */
    Matrix bound[MATRICES];
} Case;

INLINE void begin_case(Case *c) { c->depth = c->loaded = c->changed = c->empty = 0, c->flags = c->s[ZONE]; }

/* Advance to the next path; return whether there is one. */
static int next_case(Worker *w, Case *c) {
    if (!c->outer && ++w->cases_tried % 1024 == 0) {    /* one state can have millions */
        w->cases = 0;
        may_stop(w);
        w->cases = c;
    }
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
    for (int m = 0; m < MATRICES; m++)
        for (int i = 0; i < VARIABLES; i++)
            for (int j = 0; j < VARIABLES; j++)
                c->bound[m][i][j] = i == j ? 1 : i == NEXT || j == NEXT ? NO_BOUND : c->s[CELL(m, i, j)] ^ NO_BOUND;
}

INLINE Int sum_of(Int a, Int b) { return a == NO_BOUND || b == NO_BOUND ? NO_BOUND : a + b - ((a | b) & 1); }

/* Add a bound on i - j that is consistent with a matrix, and restore its canonical form. */
static void constrain(Matrix bounds, int i, int j, Int bound) {
    for (int x = 0; x < VARIABLES; x++) {
        Int part = sum_of(bounds[x][i], bound);
        for (int y = 0; y < VARIABLES && part != NO_BOUND; y++) {
            Int whole = sum_of(part, bounds[j][y]);
            if (whole < bounds[x][y]) bounds[x][y] = whole;
        }
    }
}

/* Whether the sum of `a` times the variables, whose factors add up to zero, is always at most
   `limit`, or always below it. Each positive factor is paired off with negative ones, in both orders.
   That is exact for up to four variables, and otherwise errs towards no. */
static int always(Matrix bounds, const Wide *a, int sign, Wide limit, int below) {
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
                bounded &= bounds[i][j] != NO_BOUND, strict |= !(bounds[i][j] & 1);
                if (bounded) most += part * (bounds[i][j] >> 1);
            }
        if (bounded && (most < limit || (most == limit && (strict || !below)))) return 1;
        if (pairs < 2) break;
    }
    return 0;
}

/* Each abstraction says how a matrix takes a bound, and whether it has a variable for an origin. */
static void narrow(Case *c, int m, int i, int j, Int bound);
static int has_origin(u64 flags, int m, int v);

/* Decide whether that sum is at most `limit`. A zone can keep the decision only if it is about a
   difference. Otherwise both cases keep the whole zone, which adds executions and loses none. */
static int at_most(Case *c, int m, const Wide *a, Wide limit) {
    if (always(c->bound[m], a, 1, limit, 0)) return 1;
    if (always(c->bound[m], a, -1, -limit, 1)) return 0;
    int i = 0, j = 0, count = 0;
    u64 guess = scrambled(scrambled(limit) + m);
    for (int v = 0; v < VARIABLES; v++) {
        if (a[v]) count++, *(a[v] > 0 ? &i : &j) = v;
        guess = scrambled(guess + a[v]);
    }
    Wide most = limit / a[i] - (limit % a[i] < 0);
    if (count == 2 && -FAR < most && most < FAR) {
        Int bound = 2 * (Int)most + 1;
        if (sum_of(bound, c->bound[m][j][i]) < 1) return 0;
        int holds = decide(c, 0);
        holds ? narrow(c, m, i, j, bound) : narrow(c, m, j, i, 1 - bound);
        return c->changed = 1, holds;
    }
    return guessed(c, guess | 1);
}

/* End a tick. Only the instants in `used` are kept, and `to` gets their new numbers; 0 if they are too
   many. Bounds beyond CAP are extrapolated, which adds executions and leaves finitely many zones. */
static int end_tick(Case *c, u32 used, int *to) {
    int from[VARIABLES], count = 0;
    if (c->empty) return 0;
    if (__builtin_popcount(used) >= INSTANTS) return note_limit(BY_INSTANTS), 0;
    for (int v = 0; v < VARIABLES; v++) from[v] = -1;
    from[0] = NEXT;
    for (int v = 0; v < INSTANTS; v++)
        if ((to[v] = used >> v & 1 ? ++count : 0)) from[count] = v;
    for (int m = 0; m < MATRICES; m++) {
        for (int v = NEXT + 1; v < VARIABLES; v++) from[v] = has_origin(c->flags, m, v) ? v : -1;
        Matrix old;
        memcpy(old, c->bound[m], sizeof old);
        for (int i = 0; i < VARIABLES; i++)
            for (int j = 0; j < VARIABLES; j++) {
                Int bound = i == j ? 1 : from[i] < 0 || from[j] < 0 ? NO_BOUND : old[from[i]][from[j]];
                c->bound[m][i][j] = bound > 2 * CAP + 1 ? NO_BOUND : bound < -2 * CAP ? -2 * CAP : bound;
            }
        for (int k = 0; k < VARIABLES; k++)
            for (int i = 0; i < VARIABLES && from[k] >= 0; i++)
                for (int j = 0; j < VARIABLES && from[i] >= 0; j++) {
                    Int bound = sum_of(c->bound[m][i][k], c->bound[m][k][j]);
                    if (bound < c->bound[m][i][j]) c->bound[m][i][j] = bound;
                }
    }
    c->flags = c->flags >> 4 << 4 | count;
    return c->changed = 2;
}

INLINE int has_variable(u64 flags, int m, int v) { return v < NEXT || (v > NEXT && has_origin(flags, m, v)); }

/* End a step with the zone of its case. One that only narrows the zone leads nowhere new. */
static void end_case(Worker *w, u64 *t, u32 action) {
    Case *c = w->cases;
    if (c->empty) return undo(w, t);
    if (w->lost) return OUTSIDE;
    int differs = c->changed != 1;
    if (SMALL) differs |= memcmp(t, c->s, W * 8) != 0;
    else EACH_WORD(i, &w->dirty) differs |= t[i] != c->s[i];
    if (!differs) return undo(w, t);
    if (c->changed) {
        load_zone(c), write_bits(w, t, ZONE * 64, ~0ull, c->flags);
        for (int m = 0; m < MATRICES; m++)
            for (int i = 0; i < VARIABLES; i++)
                for (int j = 0; j < VARIABLES; j++) {
                    if (i == j || i == NEXT || j == NEXT) continue;
                    int kept = has_variable(c->flags, m, i) && has_variable(c->flags, m, j);
                    u64 stored = kept ? c->bound[m][i][j] ^ NO_BOUND : 0;
                    if (stored != t[CELL(m, i, j)]) write_bits(w, t, CELL(m, i, j) * 64, ~0ull, stored);
                }
    }
    END(action), w->lost = 0;
}
