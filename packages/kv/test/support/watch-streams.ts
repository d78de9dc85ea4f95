// Helpers for tests of pushed watches.
import { QuorateError } from '@quorate/core'
import { outcomeOf } from '@quorate/test-support/time/outcome'
import type { Outcome } from '@quorate/test-support/time/outcome'
import { storeOf } from '../../src/create-kv.ts'
import type { KvWatch } from '../../src/index.ts'

/** Makes a host refuse streams as older releases do. Returns a function that upgrades it. */
export function withoutStreams(kv: object): () => void {
  const { streams } = storeOf(kv)
  streams.handle = () => {
    throw new QuorateError('MALFORMED', 'a malformed placement request')
  }
  return () => void Reflect.deleteProperty(streams, 'handle')
}

/** Reads a watch in the background, and lists the keys of its events. */
export function follow(watch: KvWatch): Outcome<void> & { readonly keys: string[] } {
  const keys: string[] = []
  const read = async (): Promise<void> => {
    for await (const event of watch) keys.push(event.keyText())
  }
  return Object.assign(outcomeOf(read()), { keys })
}
