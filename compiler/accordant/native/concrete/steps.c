/* Single steps, and the claims that they may break: see modelcheck/bugs/stepper.py.
 *
 * A message is a value with one row: its channel, the receiver's role and node, and the channel's row.
 */
enum { CHANNEL, RECEIVER_ROLE, RECEIVER, CONTENT, MESSAGE_TAG = -1 };

static const char *asked;           /* for each claim, whether this search checks it */
static uint64_t *readers;           /* for each symbol, the moves whose guards read it */
static uint64_t *labelled, **gates; /* for each symbol, the moves that need a label; and by label */
static char *claim_reads;           /* for each claim and symbol */
static int *changed, changes;       /* the symbols that the last step has changed */
static int is_transient;            /* then new tables and points are not kept for later searches */
static Point **firsts;              /* for each move and then each output, a first point after it */
static char *is_known;              /* whether there has been one */

static inline int counts_as_fault(const Move *move) {
    return move->is_fault || move->kind == DELAY || move->kind == FORGERY;
}

static void gate(Point *p, int symbol) {
    const Table *t = table(p, symbol);
    TIMES(w, mask_words) gated(p)[w] |= labelled[symbol * mask_words + w];
    TIMES(i, t->count) {
        V label = t->rows[(i + 1) * t->width - 1];
        TIMES(w, mask_words) gated(p)[w] &= ~gates[symbol][label * mask_words + w];
    }
}

static int running(const Table *awaits, V idle) {
    int count = 0;
    TIMES(i, awaits->count) count += awaits->rows[(i + 1) * awaits->width - 1] != idle;
    return count;
}

/* --- messages --- */

static int place_of(const Table *messages, V message) {
    TIMES(i, messages->count) if (messages->rows[i] == message) return i;
    return -1;
}

static void list_message(Point *p, int list, V message, int is_wanted) {
    int place = place_of(table(p, list), message);
    if ((place >= 0) == is_wanted) return;
    Table *t = draft(&cx.tables, list, 1, table(p, list));
    if (is_wanted) insert(t, t->count, &message);
    else erase(t, place);
    Id id = keep_draft(&cx.tables, t);
    if (id) tables(p)[list] = id;
}

static void transmit(Point *p, int channel, const V *content) {
    const Symbol *symbol = spec->symbols.at + channel;
    V row[CONTENT + MOST_ARGUMENTS];
    row[CHANNEL] = channel;
    memcpy(row + CONTENT, content, symbol->sorts.count * sizeof(V));
    EACH_OF(role, symbol->receivers)
        TIMES(node, symbol->is_broadcast ? cx.sizes[*role] : 1) {
            row[RECEIVER_ROLE] = *role, row[RECEIVER] = symbol->is_broadcast ? node : content[1];
            V message = single(MESSAGE_TAG, CONTENT + symbol->sorts.count, row);
            if (!message) return;
            list_message(p, flying_table, message, 1);
            if (symbol->is_resent) list_message(p, sent_table, message, 1);
        }
}

static void drop_lost(Point *p, int channel) {
    const V *message;
    const Table *rows = table(p, channel);
    EACH(message, 1, all_rows(table(p, flying_table))) {
        const V *row = VALUE(*message)->rows;
        if (row[CHANNEL] == channel && !find(rows, rows->width, row + CONTENT))
            list_message(p, flying_table, *message, 0);
    }
}

/* --- updates --- */

/* Returns a bit for each member of an enum in a row. */
static uint64_t members(const Symbol *symbol, const V *row) {
    uint64_t bits = 0;
    TIMES(i, symbol->sorts.count)
        if (sort_of(symbol->sorts.at[i])->class == ENUM)
            bits |= (uint64_t)1 << (row[i] + 7 * symbol->sorts.at[i]) % 64;
    return bits;
}

/* Returns a hash of the members of enums in the rows that one table has and another lacks. */
static uint64_t members_beyond(const Symbol *symbol, const Table *t, const Table *other) {
    uint64_t bits = 0;
    for (int i = 0, j = 0; i < t->count; i++) {
        const V *row = t->rows + i * t->width;
        while (j < other->count && compare(other->rows + j * t->width, row, t->width) < 0) j++;
        if (j == other->count || compare(other->rows + j * t->width, row, t->width))
            bits |= members(symbol, row);
    }
    return bits;
}

static void drop_defaults(Table *t, const Symbol *symbol) {
    V key[64];
    for (int i = t->count; i--;) {
        const V *row = t->rows + i * t->width;
        memcpy(key, row, symbol->keys * sizeof(V));
        if (generalize(key, symbol->keys, symbol->sparse)
            && lookup(t, symbol->sparse, symbol->keys, key) == row[symbol->keys])
            erase(t, i);
    }
}

static Cursor listed(int list) { return list < 0 ? (Cursor){NULL, 0} : buffered(cx.lists + list); }
static int has_rows(int list) { return list >= 0 && cx.lists[list].count; }

/* Applies one effect to a new point; returns whether it changes or resends anything. */
static int apply(Point *p, const Effect *effect) {
    const Symbol *symbol = spec->symbols.at + effect->symbol;
    const Table *old = table(p, effect->symbol);
    const V *row, *found;
    int width = symbol->sorts.count;
    if (!has_rows(effect->gained) && !has_rows(effect->lost) && !has_rows(effect->put)) return 0;
    Table *t = draft(&cx.tables, effect->symbol, width, old);
    EACH(row, width, listed(effect->put)) put(t, symbol->keys, row);
    if (effect->put >= 0 && symbol->sparse) drop_defaults(t, symbol);
    EACH(row, width, listed(effect->lost))
        if ((found = find(t, width, row))) erase(t, width ? (found - t->rows) / width : 0);
    EACH(row, width, listed(effect->gained)) if (!find(old, width, row)) put(t, width, row);
    if (!is_same(t, old)) {
        Id id = is_transient ? keep_draft(&cx.tables, t) : intern(&cx.tables, t);
        if (!id) return 0;
        tables(p)[effect->symbol] = id;
    }
    if (symbol->receivers.count) {
        if (has_rows(effect->lost)) drop_lost(p, effect->symbol);
        EACH(row, width, listed(effect->gained))
            if (symbol->is_resent || !find(old, width, row)) transmit(p, effect->symbol, row);
    }
    return table(p, effect->symbol) != old || (symbol->is_resent && has_rows(effect->gained));
}

static void note_change(Point *p, int s) {
    const Symbol *symbol = spec->symbols.at + s;
    const Table *old = table(p->before, s), *new = table(p, s);
    TIMES(w, mask_words) disabled(p)[w] &= ~readers[s * mask_words + w];
    if (gates[s]) gate(p, s);
    p->changes = mix(p->changes, s + 1);
    if (symbol->idle >= 0) p->tasks += running(new, symbol->idle) - running(old, symbol->idle);
    else if (symbol->is_data) {
        uint64_t kind = mix(mix(p->kind, s), members_beyond(symbol, old, new));
        p->kind = mix(kind, members_beyond(symbol, new, old)) | 1;
    }
}

static int broken_claim(Point *p) {
    enter(p);
    TIMES(claim, spec->claims.count) {
        int is_due = !p->before;
        TIMES(i, changes) is_due |= claim_reads[claim * spec->symbols.count + changed[i]];
        Code holds = spec->claims.at[claim].holds;
        if (asked[claim] && is_due && holds && !holds(NULL)) return claim;
    }
    return -1;
}

static void note_first(Point *p, int number) {
    if (!is_known[number] && !is_transient) is_known[number] = 1, firsts[number] = kept(p);
}

/* Returns the point after a step whose guard holds; NULL if it changes nothing or overflows. */
static Point *after(Point *p, int number, const V *given, V message) {
    const Move *move = spec->moves.at + number;
    Point *q = copied(p, number);
    if (!q) return NULL;
    V *values = memcpy(arguments(q), given, arity(number) * sizeof(V));
    q->before = p, q->move = number, q->message = message;
    q->broken = -1, q->changes = 0, q->kind = 2 * number;
    q->depth++, q->events += move->is_event, q->faults += move->is_fault;
    q->ticks += move->kind == TICK, q->position += move->positions.count;
    int output = -1;
    EACH_OF(test, move->tests) {
        if (test->claim < 0) {
            int first = spec->moves.count + test->output;
            if (!is_known[first] && test->holds(values)) output = first;
        } else if (q->broken < 0 && asked[test->claim] && !test->holds(values)) {
            q->broken = test->claim;
        }
    }
    move->updates(values);
    if (message) list_message(q, flying_table, message, 0);
    changes = 0;
    EACH_OF(effect, move->effects) if (apply(q, effect)) changed[changes++] = effect->symbol;
    cx.work += 30 + spec->symbols.count / 8 + 2 * move->effects.count + 10 * changes;
    if (cx.overflow || (!changes && q->broken < 0)) return space.top = (char *)q, NULL;
    TIMES(i, changes) note_change(q, changed[i]);
    TIMES(place, move->sorts.count) {
        int order = sort_of(move->sorts.at[place])->order;
        if (order >= 0 && values[place] > q->used[order]) q->used[order] = values[place];
    }
    if (q->broken < 0) q->broken = broken_claim(q);
    if (cx.overflow) return space.top = (char *)q, NULL;
    note_first(q, number);
    if (output >= 0) note_first(q, output);
    return q;
}

static Point *first_point(const Start *start) {
    Point *p = memset(space.top = space.kept, 0, point_size);
    space.top += point_size;
    p->start = start, p->move = -1;
    TIMES(s, sent_table + 1) {
        int is_own = s < flying_table, width = is_own ? spec->symbols.at[s].sorts.count : 1;
        const Table *rows = VALUE(is_own ? VALUE(start->state)->rows[s] : 0);
        tables(p)[s] = intern(&cx.tables, draft(&cx.tables, s, width, rows));
        if (is_own && gates[s]) gate(p, s);
    }
    p->broken = broken_claim(p);
    if (cx.overflow) p->broken = -1;
    return kept(p);
}

/* --- guards --- */

/* Leaves the solutions of a guard in `cx.lists`, and returns their number. `values` has the arguments
 * that a message or a timer gives, and the inputs. The point must have been entered. */
static int solve(Point *p, int number, Code guard, V *values) {
    const Move *move = spec->moves.at + number;
    if (p->position + move->positions.count > CAPACITY) return fail();
    TIMES(i, move->positions.count) values[move->positions.at[i]] = p->position + i;
    guard(values);
    cx.work += 15;
    if (cx.overflow) return 0;
    if (!cx.lists->count && move->kind != DELIVERY && move->deadlines < 0 && !move->is_random)
        set_bit(disabled(p), number);
    distinct(cx.lists, move->sorts.count);
    return cx.lists->count;
}

/* Whether one of some sorted solutions has the values that the generated code would take: no earlier
 * one differs from it only in the `least` places. Their bounds may depend on any other choice. */
static int is_least(const Move *move, const V *rows, const V *row) {
    int width = move->sorts.count, shared = width;
    EACH_OF(place, move->least) if (*place < shared) shared = *place;
    for (const V *other = row; other > rows && !compare(other -= width, row, shared);) {
        int differences = 0;
        TIMES(c, width) differences += other[c] != row[c];
        EACH_OF(place, move->least) differences -= other[*place] != row[*place];
        if (!differences) return 0;
    }
    return 1;
}

/* Takes the step for a solution, unless an earlier handler takes its event. */
static Point *take(Point *p, int number, const V *row, V message) {
    V values[MOST_ARGUMENTS];
    memcpy(values, row, arity(number) * sizeof(V));
    EACH_OF(rival, spec->moves.at[number].rivals) if ((*rival)(values)) return NULL;
    return after(p, number, values, message);
}

static int is_for(const Handler *handler, V message) {
    const V *row = VALUE(message)->rows;
    return handler->channel == row[CHANNEL] && handler->role == row[RECEIVER_ROLE];
}

static void give_message(const Handler *handler, V message, V *values) {
    TIMES(c, handler->places.count)
        values[handler->places.at[c]] = VALUE(message)->rows[CONTENT + handler->columns.at[c]];
}

/* --- time --- */

static int may_pass(V *values, V amount) {
    values[spec->amount] = amount;
    spec->moves.at[spec->tick].guard(values);
    return cx.lists->count;
}

/* Lets time pass; under bounds on delays, at most as much as they allow. */
static Point *tick(Point *p, V amount) {
    V values[MOST_ARGUMENTS];
    if (cx.overflow || amount <= 0) return NULL;
    memcpy(values, VALUE(p->start->tick)->rows, arity(spec->tick) * sizeof(V));
    if (!may_pass(values, amount)) {
        if (!may_pass(values, 1)) return NULL;
        V allowed = 1;
        while (amount - allowed > 1) {
            V middle = allowed + (amount - allowed) / 2;
            if (may_pass(values, middle)) allowed = middle;
            else amount = middle;
        }
        values[spec->amount] = allowed;
    }
    return after(p, spec->tick, values, 0);
}

/* Gives a move a row of its deadlines. Returns the point at which that is due, which is entered. */
static Point *when_due(Point *p, const Move *move, const V *timer, V *values) {
    const Symbol *deadlines = spec->symbols.at + move->deadlines;
    TIMES(i, move->bound.count) values[move->bound.at[i]] = timer[i];
    V amount = until(p->start, deadlines->sorts.at[0], timer[0], timer[deadlines->sorts.count - 1]);
    /* Without bounds on delays a timer may be late, and whole milliseconds read better. */
    if (!spec->is_bounded) amount = multiply(-divide(-amount, NANOSECONDS), NANOSECONDS);
    if (amount <= 0) return p;
    Point *later = move->skips ? NULL : tick(p, amount);
    if (later) later->events = p->events, later->ticks = p->ticks;
    return later;
}
