// A custom store has the permissions of the key `quorate.store/NAME/`. The slash keeps `seats` apart from `seats2`.
import type { StoreAction, StoreAdminAction, StoreRecordAction } from '@quorate/cluster'
import { encodeUtf8 } from '@quorate/core'
import { keyNeed } from '@quorate/kv/internal'
import type { KvNeed } from '@quorate/kv'

/** The permissions for an action. Every user may list the stores. */
export function storeNeeds({
  operation,
  store,
}: StoreAction | StoreAdminAction | StoreRecordAction): readonly KvNeed[] {
  if (operation === 'describe') return []
  const key = encodeUtf8(`quorate.store/${store}/`)
  if (operation === 'command') return [keyNeed('write', key)]
  if (operation === 'query' || operation === 'watch') return [keyNeed('read', key)]
  // The others bypass the store's functions, which decide what a user with `read` or `write` may see and do.
  return [keyNeed('admin', key)]
}

/** The subject of an access to records in the audit log. */
export function auditedRecords({ store, keys, prefix }: StoreRecordAction): string {
  if (prefix !== undefined) return `${store}: prefix ${JSON.stringify(prefix)}`
  if (keys.length === 0) return store
  return `${store}: ${keys.length > 1 ? `${keys.length} keys from` : 'key'} ${JSON.stringify(keys[0])}`
}
