// How the form of a store, `initial` or `perKey`, shows in calls, in the shard map and in backups.
// The engine has the behaviour of each form, which clients must not load; see `StateForm`.
import { QuorateError } from '@quorate/core'
import type { Program } from '@quorate/runtime/internal'
import { TAGS } from './tags.ts'
import { KEY_BYTES_MAX, isCallKey } from '@quorate/runtime/internal'

interface FormProtocol {
  /** The fields that record the form in the shard map and in a store's description. */
  readonly mark: { readonly perKey?: true }
  /** Whether each key is stored by itself, so that keys can be listed, counted, watched and repartitioned. */
  readonly hasRecords: boolean
  /** The key that a command carries to its shard, where functions read it as `this.key`. */
  callKey(flatKey: unknown): string | undefined
  /** The key that a query carries. Throws if a call needs a key, and has none. */
  queryKey(callKey: string | undefined): string | undefined
  /** The fingerprint of a partitioner in the shard map and in backups. */
  storedHashing(fingerprint: number): number
  /** The tags that hosts put before each request that they send to each other. */
  readonly wrapper: readonly number[]
}

const initial: FormProtocol = {
  mark: {},
  hasRecords: false,
  // Bytes and long strings are accepted, but only select the shard.
  callKey: (key) => (isCallKey(key) ? key : undefined),
  // Queries carry no key, so that equal subscriptions to a shard share one run and its memory.
  queryKey: () => undefined,
  storedHashing: (fingerprint) => fingerprint,
  wrapper: [],
}

const perKey: FormProtocol = {
  mark: { perKey: true },
  hasRecords: true,
  callKey(key) {
    if (isCallKey(key)) return key
    if (typeof key === 'string')
      throw new QuorateError('LIMIT_EXCEEDED', `a key must have at most ${KEY_BYTES_MAX} bytes`)
    const got = key instanceof Uint8Array ? 'bytes' : typeof key
    throw new QuorateError('INVALID_ARGUMENT', `a key must be a string or a tuple, got ${got}`)
  },
  queryKey(key) {
    if (key !== undefined) return key
    const message =
      'a call to a store with perKey must have a key: use key(), or keys() to list the keys'
    throw new QuorateError('INVALID_ARGUMENT', message)
  },
  // The fingerprint is inverted, because release 0.3.0 does not compare the form. That release sees a different partitioner,
  // and so neither calls the store nor restores its backup.
  storedHashing: (fingerprint) => ~fingerprint >>> 0,
  // A host of release 0.3.0 opens the shards of any store that has the same name as one of its own. As the leader of an
  // unused shard, it would run the request and initialize the shard with its `initial`. The wrapper makes it refuse the
  // request.
  wrapper: [TAGS.records],
}

export function protocolOf(spec: { readonly program: Pick<Program, 'form'> }): FormProtocol {
  return spec.program.form === 'perKey' ? perKey : initial
}

/** The form that a {@link FormProtocol.mark} names. */
export function markedForm(mark: { readonly perKey?: boolean | undefined }): Program['form'] {
  return mark.perKey === true ? 'perKey' : 'initial'
}
