// Whether a migration sees the defaults of new fields.
import { describe, expect, test } from 'vitest'
import { defineStore } from '../../src/index.ts'
import type { Migration } from '../../src/index.ts'
import { testStore } from '../../src/store/testing/test-store.ts'

const DEFAULTS = { status: 'open', tags: [], rules: { list: [] } }

const release = (form: string, state: object, changes: object = {}) =>
  defineStore({
    name: 'issues',
    shards: 1,
    ...({ [form]: state } as { initial: { isClosed: boolean } }),
    commands: { close: (issue) => (issue.isClosed = true) },
    queries: { get: (issue) => issue },
    ...changes,
  })

const fill: Migration = (issue) => void (issue.status ??= issue.isClosed ? 'closed' : 'open')
const addTag: Migration = (issue) => void issue.tags.push('old')
const CASES: [string, string | undefined, Migration, object][] = [
  ['??= assigns', 'after', fill, { status: 'closed' }],
  ['??= finds the default', 'before', fill, { status: 'open' }],
  [
    'a default can be changed',
    undefined,
    (issue) => void issue.tags.push(issue.status),
    { tags: ['open'] },
  ],
  [
    'a helper gets the default',
    undefined,
    (issue) => {
      if (!issue.isClosed) issue.tags ??= []
      addTag(issue)
    },
    { tags: ['old'] },
  ],
  [
    'only stored fields are present',
    'after',
    (issue) => void (issue.tags = Object.keys(issue as object)),
    { tags: ['isClosed'] },
  ],
]

describe.each(['perKey', 'initial'])('with %s', (form) => {
  test.each(CASES)(
    '%s if migrationDefaults is %s',
    async (_, migrationDefaults, migration, changed) => {
      const store = testStore(release(form, { isClosed: false }))
      await store.key('k').close()
      const next = await store.upgrade(
        release(form, DEFAULTS, { version: 2, migrations: { 2: migration }, migrationDefaults }),
      )
      expect(await next.key('k').get()).toEqual({ isClosed: true, ...DEFAULTS, ...changed })
    },
  )
})

test('invalid migration options are refused', () => {
  expect(() => release('perKey', {}, { migrationDefaults: true })).toThrow('"before" or "after"')
  expect(() => release('perKey', {}, { migrationFailuresMax: -1 })).toThrow('migrationFailuresMax')
  expect(() => release('initial', {}, { migrationFailuresMax: 0 })).toThrow('needs perKey')
})
