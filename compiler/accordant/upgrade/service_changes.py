"""How a service differs between two versions, and the differences that have no upgrade."""

from collections.abc import Iterator

from msgspec.structs import replace

from accordant.emit.identity import spec_hash
from accordant.syntax import tree
from accordant.typecheck.tasks.operations import operations
from accordant.typecheck.tree import checked
from accordant.upgrade.handlers import canonical, without_ghosts
from accordant.upgrade.pairing import NO_MIGRATION, Operation, Pairing, variables_of
from accordant.upgrade.programs import Programs
from accordant.upgrade.renaming import Translation
from accordant.upgrade.result import Incompatible, incompatible
from accordant.upgrade.services import declared_services
from accordant.upgrade.texts import Spec


def migrations_of(last: Spec, new: Spec) -> dict[str, tree.Migration]:
    """Return the `on upgrade` of each service that both versions have."""
    before, after = ({one.name.text for one in declared_services(s)} for s in (last, new))
    return {
        one.role: one
        for one in new.tree.migrations
        if one.role and one.role in before & after and one.kind == "upgrade"
    }


def group_changes(last: Spec, new: Spec) -> Iterator[Incompatible]:
    """Yield what the proof of an upgrade cannot cover in a service with groups.

    Its instances learn of a new version at different moments. The proof covers that, since any call
    may be refused. But a migration is one step for the whole service.
    """
    olds = {role.type.name: role for role in last.protocol.roles if role.service}
    news = {role.type.name: role for role in new.protocol.roles if role.service}
    for service in declared_services(new):
        name = service.name.text
        if name in olds and str(olds[name].group) != str(news[name].group):
            message = f"the versions divide {name} into different groups"
            help_ = (
                "no upgrade moves rows between instances: declare a service with another name, "
                "and let a task copy them"
            )
            yield incompatible(message, (service.group or service.name).span, help_)
    for written in new.tree.migrations:
        if written.role in news and news[written.role].group is not None:
            message = f"a service with groups can't have `on {written.kind}`"
            help_ = (
                "the proof takes a migration as one step, but the instances share no transaction: "
                "add a variable, and fill it in an operation that a task calls for each group"
            )
            yield incompatible(message, written.span, help_)


def impossible_changes(pairing: Pairing, last: Spec, new: Spec) -> Iterator[Incompatible]:
    """Yield the changes that no `on upgrade` can bridge."""
    services = {one.name.text: one for one in declared_services(new)}
    for written in new.tree.migrations:
        if written.role in services and written.kind == "rollback":
            help_ = "remove it; to go back after a migration, write another version that migrates"
            yield incompatible("a service can't have `on rollback`", written.span, help_)
    for name, written in migrations_of(last, new).items():
        if spec_hash(last.protocol) == spec_hash(new.protocol):
            message = "the versions have the same code, so this migration would never run"
            help_ = f"change the code too, for example by an unused variable in {name}"
            yield incompatible(message, written.span, help_)
    olds, news = variables_of(pairing.last), variables_of(new.protocol)
    for name, bucket in services.items():
        place = name, "objects"
        if not bucket.is_bucket or place not in olds:
            continue
        before = variables_of(pairing.old)[place]
        if pairing.from_old.of(before.type) != news[place].type:
            message = f"the keys or values of the bucket {name} change their type"
            help_ = (
                "its types can only gain members, cases, and fields with defaults; "
                "declare another bucket for the new type"
            )
            yield incompatible(message, bucket.name.span, help_)


def unmigrated_state(pairing: Pairing, programs: Programs, new: Spec) -> Iterator[Incompatible]:
    """Yield the variables that the versions can't share, and that no migration assigns."""
    services = {one.name.text for one in declared_services(new)}
    for place, pair in pairing.pairs.items():
        if place[0] not in services or pair.old is None or pair.new is None:
            continue
        if not pair.shared and place not in programs.assigned["upgrade"]:
            service, name = place
            message = f"the kind or initial value of `{name}` of the service {service} changes"
            help_ = (
                f"say in the service what becomes of the stored value, as in `on upgrade: {name} "
                f":= old({name})`; that needs a full stop"
            )
            if pair.new.grouped:
                help_ = NO_MIGRATION
            yield incompatible(message, pair.new.span, help_, pair.old.span)


def derived_keys(pairing: Pairing, programs: Programs) -> Iterator[Incompatible]:
    """Yield the services that become a `Bucket`, or stop being one, and depend on its `keys`.

    A bucket that is listed has the variable `keys` in the model, but a place derives that set from
    the objects. So an ordinary service would not find it stored. And if that service changes
    `objects` alone, the bucket's real keys change while those of the model do not.
    """
    olds = {role.type: role for role in pairing.last.roles}
    for role in pairing.new.roles:
        before = olds.get(role.type)
        place = role.type.name, "keys"
        pair = pairing.pairs.get(place)
        if before is None or before.bucket == role.bucket or pair is None:
            continue
        change = f"{role.type} is a `Bucket` in only one version"
        if role.bucket and pair.new is not None:
            message = f"{change}, and the proof can't tell which keys it lists"
            yield incompatible(message, role.span, "declare the bucket with another name")
        elif pair.old is None:
            continue
        elif pair.new is not None or place in programs.read["upgrade"]:
            message = f"{change}, and a bucket does not store its `keys`"
            help_ = (
                "use a variable with another name, and fill it in `on upgrade:` with "
                "`for key in old(objects):`"
            )
            yield incompatible(message, (pair.new or role).span, help_)
        elif not pairing.stop:
            message = f"{change}, so the versions would disagree on its `keys`"
            yield incompatible(message, role.span, "use `--mode stop`")


def changed_operations(
    pairing: Pairing, last: Spec, embed: Translation, new: Spec
) -> frozenset[Operation]:
    """Return the operations that the versions can't share. `embed` translates `last`.

    They differ in more than ghost code, take or return a type that has grown, come back after a
    version without them, or belong to a service that migrates.
    """
    ghosts = {place for place, one in pairing.variables.items() if one.kind == "ghost"}
    ghosts |= {("", one.name) for spec in (last, new) for one in spec.protocol.ghosts}
    olds, migrated = _operations(last), migrations_of(last, new)
    called = {(site.service, site.operation) for site in pairing.old.uses}

    def differs(name: Operation, handler: checked.Handler) -> bool:
        if name not in olds:
            return name in called
        fields, own = embed.of(olds[name])
        if name[0] in migrated or any(pairing.extension.changes(one.type) for one in fields):
            return True
        before = without_ghosts(pairing.from_old.of(own), ghosts)
        after = without_ghosts(pairing.from_new.of(handler), ghosts)
        return canonical(before) != canonical(after)

    return frozenset(name for name, (_, code) in _operations(new).items() if differs(name, code))


def changed_services(pairing: Pairing, last: Spec, new: Spec) -> tuple[str, ...]:
    """Return the services whose new code or types can't stand in for the old ones."""
    grown = (
        role
        for (role, name), variable in variables_of(pairing.old).items()
        if variable.kind != "ghost" and pairing.extension.changes(variable.type)
    )
    changed = {*grown, *migrations_of(last, new), *(role for role, _ in pairing.changed_operations)}
    return tuple(one.name.text for one in declared_services(new) if one.name.text in changed)


def _operations(spec: Spec) -> dict[Operation, tuple[tuple[checked.Field, ...], checked.Handler]]:
    """Return the parameters and result of each operation, and its code.

    The code's request has a name that no declaration can have.
    """
    found = {}
    for request, result, handler in operations(spec.tree, spec.protocol):
        service = request.roles[0].name
        own = replace(request, name=f"{service}.{request.name}")
        code = replace(handler, event=replace(handler.event, request=own))
        found[service, request.name] = (*request.fields, *result.fields), code
    return found
