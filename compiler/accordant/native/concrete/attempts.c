/* Random steps: of a move, or for a message. A walk may have paused one node or key. */
static int paused_sort = -1;
static V paused;

static inline int is_paused(int sort, V value) { return sort == paused_sort && value == paused; }

/* Returns one of the solutions of a guard; NULL if each has what is paused. */
static const V *chosen(const Move *move, int may_pause) {
    const V *rows = cx.lists->cells, *best = NULL;
    int width = move->sorts.count, count = cx.lists->count, seen = 0;
    int only_least = count > 1 && move->least.count && chance(0.9);
    may_pause &= paused_sort >= 0;
    if (!only_least && !may_pause) return rows + below(count) * width;
    TIMES(i, count) {
        const V *row = rows + i * width;
        int is_held = 0;
        if (may_pause) TIMES(c, width) is_held |= is_paused(move->sorts.at[c], row[c]);
        if (!is_held && (!only_least || is_least(move, rows, row)) && !below(++seen)) best = row;
    }
    return best;
}

/* `values` has the arguments that a message or a timer gives. */
static Point *step(Point *p, int number, Code guard, V *values, V message) {
    const Move *move = spec->moves.at + number;
    enter(p);
    fill_row(p->start, move->drawn.count, move->drawn.at, values, drawn_input);
    const V *row = solve(p, number, guard, values) ? chosen(move, !message) : NULL;
    return row ? take(p, number, row, message) : NULL;
}

/* Takes a step of a move that needs no message. Time passes before a timer that is not due. */
static Point *attempt(Point *p, int number) {
    const Move *move = spec->moves.at + number;
    V values[MOST_ARGUMENTS];
    enter(p);
    if (move->kind == TICK) {
        V amount = drawn_amount(p->start);
        return tick(p, amount < 1 ? 1 : amount);
    }
    if (move->deadlines >= 0) {
        const Table *timers = table(p, move->deadlines);
        if (!timers->count) return set_bit(disabled(p), number), NULL;
        const V *timer = timers->rows + below(timers->count) * timers->width;
        if (is_paused(spec->symbols.at[move->deadlines].sorts.at[0], timer[0])) return NULL;
        if (!(p = when_due(p, move, timer, values)) || p->broken >= 0) return p;
    }
    return step(p, number, move->guard, values, 0);
}

static int is_ahead(const V *one, const V *other) {
    const Symbol *a = spec->symbols.at + one[CHANNEL], *b = spec->symbols.at + other[CHANNEL];
    return a->is_fifo && !compare(one + RECEIVER_ROLE, other + RECEIVER_ROLE, 3)
        && a->sorts.at[0] == b->sorts.at[0]
        && one[CONTENT + a->position] < other[CONTENT + b->position];
}

/* Delivers a message, or the one at the head of its link, if a handler takes it. */
static Point *deliver(Point *p, V message) {
    const V *row = VALUE(message)->rows, *other;
    V values[MOST_ARGUMENTS];
    int takers[64], count = 0;
    enter(p);
    if (spec->symbols.at[row[CHANNEL]].is_fifo)
        EACH(other, 1, all_rows(table(p, flying_table)))
            if (is_ahead(VALUE(*other)->rows, row)) row = VALUE(message = *other)->rows;
    if (is_paused(row[RECEIVER_ROLE], row[RECEIVER])) return NULL;
    TIMES(i, spec->handlers.count)
        if (is_for(spec->handlers.at + i, message) && count < COUNT(takers)) takers[count++] = i;
    for (int i = 0, first = below(count); i < count; i++) {
        const Handler *handler = spec->handlers.at + takers[(first + i) % count];
        give_message(handler, message, values);
        Point *q = step(p, handler->move, handler->guard, values, message);
        if (q) return q;
    }
    return NULL;
}
