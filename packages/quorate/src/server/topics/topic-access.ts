// Applies the cluster's users to topics: a topic has the permissions of the keys below `quorate.topic/NAME/`.
import type { Connection } from '@quorate/core'
import { encodeUtf8 } from '@quorate/core'
import type { KvNeed, KvRight } from '@quorate/kv'
import { keyNeed } from '@quorate/kv/internal'
import type { LogAction } from '@quorate/log'
import { ConnectionAccess } from '../permissions/connection-access.ts'

/** The right for the key of a topic; without one, any user may. */
const RIGHTS: Readonly<Record<LogAction['operation'], KvRight | undefined>> = {
  describe: undefined,
  read: 'read',
  consume: 'read',
  append: 'write',
  create: 'admin',
  change: 'admin',
  delete: 'admin',
}

/** The clients of one host's topics. */
export class TopicAccess extends ConnectionAccess {
  /** Throws unless the user of a connection may do something. */
  async authorize(action: LogAction, connection: Connection): Promise<void> {
    const audited = RIGHTS[action.operation] === 'admin' ? (action.topic ?? '') : undefined
    await this.check(connection, `topic-${action.operation}`, needsOf(action), audited)
  }
}

/** The key of a topic ends with a slash, so that a right for `orders/` is none for `orders2`. */
function needsOf({ operation, topic, group, overwritesOffsets }: LogAction): readonly KvNeed[] {
  const right = RIGHTS[operation]
  if (right === undefined) return []
  const key = `quorate.topic/${topic}/`
  const onRecords = keyNeed(right, encodeUtf8(operation === 'append' ? `${key}records/` : key))
  if (operation !== 'consume') return [onRecords]
  // The usual grant of an appender, `write` for the whole topic, must not let it delete or reset groups.
  const prefixBytesMin = overwritesOffsets && `${key}groups`.length
  return [onRecords, { ...keyNeed('write', encodeUtf8(`${key}groups/${group}/`)), prefixBytesMin }]
}
