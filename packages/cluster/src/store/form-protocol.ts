// A store has one of two forms: with `initial` it has one state per shard, and with `perKey` it has
// one record per key. This file describes how the form affects calls, backups and the shard map
// (the cluster's directory of stores and shards).
//
// The code that stores the state of each form is in `StateForm` of the runtime package. It is kept
// separate because clients must not load it.
import { QuorateError } from '@quorate/core'
import type { Program } from '@quorate/runtime/internal'
import { TAGS } from './tags.ts'
import { KEY_BYTES_MAX, isCallKey } from '@quorate/runtime/internal'

interface FormProtocol {
  /**
   * The fields that identify the form. They appear in the shard map, and in the description of the
   * store that clients receive.
   */
  readonly mark: { readonly perKey?: true }
  /**
   * Whether each key has its own record. Only then can keys be listed, counted, watched and moved
   * to other shards.
   */
  readonly hasRecords: boolean
  /** Returns the key to send with a command. The command reads it as `this.key`. */
  callKey(flatKey: unknown): string | undefined
  /** Returns the key to send with a query. Throws if the form requires a key and none is given. */
  queryKey(callKey: string | undefined): string | undefined
  /**
   * Converts the fingerprint of the store's partitioner (which maps keys to shards) to the value
   * that is stored in the shard map and in backups.
   */
  storedHashing(fingerprint: number): number
  /** The bytes that a host prepends to each request for a shard of the store. */
  readonly wrapper: readonly number[]
}

const initial: FormProtocol = {
  mark: {},
  hasRecords: false,
  // A binary key only selects the shard, and is not sent with the command.
  callKey: (key) => (typeof key === 'string' ? checkedKey(key) : undefined),
  // Queries are sent without a key. Subscriptions with the same query and arguments on one shard
  // are then identical, and can share one run of the query and one copy of its result.
  queryKey: () => undefined,
  storedHashing: (fingerprint) => fingerprint,
  wrapper: [],
}

const perKey: FormProtocol = {
  mark: { perKey: true },
  hasRecords: true,
  callKey(key) {
    if (typeof key === 'string') return checkedKey(key)
    const got = key instanceof Uint8Array ? 'bytes' : typeof key
    throw new QuorateError('INVALID_ARGUMENT', `a key must be a string or a tuple, got ${got}`)
  },
  queryKey(key) {
    if (key !== undefined) return key
    const message =
      'a call to a store with perKey must have a key: use key(), or keys() to list the keys'
    throw new QuorateError('INVALID_ARGUMENT', message)
  },
  // Shard maps and backups store the fingerprint inverted, so that it differs between the forms.
  storedHashing: (fingerprint) => ~fingerprint >>> 0,
  // The extra byte marks a request for a store with records. A shard skips it.
  wrapper: [TAGS.records],
}

function checkedKey(key: string): string {
  if (isCallKey(key)) return key
  const message = `a key must have at most ${KEY_BYTES_MAX} bytes; use a shorter key, such as a hash of this one`
  throw new QuorateError('LIMIT_EXCEEDED', message)
}

export function protocolOf(spec: { readonly program: Pick<Program, 'form'> }): FormProtocol {
  return spec.program.form === 'perKey' ? perKey : initial
}

/** Returns the form that a {@link FormProtocol.mark} stands for. */
export function markedForm(mark: { readonly perKey?: boolean | undefined }): Program['form'] {
  return mark.perKey === true ? 'perKey' : 'initial'
}
