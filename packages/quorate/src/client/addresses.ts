// Where the client port serves custom stores, and how a page signs in there.

export const STORES_PATH = '/stores'

/** Custom stores are beside the path for keys, also behind a proxy. An address with another path stays as it is. */
export function storesAddress(address: string): string {
  return address.replace(/^(wss?:\/\/[^/?]+)(?:\/?|(\/.*)?\/client)$/, `$1$2${STORES_PATH}`)
}
