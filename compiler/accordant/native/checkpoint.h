/* Checkpoints: the visited set and the frontier of a search, in a file. */

typedef struct { u64 slots, count, depth, level_states, generated, all, now, next, limited; } Saved;

static int put(int file, const void *data, u64 size) {
    for (const u8 *at = data; size;) {
        ssize_t written = write(file, at, size > 1 << 30 ? 1 << 30 : size);
        if (written <= 0) return 0;
        at += written, size -= written;
    }
    return 1;
}

static int get(int file, void *data, u64 size) {
    for (u8 *at = data; size;) {
        ssize_t taken = read(file, at, size > 1 << 30 ? 1 << 30 : size);
        if (taken <= 0) return 0;
        at += taken, size -= taken;
    }
    return 1;
}

static int put_block(int file, Block *block) {
    u64 head[3] = {block->used, block->states, block->at};
    int was_in_file = !block->data;
    int done = load_block(block) && put(file, head, sizeof head) &&
               put(file, block->data, block->used * 8);
    if (was_in_file) free_data(block);
    return done;
}

/* Write a checkpoint; return whether that succeeded. The search can continue. */
int save(int file) {
    Saved saved = {E.mask + 1, E.count, E.depth, E.level_states, 0, 0, 0, E.next.count, E.limited};
    for (int i = 0; i < E.threads; i++) {
        Worker *w = E.workers[i];
        saved.generated += w->generated, saved.all += w->all;
        saved.now += w->in != 0, saved.next += w->out != 0;
    }
    saved.now += E.taken < E.now.count ? E.now.count - E.taken : 0;
    if (!put(file, &saved, sizeof saved) || !put(file, E.ran, sizeof E.ran)) return 0;
    for (int i = 0; i < E.threads; i++)
        if (E.workers[i]->in && !put_block(file, E.workers[i]->in)) return 0;
    for (u64 i = E.taken; i < E.now.count; i++)
        if (!put_block(file, E.now.all[i])) return 0;
    for (int i = 0; i < E.threads; i++)
        if (E.workers[i]->out && !put_block(file, E.workers[i]->out)) return 0;
    for (u64 i = 0; i < E.next.count; i++)
        if (!put_block(file, E.next.all[i])) return 0;
    Slot some[4096];
    u32 count = 0;
    for (u64 i = 0; i <= E.mask; i++) {
        if (E.table[i].print) some[count++] = E.table[i];
        if (count == 4096 || i == E.mask) {
            if (!put(file, some, count * sizeof(Slot))) return 0;
            count = 0;
        }
    }
    return 1;
}

static int get_blocks(int file, Blocks *blocks, u64 count) {
    for (u64 i = 0; i < count; i++) {
        u64 head[3];
        if (!get(file, head, sizeof head) || head[0] > BLOCK + RECORD * 2) return 0;
        Block *block = calloc(1, sizeof(Block));
        block->used = head[0], block->states = head[1], block->at = head[2];
        make_room(block, block->used);
        add_block(blocks, block);
        if (!get(file, block->data, block->used * 8)) return 0;
    }
    return 1;
}

/* Load a checkpoint into a search that has just begun; return whether it was complete. */
int restore(int file) {
    Saved saved;
    if (!get(file, &saved, sizeof saved) || !get(file, E.ran, sizeof E.ran)) return 0;
    while (E.taken < E.now.count) free_block(E.now.all[E.taken++]);
    E.now.count = E.taken = 0;
    if (!get_blocks(file, &E.now, saved.now) || !get_blocks(file, &E.next, saved.next)) return 0;
    munmap(E.table, (E.mask + 1) * sizeof(Slot));
    E.mask = saved.slots - 1;
    E.table = new_table(saved.slots);
    if (!E.table) return 0;
    for (u64 n = 0; n < saved.count; n++) {
        Slot slot;
        static Slot some[4096];
        if (n % 4096 == 0) {
            u64 rest = saved.count - n < 4096 ? saved.count - n : 4096;
            if (!get(file, some, rest * sizeof(Slot))) return 0;
        }
        slot = some[n % 4096];
        u64 i = slot.print & E.mask;
        while (E.table[i].print) i = (i + 1) & E.mask;
        E.table[i] = slot;
    }
    E.count = saved.count, E.depth = saved.depth, E.level_states = saved.level_states;
    E.limited = saved.limited;
    E.workers[0]->generated = saved.generated, E.workers[0]->all = saved.all;
    return 1;
}
