"""What a place stores beside a service's state; identity.py has the rules for it.

The identity is a JSON object with these fields:

- `format`: 4; 5 if some variables are in the application's tables; 7 if its transactions also take
  locks. The formats 1 to 3 lack some fields, and 6 is 7 without entries as locks. They are migrated
  when a node opens the place. Only an SQL database whose tables have names of that time stays at 3
  (table_names.py).
- `protocol`, `service`: whose state it is.
- `instance`: a random name, which nodes record.
- `versions`: the `SPEC_SHA256` of each version that it has had, the newest last.
- `admitted`: the versions that may use it, each with its parameters and shared constants.
- `variables`, `removed`: the newest version's variables, and those that only earlier ones had.
- `records`: once a type has changed: for each variable, the records with other fields, by a path
  such as `/value/content`. Each has the names of its `first` fields, and the `added` ones with
  their defaults. From the third version on, an SQL database lists all records with several fields.
- `indexes`: for each digest of a module's indexes, the newest `version` that has
  them and the `variables` that they read.
- `timed`: whether operations that read `now` overlap others.
- `mapped`: the variables of all versions that are in the application's tables.
- `founding`: the nodes of each role that cannot grow, and the owners of `zero`, from the first
  cluster that used it. Its entries `service NAME` and `URL given for NAME` record the services that
  belong together. `unproved upgrade N` records the override by which the version at that position
  took over. The state of a group has its name in `group`, and `service NAME.GROUP` records the
  instance of a group. `places` says where the service and its partners were seen
  (copies/records.py), and `probe` is a random value that a client has looked for elsewhere.
  `table of VARIABLE` says where a mapped one is (mapping/tenants.py). `may return VERSION` and
  `locked out` record a rollback between versions that cannot share mapped tables (identity.py).
  `locked values` has the columns whose values are locked, by table (mapping/locking/locks.py).
"""

from typing import Any, Final

import msgspec

UNPREFIXED_FORMAT: Final = 3
FORMAT: Final = 4

MAPPED_FORMAT: Final = 5
"""The format of a service with mapped variables. It keeps out runtimes that would look for those in
tables of their own."""

LOCKING_FORMAT: Final = 7
"""The format of such a service while it offers operations. It keeps out runtimes and modules that
would write without its locks, or overlook its entries (mapping/locking/advisory.py)."""


class Fields(msgspec.Struct, frozen=True):
    """The fields that a stored record had at `first`, and the `added` ones with their defaults."""

    first: tuple[str, ...]
    added: dict[str, Any]


class StoredIndexes(msgspec.Struct, frozen=True):
    """Some indexes: the newest `version` that has them, and the `variables` that they read."""

    version: str
    variables: tuple[str, ...]


class Identity(msgspec.Struct, frozen=True):
    """What is stored beside a service's state.

    `versions` are the hashes of all versions that it has had, the newest last. `admitted` has the
    `Declaration.settings` of those that may use it now. `variables` are those of the newest one,
    and `removed` those that only earlier ones had. `founding` has that of all its callers,
    and the record of the services that it belongs with. The other fields are optional.
    """

    format: int
    protocol: str
    service: str
    instance: str
    versions: tuple[str, ...]
    admitted: dict[str, str]
    variables: tuple[str, ...]
    removed: tuple[str, ...] = ()
    founding: dict[str, str] = {}
    records: dict[str, dict[str, Fields]] | msgspec.UnsetType = msgspec.UNSET
    indexes: dict[str, StoredIndexes] | msgspec.UnsetType = msgspec.UNSET
    timed: bool | msgspec.UnsetType = msgspec.UNSET
    mapped: tuple[str, ...] | msgspec.UnsetType = msgspec.UNSET

    def migrated(self) -> Identity:
        """Return the identity in the newest format, with which new names have the prefix."""
        return msgspec.structs.replace(self, format=max(self.format, FORMAT))

    def records_of(self, variable: str) -> dict[str, Fields]:
        """Return the changed records of a variable, by their paths."""
        return {} if self.records is msgspec.UNSET else self.records.get(variable, {})

    @property
    def is_indexed(self) -> bool:
        """Whether an SQL database has the tables for indexes and for comparing transactions."""
        return self.indexes is not msgspec.UNSET

    @property
    def is_prefixed(self) -> bool:
        """Whether names with a hash begin with the service's prefix too."""
        return self.format >= FORMAT

    @property
    def is_mapped(self) -> bool:
        """Whether the service runs on the application's tables."""
        return self.mapped is not msgspec.UNSET

    @property
    def takes_locks(self) -> bool:
        """Whether the service offers operations on the application's tables."""
        return self.format > MAPPED_FORMAT

    @property
    def mapped_variables(self) -> tuple[str, ...]:
        """The `mapped` variables, in any format."""
        return () if self.mapped is msgspec.UNSET else self.mapped

    @property
    def listed_indexes(self) -> dict[str, StoredIndexes]:
        """The `indexes`, in any format."""
        return {} if self.indexes is msgspec.UNSET else self.indexes

    @property
    def text(self) -> str:
        """The identity as JSON."""
        return msgspec.json.encode(self).decode()
