/* Takes some steps of a path again, to find out whether it needs the others. Each step adapts to what
 * was left out before: it may get other terms, answers and times.
 */
static int agreement(const V *one, const V *other, int width) {
    int count = 0;
    TIMES(i, width) count += one[i] == other[i];
    return count;
}

/* Takes the step of a move that is most like one with some arguments. */
static Point *closest_step(Point *p, int number, Code guard, V *values, const V *like, V message) {
    int width = arity(number), most = -1;
    const V *row, *best = NULL;
    if (!solve(p, number, guard, values)) return NULL;
    EACH(row, width, buffered(cx.lists))
        if (agreement(row, like, width) > most) best = row, most = agreement(row, like, width);
    return best ? take(p, number, best, message) : NULL;
}

/* Returns the message between the same nodes that is most like another. Without a useless election,
 * no message has the term of the next one, and the `newest` is the one that stands for it. */
static V closest_message(Point *p, V like, int newest) {
    const V *wanted = VALUE(like)->rows, *one;
    int position = spec->symbols.at[wanted[CHANNEL]].position, most = -1;
    int width = position < 0 ? VALUE(like)->width : CONTENT + position;
    V best = 0;
    for (int list = flying_table; list <= sent_table; list++)
        EACH(one, 1, all_rows(table(p, list))) {
            const V *row = VALUE(*one)->rows;
            if (!compare(row, wanted, CONTENT + 1) && agreement(row, wanted, width) + newest > most)
                best = *one, most = agreement(row, wanted, width);
        }
    return best;
}

static Point *again(Point *p, int number, V message, const V *like, int newest) {
    const Move *move = spec->moves.at + number;
    const V *timer;
    V values[MOST_ARGUMENTS];
    enter(p);
    memcpy(values, like, arity(number) * sizeof(V));
    if (move->kind == TICK) return tick(p, like[spec->amount]);
    if (message) {
        message = closest_message(p, message, newest);
        EACH_OF(handler, spec->handlers)
            if (message && handler->move == number && is_for(handler, message)) {
                give_message(handler, message, values);
                return closest_step(p, number, handler->guard, values, like, message);
            }
        return NULL;
    }
    if (move->deadlines < 0) return closest_step(p, number, move->guard, values, like, 0);
    EACH(timer, move->bound.count + 1, all_rows(table(p, move->deadlines))) {
        int is_own = 1;
        TIMES(i, move->bound.count) is_own &= timer[i] == like[move->bound.at[i]];
        if (!is_own) continue;
        if (!(p = when_due(p, move, timer, values)) || p->broken >= 0) return p;
        return closest_step(p, number, move->guard, values, like, 0);
    }
    return NULL;
}

/* Returns the first point at which some steps from `first` violate one of the `claims`, if any. It
 * lasts until the next call. Each step has the cells of its move, its message and its arguments. */
Point *take_again(Point *first, const char *claims, int count, const V *cells, int newest) {
    Point *p = first;
    size_t used = cx.tables.used;
    int was_transient = is_transient;
    space.top = space.kept, asked = claims, is_transient = 1;
    for (; count-- && p->broken < 0; cells += 2 + arity(cells[0])) {
        Point *q = again(p, cells[0], cells[1], cells + 2, newest);
        if (q) p = q;
    }
    cx.tables.used = used, is_transient = was_transient;
    return p->broken < 0 ? NULL : p;
}
