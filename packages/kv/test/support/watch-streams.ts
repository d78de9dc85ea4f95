// Helpers for tests of pushed watches.
import { outcomeOf } from '@quorate/test-support/time/outcome'
import type { Outcome } from '@quorate/test-support/time/outcome'
import type { KvWatch } from '../../src/index.ts'

/** Reads a watch in the background, and lists the keys of its events. */
export function follow(watch: KvWatch): Outcome<void> & { readonly keys: string[] } {
  const keys: string[] = []
  const read = async (): Promise<void> => {
    for await (const event of watch) keys.push(event.keyText())
  }
  return Object.assign(outcomeOf(read()), { keys })
}
