// Dry runs, the reports of load, and tuple keys. The commands run in this process, against one embedded store.
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { flatKey } from '@quorate/core'
import { defineStore, openStore } from '../../src/index.ts'
import { runInProcess } from './in-process.ts'

const folder = await mkdtemp(join(tmpdir(), 'quorate-commands-'))
const counter = defineStore({
  name: 'counter',
  shards: 4,
  initial: { count: 0 },
  commands: { add: (state) => ++state.count },
})
const store = await openStore({
  data: join(folder, 'data'),
  shards: 1,
  clients: 0,
  topics: true,
  stores: [counter],
})
const { kv } = store
afterAll(async () => {
  await store.close()
  await rm(folder, { recursive: true })
})

/** The output, notes and error of a command. Spaces separate arguments, and `@name` is a file. */
async function quorate(line: string): Promise<string> {
  const words = line.split(' ').map((word) => word.replace(/^@/, `${folder}/`))
  return runInProcess(words, store.clientAddress!)
}

describe('a dry run claims no effect', () => {
  it.each(['load @bad.ndjson --key {key}', 'import @bad.ndjson'])('of %s', async (command) => {
    const lines = ['dry', 'dry', null].map((key) => JSON.stringify({ key, value: '' }))
    await writeFile(join(folder, 'bad.ndjson'), lines.join('\n'))
    expect(await quorate(`${command} --dry-run`)).toMatch(/skip; dry run: nothing was written$/)
    expect(await quorate(`${command} --dry-run --on-error skip`)).toMatch(
      /would be left out.*would be written; 1 record would be skipped; 1 record would be overwritten/s,
    )
    expect(await kv.get('dry')).toBeUndefined()
  })

  it('of restore', async () => {
    await quorate('backup @dry.qbk')
    expect(await quorate('restore @dry.qbk --dry-run --overwrite --skip keys')).toContain(
      'would skip keys',
    )
  })
})

it('load reports overwritten records and trimmed cells', async () => {
  await writeFile(join(folder, 'a.csv'), 'id,name\n1," a"\n2,\u00a0\n1 ,c\n')
  const [note, result] = (
    await quorate('load @a.csv --tuple --key ["row",{id}] --value name --json')
  ).split('\n')
  expect(note).toContain('2 unquoted cells, first on line 3 in column 2')
  expect(JSON.parse(result!)).toMatchObject({ records: 3, overwritten: 1 })
  expect((await kv.get(['row', 1]))?.text()).toBe('c')
})

describe('tuples', () => {
  it('are read with --tuple, shown as arrays, and stay stored text in JSON', async () => {
    for (const key of ['["u",10]', '["u",9]', '["u",1e999,"\\u009b"]', '["u2",1]'])
      await quorate(`put --tuple ${key} x`)
    expect(await quorate('scan --tuple ["u"] --after ["u",9] --keys')).toBe(
      '["u",10]\n["u",1e999,"\\u009b"]',
    )
    expect(await quorate('watch --tuple ["u"] --initial --count 1')).toContain('put\t["u",9]\tx')
    expect(await quorate('count --tuple ["u"]')).toBe('3')
    const stored = { key: flatKey(['u2', 1]) }
    expect(JSON.parse(await quorate('get --tuple ["u2",1] --json'))).toMatchObject(stored)
    await quorate('export @u.ndjson --tuple --prefix ["u2"]')
    expect(JSON.parse(await readFile(join(folder, 'u.ndjson'), 'utf8'))).toMatchObject(stored)
    await quorate('backup @u.qbk')
    expect(await quorate('del --tuple ["u2",1]')).toBe('removed')
    expect(await quorate('restore @u.qbk --tuple --prefix ["u2"]')).toMatch(/^1 key/)
    await writeFile(join(folder, 'txn.json'), '{"do":[{"type":"get","key":["u2",1]}]}')
    expect(await quorate('txn @txn.json')).toContain('get\tx')
  })

  it('are not assumed for a string key that looks like JSON', async () => {
    await quorate('put ["s",1] text')
    expect((await kv.get('["s",1]'))?.text()).toBe('text')
    expect(await quorate('scan [')).toBe('["s",1]\ttext')
  })

  it.each(['u', '[]', '[null]', '[["u"]]', '["\\ud800"]', '[9007199254740993]'])(
    'refuse %s',
    async (text) => {
      expect(await quorate(`count --tuple ${text}`)).toContain('a tuple must be')
    },
  )

  it('refuse an ID that would be rounded in a transaction', async () => {
    await writeFile(join(folder, 'id.json'), '{"do":[{"type":"get","key":["u",9007199254740993]}]}')
    expect(await quorate('txn @id.json')).toContain('write it as a string')
  })

  it('are keys of topics and custom stores', async () => {
    await store.topics.createTopic('t', { partitions: 1 })
    await store.topics.append('t', [{ key: ['u', 1], value: 'a' }])
    await quorate('topic append t b --tuple --key ["u",2.0]')
    expect(await quorate('topic read t')).toContain('["u",1]\ta\n0\t1\t["u",2]\tb')
    for (const id of [1, 2, 3]) {
      const count = await store.use(counter).key(['u', id]).add()
      expect(await quorate(`stores call counter add --tuple --key ["u",${id}]`)).toBe(
        `${count + 1}`,
      )
    }
  })
})
