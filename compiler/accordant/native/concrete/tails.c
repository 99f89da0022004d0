/* Tails: fair steps from the points of a search at which a goal is owed. If it stays owed, that is a
 * candidate for a stall; see modelcheck/bugs/stalls.py.
 */
enum { TAIL = 100, LASTING = 20, PASSES = 3, ALIKE = 1 << 12 };

/* In a prompt tail, each class of fair moves waits for those before it. */
enum Urgency { RISING, ANSWERING, GIVING_UP, LATER, URGENCIES };

/* `due`: the rows whose premise has held, without the goal since unless that must last.
 * `owed`: those that a tail waits for. `stem`: the steps before the last tail. */
static struct { Buffer due, owed; int was_due, stem; uint32_t alike[ALIKE]; } tails;

static int changes_goal(Point *p) {
    if (p->before) EACH_OF(s, spec->goal.reads) if (table(p, *s) != table(p->before, *s)) return 1;
    return !p->before;
}

/* Keeps those of some rows for which the goal does not hold; returns their number. */
static int keep_unmet(Point *p, Buffer *rows) {
    int width = spec->goal.width, count = 0;
    enter(p);
    TIMES(i, rows->count)
        if (!spec->goal.is_met(rows->cells + i * width))
            memmove(rows->cells + count++ * width, rows->cells + i * width, width * sizeof(V));
    return rows->count = count;
}

static void append_all(Buffer *to, const Buffer *from) {
    const V *row;
    EACH(row, spec->goal.width, buffered(from)) append(to, spec->goal.width, row);
}

static void note_premises(Point *p) {
    if (!changes_goal(p)) return;
    if (!spec->goal.must_last) keep_unmet(p, &tails.due);
    enter(p);
    spec->goal.premises(NULL);
    append_all(&tails.due, cx.lists);
    distinct(&tails.due, spec->goal.width);
    tails.was_due |= tails.due.count > 0;
}

/* Computes what is due after a path. Returns 0 if it has a timer that fires without being armed. */
static int follow_premises(Point *p) {
    if (!p->before) tails.due.count = 0;
    else if (spec->moves.at[p->move].kind == UNARMED || !follow_premises(p->before)) return 0;
    note_premises(p);
    return cx.work += 3, 1;
}

static int count_unmet(Point *p, const Buffer *rows) {
    static Buffer copy;
    copy.count = 0;
    append_all(&copy, rows);
    return keep_unmet(p, &copy);
}

/* Delivers one of the last messages of a list. Those that change nothing are no longer in flight. */
static Point *fair_arrival(Point *p, int list) {
    const Table *messages = table(p, list);
    int count = messages->count < TAIL ? messages->count : TAIL;
    for (int i = 0, first = below(count); i < count; i++) {
        V message = messages->rows[messages->count - 1 - (first + i) % count];
        Point *q = deliver(p, message);
        if (q && spec->moves.at[q->move].is_fair) return q;
        if (!spec->symbols.at[VALUE(message)->rows[CHANNEL]].is_fifo)
            list_message(p, flying_table, message, 0);
    }
    return NULL;
}

/* Numbers are those of walks.c. Returns `URGENCIES` for one that a tail does not take. */
static enum Urgency urgency(Point *p, int number, int is_prompt) {
    enum Urgency later = is_prompt ? LATER : ANSWERING;
    if (number == spec->spontaneous) return ANSWERING;
    if (number > spec->spontaneous) return spec->goal.keeps_messages ? later : URGENCIES;
    const Move *move = spec->moves.at + number;
    if (!move->is_fair || move->kind == UNARMED || is_closed(p, number)) return URGENCIES;
    if (move->kind == START || move->kind == RECOVERY) return RISING;
    return move->kind == CALL ? ANSWERING : move->kind == UNKNOWN ? GIVING_UP : later;
}

/* Each move is tried several times, since a try may choose an idle node. */
static Point *fair_step(Point *p, int is_prompt) {
    int arrival = spec->spontaneous, left[arrival + 2];
    TIMES(pass, URGENCIES * PASSES) {
        int count = 0;
        TIMES(number, arrival + 2)
            if (urgency(p, number, is_prompt) == pass / PASSES) left[count++] = number;
        cx.work += arrival / 2;
        if (!count) pass += PASSES - 1 - pass % PASSES;
        while (count) {
            int place = below(count), number = left[place];
            left[place] = left[--count];
            Point *q = number < arrival ? attempt(p, number)
                                        : fair_arrival(p, flying_table + number - arrival);
            if (q) return q;
        }
    }
    return NULL;
}

/* Returns a copy of a point; it may have lost the messages that fairness does not guarantee. */
static Point *tail_start(Point *first) {
    const V *message;
    Point *p = copied(first, first->move);
    if (!p) return NULL;
    memcpy(arguments(p), arguments(first), arity(first->move) * sizeof(V));
    if (spec->goal.is_stable || (!spec->goal.keeps_messages && chance(0.5)))
        EACH(message, 1, all_rows(table(first, flying_table)))
            if (!spec->symbols.at[VALUE(*message)->rows[CHANNEL]].is_sure)
                list_message(p, flying_table, *message, 0);
    return p;
}

static int has_last_value(Point *p) {
    enter(p);
    TIMES(sort, spec->sorts.count)
        if (sort_of(sort)->order >= 0 && sort_of(sort)->class != CONSUMED
            && p->used[sort_of(sort)->order] + 1 == cx.sizes[sort])
            return 1;
    return 0;
}

/* Most false candidates are alike, as when the terms have run out. So of those with the same values
 * and last moves, only the first, second, fourth, and so on count. */
static int is_unusual(const Point *last, int length) {
    uint64_t moves = 0, kind = last->start->instance;
    for (const Point *p = last; length-- > TAIL / 2; p = p->before) moves |= (uint64_t)1 << p->move % 64;
    TIMES(order, ORDERS) kind = mix(kind, last->used[order]);
    uint32_t count = ++tails.alike[mix(kind, moves) % ALIKE];
    return !(count & (count - 1));
}

/* Returns the end of a tail from a point, if that is a candidate. Adds its steps to `steps`. */
static Point *tail(Point *first, V *steps) {
    if (spec->goal.is_stable && has_last_value(first)) return NULL; /* then there are further ones */
    if (!follow_premises(first) || !tails.due.count) return NULL;
    int is_prompt = spec->goal.is_stable || chance(0.5), length = 0, met = 0;
    Point *p = tail_start(first), *q;
    paused_sort = -1, tails.owed.count = 0, tails.stem = first->depth, ++*steps;
    append_all(&tails.owed, &tails.due);
    for (; p && length < TAIL && (q = fair_step(p, is_prompt)); length++) {
        Point *before = p;
        p = q, ++*steps;
        if (spec->goal.must_last) {
            if (p->before != before) note_premises(p->before);
            note_premises(p);
            if ((met = count_unmet(p, &tails.due) ? 0 : met + 1) > LASTING) return NULL;
        } else if (!keep_unmet(p, &tails.owed)) {
            return NULL;
        }
    }
    if (!p || (spec->goal.must_last && length < TAIL && !count_unmet(p, &tails.due))) return NULL;
    return is_unusual(p, length) ? kept(p) : NULL;
}

int was_due(void) { return tails.was_due; }
int stem_length(void) { return tails.stem; }
