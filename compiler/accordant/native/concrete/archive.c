/* One search: short random walks from an archive of novel states (Ecoffet and others, 2021).
 *
 * The archive has one point for each value of each view: the one that was reached with the fewest
 * events and ordered values. The first variables of a view are those of its *partition*. Their values
 * divide the archive into *groups*. A walk begins in the group that walks have seen least, however
 * many points it has. So a rare combination of logs gets more than a common one, and the view's other
 * variables supply the states on the way from one group to the next.
 *
 * The shortest way to a state leaves little in flight. But some bugs need a message or a delayed call
 * that was left over long before. So a search may *hoard*: it then prefers the points with most in
 * flight, of a few kinds.
 */
enum { PARTITIONS = 4, VIEWS = 4, ENTRIES = 1 << 18, KEYS = 4 * ENTRIES, TOURNAMENT = 4, HOARDED = 3 };
enum { BURST_WORK = 150000 };

typedef struct { Point *point; int cost, starts; } Entry;

/* `keys` are the places of its values of views in `archive.slots`. */
typedef struct { Entry *best; double visits, queued; int count, size, hoard, *keys; } Group;

/* The entry for a value of a view, or the group for that of a partition. */
typedef struct { uint64_t key; uint32_t search, hoard; void *found; } Slot;

/* `queue`: a heap of the groups. `keys`: those of the last point that was offered. */
typedef struct {
    View coarse, views[VIEWS], hoarded;
    int count, groups;
    uint64_t key, keys[VIEWS];
    Group *queue[ENTRIES];
} Partition;

static struct {
    Partition partitions[PARTITIONS];
    Entry entries[ENTRIES];
    Group groups[ENTRIES];
    Slot slots[KEYS];
    int keys[8 * KEYS];
    int partition_count, entry_count, group_count, slot_count, key_count;
    int size; /* the slots of this search; few stay in the processor's cache */
    int steps, stale, depth, length, is_serial, shows_step, is_thrifty, most_values;
    enum Style style;
    double powers[MOST_DEPTH]; /* by how much so many further events make a point less likely */
    char *is_shown;
} archive;

static int archive_is_full(void) {
    return archive.entry_count + 1 >= ENTRIES || archive.group_count + PARTITIONS * VIEWS >= ENTRIES
        || archive.slot_count >= archive.size / 2;
}

static Slot *slot_for(uint64_t key) {
    Slot *slot = archive.slots + (key & (archive.size - 1));
    while (slot->search == viewer.search && slot->key != key)
        slot = archive.slots + ((slot - archive.slots + 1) & (archive.size - 1));
    if (slot->search != viewer.search) *slot = (Slot){key, viewer.search}, archive.slot_count++;
    return slot;
}

static double dearness(const Entry *entry) {
    return archive.powers[entry->cost < MOST_DEPTH ? entry->cost : MOST_DEPTH - 1];
}

static double score(const Group *group) { return group->visits * dearness(group->best); }

static void enqueue(Partition *partition, Group *group) {
    int at = partition->groups++;
    group->queued = score(group);
    for (; at && partition->queue[(at - 1) / 2]->queued > group->queued; at = (at - 1) / 2)
        partition->queue[at] = partition->queue[(at - 1) / 2];
    partition->queue[at] = group;
}

/* Returns the group with the least score. Scores grow while their groups are in the queue. */
static Group *least_seen(Partition *partition) {
    Group **queue = partition->queue, *group;
    while (group = queue[0], score(group) > group->queued) {
        int at = 0;
        group->queued = score(group);
        for (int child; (child = 2 * at + 1) < partition->groups; at = child) {
            child += child + 1 < partition->groups && queue[child + 1]->queued < queue[child]->queued;
            if (queue[child]->queued > group->queued) break;
            queue[at] = queue[child];
        }
        queue[at] = group;
    }
    return group;
}

static void add_key(Group *group, const Slot *slot) {
    if (group->count == group->size) {
        int *keys = archive.keys + archive.key_count;
        TIMES(i, group->count) keys[i] = group->keys[i];
        group->keys = keys, group->size = 2 * group->size + 1, archive.key_count += group->size;
    }
    group->keys[group->count++] = slot - archive.slots;
}

static int is_cheaper(int cost, const Point *p, const Entry *old) {
    return cost < old->cost || (cost == old->cost && p->depth < old->point->depth);
}

/* Keeps a point for the views in which it is new or better; returns whether it is new.
 * With `is_next`, it follows the point that was looked at last, and unchanged views do not count. */
static int offer(Point *p, int is_next) {
    int is_novel = 0, cost = archive.is_thrifty ? 0 : p->events;
    Entry *entry = NULL;
    TIMES(order, ORDERS) cost += p->used[order];
    if (archive_is_full()) return 0;
    enter(p);
    TIMES(number, archive.partition_count) {
        Partition *partition = archive.partitions + number;
        uint64_t name = view_key(p, &partition->coarse, number * (VIEWS + 1));
        Slot *own = NULL;
        if (is_next && name != partition->key && (own = slot_for(name))->found)
            ((Group *)own->found)->visits += 0.3;
        partition->key = name;
        uint32_t hoard = 0;
        TIMES(i, partition->hoarded.count) {
            int count = table(p, partition->hoarded.symbols[i])->count;
            hoard += count < 2 ? count : 2;
        }
        TIMES(v, partition->count) {
            uint64_t key = view_key(p, partition->views + v, number * (VIEWS + 1) + 1 + v);
            if (is_next && key == partition->keys[v] && !hoard) continue;
            Slot *slot = slot_for(partition->keys[v] = key);
            const Entry *old = slot->found;
            int is_richer = hoard > slot->hoard;
            if (hoard < slot->hoard || (old && !is_richer && !is_cheaper(cost, p, old))) continue;
            is_novel |= is_richer || (archive.is_thrifty && old && cost < old->cost);
            slot->hoard = hoard;
            if (!entry) *(entry = archive.entries + archive.entry_count++) = (Entry){kept(p), cost, 0};
            slot->found = entry;
            if (!own) own = slot_for(name);
            Group *group = own->found;
            if (!group || hoard > group->hoard) {
                if (group) group->visits = 1e30; /* a better hoard has to be carried on at once */
                group = own->found = archive.groups + archive.group_count++;
                *group = (Group){.best = entry, .visits = 1, .hoard = hoard};
                enqueue(partition, group);
            } else if (cost < group->best->cost) {
                group->best = entry;
            }
            if (!old || !group->count) is_novel = 1;
            if (!old || !group->count || (is_richer && archive.key_count < KEYS)) add_key(group, slot);
        }
    }
    return is_novel;
}

static Partition *new_partition(const View *first, int views) {
    Partition *partition = archive.partitions + archive.partition_count++;
    partition->coarse = *first, partition->count = views, partition->groups = 0;
    partition->hoarded.count = 0;
    return partition;
}

/* Each partition is for one of the claims. It has variables that this mentions or that code reads.
 * Its views get so many `finer` ones on top. */
static void draw_partitions(const View *first, int finer) {
    archive.partition_count = 0;
    int views = archive.is_thrifty ? VIEWS : 2;
    if ((archive.shows_step = !archive.is_thrifty && (!drawn_mention() || chance(0.2)))) {
        Partition *partition = new_partition(first, 1);
        show(&partition->coarse, STEP);
        partition->views[0] = partition->coarse;
        show_some(partition->views, 2, NULL);
    }
    TIMES(i, archive.is_thrifty ? PARTITIONS : 2) {
        Partition *partition = new_partition(first, views);
        const Mention *own = drawn_mention();
        if (own && chance(0.7)) show(&partition->coarse, own->symbols.at[below(own->symbols.count)]);
        show_some(&partition->coarse, archive.is_thrifty ? 1 : ONE_OF(1, 1, 2), own);
        TIMES(v, views) {
            partition->views[v] = partition->coarse;
            int more = archive.is_thrifty ? ONE_OF(1, 1, 2, 3) : ONE_OF(1, 1, 2, 3, 5);
            show_some(partition->views + v, archive.style == HOARDING ? 1 : more + finer, own);
        }
    }
    int shows_tasks = !archive.is_serial && chance(0.8);
    memset(archive.is_shown, 0, spec->symbols.count);
    TIMES(number, archive.partition_count)
        TIMES(v, archive.partitions[number].count) {
            View *view = archive.partitions[number].views + v;
            TIMES(s, shows_tasks ? spec->symbols.count : 0)
                if (spec->symbols.at[s].idle >= 0) show(view, s);
            TIMES(i, view->count) if (view->symbols[i] != STEP) archive.is_shown[view->symbols[i]] = 1;
        }
}

/* Draws so many relations of delayed calls, or also of messages on links. */
static View in_flight(int count, int with_messages) {
    View found = {0};
    for (int s = 0, seen = 0; s < spec->symbols.count; s++) {
        const Symbol *symbol = spec->symbols.at + s;
        if (!symbol->is_delayed && !(with_messages && symbol->position >= 0)) continue;
        int place = seen++ < count ? found.count++ : below(seen);
        if (place < count) found.symbols[place] = s;
    }
    return found;
}

/* Begins a search whose limits count from its `first` point. */
static void renew_archive(Point *first, int steps, enum Style style, int finer) {
    int hoards = style == HOARDING;
    archive.style = style, archive.is_thrifty = style >= THRIFTY;
    /* The shortest way to a state has no delayed call, so views must show them. */
    View late = in_flight(hoards ? HOARDED : chance(0.2) ? 2 : 0, 0), shown = hoards ? (View){0} : late;
    renew_walker(first, late.symbols, late.count, style);
    renew_viewer(first, style == THRIFTY);
    archive.entry_count = archive.group_count = archive.slot_count = archive.key_count = 0;
    archive.steps = archive.stale = 0;
    for (archive.size = 1024; archive.size < 8 * steps && archive.size < KEYS;) archive.size *= 2;
    archive.length = style == FREE ? 30 : hoards ? 5 : archive.is_thrifty ? 8 : ONE_OF(2, 4, 8);
    archive.most_values = hoards ? 3 : UINT8_MAX;
    archive.is_serial = walker.tasks == 1; /* then a whole request counts like one step */
    double base = hoards ? 3 : archive.is_thrifty ? 2 : ONE_OF(1, 1, 1.15);
    TIMES(cost, MOST_DEPTH) archive.powers[cost] = cost ? base * archive.powers[cost - 1] : 1;
    if (spec->line >= 0) show(&shown, spec->line);
    draw_partitions(&shown, finer);
    TIMES(number, hoards ? archive.partition_count : 0) {
        View *hoarded = &archive.partitions[number].hoarded;
        *hoarded = late.count ? late : in_flight(HOARDED, 1);
        TIMES(i, hoarded->count) archive.is_shown[hoarded->symbols[i]] = 1;
    }
    cx.work += 1500 + 10 * spec->symbols.count;
}

/* Returns where a walk begins: in a group that few have seen, and that few events reach. */
static Point *chosen_point(void) {
    Partition *partition = archive.partitions + below(archive.partition_count);
    Group *group = archive.style == HOARDING ? NULL : least_seen(partition);
    TIMES(i, archive.style == HOARDING ? TOURNAMENT : 0) { /* new groups would take all its walks */
        Group *other = partition->queue[below(partition->groups)];
        if (!group || score(other) < score(group)) group = other;
    }
    Entry *best = NULL;
    TIMES(i, TOURNAMENT) {
        Entry *entry = archive.slots[group->keys[below(group->count)]].found;
        if (!best || (entry->starts + 1) * dearness(entry) < (best->starts + 1) * dearness(best))
            best = entry;
    }
    group->visits++, best->starts++;
    return best->point;
}

static void note_step(Point *p);
static Point *again(Point *p, int number, V message, const V *like, int newest);

/* Now and then, makes the last request many more times. Any other step may empty a buffer or reset a
 * count, so random ones hardly fill a batch of 25. */
static Point *with_burst(Point *p) {
    if (!p || archive.is_thrifty || spec->line >= 0 || spec->goal.premises) return p;
    if (spec->moves.at[p->move].kind != REQUEST || !chance(0.005)) return p;
    V end = cx.work + BURST_WORK; /* a claim about all pairs of outputs makes each step dearer */
    for (int left = ONE_OF(8, 20, 40, 70, 130); left-- && p->broken < 0 && p->depth < MOST_DEPTH;) {
        Point *q = cx.work < end ? again(p, p->move, 0, arguments(p), 0) : NULL;
        if (!q) break;
        p = q;
    }
    return p;
}

/* Takes one walk. Returns the point that violates a claim, if any. */
static Point *walk(void) {
    Point *p = chosen_point(), *last;
    double left = archive.length, in_all = 4 * archive.length;
    int has_changed = 0;
    space.top = space.kept;
    offer(p, 0);
    begin_walk(p);
    for (archive.stale++, cx.work += 30; (last = p, p = with_burst(next_point(p)));) {
        archive.steps += p->depth - last->depth;
        if (p->broken >= 0) return kept(p);
        if (!archive.is_thrifty) note_step(p); /* long searches would skew what is rare */
        TIMES(order, ORDERS) if (p->used[order] > archive.most_values) return NULL;
        enum Kind kind = spec->moves.at[p->move].kind;
        int is_call = kind == CALL || kind == DELAY || kind == UNKNOWN || kind == START;
        has_changed |= archive.shows_step || kind == TICK || p->before != last;
        TIMES(i, changes) has_changed |= archive.is_shown[changed[i]];
        archive.stale += !is_call;
        double weight = !is_call ? 1 : archive.is_serial ? 0 : 0.25;
        left -= weight, in_all -= weight;
        if (archive.is_serial && p->tasks && left > -3 && p->depth < MOST_DEPTH) continue;
        if (has_changed && offer(p, 1)) {
            left = archive.length, archive.stale = 0;
            if (p->depth > archive.depth) archive.depth = p->depth;
        }
        has_changed = 0;
        if (left <= 0 || in_all <= 0 || p->depth >= MOST_DEPTH) break;
    }
    return NULL;
}
