/* Short random walks, whose rates differ between searches and between walks (swarm testing).
 *
 * A search draws a rate for each kind of step, and limits. Faults, ticks and concurrent tasks multiply
 * the states, and most bugs need few of them (Qadeer and Rehof, 2005). A walk then varies the rate of
 * each move. It may also pause a node, a key or a task, since many bugs need one of them to stay behind.
 *
 * The two numbers after the spontaneous moves stand for the arrival of a message, and of a duplicate.
 */
enum { UNLIMITED = 1000, ATTEMPTS = 12 };

/* A free search has no limits, and long walks. A thrifty one is long, has small views, and saves ordered
 * values in place of events. One that hoards is thrifty too; see archive.c. */
enum Style { USUAL, FREE, THRIFTY, HOARDING, STYLES };

/* `held`: a move that most walks omit, so that a task stays behind. `drawn`: the moves that have their
 * `rates` for this walk. `slow`: the seed of its slow kinds of messages. */
static struct {
    int faults, ticks, tasks, held, failures;
    double recent, pausing, *usual, *rates;
    uint64_t *omitted, *excluded, *drawn, *of_faults, *of_ticks, *starting, slow;
} walker;

static int is_within_limits(const Point *p) {
    return p->faults <= walker.faults && p->ticks <= walker.ticks && p->tasks <= walker.tasks;
}

static int delays_one_of(const Move *move, const int *late, int count) {
    EACH_OF(effect, move->effects) TIMES(i, count) if (effect->symbol == late[i]) return 1;
    return 0;
}

/* Returns a move that continues a task which runs at a point, or without one any task; -1 if none. */
static int step_of_task(Point *p) {
    int found = -1, seen = 0;
    TIMES(m, spec->spontaneous) {
        const Move *move = spec->moves.at + m;
        if (move->task >= 0 && !move->is_fault && !(p && is_closed(p, m)) && !below(++seen)) found = m;
    }
    return cx.work += spec->spontaneous / 2, found;
}

/* Draws the rates of a search. Those of faults during a call are relative to the call's own. */
static void draw_rates(double *rates, enum Style style, int delays, int is_free) {
    rates[START] = 20, rates[DELIVERY] = 3;
    rates[RECOVERY] = ONE_OF(1, 5);
    rates[DUPLICATE] = style >= THRIFTY ? ONE_OF(0.1, 0.5, 2) : ONE_OF(0, 0.1, 0.5);
    rates[CALL] = ONE_OF(2, 5, 20);
    rates[REQUEST] = ONE_OF(0.1, 0.3, 0.6);
    rates[TIMER] = ONE_OF(0.1, 0.3, 0.6);
    rates[UNARMED] = ONE_OF(0, 0, 0, 0, 0.1);
    rates[TICK] = ONE_OF(0.05, 0.2, 0.5);
    rates[CRASH] = delays ? 0.02 : ONE_OF(0, 0.1, 0.3);
    rates[UNKNOWN] = delays ? 0.05 : ONE_OF(0, 0.03, 0.1);
    rates[DELAY] = delays ? 0.3 : 0;
    rates[LANDING] = ONE_OF(0.03, 0.2);
    rates[FORGERY] = ONE_OF(0.1, 0.5);
    if (style == HOARDING) {
        rates[CRASH] = rates[UNARMED] = 0, rates[LANDING] = 0.01;
        if (delays) rates[DELAY] = 0.5, rates[UNKNOWN] = 0.1;
    }
    const double least[KINDS] = {[CRASH] = 0.1, [UNKNOWN] = 0.02, [DELAY] = 0.02, [DUPLICATE] = 0.1};
    TIMES(kind, is_free ? KINDS : 0) if (!rates[kind]) rates[kind] = least[kind];
    rates[UNKNOWN] *= rates[CALL], rates[DELAY] *= rates[CALL];
}

/* The faults and ticks of a search come on top of those of its `first` point. */
static void draw_limits(Point *first, enum Style style, int delays, int is_free) {
    int faults = ONE_OF(0, 0, 1, 1, 1, 2, UNLIMITED), ticks = ONE_OF(0, 1, 2, 4, 4, UNLIMITED);
    int tasks = ONE_OF(1, 2, 2, 3, 4, UNLIMITED), holds = style != HOARDING && chance(0.4);
    if (delays && !faults) faults = 1;
    if (style == HOARDING) faults = UNLIMITED, tasks = 1;
    if (is_free) faults = tasks = UNLIMITED, ticks = below(2) ? ticks : UNLIMITED;
    walker.held = holds ? step_of_task(first->tasks && below(3) ? first : NULL) : -1;
    tasks += walker.held >= 0;
    walker.faults = first->faults + faults, walker.ticks = first->ticks + ticks;
    walker.tasks = first->tasks > tasks ? first->tasks : tasks;
}

/* Begins the walks of a search. It delays the calls in the relations `late`. */
static void renew_walker(Point *first, const int *late, int delays, enum Style style) {
    int is_free = style == FREE || (style == THRIFTY && chance(0.5));
    double rates[KINDS], omitted = style == USUAL ? ONE_OF(0, 0, 0.25, 0.4) : 0;
    draw_rates(rates, style, delays, is_free);
    draw_limits(first, style, delays, is_free);
    TIMES(m, spec->spontaneous) {
        const Move *move = spec->moves.at + m;
        int is_omitted = move->is_outside && chance(omitted);
        is_omitted |= delays && move->kind == DELAY && !delays_one_of(move, late, delays);
        walker.usual[m] = is_omitted ? 0 : rates[move->kind];
    }
    walker.usual[spec->spontaneous] = rates[DELIVERY];
    walker.usual[spec->spontaneous + 1] = rates[DUPLICATE];
    TIMES(w, mask_words) walker.omitted[w] = 0;
    TIMES(m, spec->spontaneous + 2) if (!walker.usual[m]) set_bit(walker.omitted, m);
    walker.recent = ONE_OF(0, 0.5, 0.8);
    walker.pausing = ONE_OF(0, 0.2, 0.5);
}

static int is_owner(int sort) { return sort_of(sort)->class == ROLE || sort_of(sort)->class == KEY; }

/* Begins a walk, which may pause a node, a key or a task. */
static void begin_walk(Point *p) {
    enter(p);
    TIMES(w, mask_words) walker.excluded[w] = walker.omitted[w], walker.drawn[w] = 0;
    paused_sort = -1, walker.failures = 0, walker.slow = chance(0.75) ? random_bits() : 0;
    if (chance(walker.pausing))
        for (int sort = 0, seen = 0; sort < spec->sorts.count; sort++) {
            V size = is_owner(sort) ? cx.sizes[sort] : 0;
            if (size > 1 && below(seen += size) < size) paused_sort = sort, paused = below(size);
        }
    if (walker.held >= 0 && chance(0.85)) set_bit(walker.excluded, walker.held);
    int waiting = paused_sort < 0 && spec->tasks && chance(2 * walker.pausing) ? step_of_task(p) : -1;
    TIMES(m, waiting < 0 ? 0 : spec->spontaneous)
        if (spec->moves.at[m].task == spec->moves.at[waiting].task) set_bit(walker.excluded, m);
}

/* Returns a move that may have a step, by the rates of this walk; -1 if there is none. */
static int drawn_move(Point *p) {
    int arrival = spec->spontaneous, best = -1;
    uint64_t possible[mask_words];
    double sum = 0;
    TIMES(w, mask_words) {
        uint64_t closed = walker.excluded[w] | disabled(p)[w] | gated(p)[w];
        if (p->faults >= walker.faults) closed |= walker.of_faults[w];
        if (p->ticks >= walker.ticks) closed |= walker.of_ticks[w];
        if (p->tasks >= walker.tasks) closed |= walker.starting[w];
        for (uint64_t left = possible[w] = ~closed; left; left &= left - 1) {
            int m = 64 * w + __builtin_ctzll(left);
            if (m > arrival + 1 || (m >= arrival && !table(p, flying_table + m - arrival)->count)) {
                possible[w] &= m > arrival + 1 ? ~left : ~(left & -left);
                if (m > arrival + 1) break;
                continue;
            }
            if (!has_bit(walker.drawn, m)) {
                set_bit(walker.drawn, m);
                double factor = m == arrival ? 1 : ONE_OF(1, 1, 0.5, 0.25, 2, 0.05);
                walker.rates[m] = walker.usual[m] * factor;
            }
            sum += walker.rates[m], cx.work++;
        }
    }
    sum *= uniform();
    TIMES(w, mask_words)
        for (uint64_t left = possible[w]; left; left &= left - 1)
            if ((sum -= walker.rates[best = 64 * w + __builtin_ctzll(left)]) < 0) return best;
    return best;
}

/* In most walks some kinds of messages are slow, and so they stay in flight while others pass. */
static V drawn_message(const Table *messages) {
    static const double shares[] = {1, 1, 0.3, 0.03};
    int among = messages->count > 3 && chance(walker.recent) ? 3 : messages->count;
    for (int tries = 6;; tries--, among = messages->count) {
        V message = messages->rows[messages->count - 1 - below(among)];
        uint64_t kind = mix(mix(walker.slow, VALUE(message)->rows[CHANNEL]), 1);
        if (!tries || !walker.slow || chance(shares[kind % COUNT(shares)])) return message;
    }
}

static Point *arrival(Point *p) {
    V message = drawn_message(table(p, flying_table));
    Point *q = deliver(p, message);
    const V *row = VALUE(message)->rows;
    int is_held = is_paused(row[RECEIVER_ROLE], row[RECEIVER]);
    if (!q && !is_held && spec->symbols.at[row[CHANNEL]].is_resent)
        list_message(p, flying_table, message, 0); /* it can still arrive as a duplicate */
    return q;
}

/* Most old messages change nothing, or only have an old answer sent again. So several are tried. */
static Point *duplicate(Point *p) {
    const Table *sent = table(p, sent_table);
    TIMES(i, 8) {
        Point *q = deliver(p, any_cell(sent));
        if (q && (q->broken >= 0 || memcmp(tables(p), tables(q), flying_table * sizeof(Id)))) return q;
    }
    return NULL;
}

/* Returns the next point of a walk, which may lie several steps later; NULL at its end. */
static Point *next_point(Point *p) {
    for (int number; walker.failures < ATTEMPTS && (number = drawn_move(p)) >= 0;) {
        Point *q = number < spec->spontaneous ? attempt(p, number)
                 : number == spec->spontaneous ? arrival(p) : duplicate(p);
        if (q) {
            if (number != spec->spontaneous) walker.rates[number] *= 0.8; /* against retry loops */
            return walker.failures = 0, q;
        }
        walker.failures += !has_bit(disabled(p), number);
        walker.rates[number] *= 0.7;
    }
    return NULL;
}
