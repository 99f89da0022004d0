/* The values of inputs, and the amounts of ticks. values.py and clocks.py in modelcheck/bugs give
 * the reasons, and do the same for the walks in Python. */
#define NANOSECONDS 1000000

/* `pauses`: the milliseconds of those ticks of a search that end at no known moment. */
static struct {
    V palette[6], (*settings)[2], pauses[2];
    int colours;
    double from_state, truth, pausing;
} inputs;
static Buffer integers;

static V near_constant(const Start *start) {
    const Table *constants = VALUE(start->constants);
    if (constants->count < 2 || chance(0.4)) return ONE_OF(1, 1, 2, 2, 0, 3, -1);
    V value = 0;
    while (!value) value = any_cell(constants);
    return ROW(value, value, value + 1, value - 1, divide(value, 2) + 1, 2 * value)[below(6)];
}

/* A window may open where no comparison shows it yet, as when two deadlines lie close. So a pause is
 * one of the spec's durations, the difference of two, or a random share of that. */
static V drawn_pause(const Start *start) {
    const Table *durations = VALUE(start->durations);
    V one = any_cell(durations), other = below(2) ? 0 : any_cell(durations);
    V whole = one == other ? one : llabs(one - other);
    return 1 + (below(2) ? whole : whole * uniform() * ONE_OF(1, 1, 2, 0.2));
}

/* Chooses the palette and the settings of a search. */
static void renew_inputs(const Start *start) {
    inputs.colours = ONE_OF(1, 1, 2, 3, 5);
    TIMES(i, inputs.colours) inputs.palette[i] = near_constant(start);
    if (chance(0.75)) inputs.palette[inputs.colours++] = ONE_OF(1, 1, 2);
    TIMES(i, spec->tick < 0 ? 0 : COUNT(inputs.pauses)) inputs.pauses[i] = drawn_pause(start);
    inputs.pausing = ONE_OF(0, 0, 0, 0.3, 0.6);
    inputs.truth = ONE_OF(0.5, 0.5, 0.1, 0.9);
    inputs.from_state = ONE_OF(0, 0.1, 0.3, 0.5);
    TIMES(i, spec->settings.count) {
        Setting s = spec->settings.at[i];
        V near = near_constant(start), any = s.low + random_bits() % (s.high - s.low + 1);
        near = near < s.low ? s.low : near > s.high ? s.high : near;
        V values[] = {s.usual, s.usual, s.usual, s.usual, s.low, s.low, s.high, s.high, near, near, any};
        inputs.settings[i][0] = inputs.settings[i][1] = values[below(COUNT(values))];
        if (!below(3)) inputs.settings[i][1] = values[below(COUNT(values))];
    }
}

static void add_integers(int sort, V value) {
    const Sort *own = sort_of(sort);
    if (value == OTHER) return;
    if (own->class == INTEGER) append(&integers, 1, &value);
    if (own->class == LIST || own->class == MAP)
        TIMES(i, VALUE(value)->count * own->columns.count)
            add_integers(own->columns.at[i % own->columns.count].sort, VALUE(value)->rows[i]);
}

/* Fills `integers` with those of all variables, or of those that may hold times. */
static void stored_integers(int only_times) {
    integers.count = 0;
    TIMES(s, spec->symbols.count) {
        const Symbol *symbol = spec->symbols.at + s;
        if (symbol->is_variable && (symbol->timed || !only_times))
            TIMES(i, STATE(s)->count * symbol->sorts.count)
                add_integers(symbol->sorts.at[i % symbol->sorts.count], STATE(s)->rows[i]);
    }
}

static V exact_clock(int role, V node) { return STATE(sort_of(role)->clock)->rows[2 * node + 1]; }
static V reading(int role, V node) { return divide(exact_clock(role, node), spec->units); }

static V near_state(const Start *start) {
    stored_integers(0);
    EACH_OF(role, spec->clocked)
        TIMES(node, cx.sizes[*role]) append(&integers, 1, ROW(reading(*role, node)));
    if (!integers.count) append(&integers, 1, ROW(0));
    distinct(&integers, 1);
    V value = integers.cells[below(integers.count)], other = integers.cells[below(integers.count)];
    if (below(2)) other = any_cell(VALUE(start->constants));
    V near = ROW(value, value, value, other - value, value - other, value + other)[below(6)];
    return add(fits(near) ? near : fail(), ONE_OF(0, 0, 0, 1, 1, -1));
}

typedef V Input(const Start *start, const Column *column);

/* Gives a value to each column that belongs to the case of its tag. */
static void fill_row(const Start *start, int count, const Column *columns, V *row, Input *input) {
    char is_present[MOST_ARGUMENTS];
    TIMES(i, count) {
        const Column *c = columns + i;
        is_present[i] = c->tag < 0 || (is_present[c->tag] && row[columns[c->tag].place] == c->label);
        row[c->place] = is_present[i] ? input(start, c) : 0;
    }
}

/* Adds a row to a list or map. A map has no entry with its default. */
static V with_element(V whole, int sort, const V *row) {
    const Sort *own = sort_of(sort);
    int width = own->columns.count, is_default = own->class == MAP && own->keys < width;
    for (int i = own->keys; is_default && i < width; i++)
        is_default = row[i] == own->columns.at[i].blank;
    return is_default ? whole : plus(whole, single(sort, width, row), own->keys);
}

static V drawn_input(const Start *start, const Column *column) {
    const Sort *own = sort_of(column->sort);
    if (column->setting >= 0) return inputs.settings[column->setting][below(2)];
    if (own->class == BOOLEAN) return chance(inputs.truth);
    if (own->class == INTEGER)
        return chance(inputs.from_state) ? near_state(start) : inputs.palette[below(inputs.colours)];
    if (own->class != LIST && own->class != MAP) return below(cx.sizes[column->sort]);
    V whole = 0, row[MOST_ARGUMENTS];
    for (int left = ONE_OF(0, 1, 1, 2, 2, 3); left; left--) {
        fill_row(start, own->columns.count, own->columns.at, row, drawn_input);
        whole = with_element(whole, column->sort, row);
    }
    return whole;
}

/* --- time --- */

/* Returns the nanoseconds until a node's clock shows a reading. */
static V until(const Start *start, int role, V node, V time) {
    V gap = subtract(multiply(time, spec->units), exact_clock(role, node));
    return -divide(-gap, spec->rates[find(VALUE(start->fast), 2, ROW(role, node)) != NULL]);
}

/* Returns the amount of a tick. Earlier moments are more likely. */
static V drawn_amount(const Start *start) {
    static Buffer amounts;
    int role = spec->clocked.at[below(spec->clocked.count)];
    V node = below(cx.sizes[role]), now = reading(role, node), shift = ONE_OF(0, 0, 0, -1, 1);
    const V *row;
    if (chance(inputs.pausing)) return until(start, role, node, now + inputs.pauses[below(2)]);
    amounts.count = 0;
    if (chance(0.7))
        EACH_OF(one, spec->thresholds) {
            one->rests(NULL);
            EACH(row, 2, buffered(cx.lists)) {
                V time = one->factor > 0 ? divide(-row[1], one->factor) + 1
                                         : -divide(-row[1], -one->factor);
                if (fits(time) && time > reading(one->role, row[0]))
                    append(&amounts, 1, ROW(until(start, one->role, row[0], time + shift)));
            }
        }
    if (!amounts.count && chance(0.7)) {
        stored_integers(1);
        EACH(row, 1, buffered(&integers))
            if (*row > now) append(&amounts, 1, ROW(until(start, role, node, *row + shift)));
    }
    if (!amounts.count) {
        V duration = any_cell(VALUE(start->durations));
        return until(start, role, node, now + (below(3) ? duration : duration / 2) + shift);
    }
    distinct(&amounts, 1);
    return amounts.cells[below(2) ? 0 : below(amounts.count)];
}
