"""Fits the user's declaration to the spec and to the database, or says what to change."""

from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from contextlib import contextmanager, suppress
from dataclasses import replace
from functools import partial
from typing import Any, NamedTuple

from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.mapping.changes import new_batch
from accordant_runtime.services.mapping.columns import Column
from accordant_runtime.services.mapping.compiler import Compiler
from accordant_runtime.services.mapping.dialect import (
    Dialect,
    StoredColumn,
    Use,
    reason_of,
)
from accordant_runtime.services.mapping.guard_rows import add_guard
from accordant_runtime.services.mapping.layout import (
    Group,
    MappedTable,
    Part,
    Unstated,
    Variable,
    columns_of,
    slots,
)
from accordant_runtime.services.mapping.library import Library
from accordant_runtime.services.mapping.models import Field, Kind, Misfit, Model
from accordant_runtime.services.mapping.numbers import check_numbers, is_numbered, plan_numbers
from accordant_runtime.services.mapping.queries import Where
from accordant_runtime.services.mapping.relations import Relations
from accordant_runtime.services.mapping.rows import Converted, Rows
from accordant_runtime.services.mapping.statements import NEVER, Expression, Select
from accordant_runtime.services.mapping.usage import Usage
from accordant_runtime.services.spellings.compared import Compared, Spellings
from accordant_runtime.services.sql.transaction import Failure, Statement, Violation
from accordant_runtime.services.stored_values import field_names
from accordant_runtime.types import (
    ClassShape,
    ListShape,
    MapShape,
    OpaqueShape,
    OptionShape,
    SetShape,
    Shape,
    TupleShape,
    UnionShape,
)


class Neighbour(NamedTuple):
    """Another service with mapped variables in the same database."""

    declaration: Declaration
    given: Mapping[str, Rows]
    library: Library


def fit(
    declaration: Declaration,
    given: Mapping[str, Rows],
    library: Library,
    dialect: Dialect,
    spellings: Spellings,
    neighbours: Iterable[Neighbour] = (),
) -> dict[str, Variable]:
    """Return the mapped variables, given the `spellings` of constants. Raises `Misfit`."""
    fitter = Fitter(declaration, library, dialect, spellings)
    variables = {}
    for name, rows in given.items():
        if name not in declaration.variables:
            known = ", ".join(declaration.variables)
            raise Misfit(f"it has no variable `{name}`; there are: {known}")
        with _about(f"`{name}`"):
            variables[name] = fitter.variable(name, rows)
    for name, rows in given.items():
        if rows.guarded_by is not None:
            with _about(f"`guarded_by` of `{name}`"):
                add_guard(declaration, variables[name].table, rows, library)
    tables = [*fitter.tables.values()]
    _check_opaque_types(tables)
    check_numbers(variables, declaration.numbered.values())
    relations = Relations(dialect, [*tables, *_tables_of(neighbours, dialect)])
    relations.check_opaque_types(tables)
    for table in tables:
        _restrict_by_parents(table, fitter.models[table], tables)
        relations.restrict(table)
        relations.restrict_by_children(table, fitter.models[table])
        own = {name for variable in table.variables for name in given[variable.name].accept}
        _restrict_by_hooks(table, fitter.models[table], own)
    # These fail if the user lacks a right, or if a policy would hide rows.
    dialect.run([_trial(table, table.selected) for table in tables])
    return variables


def given_columns(declaration: Declaration, name: str, rows: Rows) -> list[object]:
    """Return the names or attributes of a variable's columns, apart from a default key.

    It needs no database. Raises `Misfit`.
    """
    if name not in declaration.variables:
        raise Misfit(f"it has no variable `{name}`")
    _, shape = _entries(declaration.variables[name])
    given = [*rows.key] if isinstance(rows.key, tuple | list) else [rows.key]
    if shape is not None:
        content = shape.content if isinstance(shape, OptionShape) else shape
        given += _value_columns(rows, name, content)
    return [one.column if isinstance(one, Converted) else one for one in given if one is not None]


def _value_columns(rows: Rows, name: str, shape: Shape) -> list[object]:
    """Return what the user has given for each of the `_leaves` of a value, or the default."""
    paths = [path for path, _ in _leaves(shape, "")]
    if not _is_group(shape):
        return [name if rows.value is None else rows.value]
    given = {} if rows.value is None else rows.value
    if isinstance(given, tuple | list) and len(given) == len(paths):
        return [*given]
    if not isinstance(given, Mapping) or not given.keys() <= set(paths):
        raise Misfit(
            f"its value has the parts {', '.join(paths)}; give `value` a dict with the "
            "columns of some of these, or a tuple with those of all"
        )
    return [given.get(path, path) for path in paths]


def _tables_of(neighbours: Iterable[Neighbour], dialect: Dialect) -> Iterator[MappedTable]:
    for declaration, given, library in neighbours:
        fitter = Fitter(declaration, library, dialect, {})
        for name in given.keys() & declaration.variables.keys():
            with suppress(Misfit):  # that service reports it
                fitter.variable(name, given[name]).name = f"{declaration.name}.{name}"
        yield from (table for table in fitter.tables.values() if table.variables)


def apply_usage(
    variables: Mapping[str, Variable],
    given: Mapping[str, Rows],
    usage: Usage,
    sets: Mapping[str, Any],
) -> None:
    """Give variables their initial values, and refuse code that cannot run. Raises `Misfit`.

    If other code may insert rows, an operation that cannot may only declare what that code does.
    """
    for name, variable in variables.items():
        table = variable.table
        variable.initial = usage.initial.get(name, Unstated.VALUE)
        if name in usage.assigns and table.no_update:
            raise Misfit(f"`{usage.assigns[name]}` assigns to `{name}`, but {table.no_update}")
        if not variable.is_owner:
            continue
        if sets.get(name) or variable.initial not in (None, Unstated.VALUE):
            raise Misfit(
                f"`{name}` is not empty at first, so a missing row cannot stand for a missing "
                "entry; take its initial value out of the spec"
            )
        if name in usage.adds and table.no_insert and "insert" not in given[name].others_may:
            raise Misfit(
                f"`{usage.adds[name]}` adds to `{name}`, but {table.no_insert}. If it only "
                'declares what other code does, give its `Rows` others_may=["insert"]'
            )
        if name in usage.removes and table.no_delete:
            raise Misfit(f"`{usage.removes[name]}` removes from `{name}`, but {table.no_delete}")


def check_writes(variables: Mapping[str, Variable]) -> None:
    """Refuse a type or a default whose SQL cannot be written. Raises `Misfit`."""
    for table in dict.fromkeys(variable.table for variable in variables.values()):
        if not table.no_insert and any(field.has_sql_default for field in table.others):
            new_batch(table, Use.INSERT, slots(table.values))
        if table.values and any(field.has_sql_update for field in table.touched):
            new_batch(table, Use.UPDATE, slots(table.values))
        for column in (column for column in table.values if column.field.uses_sql):
            with _about(column.stored.label), _running_its_sql():
                table.dialect.explain(new_batch(table, Use.UPDATE, (column.slot,)))


def check_forms(table: MappedTable, searched: Iterable[Column]) -> None:
    """Raise `Misfit` if a lookup or a search of some columns would misjudge a row.

    A read refuses such a row, but a query may pass over it, and no index could find it first.
    """
    dialect = table.dialect
    for column in dict.fromkeys([*table.key, *searched]):
        condition = dialect.has_other_form(column.field, column.places)
        if condition is None or column.field.is_custom:
            continue
        where = Where(table)
        where.conditions.append(condition)
        for row in dialect.rows(dialect.run([where.rows(limit=1)])[0]):
            try:
                table.read(row, column)
            except Violation as error:
                query = "lookup" if column in table.key else "search"
                raise Misfit(f"a {query} would go wrong, since {error}") from None


def _trial(table: MappedTable, columns: tuple[Expression, ...]) -> Statement:
    """Return a query for some columns of no row."""
    return table.compiler.query(Select(columns, (NEVER,)), 0).bound(())


@contextmanager
def _running_its_sql() -> Iterator[None]:
    try:
        yield
    except Failure as error:
        if not error.is_about_statement:
            raise
        raise Misfit(
            "the node cannot run the SQL with which its type converts values "
            f"({reason_of(error)}). That must take the type that it returns, and use no function "
            "that only the application's connections have; convert in Python, or leave the column "
            "unmapped"
        ) from None


@contextmanager
def _about(subject: str) -> Iterator[None]:
    try:
        yield
    except Misfit as error:
        raise Misfit(f"{subject}: {error}") from None


class Fitter:
    """Adds one variable after another to the `tables`, which it keeps by their names in SQL."""

    def __init__(
        self, declaration: Declaration, library: Library, dialect: Dialect, spellings: Spellings
    ) -> None:
        self.tables: dict[str, MappedTable] = {}
        self.models: dict[MappedTable, list[Model]] = {}
        self._declaration = declaration
        self._library = library
        self._dialect = dialect
        self._compared = Compared(declaration.module, [declaration.name])
        self._spellings = spellings

    def variable(self, name: str, rows: Rows) -> Variable:
        """Add a variable. Raises `Misfit`."""
        key_shapes, shape = _entries(self._declaration.variables[name])
        if isinstance(rows.accept, str):
            raise Misfit(f"`accept` is a list of names; write accept={[rows.accept]}")
        if not set(rows.others_may) <= {"insert", "update", "delete"}:
            raise Misfit('`others_may` is a list that has some of "insert", "update", "delete"')
        model = self._library.describe(rows.model)
        stored = self._dialect.describe(model)
        if stored.sql not in self.tables:
            builder = self._library.builder(stored.schema, stored.own_name, stored.columns)
            compiler = Compiler(stored.name, builder, self._dialect)
            self.tables[stored.sql] = MappedTable(stored, self._dialect, compiler)
        table = self.tables[stored.sql]
        keys = self._keys(table, model, rows, key_shapes)
        if shape is None and rows.value is not None:
            raise Misfit("a set has no values; give its elements' columns as `key`, and no `value`")
        is_owner = shape is None
        value = None
        if shape is not None:
            is_owner, value = self._value(table, model, rows, name, shape)
            for column in columns_of(value):
                if any(column.field.column == one.field.column for one in table.key + table.values):
                    raise Misfit(
                        f"{column.stored.label} is mapped twice; give each key, field and variable "
                        "a column of its own"
                    )
                table.values.append(column)
        if is_owner and (others := [one.name for one in table.variables if one.is_owner]):
            raise Misfit(
                f"both it and `{others[0]}` would decide which rows {stored.name} has; make them "
                "one map to a record, or give this one a column that can be NULL"
            )
        variable = Variable(name, table, keys, value, is_owner, rows.skip_null_keys)
        table.variables.append(variable)
        models = self.models.setdefault(table, [])
        models.append(model)
        if any(name in names for names in self._declaration.numbered.values()):
            plan_numbers(table)
        _plan_inserts(table, models)
        _plan_changes(table, models)
        return variable

    def _keys(
        self, table: MappedTable, model: Model, rows: Rows, shapes: Sequence[Shape]
    ) -> list[Part]:
        given = model.primary_key if rows.key is None else rows.key
        names = [*given] if isinstance(given, tuple | list) else [given]
        leaves = [leaf for shape in shapes for _, leaf in _leaves(shape, "")]
        if len(names) != len(leaves):
            raise Misfit(
                f"its key has {len(leaves)} parts, and {len(names)} columns of {model.name} are "
                "given for it; name one for each, in order, as in key=('site', 'sku')"
            )
        if any(isinstance(leaf, OptionShape) for leaf in leaves):
            raise Misfit("its key has an option, and NULL cannot be a key; leave it unmapped")
        pairs = zip(leaves, names, strict=True)
        columns = [self._column(table, model, rows, *pair) for pair in pairs]
        if not table.key:
            table.key = _in_order_of_index(table, columns)
        shared = {_meaning(column): column for column in table.key}
        if len(columns) != len(shared) or {*map(_meaning, columns)} != shared.keys():
            raise Misfit(
                f"it shares {table.stored.name} with `{table.variables[0].name}`, so it needs the "
                "same columns and types for its key"
            )
        remaining = (shared[_meaning(column)] for column in columns)
        return [_part(shape, remaining) for shape in shapes]

    def _value(
        self, table: MappedTable, model: Model, rows: Rows, name: str, shape: Shape
    ) -> tuple[bool, Part]:
        """Return whether a map is its table's owner, and the columns of its value."""
        content = shape.content if isinstance(shape, OptionShape) else shape
        is_option = content is not shape
        given = _value_columns(rows, name, content)
        if not _is_group(content):
            [column] = given
            made = self._column(table, model, rows, content, column)
            if is_option and made.stored.is_nullable:
                return False, self._column(table, model, rows, shape, column)
            return is_option, made
        columns = (
            self._column(table, model, rows, leaf, column)
            for (_, leaf), column in zip(_leaves(content, ""), given, strict=True)
        )
        return is_option, _part(content, columns)

    def _column(
        self, table: MappedTable, model: Model, rows: Rows, shape: Shape, given: object
    ) -> Column:
        options = given if isinstance(given, Converted) else Converted(given)
        name = options.column
        if not isinstance(name, str):
            name = self._library.field_name(rows.model, name)
        if name not in model.fields:
            for parent in (one for one in model.parents if name in one.fields):
                raise Misfit(
                    f"{model.name} inherits `{name}` from {parent.name}, and a variable is in one "
                    f"table. Move the inherited fields to a second variable with the same key, "
                    f"and map that with Rows({parent.name})"
                )
            problem = "what is given is no column" if name is None else f"`{name}` is no column"
            raise Misfit(
                f"{problem} of {model.name}'s own table; give `key` or `value` one of "
                f"{', '.join(model.fields)}"
            )
        assert isinstance(name, str)
        field = model.fields[name]
        stored = table.stored.columns.get(field.column)
        if stored is None:
            raise Misfit(
                f"{table.stored.name} has no column {field.column}; run the application's "
                "migrations"
            )
        with _about(stored.label):
            if stored.is_generated:
                raise Misfit("the database computes it; map the columns that it is computed from")
            if field.uses_sql:
                stored = self._as_read(table, field, stored)
            if stored.kinds and field.kind not in stored.kinds:
                raise Misfit(
                    f"it has the type {stored.type}, but {model.name} expects {field.kind.value}; "
                    "run the application's migrations"
                )
            if isinstance(shape, OptionShape) and not stored.is_nullable:
                raise Misfit(
                    "it is NOT NULL, so it cannot hold `none`; allow NULL, or take `option` out of "
                    "the spec"
                )
            content = shape.content if isinstance(shape, OptionShape) else shape
            respell = partial(self._compared.canonical, content, known=self._spellings)
            named = replace(options, column=name)
            return Column(shape, field, stored, named, self._dialect, respell)

    def _as_read(self, table: MappedTable, field: Field, stored: StoredColumn) -> StoredColumn:
        with _running_its_sql():
            return self._dialect.as_read(stored, _trial(table, (field,)))


def _entries(shape: Shape) -> tuple[list[Shape], Shape | None]:
    """Return the shapes of a variable's keys, and that of its value unless it ends in a set."""
    keys = []
    while isinstance(shape, MapShape):
        keys.append(shape.key)
        shape = shape.value
    if isinstance(shape, SetShape):
        return [*keys, shape.element], None
    if not keys:
        raise Misfit("only a map or a set has rows; leave it out, and it gets a table of its own")
    return keys, shape


def _is_group(shape: Shape) -> bool:
    return isinstance(shape, TupleShape) or (isinstance(shape, ClassShape) and not shape.ordered)


def _leaves(shape: Shape, path: str) -> Iterator[tuple[str, Shape]]:
    """Yield the parts of a value that have a column each. Their names are joined by `_`."""
    if isinstance(shape, TupleShape | ClassShape) and _is_group(shape):
        positions = [str(at + 1) for at in range(len(shape.parts))]
        names = field_names(shape) if isinstance(shape, ClassShape) else positions
        for name, part in zip(names, shape.parts, strict=True):
            yield from _leaves(part, f"{path}_{name}" if path else name)
        return
    content = shape.content if isinstance(shape, OptionShape) else shape
    if isinstance(
        content,
        TupleShape | ClassShape | OptionShape | SetShape | ListShape | MapShape | UnionShape,
    ):
        raise Misfit(
            f"no column can hold the type of {f'`{path}`' if path else 'its entries'}. A column "
            "holds an integer, a time, a `bool`, an enum, a node, an opaque value, or an option of "
            "one. Change the type, or leave the variable out, and it gets a table of its own"
        )
    yield path, shape


def _part(shape: Shape, columns: Iterator[Column]) -> Part:
    if isinstance(shape, TupleShape | ClassShape):
        return Group(shape, [_part(part, columns) for part in shape.parts])
    return next(columns)


def _meaning(column: Column) -> tuple[object, ...]:
    options = column.options
    return column.stored.name, column.shape, options.places, repr(options.members), options.read


def _in_order_of_index(table: MappedTable, key: Sequence[Column]) -> list[Column]:
    """Return the columns of a key, if the database keeps exactly the spec's keys apart."""
    for column in key:
        stored = column.stored
        if column.field.uses_sql:
            raise Misfit(
                f"{stored.label}: its type converts values in SQL, so the unique index need not "
                "keep keys apart; convert them in Python, or use another column as the key"
            )
        if not stored.compares_exactly:
            raise Misfit(
                f"{stored.label} ({stored.type}) finds different values equal, by its type or its "
                "collation, so two keys could name one row; use another column as the key"
            )
        if column.options.truncate:
            raise Misfit(
                f"{stored.label}: with `truncate`, two rows could have one key; take it out"
            )
    by_name = {column.stored.name: column for column in key}
    for names in table.stored.unique:
        if len(names) == len(key) and set(names) == by_name.keys():
            return [by_name[name] for name in names]
    raise Misfit(
        f"{table.stored.name} has no unique index on exactly ({', '.join(by_name)}), so a key "
        "could have several rows; add a unique constraint that is neither partial nor deferrable, "
        "or use another key"
    )


def _unmapped(table: MappedTable, model: Model) -> list[Field]:
    mapped = {column.stored.name for column in (*table.key, *table.values)}
    unmapped = table.stored.columns.keys() - mapped
    return [field for field in model.fields.values() if field.column in unmapped]


def _one_per_column(fields: Iterable[Field]) -> list[Field]:
    """Several models may describe a column. One for which it is the version counter prevails."""
    return [*{one.column: one for one in sorted(fields, key=lambda one: one.is_counter)}.values()]


def _plan_inserts(table: MappedTable, models: Sequence[Model]) -> None:
    """Find the defaults of a table's other columns, or why it cannot get a new row."""
    mapped = {column.stored.name for column in (*table.key, *table.values)}
    columns = table.stored.columns
    fields = [field for model in models for field in _unmapped(table, model)]
    table.others = _one_per_column(one for one in fields if one.default or one.has_sql_default)
    filled = mapped | {field.column for field in table.others}
    table.no_insert = None
    for column in columns.values():
        if column.name not in filled and not (column.is_nullable or column.has_default):
            table.no_insert = (
                f"a new row needs a value for {column.label}; map that column, or give it a default"
            )
    for field in fields:
        label = columns[field.column].label
        if field.is_required and not (field.column in filled or columns[field.column].has_default):
            table.no_insert = (
                f"a new row needs a value for {label}; map that column, or give it a default"
            )
    for one in table.values if table.next_number else (*table.key, *table.values):
        if is_numbered(one):
            table.no_insert = (
                f"the database numbers {one.stored.label}, and would later give out the number of "
                "a row that an operation has created; make it the key and draw that with `fresh` "
                "in a `public operation`, or leave it unmapped and use another unique column"
            )


def _plan_changes(table: MappedTable, models: Sequence[Model]) -> None:
    """Find what the models set in an update, or why a row cannot be changed or deleted."""
    fields = [field for model in models for field in _unmapped(table, model)]
    table.touched = _one_per_column(one for one in fields if one.on_update or one.has_sql_update)
    table.no_update = None
    for model in models:
        table.no_update = table.no_update or model.no_update
        table.no_delete = table.no_delete or model.no_delete
        table.unknown_children = table.unknown_children or model.unknown_children
        for field in _unmapped(table, model):
            if field.is_counter and not (field.on_update or field.has_sql_update):
                table.no_update = (
                    f"the application itself sets the version counter {field.column} of "
                    f"{model.name}; give the model a `version_id_generator`, or map that column "
                    "and raise it. If a trigger raises it, give it server_onupdate=FetchedValue()"
                )


def _restrict_by_parents(
    table: MappedTable, models: Sequence[Model], tables: Sequence[MappedTable]
) -> None:
    """If the spec has the parent's rows too, its operation says whether one stays."""
    owned = {one.stored.own_name for one in tables if one.owner}
    for model in models:
        for parent in (one for one in model.parents if one.table not in owned):
            table.no_delete = table.no_delete or (
                f"{model.name} inherits from {parent.name}, whose row an operation would leave "
                f"behind; map {parent.name} too and remove from both, or keep the row"
            )


def _restrict_by_hooks(table: MappedTable, models: Sequence[Model], accepted: Set[str]) -> None:
    """Rule out the writes for which the library would run code that is not `accepted`."""
    hooks = sorted({hook for model in models for hook in model.hooks} - accepted)
    deleting = [hook for hook in hooks if hook.endswith("delete")]
    problem = (
        f"that would skip code of {models[0].name}. If no row depends on it, or the operation does "
        f"its work, give its `Rows` accept={sorted({*hooks, *accepted})}"
    )
    if deleting:
        table.no_delete = table.no_delete or problem
    if hooks != deleting:
        table.no_insert = table.no_insert or problem
        table.no_update = table.no_update or problem


def _check_opaque_types(tables: Sequence[MappedTable]) -> None:
    """The values of one type must be able to go from any of its columns into any other."""
    first: dict[str, Column] = {}
    for column in (column for table in tables for column in table.positions):
        field = column.field
        if isinstance(column.shape, OpaqueShape) and not (
            field.is_custom or field.kind is Kind.OTHER or column.has_functions
        ):
            other = first.setdefault(column.shape.name, column)
            if other.field.kind is not field.kind:
                raise Misfit(
                    f"the type {column.shape.name} is in {other.stored.label}, which holds "
                    f"{other.field.kind.value}, and in {column.stored.label}, which holds "
                    f"{field.kind.value}; map columns of one kind, or use two types"
                )
