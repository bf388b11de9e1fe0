"""Convert between SCIM documents and the resources that the node process stores."""

from datetime import UTC, datetime
from typing import Any

from scim2_models import Context, PatchOp, Resource, ResponseParameters

from molecule.api.scim.schema import Collection, User
from molecule.model.errors import InvalidInput
from molecule.model.operations.access import scim
from molecule.model.operations.access.scim import StoreArguments, StoredResource


def to_model(collection: Collection, stored: StoredResource, base_url: str) -> Resource[Any]:
    """Return a stored resource with its id, metadata and members."""
    meta = {
        "resourceType": collection.model.__name__,
        "created": datetime.fromtimestamp(stored["created_at_ms"] / 1000, UTC),
        "lastModified": datetime.fromtimestamp(stored["changed_at_ms"] / 1000, UTC),
        "location": f"{base_url}/{collection.path}/{stored['id']}",
    }
    document = {**stored["attributes"], "id": stored["id"], "meta": meta}
    if stored["members"]:
        document["members"] = [
            {"value": member, "$ref": f"{base_url}/{scim.USERS}/{member}"}
            for member in stored["members"]
        ]
    return collection.model.model_validate(document)


def to_document(
    collection: Collection, stored: StoredResource, base_url: str, shown: ResponseParameters[Any]
) -> dict[str, Any]:
    """Return the attributes of a resource that the client has asked for."""
    return to_model(collection, stored, base_url).model_dump(
        scim_ctx=Context.RESOURCE_QUERY_RESPONSE, response_parameters=shown
    )


def replacement(collection: Collection, old: StoredResource | None, body: Any) -> StoreArguments:
    """Return the change that the body of a POST or PUT requests."""
    context = Context.RESOURCE_REPLACEMENT_REQUEST if old else Context.RESOURCE_CREATION_REQUEST
    resource = collection.model.model_validate(body, scim_ctx=context)
    if isinstance(resource, User) and resource.active is None:
        resource.active = not (old and old["disabled"])
    return _change(collection, old, resource)


def patched(
    collection: Collection, old: StoredResource, body: Any, base_url: str
) -> StoreArguments:
    """Return the change that the body of a PATCH requests."""
    message = PatchOp.__class_getitem__(collection.model)
    patch = message.model_validate(body, scim_ctx=Context.RESOURCE_PATCH_REQUEST)
    for operation in patch.operations:
        is_removal = operation.op == "remove" and operation.value is not None
        if is_removal and str(operation.path).lower().endswith("members"):
            # Only the id selects a member. Entra ID adds `"$ref": null`, which would match none.
            listed = operation.value if isinstance(operation.value, list) else [operation.value]
            operation.value = [{"value": _member_id(member)} for member in listed]
    resource = to_model(collection, old, base_url)
    patch.patch(resource)
    return _change(collection, old, resource)


def _change(
    collection: Collection, old: StoredResource | None, resource: Resource[Any]
) -> StoreArguments:
    attributes = resource.model_dump()
    for derived in ("id", "meta", "schemas"):
        attributes.pop(derived, None)
    members = set(map(_member_id, attributes.pop("members", ())))
    former = set(old["members"] if old else ())
    return StoreArguments(
        subject=collection.subject(attributes),
        expected_version=old["version"] if old else 0,
        attributes=attributes,
        # Removing the attribute must not reactivate a user.
        disabled=not attributes.get("active", not (old and old["disabled"])),
        members_added=sorted(members - former),
        members_removed=sorted(former - members),
    )


def _member_id(member: dict[str, Any]) -> str:
    if not member.get("value"):
        raise InvalidInput("each member needs the id of a user as its `value`")
    return str(member["value"])
