// New fields get their defaults after the migrations.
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
const listFields: Migration = (issue) => void (issue.tags = Object.keys(issue as object))

describe.each(['perKey', 'initial'])('with %s', (form) => {
  async function migrated(migration: Migration, changes: object = {}): Promise<unknown> {
    const store = testStore(release(form, { isClosed: false }))
    await store.key('k').close()
    const next = release(form, DEFAULTS, { version: 2, migrations: { 2: migration }, ...changes })
    return (await store.upgrade(next)).key('k').get()
  }

  test.each([{}, { migrationDefaults: 'after' }])(
    '??= assigns a new field with %o',
    async (changes) => {
      expect(await migrated(fill, changes)).toEqual({
        isClosed: true,
        ...DEFAULTS,
        status: 'closed',
      })
    },
  )

  test('a migration sees only the stored fields', async () => {
    expect(await migrated(listFields)).toEqual({ isClosed: true, ...DEFAULTS, tags: ['isClosed'] })
  })

  test('a migration that expects a default fails', async () => {
    await expect(migrated(addTag)).rejects.toThrow(
      form === 'initial' ? 'first set it with ??=' : 'push',
    )
  })
})

test('invalid migration options are refused', () => {
  expect(() => release('perKey', {}, { migrationDefaults: 'before' })).toThrow('??=')
  expect(() => release('perKey', {}, { migrationFailuresMax: -1 })).toThrow('migrationFailuresMax')
  expect(() => release('initial', {}, { migrationFailuresMax: 0 })).toThrow('needs perKey')
})
