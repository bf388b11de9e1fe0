"""The `get` addresses under which the profiles of release 0.8.0 have stored links.

A stored identity is a digest, from which the stable address cannot be recovered.
"""

from typing import Final

_ADDRESS: Final = (
    "{ firstName lastName company address1 address2 zip city provinceCode "
    "countryCode: countryCodeV2 }"
)
FORMER_ADDRESSES: Final = {
    "/graphql.json&query=productVariant(id:$id)&variables=id=${id}": (
        "/graphql.json&query=query($id: ID!) { record: productVariant(id: $id) { id title price "
        "compareAtPrice barcode inventoryQuantity inventoryItem { id sku } product { id } "
        "updatedAt } }&variables=id=${id}"
    ),
    "/graphql.json&query=order(id:$id)&variables=id=${id}": (
        "/graphql.json&query=query($id: ID!) { record: order(id: $id) { id name email note "
        "poNumber tags displayFinancialStatus displayFulfillmentStatus createdAt cancelledAt "
        "updatedAt currentTotalPriceSet { shopMoney { amount currencyCode } } currentTotalTaxSet "
        "{ shopMoney { amount } } "
        f"billingAddress {_ADDRESS} shippingAddress {_ADDRESS} "
        "} app: currentAppInstallation { accessScopes { handle } } }&variables=id=${id}"
    ),
    "/graphql.json&query=product(id:$id)&variables=id=${id}": (
        "/graphql.json&query=query($id: ID!) { record: product(id: $id) { id title handle status "
        "vendor productType descriptionHtml tags updatedAt } }&variables=id=${id}"
    ),
    "/graphql.json&query=customer(id:$id)&variables=id=${id}": (
        "/graphql.json&query=query($id: ID!) { record: customer(id: $id) { id email phone "
        "firstName lastName note tags taxExempt updatedAt } }&variables=id=${id}"
    ),
    "/graphql.json&query=location(id:$id)&variables=id=${id}": (
        "/graphql.json&query=query($id: ID!) { record: location(id: $id) { id name isActive "
        "address { address1 zip city countryCode } } }&variables=id=${id}"
    ),
    "/variations&status=any&include=${id}&parent=${params.product & params.product : ''}": (
        "/products/${params.product}/variations/${id}"
    ),
}
"""By the stable address of today's request for the same records."""
