/* Many searches, each with its own rates, limits and views. Most depends on these random choices, so
 * many short searches beat a long one. Often a search begins with some points of the one before, so
 * that a rare state of one view is varied in another. Others begin at a rare step.
 */
enum { INSTANCES = 256, INHERITED = 4096, HEAD_START = 20000000, MOST_WORK = 150000000 };

/* `open`: for each claim, whether to check it here. `points`: of the last search, which began at
 * `start`. `moves`: how many it has `taken`. */
typedef struct {
    V work, steps, exhausted, is_first, moves;
    const char *open;
    const Start *start;
    int count;
    Point **points;
    V spent[STYLES];
    uint64_t taken[16];
} Instance;

static Instance instances[INSTANCES];
static struct { char *points; V *tables; } spare;
static struct { size_t points, tables; } live; /* after the last collection */
static char *own_claims;
static V searches, all_steps;
static void empty(Pool *pool) {
    memset(pool->slots, 0, SLOTS * sizeof(Id));
    memset(pool->words, 0, sizeof(Table));
    pool->used = HEADER, pool->count = 0;
}

/* --- memory --- */

static Id moved_table(const V *old_words, Id id) {
    Table *t = (Table *)(old_words + id);
    if (t->moved) return t->moved;
    const Table *copy = draft(&cx.tables, t->tag, t->width, t);
    return t->moved = t->tag < flying_table ? intern(&cx.tables, copy) : keep_draft(&cx.tables, copy);
}

static Point *moved_point(const V *old_words, Point *p) {
    if (!p || p->moved) return p ? p->moved : NULL;
    Point *before = moved_point(old_words, p->before), *q = copied(p, p->move);
    memcpy(arguments(q), arguments(p), arity(p->move) * sizeof(V));
    TIMES(s, sent_table + 1) tables(q)[s] = moved_table(old_words, tables(p)[s]);
    q->before = before, cx.work += 20 + sent_table;
    return p->moved = q;
}

/* Copies the points that later searches may begin with, and their tables, to the spare spaces. */
static void collect(void) {
    V *old = cx.tables.words;
    char *first = spare.points;
    cx.tables.words = spare.tables, spare.tables = old, spare.points = space.first;
    space = (Space){first, first, first, first + SPACE};
    empty(&cx.tables);
    TIMES(i, COUNT(rare.examples)) rare.examples[i].point = moved_point(old, rare.examples[i].point);
    TIMES(i, spec->moves.count + spec->outputs) firsts[i] = moved_point(old, firsts[i]);
    TIMES(n, INSTANCES)
        TIMES(i, instances[n].count) instances[n].points[i] = moved_point(old, instances[n].points[i]);
    space.kept = space.top, live.points = space.top - first, live.tables = cx.tables.used;
    cx.work += 200000;
}

static int needs_collection(void) {
    return (size_t)(space.kept - space.first) > SPACE / 16 + 2 * live.points
        || cx.tables.used > SPACE / 16 / sizeof(V) + 2 * live.tables || cx.tables.count > SLOTS / 3;
}

/* Whether what is still needed takes so much memory that all must begin anew. */
int is_crowded(void) {
    return live.points > SPACE / 4 || live.tables > SPACE / 4 / sizeof(V) || needs_collection()
        || cx.values.count > SLOTS / 3 || cx.values.used > cx.values.size / 2;
}

/* Forgets all points, starts and values. */
void restart(void) {
    empty(&cx.values), empty(&cx.tables);
    memset(&rare, 0, sizeof rare), memset(&live, 0, sizeof live);
    TIMES(i, spec->moves.count + spec->outputs) if (firsts[i]) firsts[i] = NULL, is_known[i] = 0;
    TIMES(n, INSTANCES) instances[n].count = 0, instances[n].start = NULL;
    space.top = space.kept = space.first;
}

/* --- searches --- */

/* Most searches leave out the invariants, which are there for other claims. */
static void ask(const Instance *instance) {
    int has_own = 0;
    TIMES(claim, spec->claims.count)
        has_own |= own_claims[claim] = instance->open[claim] && !spec->claims.at[claim].is_invariant;
    asked = has_own && searches++ % 4 ? own_claims : instance->open;
}

/* Gives the next search of an instance some points, first the best one of some groups. */
static void bequeath(Instance *instance) {
    int wanted = archive.steps / 10 < INHERITED ? archive.steps / 10 : INHERITED, count = 0;
    TIMES(i, archive.group_count)
        if (below(archive.group_count - i) < wanted - count)
            instance->points[count++] = archive.groups[i].best->point;
    TIMES(i, archive.entry_count)
        if (below(archive.entry_count - i) < wanted - count)
            instance->points[count++] = archive.entries[i].point;
    instance->count = count;
}

static void count_moves(Instance *instance) {
    TIMES(i, instance->count) {
        int bit = (instance->points[i]->move + 1) % (64 * COUNT(instance->taken));
        instance->moves += !has_bit(instance->taken, bit);
        set_bit(instance->taken, bit);
    }
}

/* The long searches of an instance get shares of its work, once the short ones have had some. They
 * find most where there are ordered values to save, and in protocols with messages. */
static enum Style due_style(const Instance *instance) {
    const V *spent = instance->spent;
    V usual = spent[USUAL] + spent[FREE] - HEAD_START;
    int is_ordered = 0;
    if (spec->line >= 0) return FREE;
    EACH_OF(sort, spec->sorts) is_ordered |= sort->order >= 0 && sort->class != CONSUMED;
    double share = !is_ordered ? 0.15 : spec->tasks ? 0.55 : 1.3;
    if (spent[THRIFTY] < share * usual) return THRIFTY;
    share *= !in_flight(1, 1).count ? 0 : instance->is_first ? 1.1 : 0.2;
    if (spent[HOARDING] + HEAD_START < share * usual) return HOARDING;
    /* Where searches run out of novel states, their limits or their views may be the cause. */
    return chance(0.1 + instance->exhausted / 200.0) ? FREE : USUAL;
}

/* Takes walks until a search has so many steps, or has long seen nothing new. */
static Point *walks(int limit) {
    int patience = archive.is_thrifty ? 3000 : 200, share = archive.is_thrifty ? 2 : 10;
    Point *found = NULL;
    for (V end = cx.work + MOST_WORK; !found && archive.steps < limit && cx.work < end;) {
        if (archive.stale > patience + archive.steps / share) break;
        if (archive_is_full() || is_full(&cx.tables)) break;
        found = walk();
    }
    return found;
}

static Point *from_rare_step(Point *last, enum Style style) {
    Point *first = last;
    int limit = ONE_OF(150, 300, 300, 900);
    for (int leading = ONE_OF(1, 2, 6, 16); --leading && first->depth > 1;) first = first->before;
    renew_archive(first, limit, style, 0);
    offer(first, 0);
    for (Point *p = last; p != first; p = p->before) if (is_within_limits(p)) offer(p, 0);
    return walks(limit);
}

static Point *from_start(Instance *instance, enum Style style) {
    Point *first = first_point(instance->start), *found;
    int limit = style < THRIFTY ? ONE_OF(1000, 1000, 1000, 3000, 3000, 9000)
                                : ONE_OF(40000, 40000, 120000) * (style == HOARDING ? 3 : 1);
    renew_archive(first, limit, style, style == FREE ? instance->exhausted / 15 : 0);
    offer(first, 0);
    TIMES(i, style < THRIFTY ? instance->count : 0)
        if (is_within_limits(instance->points[i])) offer(instance->points[i], 0);
    found = first->broken >= 0 ? first : walks(limit);
    instance->exhausted += archive.steps < limit && !found ? 1 : style < THRIFTY ? -3 : -20;
    if (instance->exhausted < 0) instance->exhausted = 0;
    return found;
}

/* Gives tails to the points that a search has left, with as many steps as it has taken. */
static Point *stall(Instance *instance) {
    Point *found = NULL;
    V steps = 0;
    for (int i = 0; !found && i < instance->count && steps <= archive.steps; i++) {
        space.top = space.kept;
        found = tail(instance->points[i], &steps);
    }
    return instance->steps += steps, found;
}

static Point *search(const Start *start) {
    Instance *instance = instances + start->instance;
    enum Style style = due_style(instance);
    V before = cx.work, *spent = instance->spent + style;
    int is_rare = style < THRIFTY && all_steps > 2000 && instance->exhausted < 20 && chance(0.7);
    Point *last = is_rare ? rare_point() : NULL;
    if (last) instance = instances + last->start->instance, instance->start = last->start;
    else if (!instance->start || chance(0.4)) instance->start = start, instance->count = 0;
    ask(instance);
    renew_inputs(instance->start);
    Point *found = last ? from_rare_step(last, style) : from_start(instance, style);
    bequeath(instance);
    count_moves(instance);
    if (!found && spec->goal.premises) found = stall(instance);
    instance->steps += archive.steps, all_steps += archive.steps;
    instance->work += cx.work - before, *spent += cx.work - before;
    return found;
}

/* Returns an instance, which is made on first use; NULL if there is no room for it. */
Instance *instance_at(int number) {
    if (number >= INSTANCES) return NULL;
    if (!instances[number].points) instances[number].points = allocate(INHERITED, sizeof(Point *));
    return instances[number].points ? instances + number : NULL;
}

/* Searches from a stored start for about so much work. Returns a point that violates a claim. */
Point *run(V start, V work) {
    for (V end = cx.work + work; cx.work < end;) {
        if (needs_collection()) collect();
        if (is_crowded()) break;
        Point *found = search((const Start *)VALUE(start)->rows);
        if (found) return found;
    }
    if (needs_collection()) collect();
    return NULL;
}

/* --- results; a point lasts until the next `run` --- */

int depth_reached(void) { return archive.depth; }
void set_known(int number) { is_known[number] = 1, firsts[number] = NULL; }
Point *first_after(int number) { return firsts[number]; }
Point *any_point(int number) {
    return instances[number].count ? instances[number].points[below(instances[number].count)] : NULL;
}
