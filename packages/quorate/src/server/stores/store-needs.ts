// A custom store has the permissions of the key `quorate.store/NAME/`. The slash keeps `seats` apart from `seats2`.
import type { StoreAction } from '@quorate/cluster'
import { encodeUtf8 } from '@quorate/core'
import { keyNeed } from '@quorate/kv'
import type { KvNeed } from '@quorate/kv'

/** The permissions for an action. Every user may list the stores. */
export function storeNeeds({ operation, store }: StoreAction): readonly KvNeed[] {
  if (operation === 'describe') return []
  return [
    keyNeed(operation === 'command' ? 'write' : 'read', encodeUtf8(`quorate.store/${store}/`)),
  ]
}
