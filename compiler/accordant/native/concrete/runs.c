/* All runs from an initial state that keep within a budget, depth first; see
 * modelcheck/bugs/all_runs.py, which also says why the two reductions are sound.
 *
 * A point's `events` and `faults` say how much of the budget it has used. Each point on the stack
 * lies after those below it, and so do its tables. So all that lies after the top is given back.
 */
enum { RUNNING, COMPLETE, VIOLATED, BEYOND, FULL, USED_UP /* plus the number of a sort */ };
enum { STACK = 1 << 18, LONGEST_RUN = 600, MOST_TRIES = 1 << 17 };

typedef struct __attribute__((packed)) { uint64_t print; uint8_t events, faults; } Seen;

/* A point that is still to be expanded. Its `sums` have a hash of its tables for each renaming. */
typedef struct { Point *point; const uint64_t *sums; size_t tables; } Frame;

/* `renamings`: each has a table of the new values for each sort, or 0. `digits`: the choices of the
 * inputs of a step, of which the first `drawn` have been used. `spare`: for each sort, how many of
 * its last values no run may use. */
static struct {
    Block memory;
    Seen *seen;
    size_t slots, count;
    Frame stack[STACK];
    int top, events, faults, is_reduced, has_spare, state, tries;
    const Table *amounts, *pauses, *renamings, *spare;
    struct { V value, count; } digits[MOST_ARGUMENTS];
    int drawn, known;
    Point *violating;
} runs;

/* --- fingerprints --- */

/* Begins the hash of a row. `mix` combines its arguments by xor, so after a small number itself, as in
 * `mix(2, 0)` and `mix(3, 1)`, different rows would have the same hash. */
static inline uint64_t salted(uint64_t number) { return mix(0x6a09e667f3bcc909u, number); }

static uint64_t renamed(const V *renaming, int sort, V value) {
    const Sort *own = sort_of(sort);
    if (value == OTHER || (own->class != LIST && own->class != MAP))
        return value != OTHER && renaming[sort] ? VALUE(renaming[sort])->rows[value] : value;
    const Table *t = VALUE(value);
    uint64_t sum = 0;
    TIMES(i, t->count) {
        uint64_t code = salted(own->class == LIST ? i : 0);
        TIMES(c, t->width)
            code = mix(code, renamed(renaming, own->columns.at[c].sort, t->rows[i * t->width + c]));
        sum += mix(code, 1), cx.work += t->width;
    }
    return sum;
}

/* A message's position only says where it stands on its link, which `messages_hash` counts. */
static uint64_t row_code(const V *renaming, int s, const V *row) {
    const Symbol *symbol = spec->symbols.at + s;
    uint64_t code = salted(s);
    TIMES(c, symbol->sorts.count)
        if (c != symbol->position) code = mix(code, renamed(renaming, symbol->sorts.at[c], row[c]));
    return mix(code, 1);
}

static uint64_t table_hash(const V *renaming, int s, const Table *t) {
    uint64_t sum = 0;
    TIMES(i, t->count) sum += row_code(renaming, s, t->rows + i * t->width);
    return cx.work += t->count * (2 + t->width) / 2, sum;
}

static uint64_t messages_hash(const V *renaming, const Table *flying) {
    uint64_t sum = 0;
    TIMES(i, flying->count) {
        const V *row = VALUE(flying->rows[i])->rows;
        int ahead = 0;
        if (spec->symbols.at[row[CHANNEL]].is_fifo)
            TIMES(j, flying->count) ahead += is_ahead(VALUE(flying->rows[j])->rows, row);
        uint64_t code = mix(row_code(renaming, row[CHANNEL], row + CONTENT), row[RECEIVER_ROLE]);
        sum += mix(mix(code, renamed(renaming, row[RECEIVER_ROLE], row[RECEIVER])), ahead + 1);
        cx.work += 5 + flying->count / 4;
    }
    return sum;
}

/* Updates the sums of the point `from` for a later one. Returns what all its renamings share. */
static uint64_t fingerprint(Point *p, Point *from, uint64_t *sums) {
    const Table *all = runs.renamings;
    uint64_t least = UINT64_MAX;
    TIMES(s, flying_table)
        if (!from || tables(p)[s] != tables(from)[s])
            TIMES(n, all->count) {
                sums[n] += table_hash(all->rows + n * all->width, s, table(p, s));
                if (from) sums[n] -= table_hash(all->rows + n * all->width, s, table(from, s));
            }
    TIMES(n, all->count) {
        uint64_t whole = sums[n] + messages_hash(all->rows + n * all->width, table(p, flying_table));
        if (whole < least) least = whole;
    }
    return mix(least, 1) | 1;
}

static Seen *free_slot(Seen wanted) {
    Seen *slot = runs.seen + wanted.print / 2 % runs.slots;
    for (; slot->print; slot = runs.seen + (slot - runs.seen + 1) % runs.slots)
        if (slot->print == wanted.print && slot->events <= wanted.events && slot->faults <= wanted.faults)
            return NULL;
    return slot;
}

/* Whether no equal state has been reached with at most as much of the budget. */
static int is_new(Point *p, uint64_t print) {
    Seen wanted = {print, p->events, p->faults}, *slot = free_slot(wanted);
    cx.work += 40;
    if (!slot) return 0;
    if (++runs.count > runs.slots / 5 * 4) runs.state = FULL;
    return *slot = wanted, 1;
}

/* --- steps --- */

/* Pushes a point that follows that of a frame, or the first one, unless it is known. */
static int push(Point *p, const Frame *from) {
    size_t size = runs.renamings->count * sizeof(uint64_t);
    uint64_t *sums = (uint64_t *)space.top;
    if (p->broken >= 0) return runs.state = VIOLATED, runs.violating = kept(p), 1;
    if (runs.top == STACK || p->depth > LONGEST_RUN || space.end - space.top < 1 << 20)
        return runs.state = BEYOND, 0;
    if (from) memcpy(sums, from->sums, size);
    else memset(sums, 0, size);
    if (!is_new(p, fingerprint(p, from ? from->point : NULL, sums))) return 0;
    space.top += size;
    runs.stack[runs.top++] = (Frame){p, sums, cx.tables.used};
    return 1;
}

/* Returns the next of all combinations of choices, one choice at a time. */
static V digit(V count) {
    if (runs.drawn == MOST_ARGUMENTS) return fail();
    if (runs.drawn == runs.known) runs.digits[runs.known++].value = 0;
    runs.digits[runs.drawn].count = count;
    return runs.digits[runs.drawn++].value;
}

static int has_more_digits(void) {
    while (runs.known && ++runs.digits[runs.known - 1].value == runs.digits[runs.known - 1].count)
        runs.known--;
    return runs.drawn = 0, runs.known;
}

static V listed_input(const Start *start, const Column *column) {
    const Sort *own = sort_of(column->sort);
    V row[MOST_ARGUMENTS];
    if (column->setting >= 0) return spec->settings.at[column->setting].usual;
    if (own->class == INTEGER) return runs.amounts->rows[digit(runs.amounts->count)];
    if (own->class != LIST && own->class != MAP)
        return digit(own->class == BOOLEAN ? 2 : cx.sizes[column->sort] - runs.spare->rows[column->sort]);
    if (!digit(2)) return 0;
    fill_row(start, own->columns.count, own->columns.at, row, listed_input);
    return with_element(0, column->sort, row);
}

static int is_budgeted(const Move *move) {
    return move->kind == REQUEST || move->kind == TIMER || move->kind == TICK || move->kind == UNARMED;
}

static void note_spare(const int *sorts, int width, const V *row) {
    TIMES(c, width) {
        V spare = runs.spare->rows[sorts[c]];
        if (spare && row[c] != OTHER && row[c] >= cx.sizes[sorts[c]] - spare) runs.state = USED_UP + sorts[c];
    }
}

/* Ends the enumeration if the last step has used a spare value. In a loop, that is no argument. */
static void note_spare_values(Point *q) {
    const Move *move = spec->moves.at + q->move;
    note_spare(move->sorts.at, move->sorts.count, arguments(q));
    TIMES(i, changes) {
        const Table *new = table(q, changed[i]), *old = table(q->before, changed[i]);
        TIMES(n, new->count) {
            const V *row = new->rows + n * new->width;
            if (!find(old, new->width, row)) note_spare(spec->symbols.at[changed[i]].sorts.at, new->width, row);
        }
    }
}

/* Pushes the point after a step, and otherwise gives its memory back. `is_fault`: a duplicate. */
static void follow(const Frame *from, Point *q, int is_fault, char *top, size_t used) {
    if (cx.overflow) runs.state = BEYOND;
    if (q && q->broken < 0 && runs.state == RUNNING && runs.has_spare) note_spare_values(q);
    if (q && runs.state == RUNNING) {
        const Move *move = spec->moves.at + q->move;
        q->events = from->point->events + is_budgeted(move);
        q->faults = from->point->faults + (is_fault || counts_as_fault(move));
        if (push(q, from)) return;
    }
    space.top = top, cx.tables.used = used;
}

/* Takes all steps of a move from `p`, which is the point of a frame or follows it by a tick. Returns
 * whether its guard has a solution. */
static int all_steps_of(const Frame *from, Point *p, int number, Code guard, V *values, V message) {
    static Buffer found;
    const Move *move = spec->moves.at + number;
    int width = move->sorts.count, is_enabled = 0;
    int is_duplicate = message && place_of(table(p, flying_table), message) < 0;
    runs.drawn = runs.known = 0;
    do {
        enter(p);
        fill_row(p->start, move->drawn.count, move->drawn.at, values, listed_input);
        found.count = 0;
        int count = solve(p, number, guard, values);
        TIMES(i, count)
            if (is_least(move, cx.lists->cells, cx.lists->cells + i * width))
                append(&found, width, cx.lists->cells + i * width);
        if (cx.overflow) runs.state = BEYOND;
        for (int i = 0; i < found.count && runs.state == RUNNING; i++) {
            char *top = space.top;
            size_t used = cx.tables.used;
            enter(p);
            follow(from, take(p, number, found.cells + i * width, message), is_duplicate, top, used);
        }
        is_enabled |= count;
        if (++runs.tries > MOST_TRIES) runs.state = BEYOND;
    } while (runs.state == RUNNING && has_more_digits());
    return is_enabled;
}

static void all_timeouts(const Frame *from, int number) {
    const Move *move = spec->moves.at + number;
    const Table *timers = table(from->point, move->deadlines);
    V values[MOST_ARGUMENTS];
    for (int i = 0; i < timers->count && runs.state == RUNNING; i++) {
        enter(from->point);
        Point *p = when_due(from->point, move, timers->rows + i * timers->width, values);
        if (cx.overflow) runs.state = BEYOND;
        else if (p && p->broken >= 0) push(p, from);
        else if (p) all_steps_of(from, p, number, move->guard, values, 0);
    }
}

static void all_ticks(const Frame *from) {
    for (int i = 0; i < runs.pauses->count && runs.state == RUNNING; i++) {
        char *top = space.top;
        size_t used = cx.tables.used;
        enter(from->point);
        follow(from, tick(from->point, runs.pauses->rows[i]), 0, top, used);
    }
}

static void all_deliveries(const Frame *from, int list) {
    const Table *messages = table(from->point, list), *flying = table(from->point, flying_table);
    V values[MOST_ARGUMENTS];
    TIMES(i, messages->count)
        if (list == flying_table || place_of(flying, messages->rows[i]) < 0)
            EACH_OF(handler, spec->handlers)
                if (runs.state == RUNNING && is_for(handler, messages->rows[i])) {
                    give_message(handler, messages->rows[i], values);
                    all_steps_of(from, from->point, handler->move, handler->guard, values,
                                 messages->rows[i]);
                }
}

static int is_invisible(const Move *move) {
    TIMES(claim, spec->claims.count)
        if (asked[claim])
            EACH_OF(effect, move->effects)
                if (claim_reads[claim * spec->symbols.count + effect->symbol]) return 0;
    return 1;
}

static void expand(const Frame *from) {
    Point *p = from->point;
    int may_fail = p->faults < runs.faults, may_begin = p->events < runs.events;
    V values[MOST_ARGUMENTS];
    runs.tries = 0;
    TIMES(m, may_fail || !runs.is_reduced ? 0 : spec->spontaneous) {
        const Move *move = spec->moves.at + m;
        if (move->is_private && !is_closed(p, m) && is_invisible(move)
            && all_steps_of(from, p, m, move->guard, values, 0))
            return;
    }
    for (int m = 0; m < spec->spontaneous && runs.state == RUNNING; m++) {
        const Move *move = spec->moves.at + m;
        if (is_closed(p, m) || (!may_fail && counts_as_fault(move)) || (!may_begin && is_budgeted(move)))
            continue;
        if (move->kind == TICK) all_ticks(from);
        else if (move->deadlines >= 0) all_timeouts(from, m);
        else all_steps_of(from, p, m, move->guard, values, 0);
    }
    all_deliveries(from, flying_table);
    if (may_fail) all_deliveries(from, sent_table);
    cx.work += spec->spontaneous / 2;
}

/* --- what Python calls --- */

/* Begins with a table for so many states. The last four are ids of tables. Returns the state. */
int begin_runs(V start, const char *claims, int events, int faults, V slots, int is_reduced,
               V amounts, V pauses, V renamings, V spare) {
    unmap(runs.memory);
    runs.memory = mapped(slots * sizeof(Seen)), runs.seen = runs.memory.at, runs.slots = slots;
    runs.count = runs.top = 0, runs.events = events, runs.faults = faults;
    runs.is_reduced = is_reduced, runs.state = runs.seen ? RUNNING : BEYOND;
    runs.amounts = VALUE(amounts), runs.pauses = VALUE(pauses), runs.renamings = VALUE(renamings);
    runs.spare = VALUE(spare), runs.has_spare = 0;
    TIMES(sort, runs.spare->count) runs.has_spare |= runs.spare->rows[sort];
    empty(&cx.tables);
    space.kept = space.first, asked = claims, is_transient = 1;
    if (runs.seen) push(first_point((const Start *)VALUE(start)->rows), NULL);
    return runs.state = cx.overflow ? BEYOND : runs.state;
}

/* Continues for about so much work, and returns the state. */
int continue_runs(V work) {
    for (V end = cx.work + work; runs.state == RUNNING && cx.work < end;) {
        if (!runs.top) return runs.state = COMPLETE;
        Frame from = runs.stack[--runs.top];
        space.top = (char *)(from.sums + runs.renamings->count), cx.tables.used = from.tables;
        expand(&from);
    }
    return runs.state;
}

V states_seen(void) { return runs.count; }
Point *violating_point(void) { return runs.violating; }

/* Lists the integer inputs on the ways to the kinds of steps that searches have found. Each row has
 * a move, the place of an argument, and its value. Returns the table's id. */
V inputs_used(void) {
    Table *t = draft(&cx.values, -2, 3, VALUE(0));
    TIMES(i, rare.kind_count)
        for (Point *p = rare.known[i]->first->point; p->before; p = p->before) {
            const Move *move = spec->moves.at + p->move;
            if (3 * (t->count + move->drawn.count + 1) > MOST_CELLS) break;
            if (move->kind == TICK && p->ticks > p->before->ticks)
                insert(t, t->count, ROW(p->move, spec->amount, arguments(p)[spec->amount]));
            EACH_OF(c, move->drawn)
                if (c->setting < 0 && sort_of(c->sort)->class == INTEGER)
                    insert(t, t->count, ROW(p->move, c->place, arguments(p)[c->place]));
        }
    return t->count ? keep_draft(&cx.values, t) : 0;
}
