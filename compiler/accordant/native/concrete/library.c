/* How the library begins and ends, and how Python writes and reads values. The functions that are not
 * static, here and in the other files, are those that modelcheck/bugs/library.py lists.
 */
static uint64_t *new_masks(size_t count) { return allocate(count * mask_words, sizeof(uint64_t)); }

static Pool new_pool(void) {
    return (Pool){allocate(SPACE, 1), HEADER, SPACE / sizeof(V), 0, allocate(SLOTS, sizeof(Id))};
}

static void allocate_all(void) {
    int symbols = spec->symbols.count, numbers = spec->spontaneous + 2;
    cx.values = new_pool(), cx.tables = new_pool(), cx.lists = allocate(spec->lists, sizeof(Buffer));
    space.first = allocate(SPACE, 1);
    spare.points = allocate(SPACE, 1), spare.tables = allocate(SPACE, 1);
    readers = new_masks(symbols), labelled = new_masks(symbols);
    gates = allocate(symbols, sizeof *gates), changed = allocate(symbols, sizeof *changed);
    claim_reads = allocate(spec->claims.count, symbols + 1);
    own_claims = allocate(spec->claims.count, 1), archive.is_shown = allocate(symbols, 1);
    firsts = allocate(spec->moves.count + spec->outputs, sizeof *firsts);
    is_known = allocate(spec->moves.count + spec->outputs, 1);
    inputs.settings = allocate(spec->settings.count, sizeof *inputs.settings);
    walker.usual = allocate(numbers, sizeof(double)), walker.rates = allocate(numbers, sizeof(double));
    walker.omitted = new_masks(1), walker.excluded = new_masks(1), walker.drawn = new_masks(1);
    walker.starting = new_masks(1);
    walker.of_faults = new_masks(1), walker.of_ticks = new_masks(1);
    viewer.first_owner = allocate(spec->sorts.count, sizeof(int));
    viewer.hidden = allocate(symbols, sizeof(uint64_t));
    viewer.memory = allocate(SUMMARIES, sizeof(Summary));
}

/* Returns whether there is enough memory. A symbol has at most so many `labels`. */
int begin(const Spec *given, uint64_t first_seed, int labels) {
    spec = given, context = spec->linked(&helpers), seed = mix(first_seed, 7);
    int symbols = spec->symbols.count;
    mask_words = (spec->spontaneous + 2 + 63) / 64, flying_table = symbols, sent_table = symbols + 1;
    point_size = sizeof(Point) + (2 * mask_words + (symbols + 3) / 2) * sizeof(V);
    allocate_all();
    if (lacks_memory) return 0;
    space.top = space.kept = space.first, space.end = space.first + SPACE;
    TIMES(m, spec->spontaneous) {
        const Move *move = spec->moves.at + m;
        int symbol = move->label_symbol;
        EACH_OF(read, move->reads) set_bit(readers + *read * mask_words, m);
        if (move->is_fault || move->kind == DELAY) set_bit(walker.of_faults, m);
        if (move->kind == TICK) set_bit(walker.of_ticks, m);
        if (move->is_outside && move->moves_task) set_bit(walker.starting, m);
        if (symbol < 0 || !(gates[symbol] || (gates[symbol] = new_masks(labels)))) continue;
        set_bit(labelled + symbol * mask_words, m);
        set_bit(gates[symbol] + move->label * mask_words, m);
    }
    TIMES(claim, spec->claims.count)
        EACH_OF(read, spec->claims.at[claim].reads) claim_reads[claim * symbols + *read] = 1;
    return !lacks_memory;
}

void end(void) {
    unmap(runs.memory);
    while (buffers) {
        Buffer *next = buffers->next;
        free(buffers->cells);
        buffers = next;
    }
    while (allocated) unmap(allocations[--allocated]);
}

/* Returns the id of a table in `cx.values`; -1 if it is too large. */
V store(int tag, int width, int count, const V *cells) {
    if ((size_t)count * width + cx.values.used > cx.values.size / 4 * 3) return -1;
    Table *t = draft(&cx.values, tag, width, VALUE(0));
    memcpy(t->rows, cells, (size_t)count * width * sizeof(V));
    for (; t->count < count; t->count++) t->hash += row_hash(t->rows + t->count * width, width);
    V id = count ? intern(&cx.values, t) : 0;
    return id || !count ? id : -1;
}

V work_done(void) { return cx.work; }
const Table *value_at(V id) { return VALUE(id); }
const Table *table_at(Point *p, int symbol) { return table(p, symbol); }
const V *arguments_at(Point *p) { return arguments(p); }
