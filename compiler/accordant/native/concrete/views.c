/* Views: abstractions of a state, by which a search decides whether it has seen one like it.
 *
 * A view shows a few variables. It groups their rows by their *owner*, the node or key that they are
 * about, and ignores its name. It shows small integers as they are, but an amount only by where it lies
 * among the spec's constants, and a time by where it lies from now. Otherwise every state would be novel.
 *
 * What a view shows of a table is a *summary*: for each owner, the sum of the codes of its rows. The
 * table remembers it for the rest of the search.
 */
enum { OWNERS = 16, MOST_SHOWN = 24, STEP = -1, LONGEST_SHOWN = 6, SUMMARIES = 1 << 17 };

typedef struct { uint32_t of[OWNERS]; } Summary;
typedef struct { int count, symbols[MOST_SHOWN]; } View;

static struct {
    uint32_t search, summaries;
    int prefers_keys, shows_names, shows_elements, shows_spans, owners;
    V small;
    uint64_t shortened; /* for each ordered sort, whether only its first two keys have their rows shown */
    int *first_owner; /* for each sort, the number of its first value among the owners */
    uint64_t *hidden; /* for each symbol, some columns */
    Summary sorts, *memory;
} viewer;

static void renew_viewer(Point *first, int is_thrifty) {
    enter(first);
    viewer.shortened = is_thrifty ? random_bits() : 0;
    viewer.search++, viewer.summaries = 0, viewer.owners = 1;
    viewer.prefers_keys = chance(0.5), viewer.shows_names = chance(0.2);
    viewer.shows_elements = chance(0.85), viewer.shows_spans = chance(0.7);
    viewer.small = ONE_OF(1, 1, 2, 2, 4, 8, 8, 300); /* the last is for counting to a limit */
    viewer.sorts = (Summary){0};
    TIMES(sort, spec->sorts.count) {
        viewer.first_owner[sort] = viewer.owners;
        if (is_owner(sort))
            TIMES(i, cx.sizes[sort]) viewer.sorts.of[viewer.owners++ % OWNERS] = mix(1, sort + 2);
    }
    if (viewer.owners > OWNERS) viewer.owners = OWNERS;
    TIMES(s, spec->symbols.count) {
        const Symbol *symbol = spec->symbols.at + s;
        int width = symbol->keys < 64 ? symbol->keys : 64;
        double share = width > 3 ? ONE_OF(0.2, 0.6, 0.9) : 0;
        viewer.hidden[s] = symbol->is_delayed ? ~(uint64_t)0 : 0;
        if (share && symbol->is_data)
            TIMES(c, width)
                if (chance(sort_of(symbol->sorts.at[c])->class == ENUM ? share / 4 : share))
                    set_bit(viewer.hidden + s, c);
    }
}

typedef struct { const Start *start; int sort; V value, now; } Owner;

static uint64_t shown_integer(const Owner *owner, V value, int is_time) {
    if (is_time) {
        const Table *durations = VALUE(owner->start->durations);
        V ahead = value - owner->now, distance = ahead > 0 ? ahead : 1 - ahead;
        int span = 0; /* the first of the durations is only the least tick */
        while (viewer.shows_spans && span + 1 < durations->count && durations->rows[span + 1] < distance)
            span++;
        return value ? 1 + 2 * span + (ahead > 0) : 0;
    }
    if (llabs(value) <= viewer.small) return value;
    const Table *constants = VALUE(owner->start->constants);
    return 1000 + 2 * below_key(constants, 1, &value) + (find(constants, 1, &value) != NULL);
}

static uint64_t shown(const Owner *owner, int sort, V value, int is_time) {
    const Sort *own = sort_of(sort);
    if (value == OTHER) return value;
    if (own->class == INTEGER) return shown_integer(owner, value, is_time);
    if (own->class == ROLE || own->class == CONSUMED || (own->class == KEY && !viewer.shows_names))
        return sort == owner->sort && value == owner->value;
    if (own->class != LIST && own->class != MAP) return value;
    const Table *t = VALUE(value);
    uint64_t whole = t->count < LONGEST_SHOWN ? t->count : LONGEST_SHOWN;
    if (viewer.shows_elements && t->count <= LONGEST_SHOWN)
        TIMES(i, t->count) {
            uint64_t code = own->class == LIST ? i + 2 : 1;
            const V *row = t->rows + i * t->width;
            TIMES(c, t->width) code = mix(code, shown(owner, own->columns.at[c].sort, row[c], is_time));
            whole += code, cx.work += t->width;
        }
    return whole;
}

static Owner owner_of(Point *p, const Symbol *symbol, const V *row) {
    Owner owner = {p->start, -1, 0, 0};
    enum Class preferred = viewer.prefers_keys ? KEY : ROLE;
    int clock = -1;
    for (int c = symbol->owning; c--;) {
        int sort = symbol->sorts.at[c];
        if (sort_of(sort)->clock >= 0) clock = c;
        if (is_owner(sort) && (sort_of(sort)->class == preferred || owner.sort < 0
                               || sort_of(owner.sort)->class != preferred))
            owner.sort = sort, owner.value = row[c];
    }
    if (symbol->timed)
        owner.now = clock < 0 ? reading(spec->clocked.at[0], 0)
                              : reading(symbol->sorts.at[clock], row[clock]);
    return owner;
}

/* Most bugs in a log show in its first entries, and the later ones only multiply the groups. */
static int is_beyond(const Symbol *symbol, const V *row) {
    TIMES(c, viewer.shortened ? symbol->owning : 0) {
        const Sort *sort = sort_of(symbol->sorts.at[c]);
        if (sort->order >= 0 && viewer.shortened >> sort->order & 1 && row[c] > 1) return 1;
    }
    return 0;
}

/* `now` stands for all clocks. The point must have been entered. */
static const Summary *summary(Point *p, int s, uint32_t now) {
    const Symbol *symbol = spec->symbols.at + s;
    Table *t = table(p, s);
    if (t->search == viewer.search && (t->now == now || !symbol->timed))
        return viewer.memory + t->column;
    if (t->search != viewer.search) t->column = viewer.summaries++ % SUMMARIES;
    t->search = viewer.search, t->now = now;
    Summary *found = memset(viewer.memory + t->column, 0, sizeof *found);
    TIMES(i, t->count) {
        const V *row = t->rows + i * t->width;
        if (is_beyond(symbol, row)) continue;
        Owner owner = owner_of(p, symbol, row);
        uint64_t code = s + 1;
        TIMES(c, t->width)
            if (!(viewer.hidden[s] >> c % 64 & 1))
                code = mix(code, shown(&owner, symbol->sorts.at[c], row[c], symbol->timed >> c % 64 & 1));
        int number = owner.sort < 0 ? 0 : viewer.first_owner[owner.sort] + owner.value;
        found->of[number % OWNERS] += mix(code, 1);
    }
    cx.work += 10 + t->count * (4 + 2 * t->width);
    return found;
}

/* Returns the value of a view, whatever the names of nodes and keys are. */
static uint64_t view_key(Point *p, const View *view, int number) {
    Summary sum = viewer.sorts;
    uint64_t key = number, now = 0;
    EACH_OF(role, spec->clocked) now = mix(now, tables(p)[sort_of(*role)->clock]);
    TIMES(i, view->count) {
        if (view->symbols[i] == STEP) {
            key += mix(p->changes, p->move + 2);
            continue;
        }
        const Summary *one = summary(p, view->symbols[i], now);
        TIMES(o, OWNERS) sum.of[o] += one->of[o];
    }
    TIMES(o, viewer.owners) key += mix(mix(sum.of[o], number), 1);
    cx.work += 5 + 2 * view->count;
    return key;
}

static void show(View *view, int symbol) {
    TIMES(i, view->count) if (view->symbols[i] == symbol) return;
    if (view->count < MOST_SHOWN) view->symbols[view->count++] = symbol;
}

static int is_mentioned(const Mention *mention, int symbol) {
    if (mention) EACH_OF(one, mention->symbols) if (*one == symbol) return 1;
    return !mention;
}

/* Adds some data to a view: any without a `mention`, and else what it has or what code reads. */
static void show_some(View *view, int count, const Mention *mention) {
    int among[spec->symbols.count + 1], size = 0;
    TIMES(s, spec->symbols.count) {
        const Symbol *symbol = spec->symbols.at + s;
        if (symbol->is_data && (symbol->is_deciding || is_mentioned(mention, s))) among[size++] = s;
    }
    for (; count && size; count--) {
        int place = below(size);
        show(view, among[place]);
        among[place] = among[--size];
    }
}

static const Mention *drawn_mention(void) {
    const Mention *found = NULL;
    int seen = 0;
    EACH_OF(one, spec->mentions) if (asked[one->claim] && !below(++seen)) found = one;
    return found;
}
