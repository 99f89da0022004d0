/* What roam.c shares with the actions, which are compiled apart from it; see templates.py. */

typedef struct { Worker worker; void (*successor)(Worker *); } Walker;
typedef void (*Template)(Worker *w, const Int *restrict k); /* k: the constants of an instance */

#undef END
#define END(number) ((Walker *)w)->successor(w)
#define left_range(w, t) undo(w, t)
#define tick(w) ((void)0)                       /* these executions are limited by their steps */
