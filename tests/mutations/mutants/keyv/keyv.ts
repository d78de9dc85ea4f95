// What users of Keyv are promised: namespaces that do not touch each other, lifetimes, and writes of any number.
import type { Mutant } from '../../src/mutant.ts'

const file = 'packages/keyv/src/index.ts'
const test = 'packages/keyv/test/keyv.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'keyv-namespace-within-another',
    file,
    find: 'namespace.replace(/[%/]/g, encodeURIComponent)',
    replace: 'namespace',
    breaks: 'No namespace holds the keys of another, whatever their names are.',
    killedBy: [{ file: test, name: 'keeps namespaces apart' }],
  },
  {
    id: 'keyv-clears-all',
    file,
    find: "deleteRange({ prefix: this.#keyOf('') })",
    replace: 'deleteRange({ prefix: this.#prefix })',
    breaks: 'Keys of other namespaces stay when one is cleared.',
    killedBy: [{ file: test, name: 'keeps namespaces apart' }],
  },
  {
    id: 'keyv-never-expires',
    file,
    find: 'checkedValue(value), { ttlMs: lifetime(ttl) })',
    replace: 'checkedValue(value), { ttlMs: lifetime(ttl) && undefined })',
    breaks: 'A key has its lifetime in the store, so that its memory becomes free.',
    killedBy: [{ file: test, name: 'gives a key its lifetime in the store' }],
  },
  {
    id: 'keyv-batch-too-large',
    file,
    find: 'characters + added > BATCH.characters',
    replace: 'characters > Number.MAX_VALUE',
    breaks: 'Any number of values can be set in one call.',
    killedBy: [{ file: test, name: 'writes and removes more than one command can hold' }],
  },
]
