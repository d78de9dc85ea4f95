// A custom store has the permissions of the key `quorate.store/NAME/`. The slash keeps `seats` apart from `seats2`.
import type { StoreAction, StoreAdminAction } from '@quorate/cluster'
import { encodeUtf8 } from '@quorate/core'
import { keyNeed } from '@quorate/kv'
import type { KvNeed } from '@quorate/kv'

/** The permissions for an action. Every user may list the stores. */
export function storeNeeds({
  operation,
  store,
}: StoreAction | StoreAdminAction): readonly KvNeed[] {
  if (operation === 'describe') return []
  const key = encodeUtf8(`quorate.store/${store}/`)
  // These bypass the store's functions, which decide what a user with `read` or `write` may see and do.
  if (operation === 'list-timers' || operation === 'cancel-timer') return [keyNeed('admin', key)]
  return [keyNeed(operation === 'command' ? 'write' : 'read', key)]
}
