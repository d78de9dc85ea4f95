// What the body of a reply means for a call: its value, or the reason why the shard has not done it.
import { decodeAnswer } from '../machine/query.ts'
import type { KvAnswer } from '../machine/query.ts'
import { decodeResult } from '../machine/result.ts'
import type { KvResult } from '../machine/result.ts'
import type { ReplyError } from '../protocol/wire.ts'

export type Read<T> = { value: T } | { error: ReplyError }

export function readAnswer(bytes: Uint8Array): Read<KvAnswer> {
  const value = decodeAnswer(bytes)
  if (value.type !== 'elsewhere') return { value }
  const message = 'the shard does not serve all of the keys'
  return {
    error: { code: 'CROSS_SHARD', message, epoch: 0, leader: undefined, retryable: false },
  }
}

export function readStep(bytes: Uint8Array): Read<KvResult & { readonly ok: true }> {
  const result = decodeResult(bytes)
  if (result.ok) return { value: result }
  const { code, message, epoch } = result
  return { error: { code, message, epoch, leader: undefined, retryable: false } }
}
