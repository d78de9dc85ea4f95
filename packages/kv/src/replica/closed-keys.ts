// Decides whether a request uses keys that a restore has closed.
import type { RestoreRegister } from '@quorate/cluster/internal'
import type { QuorateError } from '@quorate/core'
import { demandOfQuery, demandOfTransaction } from '../access/demands.ts'
import { rawKeyBytes } from '../key.ts'
import type { RawKey } from '../key.ts'
import { decodeCommand } from '../machine/command.ts'
import { covers, holds } from '../machine/key-range.ts'
import type { KeyRange } from '../machine/key-range.ts'
import { readTimed } from '../machine/query.ts'
import { prefixNeed } from '../users/rights.ts'
import type { KvNeed } from '../users/rights.ts'

type Request =
  | { readonly kind: 'command' | 'query'; readonly payload: Uint8Array }
  | { readonly kind: 'watch'; readonly prefix: Uint8Array }

/** The error for a request that must not run. `pass` is set if the request belongs to a restore. */
export function closureOf(
  restores: RestoreRegister | undefined,
  request: Request,
  pass?: number,
): QuorateError | undefined {
  return restores?.refusal('keys', pass, ({ prefix = '', except = [] }) => {
    const [closed, open] = [rangeOf(prefix), except.map(rangeOf)]
    return needsOf(request).some(
      (used) =>
        used.right !== 'admin' &&
        (holds(closed, used.start) || holds(used, closed.start)) &&
        !open.some((range) => covers(range, used)),
    )
  })
}

function rangeOf(prefix: RawKey): KeyRange {
  return prefixNeed('read', rawKeyBytes(prefix))
}

/** The later phases of a commit use no keys, so a prepared transaction still ends. */
function needsOf(request: Request): readonly KvNeed[] {
  if (request.kind === 'watch') return [prefixNeed('read', request.prefix)]
  try {
    if (request.kind === 'query') return demandOfQuery(readTimed(request.payload).query).needs
    const command = decodeCommand(request.payload)
    return command.type === 'transaction' ? demandOfTransaction(command).needs : []
  } catch {
    // The shard refuses a malformed request.
    return []
  }
}
