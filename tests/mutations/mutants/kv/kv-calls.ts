// Misread arguments that overwrite or delete keys.
import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'kv-calls-absent-false-writes',
    file: 'packages/kv/src/operations/steps.ts',
    find: "'absent' in expected && expected.absent",
    replace: "'absent' in expected",
    breaks: '`compareAndSet` with `absent: false` or `undefined` writes where the key is absent.',
    killedBy: [{ file: 'packages/kv/test/operations/operations.test.ts', name: 'absent' }],
  },
  {
    id: 'kv-calls-null-deletes-all',
    file: 'packages/kv/src/operations/many-keys.ts',
    find: '(prefix ?? start ?? undefined) !== undefined',
    replace: 'prefix !== undefined || start !== undefined',
    breaks: '`deleteRange` with a prefix or start of `null` removes all keys of the store.',
    killedBy: [{ file: 'packages/kv/test/contract/contract.test.ts', name: 'that is null' }],
  },
  {
    id: 'kv-calls-undefined-value-compared',
    file: 'packages/kv/src/operations/steps.ts',
    find: '(value !== undefined || version === undefined)',
    replace: '(value !== undefined || version !== null)',
    breaks: 'A condition with a version and `value: undefined` compares the version.',
    killedBy: [
      { file: 'packages/kv/test/operations/operations.test.ts', name: 'version of a condition' },
    ],
  },
  {
    id: 'kv-calls-version-beside-value-ignored',
    file: 'packages/kv/src/operations/steps.ts',
    find: '[onVersion(version), onValue]',
    replace: '[onValue]',
    breaks: 'A condition with a version and a value holds although the key has another version.',
    killedBy: [
      { file: 'packages/kv/test/operations/operations.test.ts', name: 'needs both to hold' },
    ],
  },
]
