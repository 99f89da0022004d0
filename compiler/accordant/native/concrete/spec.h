/* What the search knows of a spec. `modelcheck/bugs/description.py` writes it, and its classes
 * `Move` and `Stepper` explain most fields. Sorts, symbols, moves and claims go by their numbers;
 * -1 is none. A place is the number of a move's parameter.
 */
#define MANY(Type) struct { int count; const Type *at; }

/* Takes the arguments of a move, and reads `cx.state`. A guard leaves its solutions in the first of
 * `cx.lists`, and updates leave their rows in those that the `Effect`s name. */
typedef V (*Code)(const V *arguments);

/* A column of an input or of a collection. It is blank unless the earlier column `tag` has the value
 * `label`. `blank` is that of a map's default. */
typedef struct { int sort, place, tag, label, setting; V blank; } Column;

enum Class { BOOLEAN, INTEGER, LIST, MAP, ROLE, KEY, CONSUMED, ENUM, PLAIN };

/* `clock`: the symbol of a role's exact clock. `order`: its number among the ordered sorts. */
typedef struct { enum Class class; int keys, clock, order; MANY(Column) columns; } Sort;

/* `keys`: the columns of a function's arguments. `owning`: those that may name a row's owner.
 * `sparse`, `timed`: a bit for each column that may have `OTHER`, and a clock's reading.
 * `position`: the column with a message's place on its link. `idle`: the label of no task.
 * `is_sure`: whether a fair execution cannot lose its messages. */
typedef struct {
    MANY(int) sorts;
    int keys, owning, position, idle;
    uint64_t sparse, timed;
    char is_data, is_deciding, is_delayed, is_variable, is_resent, is_broadcast, is_fifo, is_sure;
    MANY(int) receivers;
} Symbol;

typedef struct { int symbol, gained, lost, put; } Effect;

/* An assertion of a `claim`, or whether a step makes an `output`. */
typedef struct { int claim, output; Code holds; } Test;

enum Kind {
    START, RECOVERY, DELIVERY, DUPLICATE, CALL, REQUEST, TIMER, UNARMED, TICK, CRASH, UNKNOWN,
    DELAY, LANDING, FORGERY, KINDS
};

/* `bound`: the places that a row of `deadlines` gives. `rivals`: whether earlier handlers take the
 * event. `is_fair`: see tails.c. `is_private`: see runs.c. */
typedef struct {
    enum Kind kind;
    char is_event, is_fault, is_outside, moves_task, is_random, skips, is_fair, is_private;
    int task, label_symbol, label, deadlines;
    MANY(int) sorts, reads, bound, positions, least;
    MANY(Column) drawn;
    MANY(Effect) effects;
    MANY(Test) tests;
    MANY(Code) rivals;
    Code guard, updates;
} Move;

/* A move that takes the messages of a channel. Their `columns` give its `places`; -1 is the node. */
typedef struct { int channel, role, move; MANY(int) places, columns; Code guard; } Handler;

typedef struct { Code holds; MANY(int) reads; char is_invariant; } Claim;
typedef struct { int claim; MANY(int) symbols; } Mention;
typedef struct { V low, high, usual; } Setting;

/* `factor * now + rest <= 0`. Its code lists nodes, each with a `rest`. */
typedef struct { int role; V factor; Code rests; } Threshold;

/* A claim of liveness. `premises` lists rows of some `width`, for each of which the goal is then owed.
 * `is_met` takes one. */
typedef struct {
    Code premises, is_met;
    int width;
    char must_last, is_stable, keeps_messages;
    MANY(int) reads;
} Goal;

/* The deliveries come after the other `moves`, of which there are so many as are `spontaneous`.
 * `line`: the symbol with a scenario's next line. `amount`: the place of the `tick`'s amount. */
typedef struct {
    Context *(*linked)(const Helpers *);
    MANY(Sort) sorts;
    MANY(Symbol) symbols;
    MANY(Move) moves;
    MANY(Handler) handlers;
    MANY(Claim) claims;
    MANY(Mention) mentions;
    MANY(Setting) settings;
    MANY(Threshold) thresholds;
    MANY(int) clocked;
    Goal goal;
    int spontaneous, tasks, outputs, lists, line, tick, amount, is_bounded;
    V units, rates[2];
} Spec;
